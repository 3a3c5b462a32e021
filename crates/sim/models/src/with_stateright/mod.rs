//! The uses of stateright: its search of `election` and `joint`, and its Explorer for every model.
//!
//! No other module imports stateright, so that a build without the feature `stateright` has all the
//! other models and their searches.

mod adapter;
pub(crate) mod election;
mod search;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::hash::Hash;
use std::io;
use std::net::{SocketAddr, TcpListener};

use stateright::HasDiscoveries;

use crate::report::{Report, Trail, Verdict};
use crate::run_options::{Request, RunOptions};
use crate::search::{Model, follow};
use adapter::RaftModel;

/// Lets stateright search a model of ours. The report is like that of our own search.
pub(crate) fn run<M: Model>(
    request: &Request,
    build: fn(&Request) -> M,
    options: &RunOptions,
) -> Report {
    let adapted = RaftModel::new(request.model, build(request));
    let mut report = search::search_until(request, adapted, options, HasDiscoveries::AnyFailures);
    let length = |verdict: &Verdict| match verdict {
        Verdict::Violated { counterexample } => Some(counterexample.steps.len()),
        _ => None,
    };
    let shortest = report.properties.iter().filter_map(|it| length(&it.verdict)).min();
    let model = build(request);
    for property in &mut report.properties {
        match &mut property.verdict {
            // Stateright goes on for some states, and finds what follows from the first violation.
            later @ Verdict::Violated { .. } if length(later) > shortest => {
                *later = Verdict::Undecided;
            }
            Verdict::Violated { counterexample } => counterexample.start = model.preface(),
            Verdict::Reached { example } => take_marked_step(&model, property.name, example),
            _ => {}
        }
    }
    report
}

/// Stateright knows only properties of states, so its example ends before the step of this kind.
fn take_marked_step<M: Model>(model: &M, kind: &str, example: &mut Trail) {
    let bit = model.marks().iter().position(|(name, _)| *name == kind).expect("it is a mark");
    let path = follow(model, &example.steps);
    let mut next = Vec::new();
    model.steps(path.end(), &mut next);
    let is_marked = |(step, after): &(_, _)| model.mark(path.end(), *step, after) >> bit & 1 == 1;
    let (step, after) = next.into_iter().find(is_marked).expect("the search has seen this step");
    example.steps.push(model.describe_step(step));
    (example.start, example.end) = (model.preface(), model.describe_state(&after));
}

/// Serves the Explorer for a model of ours, until the process ends.
pub(crate) fn explore<M: Model>(
    name: &'static str,
    model: M,
    address: SocketAddr,
) -> io::Result<()> {
    serve(RaftModel::new(name, model), address)
}

fn serve<M>(model: M, address: SocketAddr) -> io::Result<()>
where
    M: stateright::Model + Send + Sync + 'static,
    M::Action: Clone + Debug + PartialEq + Send + Sync,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync,
{
    // Stateright panics when it cannot bind, so that is tried first.
    TcpListener::bind(address)?;
    // It serves until the process ends: nobody needs the handle that it would return.
    let _ = stateright::Model::checker(model).serve(address);
    Ok(())
}

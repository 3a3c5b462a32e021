//! Stateright and our own search find the same states.

use crate::raft_implementation::per_message_model::Core;
use crate::report::{Report, Verdict};
use crate::run_options::{Request, RunOptions};
use crate::search::{self, Model};
use crate::size_parameter::Parameter;
use crate::{atomic_spec, message_spec};

/// Each property, with the length of the path to it, or else its verdict.
fn lengths(report: &Report) -> Vec<(&'static str, Result<usize, Verdict>)> {
    let length = |verdict: &Verdict| match verdict {
        Verdict::Violated { counterexample: trail } | Verdict::Reached { example: trail } => {
            Ok(trail.steps.len())
        }
        other => Err(other.clone()),
    };
    report.properties.iter().map(|property| (property.name, length(&property.verdict))).collect()
}

fn compare_states<M: Model>(
    build: fn(&Request) -> M,
    model: &'static str,
    sizes: &[(Parameter, u8)],
) {
    let request = Request { model, sizes: sizes.iter().copied().collect(), mistake: None };
    let ours = search::run(&request, build(&request), &RunOptions::default());
    let theirs = super::run(&request, build, &RunOptions::default());
    assert_eq!((ours.states, ours.unique_states), (theirs.states, theirs.unique_states), "{model}");
    assert_eq!(lengths(&ours), lengths(&theirs), "{model}");
}

#[test]
fn stateright_finds_the_same_states_of_the_specification() {
    use Parameter::{Crashes, Entries, Servers, Terms};

    compare_states(atomic_spec::model, "raft", &[(Servers, 3), (Terms, 4), (Entries, 2)]);
    compare_states(atomic_spec::model, "joint", &[(Terms, 2), (Entries, 2)]);
    compare_states(atomic_spec::model, "growth", &[(Terms, 2), (Entries, 3)]);
    compare_states(atomic_spec::model, "rivals", &[(Terms, 2), (Entries, 2)]);
    let sizes = [(Servers, 3), (Terms, 2), (Entries, 1), (Crashes, 1)];
    compare_states(message_spec::model, "messages", &sizes);
}

#[test]
fn stateright_finds_the_same_states_of_the_shipped_core() {
    // Nobody should run a group of two, but its space is small.
    let sizes = [(Parameter::Servers, 2), (Parameter::Elections, 1)];
    compare_states(Core::of, "core-messages", &sizes);
}

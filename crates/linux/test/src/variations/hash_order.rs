//! The order of Java's hash collections and of reflection's lists, which their specifications leave
//! open. NonDex (Shi and others, 2016) varies the same.
//!
//! The first time that a collection is iterated, the JVM sends its stack to the supervisor, and
//! gets a seed. The collection keeps that seed, so its order does not change when a run forks. An
//! iterator copies the entries, and permutes them by the seed and their number. All views of a map
//! therefore agree, and no code of a key runs. Two equal collections may differ.
//!
//! A collection keeps the JDK's order unless the stack has a frame of the project, and so does any
//! after the first 4,096 of a test. That frame also names the iteration. To explain a failure,
//! experiments give ever more iterations the JDK's order, until only the deciding ones are left.

use std::collections::BTreeSet;

use quorate_engine::minimize;
use quorate_linux::conditions::REVERSED_HASH_ORDER;
use quorate_linux::observations::Observation;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;
use crate::interleaving::reruns::run_quickly;

const MAX_NAMED_ITERATIONS: usize = 3;

pub(super) struct HashOrder;

impl Variation for HashOrder {
    fn choice(&self) -> Choice {
        Choice::HashOrder
    }

    /// Some runs keep the JDK's order, so that a test that needs it is seen to pass, and gets as far
    /// as its other bugs.
    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        let varied =
            if draw.is_fork { Observation::HashOrder } else { Observation::HashOrderAtStart };
        if draw.profile.observations.has(varied) {
            plan.latest_conditions_mut().hash_order = match draw.chance.below(3) {
                0 => None,
                1 => Some(REVERSED_HASH_ORDER),
                _ => Some(draw.chance.below(u32::MAX.into()) as u32),
            };
        }
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.hash_order = None);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let run = run_quickly(experiments.plan().clone());
        let varied =
            Vec::from_iter(run.into_iter().flat_map(|it| it.observations.varied_iterations));
        let deciding = narrow(experiments, &varied).unwrap_or_default();
        let subject = match deciding.len() {
            1..=MAX_NAMED_ITERATIONS => deciding.join(" and of "),
            _ => "hash collections or of reflection's lists".to_owned(),
        };
        format!("depends on the unspecified order of {subject}")
    }
}

/// The fewest iterations that have to be varied. `None` if the budget does not suffice.
fn narrow(experiments: &mut Experiments, varied: &[String]) -> Option<Vec<String>> {
    let mut is_complete = true;
    let needed = minimize(varied, |kept| {
        let fails = experiments.fails(|plan| vary_only(plan, kept));
        is_complete &= fails.is_some();
        fails == Some(true)
    });
    is_complete.then_some(needed)
}

fn vary_only(plan: &mut Plan, iterations: &[String]) {
    // A start that varies nothing stays as it is, and keeps its checkpoint.
    plan.change_conditions(|it| {
        it.hash_order_of = it.hash_order.map(|_| BTreeSet::from_iter(iterations.iter().cloned()));
    });
}

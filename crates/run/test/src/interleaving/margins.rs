//! Measures for how long a step of a passing test may stall.
//!
//! Any timeout fires after some delay. So the stalls of counted runs stay below a threshold, and only
//! further runs go beyond it. What fails there has a *margin*, which is reported and is no failure.

use std::collections::BTreeSet;

use quorate_engine::Nanos;
use quorate_engine::campaign::{Mark, MarkKind, Outcome, Tally};
use quorate_linux::machine_settings::Stall;
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::Run;
use serde::{Deserialize, Serialize};

use crate::interleaving::reruns::run_quickly;
use crate::test_plan::margin_of;

/// The longest stall is so many times the threshold. That outlasts the default timeouts of Mocha,
/// Jest and Vitest, which are 2 and 5 s.
const LONGEST_FACTOR: u64 = 8;
/// Each halves the logarithm of the range, which leaves a seventh of the result uncertain.
const BISECTIONS: u32 = 4;

/// A stall beyond the threshold, after which a test has failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Margin {
    /// The shortest that was seen to fail.
    #[serde(rename = "stall_ns")]
    pub stall: Nanos,
    /// The name of the test, or else that of its program.
    pub test: String,
    /// Where the thread has stalled, in words.
    pub place: String,
}

impl Margin {
    /// The smallest of each test, with the smallest of all first.
    #[must_use]
    pub fn all_of(runs: &Tally) -> Vec<Margin> {
        let names = runs.marks_of(MarkKind::Margin).into_keys();
        let all = BTreeSet::<Margin>::from_iter(names.flat_map(serde_json::from_str));
        let mut tests = BTreeSet::new();
        all.into_iter().filter(|it| tests.insert(it.test.clone())).collect()
    }

    pub(super) fn mark(&self) -> String {
        MarkKind::Margin.key_of(&serde_json::json!(self).to_string())
    }
}

/// Lengthens the only stall of a run that has passed.
pub(super) fn measure(plan: &Plan, run: &Run) -> Option<Margin> {
    if run.outcome.failure.is_some() {
        return None;
    }
    let [stall] = &run.stalls()[..] else { return None };
    let failure_after = |lasts| {
        let mut plan = plan.clone();
        plan.set_stalls(vec![Stall { lasts, ..stall.clone() }]);
        Some(run_quickly(plan)?.outcome).filter(|it| it.failure.is_some())
    };
    let mut too_short = margin_of(plan);
    let mut enough = too_short * LONGEST_FACTOR;
    let mut failed = failure_after(enough)?;
    for _ in 0..BISECTIONS {
        let middle = geometric_mean(too_short, enough);
        match failure_after(middle) {
            Some(outcome) => {
                enough = middle;
                failed = outcome;
            }
            None => too_short = middle,
        }
    }
    let test = newly_failed_test(&failed, &run.outcome).unwrap_or(&plan.origin.scenario);
    Some(Margin { stall: enough, test: test.to_owned(), place: stall.place.clone() })
}

/// A known failure may be in both runs.
fn newly_failed_test<'a>(failed: &'a Outcome, passed: &Outcome) -> Option<&'a str> {
    let new = failed.marks.keys().filter(|key| !passed.marks.contains_key(*key));
    new.map(|key| Mark::of_key(key)).find(|it| it.kind == MarkKind::TestFailed).map(|it| it.name)
}

fn geometric_mean(one: Nanos, other: Nanos) -> Nanos {
    Nanos::from_nanos((u128::from(one.as_nanos()) * u128::from(other.as_nanos())).isqrt() as u64)
}

//! Tells whether the difference between two plans decides a failure.
//!
//! One run of each proves little. Any change shifts the order of threads and the use of random bytes,
//! so a race may vanish with another date. Both plans therefore run under the same series of other
//! seeds.
//!
//! One failure without the choice refutes it. Fisher's exact test confirms it, after at least four
//! pairs of runs. Where a start is costly, two pairs share one, so the evidence against the random
//! bytes of the start is weaker.

use quorate_run_core::plan::{Choice, Plan};

use crate::experiments::Experiments;
use crate::reseeding;
use crate::variations::random;

/// A difference that does nothing is confirmed at most once in this many comparisons. Four failures
/// in four runs, against none, are just enough.
const COINCIDENCE_ONE_IN: u64 = 64;
/// A failure that is rarer than this under other seeds would take too many runs.
const MAX_RUNS_PER_FAILURE: u64 = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Confirmed,
    /// The plan that was to pass can fail too.
    Refuted,
    Unknown,
}

impl Effect {
    pub(super) fn describe(self, choice: Choice) -> String {
        let result = match self {
            Effect::Confirmed => "is confirmed",
            Effect::Refuted => "is ruled out",
            Effect::Unknown => "is neither confirmed nor ruled out",
        };
        format!("the cause {choice} {result}")
    }
}

pub(super) fn compare(experiments: &mut Experiments, failing: &Plan, passing: &Plan) -> Effect {
    experiments.renew_budget();
    try_compare(experiments, failing, passing).unwrap_or(Effect::Unknown)
}

fn try_compare(experiments: &mut Experiments, failing: &Plan, passing: &Plan) -> Option<Effect> {
    let mut runs = 0;
    let mut failures = 0;
    while !is_significant(failures, runs) {
        if runs == MAX_RUNS_PER_FAILURE * (failures + 1) {
            return None;
        }
        runs += 1;
        if fails_with_seed(experiments, passing, runs)? {
            return Some(Effect::Refuted);
        }
        failures += u64::from(fails_with_seed(experiments, failing, runs)?);
    }
    let is_only_missed = fails_at_other_hits(experiments, passing);
    Some(if is_only_missed { Effect::Refuted } else { Effect::Confirmed })
}

/// A stall strikes at one hit of its place. If a choice adds an earlier hit, its reset makes the stall
/// miss under every seed, although the race is still there.
fn fails_at_other_hits(experiments: &mut Experiments, plan: &Plan) -> bool {
    experiments.renew_budget();
    !plan.threads.stalls.is_empty()
        && [i32::MIN, -1, 1, -2, 2].into_iter().any(|by| {
            let mut moved = plan.clone();
            moved
                .threads
                .stalls
                .iter_mut()
                .for_each(|it| it.skips = it.skips.saturating_add_signed(by));
            experiments.plan_fails(&moved) == Some(true)
        })
}

/// Where a start is costly, two runs share one, and the first two have that of the plan.
fn fails_with_seed(experiments: &mut Experiments, plan: &Plan, seed: u64) -> Option<bool> {
    let mut plan = plan.clone();
    reseeding::from_time_zero(&mut plan, seed);
    let start = if experiments.has_costly_start() { (seed - 1) / 2 } else { seed };
    random::reseed_start(&mut plan, start);
    random::reseed_branches(&mut plan, seed);
    experiments.plan_fails(&plan)
}

/// Fisher's exact test: how likely is it that all failures fall on one of two plans that are alike,
/// and that have so many runs each?
fn is_significant(failures: u64, runs: u64) -> bool {
    let on_one: u64 = (0..failures).map(|earlier| runs - earlier).product();
    let on_any: u64 = (0..failures).map(|earlier| 2 * runs - earlier).product();
    on_one * COINCIDENCE_ONE_IN <= on_any
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rarer_failure_has_to_be_seen_more_often() {
        let needed = |runs| (0..=runs).find(|failures| is_significant(*failures, runs));
        assert_eq!([3, 4, 6, 30].map(needed), [None, Some(4), Some(5), Some(6)]);
    }
}

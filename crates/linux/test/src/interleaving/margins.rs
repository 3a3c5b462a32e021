//! Measures for how long a step of a passing test may stall.
//!
//! Any timeout fires after some delay. So the stalls of counted runs stay below a threshold, and only
//! further runs go beyond it. What fails there has a *margin*, which is reported and is no failure.
//!
//! Those runs enter no verdict and no rate. They only sample the places, so a test's margin may be
//! missed, or may not be its smallest.

use quorate_engine::Nanos;
use quorate_linux::machine_settings::Stall;
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::Run;

use crate::findings::{Margin, TestFindings};
use crate::interleaving::reruns::run_quickly;
use crate::test_plan::margin_of;

/// The longest stall is so many times the threshold. That outlasts the default timeouts of Mocha,
/// Jest and Vitest, which are 2 and 5 s.
const LONGEST_FACTOR: u64 = 8;
/// Each halves the logarithm of the range, which leaves a seventh of the result uncertain.
const BISECTIONS: u32 = 4;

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
    let test = newly_failed_test(&failed.findings(), &run.outcome.findings())
        .unwrap_or_else(|| plan.origin.scenario.clone());
    Some(Margin { stall: enough, test, place: stall.place.clone() })
}

/// A known failure may be in both runs.
fn newly_failed_test(failed: &TestFindings, passed: &TestFindings) -> Option<String> {
    failed.failed_tests.keys().find(|test| !passed.failed_tests.contains_key(*test)).cloned()
}

pub(crate) fn geometric_mean(one: Nanos, other: Nanos) -> Nanos {
    Nanos::from_nanos((u128::from(one.as_nanos()) * u128::from(other.as_nanos())).isqrt() as u64)
}

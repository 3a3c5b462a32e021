//! Finds the errors that a command has on purpose: those that fail no test, and that each run has.

use std::collections::BTreeSet;

use quorate_run_core::plan::Plan;

use crate::findings::TestFindings;
use crate::interleaving::Profile;
use crate::interleaving::reruns::run_quickly;

/// An error of every other run gets through these once in 4,000 campaigns.
const MAX_RUNS: usize = 12;
/// A long suite gets only so many, once they have taken these steps. A later run that lacks one of
/// its errors leaves the campaign undecided.
const MIN_RUNS: usize = 2;
const MAX_STEPS: u64 = 30_000;

/// Those of a profile's first run that the runs of these plans have too. `None` if no run of the
/// profile has passed, since a failure may have ended each before its errors.
pub(crate) fn find(
    profile: &Profile,
    plans: impl Iterator<Item = Plan>,
) -> Option<BTreeSet<String>> {
    let mut seen = profile.first_run.as_ref().filter(|it| it.has_passed)?.stray_errors.clone();
    let mut plans = plans.take(MAX_RUNS).enumerate();
    let mut steps = 0;
    while !seen.is_empty()
        && let Some((number, plan)) = plans.next()
        && (number < MIN_RUNS || steps < MAX_STEPS)
        && let Some(run) = run_quickly(plan)
    {
        steps += run.outcome.events;
        // A failure may have ended the run before the error.
        if run.outcome.failure.is_none() {
            let own = run.outcome.findings::<TestFindings>().stray_errors();
            seen.retain(|key| own.contains_key(key));
        }
    }
    Some(seen)
}

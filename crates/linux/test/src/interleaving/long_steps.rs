//! Finds out whether a test computes for so long between two changes of a file that any real clock
//! ticks meanwhile. Computing takes no simulated time, so `file_tick` would fail such a sound test.
//!
//! Only real time can tell. So the profile asks once, and no run of a campaign depends on it.

use quorate_engine::Nanos;
use quorate_linux::conditions::{Conditions, LongSteps};
use quorate_linux::observations::Observation;

use super::profile::Profile;
use super::reruns::run_quickly;

/// One of them may happen to tick between the two changes.
const TICKS: [Nanos; 2] = [Nanos::from_millis(10), Nanos::from_millis(4)];

/// Whether a tick fails the first run, unless the clock also ticks in its long steps.
pub(super) fn hide_ticks(profile: &Profile) -> bool {
    let has_file_times = profile.observations.has(Observation::FileTimes);
    let Some(first) = profile.first_run.as_ref().filter(|it| it.has_passed && has_file_times)
    else {
        return false;
    };
    let run = |tick, long_steps| {
        let mut plan = first.plan.clone();
        let change = |it: &mut Conditions| {
            (it.file_tick, it.long_steps) = (Some(tick), Some(long_steps));
        };
        match first.has_costly_start() {
            true => change(plan.latest_conditions_mut()),
            false => plan.change_conditions(change),
        }
        run_quickly(plan)
    };
    for tick in TICKS {
        match run(tick, LongSteps::AreObserved)
            .filter(|it| it.observations.has(Observation::LongStep))
        {
            None => break,
            Some(coarse) if coarse.outcome.failure.is_none() => {}
            Some(_) => {
                return run(tick, LongSteps::Tick).is_some_and(|it| it.outcome.failure.is_none());
            }
        }
    }
    false
}

//! Linux dates files by a clock that advances only at the timer's tick.
//!
//! Two changes can thus get the same time, and a new file can look older than an earlier reading of
//! the clock. Computing takes almost no simulated time, so a whole program could start and end
//! within one tick. The kernel therefore also ticks as if each system call took 50 µs. One
//! long computation has no calls, so a program that relies on one keeps exact times
//! (`interleaving/long_steps.rs`).
//!
//! # Limits
//!
//! After 200 system calls the clock has always ticked, although a fast machine makes thousands in
//! one tick. `CLOCK_REALTIME_COARSE` stays exact, so a test that compares a file's time with it may
//! fail.

use quorate_engine::Nanos;
use quorate_linux::observations::Observation;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;

/// Those of kernels with `CONFIG_HZ` at 1000, 250 and 100. The whole seconds of FAT and ext3 are left
/// out, since few tests ever meet them.
const TICKS: [Nanos; 3] = [Nanos::from_millis(1), Nanos::from_millis(4), Nanos::from_millis(10)];
/// Exact times stand for the real runs in which a tick falls between two changes.
const EXACT_ONE_IN: u64 = 3;

pub(super) struct FileTick;

impl Variation for FileTick {
    fn choice(&self) -> Choice {
        Choice::FileTick
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        let is_coarse = draw.profile.observations.has(Observation::FileTimes)
            && draw.chance.below(EXACT_ONE_IN) != 0
            && !draw.profile.needs_exact_file_times;
        plan.latest_conditions_mut().file_tick = is_coarse.then(|| *draw.chance.pick(&TICKS));
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.file_tick = None);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let shortest = TICKS
            .into_iter()
            .find(|tick| experiments.fails(|plan| set_tick(plan, *tick)) == Some(true));
        let length =
            shortest.map_or_else(|| "some milliseconds".to_owned(), |tick| tick.to_string());
        format!("fails if the times of files advance in ticks of {length}, as they can on Linux")
    }

    fn explain_plain(&self, _: &mut Experiments, _: &Plan) -> String {
        "fails if the clock that dates files ticks between two steps of the test".to_owned()
    }
}

/// A start without a tick stays as it is, and keeps its checkpoint.
fn set_tick(plan: &mut Plan, tick: Nanos) {
    plan.change_conditions(|it| it.file_tick = it.file_tick.and(Some(tick)));
}

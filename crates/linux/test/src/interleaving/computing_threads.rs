//! Finds out once for all runs of a test which of its threads compute until they are stopped.
//!
//! A run can do so by itself. But where it has no proof that a loop is endless, that takes it all of
//! `spin_limit`. The answer becomes a part of each plan, so no run depends on those before it.
//!
//! # Limits
//!
//! The suspicion rests on real time. For a computation of about a fifth of the limit it can go
//! either way, so one seed may give different runs in two campaigns. Repro files still replay.

use std::sync::Arc;

use quorate_engine::Nanos;
use quorate_linux::machine_settings::ComputingThreads;
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::{Run, trial};

/// A turn is suspected after one part in this many of the limit. Few finite turns take as long, and
/// a test that needs their results does not pass if they are preempted.
const LIMIT_SHARE: u64 = 5;
const MAX_KINDS: usize = 16;

/// Runs the plan, only once unless a turn is suspected, and returns the last run too. `None` if the
/// plan cannot be run.
pub(super) fn find(plan: Plan) -> Option<(Vec<ComputingThreads>, Run)> {
    plan.check().ok()?;
    let passes = |run: &Run| run.outcome.failure.is_none();
    let mut counted = plan.clone();
    counted.machines.spin_limit =
        Nanos::from_nanos(plan.machines.spin_limit.as_nanos() / LIMIT_SHARE);
    for _ in 0..MAX_KINDS {
        let (run, unproven) = trial(Arc::new(counted.clone()), false);
        let has_new_kinds = counted.threads.computing != plan.threads.computing;
        if !unproven.is_empty() {
            counted.threads.computing.extend(unproven);
        } else if has_new_kinds && !run.as_ref().is_some_and(passes) {
            break;
        } else {
            return Some((counted.threads.computing, run?));
        }
    }
    // Counted threads compute slowly by the simulated clock, which may be why the test has failed.
    let mut kinds = plan.threads.computing.clone();
    let (run, unproven) = trial(Arc::new(plan), true);
    let run = run?;
    if !passes(&run) {
        kinds.extend(unproven);
    }
    Some((kinds, run))
}

//! Finds out once for all runs of a test which of its threads compute until they are stopped.
//!
//! A run can do so by itself. But where it has no proof that a loop is endless, that takes it all of
//! `spin_limit`. The answer becomes a part of each plan, so no run depends on those before it.
//!
//! A test may fail only because of that: its loop has an end after all, or it waits for a worker that
//! is slow by the simulated clock. One more run settles each of these doubts.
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

use super::reruns::passes;

/// A turn is suspected after one part in this many of the limit. Few finite turns take as long, and
/// a test that needs their results does not pass if they are preempted.
const LIMIT_SHARE: u64 = 5;
const MAX_KINDS: usize = 16;
/// A computation that a test waits for gets this many times the limit.
const PATIENT_LIMITS: u64 = 4;

/// How all runs of a test treat its threads that compute.
#[derive(Clone, Debug, Default)]
pub(crate) struct Computing {
    kinds: Vec<ComputingThreads>,
    /// It is raised if a computation needs that.
    spin_limit: Nanos,
}

impl Computing {
    fn of(plan: &Plan) -> Computing {
        Computing { kinds: plan.threads.computing.clone(), spin_limit: plan.machines.spin_limit }
    }

    pub(super) fn counts_threads(&self) -> bool {
        !self.kinds.is_empty()
    }

    pub(crate) fn apply_to(&self, plan: &mut Plan) {
        plan.threads.computing.clone_from(&self.kinds);
        plan.machines.spin_limit = plan.machines.spin_limit.max(self.spin_limit);
    }
}

/// Runs the plan, only once unless a turn is suspected, and returns the last run too. `None` if the
/// plan cannot be run.
pub(super) fn find(mut plan: Plan) -> Option<(Computing, Run)> {
    plan.check().ok()?;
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
            return Some((Computing::of(&counted), run?));
        }
    }
    // Counted threads compute slowly by the simulated clock, which may be why the test has failed.
    let (run, unproven) = trial(Arc::new(plan.clone()), true);
    let run = run?;
    if !passes(&run) {
        plan.threads.computing.extend(unproven);
    }
    Some((Computing::of(&plan), run))
}

/// Another treatment under which a plan passes that has failed with counted threads, and that run.
pub(super) fn reconsider(failed: Plan) -> Option<(Computing, Run)> {
    let (mut patient, mut paced) = (failed.clone(), failed);
    patient.threads.computing.clear();
    patient.machines.spin_limit = patient.machines.spin_limit * PATIENT_LIMITS;
    paced.threads.computing.iter_mut().for_each(|it| it.keeps_pace = true);
    [patient, paced].into_iter().find_map(|plan| {
        let computing = Computing::of(&plan);
        Some((computing, trial(Arc::new(plan), false).0.filter(passes)?))
    })
}

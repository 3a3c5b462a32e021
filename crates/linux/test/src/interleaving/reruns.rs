//! Runs a test's plan again: with a log of its hits, or with another order of its threads.

use std::sync::Arc;

use quorate_engine::{Seed, WorldTime};
use quorate_linux::machine_settings::Preemption;
use quorate_linux::places::LogRequest;
use quorate_run_core::plan::run_mode::RunMode;
use quorate_run_core::plan::{Branch, Plan};
use quorate_run_core::simulation::{Run, simulate};

/// `None` if the plan cannot be run. It leaves checkpoints with the calling thread.
pub(crate) fn run_quickly(plan: Plan) -> Option<Run> {
    plan.check().ok()?;
    simulate(&Arc::new(plan), RunMode::FromCheckpoint { common: None }).ok()
}

pub(super) fn passes(run: &Run) -> bool {
    run.outcome.failure.is_none()
}

pub(crate) fn run_with_log(plan: &Plan, request: LogRequest) -> Option<Run> {
    run_quickly(with_log(plan, request))
}

pub(crate) fn with_log(original: &Plan, request: LogRequest) -> Plan {
    let mut plan = original.clone();
    let without_stalls = Preemption { rules: Some(Vec::new()), ..Preemption::default() };
    plan.threads.preemption.get_or_insert(without_stalls).log = Some(request);
    plan
}

/// From the last branch on, the scheduler draws from another seed.
pub(crate) fn reseed(plan: &mut Plan, seed: Seed) {
    let last = plan.branches.pop().unwrap_or_else(|| Branch::of(plan, WorldTime::ZERO));
    plan.branches.push(Branch { seed, ..last });
}

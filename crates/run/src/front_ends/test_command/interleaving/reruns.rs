//! Runs a test's plan again: with a log of its hits, or with another order of its threads.

use std::sync::Arc;

use quorate_engine::{Seed, WorldTime};
use quorate_linux::machine_settings::Preemption;
use quorate_linux::places::LogRequest;

use crate::plan::run_mode::RunMode;
use crate::plan::{Branch, Plan};
use crate::simulation::{Run, simulate};

impl Plan {
    /// `None` if the plan cannot be run. It leaves checkpoints with the calling thread.
    pub(crate) fn run_quickly(self) -> Option<Run> {
        self.check().ok()?;
        simulate(&Arc::new(self), RunMode::FromCheckpoint { common: None }).ok()
    }

    pub(super) fn run_with_log(&self, request: LogRequest) -> Option<Run> {
        self.with_log(request).run_quickly()
    }

    pub(super) fn with_log(&self, request: LogRequest) -> Plan {
        let mut plan = self.clone();
        let without_stalls = Preemption { rules: Some(Vec::new()), ..Preemption::default() };
        plan.threads.preemption.get_or_insert(without_stalls).log = Some(request);
        plan
    }

    /// From the last branch on, the scheduler draws from another seed.
    pub(super) fn reseed(&mut self, seed: Seed) {
        let last = self.branches.pop().unwrap_or_else(|| Branch::of(self, WorldTime::ZERO));
        self.branches.push(Branch { seed, ..last });
    }
}

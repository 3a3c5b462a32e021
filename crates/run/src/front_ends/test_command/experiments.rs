//! Runs changed copies of a failing plan, to learn what its failure needs.

use std::sync::Arc;

use quorate_engine::campaign::Outcome;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};

use crate::plan::Plan;

pub(super) struct Experiments {
    plan: Plan,
    is_same_failure: Box<dyn Fn(&Outcome) -> bool>,
    runs_left: u32,
}

impl Experiments {
    /// The plan that fails, without the choices that it does not need.
    pub(super) fn plan(&self) -> &Plan {
        &self.plan
    }

    /// `None` if the budget is used up, or if the changed plan cannot be run.
    pub(super) fn run(&mut self, change: impl FnOnce(&mut Plan)) -> Option<Outcome> {
        self.runs_left = self.runs_left.checked_sub(1)?;
        let mut plan = self.plan.clone();
        change(&mut plan);
        Arc::new(plan).run(RunFor::QuickVerdict).ok()
    }

    /// Whether the changed plan fails in the same way.
    pub(super) fn fails(&mut self, change: impl FnOnce(&mut Plan)) -> Option<bool> {
        self.run(change).map(|outcome| (self.is_same_failure)(&outcome))
    }
}

//! Runs the candidates of a shrinker, each at most once and only as far as it can still fail alike.

use std::sync::Arc;

use quorate_engine::campaign::{Failure, FailureKind, Outcome, Shrinker};
use quorate_engine::{Nanos, WorldTime, minimize};
use quorate_linux::machine_settings::Stall;
use quorate_linux::request_points::FiredTrigger;

use crate::plan::Plan;
use crate::plan::run_mode::{RunMode, Stage};
use crate::simulation::{Run, simulate};

pub struct Attempts<'a> {
    shrinker: &'a mut Shrinker<Plan>,
    /// The run of the best plan. The shrinker has its outcome.
    run: Run,
    rejected: Vec<Plan>,
}

impl<'a> Attempts<'a> {
    /// Runs the original plan. `None` if that does not fail again.
    pub(crate) fn begin(shrinker: &'a mut Shrinker<Plan>) -> Option<Attempts<'a>> {
        let original = shrinker.best.clone();
        let run = run_if_failing(shrinker, original, Stage::Checks)?;
        Some(Attempts { shrinker, run, rejected: Vec::new() })
    }

    pub fn best(&self) -> &Plan {
        &self.shrinker.best
    }

    pub(crate) fn failure(&self) -> &Failure {
        &self.shrinker.failure
    }

    pub fn outcome(&self) -> &Outcome {
        self.shrinker.outcome().expect("the best plan has run")
    }

    /// The stage in which the best plan's run has ended.
    pub(crate) fn stage(&self) -> Stage {
        self.run.stage
    }

    /// The stalls that have struck in that run.
    pub fn stalls(&self) -> Vec<Stall> {
        self.run.stalls()
    }

    /// The triggers that have found a request in that run, each with the plan's time of that.
    pub(super) fn fired_triggers(&self) -> impl Iterator<Item = (WorldTime, &FiredTrigger)> {
        let fired = self.run.fired_triggers.iter();
        fired.map(|it| (WorldTime::ZERO + it.time.since(self.run.faults_began), it))
    }

    /// The tests of that run.
    pub fn tests(&self) -> &[String] {
        &self.run.tests.names
    }

    /// How long its faults have lasted until the failure showed, or until their end.
    pub(crate) fn time_to_failure(&self) -> Nanos {
        let lasted = self.run.fault_time.min(self.best().world.fault_time);
        let Some(wrong) = self.time_of_wrong_answer() else { return lasted };
        lasted.min(wrong.since(self.run.faults_began) + Nanos::from_millis(1))
    }

    fn time_of_wrong_answer(&self) -> Option<WorldTime> {
        let finding = self.failure().finding(self.outcome().history.as_ref()?);
        finding.valid_until.or(finding.at).map(WorldTime::from_nanos)
    }

    /// The best plan without the faults that have had no effect.
    pub(crate) fn with_effective_faults(&self) -> Plan {
        let mut plan = self.best().clone();
        let mut took_effect = self.outcome().took_effect.iter().copied();
        plan.world.faults.retain(|_| took_effect.next().unwrap_or(true));
        plan
    }

    pub fn is_over(&self) -> bool {
        self.shrinker.is_over()
    }

    /// Takes a candidate if it differs from the best plan, and fails in the same way.
    pub fn attempt(&mut self, candidate: Plan) -> bool {
        if self.is_over() || candidate == *self.best() || self.rejected.contains(&candidate) {
            return false;
        }
        let last_stage = match self.failure().kind {
            FailureKind::History => Stage::LastReads,
            // With an earlier end, a restart that fails moves into the recovery.
            _ => self.stage().max(Stage::Recovery),
        };
        let Some(run) = run_if_failing(self.shrinker, candidate.clone(), last_stage) else {
            self.rejected.push(candidate);
            return false;
        };
        self.run = run;
        true
    }

    pub fn attempt_with(&mut self, change: impl FnOnce(&mut Plan)) -> bool {
        if self.is_over() {
            return false;
        }
        let mut candidate = self.best().clone();
        change(&mut candidate);
        self.attempt(candidate)
    }

    /// Removes as many entries as it can from the list that `list` finds in a plan.
    pub(crate) fn remove_from<T: Clone>(&mut self, list: impl Fn(&mut Plan) -> &mut Vec<T>) {
        let items = list(&mut self.shrinker.best).clone();
        minimize(&items, |part| self.attempt_with(|plan| *list(plan) = part.to_vec()));
    }
}

fn run_if_failing(shrinker: &mut Shrinker<Plan>, plan: Plan, last_stage: Stage) -> Option<Run> {
    let mode = RunMode::Candidate { best: Arc::new(shrinker.best.clone()), last_stage };
    let mut kept = None;
    let is_taken = shrinker.attempt_by(plan, |plan, _| {
        plan.check().ok()?;
        let run = kept.insert(simulate(plan, mode).ok()?);
        Some(std::mem::take(&mut run.outcome))
    });
    kept.filter(|_| is_taken)
}

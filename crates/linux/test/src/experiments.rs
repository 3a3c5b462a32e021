//! Runs changed copies of a failing plan, to learn what its failure needs.

use std::sync::Arc;

use quorate_base::Cancellation;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{Outcome, Signature};
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::plan::Plan;

use super::interleaving::Switches;
use crate::findings::TestFindings;

/// The budget of one question ends at the first of these limits. The steps are those of some ten
/// starts of pytest.
const MAX_RUNS: u32 = 100;
const MAX_STEPS: u64 = 200_000;
/// However long a test is, it gets the runs that confirm one cause.
const MIN_RUNS: u32 = 10;
/// An interpreter with a test framework takes more steps to start, and a native program fewer.
const COSTLY_START_STEPS: u64 = 3_000;

pub(super) struct Experiments {
    plan: Plan,
    signature: Signature,
    /// The runs and the steps of the present question.
    runs: u32,
    steps: u64,
    /// The starts that have run. Further runs from one are counted as if it had a checkpoint, so
    /// that no result depends on whether it has.
    starts: Vec<Plan>,
    has_costly_start: bool,
    /// Whether each plan has failed in the same way.
    results: Vec<(Plan, bool)>,
    switches: Option<Switches>,
}

impl Experiments {
    /// Runs the plan. `None` if it does not fail.
    pub(super) fn begin(plan: &Plan) -> Option<Experiments> {
        let outcome = Arc::new(plan.clone()).run(RunFor::QuickVerdict).ok()?;
        Some(Experiments {
            plan: plan.clone(),
            signature: outcome.signature()?,
            runs: 0,
            steps: 0,
            starts: vec![plan.start()],
            has_costly_start: outcome.inherited.events > COSTLY_START_STEPS,
            results: vec![(plan.clone(), true)],
            switches: None,
        })
    }

    /// The plan that fails, without the choices that it does not need.
    pub(super) fn plan(&self) -> &Plan {
        &self.plan
    }

    pub(super) fn signature(&self) -> &Signature {
        &self.signature
    }

    pub(super) fn has_costly_start(&self) -> bool {
        self.has_costly_start
    }

    /// Begins the next question.
    pub(super) fn renew_budget(&mut self) {
        self.runs = 0;
        self.steps = 0;
    }

    /// `None` if the budget is used up, or if the changed plan cannot be run.
    pub(super) fn run(&mut self, change: impl FnOnce(&mut Plan)) -> Option<Outcome> {
        let mut plan = self.plan.clone();
        change(&mut plan);
        self.run_plan(&plan)
    }

    /// Whether the changed plan fails in the same way.
    pub(super) fn fails(&mut self, change: impl FnOnce(&mut Plan)) -> Option<bool> {
        let mut plan = self.plan.clone();
        change(&mut plan);
        self.plan_fails(&plan)
    }

    /// The same for any plan of the test. None is run twice.
    pub(super) fn plan_fails(&mut self, plan: &Plan) -> Option<bool> {
        if let Some((_, fails)) = self.results.iter().find(|(known, _)| known == plan) {
            return Some(*fails);
        }
        let outcome = self.run(|it| it.clone_from(plan))?;
        let fails = self.is_same_failure(&outcome);
        self.results.push((plan.clone(), fails));
        Some(fails)
    }

    pub(super) fn is_same_failure(&self, outcome: &Outcome) -> bool {
        // Another test may have failed first, and given the run its signature.
        let assertion = Assertion::of_signature(&self.signature).filter(|it| it.place.is_some());
        outcome.signature().as_ref() == Some(&self.signature)
            || assertion.is_some_and(|own| outcome.findings::<TestFindings>().runs_failing(own) > 0)
    }

    /// The first call takes a few logged runs.
    pub(super) fn switches(&mut self) -> &Switches {
        self.switches.get_or_insert_with(|| Switches::of(&self.plan))
    }

    fn run_plan(&mut self, plan: &Plan) -> Option<Outcome> {
        let is_used_up = self.runs >= MAX_RUNS || self.runs >= MIN_RUNS && self.steps >= MAX_STEPS;
        if is_used_up || Cancellation::current().is_due() {
            return None;
        }
        self.runs += 1;
        let outcome = Arc::new(plan.clone()).run(RunFor::QuickVerdict).ok()?;
        self.steps += outcome.events.saturating_sub(outcome.inherited.events);
        let start = plan.start();
        if !self.starts.contains(&start) {
            self.steps += outcome.inherited.events;
            self.starts.push(start);
        }
        Some(outcome)
    }
}

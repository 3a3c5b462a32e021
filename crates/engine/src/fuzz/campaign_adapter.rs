//! A fuzzed system as a subject of the [campaign](crate::campaign), and the short forms of plans
//! and results that its users see.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quorate_base::Error;
use quorate_base::user_text::shell_word;
use quorate_history::OperationId;
use serde::{Deserialize, Serialize};

use crate::campaign::subject::{self, Describe, RunFor, Schedule, Shrink, Store};
use crate::campaign::{
    self, Expected, Failure, FailureKind, Limits, RunOptions, ShrinkLimits, Shrinker,
};
use crate::{ScheduledFault, Seed, WorldTime, minimize};

/// A failure that needs two messages to coincide may need another noise seed once there are fewer
/// faults.
const NOISE_SEEDS_PER_CANDIDATE: u64 = 8;
/// The [`violation`](Failure::violation) that a user's judge reports.
const JUDGE: &str = "Judge";

/// A system that can be fuzzed: a [`Plan`] decides each of its runs.
pub trait Subject: Sync {
    /// The plan of a seed.
    fn plan(&self, seed: u64) -> Plan;

    /// Carries out a run.
    fn outcome(&self, plan: &Plan, options: RunOptions) -> campaign::Outcome;
}

/// A failure that a user's judge has found.
pub(super) fn of_judge(message: String) -> Failure {
    Failure::new(FailureKind::History, JUDGE, "the run's judge accepts it", message)
}

/// The complete input of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The seed of all random draws except those of the faults.
    pub noise_seed: Seed,
    /// The faults that strike the servers.
    #[serde(default, rename = "fault")]
    pub faults: Vec<ScheduledFault>,
}

/// A failing seed after shrinking.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Found {
    /// The seed that failed.
    pub seed: u64,
    /// The number of faults that the seed had.
    pub faults: usize,
    /// The smallest plan that still fails.
    pub plan: Plan,
    /// The failure of that plan.
    pub failure: Failure,
    /// The operations that refute its history.
    pub refuting: Vec<OperationId>,
}

impl Plan {
    /// The time by which all faults are over, unless they wait for a moment.
    #[must_use]
    pub fn faults_end(&self) -> WorldTime {
        let end =
            |it: &ScheduledFault| it.at.saturating_add(it.fault.duration().unwrap_or_default());
        self.faults.iter().map(end).max().unwrap_or(WorldTime::ZERO)
    }
}

/// A subject in the test that fuzzes it.
#[derive(Clone, Copy)]
pub(super) struct Test<'a> {
    pub(super) subject: &'a dyn Subject,
    /// The test's name, or that of the program outside of a test.
    pub(super) name: &'a str,
    pub(super) is_test: bool,
}

/// A plan of a test.
#[derive(Clone)]
pub(super) struct TestPlan<'a> {
    pub(super) test: Test<'a>,
    pub(super) seed: Seed,
    pub(super) plan: Plan,
}

impl PartialEq for TestPlan<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.plan == other.plan
    }
}

impl<'a> subject::Subject for Test<'a> {
    type Schedule = TestPlan<'a>;

    fn name(&self) -> &str {
        self.name
    }

    fn schedule(&self, seed: Seed) -> TestPlan<'a> {
        TestPlan { test: *self, seed, plan: self.subject.plan(seed.0) }
    }

    fn limits(&self) -> Limits {
        Limits {
            // Tests are mostly built without optimisation.
            hang_after: Duration::from_secs(600),
            extend_from: u64::MAX,
            shrink: ShrinkLimits { reruns: 1_000, steps: 10_000_000, time: None },
            ..Limits::default()
        }
    }
}

impl Schedule for TestPlan<'_> {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<campaign::Outcome, Error> {
        let mut outcome = self.test.subject.outcome(&self.plan, purpose.options());
        // The test goes on after an undecided history, and counts it among those that prove
        // nothing.
        if outcome.failure.take_if(|failure| failure.kind == FailureKind::Undecided).is_some() {
            outcome.empty = Some(campaign::UNDECIDED);
        }
        Ok(outcome)
    }
}

impl Store for TestPlan<'_> {
    const SUBJECT: &'static str = "fuzz";
    const FILE: &'static str = "plan";

    fn origin(&self) -> (&str, Seed) {
        (self.test.name, self.seed)
    }

    fn to_text(&self, _: &Expected) -> String {
        toml::to_string(&self.plan).expect("a plan is data")
    }

    fn replay_command(&self, file: &Path) -> String {
        let Test { name, is_test, .. } = self.test;
        let name = shell_word(name);
        let command = if is_test { format!("test {name} -- --exact") } else { "run".to_owned() };
        format!("QUORATE_REPLAY={} cargo {command}", shell_word(file))
    }
}

impl Shrink for TestPlan<'_> {
    fn faults(&self) -> &[ScheduledFault] {
        &self.plan.faults
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        &mut self.plan.faults
    }

    fn shrink(shrinker: &mut Shrinker<Self>) {
        shrinker.remove_faults();
        let base = shrinker.best.clone();
        minimize(&base.plan.faults, |faults| {
            (0..NOISE_SEEDS_PER_CANDIDATE).any(|number| {
                let noise_seed =
                    Seed(base.seed.0.wrapping_add(number.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
                shrinker.attempt_with(|it| it.plan = Plan { noise_seed, faults: faults.to_vec() })
            })
        });
        shrinker.shorten_faults();
    }
}

impl Describe for TestPlan<'_> {}

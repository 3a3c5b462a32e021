//! Tells a flaky test from one that always fails, and measures how often it does.
//!
//! A campaign mostly ends at its first failure, which says little about the rate. So a sample of
//! further runs follows. Its size is counted in steps, and is the same on every machine.

use std::sync::Arc;

use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{Finding, Outcome};
use quorate_engine::{Nanos, NoiseSeed, Seed, Stream};
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::{Cluster, Plan};
use serde::{Deserialize, Serialize};

use super::planner::TestPlanner;
use crate::findings::{Obstacle, TestFindings};
use crate::variations::test_order::has_passed as has_passed_in;

/// A sample ends at the first of these limits. The steps take a second or two.
const MAX_SAMPLE_RUNS: u64 = 100;
const MAX_SAMPLE_STEPS: u64 = 30_000;
/// Unless a run has passed, it has at least this many. A test that passes every other time gets
/// through them without a pass in one campaign of 4,000.
const MIN_RUNS_FOR_ALWAYS: u64 = 12;
/// One run in this many starts the command anew, since what it draws at its start may matter too.
/// Until one has passed, all do.
const NEW_START_ONE_IN: u64 = 3;
/// If so many forks of a failure's start all fail, what that start has drawn may be the cause.
const MAX_FAILING_FORKS: u64 = 5;
/// Restoring the checkpoint of a large process costs about a part in this many of its start.
const START_STEPS_PER_FORK_STEP: u64 = 5;
/// A chosen test that has failed so often in a row gets a run with all others, one of which it may need.
const FAILURES_BEFORE_WHOLE_SUITE: u64 = 3;

/// What a failure says about its test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Some runs pass.
    Flaky,
    /// No run has passed.
    FailsAlways,
    /// No run has passed, and the test is not to blame: the command has asked for a host or a call
    /// that the simulation lacks, has never got to a test, or passes natively.
    CannotRun,
    /// No run has passed, but there were too few to say more.
    Unknown,
}

/// How often a test has failed.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Rate {
    /// All runs of its program.
    pub runs: u64,
    /// Those in which it has failed at this assertion.
    pub failed: u64,
    /// Those in which it has failed at another.
    #[serde(default)]
    failed_otherwise: u64,
    /// Those in which the program has wanted a host outside the simulation.
    offline: u64,
    /// Those in which it has made a call that is not simulated.
    unsimulated: u64,
    /// Those that have failed in an import, before any test.
    #[serde(default)]
    failed_imports: u64,
    #[serde(default)]
    passes_natively: bool,
}

impl Rate {
    /// The rate within so many runs with these findings, `failed` of which have failed in any way.
    #[must_use]
    pub fn of(finding: &Finding, found: &TestFindings, runs: u64, failed: u64) -> Rate {
        // Without the name of a test, any failure of the program counts.
        let of_test = test_of(finding)
            .map_or(failed, |test| found.failed_tests.get(test).copied().unwrap_or(0));
        let failed = Assertion::of_finding(finding).map_or(failed, |own| found.runs_failing(own));
        Rate {
            runs,
            failed,
            failed_otherwise: of_test.saturating_sub(failed),
            offline: found.runs_with(Obstacle::OutsideNetwork),
            unsimulated: found.runs_with(Obstacle::UnsimulatedCall),
            failed_imports: found.runs_with(Obstacle::FailedImport),
            passes_natively: false,
        }
    }

    /// The rate of both sets of runs together.
    #[must_use]
    pub fn and(self, other: Rate) -> Rate {
        Rate {
            runs: self.runs.saturating_add(other.runs),
            failed: self.failed.saturating_add(other.failed),
            failed_otherwise: self.failed_otherwise.saturating_add(other.failed_otherwise),
            offline: self.offline.saturating_add(other.offline),
            unsimulated: self.unsimulated.saturating_add(other.unsimulated),
            failed_imports: self.failed_imports.saturating_add(other.failed_imports),
            passes_natively: self.passes_natively || other.passes_natively,
        }
    }

    /// Adds whether the test has passed in a native run, which does not count as one of its runs.
    #[must_use]
    pub fn with_native_pass(self, passes_natively: bool) -> Rate {
        Rate { passes_natively, ..self }
    }

    /// Whether the test has passed in a native run.
    #[must_use]
    pub fn passes_natively(self) -> bool {
        self.passes_natively
    }

    /// Whether each run has failed in an import, before any test.
    #[must_use]
    fn never_reaches_a_test(self) -> bool {
        self.failed_imports == self.runs
    }

    /// Whether each run has asked for a host outside the simulation.
    #[must_use]
    pub fn needs_network(self) -> bool {
        self.offline == self.runs
    }

    /// Whether each run has made a call that is not simulated.
    #[must_use]
    pub fn needs_unsimulated_call(self) -> bool {
        self.unsimulated == self.runs
    }

    fn has_obstacle(self) -> bool {
        self.needs_network() || self.needs_unsimulated_call()
    }

    /// What follows from it.
    #[must_use]
    pub fn verdict(self) -> Verdict {
        match self {
            _ if self.failed.saturating_add(self.failed_otherwise) < self.runs => Verdict::Flaky,
            _ if self.runs < MIN_RUNS_FOR_ALWAYS => Verdict::Unknown,
            _ if self.has_obstacle() => Verdict::CannotRun,
            _ if self.passes_natively || self.never_reaches_a_test() => Verdict::CannotRun,
            _ => Verdict::FailsAlways,
        }
    }
}

/// The name of the test that has failed, if the command's output or its stacks have one.
#[must_use]
pub fn test_of(finding: &Finding) -> Option<&str> {
    Assertion::of_finding(finding).map(|it| it.test)
}

/// The rate in further runs, beside the `known` ones. A `quick` sample ends as soon as there is a
/// verdict. It has only the tests of the `shrunk` plan, unless their order is why that fails. It leaves
/// checkpoints with the calling thread, from which the experiments can go on.
#[must_use]
pub fn sample(
    cluster: &Cluster,
    shrunk: &Plan,
    finding: &Finding,
    known: Rate,
    is_quick: bool,
) -> Rate {
    let Some(planner) = TestPlanner::of(cluster) else { return Rate::default() };
    let sampler = Sampler { cluster, planner, shrunk, finding, is_quick };
    let sample = match is_quick && known.verdict() != Verdict::Unknown {
        true => Rate::default(),
        false => sampler.of_forks().unwrap_or_else(|| sampler.of_new_starts(known)),
    };
    let all = known.and(sample);
    let has_obstacle = all.verdict() == Verdict::CannotRun && all.has_obstacle();
    sample.and(has_obstacle.then(|| sampler.of_test_alone()).flatten().unwrap_or_default())
}

struct Sampler<'a> {
    cluster: &'a Cluster,
    planner: &'a TestPlanner,
    shrunk: &'a Plan,
    finding: &'a Finding,
    is_quick: bool,
}

impl Sampler<'_> {
    /// A costly start is made only once, if runs can pass after it. `None` if they cannot.
    fn of_forks(&self) -> Option<Rate> {
        let profile = self.planner.profile(self.cluster);
        profile.costly_start().filter(|_| self.shrunk.tests.harness.is_none())?;
        let mut start = self.shrunk.clone();
        start.tests.plain_order = self.planner.plain_order();
        let mut seeds = self.seeds();
        let mut sample = Rate::default();
        let mut steps = 0;
        while sample.verdict() != Verdict::Flaky || self.has_budget(sample, steps) {
            if sample.runs == MAX_FAILING_FORKS && sample.verdict() != Verdict::Flaky {
                return None;
            }
            let plan = self.planner.fork_at(self.cluster, &start, Nanos::ZERO, seeds.next()?);
            let outcome = Arc::new(self.narrowed(plan)).run(RunFor::QuickVerdict).ok()?;
            let inherited = outcome.inherited.events;
            steps += outcome.events.saturating_sub(inherited);
            steps += inherited / START_STEPS_PER_FORK_STEP;
            sample = sample.and(self.rate_of(&outcome));
        }
        Some(sample)
    }

    fn of_new_starts(&self, known: Rate) -> Rate {
        let Sampler { cluster, planner, .. } = *self;
        let mut sample = Rate::default();
        let mut steps = 0;
        let mut start = None;
        for (seed, number) in self.seeds().zip(0..) {
            let verdict = known.and(sample).verdict();
            if verdict != Verdict::Unknown && !self.has_budget(sample, steps) {
                break;
            }
            let has_passed = verdict == Verdict::Flaky;
            let may_share_start = has_passed && sample.runs % NEW_START_ONE_IN != 0;
            let mut plan = self.narrowed(match start.as_ref().filter(|_| may_share_start) {
                Some(start) => planner.fork_at(cluster, start, Nanos::ZERO, seed),
                None => start.insert(planner.new_start(cluster, seed)).clone(),
            });
            let adds_others =
                planner.focus.is_some() && !has_passed && number == FAILURES_BEFORE_WHOLE_SUITE;
            if adds_others {
                plan.tests.order = TestOrder::default();
            }
            let Ok(outcome) = Arc::new(plan).run(RunFor::QuickVerdict) else { break };
            steps += outcome.events;
            // Another test may have ended that run before this one.
            if !adds_others || test_of(self.finding).is_some_and(|it| has_passed_in(it, &outcome)) {
                sample = sample.and(self.rate_of(&outcome));
            }
        }
        sample
    }

    /// Another test may be the one that asks for a host or a call. `None` unless this one passes, or
    /// fails without.
    fn of_test_alone(&self) -> Option<Rate> {
        let mut plan = self.planner.new_start(self.cluster, self.seeds().next()?);
        let test = test_of(self.finding).filter(|_| plan.tests.can_select())?;
        plan.tests.order = TestOrder::alone(plan.tests.unit_of(test));
        let outcome = Arc::new(plan).run(RunFor::QuickVerdict).ok()?;
        let rate = self.rate_of(&outcome);
        (has_passed_in(test, &outcome) || rate.failed > 0 && !rate.has_obstacle()).then_some(rate)
    }

    fn seeds(&self) -> impl Iterator<Item = Seed> + use<> {
        let mut stream = Stream::new(NoiseSeed(self.finding.seed.0), "test/sample", 0, 0);
        std::iter::repeat_with(move || Seed(stream.next_u64() >> 16))
    }

    fn has_budget(&self, sample: Rate, steps: u64) -> bool {
        !self.is_quick && sample.runs < MAX_SAMPLE_RUNS && steps < MAX_SAMPLE_STEPS
    }

    fn narrowed(&self, mut plan: Plan) -> Plan {
        let tests = &self.shrunk.tests;
        if tests.order.only.is_some() && tests.order == tests.plain_order {
            plan.tests.clone_from(tests);
        }
        plan
    }

    fn rate_of(&self, outcome: &Outcome) -> Rate {
        Rate::of(self.finding, &outcome.findings(), 1, outcome.failure.is_some().into())
    }
}

/// Plans of the test without end, among which [`crate::explain_failure`] looks for one that passes.
pub fn plans_beside(cluster: &Cluster, failing: &Plan) -> impl Iterator<Item = Plan> {
    let mut start = failing.clone();
    let plans = (1..).map(Seed).map(move |seed| match TestPlanner::of(cluster) {
        Some(planner) if seed.0 % NEW_START_ONE_IN != 0 => {
            planner.fork_at(cluster, &start, Nanos::ZERO, seed)
        }
        _ => {
            start = new_start(cluster, seed);
            start.clone()
        }
    });
    // A run that leaves the test out would pass for no reason.
    plans.map(|plan| Plan { tests: failing.tests.clone(), ..plan })
}

fn new_start(cluster: &Cluster, seed: Seed) -> Plan {
    TestPlanner::of(cluster).map_or_else(|| cluster.plan(seed), |it| it.new_start(cluster, seed))
}

//! Tells a flaky test from one that always fails, and measures how often it does.
//!
//! A campaign mostly ends at its first failure, which says little about the rate. So a sample of
//! further runs follows. Its size is counted in steps, and is the same on every machine.

use std::sync::Arc;

use quorate_engine::campaign::Finding;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::{Nanos, NoiseSeed, Seed, Stream};
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::{Cluster, Plan};
use serde::{Deserialize, Serialize};

use super::planner::TestPlanner;
use crate::findings::{Obstacle, TestFindings};

/// A sample ends at the first of these limits. The steps take a second or two.
const MAX_SAMPLE_RUNS: u64 = 100;
const MAX_SAMPLE_STEPS: u64 = 30_000;
/// Unless a run has passed, it has at least this many. A test that passes every other time gets
/// through them without a pass in one campaign of 4,000.
const MIN_RUNS_FOR_ALWAYS: u64 = 12;
/// One run in this many starts the command anew, since what it draws at its start may matter too.
/// Until one has passed, all do.
const NEW_START_ONE_IN: u64 = 3;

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

    /// What follows from it.
    #[must_use]
    pub fn verdict(self) -> Verdict {
        match self {
            _ if self.failed.saturating_add(self.failed_otherwise) < self.runs => Verdict::Flaky,
            _ if self.runs < MIN_RUNS_FOR_ALWAYS => Verdict::Unknown,
            _ if self.needs_network() || self.needs_unsimulated_call() => Verdict::CannotRun,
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
/// verdict. It has only the tests of the `shrunk` plan, unless their order is why that fails.
#[must_use]
pub fn sample(
    cluster: &Cluster,
    shrunk: &Plan,
    finding: &Finding,
    known: Rate,
    is_quick: bool,
) -> Rate {
    let narrowed =
        Some(&shrunk.tests).filter(|it| it.order.only.is_some() && it.order == it.plain_order);
    let seeds = &mut Stream::new(NoiseSeed(finding.seed.0), "test/sample", 0, 0);
    let planner = TestPlanner::of(cluster);
    let mut sample = Rate::default();
    let mut steps = 0;
    let mut start = None;
    while known.and(sample).verdict() == Verdict::Unknown
        || !is_quick && sample.runs < MAX_SAMPLE_RUNS && steps < MAX_SAMPLE_STEPS
    {
        let seed = Seed(seeds.next_u64() >> 16);
        let has_passed = known.and(sample).verdict() == Verdict::Flaky;
        let may_share_start = has_passed && sample.runs % NEW_START_ONE_IN != 0;
        let mut plan = match start.as_ref().filter(|_| may_share_start).zip(planner) {
            Some((start, planner)) => planner.fork_at(cluster, start, Nanos::ZERO, seed),
            None => start.insert(new_start(cluster, seed)).clone(),
        };
        if let Some(narrowed) = narrowed {
            plan.tests.clone_from(narrowed);
        }
        let Ok(outcome) = Arc::new(plan).run(RunFor::QuickVerdict) else { break };
        steps += outcome.events;
        let failed = outcome.failure.is_some().into();
        sample = sample.and(Rate::of(finding, &outcome.findings(), 1, failed));
    }
    Plan::drop_checkpoints();
    sample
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

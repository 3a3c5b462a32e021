//! Runs a new build of a test under the choices of a stored failure, to see whether a fix holds.
//!
//! The first run has the stored choices and no stalls. If the cause is one of timing, the places
//! that are most like the stored step then stall in turn, for just under the margin. Beyond the
//! margin only the stored assertion counts, since any timeout may fire there. Most further runs
//! keep the stored choices under other seeds and stalls.
//!
//! # Limits
//!
//! If the assertion's line was edited, or the output names none, failures are compared by their
//! messages without values, which may confuse "still there" with "another one". The margin before
//! the fix is known only for a failure that was shrunk and has a cause. A deleted test goes
//! unnoticed in a program that names no tests.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{Failure, Findings as _, NO_CHECK, Outcome, Signature};
use quorate_engine::{Nanos, Seed};
use quorate_linux::machine_settings::Stall;
use quorate_linux::places::SourceLine;
use quorate_run_core::cluster::Cluster;
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::plan::test_control::{TestControl, TestOrder};
use quorate_run_core::plan::{Choice, Plan};

use super::frameworks;
use super::interleaving::{self, Profile};
use super::neighbour::Neighbour;
use super::planner::TestPlanner;
use super::test_plan::TestPlan;
use super::variations::{random, test_order};
use crate::findings::{Obstacle, TestFindings};
use crate::planner::redrawn;
use crate::reseeding;
use crate::test_plan::{leaves_out, margin_of};

/// A longer sleep can hide a failure with one of these causes.
const CHOICES_OF_TIMING: [Choice; 4] =
    [Choice::Speed, Choice::LateTimers, Choice::Stalls, Choice::ThreadOrder];
/// A fix may only move a failure, as to another date. So one run in this many draws all choices anew.
const REDRAWN_ONE_IN: u64 = 4;

/// What is known of a stored failure beside its plan.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Aim {
    /// `None` if the program names no tests.
    pub test: Option<String>,
    /// Its name in the stored plan, if a fix has changed that.
    pub old_name: Option<String>,
    /// There are none if they are unknown.
    pub causes: Vec<Choice>,
    /// The line that was late.
    pub step: Option<SourceLine>,
}

/// What one run shows of the test.
#[derive(Debug)]
#[non_exhaustive]
pub enum Observed {
    /// It has run and passed.
    Passed,
    /// The output does not show that it has run.
    NotRun,
    /// It has failed, or its whole program has.
    Failed {
        /// The plan of the run.
        plan: Arc<Plan>,
        /// How it has failed.
        failure: Box<Failure>,
        /// Where it has failed.
        signature: Signature,
        /// After such a stall a sound test's timeout may fire too.
        is_beyond_margin: bool,
    },
}

/// The runs that look for a stored failure in a new build.
#[derive(Debug)]
pub struct Verification {
    /// The stored choices with the new build, and without stalls.
    base: Plan,
    aim: Aim,
    profile: Profile,
    /// For how long the tests of `base` run, once it has run.
    duration: Option<Nanos>,
    /// The stalls that are still to be tried, each in a run of its own.
    stalls: VecDeque<Stall>,
    next_seed: u64,
    /// Those of the runs in which the test has passed.
    findings: TestFindings,
}

impl Verification {
    /// Profiles the new build. `None` if none of its `programs` is that of the stored plan.
    #[must_use]
    pub fn new(stored: &Plan, aim: Aim, programs: &[Cluster], from: Seed) -> Option<Verification> {
        let mut base = with_new_build(stored, programs)?;
        if let Some((old, new)) = aim.old_name.as_ref().zip(aim.test.as_ref()) {
            rename(&mut base.tests, old, new);
        }
        let mut profile = interleaving::measure(&base);
        profile.test_control.usual_errors = usual_errors(stored, programs);
        base.tests.clone_from(&profile.test_control);
        profile.computing.apply_to(&mut base);
        let longest = stored.threads.stalls.iter().max_by_key(|it| it.lasts);
        let is_of_timing =
            aim.causes.is_empty() || aim.causes.iter().any(|it| CHOICES_OF_TIMING.contains(it));
        let mut stalls = VecDeque::new();
        if is_of_timing && !leaves_out(&base, Choice::Stalls) {
            let lasts = interleaving::long_budget(margin_of(&base))
                .max(longest.map_or(Nanos::ZERO, |it| it.lasts));
            let alike = profile.stalls_like(longest, aim.step.as_ref());
            stalls.extend(alike.into_iter().map(|it| Stall { lasts, ..it }));
        }
        let functions = stored.threads.stalls.iter().map(|it| &it.function);
        let functions = functions.chain(aim.step.iter().map(|it| &it.function));
        profile.focus_like(&stored.threads.stalls);
        profile.focus_on(&Vec::from_iter(functions.flatten().cloned()));
        let findings = TestFindings::default();
        Some(Verification {
            base,
            aim,
            profile,
            duration: None,
            stalls,
            next_seed: from.0,
            findings,
        })
    }

    /// What the runs have found in which the test has passed.
    #[must_use]
    pub fn findings(&self) -> &TestFindings {
        &self.findings
    }

    /// Whether the stored choices have had their run, and the stored step all of its stalls.
    #[must_use]
    pub fn has_tried_cause(&self) -> bool {
        self.duration.is_some() && self.stalls.is_empty()
    }

    /// Makes the next run.
    ///
    /// # Errors
    /// Why the command cannot be run.
    pub fn run_next(&mut self) -> Result<Observed, Error> {
        let stall = self.duration.and_then(|_| self.stalls.pop_front());
        let mut plan = self.base.clone();
        match (&stall, self.duration) {
            (Some(stall), _) => plan.set_stalls(vec![stall.clone()]),
            (None, Some(_)) => plan = self.draw(),
            (None, None) => {}
        }
        let (plan, outcome) = self.run_past_other_tests(plan)?;
        let duration = outcome.lived.saturating_sub(outcome.inherited.lived);
        let usual = *self.duration.get_or_insert(duration);
        let is_beyond_margin = stall.as_ref().is_some_and(|it| it.lasts > margin_of(&plan));
        if let Some((failure, signature)) = outcome.failure.clone().zip(outcome.signature()) {
            return Ok(Observed::Failed {
                plan,
                failure: Box::new(failure),
                signature,
                is_beyond_margin,
            });
        }
        if let Some(stall) = stall {
            self.outlast_sleeps(stall, usual, duration);
        }
        if !self.has_passed(&outcome) {
            return Ok(Observed::NotRun);
        }
        // These runs may lack the tests that have the usual errors.
        self.findings
            .merge(TestFindings { unsteady_errors: BTreeSet::new(), ..outcome.findings() });
        Ok(Observed::Passed)
    }

    /// A test that waits for a step takes longer if the step stalls. One that only sleeps does not, and
    /// the step then gets a stall that is longer than the whole test.
    fn outlast_sleeps(&mut self, stall: Stall, usual: Nanos, stalled: Nanos) {
        let is_awaited = stalled.saturating_sub(usual) * 2 >= stall.lasts;
        if !is_awaited && stall.lasts <= usual {
            self.stalls.push_front(Stall { lasts: usual + stall.lasts, ..stall });
        }
    }

    fn draw(&mut self) -> Plan {
        let seed = Seed(self.next_seed);
        self.next_seed = seed.0.wrapping_add(1);
        if seed.0.is_multiple_of(REDRAWN_ONE_IN)
            && let Some(plan) = redrawn(&self.base, Seed(seed.0 / REDRAWN_ONE_IN), &self.profile)
        {
            return plan;
        }
        let mut plan = self.base.clone();
        plan.origin.seed = seed;
        self.reorder(&mut plan.tests, seed);
        reseeding::from_time_zero(&mut plan, seed.0);
        if self.aim.causes.contains(&Choice::Random) {
            random::reseed(&mut plan, seed.0);
        }
        if !leaves_out(&plan, Choice::Stalls) {
            let mut fork = interleaving::fork(&self.base, Nanos::ZERO, seed, &self.profile);
            plan.branches[0].preemption = fork.branches.pop().and_then(|it| it.preemption);
        }
        plan
    }

    /// The stored shuffle gives another order once a test is added. And a selected test that no longer
    /// runs may have a new name, which only the whole suite includes.
    fn reorder(&self, tests: &mut TestControl, seed: Seed) {
        let present = &self.profile.tests;
        let has_lost_test = !present.is_empty()
            && tests.order.only.iter().flatten().any(|it| !present.contains(it));
        if has_lost_test {
            tests.order = TestOrder::default();
            tests.plain_order = TestOrder::default();
        }
        if tests.can_shuffle() && (has_lost_test || tests.order.shuffle.is_some()) {
            tests.order.shuffle = Some(1 + (seed.0 % test_order::MAX_SEED) as u32);
        }
    }

    /// A run reports only its first failure. So other tests that fail are set aside.
    fn run_past_other_tests(&mut self, mut plan: Plan) -> Result<(Arc<Plan>, Outcome), Error> {
        let mut outcome = Arc::new(plan.clone()).run(RunFor::QuickVerdict)?;
        let signature = outcome.signature();
        let failed = signature.as_ref().and_then(Assertion::of_signature);
        if let Some(own) = &self.aim.test
            && failed.is_some_and(|it| !is_related(it.test, own))
        {
            let findings: TestFindings = outcome.findings();
            let others = findings.failed_tests.keys().filter(|it| !is_related(it, own));
            self.base.criteria.known_failures.extend(others.cloned());
            plan.criteria.clone_from(&self.base.criteria);
            outcome = Arc::new(plan.clone()).run(RunFor::QuickVerdict)?;
        }
        Ok((Arc::new(plan), outcome))
    }

    fn has_passed(&self, outcome: &Outcome) -> bool {
        let findings: TestFindings = outcome.findings();
        match &self.aim.test {
            _ if findings.runs_with(Obstacle::CachedResults) > 0 => false,
            Some(test) => findings.passed_tests.keys().any(|it| is_within(it, test)),
            None => outcome.empty != Some(NO_CHECK),
        }
    }
}

impl Drop for Verification {
    fn drop(&mut self) {
        Plan::drop_checkpoints();
    }
}

fn rename(tests: &mut TestControl, old: &str, new: &str) {
    let old = tests.unit_of(old);
    let new = tests.unit_of(new);
    let selected = tests.order.only.iter_mut().chain(&mut tests.plain_order.only).flatten();
    selected.filter(|name| *name == old).for_each(|name| new.clone_into(name));
}

/// A failure in an import has the name of the file, whose tests have longer names.
fn is_within(test: &str, failed: &str) -> bool {
    test.strip_prefix(failed).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// An edit can move an assertion from a test of Go into its subtest, or back.
fn is_related(test: &str, failed: &str) -> bool {
    is_within(test, failed) || is_subtest(test, failed) || is_subtest(failed, test)
}

/// Go's names have no spaces, unlike a title such as `GET /users/1`.
fn is_subtest(test: &str, parent: &str) -> bool {
    !test.contains(' ') && test.strip_prefix(parent).is_some_and(|rest| rest.starts_with('/'))
}

/// An edit may have moved the stored ones to other lines. The stored choices cannot tell the new
/// ones, since they may cause an error in each run.
fn usual_errors(stored: &Plan, programs: &[Cluster]) -> Option<BTreeSet<String>> {
    if stored.tests.usual_errors.as_ref()?.is_empty() {
        return Some(BTreeSet::new());
    }
    let program = program_of(stored, programs)?;
    TestPlanner::of(program)?.profile(program).test_control.usual_errors.clone()
}

fn program_of<'a>(stored: &Plan, programs: &'a [Cluster]) -> Option<&'a Cluster> {
    match programs {
        [only] => Some(only),
        all => all.iter().find(|it| it.name == stored.origin.scenario),
    }
}

pub(super) fn with_new_build(stored: &Plan, programs: &[Cluster]) -> Option<Plan> {
    let program = program_of(stored, programs)?;
    let planner = TestPlanner::of(program)?;
    let new = planner.plain_plan(program, stored.origin.seed);
    let command = new.nodes[0].command.clone()?;
    let mut plan = Plan { origin: new.origin, project: new.project, ..stored.clone() };
    let test = stored.front_end.downcast::<TestPlan>()?;
    plan.front_end = Box::new(TestPlan {
        has_launcher: planner.test.has_launcher,
        inherited: planner.test.inherited.clone(),
        invocation: planner.test.invocation.clone(),
        neighbour: test.neighbour.as_ref().and_then(|it| rebuilt(it, programs)),
        // The test may have a new name.
        chosen: Vec::new(),
        ..test.clone()
    });
    plan.tests = TestControl {
        order: stored.tests.order.clone(),
        plain_order: stored.tests.plain_order.clone(),
        ..frameworks::first_guess(&command, planner.harness, planner.test.has_launcher)
    };
    plan.nodes[0].command = Some(command);
    // The stored names may have the numbers of lines that have moved.
    plan.criteria.known_failures = new.criteria.known_failures;
    plan.set_stalls(Vec::new());
    plan.branch_at_zero();
    Some(plan)
}

fn rebuilt(neighbour: &Neighbour, programs: &[Cluster]) -> Option<Neighbour> {
    let program = programs.iter().find(|it| it.name == neighbour.name)?;
    Some(Neighbour {
        command: program.description.groups.first()?.command.clone()?,
        directory: program.project.directory.clone(),
        ..neighbour.clone()
    })
}

#[test]
fn a_subtest_is_no_other_test() {
    assert!(is_related("TestA/sub", "TestA"));
    assert!(is_related("TestA", "TestA/sub"));
    assert!(!is_related("TestAB", "TestA"));
    assert!(!is_related("TestA/other", "TestA/sub"));
    assert!(!is_related("GET /users/1", "GET /users"));
}

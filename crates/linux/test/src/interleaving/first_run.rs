//! The first run of a profile that passes, or else its very first. It has only plain values.
//!
//! Later runs share its start if that is
//! costly, aim at its readings of the clock, and keep to the dates on which it still passes.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use quorate_base::Cancellation;
use quorate_engine::WorldTime;
use quorate_engine::campaign::Outcome;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_linux::observations::Observation;
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::Run;
use time::{Date, Duration, UtcDateTime};

use crate::findings::TestFindings;
use crate::test_plan::has_launcher;

/// A bare interpreter starts in fewer steps, and one with a test framework in more.
const COSTLY_START_STEPS: u64 = 1_500;
/// How far ahead the test is tried, until it passes. These spans hold a leap day, each day of a
/// year, and a 31st. Whole weeks keep the day of the week.
const PROBED_WEEKS: [i64; 3] = [209, 53, NEAR_WEEKS];
/// A test that fails for good within this span is reported.
const NEAR_WEEKS: i64 = 10;

/// How far ahead a test still passes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Horizon {
    /// Nothing that it needs expires before this day.
    Passes(Date),
    /// It fails on this day already, which is near.
    Fails(Date),
}

#[derive(Debug)]
pub(crate) struct FirstRun {
    pub(crate) plan: Plan,
    /// The steps before its time zero; `None` if it has ended without one, or is sequential.
    pub(crate) start_steps: Option<u64>,
    pub(crate) later_steps: u64,
    pub(crate) time_zero: WorldTime,
    /// When it has read the real-time clock.
    pub(crate) date_readings: Vec<WorldTime>,
    /// Known failures do not count for this.
    pub(crate) has_passed: bool,
    failures: BTreeSet<String>,
    /// The keys of the errors that have failed no test.
    pub(crate) stray_errors: BTreeSet<String>,
    horizon: Mutex<Option<Horizon>>,
    /// That of the whole program, if this one has only a part. Its forks may have all tests, and
    /// keep its date.
    pub(super) whole: Option<Arc<FirstRun>>,
}

impl FirstRun {
    pub(super) fn new(plan: Plan, run: &Run) -> FirstRun {
        let start_steps = run.outcome.inherited.events;
        FirstRun {
            start_steps: (start_steps > 0 && !is_sequential(&plan, run)).then_some(start_steps),
            plan,
            later_steps: run.outcome.events.saturating_sub(start_steps),
            time_zero: run.faults_began,
            date_readings: run.observations.times_of_date_readings().to_vec(),
            has_passed: run.outcome.failure.is_none(),
            failures: failures_of(&run.outcome),
            stray_errors: run
                .outcome
                .findings::<TestFindings>()
                .stray_errors()
                .into_keys()
                .collect(),
            horizon: Mutex::default(),
            whole: None,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        !self.failures.is_empty()
    }

    pub(crate) fn has_costly_start(&self) -> bool {
        self.start_steps
            .is_some_and(|it| it >= COSTLY_START_STEPS || self.plan.tests.awaits_first_test)
    }

    pub(crate) fn shares_start_with(&self, plan: &Plan) -> bool {
        plan.world.noise_seed == self.plan.world.noise_seed
            && plan.world.nodes == self.plan.world.nodes
    }

    /// A certificate or a token may lie in any file, or in the code. But once it has expired the test
    /// fails for good, so one run on a later day tells. The first call makes those runs, while other
    /// callers wait.
    pub(crate) fn horizon(&self) -> Horizon {
        if let Some(whole) = &self.whole {
            return whole.horizon();
        }
        let mut known = self.horizon.lock().unwrap_or_else(PoisonError::into_inner);
        known.unwrap_or_else(|| {
            let plain = self.plan.start_time();
            let mut probes = PROBED_WEEKS.into_iter().map(|it| ordinary_day_after(plain, it));
            let horizon = match probes.find(|it| self.passes_at(*it)) {
                Some(time) => Horizon::Passes(time.date()),
                None => Horizon::Fails(ordinary_day_after(plain, NEAR_WEEKS).date()),
            };
            // One that was cut short serves only a run that is cancelled too.
            *known = (!Cancellation::current().is_due()).then_some(horizon);
            horizon
        })
    }

    /// Whether nothing fails then that has passed in this run.
    fn passes_at(&self, time: UtcDateTime) -> bool {
        let mut plan = self.plan.clone();
        plan.set_start_time(time);
        let outcome = Arc::new(plan).run(RunFor::Verdict);
        outcome.is_ok_and(|it| {
            let errors = it.findings::<TestFindings>().stray_errors();
            failures_of(&it).is_subset(&self.failures)
                && errors.keys().all(|key| self.stray_errors.contains(key))
        })
    }
}

/// Whether only a reading of the clock has given a run its time zero. Its forks would have no other
/// order of threads to offer, while a new start has another date and machine too.
pub(super) fn is_sequential(plan: &Plan, run: &Run) -> bool {
    let has = |observation| run.observations.has(observation);
    let has_children = has(Observation::Process) && !has_launcher(plan);
    let is_concurrent = has(Observation::Thread) || has(Observation::Timeout) || has_children;
    plan.tests.awaits_reading && !plan.tests.awaits_first_test && !is_concurrent
}

/// A failure at the edge of a month would be taken for an expiry.
fn ordinary_day_after(time: UtcDateTime, weeks: i64) -> UtcDateTime {
    let later = time + Duration::weeks(weeks);
    if (2..28).contains(&later.day()) { later } else { later + Duration::WEEK }
}

/// The tests that have failed, and the kind of the run's failure.
fn failures_of(outcome: &Outcome) -> BTreeSet<String> {
    let findings: TestFindings = outcome.findings();
    let tests = findings.failed_tests.keys().cloned();
    tests.chain(outcome.failure.iter().map(|it| it.violation.to_string())).collect()
}

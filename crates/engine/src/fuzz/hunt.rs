//! The search for a failing seed: it runs many seeds on all processors, shrinks the first failure,
//! writes it down and reports it.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use quorate_checker::{Options, Verdict, check};
use quorate_history::{History, OperationId};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::report;
use crate::stopwatch::Stopwatch;
use crate::{ScheduledFault, Seed, WorldTime, minimize};

/// Shrinking tries each candidate with this many noise seeds. A failure that needs two messages to
/// coincide may need another noise seed once there are fewer faults.
const FATES: u64 = 8;

/// Seconds between two lines about the progress of a campaign.
const PROGRESS: u64 = 30;

/// A system that can be fuzzed: a [`Plan`] decides each of its runs.
pub trait Subject: Sync {
    /// The plan of a seed.
    fn plan(&self, seed: u64) -> Plan;

    /// Carries out a run. Only a run that will be reported needs a trace.
    fn live(&self, plan: &Plan, wants_trace: bool) -> Outcome;
}

/// All that a run depends on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The seed of all random draws except those of the faults.
    pub noise_seed: Seed,
    /// The faults that strike the servers.
    #[serde(default, rename = "fault")]
    pub faults: Vec<ScheduledFault>,
}

/// The result of a run.
#[derive(Debug)]
pub struct Outcome {
    /// The failure, if there was one.
    pub failure: Option<Failure>,
    /// The operations and answers that clients saw.
    pub history: Option<History>,
    /// The events, in the form of [`World::take_trace`](crate::World::take_trace).
    pub trace: Vec<Value>,
}

impl Outcome {
    /// Judges the clients' history, unless the run has failed already.
    #[must_use]
    pub fn judged(
        failure: Option<Failure>,
        history: Option<History>,
        trace: Vec<Value>,
    ) -> Outcome {
        let wrong = history.as_ref().filter(|_| failure.is_none()).and_then(|history| {
            let Verdict::Invalid(wrong) = check(history, &Options::default()).verdict else {
                return None;
            };
            let (message, operations) = (wrong.to_string(), wrong.operations);
            Some(Failure { kind: Kind::History, message, at: None, operations })
        });
        Outcome { failure: failure.or(wrong), history, trace }
    }
}

/// How a run failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The kind of failure. Two failures are alike if their kinds are the same.
    pub kind: Kind,
    /// A description of the failure.
    pub message: String,
    /// When it happened; `None` if only the whole history shows it.
    pub at: Option<WorldTime>,
    /// The operations that show it.
    pub operations: Vec<OperationId>,
}

/// Kinds of failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// [`System::observe`](crate::System::observe) reported a violation.
    Invariant,
    /// The system panicked.
    Panic,
    /// The run used up its budget of events, as in a message storm.
    Storm,
    /// No store could have given the clients' history.
    History,
}

/// A failing seed after shrinking.
#[derive(Clone, Debug)]
pub struct Found {
    /// The seed that failed.
    pub seed: u64,
    /// The number of faults that the seed had.
    pub faults: usize,
    /// The smallest plan that still fails.
    pub plan: Plan,
    /// The failure of that plan.
    pub failure: Failure,
}

/// Runs this many seeds on all processors, and begins none after `within`.
///
/// # Panics
/// If a seed fails: with the failure, the fewest faults that show it, and the command that replays
/// it.
pub fn run(subject: &impl Subject, seeds: u64, within: Option<Duration>) {
    if let Some(file) = report::to_replay() {
        let plan = report::read(&file);
        let lived = subject.live(&plan, true);
        assert!(lived.failure.is_none(), "{}", report::in_words(&plan, &lived));
        report::print(&format!("{}: no violation", file.display()));
        return;
    }
    let first = report::first_seed();
    report::print(&format!(
        "{seeds} seeds from {first} on; QUORATE_SEED={first} runs the same again"
    ));
    let Some(found) = find(subject, first, seeds, within) else { return };
    let lived = subject.live(&found.plan, true);
    let file = report::write(&found, lived.history.as_ref(), &lived.trace);
    panic!("{}", report::of_seed(&found, &lived, &file));
}

/// Finds the first seed that fails, and shrinks it. The same seeds give the same answer, at any
/// number of processors.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "runs are one thread each, and there are many")]
pub fn find(
    subject: &impl Subject,
    first: u64,
    seeds: u64,
    within: Option<Duration>,
) -> Option<Found> {
    let (next, reported, begun) = (AtomicU64::new(0), AtomicU64::new(0), Stopwatch::start());
    let failed: Mutex<Option<(u64, Failure)>> = Mutex::new(None);
    let best = || failed.lock().unwrap_or_else(PoisonError::into_inner);
    let hunt = || loop {
        let number = next.fetch_add(1, Relaxed);
        // A seed before the one that failed may fail as well, and then counts instead.
        let is_later = best().as_ref().is_some_and(|(found, _)| number > *found);
        if number >= seeds || is_later || begun.is_over(within) {
            return;
        }
        let due = begun.elapsed().as_secs() / PROGRESS;
        if reported.fetch_max(due, Relaxed) < due {
            report::print(&format!("{number} of {seeds} seeds, {} s", due * PROGRESS));
        }
        let plan = subject.plan(first.wrapping_add(number));
        if let Some(failure) = subject.live(&plan, false).failure {
            let mut best = best();
            if best.as_ref().is_none_or(|(found, _)| number < *found) {
                *best = Some((number, failure));
            }
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    std::thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(hunt))));
    let (number, failure) = best().take()?;
    Some(shrink(subject, first.wrapping_add(number), failure))
}

fn shrink(subject: &impl Subject, seed: u64, failure: Failure) -> Found {
    let whole = subject.plan(seed);
    let fails = |faults: &[ScheduledFault]| {
        (0..FATES).find_map(|fate| {
            let noise_seed = Seed(seed.wrapping_add(fate.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
            let plan = Plan { noise_seed, faults: faults.to_vec() };
            let other = subject.live(&plan, false).failure?;
            (other.kind == failure.kind).then_some((plan, other))
        })
    };
    let few = minimize(&whole.faults, |fewer| fails(fewer).is_some());
    let faults = whole.faults.len();
    let (plan, failure) = fails(&few).unwrap_or((whole, failure));
    Found { seed, faults, plan, failure }
}

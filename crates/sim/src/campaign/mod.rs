//! Campaigns: many seeds of some scenarios, on several threads.
//!
//! One thread runs one seed at a time. The thread that began the campaign counts the results in the
//! order of the seeds, so a report does not depend on the number of threads. A [`Report`] is all that
//! is known of a campaign: a campaign can be resumed from it, and several reports can be
//! [merged](merge()). This module does not shrink failures or write them down.

mod hang;
mod merge;
mod queue;
mod record;
mod report;
mod shard;
mod signature;
mod tally;
mod workers;

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::Seed;
use crate::engine::{NoiseSeed, Stream, WorldTime};
use crate::generate::generate;
use crate::run::{self, Failure, FailureKind, Outcome, RunOptions};
use crate::scenario::Scenario;
use crate::schedule::Schedule;
use crate::stopwatch::{CpuStopwatch, Stopwatch};

pub use merge::{MergeError, Merged, Overlap, merge, uneven_shards};
use queue::{Order, Queue, Task};
pub use record::{Plan, Record, RecordError};
pub use report::{
    Ended, Failed, Finding, Found, MAX_RUNS_FOR_MARKS, Report, ScenarioReport, Shortcoming,
};
pub use shard::{Shard, ShardError};
pub(crate) use signature::signature;
pub use tally::Tally;
use workers::{Done, Workers};

/// One run in this many is run twice, and both runs have to be the same.
const TWICE_IN: u64 = 20;
/// A batch of this many seeds goes on until it has reached its marks, or has had [`MAX_RUNS_FOR_MARKS`].
const MIN_SEEDS_FOR_MARKS: u64 = 200;

/// How many seeds of a scenario to run.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The scenario.
    pub scenario: Arc<Scenario>,
    /// How many seeds; `u64::MAX` for no end. From 200 on, more are run while the scenario misses a mark that
    /// it has to reach or has too many empty runs, up to [`MAX_RUNS_FOR_MARKS`].
    pub seeds: u64,
}

/// The runs of a campaign, and its limits.
#[derive(Clone, Debug)]
pub struct CampaignOptions {
    /// The scenarios, which take turns.
    pub batches: Vec<Batch>,
    /// The first seed of each; the others follow by ones.
    pub from: Seed,
    /// Which part of the seeds to run.
    pub shard: Shard,
    /// How many threads to use.
    pub jobs: NonZeroUsize,
    /// No run is begun after this time.
    pub time_limit: Option<Duration>,
    /// The campaign ends after this many different failures.
    pub max_failures: NonZeroUsize,
}

impl CampaignOptions {
    /// How many runs there are if no mark is missing after them; `None` without an end.
    pub fn planned(&self) -> Option<u64> {
        self.queue(&Report::new(self)).left()
    }

    /// How many seeds of a scenario there are in this part of the campaign.
    pub fn share(&self, scenario: usize) -> u64 {
        self.shard.share(self.batches[scenario].seeds)
    }

    /// The runs that come next: those of the batches, and then further ones of the first scenario that falls
    /// short.
    fn queue(&self, report: &Report) -> Queue {
        let done = || report.scenarios.iter().map(|scenario| scenario.runs.seeds);
        let is_endless = self.batches.iter().any(|batch| batch.seeds == u64::MAX);
        // A campaign that ends with its first failure should find one soon, in any of the scenarios.
        let is_urgent = self.max_failures == NonZeroUsize::MIN;
        let order = match self.time_limit {
            None if !is_endless && !is_urgent => Order::OneByOne,
            _ => Order::InTurns,
        };
        let queue = |batches: &[Batch]| Queue::new(batches, self.from, self.shard, order, done());
        let mut batches = self.batches.clone();
        if queue(&batches).left() == Some(0)
            && let Some(batch) = (0..batches.len()).find(|batch| self.goes_on(*batch, report))
        {
            batches[batch].seeds = MAX_RUNS_FOR_MARKS;
        }
        queue(&batches)
    }

    /// Whether a campaign that has not failed falls short, perhaps by chance. A shard does not know what the
    /// others have reached, so it runs its part of the further seeds until it has reached the mark itself.
    fn goes_on(&self, batch: usize, report: &Report) -> bool {
        let scenario = &report.scenarios[batch];
        scenario.falls_short()
            && report.failures.is_empty()
            && self.batches[batch].seeds >= MIN_SEEDS_FOR_MARKS
            && scenario.runs.seeds < self.shard.share(MAX_RUNS_FOR_MARKS)
    }
}

/// The function that a campaign calls after each counted run. It gets the report up to that run, and
/// how the run failed, if it did. The campaign goes on meanwhile. The function may add to the report's
/// entry of a failure.
pub type Observer<'a> = &'a mut dyn FnMut(&mut Report, Option<Failed>);

/// Runs a campaign until all is done, the time is over, there are enough failures, `stop` is set, or a run
/// [hangs](Failure::is_hang).
///
/// # Panics
/// If a scenario gives a schedule that describes no world, which [`Scenario::read`] rules out.
pub fn run(options: &CampaignOptions, stop: &AtomicBool, observer: Observer<'_>) -> Report {
    resume(Report::new(options), options, stop, observer)
}

/// Resumes a campaign that ended early, as if it had not ended. Its time limit begins anew.
///
/// # Panics
/// Like [`run`], and if the report is of other scenarios.
pub fn resume(
    mut report: Report,
    options: &CampaignOptions,
    stop: &AtomicBool,
    observer: Observer<'_>,
) -> Report {
    let names = report.scenarios.iter().map(|scenario| scenario.name.as_str());
    assert!(names.eq(options.batches.iter().map(|batch| batch.scenario.name())));
    let wall = Stopwatch::start();
    let earlier = Duration::from_nanos(report.wall_ns);
    let took = || tally::nanos(earlier.saturating_add(wall.elapsed()));
    let is_full = |report: &Report| report.failures.len() >= options.max_failures.get();
    report.ended = Ended::Stopped;
    let is_complete = |report: &Report| options.queue(report).left() == Some(0);
    let is_over = || stop.load(Ordering::Relaxed) || wall.is_over(options.time_limit);
    let mut hangs = false;
    while !is_full(&report) && !hangs && !is_complete(&report) && !is_over() {
        let mut workers = Workers::start(
            || options.queue(&report),
            options.jobs,
            (wall, options.time_limit),
            run_task,
        );
        // Runs after the last failure that counts are left out: their number depends on the threads.
        while !is_full(&report)
            && !hangs
            && let Some(Done { task, tally, failure }) = workers.next(stop)
        {
            hangs = failure.as_ref().is_some_and(Failure::is_hang);
            let failed = report.count(&task, &tally, failure);
            report.wall_ns = took();
            report.note_pace();
            if is_full(&report) {
                workers.begin_no_more();
            }
            observer(&mut report, failed);
            let is_further = report.scenarios[task.batch].runs.seeds > options.share(task.batch);
            if is_further && !options.goes_on(task.batch, &report) {
                break;
            }
        }
    }
    report.wall_ns = took();
    report.ended = if is_full(&report) {
        Ended::TooManyFailures
    } else if is_complete(&report) {
        Ended::Complete
    } else if hangs || stop.load(Ordering::Relaxed) {
        Ended::Stopped
    } else {
        Ended::TimeLimit
    };
    report
}

/// The old name of [`resume`].
///
/// # Panics
/// Like [`resume`].
#[deprecated(note = "it is called `resume`")]
pub fn go_on(
    report: Report,
    options: &CampaignOptions,
    stop: &AtomicBool,
    observer: Observer<'_>,
) -> Report {
    resume(report, options, stop, observer)
}

fn run_task(task: Task) -> Done {
    let cpu = CpuStopwatch::start();
    let schedule = Arc::new(generate(&task.scenario, task.seed));
    let outcome = run_generated(&schedule, RunOptions::default());
    let twice = run_twice(task.scenario.name(), task.seed);
    let failure = match &outcome.failure {
        Some(failure) => Some(failure.clone()),
        None if twice => compare(&schedule, &outcome),
        None => None,
    };
    let tally = Tally::of(&outcome, twice, failure.is_some(), cpu.elapsed());
    Done { task, tally, failure }
}

/// Whether this run is compared with another one. The choice depends on the seed, so that shards make
/// no difference, and on the scenario, so that the seeds differ from scenario to scenario.
fn run_twice(scenario: &str, seed: Seed) -> bool {
    let purpose = format!("campaign/twice/{scenario}");
    Stream::new(NoiseSeed(seed.0), &purpose, 0, 0).below(TWICE_IN) == 0
}

fn run_generated(schedule: &Arc<Schedule>, options: RunOptions) -> Outcome {
    run::run(schedule, options).unwrap_or_else(|error| {
        let Schedule { scenario, seed, .. } = &**schedule;
        panic!("scenario {scenario}, seed {seed}: the schedule describes no world: {error}")
    })
}

/// The history as its file's bytes.
fn history_bytes(outcome: &Outcome) -> Vec<u8> {
    let mut bytes = Vec::new();
    outcome.history.write(&mut bytes).expect("a vector takes everything");
    bytes
}

/// Runs a schedule again; a difference is a failure.
fn compare(schedule: &Arc<Schedule>, first: &Outcome) -> Option<Failure> {
    let second = run_generated(schedule, RunOptions::default());
    let same_way = first.trace_hash == second.trace_hash && first.failure == second.failure;
    if same_way && history_bytes(first) == history_bytes(&second) {
        return None;
    }
    let (step, message) = first_difference(schedule);
    Some(Failure {
        kind: FailureKind::Invariant,
        violation: "Nondeterminism".to_owned(),
        statement: "a schedule gives the same run each time, byte by byte".to_owned(),
        message: format!(
            "the same schedule gave the trace hashes {} and {}: {message}",
            first.trace_hash, second.trace_hash
        ),
        at: WorldTime::ZERO,
        step,
    })
}

/// The first step at which two runs differ, by their traces.
fn first_difference(schedule: &Arc<Schedule>) -> (u64, String) {
    let [one, other] = [(); 2].map(|()| run_generated(schedule, RunOptions { trace: true }).trace);
    let differs = (one.iter().zip(&other)).position(|(line, same)| line != same);
    match differs {
        Some(index) => {
            (index as u64, format!("they part at {} against {}", one[index], other[index]))
        }
        None if one.len() != other.len() => {
            let shorter = one.len().min(other.len());
            (shorter as u64, format!("one ends after {shorter} steps, the other goes on"))
        }
        None => (0, "two more runs with a trace did not differ".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn about_one_run_in_twenty_is_run_twice() {
        let compared = (0..10_000).filter(|seed| run_twice("swarm", Seed(*seed))).count();
        assert!((400..=600).contains(&compared), "{compared}");
    }
}

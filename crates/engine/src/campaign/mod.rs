//! Campaigns: run many seeds of any [`Subject`], and report the results.
//!
//! A subject turns seeds into [`Schedule`]s. One thread runs one seed at a time. The thread that
//! began the campaign counts the [`Outcome`]s in the order of the seeds, so a report does not
//! depend on the number of threads. A [`Report`] holds a campaign's whole state: a campaign can be
//! [resumed](resume) from its [`Record`], and several reports can be [merged](merge()).
//! For a [guided](Subject::is_guided) subject, a [`Search`] chooses the runs.
//! [`investigate`] shrinks a failure and writes its folder. [`until_failure`] is the shortcut for
//! tests.

mod aborted_run;
mod investigation;
mod jobs;
mod outcome;
mod report;
pub mod repro;
mod search;
mod seeds;
#[cfg(test)]
mod signature_tests;
mod subject_traits;

use std::io::{self, Write as _};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{process, thread};

use quorate_history::Error;
use quorate_history::user_text::printable;
use quorate_judge::text::plural;

use crate::Seed;
use crate::stopwatch::Stopwatch;

#[doc(hidden)]
pub use aborted_run::{save_aborted, write_aborted};
pub use investigation::failure_files::{Artifacts, investigate, write, write_repro};
pub use investigation::failure_report::{
    Failed, FailureReport, Found, Happening, MAX_REPORT_LINES, Size,
};
#[expect(deprecated, reason = "the released name stays")]
pub use investigation::shrink::shrink;
pub use investigation::shrink::{ShrinkLimits, Shrinker, Shrunk, try_shrink};
use jobs::task::schedule_of;
#[doc(hidden)]
pub use jobs::task::{Counted, RunRequest, Runner};
use jobs::workers::{Spawn, Workers};
#[doc(hidden)]
pub use outcome::classified_failure::ClassifiedFailure;
#[doc(hidden)]
pub use outcome::counted_runs::{
    KNOWN_FAILURE_PREFIX, MarkList, SDK_ERROR_PREFIX, only_counts_runs,
};
pub use outcome::failure::{Failure, FailureKind};
#[expect(deprecated, reason = "the released name stays")]
pub use outcome::features::Moment;
pub use outcome::features::{BranchPoint, Coverage, Feature, FeatureKind, Fork, MAX_VALUES};
#[doc(hidden)]
pub use outcome::foreign_text::Source;
#[doc(hidden)]
pub use outcome::inherited::Inherited;
#[doc(hidden)]
pub use outcome::signature::{Case, Signature};
#[doc(hidden)]
pub use outcome::source_coverage::{FileCoverage, LineHits, SourceCoverage, SourceFile};
pub use outcome::{
    ABRIDGED, ANSWERED, CHECKPOINT_DIFFERED, NEW_FAULT_NS, NEW_START, NO_ANSWER, NO_CHECK,
    NO_SERVER, Outcome, PAIR_PREFIX, RunOptions, STAYED_DOWN, UNDECIDED, owned_names,
};
pub use report::merge::{MergeError, Merged, Overlap, merge, uneven_shards};
pub use report::resume_file::{Plan, Record, RecordError};
pub use report::run_tally::Tally;
pub use report::{Ended, Finding, MAX_RUNS_FOR_MARKS, Report, ScenarioReport, Shortcoming};
pub use repro::{Expected, Program};
pub use search::Search;
pub use search::shared_searches::Searches;
pub use seeds::run_name::RunName;
use seeds::seed_queue::{Order, Queue, Task};
pub use seeds::shard::{Shard, ShardError};
pub use seeds::weight::Weight;
pub use subject_traits::{Limits, Schedule, Subject};

/// [`until_failure`] prints its progress each time this many seconds have passed.
const PROGRESS_INTERVAL_S: u64 = 30;

/// How many seeds of a scenario to run.
#[derive(Clone, Debug)]
pub struct Batch<S> {
    /// The scenario.
    pub scenario: Arc<S>,
    /// How many seeds; `u64::MAX` for no end. From [`Limits::extend_from`] on, more are run while
    /// the scenario misses a mark that it has to reach or has too many empty runs, up to
    /// [`MAX_RUNS_FOR_MARKS`].
    pub seeds: u64,
}

impl<S: Subject> Batch<S> {
    /// Divides `runs` among scenarios, by their [weights](Limits::weight).
    pub fn divide(scenarios: Vec<S>, runs: u64) -> Vec<Batch<S>> {
        let weights = Vec::from_iter(scenarios.iter().map(|scenario| scenario.limits().weight));
        let batches = scenarios.into_iter().zip(Weight::divide(runs, &weights));
        batches
            .map(|(mut scenario, seeds)| {
                scenario.share_campaign(runs);
                Batch { scenario: Arc::new(scenario), seeds }
            })
            .collect()
    }
}

/// The runs of a campaign, and its limits.
#[derive(Clone, Debug)]
pub struct CampaignOptions<S> {
    /// The scenarios, which take turns.
    pub batches: Vec<Batch<S>>,
    /// The first seed of each batch; the others are consecutive.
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

impl<S: Subject> CampaignOptions<S> {
    /// How many runs there are if no mark is missing after them; `None` without an end.
    pub fn planned(&self) -> Option<u64> {
        self.queue(&Report::new(self)).left()
    }

    /// How many seeds of a scenario there are in this part of the campaign.
    pub fn share(&self, scenario: usize) -> u64 {
        self.shard.share(self.batches[scenario].seeds)
    }

    /// The runs that come next: those of the batches, and then further ones of the first scenario
    /// that falls short.
    fn queue(&self, report: &Report) -> Queue {
        let done = || report.scenarios.iter().map(|scenario| scenario.runs.seeds);
        let is_endless = self.batches.iter().any(|batch| batch.seeds == u64::MAX);
        // A campaign that ends with its first failure should find one soon, in any of the
        // scenarios.
        let is_urgent = self.max_failures == NonZeroUsize::MIN;
        let order = match self.time_limit {
            None if !is_endless && !is_urgent => Order::OneByOne,
            _ => Order::InTurns,
        };
        let weights = || self.batches.iter().map(|batch| batch.scenario.limits().weight);
        let queue = |seeds: &[u64]| {
            Queue::new(seeds, self.from, self.shard, order, done()).weighted(weights())
        };
        let mut seeds: Vec<u64> = self.batches.iter().map(|batch| batch.seeds).collect();
        if queue(&seeds).left() == Some(0)
            && let Some(batch) =
                (0..seeds.len()).find(|batch| self.needs_more_seeds(*batch, report))
        {
            seeds[batch] = MAX_RUNS_FOR_MARKS;
        }
        queue(&seeds)
    }

    /// Whether a batch needs extra seeds: it has not failed, but falls short, perhaps by chance. A
    /// shard cannot see the others' marks, so it continues until it has reached each mark itself.
    fn needs_more_seeds(&self, batch: usize, report: &Report) -> bool {
        let scenario = &report.scenarios[batch];
        (scenario.falls_short() || scenario.is_too_small_to_judge(self.batches[batch].seeds))
            && report.failures.is_empty()
            && self.batches[batch].seeds >= self.batches[batch].scenario.limits().extend_from
            && scenario.runs.seeds < self.shard.share(MAX_RUNS_FOR_MARKS)
    }
}

/// The function that a campaign calls after each counted run. It gets the report up to that run,
/// and how the run failed, if it did. The campaign goes on meanwhile. The function may add to the
/// report's entry of a failure.
pub type Observer<'a, S> = &'a mut dyn FnMut(&mut Report, Option<Failed<S>>);

/// Runs a campaign until all is done, the time is over, there are enough failures, `stop` is set,
/// or a run [hangs](Failure::is_hang).
///
/// # Panics
/// If a schedule cannot be run.
pub fn run<S: Subject + 'static>(
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Report {
    resume(Report::new(options), options, stop, observer)
}

/// Resumes a campaign that ended early, as if it had not ended. Its time limit begins anew.
///
/// # Panics
/// Like [`run`], and if the report is of other scenarios.
pub fn resume<S: Subject + 'static>(
    mut report: Report,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Report {
    try_run(&mut report, &Searches::default(), options, stop, observer)
        .unwrap_or_else(|error| panic!("{error}"));
    report
}

/// Runs a campaign from where its report ends, for schedules that may not be able to run.
/// `searches` has what earlier searches have learnt, and the campaign adds to that.
///
/// # Errors
/// The seed that could not be run, and [why](Schedule::try_run). The report has the runs before it.
#[expect(clippy::disallowed_methods, reason = "only the campaign starts threads")]
pub fn try_run<S: Subject + 'static>(
    report: &mut Report,
    searches: &Searches,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Result<(), Error> {
    let spawn = |work| drop(thread::spawn(work));
    let ran = run_batches(report, searches, options, stop, observer, &spawn);
    options.batches.iter().for_each(|batch| searches.end(&*batch.scenario));
    ran.map(drop)
}

/// Like [`try_run`] without earlier searches, and with the error as a text.
///
/// # Errors
/// Like [`try_run`].
#[deprecated(note = "use `try_run`")]
pub fn try_resume<S: Subject + 'static>(
    report: &mut Report,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Result<(), String> {
    try_run(report, &Searches::default(), options, stop, observer).map_err(|it| it.to_string())
}

/// Like [`try_run`], with the error as a text.
///
/// # Errors
/// Like [`try_run`].
#[deprecated(note = "use `try_run`")]
pub fn try_search<S: Subject + 'static>(
    report: &mut Report,
    searches: &Searches,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Result<(), String> {
    try_run(report, searches, options, stop, observer).map_err(|error| error.to_string())
}

/// Runs seeds on all processors until one fails, and begins none after `within`. A hanging run ends
/// the process with a message: its thread may borrow from the caller, and cannot be abandoned.
///
/// # Panics
/// Like [`run`].
#[expect(clippy::disallowed_methods, reason = "only the campaign starts threads")]
pub fn until_failure<S: Subject>(
    subject: S,
    from: Seed,
    seeds: u64,
    within: Option<Duration>,
) -> (Report, Option<Found<S::Schedule>>) {
    let options = CampaignOptions {
        batches: vec![Batch { scenario: Arc::new(subject), seeds }],
        from,
        shard: Shard::WHOLE,
        jobs: thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
        time_limit: within,
        max_failures: NonZeroUsize::MIN,
    };
    // This bypasses the test harness, which shows captured output only when the test ends.
    let say = |line: String| drop(writeln!(io::stderr(), "{}", printable(&line)));
    let (mut report, mut found, mut due) = (Report::new(&options), None, PROGRESS_INTERVAL_S);
    let mut observer = |report: &mut Report, failed| {
        if let Some(Failed::Anew(anew)) = failed {
            found = Some(anew);
        }
        if report.wall_ns / 1_000_000_000 >= due {
            let ScenarioReport { name, runs, .. } = &report.scenarios[0];
            say(format!("{name}: {} of {}, {due} s", runs.seeds, plural(seeds, "seed")));
            due += PROGRESS_INTERVAL_S;
        }
    };
    thread::scope(|scope| {
        let (stop, spawn) = (AtomicBool::new(false), |work| drop(scope.spawn(work)));
        let ended =
            run_batches(&mut report, &Searches::default(), &options, &stop, &mut observer, &spawn);
        if !ended.unwrap_or_else(|error| panic!("{error}")) {
            for finding @ Finding { scenario, seed, violation, .. } in &report.failures {
                let failure = finding.failure();
                let what = format!("{}\n  {}", failure.headline(), failure.expectation());
                say(format!("{scenario}: seed {seed} fails with {violation}: {what}"));
            }
            say("a run hangs, so this process ends".to_owned());
            process::exit(101);
        }
    });
    (report, found)
}

/// Returns whether all runs that were begun have ended.
fn run_batches<'a, S: Subject + 'a>(
    report: &mut Report,
    searches: &Searches,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
    spawn: Spawn<'_, 'a>,
) -> Result<bool, Error> {
    let subjects: Vec<Arc<S>> = options.batches.iter().map(|it| Arc::clone(&it.scenario)).collect();
    assert!(report.scenarios.iter().map(|it| &it.name).eq(subjects.iter().map(|it| it.name())));
    let hang_after = |task: Task, waited| {
        let subject = &subjects[task.batch];
        let usual = subject.limits().hang_after;
        // `hang_factor` generates a schedule, so it is called only for slow runs.
        if waited <= usual { usual } else { usual.saturating_mul(subject.hang_factor(task.seed)) }
    };
    let (wall, time_limit) = (Stopwatch::start(), options.time_limit);
    let earlier = Duration::from_nanos(report.wall_ns);
    let took = || report::run_tally::nanos(earlier.saturating_add(wall.elapsed()));
    let is_full = |report: &Report| report.failures.len() >= options.max_failures.get();
    let is_complete = |report: &Report| options.queue(report).left() == Some(0);
    let (is_time, is_stopped) =
        (move || !wall.is_over(time_limit), || stop.load(Ordering::Relaxed));
    let seed_of = |index| options.shard.seed(options.from, index);
    for (subject, scenario) in subjects.iter().zip(&report.scenarios) {
        searches.begin(&**subject, scenario.runs.seeds, seed_of);
    }
    report.ended = Ended::Stopped;
    let mut hangs = false;
    while !is_full(report) && !hangs && !is_complete(report) && is_time() && !is_stopped() {
        let queue = options.queue(report);
        let mut workers = Workers::start(queue, &subjects, searches, options.jobs, spawn, is_time);
        // Runs after the last failure that counts are left out: their number depends on the
        // threads.
        while !is_full(report)
            && !hangs
            && let Some((task, result)) = workers.next(stop, &hang_after)
        {
            let subject = &subjects[task.batch];
            let name = name_of_next_run(subject.name(), task, searches, options);
            let Counted { tally, failure, group, fails_abridged, observed, .. } = match result {
                Ok(run) => run,
                Err(error) => {
                    workers.finish(&hang_after);
                    return Err(error.about(format_args!("{}, {name}", subject.name())));
                }
            };
            // The seed alone would give the whole run.
            let name = if fails_abridged { name_in_campaign(task, options) } else { name };
            let hang = failure.as_ref().filter(|it| it.is_hang());
            hangs = hang.is_some();
            // A run that hangs has no outcome from which its thread could take the group.
            let group = hang.map_or(group, S::Schedule::signature);
            report.count(task, &tally);
            let named_failure = failure.as_ref().map(|failure| (name, failure));
            let lineage =
                searches.count(&**subject, observed, named_failure, fails_abridged, seed_of);
            let schedule = || {
                let schedule = schedule_of(&**subject, lineage.as_ref(), task.seed);
                Arc::new(schedule.with_run_name(name))
            };
            let failed = failure.map(|it| match report.note(task, &it, group) {
                Some(index) => Failed::Again(index),
                None => Failed::Anew(Found::new(schedule(), it)),
            });
            report.wall_ns = took();
            report.note_pace();
            if is_full(report) {
                workers.begin_no_more();
            }
            let is_new = matches!(failed, Some(Failed::Anew(_)));
            observer(report, failed);
            // More failures may be waiting, and the observer takes its time with each.
            if is_new && is_stopped() {
                break;
            }
            if !is_time() {
                workers.note_time_is_over();
            }
            let is_further = report.scenarios[task.batch].runs.seeds > options.share(task.batch);
            if is_further && !options.needs_more_seeds(task.batch, report) {
                break;
            }
        }
        hangs = hangs || !workers.finish(&hang_after);
    }
    report.wall_ns = took();
    report.ended = if is_full(report) {
        Ended::TooManyFailures
    } else if is_complete(report) {
        Ended::Complete
    } else if hangs || is_stopped() {
        Ended::Stopped
    } else {
        Ended::TimeLimit
    };
    Ok(!hangs)
}

/// The name of the run that a campaign is about to count.
fn name_of_next_run<S>(
    subject: &str,
    task: Task,
    searches: &Searches,
    options: &CampaignOptions<S>,
) -> RunName {
    if searches.is_next_a_fork(subject) {
        name_in_campaign(task, options)
    } else {
        RunName::Seed(task.seed)
    }
}

fn name_in_campaign<S>(task: Task, options: &CampaignOptions<S>) -> RunName {
    RunName::InCampaign { from: options.from, shard: options.shard, number: task.index + 1 }
}

#[cfg(test)]
mod search_tests;
#[cfg(test)]
mod tests;

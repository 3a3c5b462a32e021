//! The threads that run a campaign's seeds, and their results in the order of the seeds.
//!
//! The event budget ends a run that takes too many steps, but not one that loops within a step.
//! Nothing can interrupt such a thread. So a campaign counts how long it waits for a run, reports
//! the seed when that is far too long, and ends without the thread. A subject that counts its steps
//! has the [watchdog](crate::campaign::watchdog) notice that much sooner.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use quorate_base::stopwatch::Stopwatch;
use quorate_base::{Cancellation, Error};

use super::job::Job;
use super::task::Counted;
use super::task_source::TaskSource;
use crate::campaign::seeds::seed_queue::{Queue, Task};
use crate::campaign::subject::Subject;
use crate::campaign::{Failure, Searches, Tally};

/// The number of runs that may wait to be counted while the campaign looks into a failure. Each
/// takes a few kilobytes.
const MAX_WAITING_RESULTS: usize = 10_000;
/// How often a campaign looks at its runs when no result comes.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A run that is to be counted, or the reason why it could not be run.
type TaskResult = (Task, Result<Counted, Error>);
/// The time after which a run hangs, given how long it has taken so far.
type HangAfter<'a> = &'a dyn Fn(Task, Duration) -> Duration;
/// Starts a thread, which may borrow for `'a`.
pub(crate) type Spawn<'s, 'a> = &'s dyn Fn(Box<dyn FnOnce() + Send + 'a>);

/// Once this is dropped, each thread ends with its present run.
pub(crate) struct Workers {
    /// Tells the threads to begin no further run, and cancels their present ones.
    over: Arc<AtomicBool>,
    /// How many of the threads share a processor.
    sharing: u32,
    tasks: Arc<TaskSource>,
    results: Receiver<thread::Result<TaskResult>>,
    /// The tasks whose results are still due, in order.
    expected: Queue,
    /// Results that arrived before those of earlier tasks.
    waiting: BTreeMap<u64, TaskResult>,
    /// The groups of the failures that were handed on.
    groups: BTreeSet<String>,
    /// Once the time is over, the number of the first task that does not count.
    end: Option<u64>,
}

impl Workers {
    /// Starts threads that run the queue's tasks while `is_time` returns true, or until
    /// [`Workers::note_time_is_over`] says.
    pub(crate) fn start<'a, S: Subject + 'a>(
        queue: Queue,
        subjects: &[Arc<S>],
        searches: &Searches,
        jobs: NonZeroUsize,
        spawn: Spawn<'_, 'a>,
        is_time: impl Fn() -> bool + Copy + Send + 'a,
    ) -> Workers {
        let over = Arc::new(AtomicBool::new(false));
        let guided = subjects.iter().map(|it| it.guide().map(|_| it.name().to_owned())).collect();
        // A single run needs no process of its own, and a few runs share the memory among few.
        let used_jobs = queue.left().unwrap_or(u64::MAX).min(jobs.get() as u64) as usize;
        let tasks = Arc::new(TaskSource::new(queue.clone(), used_jobs, searches, guided));
        let (sender, results) = mpsc::sync_channel(MAX_WAITING_RESULTS);
        for number in 0..used_jobs {
            let over = Arc::clone(&over);
            let tasks = Arc::clone(&tasks);
            let sender = sender.clone();
            let mut job = Job::new(subjects.to_vec(), searches.clone(), used_jobs);
            let is_over = Cancellation::when(move || over.load(Relaxed));
            spawn(Box::new(move || {
                let mut run = |task| {
                    let result = job.run(task);
                    tasks.finish(number, task, result.as_ref().map_or(&[], |it| &it.checkpoints));
                    (task, result)
                };
                let goes_on = || !is_over.is_due() && (is_time() || !tasks.is_in_order());
                while let Some(task) = tasks.next(number, goes_on)
                    && let result = catch_unwind(AssertUnwindSafe(|| is_over.scope(|| run(task))))
                    // A run that was cancelled has no true result.
                    && !is_over.is_due()
                    && sender.send(result).is_ok()
                {}
                // The job's processes end before its sender does, for which the campaign waits.
                drop(job);
            }));
        }
        let processors = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let sharing = jobs.get().div_ceil(processors) as u32;
        Workers {
            over,
            sharing,
            tasks,
            results,
            expected: queue,
            waiting: BTreeMap::new(),
            groups: BTreeSet::new(),
            end: None,
        }
    }

    /// Decides which runs still count, now that the time is over.
    ///
    /// Jobs that take their tasks in order just begin no more. Others may have found a new failure
    /// far ahead, and have to go on until it can be counted.
    pub(crate) fn note_time_is_over(&mut self) {
        if self.tasks.is_in_order() || self.end.is_some() {
            return;
        }
        for result in self.results.try_iter() {
            let done = result.unwrap_or_else(|panic| resume_unwind(panic));
            self.waiting.insert(done.0.number, done);
        }
        let is_new = |run: &Counted| run.failure.is_some() && !self.groups.contains(&run.group);
        let failed = self.waiting.values().find(|(_, result)| result.as_ref().is_ok_and(is_new));
        let mut due = self.expected.clone();
        let missing =
            std::iter::from_fn(|| due.next()).find(|task| !self.waiting.contains_key(&task.number));
        let after_failure = failed.map_or(0, |(task, _)| task.number + 1);
        self.end = missing.map(|task| task.number.max(after_failure));
    }

    pub(crate) fn begin_no_more(&self) {
        self.over.store(true, Relaxed);
    }

    /// Waits for the next run's result, or reports it as hanging; `None` if that run was not
    /// begun, or was cancelled.
    ///
    /// # Panics
    /// If a worker thread has panicked.
    pub(crate) fn next(
        &mut self,
        stop: &AtomicBool,
        hang_after: HangAfter<'_>,
    ) -> Option<TaskResult> {
        let task = self.expected.next().filter(|it| self.end.is_none_or(|end| it.number < end))?;
        self.tasks.refill(task.number);
        let mut waited = Duration::ZERO;
        while waited <= hang_after(task, waited) {
            if stop.load(Relaxed) {
                self.begin_no_more();
            }
            if let Some(done) = self.waiting.remove(&task.number) {
                let failed = done.1.as_ref().ok().filter(|run| run.failure.is_some());
                self.groups.extend(failed.map(|run| run.group.clone()));
                return Some(done);
            }
            let poll = Stopwatch::start();
            match self.results.recv_timeout(POLL_INTERVAL) {
                Ok(Ok(done)) => drop(self.waiting.insert(done.0.number, done)),
                Ok(Err(panic)) => resume_unwind(panic),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return None,
            }
            // An overlong poll means that the whole process was suspended, so it counts as one
            // interval. Threads that share a processor get only a part of its time.
            waited += poll.elapsed().min(POLL_INTERVAL) / self.sharing;
        }
        let tally = Tally::of_hang(waited);
        let failure = Failure::of_hang(hang_after(task, waited));
        Some((task, Ok(Counted { tally, failure: Some(failure), ..Counted::default() })))
    }

    /// Waits for the runs that were begun and do not count, so that they can clean up after
    /// themselves. Returns `false` if one of them hangs.
    pub(crate) fn finish(mut self, hang_after: HangAfter<'_>) -> bool {
        let stop = AtomicBool::new(true);
        self.end = None;
        let mut runs = std::iter::from_fn(|| self.next(&stop, hang_after));
        let is_hang = |run: Counted| run.failure.is_some_and(|failure| failure.is_hang());
        if runs.any(|(_, result)| result.is_ok_and(is_hang)) {
            return false;
        }
        // The processor time of a job's processes is known only once they have ended.
        self.begin_no_more();
        self.results.iter().for_each(drop);
        true
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.begin_no_more();
    }
}

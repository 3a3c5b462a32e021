//! The threads that run a campaign's seeds, and their results in the order of the seeds.
//!
//! The event budget ends a run that takes too many steps, but not one that loops within a step.
//! Nothing can interrupt such a thread. So a campaign counts how long it waits for a run, reports
//! the seed when that is far too long, and ends without the thread. This is the only verdict that
//! depends on a real clock.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use quorate_history::Error;

use super::search::Observed;
use super::seed_queue::{Queue, Task};
use super::task::Counted;
use super::{Failure, Tally};
use crate::Cancellation;
use crate::stopwatch::Stopwatch;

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
pub(super) type Spawn<'s, 'a> = &'s dyn Fn(Box<dyn FnOnce() + Send + 'a>);

/// Once this is dropped, each thread ends with its present run.
pub(super) struct Workers {
    /// Tells the threads to begin no further run, and cancels their present ones.
    over: Arc<AtomicBool>,
    /// How many of the threads share a processor.
    sharing: u32,
    results: Receiver<thread::Result<TaskResult>>,
    /// The tasks whose results are still due, in order.
    expected: Queue,
    /// Results that arrived before those of earlier tasks.
    waiting: BTreeMap<u64, TaskResult>,
}

impl Workers {
    /// Starts threads that `run` the queue's tasks while `is_time` returns true.
    pub(super) fn start<'a>(
        queue: Queue,
        jobs: NonZeroUsize,
        spawn: Spawn<'_, 'a>,
        is_time: impl Fn() -> bool + Copy + Send + 'a,
        run: impl Fn(Task) -> TaskResult + Clone + Send + 'a,
    ) -> Workers {
        let (over, tasks) = (Arc::new(AtomicBool::new(false)), Arc::new(Mutex::new(queue.clone())));
        let (sender, results) = mpsc::sync_channel(MAX_WAITING_RESULTS);
        for _ in 0..jobs.get() {
            let (over, tasks, sender, run) =
                (over.clone(), tasks.clone(), sender.clone(), run.clone());
            let next = move || tasks.lock().unwrap_or_else(PoisonError::into_inner).next();
            let is_over = Cancellation::when(move || over.load(Relaxed));
            spawn(Box::new(move || {
                while !is_over.is_due()
                    && is_time()
                    && let Some(task) = next()
                    && let result = catch_unwind(AssertUnwindSafe(|| is_over.scope(|| run(task))))
                    // A run that was cancelled has no true result.
                    && !is_over.is_due()
                    && sender.send(result).is_ok()
                {}
            }));
        }
        let processors = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let sharing = jobs.get().div_ceil(processors) as u32;
        Workers { over, sharing, results, expected: queue, waiting: BTreeMap::new() }
    }

    pub(super) fn begin_no_more(&self) {
        self.over.store(true, Relaxed);
    }

    /// Waits for the next run's result, or reports it as hanging; `None` if that run was not
    /// begun, or was cancelled.
    ///
    /// # Panics
    /// If a worker thread has panicked.
    pub(super) fn next(
        &mut self,
        stop: &AtomicBool,
        hang_after: HangAfter<'_>,
    ) -> Option<TaskResult> {
        let task = self.expected.next()?;
        let mut waited = Duration::ZERO;
        while waited <= hang_after(task, waited) {
            if stop.load(Relaxed) {
                self.begin_no_more();
            }
            if let Some(done) = self.waiting.remove(&task.number) {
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
        let group = String::new();
        Some((
            task,
            Ok(Counted { tally, failure: Some(failure), group, observed: Observed::default() }),
        ))
    }

    /// Waits for the runs that were begun and do not count, so that they can clean up after
    /// themselves. Returns `false` if one of them hangs.
    pub(super) fn finish(mut self, hang_after: HangAfter<'_>) -> bool {
        let stop = AtomicBool::new(true);
        let mut runs = std::iter::from_fn(|| self.next(&stop, hang_after));
        !runs.any(|run| matches!(run, (_, Ok(Counted { failure: Some(failure), .. })) if failure.is_hang()))
    }
}

//! The threads that run a campaign's seeds, and their results in the order of the seeds.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use super::hang::{LOOK_EVERY, Wait};
use super::queue::{Queue, Task};
use super::tally::Tally;
use crate::run::Failure;
use crate::stopwatch::Stopwatch;

/// The number of runs that may wait to be counted while the campaign looks into a failure. Each takes a
/// few kilobytes.
const MOST_WAITING: usize = 10_000;

/// A run that is to be counted.
pub(super) struct Done {
    pub(super) task: Task,
    pub(super) tally: Tally,
    pub(super) failure: Option<Failure>,
}

/// Once this is dropped, each thread ends with its present run. Nobody waits for them: one may hang.
pub(super) struct Workers {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
    /// How many of the threads share a processor.
    sharing: u32,
    results: Receiver<Done>,
    /// The runs that were not handed out as results yet.
    expected: Queue,
    /// Runs that wait for earlier ones.
    waiting: BTreeMap<u64, Done>,
}

/// The state that the threads share.
struct Shared {
    queue: Mutex<Queue>,
    /// The threads have nothing more to do, for whatever reason.
    over: AtomicBool,
    wall: Stopwatch,
    time_limit: Option<Duration>,
}

impl Workers {
    #[expect(clippy::disallowed_methods, reason = "only the campaign starts threads")]
    pub(super) fn start(
        queue: impl Fn() -> Queue,
        jobs: NonZeroUsize,
        (wall, time_limit): (Stopwatch, Option<Duration>),
        run: fn(Task) -> Done,
    ) -> Workers {
        let over = AtomicBool::new(false);
        let shared = Arc::new(Shared { queue: Mutex::new(queue()), over, wall, time_limit });
        let (sender, results) = mpsc::sync_channel(MOST_WAITING);
        let spawn = |_| {
            let (shared, sender) = (Arc::clone(&shared), sender.clone());
            std::thread::spawn(move || run_tasks(&shared, run, &sender))
        };
        let threads = (0..jobs.get()).map(spawn).collect();
        let processors = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let sharing = jobs.get().div_ceil(processors) as u32;
        Workers { shared, threads, sharing, results, expected: queue(), waiting: BTreeMap::new() }
    }

    pub(super) fn begin_no_more(&self) {
        self.shared.over.store(true, Ordering::Relaxed);
    }

    /// Waits for the next run; `None` if no other one was begun.
    ///
    /// # Panics
    /// If a thread has.
    pub(super) fn next(&mut self, stop: &AtomicBool) -> Option<Done> {
        let task = self.expected.next()?;
        let mut wait = Wait::default();
        loop {
            if stop.load(Ordering::Relaxed) {
                self.begin_no_more();
            }
            if let Some(done) = self.waiting.remove(&task.number) {
                return Some(done);
            }
            if let Some(failure) = wait.failure(task.scenario.spec().phases.event_budget) {
                return Some(Done {
                    task,
                    tally: Tally::of_hang(wait.took()),
                    failure: Some(failure),
                });
            }
            let look = Stopwatch::start();
            match self.results.recv_timeout(LOOK_EVERY) {
                Ok(done) => drop(self.waiting.insert(done.task.number, done)),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
            wait.add(look.elapsed(), self.sharing);
        }
        for thread in self.threads.drain(..) {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
        None
    }
}

fn run_tasks(shared: &Shared, run: fn(Task) -> Done, results: &SyncSender<Done>) {
    /// If one thread ends, also by a panic, the others follow it.
    struct Last<'a>(&'a AtomicBool);
    impl Drop for Last<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let _last = Last(&shared.over);
    while !shared.over.load(Ordering::Relaxed) && !shared.wall.is_over(shared.time_limit) {
        // No thread panics while it holds the lock.
        let task = shared.queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        let Some(task) = task else { return };
        if results.send(run(task)).is_err() {
            return;
        }
    }
}

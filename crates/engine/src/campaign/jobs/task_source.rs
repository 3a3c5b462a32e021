//! Where the threads of a campaign get their tasks.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::dispatcher::Dispatcher;
use crate::Seed;
use crate::campaign::seeds::seed_queue::{Queue, Task};
use crate::campaign::{BranchPoint, Searches};

/// A waiting job looks this often whether the campaign is over.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) enum TaskSource {
    /// With one job, or without a search, there is nothing to choose.
    InOrder(Mutex<Queue>),
    Dispatched {
        dispatcher: Mutex<Dispatcher>,
        has_changed: Condvar,
        searches: Searches,
        /// For each batch, the name of its subject if that is guided.
        guided: Vec<Option<String>>,
    },
}

impl TaskSource {
    pub(super) fn new(
        queue: Queue,
        jobs: usize,
        searches: &Searches,
        guided: Vec<Option<String>>,
    ) -> TaskSource {
        if jobs == 1 || guided.iter().all(Option::is_none) {
            return TaskSource::InOrder(Mutex::new(queue));
        }
        TaskSource::Dispatched {
            dispatcher: Mutex::new(Dispatcher::new(queue, guided.len(), jobs)),
            has_changed: Condvar::new(),
            searches: searches.clone(),
            guided,
        }
    }

    pub(super) fn is_in_order(&self) -> bool {
        matches!(self, TaskSource::InOrder(_))
    }

    /// Hands out what the searches have planned, now that this many tasks are counted.
    pub(super) fn refill(&self, counted: u64) {
        let TaskSource::Dispatched { dispatcher, has_changed, searches, guided } = self else {
            return;
        };
        searches.read(|all| {
            let of_batches = Vec::from_iter(guided.iter().map(|name| all.get(name.as_ref()?)));
            lock(dispatcher).refill(counted, &of_batches);
        });
        has_changed.notify_all();
    }

    /// Waits for a job's next task while the campaign `goes_on`.
    pub(super) fn next(&self, job: usize, goes_on: impl Fn() -> bool) -> Option<Task> {
        match self {
            TaskSource::InOrder(queue) => goes_on().then(|| lock(queue).next())?,
            TaskSource::Dispatched { dispatcher, has_changed, .. } => {
                let mut dispatcher = lock(dispatcher);
                while goes_on() && !dispatcher.is_exhausted() {
                    if dispatcher.assign() {
                        has_changed.notify_all();
                    }
                    if let Some(task) = dispatcher.take(job) {
                        return Some(task);
                    }
                    let woken = has_changed.wait_timeout(dispatcher, POLL_INTERVAL);
                    dispatcher = woken.unwrap_or_else(PoisonError::into_inner).0;
                }
                None
            }
        }
    }

    /// Notes that a job has ended a task, and has these checkpoints of its subject now.
    pub(super) fn finish(&self, job: usize, task: Task, checkpoints: &[(Seed, BranchPoint)]) {
        if let TaskSource::Dispatched { dispatcher, .. } = self {
            lock(dispatcher).finish(job, task, checkpoints);
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

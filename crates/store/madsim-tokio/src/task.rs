//! madsim's tasks, and the [`JoinSet`] that it lacks.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
pub use madsim::task::{JoinError, JoinHandle, spawn, yield_now};
pub use tokio::task::coop::{self, unconstrained};

/// Tasks that end when the set is dropped.
#[derive(Debug)]
pub struct JoinSet<T>(FuturesUnordered<JoinHandle<T>>);

impl<T: Send + 'static> JoinSet<T> {
    /// An empty set.
    #[expect(clippy::new_without_default, reason = "no caller needs it")]
    #[must_use]
    pub fn new() -> Self {
        JoinSet(FuturesUnordered::new())
    }

    /// Starts a task on the current machine.
    pub fn spawn(&mut self, task: impl Future<Output = T> + Send + 'static) {
        self.0.push(spawn(task));
    }

    /// The clock stands still while the work runs.
    pub fn spawn_blocking(&mut self, work: impl FnOnce() -> T + Send + 'static) {
        self.spawn(async { work() });
    }

    /// The result of the next task to end; `None` if there are no tasks.
    pub async fn join_next(&mut self) -> Option<Result<T, JoinError>> {
        self.0.next().await
    }

    /// The results of all tasks, in the order in which they end.
    pub async fn join_all(mut self) -> Vec<T> {
        (&mut self.0).map(|ended| ended.expect("nothing aborts a task of the set")).collect().await
    }

    /// Aborts all tasks, and waits for their end.
    pub async fn shutdown(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
        while self.join_next().await.is_some() {}
    }
}

impl<T> Drop for JoinSet<T> {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

//! A join handle for both threads and tasks, since madsim's simulation runs threads as tasks.

use std::future::Future;

use tokio::sync::oneshot;

/// Receives the result of a thread or a task.
#[derive(Debug)]
pub(crate) struct JoinHandle<T>(pub(crate) oneshot::Receiver<T>);

/// A thread or task that serves the connections of listeners.
pub(crate) type Serving = JoinHandle<Result<(), tonic::transport::Error>>;

/// The thread panicked, or its task was killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Panicked;

impl<T> JoinHandle<T> {
    /// Waits until the thread has ended. After it has returned a result, it must not be called
    /// again.
    pub(crate) async fn ended(&mut self) -> Result<T, Panicked> {
        (&mut self.0).await.map_err(|_| Panicked)
    }

    /// Whether [`JoinHandle::ended`] has returned.
    pub(crate) fn has_ended(&self) -> bool {
        self.0.is_terminated()
    }
}

/// Starts a task of the current runtime. It lives until its future ends.
pub(crate) fn spawn_task<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    let (end, ended) = oneshot::channel();
    tokio::spawn(async move {
        // The receiver may be gone.
        let _ = end.send(future.await);
    });
    JoinHandle(ended)
}

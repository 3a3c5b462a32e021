//! Replaces `net/threads_and_clock.rs` in madsim's simulation, which has one thread and its own
//! clock.

use std::io;
use std::time::Duration;

use quorate_member::Time;
use tokio::time::{Instant, sleep};

use crate::join_handle::{self, JoinHandle};

pub(crate) use self::spawn as spawn_with_sockets;

/// Starts a task instead of a thread.
pub(crate) fn spawn<F>(_name: &str, future: F) -> io::Result<JoinHandle<F::Output>>
where
    F: Future<Output: Send> + Send + 'static,
{
    Ok(join_handle::spawn_task(future))
}

/// The work takes a few milliseconds, in which other tasks run.
pub(crate) async fn spawn_blocking<T>(work: impl FnOnce() -> T) -> io::Result<T> {
    sleep(Duration::from_millis(rand::random_range(1..5))).await;
    Ok(work())
}

#[derive(Clone, Debug)]
pub(crate) struct Spawner;

impl Spawner {
    pub(crate) fn start(_name: &str) -> io::Result<Spawner> {
        Ok(Spawner)
    }

    pub(crate) fn spawn<F>(&self, task: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        join_handle::spawn_task(task)
    }
}

/// The time since the process has started.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock(Instant);

impl Clock {
    pub(crate) fn start() -> Clock {
        Clock(Instant::now())
    }

    pub(crate) fn now(self) -> Time {
        Time(u64::try_from(self.0.elapsed().as_nanos()).expect("no process runs for 584 years"))
    }
}

//! Real threads and the real clock. The member, its disk and its clients have threads of their own,
//! so that none of them waits for the others' work.

use std::future::Future;
use std::io;
use std::sync::Arc;

use quorate_member::Time;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
pub(crate) use tokio::task::spawn_blocking;
use tracing::dispatcher;
use tracing::subscriber::NoSubscriber;

use crate::join_handle::{self, JoinHandle};

/// Starts a thread without sockets, which lives until its future ends.
pub(crate) fn spawn<F>(name: &str, future: F) -> io::Result<JoinHandle<F::Output>>
where
    F: Future<Output: Send> + Send + 'static,
{
    // Without an I/O driver the thread parks on a lock, so notifying it is free while it is awake.
    let runtime = Builder::new_current_thread().enable_time().build()?;
    let (end, ended) = oneshot::channel();
    // The receiver may be gone.
    start_thread(name, move || drop(end.send(runtime.block_on(future))))?;
    Ok(JoinHandle(ended))
}

/// Starts a thread with sockets. The thread and its connections end when the future ends or the
/// handle is dropped.
pub(crate) fn spawn_with_sockets<F>(name: &str, future: F) -> io::Result<JoinHandle<F::Output>>
where
    F: Future<Output: Send> + Send + 'static,
{
    let runtime = runtime_with_sockets()?;
    let (mut end, ended) = oneshot::channel();
    start_thread(name, move || {
        let result = runtime.block_on(async {
            tokio::select! {
                result = future => Some(result),
                () = end.closed() => None,
            }
        });
        drop(runtime);
        // The receiver may be gone.
        let _ = result.map(|result| end.send(result));
    })?;
    Ok(JoinHandle(ended))
}

fn runtime_with_sockets() -> io::Result<Runtime> {
    Builder::new_current_thread().enable_all().build()
}

/// Starts a thread that logs to the caller's subscriber, which may be local to the caller's thread.
fn start_thread(name: &str, run: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let log = dispatcher::get_default(|log| (!log.is::<NoSubscriber>()).then(|| log.clone()));
    std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        let _guard = log.as_ref().map(dispatcher::set_default);
        run();
    })?;
    Ok(())
}

/// Starts tasks on a thread with sockets. The thread and its tasks end with the last clone.
#[derive(Clone, Debug)]
pub(crate) struct Spawner {
    runtime: tokio::runtime::Handle,
    _alive: Arc<oneshot::Sender<()>>,
}

impl Spawner {
    pub(crate) fn start(name: &str) -> io::Result<Spawner> {
        let runtime = runtime_with_sockets()?;
        let (alive, dropped) = oneshot::channel();
        let spawner = Spawner { runtime: runtime.handle().clone(), _alive: Arc::new(alive) };
        start_thread(name, move || drop(runtime.block_on(dropped)))?;
        Ok(spawner)
    }

    pub(crate) fn spawn<F>(&self, task: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let _entered = self.runtime.enter();
        join_handle::spawn_task(task)
    }
}

/// A monotonic clock that also counts the time during which the machine is suspended, as leases
/// need it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clock;

impl Clock {
    pub(crate) fn start() -> Clock {
        Clock
    }

    pub(crate) fn now(self) -> Time {
        #[cfg(any(target_os = "linux", target_os = "android"))]
        const CLOCK: rustix::time::ClockId = rustix::time::ClockId::Boottime;
        // On other systems the monotonic clock counts suspension, or no clock does.
        #[cfg(not(any(target_os = "linux", target_os = "android")))]
        const CLOCK: rustix::time::ClockId = rustix::time::ClockId::Monotonic;
        let time = rustix::time::clock_gettime(CLOCK);
        let seconds = u64::try_from(time.tv_sec).expect("a monotonic clock counts from a start");
        let nanos = u64::try_from(time.tv_nsec).expect("nanoseconds are not negative");
        Time(seconds * 1_000_000_000 + nanos)
    }
}

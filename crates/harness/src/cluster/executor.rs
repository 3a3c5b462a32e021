//! Runs a role's future on the user's runtime, or without any.
//!
//! All roles are written as async code. For blocking closures that code never has to wait for a
//! waker, so one poll runs it to its end.

use std::collections::VecDeque;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Poll, Waker};
use std::{future, io, thread};

/// All that one simulated machine does, for your runtime's `block_on`. See
/// [`Cluster::with_runtime`](crate::Cluster::with_runtime).
pub type MainFuture<'a> = Pin<Box<dyn Future<Output = ()> + 'a>>;

pub(super) enum Executor<'a> {
    Blocking,
    Runtime(Box<dyn Fn(MainFuture<'_>) + Sync + 'a>),
}

impl Executor<'_> {
    pub(super) fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        let mut result = None;
        let main = async { result = Some(future.await) };
        match self {
            Executor::Blocking => _ = pin!(main).poll(&mut Context::from_waker(Waker::noop())),
            Executor::Runtime(block_on) => block_on(Box::pin(main)),
        }
        result.expect("the closure of `with_runtime` has to run its future to the end")
    }

    pub(super) fn waiter(&self) -> Waiter {
        let Executor::Runtime(_) = self else { return Waiter(None) };
        let (sender, calls) = mpsc::channel::<Call>();
        thread::spawn(move || calls.into_iter().for_each(|call| call()));
        Waiter(Some(sender))
    }

    pub(super) fn input(&self) -> Input {
        let Executor::Runtime(_) = self else { return Input(None) };
        let lines = Arc::new(Handover::new());
        let theirs = Arc::clone(&lines);
        thread::spawn(move || {
            io::stdin().lines().for_each(|line| theirs.give(Some(line)));
            theirs.give(None);
        });
        Input(Some(lines))
    }
}

type Call = Box<dyn FnOnce() + Send>;

/// Makes our own blocking calls. Under a runtime it has a thread for them, so that the user's tasks go
/// on between two operations, even if the runtime has only one thread.
pub(super) struct Waiter(Option<mpsc::Sender<Call>>);

impl Waiter {
    pub(super) async fn wait_for<T: Send + 'static>(
        &self,
        call: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let Some(helper) = &self.0 else { return call() };
        let handover = Arc::new(Handover::new());
        let theirs = Arc::clone(&handover);
        let sent = helper.send(Box::new(move || theirs.give(call())));
        sent.expect("the helper lives as long as its sender");
        handover.take().await
    }
}

type Line = Option<io::Result<String>>;

/// The lines of the standard input. Under a runtime a thread reads them as they come, since asking
/// it for each would cost two more system calls.
pub(super) struct Input(Option<Arc<Handover<Line>>>);

impl Input {
    pub(super) async fn next_line(&self) -> Line {
        match &self.0 {
            Some(lines) => lines.take().await,
            None => io::stdin().lines().next(),
        }
    }
}

/// Passes values from a thread to a task.
struct Handover<T>(Mutex<(VecDeque<T>, Option<Waker>)>);

impl<T> Handover<T> {
    fn new() -> Self {
        Handover(Mutex::default())
    }

    fn give(&self, value: T) {
        let mut shared = self.0.lock().expect("nothing panics under this lock");
        shared.0.push_back(value);
        let waker = shared.1.take();
        drop(shared);
        waker.into_iter().for_each(Waker::wake);
    }

    async fn take(&self) -> T {
        future::poll_fn(|context| {
            let (values, waker) = &mut *self.0.lock().expect("nothing panics under this lock");
            *waker = values.is_empty().then(|| context.waker().clone());
            values.pop_front().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

//! Runs a role's future on the user's runtime, or without any.
//!
//! All roles are written as async code. For blocking closures that code never has to wait for a
//! waker, so one poll runs it to its end.

use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Poll, Waker};
use std::{future, thread};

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
        let handover = Arc::new(Mutex::new(Handover { result: None, waker: None }));
        let theirs = Arc::clone(&handover);
        let sent = helper.send(Box::new(move || Handover::complete(&theirs, call())));
        sent.expect("the helper lives as long as its sender");
        future::poll_fn(|context| {
            let mut handover = handover.lock().expect("nothing panics under this lock");
            handover.waker = Some(context.waker().clone());
            handover.result.take().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

struct Handover<T> {
    result: Option<T>,
    waker: Option<Waker>,
}

impl<T> Handover<T> {
    fn complete(shared: &Mutex<Handover<T>>, result: T) {
        let mut handover = shared.lock().expect("nothing panics under this lock");
        handover.result = Some(result);
        let waker = handover.waker.take();
        drop(handover);
        waker.into_iter().for_each(Waker::wake);
    }
}

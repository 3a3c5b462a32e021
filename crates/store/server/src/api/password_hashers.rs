//! Hashes passwords on a few threads, so that logins leave the processor to the member.
//!
//! The others wait in a [`LoginQueue`]. A login whose client leaves meanwhile is never hashed.

use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex, MutexGuard};

use quorate_member::Error;
use quorate_member::budgets::LoginQueue;
use quorate_member::calls::{CallError, CallResult};
use tokio::sync::oneshot;

use crate::member_channel::{CallAccount, ConnectionId};
use crate::mutex::lock;

/// One thread gets through so many logins in about twenty seconds.
const MAX_WAITING_LOGINS: usize = 256;

pub(crate) struct PasswordHashers(Mutex<State>);

struct State {
    idle_threads: usize,
    waiting: LoginQueue<Option<IpAddr>, Option<ConnectionId>, oneshot::Sender<Turn>>,
}

/// The right to use a thread. Dropping it passes that on.
struct Turn(Option<Arc<PasswordHashers>>);

impl PasswordHashers {
    /// They take half of the cores.
    pub(crate) fn new() -> Arc<PasswordHashers> {
        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let waiting = LoginQueue::new(MAX_WAITING_LOGINS);
        Arc::new(PasswordHashers(Mutex::new(State { idle_threads: (cores / 2).max(1), waiting })))
    }

    /// Does the work for a call when its turn has come.
    pub(super) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        call: Option<&CallAccount>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> CallResult<T> {
        let turn = self.enqueue(call).await;
        let turn = turn.map_err(|_| Error::TooManyRequests)?;
        let done = crate::net::spawn_blocking(move || {
            // A hash that has begun goes on even if its client leaves.
            let _turn = turn;
            work()
        });
        // The task is canceled only when the server stops.
        done.await.map_err(|_| CallError::Interrupted)
    }

    /// The receiver fails if the login is refused.
    fn enqueue(self: &Arc<Self>, call: Option<&CallAccount>) -> oneshot::Receiver<Turn> {
        let (login, turn) = oneshot::channel();
        let mut state = self.lock();
        state.waiting.drop_abandoned(oneshot::Sender::is_closed);
        let address = call.and_then(CallAccount::address);
        drop(state.waiting.push(address, call.map(CallAccount::connection), login));
        self.give_turns(state);
        turn
    }

    fn give_turns(self: &Arc<Self>, mut state: MutexGuard<'_, State>) {
        while state.idle_threads > 0
            && let Some(login) = state.waiting.pop()
        {
            match login.send(Turn(Some(Arc::clone(self)))) {
                Ok(()) => state.idle_threads -= 1,
                // Its client has left.
                Err(mut unused) => unused.0 = None,
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.0)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(hashers) = &self.0 {
            let mut state = hashers.lock();
            state.idle_threads += 1;
            hashers.give_turns(state);
        }
    }
}

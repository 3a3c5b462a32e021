//! Runs the member's calls against a [`Group`], with a clock that advances while they wait.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use quorate_member::calls::{CallResult, Cleanup, Driver, Readiness, Sender};
use quorate_member::{Config, Member, Request, Response, StreamResponse, Time};
use quorate_mvcc::WatchRequest;

use super::cluster_harness::{Group, SECOND};

pub(super) const REQUEST_TIMEOUT_NS: u64 = 7 * SECOND;
const TICK_NS: u64 = SECOND / 100;

/// A client of one member. Its clones share the group.
#[derive(Clone)]
pub(super) struct Client {
    group: Arc<Mutex<Group>>,
    pub(super) member: usize,
    pub(super) token: Option<String>,
    pub(super) needs_leader: bool,
}

impl Client {
    /// A client of the first member, without a token.
    pub(super) fn of(group: Group) -> Client {
        Client { group: Arc::new(Mutex::new(group)), member: 0, token: None, needs_leader: false }
    }

    pub(super) fn group(&self) -> MutexGuard<'_, Group> {
        self.group.lock().expect("nobody has panicked")
    }

    /// Runs a call in a group whose messages and disks work.
    pub(super) fn call<T>(&self, call: impl AsyncFnOnce(&mut Client) -> T) -> T {
        self.call_while(call, |group, _| group.settle()).0
    }

    /// Runs a call, and returns its duration too. Whenever it waits, only `tick` moves the group on,
    /// and gets the time so far.
    pub(super) fn call_while<T>(
        &self,
        call: impl AsyncFnOnce(&mut Client) -> T,
        mut tick: impl FnMut(&mut Group, u64),
    ) -> (T, u64) {
        let mut driver = self.clone();
        let mut call = pin!(call(&mut driver));
        for elapsed_ns in (0..3 * REQUEST_TIMEOUT_NS).step_by(TICK_NS as usize) {
            if let Poll::Ready(result) = call.as_mut().poll(&mut Context::from_waker(Waker::noop()))
            {
                return (result, elapsed_ns);
            }
            let mut group = self.group();
            group.now.0 += TICK_NS;
            tick(&mut group, elapsed_ns);
        }
        panic!("the call does not end");
    }

    async fn until<T>(&self, mut done: impl FnMut(&mut Group) -> Option<T>) -> T {
        poll_fn(|_| done(&mut self.group()).map_or(Poll::Pending, Poll::Ready)).await
    }
}

impl Driver for Client {
    fn now(&self) -> Time {
        self.group().now
    }

    fn request_timeout_ns(&self) -> u64 {
        REQUEST_TIMEOUT_NS
    }

    fn readiness(&self) -> Readiness {
        self.group().members[self.member].readiness()
    }

    fn needs_leader(&self) -> bool {
        self.needs_leader
    }

    fn has_left(&self) -> bool {
        false
    }

    async fn ask(&mut self, sender: Sender, request: Request) -> CallResult<Response> {
        let credential = self.token.as_deref().filter(|_| sender != Sender::Member);
        let token = self.group().ask_as(self.member, credential, request);
        Ok(self.until(|group| group.replies.remove(&token)).await?)
    }

    async fn visit<T: Send + 'static>(
        &mut self,
        visit: impl FnOnce(&mut Member, Option<&str>) -> T + Send + 'static,
    ) -> CallResult<T> {
        Ok(visit(&mut self.group().members[self.member], self.token.as_deref()))
    }

    async fn wait_for_leader(&mut self, limit_ns: u64) -> CallResult<()> {
        let end = self.now().0 + limit_ns;
        let has_leader = |group: &Group| group.members[self.member].readiness().has_leader;
        self.until(|group| (has_leader(group) || end <= group.now.0).then_some(Ok(()))).await
    }

    async fn pause(&mut self, duration_ns: u64) {
        let end = self.now().0 + duration_ns;
        self.until(|group| (end <= group.now.0).then_some(())).await;
    }

    async fn watch(&mut self, _: WatchRequest) -> CallResult<()> {
        unreachable!("the simulator runs the calls that watch")
    }

    async fn next_response(&mut self) -> CallResult<StreamResponse> {
        unreachable!("the call has no watch")
    }

    fn unwatch(&mut self) {}

    async fn free_space(&mut self, _: Cleanup) -> CallResult<()> {
        unreachable!("the simulator runs the calls that free space")
    }
}

/// A group whose first member leads, and whose configuration is changed by `adjust`.
pub(super) fn led_with(size: usize, adjust: fn(&mut Config)) -> Group {
    let mut group = Group::with(size, adjust);
    group.campaign(0);
    group.settle();
    group
}

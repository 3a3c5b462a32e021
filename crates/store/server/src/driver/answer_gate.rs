//! Passes requests through the [`AnswerQueue`], and charges the answers to their clients.

use std::sync::Arc;
use std::time::Duration;

use quorate_member::budgets::{
    AnswerQueue, CHECK_INTERVAL_NS, Holding, Turn, answer_bytes, dropped_answer,
    expected_answer_bytes,
};
use quorate_member::{Config, Error, Member, Response, Time};
use tokio::time::Instant;

use crate::member_channel::{
    Accounts, CallAccount, ConnectionId, Delivery, MIN_COUNTED_BYTES, Outbox, QueuedRequest,
    ThreadIndex,
};
use crate::options::nanos;

/// How often waiting requests try again. Memory is freed on other threads, far more often.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);
/// A larger read is streamed to a caller that can take it, within the budget of lists.
const MAX_WHOLE_READ_BYTES: u64 = 64 << 10;

type Waiting = (QueuedRequest, ThreadIndex);

#[derive(Debug)]
pub(crate) struct AnswerGate {
    accounts: Arc<Accounts>,
    queue: AnswerQueue<ConnectionId, Waiting>,
    max_answer_bytes: u64,
    /// The origin of the queue's times.
    started: Instant,
    next_retry: Instant,
    next_check: Instant,
}

impl AnswerGate {
    pub(crate) fn new(accounts: Arc<Accounts>, config: &Config) -> AnswerGate {
        let now = Instant::now();
        AnswerGate {
            accounts,
            queue: AnswerQueue::new(config),
            max_answer_bytes: config.max_answer_bytes,
            started: now,
            next_retry: now,
            next_check: now,
        }
    }

    /// Returns the request if it may begin. Otherwise it waits here, or is refused.
    pub(super) fn admit(
        &mut self,
        request: QueuedRequest,
        thread: ThreadIndex,
        member: &Member,
        outbox: &mut Outbox,
    ) -> Option<QueuedRequest> {
        // One that holds memory has waited here already.
        let Some(call) = request.call.as_ref().filter(|call| !call.is_holding()) else {
            return Some(request);
        };
        let max_bytes = match request.scan_sender {
            Some(_) => MAX_WHOLE_READ_BYTES,
            None => self.max_answer_bytes,
        };
        let bytes = expected_answer_bytes(&request.request, member.store(), max_bytes);
        if bytes < MIN_COUNTED_BYTES {
            return Some(request);
        }
        let client = call.connection();
        let now = self.time(Instant::now());
        let turn =
            self.queue.admit(&mut self.accounts.budget(), client, bytes, (request, thread), now);
        take_turn(turn?, outbox).map(|(request, _)| request)
    }

    fn time(&self, now: Instant) -> Time {
        Time(nanos(now.saturating_duration_since(self.started)))
    }

    /// When [`AnswerGate::release`] has to be called at the latest.
    pub(super) fn deadline(&self) -> Option<Instant> {
        (self.queue.waiting() > 0).then_some(self.next_retry)
    }

    /// Checks the clients' pace, and returns the requests that may begin now.
    pub(super) fn release(&mut self, now: Instant, outbox: &mut Outbox) -> Vec<Waiting> {
        if now >= self.next_check {
            self.next_check = now + Duration::from_nanos(CHECK_INTERVAL_NS);
            self.accounts.check_readers(self.queue.waiting() > 0);
        }
        if self.deadline().is_none_or(|deadline| now < deadline) {
            return Vec::new();
        }
        self.next_retry = now + RETRY_INTERVAL;
        self.queue.drop_abandoned(|(request, _)| request.answer.is_closed());
        let now = self.time(now);
        let turns = self.queue.release(&mut self.accounts.budget(), now);
        let released = turns.into_iter().filter_map(|turn| take_turn(turn, outbox)).collect();
        outbox.send();
        released
    }

    /// Replaces a call's reservation by the size of its answer, or the answer by an error.
    pub(super) fn charge(
        &self,
        call: &CallAccount,
        is_write: bool,
        answer: Result<Response, Error>,
    ) -> Result<Response, Error> {
        let reserved = call.hold(Holding::Reserved, 0);
        let bytes = answer.as_ref().map_or(0, |answer| answer_bytes(&answer.body));
        if bytes < MIN_COUNTED_BYTES {
            return answer;
        }
        if !self.accounts.budget().keeps(call.connection(), reserved, bytes) {
            return Err(dropped_answer(is_write));
        }
        call.hold(Holding::Unread, bytes);
        answer
    }
}

/// Returns the request if it begins.
fn take_turn(turn: Turn<Waiting>, outbox: &mut Outbox) -> Option<Waiting> {
    match turn {
        Turn::Begin { request: (request, thread), reserved } => {
            request.call.as_ref().expect("only a call's request waits").adopt_reservation(reserved);
            Some((request, thread))
        }
        Turn::Refuse((request, thread)) => {
            outbox.add(thread, Delivery::Answer(request.answer, Err(Error::TooManyRequests)));
            None
        }
    }
}

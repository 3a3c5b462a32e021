//! Holds requests back until the [budget](quorate_member::budgets::AnswerBudget) has memory for
//! their answers, and charges the answers to their clients.

use std::sync::Arc;
use std::time::Duration;

use quorate_member::budgets::{CHECK_INTERVAL_NS, Holding, answer_bytes, expected_answer_bytes};
use quorate_member::{Config, Error, Member, Response};
use tokio::time::Instant;

use crate::member_channel::{
    Accounts, CallAccount, Delivery, MIN_COUNTED_BYTES, Outbox, QueuedRequest, ThreadIndex,
};

/// How often waiting requests try again. Memory is freed on other threads, far more often.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);
/// A larger read is streamed to a caller that can take it, within the budget of lists.
const MAX_WHOLE_READ_BYTES: u64 = 64 << 10;

#[derive(Debug)]
pub(crate) struct AnswerGate {
    accounts: Arc<Accounts>,
    waiting: Vec<Waiting>,
    max_waiting: usize,
    max_answer_bytes: u64,
    /// Less than a request's timeout, so that its client learns that it has had no effect.
    max_wait: Duration,
    next_retry: Instant,
    next_check: Instant,
}

#[derive(Debug)]
struct Waiting {
    request: QueuedRequest,
    thread: ThreadIndex,
    call: CallAccount,
    bytes: u64,
    deadline: Instant,
}

impl AnswerGate {
    pub(crate) fn new(accounts: Arc<Accounts>, config: &Config) -> AnswerGate {
        AnswerGate {
            accounts,
            waiting: Vec::new(),
            max_waiting: config.max_waiting_requests,
            max_answer_bytes: config.max_answer_bytes,
            max_wait: Duration::from_nanos(config.request_timeout_ns / 3 * 2),
            next_retry: Instant::now(),
            next_check: Instant::now(),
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
        if bytes < MIN_COUNTED_BYTES || self.reserve(call, bytes, self.waiting.is_empty()) {
            return Some(request);
        }
        let deadline = Instant::now() + self.max_wait;
        let waiting = Waiting { call: call.clone(), request, thread, bytes, deadline };
        if self.waiting.len() < self.max_waiting {
            self.waiting.push(waiting);
        } else {
            waiting.refuse(outbox);
        }
        None
    }

    fn reserve(&self, call: &CallAccount, bytes: u64, is_next: bool) -> bool {
        let is_admitted = self.accounts.budget().admits(call.connection(), bytes, is_next);
        if is_admitted {
            call.hold(Holding::Reserved, bytes);
        }
        is_admitted
    }

    /// When [`AnswerGate::release`] has to be called at the latest.
    pub(super) fn deadline(&self) -> Option<Instant> {
        (!self.waiting.is_empty()).then_some(self.next_retry)
    }

    /// Checks the clients' pace, and returns the requests that may begin now.
    pub(super) fn release(
        &mut self,
        now: Instant,
        outbox: &mut Outbox,
    ) -> Vec<(QueuedRequest, ThreadIndex)> {
        if now >= self.next_check {
            self.next_check = now + Duration::from_nanos(CHECK_INTERVAL_NS);
            self.accounts.check_readers(!self.waiting.is_empty());
        }
        if self.deadline().is_none_or(|deadline| now < deadline) {
            return Vec::new();
        }
        self.next_retry = now + RETRY_INTERVAL;
        self.waiting.retain(|waiting| !waiting.request.answer.is_closed());
        let budget = self.accounts.budget();
        self.waiting.sort_by_cached_key(|it| budget.rank(it.call.connection(), it.bytes));
        drop(budget);
        let mut released = Vec::new();
        for waiting in std::mem::take(&mut self.waiting) {
            if now >= waiting.deadline {
                waiting.refuse(outbox);
            } else if self.reserve(&waiting.call, waiting.bytes, self.waiting.is_empty()) {
                released.push((waiting.request, waiting.thread));
            } else {
                self.waiting.push(waiting);
            }
        }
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
            return Err(match is_write {
                true => Error::AnswerTooLarge { took_effect: true },
                false => Error::TooManyRequests,
            });
        }
        call.hold(Holding::Unread, bytes);
        answer
    }
}

impl Waiting {
    fn refuse(self, outbox: &mut Outbox) {
        outbox.add(self.thread, Delivery::Answer(self.request.answer, Err(Error::TooManyRequests)));
    }
}

//! The requests that wait until the [`AnswerBudget`] has memory for their answers.

use super::unread_answers::{AnswerBudget, Holding};
use crate::config::Config;
use crate::time::Time;

/// Waiting requests `T` of clients `C`.
#[derive(Debug)]
pub struct AnswerQueue<C, T> {
    waiting: Vec<Waiting<C, T>>,
    max_waiting: usize,
    /// Less than a request's timeout, so that its client learns that it has had no effect.
    max_wait_ns: u64,
}

#[derive(Debug)]
struct Waiting<C, T> {
    client: C,
    bytes: u64,
    request: T,
    deadline: Time,
}

/// What becomes of a request that no longer waits.
#[derive(Debug)]
pub enum Turn<T> {
    /// It goes to the member.
    Begin {
        /// The request.
        request: T,
        /// What its client now [holds](Holding::Reserved) for the answer.
        reserved: u64,
    },
    /// It fails with [`Error::TooManyRequests`](crate::Error::TooManyRequests).
    Refuse(T),
}

impl<C: Copy + Ord, T> AnswerQueue<C, T> {
    /// The empty queue of a member.
    #[must_use]
    pub fn new(config: &Config) -> AnswerQueue<C, T> {
        AnswerQueue {
            waiting: Vec::new(),
            max_waiting: config.max_waiting_requests,
            max_wait_ns: config.request_timeout_ns / 3 * 2,
        }
    }

    /// Takes a new request, whose answer is [expected](super::expected_answer_bytes) to have so many
    /// bytes. `None`: it waits.
    pub fn admit(
        &mut self,
        budget: &mut AnswerBudget<C>,
        client: C,
        bytes: u64,
        request: T,
        now: Time,
    ) -> Option<Turn<T>> {
        let deadline = now.after(self.max_wait_ns);
        self.begin_or_wait(budget, Waiting { client, bytes, request, deadline })
    }

    /// Drops the requests whose clients have left.
    pub fn drop_abandoned(&mut self, is_abandoned: impl Fn(&T) -> bool) {
        self.waiting.retain(|waiting| !is_abandoned(&waiting.request));
    }

    /// Takes the requests that fit now, or have waited for too long.
    pub fn release(&mut self, budget: &mut AnswerBudget<C>, now: Time) -> Vec<Turn<T>> {
        let mut all = std::mem::take(&mut self.waiting);
        all.sort_by_cached_key(|waiting| budget.rank(waiting.client, waiting.bytes));
        let turn = |waiting: Waiting<C, T>| match waiting.deadline <= now {
            true => Some(Turn::Refuse(waiting.request)),
            false => self.begin_or_wait(budget, waiting),
        };
        all.into_iter().filter_map(turn).collect()
    }

    /// How many requests wait.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    fn begin_or_wait(
        &mut self,
        budget: &mut AnswerBudget<C>,
        next: Waiting<C, T>,
    ) -> Option<Turn<T>> {
        if budget.admits(next.client, next.bytes, self.waiting.is_empty()) {
            budget.resize(next.client, Holding::Reserved, 0, next.bytes);
            return Some(Turn::Begin { request: next.request, reserved: next.bytes });
        }
        if self.waiting.len() >= self.max_waiting {
            return Some(Turn::Refuse(next.request));
        }
        self.waiting.push(next);
        None
    }
}

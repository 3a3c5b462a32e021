//! The calls that wait at one member, counted from outside, and its questions to the leader.
//!
//! Each answer, each refusal and each question needs a cause, and comes in the step that has it.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_member::{
    Error, Input, LeaseMessage, Output, PeerMessage, Request, RequestToken, Timer,
};
use quorate_oracle::etcd_model::{Outcome, Part, Route, any_part};
use quorate_raft::{Body, Message};

use super::answers::Call;
use super::long_work::{self, ONE_KEY_WORK};
use super::step::Step;

#[derive(Default)]
pub(super) struct Calls {
    pub(super) open: BTreeMap<RequestToken, Call>,
    /// The writes that were not refused and have no entry yet. They outlast a restart.
    pub(super) unlogged: Vec<Request>,
    /// At most this many lease queries of peers wait here.
    pub(super) peer_queries: usize,
    /// The questions that certainly wait for the leader's answer, and when each was last sent.
    unanswered: BTreeMap<Question, u64>,
    /// Whether the member has wanted a read index while it knew no leader.
    awaits_leader: bool,
    last_ticket: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Question {
    ReadIndex,
    Lease(u64),
}

impl Calls {
    pub(super) fn restart(&mut self) {
        *self = Calls { unlogged: std::mem::take(&mut self.unlogged), ..Calls::default() };
    }

    pub(super) fn check(&mut self, step: &Step<'_>) -> Checked {
        if let Some(Input::Request { token, credential, request }) = step.input {
            self.check_arrival(*token, Call::new(request, credential.as_ref(), step), step)?;
        }
        if step.has_restored() {
            self.open.values_mut().for_each(|call| call.may_be_skipped = true);
        }
        self.check_counters(step)?;
        self.check_new_leader(step)?;
        self.check_questions(step)?;
        self.check_forwarding(step)?;
        long_work::check(&self.open, step)?;
        for output in step.outputs {
            if let Output::Reply { token, result } = output
                && let Some(call) = self.open.remove(token)
            {
                self.check_answer(&call, &result.clone().map(|it| it.body), step)?;
            }
        }
        for (token, _) in step.member.scans() {
            self.open.get_mut(&token).expect("a scan has a client").was_scan = true;
        }
        self.check_queue(step)?;
        self.open.values().try_for_each(|call| check_wait(call, step))
    }

    /// Removes a write from `unlogged`. False if there is none.
    pub(super) fn take_unlogged(&mut self, request: &Request) -> bool {
        let position = self.unlogged.iter().position(|sent| sent == request);
        position.map(|position| self.unlogged.swap_remove(position)).is_some()
    }

    fn check_arrival(&mut self, token: RequestToken, call: Call, step: &Step<'_>) -> Checked {
        let answer = step.outputs.iter().find_map(|output| match output {
            Output::Reply { token: to, result } if *to == token => Some(result),
            _ => None,
        });
        if matches!(&call.request, Request::Txn(txn) if txn.success.len() > step.config.max_txn_operations)
        {
            let refusal = Err(quorate_mvcc::Error::TooManyOperations.into());
            return step.require(answer == Some(&refusal), "long-txn", || {
                "takes too many operations".to_owned()
            });
        }
        // `check_queue` has compared this length with the drill's own count.
        if step.before.waiting >= step.config.max_waiting_requests {
            return step.require(
                answer == Some(&Err(Error::TooManyRequests)),
                "queue-overfull",
                || format!("takes a request while {} wait", step.before.waiting),
            );
        }
        let is_refused = answer.is_some_and(Result::is_err);
        step.require(is_refused || !call.must_be_refused(step), "not-refused", || {
            format!("has to refuse at once: {call:?}")
        })?;
        step.require(answer.is_some() || self.has_gone_on(&call, step), "not-begun", || {
            format!("neither answers nor asks its leader at once: {call:?}")
        })?;
        if call.route == Route::Log {
            self.unlogged.push(call.request.clone());
        }
        self.open.insert(token, call);
        Ok(())
    }

    /// Whether the member has done all that it can for a new call that it has not answered.
    fn has_gone_on(&self, call: &Call, step: &Step<'_>) -> bool {
        let mut questions = step.sent().filter_map(question_in);
        match call.route {
            _ if call.needs_read_index => {
                !step.follows()
                    || self.may_need_read_index(step)
                    || questions.any(|it| it == Question::ReadIndex)
            }
            Route::Lessor => {
                !step.follows()
                    || call.waits_for_long_write(step)
                    || questions.any(|it| it != Question::ReadIndex)
            }
            Route::Serializable => {
                let is_list =
                    |part: Part<'_>| matches!(part, Part::Range(it) if !it.range_end.is_empty());
                let reads = |other: &Call| other.route != Route::Log && !other.was_scan;
                step.has_rot
                    || step.step_limit < ONE_KEY_WORK
                    || any_part(&call.request, is_list)
                    || self.open.values().any(reads)
            }
            _ => true,
        }
    }

    fn may_need_read_index(&self, step: &Step<'_>) -> bool {
        // A lease query is queued anew when the leader changes.
        let is_requeued = |call: &Call| call.route == Route::Lessor && call.has_met_election;
        !step.before.is_caught_up
            || self.peer_queries > 0
            || self.open.values().any(|call| call.needs_read_index || is_requeued(call))
    }

    /// A read that has waited for a leader does not wait for the interval of retries as well.
    fn check_new_leader(&mut self, step: &Step<'_>) -> Checked {
        let leadership = step.after.leadership;
        self.awaits_leader &= self.peer_queries == 0
            && !step.times_out()
            && step.received().and_then(answer_in).is_none();
        if leadership.leader.is_none() {
            self.awaits_leader |=
                step.after.activity.slow_read_indexes > step.before.activity.slow_read_indexes;
            return Ok(());
        }
        let is_due =
            std::mem::take(&mut self.awaits_leader) && leadership.is_durable && !leadership.leads;
        let asks = || step.sent().filter_map(question_in).any(|it| it == Question::ReadIndex);
        step.require(!is_due || asks(), "leader-not-asked", || {
            "does not ask its new leader for a read index at once".to_owned()
        })
    }

    /// A follower repeats a question at the first housekeeping after the interval of retries.
    fn check_questions(&mut self, step: &Step<'_>) -> Checked {
        if !step.follows() {
            self.open.values_mut().for_each(|call| call.has_met_election = true);
            self.unanswered.clear();
            return Ok(());
        }
        if self.peer_queries > 0 || step.times_out() {
            self.unanswered.clear();
        }
        if let Some(answered) = step.received().and_then(answer_in) {
            self.unanswered.remove(&answered);
        }
        let is_due = |sent: u64| step.now >= sent + step.config.read_retry_ns;
        // A message of Raft that a batch releases is from an earlier step.
        let is_new = |it: &Question| {
            *it != Question::ReadIndex || !matches!(step.input, Some(Input::Disk { .. }))
        };
        for question in step.sent().filter_map(question_in).filter(is_new) {
            let is_needed = question != Question::ReadIndex || self.may_need_read_index(step);
            step.require(is_needed, "needless-read-index", || {
                "asks for a read index that no request needs".to_owned()
            })?;
            let earlier = self.unanswered.insert(question, step.now);
            step.require(earlier.is_none_or(is_due), "early-retry", || {
                format!("repeats {question:?} too early")
            })?;
        }
        let is_late =
            step.began_with(Timer::Housekeeping) && self.unanswered.values().copied().any(is_due);
        step.require(!is_late, "late-retry", || {
            format!("does not repeat one of {:?}", self.unanswered)
        })
    }

    /// The metrics count the reads that time out, and the read indexes that are asked for again.
    fn check_counters(&self, step: &Step<'_>) -> Checked {
        if !step.began_with(Timer::Housekeeping) {
            return Ok(());
        }
        let overdue = self.open.values().filter(|call| call.deadline <= step.now);
        let reads = overdue
            .clone()
            .filter(|call| matches!(call.route, Route::Linearizable | Route::Serializable));
        let may_be_reads =
            overdue.clone().filter(|call| call.route != Route::Log || call.needs_read_index);
        let asks = step.sent().filter_map(question_in).any(|it| it == Question::ReadIndex);
        let repeats = asks
            && step.follows()
            && self.unanswered.contains_key(&Question::ReadIndex)
            && self.peer_queries + overdue.count() == 0;
        let failed =
            step.after.activity.failed_reads.wrapping_sub(step.before.activity.failed_reads);
        let slow = step
            .after
            .activity
            .slow_read_indexes
            .wrapping_sub(step.before.activity.slow_read_indexes);
        let is_right = (reads.count()..=may_be_reads.count()).contains(&(failed as usize))
            && (u64::from(repeats)..=u64::from(asks || !step.follows())).contains(&slow);
        step.require(is_right, "read-counters", || {
            format!("counts {failed} failed reads and {slow} slow read indexes")
        })
    }

    fn check_forwarding(&mut self, step: &Step<'_>) -> Checked {
        let is_overloaded = step.before.unwritten_bytes >= step.config.max_unwritten_bytes;
        for message in step.sent() {
            match message {
                PeerMessage::Propose { ticket, .. } => {
                    let last = std::mem::replace(&mut self.last_ticket, ticket.number);
                    step.require(last < ticket.number, "ticket-goes-back", || {
                        format!("sends {ticket:?} after {last}")
                    })?;
                }
                PeerMessage::Refuse { error, .. } => {
                    let has_cause = *error == Error::TooManyRequests && is_overloaded
                        || *error == Error::NoLeader && step.before.leadership.hands_over;
                    step.require(has_cause, "refuses-peer", || {
                        format!("has no cause to tell a peer '{error}'")
                    })?;
                }
                _ => {}
            }
        }
        let Some(PeerMessage::Propose { payload, .. }) = step.received() else { return Ok(()) };
        let appended = step.member.entry(step.before.last_index.next());
        let is_taken = appended.is_some_and(|entry| entry.payload == payload);
        if payload.is_empty() {
            let is_needless = is_taken && step.before.commit < step.before.last_index;
            return step.require(!is_needless, "needless-entry", || {
                "adds an empty entry behind an uncommitted one".to_owned()
            });
        }
        step.require(!(is_taken && is_overloaded), "backlog-overfull", || {
            "takes a forwarded write while too much waits for its disk".to_owned()
        })
    }

    fn check_answer(&mut self, call: &Call, answer: &Outcome, step: &Step<'_>) -> Checked {
        if call.route == Route::Log && call.is_answered_by_entry(answer, step) {
            return Ok(());
        }
        let is_right = answer.as_ref().is_err_and(|refusal| call.has_cause(*refusal, step))
            || call.is_answered_by_state(answer, step);
        let is_dropped = call.route == Route::Log && *answer != Err(Error::TimedOut);
        step.require(
            is_right && (!is_dropped || self.take_unlogged(&call.request)),
            "wrong-answer",
            || format!("answers {:.600} to {call:?}", format!("{answer:?}")),
        )?;
        long_work::check_answer(call, answer, step)
    }

    fn check_queue(&mut self, step: &Step<'_>) -> Checked {
        if step.before.leadership.leads
            && matches!(step.received().and_then(question_in), Some(Question::Lease(_)))
        {
            self.peer_queries += 1;
        }
        self.peer_queries -=
            step.sent().filter_map(answer_in).filter(|it| *it != Question::ReadIndex).count();
        // After a start, one read is the member's own.
        let own = self.open.len() + usize::from(!step.after.is_caught_up);
        let max = own + self.peer_queries.min(step.config.max_waiting_requests);
        step.require((own..=max).contains(&step.after.waiting), "queue-length", || {
            format!("has {} requests queued, and not {own} to {max}", step.after.waiting)
        })
    }
}

/// Judges a call that still waits after a step.
fn check_wait(call: &Call, step: &Step<'_>) -> Checked {
    let is_overdue = step.began_with(Timer::Housekeeping) && call.deadline <= step.now;
    step.require(!is_overdue, "late-timeout", || format!("does not time out {call:?}"))?;
    let could_answer = match call.request {
        _ if call.needs_read_index && !call.was_scan => false,
        Request::TransferLeadership(to) => step.after.leadership.leader == Some(to),
        _ => {
            (call.route == Route::Serializable || call.was_scan)
                && !step.member.has_pending_work()
                && !step.has_rot
        }
    };
    step.require(!could_answer, "idle-with-call", || {
        format!("is idle, though it could answer {call:?}")
    })
}

fn question_in(message: &PeerMessage) -> Option<Question> {
    match message {
        PeerMessage::Raft { message: Message { body: Body::ReadIndex { .. }, .. }, .. } => {
            Some(Question::ReadIndex)
        }
        PeerMessage::Lease { question, message: LeaseMessage::Ask { .. }, .. } => {
            Some(Question::Lease(*question))
        }
        _ => None,
    }
}

fn answer_in(message: &PeerMessage) -> Option<Question> {
    match message {
        PeerMessage::Raft {
            message: Message { body: Body::ReadIndexReply { .. }, .. }, ..
        } => Some(Question::ReadIndex),
        PeerMessage::Lease { question, message: LeaseMessage::Tell { .. }, .. } => {
            Some(Question::Lease(*question))
        }
        _ => None,
    }
}

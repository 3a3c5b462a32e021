//! The calls that wait at one member, counted from outside. Each answer and each refusal needs a
//! cause, no call outlasts its timeout, and the queues and the retries stay within their limits.

use std::collections::BTreeMap;

use quorate_drill_kit::Checked;
use quorate_member::{
    Error, Input, LeaseMessage, LeaseRequest, PeerMessage, Request, RequestToken, ResponseBody,
};
use quorate_mvcc::LeaseRevokeRequest;
use quorate_oracle::etcd_model::{Outcome, Route};
use quorate_raft::{Body, Message};

use super::answers::{Call, Size};
use super::facts::ClientDrillStep;
use crate::harness::{SECOND, describe};

/// A call needs at most a read index and a lease query for each attempt. This allows twice as many.
const QUESTIONS_PER_ATTEMPT: usize = 4;

#[derive(Default)]
pub(super) struct Calls {
    pub(super) open: BTreeMap<RequestToken, Call>,
    /// The writes that were not refused and have no entry yet.
    unlogged: Vec<Request>,
    /// The expiries that confirmed renewals rule out, and until when.
    pub(super) promises: Vec<(LeaseRevokeRequest, u64)>,
    /// How many questions the member may send its leader until `retries_at`.
    questions_left: usize,
    retries_at: u64,
}

impl Calls {
    pub(super) fn check(&mut self, step: &ClientDrillStep<'_>) -> Checked {
        if let Some(Input::Request { token, credential, request }) = step.input {
            let call = Call::new(request, credential.as_ref(), step);
            let is_refused = step.replies().any(|(to, result)| to == token && result.is_err());
            step.require(is_refused || !call.exceeds_limit(step), "not-refused", || {
                format!("takes a request beyond its limits\n{call}")
            })?;
            self.unlogged.extend((call.route == Route::Log).then(|| request.clone()));
            self.open.insert(*token, call);
            self.questions_left += QUESTIONS_PER_ATTEMPT;
        }
        if step.has_restored() {
            self.open.values_mut().for_each(|call| call.may_be_skipped = true);
        }
        if step.after.is_caught_up && !step.before.is_caught_up {
            self.open.values_mut().for_each(|call| call.note_caught_up(step));
        }
        self.check_questions(step)?;
        self.check_failed_reads(step)?;
        check_forwarding(step)?;
        for (token, result) in step.replies() {
            let call = self.open.remove(token).expect("a member answers each request only once");
            self.check_answer(&call, &result.clone().map(|it| it.body), step)?;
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

    /// What waits may make a new attempt in each interval of retries, and with each new leader.
    fn check_questions(&mut self, step: &ClientDrillStep<'_>) -> Checked {
        let has_new_leader = step.changes_leadership();
        if step.now >= self.retries_at || has_new_leader {
            self.retries_at = step.now + step.config.read_retry_ns;
            self.questions_left = QUESTIONS_PER_ATTEMPT * (step.before.waiting + 1);
        }
        // The questions that a batch releases are those of earlier steps.
        if matches!(step.input, Some(Input::Disk { .. })) {
            return Ok(());
        }
        let left = self
            .questions_left
            .checked_sub(step.record.sent().filter(|it| is_question(it)).count());
        self.questions_left = left.unwrap_or(0);
        step.require(left.is_some(), "too-many-retries", || {
            "asks its leader far more often than its requests need".to_owned()
        })
    }

    fn check_failed_reads(&self, step: &ClientDrillStep<'_>) -> Checked {
        let timeouts = step.replies().filter(|(_, it)| matches!(it, Err(Error::TimedOut)));
        let calls = timeouts.map(|(token, _)| &self.open[token]);
        let min = calls
            .clone()
            .filter(|it| matches!(it.route, Route::Linearizable | Route::Serializable));
        let max = calls.filter(|it| it.route != Route::Log || it.needs_read_index);
        let counted = step.after.activity.failed_reads - step.before.activity.failed_reads;
        step.require(
            (min.count()..=max.count()).contains(&(counted as usize)),
            "read-counters",
            || format!("wrongly counts {counted} failed reads"),
        )
    }

    fn check_answer(
        &mut self,
        call: &Call,
        answer: &Outcome,
        step: &ClientDrillStep<'_>,
    ) -> Checked {
        if call.route == Route::Log && call.is_answered_by_entry(answer, step) {
            return Ok(());
        }
        let is_right = answer.as_ref().is_err_and(|refusal| call.has_cause(*refusal, step))
            || call.is_answered_by_state(answer, step);
        let is_dropped = call.route == Route::Log && *answer != Err(Error::TimedOut);
        step.require(
            is_right && (!is_dropped || self.take_unlogged(&call.request)),
            "wrong-answer",
            || format!("gives a wrong answer\nto {call}\nit says {answer:?}"),
        )?;
        if let (&Request::Lease(LeaseRequest::KeepAlive(id)), Ok(_)) = (&call.request, answer)
            && let Some(lease) = step.member.store().leases().get(id)
        {
            let expiry = LeaseRevokeRequest { id, grant: Some(lease.grant) };
            self.promises.push((expiry, call.arrived_at + lease.ttl.0 * SECOND));
        }
        let is_counted = step.after.activity.ranges > step.before.activity.ranges;
        step.require(
            is_counted || !matches!(answer, Ok(ResponseBody::Range(_))),
            "read-counters",
            || format!("does not count {}", describe(&call.request)),
        )?;
        // A step may overrun its limit, since it knows the size of a read only roughly.
        let is_short = call.was_scan || Size::of(answer).min <= 2 * step.facts.step_limit;
        step.require(is_short, "read-at-once", || format!("reads too much in one step\nfor {call}"))
    }

    /// The queries of peers may take as much room as the calls, and one read is the member's own.
    fn check_queue(&self, step: &ClientDrillStep<'_>) -> Checked {
        let calls = self.open.len();
        let limit = step.config.max_waiting_requests;
        let queued = step.after.waiting;
        step.require(
            calls <= limit && (calls..=calls + limit + 1).contains(&queued),
            "queue-length",
            || format!("has {queued} requests queued for {calls} calls, with a limit of {limit}"),
        )
    }
}

/// A leader takes a peer's write if it has room, and only then.
fn check_forwarding(step: &ClientDrillStep<'_>) -> Checked {
    let Some(PeerMessage::Propose { payload, .. }) = step.received() else { return Ok(()) };
    let is_overloaded = step.before.unwritten_bytes >= step.config.max_unwritten_bytes;
    for message in step.record.sent() {
        let PeerMessage::Refuse { error, .. } = message else { continue };
        let has_cause = *error == Error::TooManyRequests && is_overloaded
            || *error == Error::NoLeader && (step.before.transfer.is_some() || !step.before.leads);
        step.require(has_cause, "refuses-peer", || {
            format!("has no cause to tell a peer '{error}'")
        })?;
    }
    let appended = step.member.entry(step.before.last.next());
    let is_taken = !payload.is_empty() && appended.is_some_and(|entry| entry.payload == payload);
    step.require(!(is_taken && is_overloaded), "backlog-overfull", || {
        "takes a forwarded write while too much waits for its disk".to_owned()
    })
}

/// Judges a call that still waits after a step.
fn check_wait(call: &Call, step: &ClientDrillStep<'_>) -> Checked {
    let is_overdue = step.is_well_past(call.arrived_at, step.config.request_timeout_ns);
    step.require(!is_overdue, "late-timeout", || format!("does not time out a request\n{call}"))?;
    let could_answer = match call.request {
        _ if call.needs_read_index && !call.was_scan => false,
        Request::TransferLeadership(to) => step.after.leader == Some(to),
        _ => {
            (call.route == Route::Serializable || call.was_scan)
                && !step.member.has_pending_work()
                && !step.facts.has_rot
        }
    };
    step.require(!could_answer, "idle-with-call", || {
        format!("is idle, though it could answer a request\n{call}")
    })
}

fn is_question(message: &PeerMessage) -> bool {
    matches!(
        message,
        PeerMessage::Raft { message: Message { body: Body::ReadIndex { .. }, .. }, .. }
            | PeerMessage::Lease { message: LeaseMessage::Ask { .. }, .. }
    )
}

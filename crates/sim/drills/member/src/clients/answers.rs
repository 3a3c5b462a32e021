//! One call of a client: which answers are right, and which refusals have a cause.

use std::fmt;

use quorate_member::{Error, LeaseResponse, PeerMessage, Request, ResponseBody};
use quorate_mvcc::{Error as StoreError, KeyValue, ResponseOp};
use quorate_oracle::etcd_model::{Kind, Outcome, Route};
use quorate_raft::{LogIndex, Term};

use super::facts::{ClientDrillStep, is_issued_after};
use crate::harness::Logged;
use crate::harness::{describe, sender};

/// Several times what a key takes in an answer's memory besides its name and value.
const MAX_KEY_OVERHEAD: u64 = 1_024;

pub(super) struct Call {
    pub(super) request: Request,
    pub(super) credential: Option<String>,
    pub(super) route: Route,
    pub(super) arrived_at: u64,
    /// The member's last applied entry when the call arrived.
    applied: LogIndex,
    /// The last entry that any member had applied then.
    committed: LogIndex,
    /// Whether the member needs a read index before it can go on.
    pub(super) needs_read_index: bool,
    /// Whether the read index with which the member catches up is enough, although it is older.
    is_held: bool,
    /// The term in which the network last lost a forwarded write of this member, or its refusal.
    pub(super) lost_in: Option<Term>,
    /// Whether a snapshot may hide that the write has taken effect.
    pub(super) may_be_skipped: bool,
    pub(super) was_scan: bool,
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sender = sender(self.credential.as_deref());
        write!(
            f,
            "{}{sender}, which came at {} ms",
            describe(&self.request),
            self.arrived_at / 1_000_000
        )
    }
}

impl Call {
    pub(super) fn new(
        request: &Request,
        credential: Option<&String>,
        step: &ClientDrillStep<'_>,
    ) -> Call {
        let logs_in = matches!(Kind::of(request), Kind::Password | Kind::Authenticate);
        let credential = credential.filter(|_| !logs_in).cloned();
        let applied = step.before.applied;
        let has_auth = step.facts.log.has_auth(applied);
        let is_token_new = is_issued_after(credential.as_deref(), applied);
        let route = Route::of(request);
        Call {
            needs_read_index: match route {
                Route::Linearizable => true,
                Route::Serializable => !step.before.is_caught_up || has_auth && is_token_new,
                Route::Log | Route::Consensus => is_token_new || !step.before.is_caught_up,
                Route::Lessor => Kind::of(request) == Kind::LeaseKeepAlive,
            },
            is_held: matches!(route, Route::Log | Route::Consensus)
                && !is_token_new
                && !step.before.is_caught_up,
            request: request.clone(),
            credential,
            route,
            arrived_at: step.now,
            applied,
            committed: step.facts.log.model.last_index(),
            lost_in: None,
            may_be_skipped: false,
            was_scan: false,
        }
    }

    /// A held call goes on with the state in which the member has caught up, as at any follower.
    pub(super) fn note_caught_up(&mut self, step: &ClientDrillStep<'_>) {
        if self.is_held {
            self.committed = self.committed.min(step.before.applied);
        }
    }

    /// Whether the configuration, or the user's rights, forbid the member to begin the call.
    pub(super) fn exceeds_limit(&self, step: &ClientDrillStep<'_>) -> bool {
        match self.route {
            _ if self.has_too_many_operations(step) => true,
            _ if self.needs_read_index => false,
            Route::Consensus => self.admit(self.applied, step).is_err(),
            Route::Log => {
                step.before.unwritten_bytes >= step.config.max_unwritten_bytes
                    || self.deleted_size(self.applied, step).min > step.config.max_answer_bytes
            }
            _ => false,
        }
    }

    /// Whether the step has applied an entry with this request, this user and this answer.
    pub(super) fn is_answered_by_entry(
        &self,
        answer: &Outcome,
        step: &ClientDrillStep<'_>,
    ) -> bool {
        let has_sender = |entry: &Logged| {
            let identify = |at| step.facts.log.model.identify(at, self.credential.as_deref());
            Kind::of(&self.request) == Kind::Authenticate
                || step
                    .states_from(self.first_state())
                    .any(|at| identify(at).as_ref() == Ok(&entry.sender))
        };
        step.applied().iter().any(|entry| {
            entry.asked == Some(step.config.id)
                && entry.request == self.request
                && agrees(answer, &entry.outcome, true, step)
                && has_sender(entry)
        })
    }

    /// Whether an answer is right that comes without an entry.
    pub(super) fn is_answered_by_state(
        &self,
        answer: &Outcome,
        step: &ClientDrillStep<'_>,
    ) -> bool {
        // A follower may refuse a TTL query by its own state, and relays the leader's earlier view.
        let is_failed_query = self.route == Route::Lessor && answer.is_err();
        let first = match self.route {
            Route::Lessor if !is_failed_query => self.committed,
            _ => self.first_state(),
        };
        step.states_from(first).any(|at| {
            let admitted = self.admit(at, step);
            let is_refused = admitted.is_err_and(|refusal| *answer == Err(refusal));
            if self.route == Route::Log {
                let is_large = self.deleted_size(at, step).max > step.config.max_answer_bytes;
                let is_stranger =
                    step.facts.log.model.identify(at, self.credential.as_deref()).is_err();
                let is_permitted = !matches!(admitted, Err(Error::Auth(_)));
                return is_refused && (is_large || is_stranger)
                    || is_large
                        && is_permitted
                        && *answer == Err(Error::AnswerTooLarge { took_effect: false });
            }
            // A transfer is permitted when it begins, and has the revision at which it ends.
            let at = if self.route == Route::Consensus { step.after.applied } else { at };
            is_refused
                || (admitted.is_ok() || is_failed_query)
                    && agrees(answer, &step.facts.log.model.answer(at, &self.request), false, step)
        })
    }

    /// Whether the member's condition explains a refusal.
    pub(super) fn has_cause(&self, refusal: Error, step: &ClientDrillStep<'_>) -> bool {
        let is_relayed =
            matches!(step.received(), Some(PeerMessage::Refuse { error, .. }) if *error == refusal);
        let is_transfer = self.route == Route::Consensus;
        let is_due = step.now - self.arrived_at >= step.config.request_timeout_ns;
        let is_full = step.before.waiting >= step.config.max_waiting_requests;
        match (refusal, self.route) {
            (Error::TooManyRequests, _) if is_full => true,
            (Error::Store(StoreError::TooManyOperations), _) => self.has_too_many_operations(step),
            // No answer may ever come for such a write, so the member need not wait.
            (Error::TimedOut, Route::Log) if self.may_be_skipped => true,
            (Error::TimedOut, _) => is_due && (!is_transfer || self.needs_read_index),
            (Error::TransferTimedOut, _) => is_due && is_transfer,
            (_, Route::Linearizable | Route::Serializable) => false,
            (Error::NoLeader, Route::Lessor) => {
                step.after.leader.is_none() || step.after.transfer.is_some()
            }
            (Error::NoLeader, _) => {
                step.after.leader.is_none() || is_relayed && self.may_be_skipped
            }
            (Error::TooManyRequests, Route::Log) => {
                let unwritten = step.before.unwritten_bytes.max(step.after.unwritten_bytes);
                is_relayed || unwritten >= step.config.max_unwritten_bytes
            }
            _ => false,
        }
    }

    fn has_too_many_operations(&self, step: &ClientDrillStep<'_>) -> bool {
        matches!(&self.request, Request::Txn(it) if it.success.len() > step.config.max_txn_operations)
    }

    fn first_state(&self) -> LogIndex {
        if self.needs_read_index { self.committed } else { self.applied }
    }

    fn admit(&self, at: LogIndex, step: &ClientDrillStep<'_>) -> Result<(), Error> {
        step.facts.log.admit(at, self.credential.as_deref(), &self.request)
    }

    /// The size of a delete's answer, which a member can know before it proposes the delete.
    fn deleted_size(&self, at: LogIndex, step: &ClientDrillStep<'_>) -> Size {
        match &self.request {
            Request::DeleteRange(delete) if delete.prev_kv => {
                Size::of(&step.facts.log.model.answer(at, &self.request))
            }
            _ => Size::default(),
        }
    }
}

fn agrees(
    answer: &Outcome,
    expected: &Outcome,
    took_effect: bool,
    step: &ClientDrillStep<'_>,
) -> bool {
    let size = Size::of(expected);
    match answer {
        Err(Error::AnswerTooLarge { took_effect: said }) => {
            *said == took_effect && size.max > step.config.max_answer_bytes
        }
        // The model has no clock.
        &Ok(ResponseBody::Lease(LeaseResponse::TimeToLive {
            revision,
            id,
            granted,
            ref keys,
            remaining,
        })) => {
            let whole = LeaseResponse::TimeToLive {
                revision,
                id,
                granted,
                remaining: granted,
                keys: keys.clone(),
            };
            remaining <= granted && *expected == Ok(ResponseBody::Lease(whole))
        }
        _ => answer == expected && size.min <= step.config.max_answer_bytes,
    }
}

/// Bounds on the memory of an answer's keys, in bytes.
#[derive(Default)]
pub(super) struct Size {
    pub(super) min: u64,
    pub(super) max: u64,
}

impl Size {
    pub(super) fn of(outcome: &Outcome) -> Size {
        let mut size = Size::default();
        match outcome {
            Ok(ResponseBody::Range(range)) => size.add(&range.kvs),
            Ok(ResponseBody::DeleteRange(delete)) => size.add(&delete.prev_kvs),
            Ok(ResponseBody::Txn(txn)) => {
                for response in &txn.responses {
                    match response {
                        ResponseOp::Range(range) => size.add(&range.kvs),
                        ResponseOp::DeleteRange(delete) => size.add(&delete.prev_kvs),
                        // The drill nests no transaction, and its puts return nothing.
                        ResponseOp::Put(_) | ResponseOp::Txn(_) => {}
                    }
                }
            }
            _ => {}
        }
        size
    }

    fn add(&mut self, kvs: &[KeyValue]) {
        for bytes in kvs.iter().map(|kv| (kv.key.len() + kv.value.len()) as u64) {
            self.min += bytes;
            // The index rounds the size of a record up.
            self.max += 2 * bytes + MAX_KEY_OVERHEAD;
        }
    }
}

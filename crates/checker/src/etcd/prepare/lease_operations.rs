//! Reads from a single operation which leases it uses, and whether they were alive.

use std::collections::BTreeSet;
use std::rc::Rc;

use quorate_history::{Data, EtcdOp, EtcdResponse, LeaseId, Op, OpResult, OperationId};

use crate::operation_intervals::{Operation, Outcome};

const SECOND: u64 = 1_000_000_000;

/// The facts about one lease that the operations of a history show.
#[derive(Debug)]
pub(crate) struct LeaseLifetime<'a> {
    /// The number of grants that took effect or may have.
    pub(crate) grants: usize,
    /// The invocation time of the first grant.
    pub(crate) requested_at: u64,
    /// The completion time of the grant, by which the lease certainly existed.
    pub(crate) granted: u64,
    /// The granted TTL in seconds, if the answer has it.
    pub(crate) time: Option<i64>,
    /// The lease cannot have expired before this time.
    pub(crate) lives_until: u64,
    /// The lease cannot have ended at this revision or below.
    pub(crate) used_at: u64,
    /// The ranks of the keys that some write attaches to the lease.
    pub(crate) keys: Rc<Vec<u32>>,
    /// The earliest invocation and the earliest completion of a revocation.
    pub(crate) revoked: (u64, u64),
    /// The first operation on the lease.
    pub(crate) first: (OperationId, &'a EtcdOp),
    /// The lease ended before the current window.
    pub(crate) has_ended: bool,
}

/// The state of a lease, as the outcome of an operation shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaseStatus {
    Alive,
    Gone,
    Unknown,
}

impl LeaseLifetime<'_> {
    /// Records a success that needs the lease: it was alive after `time`, and at `revision`.
    pub(crate) fn mark_alive(&mut self, time: u64, revision: u64) {
        if self.grants <= 1 {
            self.lives_until = self.lives_until.max(time);
            self.used_at = self.used_at.max(revision);
        }
    }

    /// Whether the lease was certainly alive from an operation's invocation to its completion.
    pub(crate) fn lived_through(&self, operation: &Operation<'_>) -> bool {
        self.granted < operation.invoked
            && operation.completed < self.lives_until
            && operation.completed < self.revoked.0
    }
}

/// The lease that an operation grants, or may have granted, and for how many seconds.
pub(crate) fn granted(operation: &Operation<'_>) -> Option<(LeaseId, i64)> {
    let EtcdOp::LeaseGrant { id, ttl } = op_of(operation) else { return None };
    let (id, ttl) = match operation.outcome {
        Outcome::Failed(_) => return None,
        Outcome::Unknown => (*id, *ttl),
        Outcome::Ok(result) => match response_of(result) {
            EtcdResponse::Lease(answer) => (answer.id.unwrap_or(*id), answer.ttl.unwrap_or(*ttl)),
            _ => (*id, *ttl),
        },
    };
    // With id 0 the server chose one, and an unanswered client never learned it.
    (id != LeaseId(0)).then_some((id, ttl))
}

pub(crate) fn end_of(from: u64, ttl: i64) -> u64 {
    from.saturating_add(u64::try_from(ttl).unwrap_or(0).saturating_mul(SECOND))
}

pub(crate) fn op_of<'a>(operation: &Operation<'a>) -> &'a EtcdOp {
    match operation.op {
        Op::Etcd(op) => op,
        _ => unreachable!("a history holds operations of its model only"),
    }
}

pub(crate) fn response_of(result: &OpResult) -> &EtcdResponse {
    match result {
        OpResult::Etcd(result) => &result.response,
        _ => unreachable!("a history holds results of its model only"),
    }
}

pub(crate) fn answered_ttl(operation: &Operation<'_>) -> Option<i64> {
    match operation.outcome {
        Outcome::Ok(result) => match response_of(result) {
            EtcdResponse::Lease(answer) => answer.ttl,
            _ => None,
        },
        _ => None,
    }
}

/// The revision at which an answer shows its lease alive; 0 for none. For `LeaseTimeToLive`, etcd
/// reads the revision after it has queried the leader, when the lease may have ended.
pub(crate) fn revision_in_use(operation: &Operation<'_>) -> u64 {
    let is_late = matches!(op_of(operation), EtcdOp::LeaseTimeToLive { .. });
    operation.revision().filter(|_| !is_late).unwrap_or(0)
}

/// Calls `each` with every lease that a write may attach a key to.
pub(crate) fn attachments<'a>(op: &'a EtcdOp, each: &mut impl FnMut(LeaseId, &'a Data)) {
    match op {
        EtcdOp::Put(put) => {
            if let Some(lease) = put.lease.filter(|lease| *lease != LeaseId(0)) {
                each(lease, &put.key);
            }
        }
        EtcdOp::Txn(txn) => {
            for op in txn.then.iter().chain(&txn.or_else) {
                attachments(op, each);
            }
        }
        _ => {}
    }
}

pub(crate) fn uses_leases(op: &EtcdOp) -> bool {
    match op {
        EtcdOp::Put(put) => put.lease.is_some_and(|lease| lease != LeaseId(0)),
        EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).any(uses_leases),
        EtcdOp::LeaseGrant { .. }
        | EtcdOp::LeaseRevoke { .. }
        | EtcdOp::LeaseKeepAlive { .. }
        | EtcdOp::LeaseTimeToLive { .. } => true,
        _ => false,
    }
}

/// The leases that an operation needs or queries.
pub(crate) fn lease_ids(op: &EtcdOp) -> BTreeSet<LeaseId> {
    let mut ids = BTreeSet::new();
    attachments(op, &mut |id, _| {
        ids.insert(id);
    });
    if let EtcdOp::LeaseRevoke { id }
    | EtcdOp::LeaseKeepAlive { id }
    | EtcdOp::LeaseTimeToLive { id } = op
    {
        ids.insert(*id);
    }
    ids
}

/// Whether the outcome of an operation shows that its leases were alive.
pub(crate) fn lease_status(operation: &Operation<'_>) -> LeaseStatus {
    match (operation.outcome, op_of(operation)) {
        (Outcome::Failed(error), _) if error.contains("requested lease not found") => {
            LeaseStatus::Gone
        }
        (Outcome::Ok(_), EtcdOp::Put(_) | EtcdOp::LeaseRevoke { .. }) => LeaseStatus::Alive,
        (Outcome::Ok(_), EtcdOp::LeaseKeepAlive { .. }) => match answered_ttl(operation) {
            Some(ttl) if ttl <= 0 => LeaseStatus::Gone,
            _ => LeaseStatus::Alive,
        },
        (Outcome::Ok(_), EtcdOp::LeaseTimeToLive { .. }) => match answered_ttl(operation) {
            Some(ttl) if ttl < 0 => LeaseStatus::Gone,
            // The TTL has run out, so the lease may have expired during the call.
            Some(0) => LeaseStatus::Unknown,
            _ => LeaseStatus::Alive,
        },
        _ => LeaseStatus::Unknown,
    }
}

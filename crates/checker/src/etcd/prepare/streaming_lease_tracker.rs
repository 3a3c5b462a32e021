//! Tracks leases for the streaming check.
//!
//! [`lease_lifetimes`](super::lease_lifetimes) computes the same facts for a whole history. An
//! answer about a lease proves the same in every order of the writes, so these facts are never
//! withdrawn. Only the end of a lease depends on an order, which later answers may refute.

use std::collections::BTreeMap;
use std::rc::Rc;

use quorate_history::{EtcdOp, LeaseId, OperationId};

use super::lease_operations::{
    LeaseLifetime, LeaseStatus, answered_ttl, end_of, granted, lease_ids, lease_status, op_of,
    revision_in_use,
};
use crate::operation_intervals::{NEVER, Operation, Outcome};
use crate::window_buffer::NeedsWholeHistory;

/// The facts about one lease. The fields are those of [`LeaseLifetime`].
#[derive(Debug)]
struct TrackedLease {
    first: (OperationId, EtcdOp),
    granted: u64,
    time: Option<i64>,
    lives_until: u64,
    used_at: u64,
    revoked: (u64, u64),
    /// The time of the first answer that reported the lease gone.
    gone: u64,
    /// The revision at which the lease is assumed to have ended, and the earliest time of that end.
    ended: Option<(u64, u64)>,
}

/// All granted leases. A lease that is granted again, or used without a grant, needs a check of the
/// whole history.
#[derive(Debug, Default)]
pub(crate) struct LeaseTracker(BTreeMap<LeaseId, TrackedLease>);

impl LeaseTracker {
    /// Records a completed operation that uses leases. Returns the lease that it shows alive, if
    /// any.
    pub(crate) fn add(
        &mut self,
        operation: &Operation<'_>,
    ) -> Result<Option<LeaseId>, NeedsWholeHistory> {
        let op = op_of(operation);
        if let EtcdOp::LeaseGrant { .. } = op {
            return self.grant(operation).map(|()| None);
        }
        let Operation { invoked, completed, .. } = *operation;
        if let (EtcdOp::LeaseRevoke { id }, Outcome::Ok(_) | Outcome::Unknown) =
            (op, operation.outcome)
        {
            let (first, ended) = &mut self.0.get_mut(id).ok_or(NeedsWholeHistory)?.revoked;
            if *ended < invoked && completed != NEVER {
                return Err(NeedsWholeHistory);
            }
            (*first, *ended) = (invoked.min(*first), completed.min(*ended));
            return Ok(None);
        }
        let lease_status = lease_status(operation);
        if lease_status == LeaseStatus::Unknown {
            return Ok(None);
        }
        let ids = lease_ids(op);
        let id = *ids.first().filter(|_| ids.len() == 1).ok_or(NeedsWholeHistory)?;
        let lease = self.0.get_mut(&id).ok_or(NeedsWholeHistory)?;
        if lease_status == LeaseStatus::Gone {
            if lease.granted < invoked {
                lease.gone = lease.gone.min(completed);
            }
            return Ok(None);
        }
        if lease.revoked.1 < invoked {
            return Err(NeedsWholeHistory);
        }
        lease.used_at = lease.used_at.max(revision_in_use(operation));
        lease.lives_until = lease.lives_until.max(invoked);
        if let (EtcdOp::LeaseKeepAlive { .. }, Some(ttl)) = (op, answered_ttl(operation)) {
            if lease.time.is_some_and(|time| time != ttl) {
                return Err(NeedsWholeHistory);
            }
            lease.lives_until = lease.lives_until.max(end_of(invoked, ttl));
        }
        Ok(Some(id))
    }

    fn grant(&mut self, operation: &Operation<'_>) -> Result<(), NeedsWholeHistory> {
        let Some((id, ttl)) = granted(operation) else { return Ok(()) };
        let lease = TrackedLease {
            first: (operation.id, EtcdOp::LeaseGrant { id, ttl }),
            granted: operation.completed,
            time: answered_ttl(operation),
            lives_until: end_of(operation.invoked, ttl),
            used_at: 0,
            revoked: (NEVER, NEVER),
            gone: NEVER,
            ended: None,
        };
        if self.0.insert(id, lease).is_some() { Err(NeedsWholeHistory) } else { Ok(()) }
    }

    /// Notes the revision at which a lease is assumed to have ended, and the earliest time of that.
    pub(crate) fn end(&mut self, id: LeaseId, revision: u64, since: u64) {
        if let Some(lease) = self.0.get_mut(&id) {
            lease.ended = Some((revision, since));
        }
    }

    /// Withdraws the revision at which the lease was assumed to have ended.
    pub(crate) fn withdraw_end(&mut self, id: LeaseId) {
        if let Some(lease) = self.0.get_mut(&id) {
            lease.ended = None;
        }
    }

    /// Whether an answer shows the lease alive after its assumed end.
    pub(crate) fn outlives_its_end(&self, id: LeaseId) -> bool {
        let Some(TrackedLease { ended: Some((revision, since)), lives_until, used_at, .. }) =
            self.0.get(&id)
        else {
            return false;
        };
        used_at >= revision || lives_until > since
    }

    /// Whether no answer reported a lease gone too early.
    pub(crate) fn are_right(&self) -> bool {
        self.0.values().all(|lease| lease.gone >= lease.lives_until.min(lease.revoked.0))
    }

    /// The lifetime of a lease for one window, with the keys that may be attached to it.
    pub(crate) fn lease(&self, id: LeaseId, keys: Rc<Vec<u32>>) -> Option<LeaseLifetime<'_>> {
        let lease = self.0.get(&id)?;
        let TrackedLease { granted, time, lives_until, used_at, revoked, .. } = *lease;
        let (first, op) = &lease.first;
        Some(LeaseLifetime {
            grants: 1,
            requested_at: granted,
            granted,
            time,
            lives_until,
            used_at,
            keys,
            revoked,
            first: (*first, op),
            has_ended: lease.ended.is_some(),
        })
    }
}

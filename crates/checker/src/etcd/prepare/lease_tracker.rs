//! Facts about each lease, collected while a history is read.
//!
//! [`leases`](super::leases) finds out the same of a whole history at once. An answer about a lease proves
//! the same in every order of the writes, so these facts are never taken back. Only the end of a lease is
//! concluded from an order, which later answers may refute.

use std::collections::BTreeMap;
use std::rc::Rc;

use quorate_history::{EtcdOp, LeaseId, OperationId};

use super::lease_operations::{
    Lease, Shown, answered_ttl, concerned, end_of, granted, op_of, revision_in_use, shown,
};
use crate::operations::{NEVER, Operation, Outcome};
use crate::window_buffer::NeedsWholeHistory;

/// The facts about one lease. The fields are those of [`Lease`].
#[derive(Debug)]
struct Tenure {
    first: (OperationId, EtcdOp),
    granted: u64,
    time: Option<i64>,
    lives_until: u64,
    used_at: u64,
    revoked: (u64, u64),
    /// When an answer said first that it is gone.
    gone: u64,
    /// The revision at which it is assumed to have ended, and the earliest time of that.
    ended: Option<(u64, u64)>,
}

/// All leases that were granted. If a lease is granted again, or used without a grant, only the history as
/// a whole can tell what that means.
#[derive(Debug, Default)]
pub(crate) struct Tenures(BTreeMap<LeaseId, Tenure>);

impl Tenures {
    /// Takes note of an operation that has to do with leases, once it is complete. Says which lease it is
    /// about, if it was there.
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
        let shown = shown(operation);
        if shown == Shown::Nothing {
            return Ok(None);
        }
        let ids = concerned(op);
        let id = *ids.first().filter(|_| ids.len() == 1).ok_or(NeedsWholeHistory)?;
        let tenure = self.0.get_mut(&id).ok_or(NeedsWholeHistory)?;
        if shown == Shown::Gone {
            if tenure.granted < invoked {
                tenure.gone = tenure.gone.min(completed);
            }
            return Ok(None);
        }
        if tenure.revoked.1 < invoked {
            return Err(NeedsWholeHistory);
        }
        tenure.used_at = tenure.used_at.max(revision_in_use(operation));
        tenure.lives_until = tenure.lives_until.max(invoked);
        if let (EtcdOp::LeaseKeepAlive { .. }, Some(ttl)) = (op, answered_ttl(operation)) {
            if tenure.time.is_some_and(|time| time != ttl) {
                return Err(NeedsWholeHistory);
            }
            tenure.lives_until = tenure.lives_until.max(end_of(invoked, ttl));
        }
        Ok(Some(id))
    }

    fn grant(&mut self, operation: &Operation<'_>) -> Result<(), NeedsWholeHistory> {
        let Some((id, ttl)) = granted(operation) else { return Ok(()) };
        let tenure = Tenure {
            first: (operation.id, EtcdOp::LeaseGrant { id, ttl }),
            granted: operation.completed,
            time: answered_ttl(operation),
            lives_until: end_of(operation.invoked, ttl),
            used_at: 0,
            revoked: (NEVER, NEVER),
            gone: NEVER,
            ended: None,
        };
        if self.0.insert(id, tenure).is_some() { Err(NeedsWholeHistory) } else { Ok(()) }
    }

    /// Notes the revision at which a lease is assumed to have ended, and the earliest time of that.
    pub(crate) fn end(&mut self, id: LeaseId, revision: u64, since: u64) {
        if let Some(tenure) = self.0.get_mut(&id) {
            tenure.ended = Some((revision, since));
        }
    }

    /// Withdraws the revision at which the lease was assumed to have ended.
    pub(crate) fn withdraw_end(&mut self, id: LeaseId) {
        if let Some(tenure) = self.0.get_mut(&id) {
            tenure.ended = None;
        }
    }

    /// Whether a lease was there when it is taken to have ended.
    pub(crate) fn outlives_its_end(&self, id: LeaseId) -> bool {
        let Some(Tenure { ended: Some((revision, since)), lives_until, used_at, .. }) =
            self.0.get(&id)
        else {
            return false;
        };
        used_at >= revision || lives_until > since
    }

    /// Whether every answer was right that said that a lease is gone.
    pub(crate) fn are_right(&self) -> bool {
        self.0.values().all(|tenure| tenure.gone >= tenure.lives_until.min(tenure.revoked.0))
    }

    /// A lease as it matters to a part of the history, with the keys that may be attached to it.
    pub(crate) fn lease(&self, id: LeaseId, keys: Rc<Vec<u32>>) -> Option<Lease<'_>> {
        let tenure = self.0.get(&id)?;
        let Tenure { granted, time, lives_until, used_at, revoked, .. } = *tenure;
        let (first, op) = &tenure.first;
        Some(Lease {
            grants: 1,
            asked: granted,
            granted,
            time,
            lives_until,
            used_at,
            keys,
            revoked,
            first: (*first, op),
            has_ended: tenure.ended.is_some(),
        })
    }
}

//! Computes the earliest expiry of each lease, and checks the answers that show it alive or gone.
//!
//! A history has no event for an expiry. So each lease with keys adds one operation of unknown
//! outcome, which deletes all attached keys at one revision and cannot happen before the TTL has
//! run out. The TTL counts from the *invocation* of the last successful renewal: a client cannot
//! know more.
//!
//! Each successful use of a lease shows that it had not ended. An id that was granted more than
//! once is judged leniently, since an answer does not say which grant it means.

use std::collections::BTreeMap;
use std::rc::Rc;

use quorate_history::{Data, EtcdOp, LeaseId};

use super::lease_operations::{
    LeaseLifetime, LeaseStatus, answered_ttl, attachments, end_of, granted, lease_ids,
    lease_status, op_of, revision_in_use, uses_leases,
};
use super::streaming_lease_tracker::LeaseTracker;
use crate::etcd::model::store::Snapshot;
use crate::etcd::report::findings::{Finding, LeaseFault};
use crate::hash_table::Table;
use crate::operation_intervals::{NEVER, Operation, Operations, Outcome};

/// The leases of a history.
#[derive(Debug, Default)]
pub(crate) struct Leases<'a>(pub(crate) BTreeMap<LeaseId, LeaseLifetime<'a>>);

impl<'a> Leases<'a> {
    /// Collects the leases of a whole history. `ranks` has the rank of each key.
    ///
    /// # Errors
    /// If two answers cannot both be right.
    pub(crate) fn of(
        operations: &Operations<'a>,
        ranks: &Table<&'a Data, u32>,
    ) -> Result<Self, Box<Finding<'a>>> {
        let mut leases = Self::default();
        if !operations.0.iter().any(|operation| uses_leases(op_of(operation))) {
            return Ok(leases);
        }
        for operation in &operations.0 {
            leases.grant(operation);
        }
        for operation in &operations.0 {
            leases.use_one(operation, ranks);
        }
        for lease in leases.0.values_mut() {
            let keys = Rc::make_mut(&mut lease.keys);
            keys.sort_unstable();
            keys.dedup();
        }
        leases.judge(operations)?;
        Ok(leases)
    }

    /// The leases that matter to one window, from the facts that the tracker has collected.
    pub(crate) fn tracked(
        operations: &Operations<'a>,
        ranks: &Table<&'a Data, u32>,
        base: &'a Snapshot,
        tracked: &'a LeaseTracker,
    ) -> Self {
        let mut keys: BTreeMap<LeaseId, Vec<u32>> = BTreeMap::new();
        let mut attach = |lease, key| keys.entry(lease).or_default().extend(ranks.get(key));
        base.attached().for_each(|(lease, key)| attach(lease, key));
        for operation in &operations.0 {
            attachments(op_of(operation), &mut attach);
        }
        let leases = keys.into_iter().filter_map(|(id, mut keys)| {
            keys.sort_unstable();
            keys.dedup();
            Some((id, tracked.lease(id, Rc::new(keys))?))
        });
        Self(leases.collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The possible expiries: one for each grant of a lease that had keys.
    pub(crate) fn expiries(&self) -> impl Iterator<Item = (LeaseId, &LeaseLifetime<'a>)> {
        let may_end = |lease: &LeaseLifetime<'_>| !lease.keys.is_empty() && !lease.has_ended;
        let with_keys = self.0.iter().filter(move |(_, lease)| may_end(lease));
        with_keys.flat_map(|(id, lease)| std::iter::repeat_n((*id, lease), lease.grants.max(1)))
    }

    fn entry(&mut self, id: LeaseId, operation: &Operation<'a>) -> &mut LeaseLifetime<'a> {
        self.0.entry(id).or_insert_with(|| LeaseLifetime {
            grants: 0,
            requested_at: NEVER,
            granted: NEVER,
            time: None,
            lives_until: 0,
            used_at: 0,
            keys: Rc::default(),
            revoked: (NEVER, NEVER),
            first: (operation.id, op_of(operation)),
            has_ended: false,
        })
    }

    fn grant(&mut self, operation: &Operation<'a>) {
        let Some((id, ttl)) = granted(operation) else { return };
        let end = end_of(operation.invoked, ttl);
        let lease = self.entry(id, operation);
        // With several grants of one id, the earliest expiry counts.
        lease.lives_until = if lease.grants == 0 { end } else { lease.lives_until.min(end) };
        lease.grants += 1;
        lease.requested_at = lease.requested_at.min(operation.invoked);
        lease.granted = lease.granted.min(operation.completed);
        lease.time = answered_ttl(operation);
    }

    fn use_one(&mut self, operation: &Operation<'a>, ranks: &Table<&'a Data, u32>) {
        if matches!(operation.outcome, Outcome::Failed(_)) {
            return;
        }
        let op = op_of(operation);
        let revision = revision_in_use(operation);
        let is_answered = matches!(operation.outcome, Outcome::Ok(_));
        if let EtcdOp::LeaseRevoke { id } = op {
            let revoked = &mut self.entry(*id, operation).revoked;
            revoked.0 = revoked.0.min(operation.invoked);
            revoked.1 = revoked.1.min(operation.completed);
            return;
        }
        let mut attached = Vec::new();
        attachments(op, &mut |id, key| attached.push((id, key)));
        for (id, key) in attached {
            let lease = self.entry(id, operation);
            Rc::make_mut(&mut lease.keys).extend(ranks.get(key));
            // Transactions are skipped, since the put may be in the branch that did not run.
            if is_answered && matches!(op, EtcdOp::Put(_)) {
                lease.mark_alive(operation.invoked, revision);
            }
        }
        if let EtcdOp::LeaseKeepAlive { id } | EtcdOp::LeaseTimeToLive { id } = op
            && lease_status(operation) == LeaseStatus::Alive
        {
            let lease = self.entry(*id, operation);
            lease.mark_alive(operation.invoked, revision);
            if let (EtcdOp::LeaseKeepAlive { .. }, Some(ttl)) = (op, answered_ttl(operation))
                && lease.grants <= 1
            {
                lease.lives_until = lease.lives_until.max(end_of(operation.invoked, ttl));
            }
        }
    }

    /// Whether answers about a lease that was granted once can all be right.
    fn judge(&self, operations: &Operations<'a>) -> Result<(), Box<Finding<'a>>> {
        for operation in &operations.0 {
            let lease_status = lease_status(operation);
            if lease_status == LeaseStatus::Unknown {
                continue;
            }
            let wrong = |lease: LeaseId, fault| {
                Err(Box::new(Finding::Lease { id: operation.id, lease, fault }))
            };
            let ids = lease_ids(op_of(operation));
            let leases = ids.iter().filter_map(|id| Some((id, self.0.get(id)?)));
            let mut leases = leases.filter(|(_, lease)| lease.grants == 1);
            match lease_status {
                LeaseStatus::Alive => {
                    let all = ids.iter().filter_map(|id| Some((id, self.0.get(id)?)));
                    let mut ungranted =
                        all.filter(|(_, lease)| lease.requested_at > operation.completed);
                    if let Some((id, _)) = ungranted.next() {
                        return wrong(*id, LeaseFault::NeverGranted);
                    }
                    let ended = leases.find(|(_, lease)| lease.revoked.1 < operation.invoked);
                    if let Some((id, _)) = ended {
                        return wrong(*id, LeaseFault::UsedAfterRevoke);
                    }
                    if let EtcdOp::LeaseKeepAlive { id } = op_of(operation)
                        && let Some(lease) = self.0.get(id).filter(|lease| lease.grants == 1)
                        && let Some((granted, answered)) = lease.time.zip(answered_ttl(operation))
                        && granted != answered
                    {
                        return wrong(*id, LeaseFault::WrongTtl { granted, answered });
                    }
                }
                // A single missing lease justifies the refusal.
                LeaseStatus::Gone => {
                    let alive: Vec<_> =
                        leases.filter(|(_, lease)| lease.lived_through(operation)).collect();
                    if alive.len() == ids.len()
                        && let Some((id, lease)) = alive.first()
                    {
                        let (answered_at, lives_until) = (operation.completed, lease.lives_until);
                        let first = lease.first.0;
                        return wrong(
                            **id,
                            LeaseFault::EndedEarly { answered_at, lives_until, first },
                        );
                    }
                }
                LeaseStatus::Unknown => {}
            }
        }
        Ok(())
    }
}

//! Diagnoses a lease that expired before its TTL ran out, or ended without deleting all its keys.
//!
//! The replay only sees a revision without a possible writer. If an extra revocation of the lease
//! would make the history valid, the store expired the lease early. If extra deletes of its single
//! keys would, the store did not delete them atomically.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{
    ClientId, Data, DeleteRange, EtcdOp, EtcdResponse, KeyValue, LeaseId, Op, OperationId, Range,
};

use super::recheck_without_answers::{Recheck, op_ref};
use crate::etcd::model::key_range::in_range;
use crate::etcd::prepare::lease_operations::{
    LeaseStatus, answered_ttl, attachments, end_of, granted, lease_status, op_of, response_of,
};
use crate::etcd::report::findings::{ExpiryFault, OpRef, WrongExpiry};
use crate::operation_intervals::{NEVER, Operation, Operations, Outcome};

const MAX_LEASES_TRIED: usize = 32;

/// The grant, renewals and keys of a lease, as the operations show them.
#[derive(Default)]
struct GrantedLease<'a> {
    grants: usize,
    granted: Option<OperationId>,
    renewed: Option<(OperationId, u64)>,
    lives_until: u64,
    /// The first revocation and its invocation time.
    revoked: Option<(OperationId, u64)>,
    /// The keys that acknowledged writes attached.
    keys: BTreeSet<&'a Data>,
}

/// Finds the lease whose end is to blame for the violation that the answer to `last` completes.
pub(crate) fn find<'a>(
    recheck: &mut Recheck<'_, 'a>,
    full_history: &Operations<'a>,
    last: OperationId,
    suspects: &[OperationId],
) -> Option<WrongExpiry<'a>> {
    let operations = recheck.operations;
    let granted_leases = granted_leases(operations);
    let last = operations.0.iter().find(|operation| operation.id == last)?;
    // If an answer about something else may be the wrong one, the lease is no better an
    // explanation.
    let is_of_lease = |op: &EtcdOp| {
        use EtcdOp::{LeaseGrant, LeaseKeepAlive, LeaseRevoke};
        matches!(op, LeaseGrant { .. } | LeaseKeepAlive { .. } | LeaseRevoke { .. })
    };
    let mut suspected = operations.0.iter().filter(|it| suspects.contains(&it.id));
    let is_explained = suspected.all(|it| it.id == last.id || is_of_lease(op_of(it)));
    if granted_leases.is_empty() || last.completed == NEVER || !is_explained {
        return None;
    }
    let now = last.completed;
    let is_over = |granted_lease: &GrantedLease<'_>| {
        granted_lease.lives_until <= now
            || granted_lease.revoked.is_some_and(|(_, requested)| requested <= now)
    };
    let (over, alive): (Vec<_>, Vec<_>) =
        granted_leases.iter().partition(|(_, granted_lease)| is_over(granted_lease));
    ended_early(recheck, full_history, last, &alive).or_else(|| ended_in_part(recheck, last, &over))
}

type GrantedLeases<'l, 'a> = [(&'l LeaseId, &'l GrantedLease<'a>)];

fn ended_early<'a>(
    recheck: &mut Recheck<'_, 'a>,
    full_history: &Operations<'a>,
    last: &Operation<'a>,
    alive: &GrantedLeases<'_, 'a>,
) -> Option<WrongExpiry<'a>> {
    let mut fits = |leases: &GrantedLeases<'_, 'a>| {
        let ends = leases.iter().map(|(id, _)| EtcdOp::LeaseRevoke { id: **id });
        fits_with(recheck, ends.collect(), &[]) == Some(true)
    };
    if alive.is_empty() || !fits(alive) {
        return None;
    }
    let mut each = alive.iter().take(MAX_LEASES_TRIED);
    let (lease, granted_lease) = each.find(|one| fits(&[**one]))?;
    let min_revision = op_ref(last).revision;
    // The first answer that reveals the unexplained revision may be about other keys.
    let mut seen: Vec<(&Operation<'a>, &'a Data)> = Vec::new();
    for operation in &full_history.0 {
        if (last.completed..granted_lease.lives_until).contains(&operation.completed)
            && op_ref(operation).revision >= min_revision
        {
            let gone = granted_lease.keys.iter().find(|key| lacks(operation, key));
            seen.extend(gone.map(|key| (operation, *key)));
        }
    }
    let (seen, gone) = seen.into_iter().min_by_key(|(operation, _)| operation.completed)?;
    let fault = ExpiryFault::TooEarly { lives_until: granted_lease.lives_until };
    Some(granted_lease.end(**lease, gone, (op_ref(seen), seen.completed), fault))
}

fn ended_in_part<'a>(
    recheck: &mut Recheck<'_, 'a>,
    last: &Operation<'a>,
    over: &GrantedLeases<'_, 'a>,
) -> Option<WrongExpiry<'a>> {
    let mut fits = |leases: &GrantedLeases<'_, 'a>| {
        let keys = leases.iter().flat_map(|(_, granted_lease)| &granted_lease.keys);
        let deletes = keys.map(|key| {
            let key = (*key).clone();
            EtcdOp::DeleteRange(DeleteRange { key, range_end: None, prev_kv: false })
        });
        let revoked = leases.iter().filter_map(|(_, granted_lease)| Some(granted_lease.revoked?.0));
        fits_with(recheck, deletes.collect(), &revoked.collect::<Vec<_>>()) == Some(true)
    };
    let over: Vec<_> =
        over.iter().copied().filter(|(_, granted_lease)| granted_lease.keys.len() > 1).collect();
    if over.is_empty() || !fits(&over) {
        return None;
    }
    let (lease, granted_lease) = *over.iter().take(MAX_LEASES_TRIED).find(|one| fits(&[**one]))?;
    // One of the two answers completes the contradiction: the other may be the same, or came
    // before.
    let others = || recheck.operations.0.iter().filter(|it| it.completed <= last.completed);
    let pairs = std::iter::once((last, last))
        .chain(others().map(|other| (last, other)))
        .chain(others().map(|other| (other, last)));
    pairs.into_iter().find_map(|(seen, shown)| {
        let left = shown_keys(shown).find(|kv| kv.lease == Some(*lease))?;
        let gone = granted_lease.keys.iter().find(|key| **key != &left.key && lacks(seen, key))?;
        let is_later = op_ref(seen).revision <= op_ref(shown).revision;
        let revoked = granted_lease.revoked.map(|(id, _)| id);
        let fault = ExpiryFault::Partial { left: &left.key, shown: op_ref(shown), revoked };
        is_later.then(|| granted_lease.end(*lease, gone, (op_ref(seen), seen.completed), fault))
    })
}

impl<'a> GrantedLease<'a> {
    fn end(
        &self,
        lease: LeaseId,
        gone: &'a Data,
        (seen, seen_at): (OpRef<'a>, u64),
        fault: ExpiryFault<'a>,
    ) -> WrongExpiry<'a> {
        let Self { granted, renewed, .. } = *self;
        WrongExpiry { lease, gone, seen, seen_at, granted, renewed, fault }
    }
}

/// The leases that had keys and were granted once.
fn granted_leases<'a>(operations: &Operations<'a>) -> BTreeMap<LeaseId, GrantedLease<'a>> {
    let mut granted_leases: BTreeMap<LeaseId, GrantedLease<'a>> = BTreeMap::new();
    for operation in &operations.0 {
        if let Some((id, ttl)) = granted(operation) {
            let granted_lease = granted_leases.entry(id).or_default();
            granted_lease.grants += 1;
            granted_lease.granted = Some(operation.id);
            granted_lease.lives_until =
                granted_lease.lives_until.max(end_of(operation.invoked, ttl));
        }
        match op_of(operation) {
            EtcdOp::LeaseKeepAlive { id } if lease_status(operation) == LeaseStatus::Alive => {
                let granted_lease = granted_leases.entry(*id).or_default();
                let until = end_of(operation.invoked, answered_ttl(operation).unwrap_or(0));
                if until >= granted_lease.lives_until {
                    granted_lease.lives_until = until;
                    granted_lease.renewed = Some((operation.id, operation.invoked));
                }
            }
            EtcdOp::LeaseRevoke { id } if !matches!(operation.outcome, Outcome::Failed(_)) => {
                let revoked = &mut granted_leases.entry(*id).or_default().revoked;
                *revoked = revoked.or(Some((operation.id, operation.invoked)));
            }
            op if matches!(operation.outcome, Outcome::Ok(_)) => {
                attachments(op, &mut |id, key| {
                    granted_leases.entry(id).or_default().keys.insert(key);
                });
            }
            _ => {}
        }
    }
    granted_leases
        .retain(|_, granted_lease| granted_lease.grants == 1 && !granted_lease.keys.is_empty());
    granted_leases
}

/// Whether the history would be valid with the `requested` operations added, free to take effect at
/// any time, and with the outcomes of the `excused` ones unknown.
fn fits_with(
    recheck: &mut Recheck<'_, '_>,
    requested: Vec<EtcdOp>,
    excused: &[OperationId],
) -> Option<bool> {
    let requested: Vec<Op> = requested.into_iter().map(Op::from).collect();
    let more = requested.iter().enumerate().map(|(number, op)| Operation {
        id: OperationId(u64::MAX - number as u64),
        client: ClientId(u64::MAX),
        invoked: 0,
        completed: NEVER,
        op,
        outcome: Outcome::Unknown,
        responses: Vec::new(),
    });
    let mut all: Vec<Operation<'_>> = more.chain(recheck.operations.0.iter().cloned()).collect();
    all.iter_mut().filter(|it| excused.contains(&it.id)).for_each(Operation::excuse);
    recheck.fits(&Operations(all))
}

/// The request and answer of a range at the current revision, without limit or filter.
fn answered_range<'a>(operation: &Operation<'a>) -> Option<(&'a Range, &'a [KeyValue])> {
    let (EtcdOp::Range(range), Outcome::Ok(result)) = (op_of(operation), operation.outcome) else {
        return None;
    };
    let EtcdResponse::Range(answer) = response_of(result) else { return None };
    let bounds = [range.at, range.min_mod, range.max_mod, range.min_create, range.max_create];
    let is_whole = range.limit == 0
        && !range.count_only
        && bounds.iter().flatten().all(|revision| revision.0 == 0);
    answer.kvs.as_ref().filter(|_| is_whole).map(|kvs| (range, &kvs[..]))
}

fn shown_keys<'a>(operation: &Operation<'a>) -> impl Iterator<Item = &'a KeyValue> {
    answered_range(operation).into_iter().flat_map(|(_, kvs)| kvs)
}

/// Whether an answer shows that a key did not exist.
fn lacks(operation: &Operation<'_>, key: &Data) -> bool {
    answered_range(operation).is_some_and(|(range, kvs)| {
        in_range(&range.key, range.range_end.as_ref(), key) && kvs.iter().all(|kv| kv.key != *key)
    })
}

//! Whether a history is invalid because a lease ended otherwise than leases do: before its time was over, or
//! without some of its keys.
//!
//! The replay only sees that nobody can have made a revision. If the history would fit had somebody revoked
//! the lease, then the store ended it early. If it would fit had somebody deleted the keys one by one, then
//! the lease did not take them all at once.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{
    ClientId, Data, DeleteRange, EtcdOp, EtcdResponse, KeyValue, LeaseId, Op, OperationId, Range,
};

use super::recheck::{Trial, named};
use crate::etcd::model::key_range::in_range;
use crate::etcd::prepare::lease_operations::{
    Shown, answered_ttl, attachments, end_of, granted, op_of, response_of, shown,
};
use crate::etcd::report::findings::{EndFault, LeaseEnd, Named};
use crate::operations::{NEVER, Operation, Operations, Outcome};

/// So many leases are tried one by one at most.
const MOST_LEASES: usize = 32;

/// The life of a lease that was granted once, as the operations show it.
#[derive(Default)]
struct Life<'a> {
    grants: usize,
    granted: Option<OperationId>,
    renewed: Option<(OperationId, u64)>,
    lives_until: u64,
    /// The revocation that was asked for first, and when.
    revoked: Option<(OperationId, u64)>,
    /// The keys that acknowledged writes attached.
    keys: BTreeSet<&'a Data>,
}

/// Finds the lease whose end is to blame for the violation that the answer to `last` completes.
pub(crate) fn find<'a>(
    trial: &mut Trial<'_, 'a>,
    whole: &Operations<'a>,
    last: OperationId,
    suspects: &[OperationId],
) -> Option<LeaseEnd<'a>> {
    let operations = trial.operations;
    let lives = lives(operations);
    let last = operations.0.iter().find(|operation| operation.id == last)?;
    // If an answer about something else may be the wrong one, the lease is no better an explanation.
    let is_of_lease = |op: &EtcdOp| {
        use EtcdOp::{LeaseGrant, LeaseKeepAlive, LeaseRevoke};
        matches!(op, LeaseGrant { .. } | LeaseKeepAlive { .. } | LeaseRevoke { .. })
    };
    let mut suspected = operations.0.iter().filter(|it| suspects.contains(&it.id));
    let is_explained = suspected.all(|it| it.id == last.id || is_of_lease(op_of(it)));
    if lives.is_empty() || last.completed == NEVER || !is_explained {
        return None;
    }
    let now = last.completed;
    let is_over = |life: &Life<'_>| {
        life.lives_until <= now || life.revoked.is_some_and(|(_, asked)| asked <= now)
    };
    let (over, alive): (Vec<_>, Vec<_>) = lives.iter().partition(|(_, life)| is_over(life));
    ended_early(trial, whole, last, &alive).or_else(|| ended_in_part(trial, last, &over))
}

type Lives<'l, 'a> = [(&'l LeaseId, &'l Life<'a>)];

fn ended_early<'a>(
    trial: &mut Trial<'_, 'a>,
    whole: &Operations<'a>,
    last: &Operation<'a>,
    alive: &Lives<'_, 'a>,
) -> Option<LeaseEnd<'a>> {
    let mut fits = |leases: &Lives<'_, 'a>| {
        let ends = leases.iter().map(|(id, _)| EtcdOp::LeaseRevoke { id: **id });
        fits_with(trial, ends.collect(), &[]) == Some(true)
    };
    if alive.is_empty() || !fits(alive) {
        return None;
    }
    let mut each = alive.iter().take(MOST_LEASES);
    let (lease, life) = each.find(|one| fits(&[**one]))?;
    let least = named(last).revision;
    // The first answer that the missing revision shows in may be about other keys.
    let mut seen: Vec<(&Operation<'a>, &'a Data)> = Vec::new();
    for operation in &whole.0 {
        if (last.completed..life.lives_until).contains(&operation.completed)
            && named(operation).revision >= least
        {
            let gone = life.keys.iter().find(|key| lacks(operation, key));
            seen.extend(gone.map(|key| (operation, *key)));
        }
    }
    let (seen, gone) = seen.into_iter().min_by_key(|(operation, _)| operation.completed)?;
    let fault = EndFault::TooEarly { lives_until: life.lives_until };
    Some(life.end(**lease, gone, (named(seen), seen.completed), fault))
}

fn ended_in_part<'a>(
    trial: &mut Trial<'_, 'a>,
    last: &Operation<'a>,
    over: &Lives<'_, 'a>,
) -> Option<LeaseEnd<'a>> {
    let mut fits = |leases: &Lives<'_, 'a>| {
        let keys = leases.iter().flat_map(|(_, life)| &life.keys);
        let deletes = keys.map(|key| {
            let key = (*key).clone();
            EtcdOp::DeleteRange(DeleteRange { key, range_end: None, prev_kv: false })
        });
        let revoked = leases.iter().filter_map(|(_, life)| Some(life.revoked?.0));
        fits_with(trial, deletes.collect(), &revoked.collect::<Vec<_>>()) == Some(true)
    };
    let over: Vec<_> = over.iter().copied().filter(|(_, life)| life.keys.len() > 1).collect();
    if over.is_empty() || !fits(&over) {
        return None;
    }
    let (lease, life) = *over.iter().take(MOST_LEASES).find(|one| fits(&[**one]))?;
    // One of the two answers completes the contradiction: the other may be the same, or came before.
    let others = || trial.operations.0.iter().filter(|it| it.completed <= last.completed);
    let pairs = std::iter::once((last, last))
        .chain(others().map(|other| (last, other)))
        .chain(others().map(|other| (other, last)));
    pairs.into_iter().find_map(|(seen, shown)| {
        let left = shown_keys(shown).find(|kv| kv.lease == Some(*lease))?;
        let gone = life.keys.iter().find(|key| **key != &left.key && lacks(seen, key))?;
        let is_later = named(seen).revision <= named(shown).revision;
        let revoked = life.revoked.map(|(id, _)| id);
        let fault = EndFault::InPart { left: &left.key, shown: named(shown), revoked };
        is_later.then(|| life.end(*lease, gone, (named(seen), seen.completed), fault))
    })
}

impl<'a> Life<'a> {
    fn end(
        &self,
        lease: LeaseId,
        gone: &'a Data,
        (seen, seen_at): (Named<'a>, u64),
        fault: EndFault<'a>,
    ) -> LeaseEnd<'a> {
        let Self { granted, renewed, .. } = *self;
        LeaseEnd { lease, gone, seen, seen_at, granted, renewed, fault }
    }
}

/// The leases that had keys and were granted once.
fn lives<'a>(operations: &Operations<'a>) -> BTreeMap<LeaseId, Life<'a>> {
    let mut lives: BTreeMap<LeaseId, Life<'a>> = BTreeMap::new();
    for operation in &operations.0 {
        if let Some((id, ttl)) = granted(operation) {
            let life = lives.entry(id).or_default();
            life.grants += 1;
            life.granted = Some(operation.id);
            life.lives_until = life.lives_until.max(end_of(operation.invoked, ttl));
        }
        match op_of(operation) {
            EtcdOp::LeaseKeepAlive { id } if shown(operation) == Shown::Alive => {
                let life = lives.entry(*id).or_default();
                let until = end_of(operation.invoked, answered_ttl(operation).unwrap_or(0));
                if until >= life.lives_until {
                    life.lives_until = until;
                    life.renewed = Some((operation.id, operation.invoked));
                }
            }
            EtcdOp::LeaseRevoke { id } if !matches!(operation.outcome, Outcome::Failed(_)) => {
                let revoked = &mut lives.entry(*id).or_default().revoked;
                *revoked = revoked.or(Some((operation.id, operation.invoked)));
            }
            op if matches!(operation.outcome, Outcome::Ok(_)) => {
                attachments(op, &mut |id, key| {
                    lives.entry(id).or_default().keys.insert(key);
                });
            }
            _ => {}
        }
    }
    lives.retain(|_, life| life.grants == 1 && !life.keys.is_empty());
    lives
}

/// Whether all would fit if somebody had asked for these as well, at any time, and if the outcomes of some
/// operations were unknown.
fn fits_with(
    trial: &mut Trial<'_, '_>,
    asked: Vec<EtcdOp>,
    excused: &[OperationId],
) -> Option<bool> {
    let asked: Vec<Op> = asked.into_iter().map(Op::from).collect();
    let more = asked.iter().enumerate().map(|(number, op)| Operation {
        id: OperationId(u64::MAX - number as u64),
        client: ClientId(u64::MAX),
        invoked: 0,
        completed: NEVER,
        op,
        outcome: Outcome::Unknown,
        told: Vec::new(),
    });
    let mut all: Vec<Operation<'_>> = more.chain(trial.operations.0.iter().cloned()).collect();
    all.iter_mut().filter(|it| excused.contains(&it.id)).for_each(Operation::excuse);
    trial.fits(&Operations(all))
}

/// The answer of a range that shows all of its keys as they are.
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

/// Whether an answer shows that a key was not there.
fn lacks(operation: &Operation<'_>, key: &Data) -> bool {
    answered_range(operation).is_some_and(|(range, kvs)| {
        in_range(&range.key, range.range_end.as_ref(), key) && kvs.iter().all(|kv| kv.key != *key)
    })
}

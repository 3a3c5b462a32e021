//! Mutual exclusion of locks and elections.
//!
//! This check uses real time alone. A client certainly holds a lock from the answer until its key
//! may have been deleted: from the invocation of a delete, or from the earliest expiry of its
//! lease. Two such intervals for one name must not overlap. The intervals are as short as possible,
//! so the check reports no false violation.
//!
//! The replay also compares each answer with the model store: the holder's key has to be the oldest
//! under the lock's name.

use std::collections::BTreeMap;

use quorate_history::{Data, EtcdOp, EtcdResponse};

use crate::etcd::model::ranked_requests::Call;
use crate::etcd::prepare::indexed_history::{IndexedHistory, Item};
use crate::etcd::report::findings::Finding;

/// An interval in which a lock was certainly held.
struct Hold<'p, 'a> {
    item: &'p Item<'a>,
    key: &'a Data,
    until: u64,
}

/// # Errors
/// The first two holds of one name that overlap.
pub(crate) fn check<'a>(history: &IndexedHistory<'a>) -> Result<(), Box<Finding<'a>>> {
    let held = |item: &Item<'_>| matches!(item.response, Some(EtcdResponse::Lock(_)));
    if !history.items.iter().any(held) {
        return Ok(());
    }
    let deletions = Deletions::of(history);
    let mut holds: BTreeMap<&Data, Vec<Hold<'_, '_>>> = BTreeMap::new();
    for item in &history.items {
        let (EtcdOp::Lock { name, .. }, Some(EtcdResponse::Lock(answer))) =
            (item.op, item.response)
        else {
            continue;
        };
        let Some(key) = &answer.key else { continue };
        let until = history.rank(key).map_or(0, |rank| deletions.first_since(rank, item.invoked));
        if item.completed < until {
            holds.entry(name).or_default().push(Hold { item, key, until });
        }
    }
    for holds in holds.values_mut() {
        holds.sort_by_key(|hold| (hold.item.completed, hold.item.id));
        for (index, later) in holds.iter().enumerate() {
            // A holder may acquire its lock again.
            let overlaps =
                |hold: &&Hold<'_, '_>| hold.until > later.item.completed && hold.key != later.key;
            if let Some(earlier) = holds[..index].iter().find(overlaps) {
                return Err(Box::new(Finding::HeldTwice {
                    earlier: earlier.item.op_ref(),
                    until: earlier.until,
                    later: later.item.op_ref(),
                    answered_at: later.item.completed,
                }));
            }
        }
    }
    Ok(())
}

/// By key rank, the time intervals in which the key may have been deleted.
struct Deletions(BTreeMap<u32, Vec<(u64, u64)>>);

impl Deletions {
    fn of(history: &IndexedHistory<'_>) -> Deletions {
        let mut deletions = Deletions(BTreeMap::new());
        for item in &history.items {
            deletions.add(&item.call, (item.invoked, item.completed));
        }
        deletions
    }

    fn add(&mut self, call: &Call<'_>, time: (u64, u64)) {
        let mut note = |rank| self.0.entry(rank).or_default().push(time);
        match call {
            Call::Delete(span, _) => span.ranks().for_each(note),
            Call::EndLease(_, keys) => keys.iter().copied().for_each(&mut note),
            Call::Txn(txn) => {
                for call in txn.then.iter().chain(&txn.or_else) {
                    self.add(call, time);
                }
            }
            Call::Put(..) | Call::Range(..) | Call::Lock(_) | Call::Other => {}
        }
    }

    /// The earliest time at which a key may have been deleted, given that it existed at some moment
    /// after `time`.
    fn first_since(&self, rank: u32, time: u64) -> u64 {
        let all = self.0.get(&rank).into_iter().flatten();
        let later = all.filter(|(_, last)| *last >= time).map(|(first, _)| *first);
        later.min().unwrap_or(u64::MAX)
    }
}

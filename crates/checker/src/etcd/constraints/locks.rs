//! Locks and elections: a name is held by one at a time.
//!
//! Here this is judged by time alone. A hold is certain from the answer to the lock on, and until its key
//! may have been deleted: by a request, from the moment at which that was sent, or by the end of its lease,
//! from the moment at which its time was over. No two such holds of one name may overlap. The holds are
//! taken to be as short as they can have been, so that no right answer is called wrong.
//!
//! The answer to a lock is also compared with the store, in the same replay as all other answers: the key
//! has to be the oldest under its name ([`Store`](super::store::Store)).

use std::collections::BTreeMap;

use quorate_history::{Data, EtcdOp, EtcdResponse};

use crate::etcd::model::calls::Call;
use crate::etcd::prepare::indexed_history::{IndexedHistory, Item};
use crate::etcd::report::findings::Finding;

/// A time in which a name was certainly held.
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
            // A holder may ask for the same name again.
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

/// When which key may have been deleted: from a first moment on, up to a last one.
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

    /// The earliest moment at which a key may have been deleted that was there at some time after
    /// this one.
    fn first_since(&self, rank: u32, time: u64) -> u64 {
        let all = self.0.get(&rank).into_iter().flatten();
        let later = all.filter(|(_, last)| *last >= time).map(|(first, _)| *first);
        later.min().unwrap_or(u64::MAX)
    }
}

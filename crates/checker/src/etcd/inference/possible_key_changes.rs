//! The changes of single keys that an operation may make, as the search heuristic sees them.

use quorate_history::{CompareTarget, Relation};

use crate::etcd::model::ranked_requests::{Call, Span};

/// A put or a delete of one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyChange {
    pub(crate) rank: u32,
    pub(crate) deletes: bool,
}

impl KeyChange {
    /// Calls `each` with every single-key change that a call may make, and with the mod revision
    /// that the call requires of that key.
    pub(crate) fn of(call: &Call<'_>, each: &mut dyn FnMut(KeyChange, Option<u64>)) {
        match call {
            Call::Put(rank, _) => each(KeyChange { rank: *rank, deletes: false }, None),
            Call::Delete(span, _) if span.to == span.from + 1 => {
                each(KeyChange { rank: span.from, deletes: true }, None);
            }
            Call::Txn(txn) => {
                let wanted = txn.compares.iter().find_map(|(span, compare)| match compare.target {
                    CompareTarget::Mod(modified) if compare.op == Relation::Equal => {
                        Some((*span, modified.0))
                    }
                    _ => None,
                });
                for call in &txn.then {
                    Self::of(call, &mut |change, _| {
                        let wanted = wanted.filter(|(span, _)| *span == Span::one(change.rank));
                        each(change, wanted.map(|(_, modified)| modified));
                    });
                }
            }
            Call::EndLease(_, keys) => {
                keys.iter().for_each(|&rank| each(KeyChange { rank, deletes: true }, None));
            }
            _ => {}
        }
    }
}

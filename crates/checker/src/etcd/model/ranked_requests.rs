//! Requests whose keys are resolved to ranks: indexes into the sorted keys of the history.

use std::rc::Rc;

use quorate_history::{Compare, DeleteRange, LeaseId, Put, Range};

/// A range of key ranks; `to` is exclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) from: u32,
    pub(crate) to: u32,
}

impl Span {
    pub(crate) const fn one(rank: u32) -> Self {
        Self { from: rank, to: rank + 1 }
    }

    pub(crate) fn ranks(self) -> std::ops::Range<u32> {
        self.from..self.to
    }
}

/// A request with its keys as ranks. Only keys that exist initially, or that a put names, have a
/// rank.
#[derive(Debug)]
pub(crate) enum Call<'a> {
    Put(u32, &'a Put),
    Range(Span, &'a Range),
    Delete(Span, &'a DeleteRange),
    Txn(Box<TxnCall<'a>>),
    /// The revocation or expiry of a lease, with the keys that may be attached to it.
    EndLease(LeaseId, Rc<Vec<u32>>),
    /// The acquisition of a lock, with all keys under its name. One of them is the holder's.
    Lock(Span),
    /// Compactions, watches, and lease operations that end no lease: nothing to replay.
    Other,
}

#[derive(Debug)]
pub(crate) struct TxnCall<'a> {
    pub(crate) compares: Vec<(Span, &'a Compare)>,
    pub(crate) then: Vec<Call<'a>>,
    pub(crate) or_else: Vec<Call<'a>>,
}

impl<'a> Call<'a> {
    /// Calls `each` with every span that the call may write (`true`) or that its effect or answer
    /// may depend on (`false`).
    pub(crate) fn footprint(&self, each: &mut impl FnMut(Span, bool)) {
        match self {
            Self::Put(rank, _) => each(Span::one(*rank), true),
            Self::Range(span, _) | Self::Lock(span) => each(*span, false),
            Self::Delete(span, _) => each(*span, true),
            Self::Txn(txn) => {
                for (span, _) in &txn.compares {
                    each(*span, false);
                }
                for call in txn.then.iter().chain(&txn.or_else) {
                    call.footprint(each);
                }
            }
            Self::EndLease(_, keys) => keys.iter().for_each(|&rank| each(Span::one(rank), true)),
            Self::Other => {}
        }
    }

    /// Calls `each` with every put that the call may carry out.
    pub(crate) fn puts(&self, each: &mut impl FnMut(u32, &'a Put)) {
        match self {
            Self::Put(rank, put) => each(*rank, put),
            Self::Txn(txn) => {
                for call in txn.then.iter().chain(&txn.or_else) {
                    call.puts(each);
                }
            }
            Self::Range(..)
            | Self::Delete(..)
            | Self::EndLease(..)
            | Self::Lock(_)
            | Self::Other => {}
        }
    }

    /// Calls `each` with all keys that the call may delete.
    pub(crate) fn deletions(&self, each: &mut impl FnMut(Span)) {
        match self {
            Self::Delete(span, _) => each(*span),
            Self::EndLease(_, keys) => keys.iter().for_each(|&rank| each(Span::one(rank))),
            Self::Txn(txn) => {
                for call in txn.then.iter().chain(&txn.or_else) {
                    call.deletions(each);
                }
            }
            Self::Put(..) | Self::Range(..) | Self::Lock(_) | Self::Other => {}
        }
    }

    /// Calls `each` with every revision that ranges of the call ask for.
    pub(crate) fn requested_revisions(&self, each: &mut impl FnMut(u64)) {
        match self {
            Self::Range(_, range) => {
                if let Some(at) = range.at.filter(|at| at.0 != 0) {
                    each(at.0);
                }
            }
            Self::Txn(txn) => {
                for call in txn.then.iter().chain(&txn.or_else) {
                    call.requested_revisions(each);
                }
            }
            Self::Put(..) | Self::Delete(..) | Self::EndLease(..) | Self::Lock(_) | Self::Other => {
            }
        }
    }

    pub(crate) fn may_write(&self) -> bool {
        let mut writes = false;
        self.footprint(&mut |_, write| writes |= write);
        writes
    }
}

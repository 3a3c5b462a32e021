//! The versions of each key, as far as answers show their order, and the version that each read
//! returned.

use std::ops::Range;

use quorate_history::{ClientId, Data, OperationId};

use super::accesses_by_key::{Item, Txn};
use crate::hash_table::Table;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Committed,
    Aborted,
    /// It has committed if a committed transaction depends on it. Otherwise it need not have.
    Unknown,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Transaction {
    pub(super) id: OperationId,
    pub(super) client: ClientId,
    pub(super) invoked: u64,
    pub(super) completed: u64,
    pub(super) status: Status,
}

/// An element of a list, or a transaction's last write to a register.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version<'a> {
    pub(super) txn: Txn,
    pub(super) value: Item<'a>,
}

/// A read of a version that another transaction wrote, or of the initial one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Read {
    /// The number of the version, counted from 1; the initial one is 0.
    pub(super) version: u32,
    pub(super) txn: Txn,
    /// Whether the transaction writes the key afterwards, and has not written it before.
    pub(super) is_update: bool,
}

/// A read whose version only the search can tell, since its value was written several times; or one
/// that may never have happened.
#[derive(Clone, Copy, Debug)]
pub(super) struct AmbiguousRead<'a> {
    pub(super) txn: Txn,
    pub(super) value: Item<'a>,
    /// False if the read saw any value but this one.
    pub(super) is_equal: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Key<'a> {
    pub(super) name: &'a Data,
    pub(super) initial: Item<'a>,
    pub(super) is_list: bool,
    pub(super) versions: Vec<Version<'a>>,
    /// The length of the prefix of `versions` whose order is known.
    pub(super) ordered: usize,
    /// The transaction whose read of a list shows that order.
    pub(super) witness: Option<OperationId>,
    /// Sorted.
    pub(super) reads: Vec<Read>,
    pub(super) ambiguous: Vec<AmbiguousRead<'a>>,
}

impl<'a> Key<'a> {
    pub(super) fn new(name: &'a Data, initial: Item<'a>, is_list: bool) -> Self {
        let (versions, reads, ambiguous) = (Vec::new(), Vec::new(), Vec::new());
        Self { name, initial, is_list, versions, ordered: 0, witness: None, reads, ambiguous }
    }

    /// `None` for the initial version.
    pub(super) fn writer(&self, version: u32) -> Option<Txn> {
        Some(self.versions[version.checked_sub(1)? as usize].txn)
    }

    pub(super) fn value(&self, version: u32) -> Item<'a> {
        version.checked_sub(1).map_or(self.initial, |index| self.versions[index as usize].value)
    }

    /// The versions whose writes a read of this one shows.
    pub(super) fn shown_by(&self, version: u32) -> Range<u32> {
        (if self.is_list { 1 } else { version.max(1) })..version + 1
    }

    pub(super) fn fits(&self, read: &AmbiguousRead<'a>, version: u32) -> bool {
        (self.value(version) == read.value) == read.is_equal
            && self.writer(version) != Some(read.txn)
    }

    /// The versions that an ambiguous read may have returned.
    pub(super) fn candidates(&self, read: &AmbiguousRead<'a>) -> impl Iterator<Item = u32> {
        (0..=self.versions.len() as u32).filter(move |&version| self.fits(read, version))
    }

    pub(super) fn reads_by_version(&self) -> impl Iterator<Item = &[Read]> {
        self.reads.chunk_by(|a, b| a.version == b.version)
    }

    /// Takes the versions that no read orders to be in the order of `rank`.
    pub(super) fn assume_order(&mut self, rank: impl Fn(Txn) -> u32) {
        let writers: Vec<_> = self.reads.iter().map(|read| self.writer(read.version)).collect();
        self.versions[self.ordered..].sort_by_key(|version| rank(version.txn));
        self.ordered = self.versions.len();
        if !self.is_list {
            let numbers: Table<_, _> = self.versions.iter().map(|it| it.txn).zip(1..).collect();
            for (read, writer) in self.reads.iter_mut().zip(writers) {
                read.version = writer.map_or(0, |writer| numbers[&writer]);
            }
            self.reads.sort_unstable();
        }
    }

    fn restricted(&self, renumbered: impl Fn(Txn) -> Option<Txn>) -> Option<Self> {
        let kept =
            |version: &Version<'a>| Some(Version { txn: renumbered(version.txn)?, ..*version });
        let mut key =
            Self { witness: self.witness, ..Self::new(self.name, self.initial, self.is_list) };
        let mut numbers = vec![0];
        for version in &self.versions {
            key.versions.extend(kept(version));
            numbers.push(key.versions.len() as u32);
        }
        key.ordered = numbers[self.ordered] as usize;
        let is_kept = |version| self.writer(version).is_none_or(|txn| renumbered(txn).is_some());
        for read in &self.reads {
            let version = numbers[read.version as usize];
            if let Some(txn) = renumbered(read.txn)
                && (self.is_list || is_kept(read.version))
                && key.writer(version) != Some(txn)
            {
                key.reads.push(Read { version, txn, ..*read });
            }
        }
        key.reads.sort_unstable();
        for read in &self.ambiguous {
            if let Some(txn) = renumbered(read.txn)
                && self.candidates(read).all(is_kept)
            {
                key.ambiguous.push(AmbiguousRead { txn, ..*read });
            }
        }
        (!key.versions.is_empty() || !key.ambiguous.is_empty()).then_some(key)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Observation<'a> {
    pub(super) transactions: Vec<Transaction>,
    pub(super) keys: Vec<Key<'a>>,
}

impl Observation<'_> {
    pub(super) fn transaction(&self, txn: Txn) -> &Transaction {
        &self.transactions[txn as usize]
    }

    pub(super) fn ended_before(&self, first: Txn, second: Txn) -> bool {
        self.transaction(first).completed < self.transaction(second).invoked
    }

    pub(super) fn committed(&self) -> impl Iterator<Item = Txn> {
        let all = 0..self.transactions.len() as Txn;
        all.filter(|&txn| self.transaction(txn).status == Status::Committed)
    }

    /// The observation of the `kept` transactions alone, which are sorted. If they have no valid
    /// order, neither has the whole history.
    pub(super) fn restricted(&self, kept: &[Txn]) -> Self {
        let renumbered = |txn| kept.binary_search(&txn).ok().map(|index| index as Txn);
        Self {
            transactions: kept.iter().map(|&txn| *self.transaction(txn)).collect(),
            keys: self.keys.iter().filter_map(|key| key.restricted(renumbered)).collect(),
        }
    }
}

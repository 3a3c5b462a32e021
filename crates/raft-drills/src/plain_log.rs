//! A log as a plain list, in which each entry has the group that is in force there.

use std::ops::RangeInclusive;
use std::rc::Rc;

use quorate_raft::{Configuration, EntryMeta, Log, LogIndex, MembershipChange, Snapshot, Term};

use crate::group_rules::changed;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Slot {
    pub(super) meta: EntryMeta,
    pub(super) change: Option<Rc<MembershipChange>>,
    pub(super) group: Rc<Configuration>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct PlainLog {
    /// The last compacted index.
    pub(super) base: u64,
    /// The base, and the entries after it.
    slots: Vec<Slot>,
}

impl PlainLog {
    pub(super) fn after(snapshot: &Snapshot) -> PlainLog {
        let meta = EntryMeta { term: snapshot.term, size: 0 };
        let group = Rc::new(snapshot.configuration.clone());
        PlainLog { base: snapshot.index.0, slots: vec![Slot { meta, change: None, group }] }
    }

    pub(super) fn last(&self) -> u64 {
        self.base + self.slots.len() as u64 - 1
    }

    pub(super) fn at(&self, index: u64) -> &Slot {
        &self.slots[(index - self.base) as usize]
    }

    pub(super) fn term(&self, index: u64) -> Term {
        self.at(index).meta.term
    }

    pub(super) fn has(&self, index: u64, term: Term) -> bool {
        (self.base..=self.last()).contains(&index) && self.term(index) == term
    }

    /// The term and index by which elections compare logs.
    pub(super) fn end(&self) -> (Term, LogIndex) {
        (self.term(self.last()), LogIndex(self.last()))
    }

    pub(super) fn group(&self) -> &Configuration {
        &self.at(self.last()).group
    }

    pub(super) fn bytes(&self, range: RangeInclusive<u64>) -> u64 {
        range.map(|index| u64::from(self.at(index).meta.size)).sum()
    }

    pub(super) fn changes(&self, range: RangeInclusive<u64>) -> Vec<(LogIndex, MembershipChange)> {
        range
            .filter_map(|at| Some((LogIndex(at), self.at(at).change.as_deref()?.clone())))
            .collect()
    }

    /// The last index at which this log can agree with one that has this term at this index.
    pub(super) fn possible_agreement(&self, index: u64, term: Term) -> u64 {
        let mut candidates = self.base..=index.min(self.last());
        candidates.rfind(|at| self.term(*at) <= term).unwrap_or(self.base.min(index))
    }

    pub(super) fn snapshot(&self, index: u64) -> Snapshot {
        let configuration = Configuration::clone(&self.at(index).group);
        Snapshot { index: LogIndex(index), term: self.term(index), configuration }
    }

    /// Makes an entry the last one, at this index.
    pub(super) fn put(&mut self, index: u64, meta: EntryMeta, change: Option<&MembershipChange>) {
        self.truncate_after(index - 1);
        let before = &self.at(index - 1).group;
        let group = match change {
            Some(change) => Rc::new(changed(before, change).expect("a leader has checked it")),
            None => Rc::clone(before),
        };
        self.slots.push(Slot { meta, change: change.cloned().map(Rc::new), group });
    }

    pub(super) fn truncate_after(&mut self, last: u64) {
        self.slots.truncate((last + 1 - self.base) as usize);
    }

    pub(super) fn compact(&mut self, through: u64) {
        self.slots.drain(..through.saturating_sub(self.base) as usize);
        self.base = self.base.max(through);
    }

    /// The same entries, as the core keeps them.
    pub(super) fn to_log(&self) -> Log {
        let mut log = Log::after(LogIndex(self.base), self.term(self.base));
        log.extend(self.slots[1..].iter().map(|slot| slot.meta));
        log
    }
}

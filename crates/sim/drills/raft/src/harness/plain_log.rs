//! A log as a plain list, in which each entry has the group that is in force there.

use std::ops::RangeInclusive;
use std::rc::Rc;

use quorate_raft::{Configuration, EntryMeta, Log, LogIndex, MembershipChange, Snapshot, Term};

use crate::group_rules::changed;

#[derive(Clone, Debug, PartialEq)]
pub struct Slot {
    pub meta: EntryMeta,
    pub change: Option<Rc<MembershipChange>>,
    pub group: Rc<Configuration>,
    /// The sum of the sizes up to here.
    offset: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct PlainLog {
    /// The last compacted index.
    pub base: u64,
    /// The base, and the entries after it.
    slots: Vec<Slot>,
}

impl PlainLog {
    pub fn after(snapshot: &Snapshot) -> PlainLog {
        let meta = EntryMeta { term: snapshot.term, size: 0 };
        let group = Rc::new(snapshot.configuration.clone());
        PlainLog {
            base: snapshot.index.0,
            slots: vec![Slot { meta, change: None, group, offset: 0 }],
        }
    }

    pub fn last(&self) -> u64 {
        self.base + self.slots.len() as u64 - 1
    }

    pub fn at(&self, index: u64) -> &Slot {
        &self.slots[(index - self.base) as usize]
    }

    pub fn term(&self, index: u64) -> Term {
        self.at(index).meta.term
    }

    pub fn has(&self, index: u64, term: Term) -> bool {
        self.base <= index && index <= self.last() && self.term(index) == term
    }

    /// Whether it has this entry, or a snapshot in its place.
    pub fn covers(&self, index: u64, term: Term) -> bool {
        index < self.base || self.has(index, term)
    }

    /// The term and index by which elections compare logs.
    pub fn end(&self) -> (Term, LogIndex) {
        (self.term(self.last()), LogIndex(self.last()))
    }

    pub fn group(&self) -> &Configuration {
        &self.at(self.last()).group
    }

    /// The groups that are in force at this index and after it, each once.
    pub fn groups_since(&self, index: u64) -> impl Iterator<Item = &Configuration> {
        let later = self.slots[(index + 1 - self.base) as usize..].iter();
        later.filter(|it| it.change.is_some()).chain([self.at(index)]).map(|it| &*it.group)
    }

    /// Whether an entry after this one changes the group.
    pub fn changes_after(&self, index: u64) -> bool {
        !Rc::ptr_eq(&self.at(index).group, &self.at(self.last()).group)
    }

    /// The size of the entries after `previous`, up to `last`.
    pub fn bytes(&self, previous: u64, last: u64) -> u64 {
        self.at(last).offset - self.at(previous).offset
    }

    pub fn changes(&self, range: RangeInclusive<u64>) -> Vec<(LogIndex, MembershipChange)> {
        range
            .filter_map(|at| Some((LogIndex(at), self.at(at).change.as_deref()?.clone())))
            .collect()
    }

    pub fn snapshot(&self, index: u64) -> Snapshot {
        let configuration = Configuration::clone(&self.at(index).group);
        Snapshot { index: LogIndex(index), term: self.term(index), configuration }
    }

    /// Makes an entry the last one, at this index.
    pub fn put(&mut self, index: u64, meta: EntryMeta, change: Option<&MembershipChange>) {
        self.truncate_after(index - 1);
        let before = &self.at(index - 1).group;
        let group = match change {
            Some(change) => Rc::new(changed(before, change).expect("a leader has checked it")),
            None => Rc::clone(before),
        };
        let offset = self.at(index - 1).offset + u64::from(meta.size);
        self.slots.push(Slot { meta, change: change.cloned().map(Rc::new), group, offset });
    }

    pub fn push(&mut self, term: Term, size: u32) {
        self.put(self.last() + 1, EntryMeta { term, size }, None);
    }

    pub fn truncate_after(&mut self, last: u64) {
        self.slots.truncate((last + 1 - self.base) as usize);
    }

    pub fn compact(&mut self, through: u64) {
        self.slots.drain(..through.saturating_sub(self.base) as usize);
        self.base = self.base.max(through);
    }

    /// The same entries, as the core keeps them.
    pub fn to_log(&self) -> Log {
        let mut log = Log::after(LogIndex(self.base), self.term(self.base));
        log.extend(self.slots[1..].iter().map(|slot| slot.meta));
        log
    }
}

//! The real logs and sets of a run, and what the fixed symbols of the proof mean for them.

use std::collections::BTreeMap;

use quorate_spec::quorum::Tally;

use super::observation::{Group, Servers};
use crate::evaluation::{Element, Sizes};

/// The empty log, which is the same as the founding entries.
pub(super) const EMPTY: Element = 0;

/// Terms and lengths count from the founding entries on. A log or a set is its position here.
#[derive(Clone, Debug)]
pub(super) struct Values {
    servers: usize,
    terms: usize,
    sets: Vec<Servers>,
    logs: Vec<LastEntry>,
    by_term_and_length: BTreeMap<(Element, usize), Element>,
}

/// A log has its last entry and a shorter log before that, so the logs of a run form a tree.
#[derive(Clone, Copy, Debug)]
struct LastEntry {
    term: Element,
    length: usize,
    /// The log without the entries of this term.
    older: Element,
    latest_change: Element,
    voters: Element,
    outgoing: Element,
    /// Whether it stands for a mere length, and so has no prefixes but the empty log.
    is_bound: bool,
}

pub(super) type Meaning = fn(&Values, &[Element]) -> Element;

/// The meaning of a fixed symbol.
pub(super) fn meaning(name: &str) -> Meaning {
    match name {
        "zero" => |_, _| 0,
        "le" => |_, at| (at[0] <= at[1]).into(),
        "next" => |_, at| (at[0] + 1 == at[1]).into(),
        "empty" => |_, _| EMPTY,
        "prefix" => |values, at| values.is_prefix(at[0], at[1]).into(),
        "shorter" => |values, at| (values.length(at[0]) < values.length(at[1])).into(),
        "extends" => |values, at| {
            let is_next = values.length(at[0]).checked_sub(1) == Some(values.length(at[1]));
            (is_next && values.is_prefix(at[1], at[0])).into()
        },
        "last" => |values, at| values.term(at[0]),
        "change" => |values, at| (values.latest_change(at[0]) == at[0]).into(),
        "latest" => |values, at| (values.latest_change(at[1]) == at[0]).into(),
        "voters" => |values, at| values.logs[at[0]].voters,
        "outgoing" => |values, at| values.logs[at[0]].outgoing,
        "joint" => |values, at| (values.group(at[0]).outgoing != 0).into(),
        "member" => |values, at| (values.sets[at[1]] >> at[0] & 1 == 1).into(),
        "majority" => |values, at| {
            let (agreeing, voters) = (values.sets[at[0]], values.sets[at[1]]);
            Tally::of_bits(voters, agreeing).is_majority().into()
        },
        "near" => |values, at| ((values.sets[at[0]] ^ values.sets[at[1]]).count_ones() <= 1).into(),
        _ => panic!("'{name}' has no meaning"),
    }
}

impl Values {
    pub(super) fn new(servers: usize, founders: Group) -> Values {
        // A bound needs a term other than zero.
        let terms = 2;
        let (sets, logs, by_term_and_length) = Default::default();
        let mut values = Values { servers, terms, sets, logs, by_term_and_length };
        let empty = LastEntry {
            term: 0,
            length: 0,
            older: EMPTY,
            latest_change: EMPTY,
            voters: values.set(founders.voters),
            outgoing: values.set(founders.outgoing),
            is_bound: false,
        };
        values.logs.push(empty);
        values.by_term_and_length.insert((0, 0), EMPTY);
        values
    }

    pub(super) fn sizes(&self) -> Sizes {
        let Values { servers, terms, .. } = *self;
        Sizes { servers, terms, sets: self.sets.len(), logs: self.logs.len() }
    }

    pub(super) fn include_term(&mut self, term: Element) {
        self.terms = self.terms.max(term + 1);
    }

    pub(super) fn set(&mut self, members: Servers) -> Element {
        self.sets.iter().position(|known| *known == members).unwrap_or_else(|| {
            self.sets.push(members);
            self.sets.len() - 1
        })
    }

    pub(super) fn members(&self, set: Element) -> Servers {
        self.sets[set]
    }

    /// The log with one more entry, which has to be the first of this term at its index.
    pub(super) fn append(&mut self, log: Element, term: Element, change: Option<Group>) -> Element {
        let longer = self.logs.len();
        let before = self.logs[log];
        let older = if before.term == term { before.older } else { log };
        let mut entry = LastEntry { term, length: before.length + 1, older, ..before };
        if let Some(group) = change {
            entry.latest_change = longer;
            entry.voters = self.set(group.voters);
            entry.outgoing = self.set(group.outgoing);
        }
        self.logs.push(entry);
        self.by_term_and_length.insert((term, entry.length), longer);
        longer
    }

    /// A log of this length, which no leader has made.
    pub(super) fn bound(&mut self, length: usize) -> Element {
        if length == 0 {
            return EMPTY;
        }
        self.logs.push(LastEntry { term: 1, length, is_bound: true, ..self.logs[EMPTY] });
        self.logs.len() - 1
    }

    pub(super) fn find(&self, term: Element, length: usize) -> Option<Element> {
        self.by_term_and_length.get(&(term, length)).copied()
    }

    pub(super) fn term(&self, log: Element) -> Element {
        self.logs[log].term
    }

    pub(super) fn length(&self, log: Element) -> usize {
        self.logs[log].length
    }

    pub(super) fn latest_change(&self, log: Element) -> Element {
        self.logs[log].latest_change
    }

    pub(super) fn group(&self, log: Element) -> Group {
        let LastEntry { voters, outgoing, .. } = self.logs[log];
        Group { voters: self.sets[voters], outgoing: self.sets[outgoing] }
    }

    /// The term of the entry that ends the prefix of this length.
    pub(super) fn term_at(&self, mut log: Element, length: usize) -> Element {
        while log != EMPTY && length <= self.length(self.logs[log].older) {
            log = self.logs[log].older;
        }
        self.term(log)
    }

    /// The first entries of a log, or all if it has no more.
    pub(super) fn first(&self, log: Element, length: usize) -> Element {
        let length = length.min(self.length(log));
        self.find(self.term_at(log, length), length).expect("a log's prefixes were made before it")
    }

    pub(super) fn is_prefix(&self, short: Element, long: Element) -> bool {
        if self.logs[short].is_bound || self.logs[long].is_bound {
            return short == long || short == EMPTY;
        }
        let length = self.length(short);
        length <= self.length(long) && self.term_at(long, length) == self.term(short)
    }

    pub(super) fn common_prefix(&self, mut one: Element, mut other: Element) -> Element {
        while self.term(one) != self.term(other) {
            let later = if self.term(one) > self.term(other) { &mut one } else { &mut other };
            *later = self.logs[*later].older;
        }
        if self.length(one) < self.length(other) { one } else { other }
    }
}

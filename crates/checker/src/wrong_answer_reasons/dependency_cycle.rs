//! Finds a dependency cycle near one wrong answer, after Adya (1999) and Elle (Kingsbury and Alvaro
//! 2020). Unlike `transactions::cycles`, which classifies the cycles of a whole graph, it derives
//! edges on demand, and also uses the unique elements of a list that has repeated ones.
//!
//! Dependencies follow from real time, from reads of list elements that were appended once, and
//! from reads of register values that only one transaction writes. Other reads give none. So a
//! cycle is always a contradiction, but not every contradiction has a cycle.

use std::collections::VecDeque;

use quorate_history::{Data, KvOp, KvResult};

use crate::hash_table::Table;
use crate::linearizability::multi_key::parts;
use crate::operation_intervals::{NEVER, Operation, Outcome};

/// A shortest cycle that the reads of `wrong` bring about, without `wrong` itself; `None` if there
/// is none, or some text is neither a register nor a list whose elements end with a space.
pub(super) fn around(operations: &[Operation<'_>], wrong: usize) -> Option<Vec<usize>> {
    let order = Dependencies::of(operations)?;
    let shown = order.all[wrong].reads.iter().flat_map(|(key, read)| order.writers(key, read));
    let mut cycle = std::iter::once(wrong).chain(shown).find_map(|from| order.cycle(from))?;
    cycle.retain(|at| *at != wrong);
    cycle.sort_unstable();
    cycle.dedup();
    Some(cycle)
}

/// A transaction, by its effect on keys.
struct Call<'a> {
    /// The latest time at which the transaction took effect; `NEVER` if it may not have.
    completed: u64,
    invoked: u64,
    /// The keys and texts that the transaction read before it wrote these keys.
    reads: Vec<(&'a Data, &'a Data)>,
    /// Each write's key and value, and whether it is an append.
    writes: Vec<(&'a Data, &'a Data, bool)>,
}

struct Dependencies<'a> {
    all: Vec<Call<'a>>,
    /// By key and element or value the transaction that writes it; `None` if there are several.
    by: Table<(&'a Data, &'a [u8]), Option<usize>>,
    /// For each key, the longest text that was read, and its reader.
    longest: Table<&'a Data, (&'a Data, usize)>,
}

/// The elements of a list, each with the space behind it.
fn elements(list: &[u8]) -> impl Iterator<Item = &[u8]> {
    list.split_inclusive(|byte| *byte == b' ')
}

impl<'a> Dependencies<'a> {
    fn of(operations: &[Operation<'a>]) -> Option<Self> {
        let mut are_lists: Table<&Data, bool> = Table::default();
        let mut this = Self { all: Vec::new(), by: Table::default(), longest: Table::default() };
        for (at, operation) in operations.iter().enumerate() {
            let mut reads = Vec::new();
            let mut writes: Vec<(&Data, &Data, bool)> = Vec::new();
            let is_failed = matches!(operation.outcome, Outcome::Failed(_));
            for (op, answer) in parts(operation).into_iter().filter(|_| !is_failed) {
                let key = op.key();
                match (op, answer) {
                    (KvOp::Get { .. }, Some(KvResult::Get { value: Some(read) })) => {
                        if writes.iter().all(|(other, ..)| *other != key) {
                            reads.push((key, read));
                        }
                        let longest = this.longest.entry(key).or_insert((read, at));
                        if longest.0.len() < read.len() {
                            *longest = (read, at);
                        }
                    }
                    (KvOp::Put { value, .. }, _) => writes.push((key, value, false)),
                    (KvOp::Append { value, .. }, _) => writes.push((key, value, true)),
                    _ => {}
                }
            }
            for (key, value, is_element) in &writes {
                let is_whole = value.ends_with(b" ") && elements(value).count() == 1;
                let is_as_others = *are_lists.entry(*key).or_insert(*is_element) == *is_element;
                if !is_as_others || *is_element && !is_whole {
                    return None;
                }
                let by = this.by.entry((*key, &value[..])).or_insert(Some(at));
                *by = by.filter(|by| *by == at);
            }
            let (invoked, completed) = (operation.invoked, operation.completed);
            this.all.push(Call { completed, invoked, reads, writes });
        }
        Some(this)
    }

    /// The writers of the elements, or of the value, that a read shows.
    fn writers(&self, key: &'a Data, read: &'a Data) -> impl Iterator<Item = usize> {
        let by = elements(read).chain([&read[..]]);
        by.filter_map(move |part| self.by.get(&(key, part)).copied().flatten())
    }

    /// Whether `by` is the only transaction that wrote a value or an element.
    fn is_by(&self, key: &Data, part: &Data, by: usize) -> bool {
        self.by.get(&(key, &part[..])) == Some(&Some(by))
    }

    /// A shortest cycle through `start`, with the transactions that prove its edges.
    fn cycle(&self, start: usize) -> Option<Vec<usize>> {
        let mut came_from: Table<usize, (usize, Option<usize>)> = Table::default();
        let mut next = VecDeque::from([start]);
        while let Some(at) = next.pop_front() {
            for to in 0..self.all.len() {
                if to == at || came_from.contains_key(&to) {
                    continue;
                }
                let Some(shown_by) = self.precedes(at, to) else { continue };
                came_from.insert(to, (at, shown_by));
                if to != start {
                    next.push_back(to);
                    continue;
                }
                let (mut cycle, mut at) = (Vec::new(), start);
                loop {
                    let (from, shown_by) = came_from[&at];
                    cycle.push(from);
                    cycle.extend(shown_by);
                    at = from;
                    if at == start {
                        return Some(cycle);
                    }
                }
            }
        }
        None
    }

    /// Whether one transaction has to come before another if both took effect, and which third one
    /// shows that.
    fn precedes(&self, one: usize, other: usize) -> Option<Option<usize>> {
        let (before, after) = (&self.all[one], &self.all[other]);
        if before.completed != NEVER && before.completed < after.invoked {
            return Some(None);
        }
        // `other` read a write of `one`, or `one` missed a write of `other`.
        let has_read = after.reads.iter().any(|(key, read)| {
            before.writes.iter().any(|(written, part, is_element)| {
                written == key
                    && self.is_by(key, part, one)
                    && if *is_element { has(read, part) } else { read == part }
            })
        });
        if has_read {
            return Some(None);
        }
        let missed = before.reads.iter().find_map(|(key, read)| {
            after.writes.iter().find_map(|(written, part, is_element)| {
                if written != key || !self.is_by(key, part, other) {
                    return None;
                }
                match is_element {
                    true => (!has(read, part)).then_some(None),
                    false => self.is_older(key, read, other),
                }
            })
        });
        if missed.is_some() {
            return missed;
        }
        before.writes.iter().find_map(|(key, first, is_element)| {
            let (list, reader) = self.longest.get(key).filter(|_| *is_element)?;
            let position = |part: &Data| elements(list).position(|element| element == &part[..]);
            let first = position(first).filter(|_| self.is_by(key, first, one))?;
            let mut parts = after.writes.iter().filter(|(other, ..)| other == key);
            let is_later = |part| position(part).is_some_and(|position| position > first);
            let is_shown = parts.any(|(_, part, _)| self.is_by(key, part, other) && is_later(part));
            is_shown.then_some(Some(*reader))
        })
    }

    /// Whether a register had `value` before `writer` wrote to it, and which transaction shows
    /// that. It had if the value is the initial one, if its write completed earlier, or if `writer`
    /// read it.
    fn is_older(&self, key: &'a Data, value: &'a Data, writer: usize) -> Option<Option<usize>> {
        let writer = &self.all[writer];
        match self.by.get(&(key, &value[..])) {
            None => value.is_empty().then_some(None),
            Some(None) => None,
            Some(Some(_)) if writer.reads.contains(&(key, value)) => Some(None),
            Some(Some(by)) => (self.all[*by].completed < writer.invoked).then_some(Some(*by)),
        }
    }
}

/// Whether a list has an element.
fn has(list: &Data, element: &Data) -> bool {
    elements(list).any(|other| other == &element[..])
}

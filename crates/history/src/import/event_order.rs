//! Puts the events of a Jepsen history in real-time order. A file shows that order in up to three
//! ways: by its lines, by `:index` and by `:time`. Wherever they disagree, a remark says which one
//! counts.
//!
//! Unique indexes count first, as in Jepsen, whose threads read the clock shortly before they log
//! an event. Times count next, since the logs of single clients may have been joined.

use std::collections::{BTreeMap, BTreeSet};

use super::Import;
use super::event_pairing::{ProcessEvent, Type, of_clients};
use crate::Reason;

pub(super) fn sort(events: &mut [ProcessEvent<'_>], import: &mut Import<'_>) {
    let is_indexed = has_unique_indexes(events);
    let indexes = of_clients(events).filter_map(|event| Some((event.index?, event.at)));
    let mut late = LateEvents::default();
    // An index that repeats is late as well.
    for (position, (index, at)) in indexes.enumerate() {
        late.add((index, std::cmp::Reverse(position)), at);
    }
    late.report(if is_indexed { Reason::SortedByIndex } else { Reason::IndexIgnored }, import);
    if is_indexed && late.first.is_some() {
        sort_by(events, |event| &mut event.index);
    }
    let mut late = LateEvents::default();
    for (time, at) in of_clients(events).filter_map(|event| Some((event.time?, event.at))) {
        late.add(time, at);
    }
    if late.first.is_none() {
        return;
    }
    let is_timed = of_clients(events).all(|event| event.time.is_some());
    if !is_indexed && is_timed && (clocks_advance(events) || !is_paired(events)) {
        late.report(Reason::SortedByTime, import);
        sort_by(events, |event| &mut event.time);
        mark_ties(events);
    } else {
        late.report(Reason::TimeIgnored, import);
    }
}

/// Counts the events whose time or index is less than that of an earlier one.
#[derive(Default)]
pub(super) struct LateEvents<K> {
    highest: Option<K>,
    events: u64,
    /// The offset of the first one.
    first: Option<usize>,
}

impl<K: Copy + Ord> LateEvents<K> {
    /// Takes the next event, and returns whether it is late.
    pub(super) fn add(&mut self, key: K, at: usize) -> bool {
        let is_late = Some(key) < self.highest;
        if is_late {
            self.events += 1;
            self.first.get_or_insert(at);
        } else {
            self.highest = Some(key);
        }
        is_late
    }

    pub(super) fn report(&self, reason: Reason, import: &mut Import<'_>) {
        if let Some(at) = self.first {
            let line = import.line_of(at);
            import.remarks.note_order(reason, self.events, line);
        }
    }
}

fn has_unique_indexes(events: &[ProcessEvent<'_>]) -> bool {
    let mut indexes: Vec<_> = of_clients(events).map(|event| event.index).collect();
    indexes.sort_unstable();
    indexes.first() != Some(&None) && indexes.windows(2).all(|pair| pair[0] != pair[1])
}

/// Sorts by a field that all clients' events have. Any other event without it follows its
/// predecessor.
fn sort_by<K: Copy + Ord>(
    events: &mut [ProcessEvent<'_>],
    field: for<'e> fn(&'e mut ProcessEvent<'_>) -> &'e mut Option<K>,
) {
    let mut previous = None;
    for event in events.iter_mut() {
        previous = field(event).or(previous);
        *field(event) = previous;
    }
    events.sort_by_cached_key(|&(mut event)| *field(&mut event));
}

/// Whether no process has an event with an earlier time than its previous one.
fn clocks_advance(events: &[ProcessEvent<'_>]) -> bool {
    let mut clocks = BTreeMap::new();
    of_clients(events).all(|event| clocks.insert(event.process, event.time).flatten() <= event.time)
}

/// Whether each process alternates between invocations and completions.
fn is_paired(events: &[ProcessEvent<'_>]) -> bool {
    let mut open = BTreeSet::new();
    of_clients(events).all(|event| match event.kind {
        Type::Invoke => open.insert(event.process),
        _ => open.remove(&event.process),
    })
}

/// Makes the events of several clients at one time concurrent: the file's order has proved to mean
/// nothing between clients.
fn mark_ties(events: &mut [ProcessEvent<'_>]) {
    for tied in events.chunk_by_mut(|one, other| one.time == other.time) {
        let first = tied.iter().find_map(|event| event.process);
        if of_clients(tied).any(|event| event.process != first) {
            tied[1..].iter_mut().for_each(|event| event.is_tied = true);
        }
    }
}

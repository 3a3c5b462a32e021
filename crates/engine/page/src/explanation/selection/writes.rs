//! Finds the writes that decided a wrong answer: the one that put the wrong value in its place, and
//! the one that should have kept the right value there.
//!
//! A write is whatever carries a value to where it may stay: to a file, or in a request to a
//! service. It is recognised by its text, so nothing has to be known of the format or the protocol.
//!
//! The deciding write need not be near a fault, and the twin may have it too. Of the wrong value it
//! is the last to arrive at each destination, such as a late retry or a replica's old copy. Of any
//! other value it is one that failed, was cut short, was undone or never arrived, or else two equal
//! ones, or else the last.
//!
//! # Limits
//!
//! It misses a value in the middle of a long write, a row whose fields touch, as SQLite's do, and a
//! snapshot that is wrong only by what it lacks. A traced run keeps the first 16 KiB of each write
//! to a file, and the last 8 MiB of those.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::evidence::Evidence;
use super::named_value::{NamedValue, is_small_number};
use super::sought_data::{self, SoughtData};
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::tokens;

/// A value gives at most so many writes: enough for a retry, and one more at another place.
const MAX_WRITES_OF_VALUE: usize = 3;
/// A longer text is a page or a snapshot, in which any small number occurs by chance.
const MAX_RECORD_BYTES: usize = 200;
/// A request that begins with one of these names a key, but changes nothing.
const READING_VERBS: [&str; 10] =
    ["exists", "fetch", "get", "head", "hget", "hgetall", "lrange", "mget", "read", "select"];

/// A write that a report should show.
#[derive(Clone, Copy)]
pub(super) struct DecidingWrite<'a> {
    pub(super) step: &'a Observation,
    /// Where in its text it has what the failure is about.
    pub(super) offset: usize,
}

struct Write<'a> {
    step: &'a Observation,
    text: &'a str,
    /// The position at which it can take effect. A delayed request overwrites those sent after it.
    arrival: Option<usize>,
}

/// A machine, with a file of it or a shape of request to it.
type Destination<'a> = (u32, &'a str);

/// The deciding writes, the most telling first. The values take turns.
pub(super) fn deciding<'a>(
    evidence: &Evidence<'a>,
    values: &[NamedValue],
) -> Vec<DecidingWrite<'a>> {
    let destinations = by_destination(evidence);
    let mut ranked = Vec::new();
    for sought in sought_data::of_failure(evidence, values) {
        let found = carriers(evidence, &destinations, &sought);
        let chosen =
            if sought.is_wrong_answer { last_arrivals(found) } else { suspects(evidence, found) };
        let chosen = chosen.into_iter().take(MAX_WRITES_OF_VALUE);
        let chosen =
            chosen.map(|it| DecidingWrite { step: it.step, offset: sought.offset_in(it.text) });
        ranked.extend(chosen.enumerate());
    }
    ranked.sort_by_key(|(turn, _)| *turn);
    let mut seen = BTreeSet::new();
    ranked.into_iter().map(|(_, write)| write).filter(|it| seen.insert(it.step.position)).collect()
}

/// The writes to each destination, in the order of their arrival.
fn by_destination<'a>(evidence: &Evidence<'a>) -> Vec<Vec<Write<'a>>> {
    let mut all: BTreeMap<Destination<'a>, Vec<Write<'a>>> = BTreeMap::new();
    for (destination, write) in evidence.steps.iter().filter_map(|it| write_in(evidence, it)) {
        all.entry(destination).or_default().push(write);
    }
    all.values_mut().for_each(|writes| writes.sort_by_key(|it| it.arrival));
    all.into_values().collect()
}

fn write_in<'a>(
    evidence: &Evidence<'a>,
    step: &'a Observation,
) -> Option<(Destination<'a>, Write<'a>)> {
    let event = &evidence.links.events[step.position];
    if step.category != Category::Request {
        let operation = event.disk.first()?;
        let write = Write { step, text: operation.text()?, arrival: Some(step.position) };
        return Some(((step.node?, &operation.path), write));
    }
    let exchange = event.exchanges.iter().find(|it| !only_reads(&it.request))?;
    let arrival = exchange.received_in.and_then(|step| evidence.links.position_of(step));
    let write =
        Write { step, text: &step.action, arrival: arrival.filter(|at| *at < evidence.end) };
    (!evidence.is_periodic(step)).then_some(((exchange.to, &step.shape), write))
}

fn only_reads(request: &str) -> bool {
    let verb = tokens::of(request).next().unwrap_or_default();
    READING_VERBS.iter().any(|it| it.eq_ignore_ascii_case(verb))
}

/// For each destination, the writes that have the data. Key and value together leave no doubt. But
/// an absent or binary value has no text, and a system with one register needs no key.
fn carriers<'w, 'a>(
    evidence: &Evidence<'_>,
    destinations: &'w [Vec<Write<'a>>],
    sought: &SoughtData,
) -> Vec<Vec<&'w Write<'a>>> {
    let mut found = Vec::new();
    for writes in destinations {
        let has_keys = writes.iter().any(|it| sought.has_key_in(it.text));
        let mut carriers = with_value(writes, sought, has_keys);
        if evidence.repeats_an_operation(writes[0].step) {
            // A client's request says no more than its operation, unless the client has repeated it.
            carriers = carriers.into_iter().skip(1).collect();
        } else if carriers.is_empty() {
            carriers.extend(with_key_alone(writes, sought));
        }
        found.push((has_keys, carriers));
    }
    found.retain(|(_, carriers)| !carriers.is_empty());
    // Where others name the key, a number without it is something else.
    let needs_keys = found.iter().any(|(has_keys, _)| *has_keys);
    found.into_iter().filter(|(has_keys, _)| *has_keys == needs_keys).map(|it| it.1).collect()
}

fn with_value<'w, 'a>(
    writes: &'w [Write<'a>],
    sought: &SoughtData,
    has_keys: bool,
) -> Vec<&'w Write<'a>> {
    let counts = Vec::from_iter(writes.iter().map(|write| {
        let of_values = sought.values.iter().map(|value| occurrences(write.text, value, has_keys));
        of_values.sum::<usize>()
    }));
    // Each statement with a `$1` has a 1, and does not write it.
    let may_be_constant =
        writes.len() > MAX_OCCASIONAL && sought.values.iter().all(|it| is_small_number(it));
    let constant = counts.iter().copied().min().filter(|_| may_be_constant).unwrap_or(0);
    let carriers = writes.iter().zip(counts).filter(|(_, count)| *count > constant);
    carriers.map(|it| it.0).filter(|it| !has_keys || sought.has_key_in(it.text)).collect()
}

/// Without a key, a small number has to stand alone in a record, and not be a part of a time.
fn occurrences(text: &str, value: &str, has_keys: bool) -> usize {
    if has_keys || !is_small_number(value) {
        tokens::offsets_of(value, text).count()
    } else if text.len() <= MAX_RECORD_BYTES {
        tokens::of(text).filter(|token| *token == value).count()
    } else {
        0
    }
}

/// The last write of the key, at a time when it can have had the value.
fn with_key_alone<'w, 'a>(writes: &'w [Write<'a>], sought: &SoughtData) -> Option<&'w Write<'a>> {
    let during = sought.written_during.as_ref()?;
    writes.iter().rfind(|it| during.contains(&it.step.position) && sought.has_key_in(it.text))
}

/// A read returns what has arrived last.
fn last_arrivals<'w, 'a>(found: Vec<Vec<&'w Write<'a>>>) -> Vec<&'w Write<'a>> {
    let mut last = Vec::from_iter(found.iter().filter_map(|writes| writes.last().copied()));
    last.retain(|it| it.arrival.is_some());
    last.sort_by_key(|it| Reverse(it.arrival));
    last
}

/// Why a write may have decided, the likeliest reason first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Suspicion {
    Lost,
    Repeated,
    Last,
}

/// The writes that went wrong, and then the last to each destination.
fn suspects<'w, 'a>(evidence: &Evidence<'_>, found: Vec<Vec<&'w Write<'a>>>) -> Vec<&'w Write<'a>> {
    let mut groups = Vec::new();
    for writes in found {
        let (lost, kept): (Vec<_>, Vec<_>) =
            writes.into_iter().partition(|it| is_lost(evidence, it));
        groups.push(match kept[..] {
            [] => (Suspicion::Lost, vec![lost[0]]),
            [.., one, other] if one.text == other.text => (Suspicion::Repeated, vec![other, one]),
            [.., last] => match lost.iter().find(|it| it.step.position > last.step.position) {
                Some(later) => (Suspicion::Lost, vec![*later, last]),
                None => (Suspicion::Last, vec![last]),
            },
        });
    }
    groups.sort_by_key(|(suspicion, writes)| (*suspicion, Reverse(writes[0].arrival)));
    groups.into_iter().flat_map(|(_, writes)| writes).collect()
}

/// Whether a write has never arrived, has failed, was cut short, or was undone.
fn is_lost(evidence: &Evidence<'_>, write: &Write<'_>) -> bool {
    write.arrival.is_none()
        || write.step.category == Category::Fault
        || evidence.links.undone.get(&write.step.position).is_some_and(|(at, _)| *at < evidence.end)
}

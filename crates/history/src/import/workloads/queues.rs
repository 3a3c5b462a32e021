//! Jepsen's tests of queues (`:enqueue`, `:dequeue`, `:drain`), as a register for each element: it
//! holds null, then `queued`, then `taken`. So each element is taken at most once, and only after
//! its enqueue was invoked. The order of dequeues is not judged: most concurrent queues promise
//! none.
//!
//! A drain takes elements until the queue is empty. So an element is lost if it was enqueued before
//! a drain and its dequeue was not invoked by the drain's end, unless an operation of unknown
//! outcome took it. Such a dequeue took at most one element, and such a drain any number. A dequeue
//! that returns nil is a drain that found nothing.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::import::ImportError;
use crate::import::canonical_values::canonical;
use crate::import::edn::{Form, Kind};
use crate::import::event_pairing::{ProcessEvent, Type, Workload};
use crate::import::independent_keys::qualified;
use crate::{Data, Model, Op, OpResult, RegisterOp, RegisterResult, Value};

const QUEUED: Data = Data::short(b"queued");
const TAKEN: Data = Data::short(b"taken");

/// The function of a synthetic event: a drain did not find this element.
const MISSED: &str = "missed";

/// An enqueued element, with the indexes of its events.
struct Element<'a> {
    name: Form<'a>,
    /// The invocation of its enqueue.
    invoked: usize,
    /// The event that acknowledged it.
    added: Option<usize>,
    /// The invocation of the operation that took it.
    taken: Option<usize>,
}

/// A dequeue or a drain, with the indexes of its invocation and its completion, if any.
struct Taker {
    process: u64,
    from: usize,
    to: Option<usize>,
}

/// A drain that was answered, or a dequeue that found the queue empty.
struct Drain {
    from: usize,
    /// The drain had all its elements only after this event, so it found the queue empty later.
    has_all: usize,
    to: usize,
}

/// Splits events so that each concerns one element. A dequeue that took none becomes a note.
pub(super) fn by_element(
    events: Vec<ProcessEvent<'_>>,
) -> Result<Vec<ProcessEvent<'_>>, ImportError> {
    let mut queues: BTreeMap<Option<Data>, Vec<usize>> = BTreeMap::new();
    for (at, event) in events.iter().enumerate().filter(|(_, event)| event.process.is_some()) {
        queues.entry(event.key_name()).or_default().push(at);
    }
    let mut all = BTreeMap::new();
    for indexes in queues.into_values() {
        let own: Vec<_> = indexes.iter().map(|&at| events[at]).collect();
        all.extend(replacements(&own)?.into_iter().map(|(at, parts)| (indexes[at], parts)));
    }
    Ok(replaced(events, all))
}

/// For the events of one queue, the replacements of the event at each index.
fn replacements<'a>(
    events: &[ProcessEvent<'a>],
) -> Result<BTreeMap<usize, Vec<ProcessEvent<'a>>>, ImportError> {
    let mut added: BTreeMap<Cow<'_, str>, Element<'_>> = BTreeMap::new();
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut replacements: BTreeMap<usize, Vec<ProcessEvent<'_>>> = BTreeMap::new();
    let (mut drains, mut unknown) = (Vec::new(), Vec::new());
    for (at, event) in events.iter().enumerate() {
        let Some(process) = event.process else { continue };
        match (event.f, event.kind) {
            ("enqueue", Type::Invoke) => {
                let element = Element { name: event.value, invoked: at, added: None, taken: None };
                if added.insert(canonical(event.value), element).is_some() {
                    return Err(event.value.error(format!(
                        "{} is enqueued twice: elements have to be unique",
                        event.value.text
                    )));
                }
                open.insert(process, at);
            }
            ("enqueue", kind) => {
                let invoked = open.remove(&process).map(|from| canonical(events[from].value));
                if let Some(element) = invoked.and_then(|name| added.get_mut(&name)) {
                    element.added = (kind == Type::Ok).then_some(at);
                }
            }
            ("dequeue" | "drain", Type::Invoke) => {
                open.insert(process, at);
                replacements.insert(at, Vec::new());
            }
            ("dequeue" | "drain", kind) => {
                let from = open.remove(&process).ok_or_else(|| {
                    let what =
                        format!("process {process} completes an operation that it has not begun");
                    event.value.error(what)
                })?;
                replacements.insert(at, Vec::new());
                let mut has_all = from;
                for (number, element) in taken(event)?.iter().enumerate() {
                    if let Some(element) = added.get_mut(&canonical(*element)) {
                        element.taken = element.taken.or(Some(from));
                        has_all = has_all.max(element.invoked);
                    }
                    let process = nth(process, number);
                    take(&mut replacements, events, (from, Some(at)), process, "dequeue", element);
                }
                match kind {
                    Type::Ok if event.f == "drain" || event.value.is_nil() => {
                        drains.push(Drain { from, has_all, to: at })
                    }
                    Type::Info => unknown.push(Taker { process, from, to: Some(at) }),
                    _ => {}
                }
            }
            _ => {}
        }
    }
    let never_ended = open.into_iter().filter(|(_, from)| events[*from].f != "enqueue");
    unknown.extend(never_ended.map(|(process, from)| Taker { process, from, to: None }));
    let drains = when_empty(events, added.values(), drains, &unknown);
    for (drain, name, by) in missed(events, added.into_values(), drains, unknown) {
        if let Some(Taker { process, from, to }) = by {
            take(&mut replacements, events, (from, to), process, "dequeue", &name);
        }
        let process = events[drain.1].process.unwrap_or_default();
        let process = nth(process, replacements[&drain.1].len());
        take(&mut replacements, events, (drain.0, Some(drain.1)), process, MISSED, &name);
    }
    Ok(replacements)
}

fn replaced<'a>(
    events: Vec<ProcessEvent<'a>>,
    mut replacements: BTreeMap<usize, Vec<ProcessEvent<'a>>>,
) -> Vec<ProcessEvent<'a>> {
    let events = events.into_iter().enumerate();
    let events = events.flat_map(|(at, event)| match replacements.remove(&at) {
        None => vec![event],
        // An event without a process becomes a note.
        Some(none) if none.is_empty() => vec![ProcessEvent { process: None, ..event }],
        Some(parts) => parts,
    });
    events.collect()
}

/// A synthetic process for each element that `process` takes at once, since a client has one
/// operation at a time. The low 32 bits keep the real process.
const fn nth(process: u64, number: usize) -> u64 {
    process.wrapping_add((number as u64) << 32)
}

/// The elements that a dequeue or a drain returned.
pub(super) fn taken<'a>(event: &ProcessEvent<'a>) -> Result<Vec<Form<'a>>, ImportError> {
    match (event.kind, event.f, event.value.kind) {
        (Type::Ok, _, Kind::Nil) => Ok(Vec::new()),
        (Type::Ok, "drain", Kind::Sequence | Kind::Set) => Ok(event.value.items().collect()),
        (Type::Ok, "dequeue", _) => Ok(vec![event.value]),
        (Type::Ok, ..) => {
            Err(event.value.error(format!("{} is not a list of elements", event.value.text)))
        }
        _ => Ok(Vec::new()),
    }
}

/// For each drain, the span of events in which it found the queue empty.
///
/// Several elements in turn may keep the queue non-empty, but each register models only one. The
/// span of such a drain starts where only the last of those elements is left to miss. All other
/// drains keep their own span.
fn when_empty<'e>(
    events: &[ProcessEvent<'_>],
    elements: impl Iterator<Item = &'e Element<'e>>,
    drains: Vec<Drain>,
    unknown: &[Taker],
) -> Vec<(usize, usize)> {
    let mut stays: Vec<_> = elements.filter_map(|it| Some((it.added?, it.taken))).collect();
    stays.sort_unstable();
    let mut takers: Vec<usize> = unknown.iter().map(|taker| taker.from).collect();
    takers.sort_unstable_by_key(|from| std::cmp::Reverse(*from));
    // `latest[n]`: the event until which one of the first n acknowledged elements is certainly
    // queued.
    let mut latest = vec![0];
    for (_, taken) in &stays {
        let taker =
            || takers.pop_if(|from| events[*from].f == "dequeue").or(takers.last().copied());
        latest.push(taken.or_else(taker).unwrap_or(usize::MAX).max(latest[latest.len() - 1]));
    }
    let span = |Drain { from, has_all, to }| {
        let mut now = from;
        loop {
            match latest[stays.partition_point(|(added, _)| *added < now)].max(has_all) {
                next if next > to => return (now, to),
                next if next > now => now = next,
                _ => return (from, to),
            }
        }
    };
    drains.into_iter().map(span).collect()
}

/// The elements that a drain should have found and did not. Each comes with the first such drain
/// and, if there is one, a dequeue of unknown outcome that may have taken it earlier.
///
/// Each such dequeue takes at most one element. A dequeue that can explain one missed element can
/// also explain all that were missed later. So a greedy assignment, in the order of the misses,
/// explains as many as possible.
fn missed<'a>(
    events: &[ProcessEvent<'_>],
    elements: impl Iterator<Item = Element<'a>>,
    mut drains: Vec<(usize, usize)>,
    unknown: Vec<Taker>,
) -> Vec<((usize, usize), Form<'a>, Option<Taker>)> {
    let (mut dequeues, unknown): (Vec<Taker>, Vec<Taker>) =
        unknown.into_iter().partition(|taker| events[taker.from].f == "dequeue");
    let unknown_drain = unknown.iter().map(|drain| drain.from).min().unwrap_or(usize::MAX);
    // Sort by start, then let `drains[i]` be the drain in `drains[i..]` that ended first.
    drains.sort_unstable();
    for at in (1..drains.len()).rev() {
        if drains[at].1 < drains[at - 1].1 {
            drains[at - 1] = drains[at];
        }
    }
    let first_without = |Element { name, added, taken, .. }: Element<'a>| {
        let added = added?;
        let at = drains.partition_point(|(from, _)| *from < added);
        let drain = *drains.get(at)?;
        let is_missed = taken.unwrap_or(unknown_drain) > drain.1;
        is_missed.then_some((drain, name, taken.is_some()))
    };
    let mut missed: Vec<_> = elements.filter_map(first_without).collect();
    missed.sort_by_key(|((_, end), name, _)| (*end, name.at));
    dequeues.sort_by_key(|taker| std::cmp::Reverse(taker.from));
    let explained = missed.into_iter().map(|(drain, name, is_taken_later)| {
        let is_before = dequeues.last().is_some_and(|taker| taker.from < drain.1);
        (drain, name, if is_before && !is_taken_later { dequeues.pop() } else { None })
    });
    explained.collect()
}

/// Adds an operation on one element that spans the events `from` to `to`.
fn take<'a>(
    replacements: &mut BTreeMap<usize, Vec<ProcessEvent<'a>>>,
    events: &[ProcessEvent<'a>],
    (from, to): (usize, Option<usize>),
    process: u64,
    f: &'static str,
    element: &Form<'a>,
) {
    for at in std::iter::once(from).chain(to) {
        let event = ProcessEvent { process: Some(process), f, value: *element, ..events[at] };
        replacements.entry(at).or_insert_with(|| vec![events[at]]).push(event);
    }
}

/// Elements of a queue, each with its own register.
pub(super) struct Elements;

impl Workload for Elements {
    const MODEL: Model = Model::Register;
    const HAS_EVENTS_OF_FILE: bool = false;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let key = qualified(event, event.value);
        let (queued, taken) = (Value::Data(QUEUED), Value::Data(TAKEN));
        let (old, new) = match event.f {
            "enqueue" => (Value::Null, queued),
            "dequeue" => (queued, taken),
            MISSED => (queued.clone(), queued),
            _ => return Err(event.unknown_function(":enqueue, :dequeue and :drain")),
        };
        Ok(RegisterOp::Cas { key, old, new }.into())
    }

    fn ok_to_result(
        &mut self,
        _invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        Ok(RegisterResult::Cas { succeeded: Some(event.f != MISSED) }.into())
    }
}

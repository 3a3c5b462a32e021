//! Jepsen's independent keys: one test runs a workload on many keys, and writes each value as
//! `[key value]`. Other programs write a `:key` beside the value.
//!
//! This module moves the key into [`ProcessEvent::key`], so that a workload sees its own values.
//! Where a pair may be a key with a value or a value by itself, a remark says how it was read.

use std::collections::BTreeMap;

use super::canonical_values::{canonical, key};
use super::edn::{Form, Kind};
use super::event_pairing::{ProcessEvent, Type, invocations, of_clients};
use super::micro_ops::is_keyed_transaction;
use super::{Import, ImportError};
use crate::{Data, WorkloadKind};

/// Gives each event of a client its key, if the history has keys. Without one of Jepsen's
/// workloads, only a `:key` counts.
pub(super) fn split(
    events: &mut [ProcessEvent<'_>],
    workload: Option<WorkloadKind>,
    import: &mut Import<'_>,
) -> Result<(), ImportError> {
    use WorkloadKind::{Broadcast, Counter, GSet, PnCounter, Set, SetFinal, SetFull};
    let has_pairs = workload.is_some_and(|workload| has_pairs(events, workload, import));
    // The `:key` of a failure may only describe its error.
    let has_key =
        |it: &ProcessEvent<'_>| it.key.is_some() && matches!(it.kind, Type::Invoke | Type::Ok);
    if !has_pairs && !of_clients(events).any(has_key) {
        events.iter_mut().for_each(|event| event.key = None);
        return Ok(());
    }
    // The answer of a counter or a set cannot be mistaken for a pair.
    let allows_bare_answers =
        matches!(workload, Some(Counter | PnCounter | Set | SetFinal | SetFull | Broadcast | GSet));
    let mut open = BTreeMap::new();
    for at in 0..events.len() {
        let Some(process) = events[at].process else { continue };
        if events[at].kind == Type::Invoke {
            if has_pairs && !(events[at].is_query() && events[at].value.is_nil()) {
                unwrap(&mut events[at])?;
            }
            open.insert(process, at);
        } else if let Some(from) = open.remove(&process) {
            let invoked = events[from].key;
            let written = events[at].value;
            if has_pairs {
                unwrap_completion(&mut events[at], invoked, allows_bare_answers)?;
            }
            let completion = events[at];
            if completion.kind == Type::Ok {
                let name = completion.key.or(invoked).ok_or_else(|| no_key(&completion))?;
                expect_key(name, invoked).map_err(|what| written.error(what))?;
            }
            events[from].key = invoked.or(completion.key);
            events[at].key = events[from].key;
        }
    }
    // A read without an answer says nothing about any key.
    let any_key = of_clients(events).find_map(|event| event.key);
    for event in events.iter_mut().filter(|it| it.process.is_some() && it.key.is_none()) {
        if event.kind == Type::Invoke && event.f != "read" {
            return Err(no_key(event));
        }
        event.key = any_key;
    }
    Ok(())
}

/// The key in our models for `name`, which exists once for each independent key.
pub(super) fn qualified(event: &ProcessEvent<'_>, name: Form<'_>) -> Data {
    match event.key {
        Some(outer) => format!("[{} {}]", canonical(outer), canonical(name)).into(),
        None => event.name_of_key(name),
    }
}

/// The key in the model `kv` for a workload with rules of its own: the function, and after a space
/// the independent key.
pub(super) fn function_and_key(event: &ProcessEvent<'_>) -> Data {
    match event.key {
        Some(name) => format!("{} {}", event.f, canonical(name)).into(),
        None => event.f.into(),
    }
}

/// Gives a process another client for each key, so that no session connects two keys.
pub(super) fn split_sessions(events: &mut [ProcessEvent<'_>], import: &mut Import<'_>) {
    let highest = of_clients(events).filter_map(|event| event.process).max().unwrap_or(0);
    let stride = 10_u64.saturating_pow(highest.max(10).ilog10() + 1);
    let mut keys: BTreeMap<u64, BTreeMap<Data, u64>> = BTreeMap::new();
    for event in events {
        let Some((process, name)) = event.process.zip(event.key_name()) else { continue };
        let own = keys.entry(process).or_default();
        let next = own.len() as u64;
        let number = *own.entry(name).or_insert(next);
        event.process = Some(process.wrapping_add(number.wrapping_mul(stride)));
    }
    if keys.values().any(|own| own.len() > 1) {
        import.assume(&format!(
            "each key has its own sessions: a client's number grows by {stride} with each new key"
        ));
    }
}

/// Whether the values are written as `[key value]`.
fn has_pairs(events: &[ProcessEvent<'_>], workload: WorkloadKind, import: &mut Import<'_>) -> bool {
    use WorkloadKind::*;
    let queries = || invocations(events).filter(|event| event.is_query());
    let updates = || invocations(events).filter(|event| !event.is_query());
    let answers = || of_clients(events).filter(|it| it.is_query() && it.kind == Type::Ok);
    // A query has no argument, so this shape has no other meaning.
    let asks_for_key = queries().any(|event| event.value.pair().is_some_and(|it| it.1.is_nil()));
    let are_updates_pairs = is_each(updates(), |event| parts(event).is_some());
    let (is_keyed, is_ambiguous) = match workload {
        ListAppend | RwRegister | LongFork => {
            (invocations(events).any(|event| is_keyed_transaction(event.value)), false)
        }
        Counter | PnCounter => {
            (invocations(events).any(|event| event.value.pair().is_some()), false)
        }
        Bank | BankAllowNegative if updates().next().is_some() => {
            (updates().any(|event| event.value.pair().is_some()), false)
        }
        Bank | BankAllowNegative => {
            let has_balances = |it: Form<'_>| matches!(it.kind, Kind::Map | Kind::Sequence);
            (answers().any(|event| after_plain_key(event.value).is_some_and(has_balances)), false)
        }
        Set | SetFinal | SetFull | Broadcast | GSet => {
            let is_set =
                |it: &ProcessEvent<'_>| after_plain_key(it.value).is_some_and(Form::is_collection);
            let fits = updates().all(|event| after_plain_key(event.value).is_some())
                && is_each(answers().filter(|event| !event.value.is_nil()), is_set);
            let is_answered_by_key = answers().next().is_none()
                || answers().any(|it| it.value.pair().is_some_and(|(_, set)| set.is_collection()));
            let is_keyed = fits || asks_for_key && is_answered_by_key;
            (is_keyed, is_keyed != asks_for_key)
        }
        Queue | FifoQueue => (asks_for_key, are_updates_pairs && !asks_for_key),
        UniqueIds => (asks_for_key, false),
        // `mutex` finds the names of locks.
        Mutex => (false, false),
        Echo | Kafka => (false, false),
        CasRegister => {
            // The majority decides, so that a malformed invocation is refused and does not change
            // the meaning of the others.
            let has_reads = queries().next().is_some();
            let deciding = || invocations(events).filter(|event| event.is_query() || !has_reads);
            let paired = deciding().filter(|event| parts(event).is_some()).count();
            let swaps = updates().filter(|event| event.f == "cas");
            let is_keyed_swap = |event: &ProcessEvent<'_>| {
                event.value.tuple::<3>().is_some() || after_plain_key(event.value).is_some()
            };
            let swaps_by_key = are_updates_pairs && is_each(swaps, is_keyed_swap);
            let is_keyed = swaps_by_key || 2 * paired > deciding().count();
            let has_versions =
                || queries().any(|event| event.value.pair().is_some_and(|it| is_versioned(it.1)));
            let is_certain = swaps_by_key || is_keyed && (asks_for_key || has_versions());
            (is_keyed, !is_certain && (is_keyed || are_updates_pairs))
        }
    };
    if is_ambiguous && !of_clients(events).any(|event| event.key.is_some()) {
        import.assume(match is_keyed {
            true => "a pair is [key value], though no read is invoked as [key nil]",
            false => "a pair is one value; with keys, a read of [key nil] would answer [key value]",
        });
    }
    is_keyed
}

/// Whether there are events, and all of them fit.
fn is_each<'e, 'a: 'e>(
    events: impl Iterator<Item = &'e ProcessEvent<'a>>,
    fits: impl Fn(&ProcessEvent<'a>) -> bool,
) -> bool {
    let mut events = events.peekable();
    events.peek().is_some() && events.all(fits)
}

/// The second item of a pair whose first one is a name or a number.
fn after_plain_key(value: Form<'_>) -> Option<Form<'_>> {
    value.pair().filter(|(name, _)| !name.is_collection()).map(|(_, inner)| inner)
}

/// Whether this is `[nil nil]`, with which a read asks for a version and a value.
fn is_versioned(argument: Form<'_>) -> bool {
    argument.pair().is_some_and(|(version, value)| version.is_nil() && value.is_nil())
}

/// An event's key and the rest of its value. Of `[key old new]`, the rest is the whole.
fn parts<'a>(event: &ProcessEvent<'a>) -> Option<(Form<'a>, Form<'a>)> {
    match event.value.tuple() {
        Some([name, _, _]) if event.f == "cas" => Some((name, event.value)),
        _ => event.value.pair().filter(|(_, inner)| event.f != "cas" || inner.pair().is_some()),
    }
}

fn unwrap(event: &mut ProcessEvent<'_>) -> Result<(), ImportError> {
    let (name, value) = parts(event).ok_or_else(|| {
        let shape = if event.f == "cas" { "[key [old new]]" } else { "[key value]" };
        let text = event.value.text;
        event.value.error(format!("{text} is not of the form {shape}, as other values are"))
    })?;
    if expect_key(name, event.key).is_err() {
        return Err(name.error("this key differs from the operation's :key"));
    }
    event.key = Some(name);
    event.value = value;
    Ok(())
}

/// An answer has to name its key. Any other completion may have a value of another shape.
fn unwrap_completion(
    event: &mut ProcessEvent<'_>,
    invoked: Option<Form<'_>>,
    allows_bare_answers: bool,
) -> Result<(), ImportError> {
    let is_answer = event.kind == Type::Ok && (event.is_query() || event.f == "txn");
    match parts(event) {
        Some((name, _)) if is_answer || expect_key(name, invoked).is_ok() => unwrap(event),
        None if is_answer && !allows_bare_answers => unwrap(event),
        _ => Ok(()),
    }
}

fn expect_key(found: Form<'_>, expected: Option<Form<'_>>) -> Result<(), String> {
    match expected.filter(|expected| expected.text != found.text).map(key) {
        Some(expected) if expected != key(found) => {
            Err(format!("this answers for {}, but its invocation reads {expected}", key(found)))
        }
        _ => Ok(()),
    }
}

fn no_key(event: &ProcessEvent<'_>) -> ImportError {
    ImportError::new(event.at, "this operation names no key, and others do")
}

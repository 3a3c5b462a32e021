//! Jepsen's `history.edn`: a map for each event, one after another or in one vector. Also its JSON
//! form, which elle-cli reads.
//!
//! As in Elle, `:f`, `:process` and invocations are optional.

use super::edn::Forms;
use super::event_order::{LateEvents, sort};
use super::event_pairing::{ClientNumbers, NEMESIS, ProcessEvent, Type, events_of, of_clients};
use super::named_processes::parse_with_clients;
use super::workloads::transactions::{self, Transactions};
use super::{Import, ImportError, porcupine, unreadable_errors, workloads};
use crate::jepsen_workload_names::NO_REAL_TIME;
use crate::{History, Reason};

/// The number of events at the start of a file that decide whether it is streamed.
const HEAD_EVENTS: usize = 256;

pub(super) fn read<'a>(forms: Forms<'a>, import: &mut Import<'a>) -> Result<History, ImportError> {
    let remarks = import.remarks.clone();
    if let Some(history) = stream(forms, import) {
        return Ok(history);
    }
    *import.remarks = remarks;
    let events = ordered_events(forms, import)?;
    if porcupine::are_in(&events) {
        return porcupine::record(events, import);
    }
    workloads::read(events, false, import)
}

/// Reads a file that is known to be one of Porcupine's.
pub(super) fn read_porcupine(import: &mut Import<'_>) -> Result<History, ImportError> {
    porcupine::record(ordered_events(Forms::of(import.text), import)?, import)
}

/// All events in real-time order, each completion after an invocation.
fn ordered_events<'a>(
    forms: Forms<'a>,
    import: &mut Import<'a>,
) -> Result<Vec<ProcessEvent<'a>>, ImportError> {
    let text = import.text;
    let mut events = parse_with_clients(import, |clients| {
        let events: Result<Vec<_>, _> = events_of(forms, clients).collect();
        events.or_else(|error| unreadable_errors::events_despite(error, text, clients))
    })?;
    if let Some(unnamed) = of_clients(&events).find(|event| !event.names_process)
        && of_clients(&events).any(|event| event.names_process)
    {
        return Err(ImportError::new(
            unnamed.at,
            "this operation has no :process, and others have one",
        ));
    }
    sort(&mut events, import);
    if of_clients(&events).all(|event| event.kind != Type::Invoke) {
        import.has_real_time = false;
        import.leave_out(NO_REAL_TIME);
        events = with_invocations(events);
    }
    Ok(events)
}

/// Reads transactions without collecting their events first, for large histories. Returns `None`
/// for a file that is out of order, has independent keys, keys of several types or named clients,
/// or is invalid: the caller then reads it as a whole.
fn stream(forms: Forms<'_>, import: &mut Import<'_>) -> Option<History> {
    let clients = ClientNumbers::new();
    let head = events_of(forms, &clients).take(HEAD_EVENTS).collect::<Result<Vec<_>, _>>().ok()?;
    let workload = transactions::workload_by_writes(&head)?;
    let is_other_chosen = import.workload.is_some_and(|chosen| chosen != workload);
    if is_other_chosen || workloads::detect(&head) != workload || !transactions::are_multi_op(&head)
    {
        return None;
    }
    import.starts_as_nil = transactions::are_of_elle(&head);
    let mut previous = of_clients(&head).next()?.index.map(|_| -1);
    let key_type = of_clients(&head).flat_map(ProcessEvent::keys).next()?.kind;
    let mut late = LateEvents::default();
    let events = events_of(forms, &clients).map(|event| {
        let event = event?;
        let fits = event.name.map_or_else(
            || {
                let index = event.index.map(i64::from);
                let is_late = event.time.is_some_and(|time| late.add(time, event.at));
                let is_next = match (std::mem::replace(&mut previous, index), index) {
                    (Some(previous), Some(index)) => previous < index,
                    (None, None) => !is_late,
                    _ => false,
                };
                let has_other_type =
                    event.kind == Type::Invoke && event.keys().any(|key| key.kind != key_type);
                is_next && event.names_process && event.key.is_none() && !has_other_type
            },
            |name| name == NEMESIS,
        );
        fits.then_some(event).ok_or_else(|| ImportError::new(event.at, "it cannot be streamed"))
    });
    let history = import.record(Some(workload), Transactions::new(workload, true), events).ok()?;
    late.report(Reason::TimeIgnored, import);
    Some(history)
}

/// Puts an invocation before each completion.
fn with_invocations(completions: Vec<ProcessEvent<'_>>) -> Vec<ProcessEvent<'_>> {
    let mut events = Vec::with_capacity(2 * completions.len());
    for (number, mut event) in (0..).zip(completions) {
        // Operations without a `:process` need not share a session, so each gets its own.
        if !event.names_process {
            event.process = Some(number);
        }
        if event.process.is_some() {
            events.push(ProcessEvent { kind: Type::Invoke, ..event });
        }
        events.push(event);
    }
    events
}

//! Jepsen's `history.edn`: a map for each event, one after another or in one vector. Also its JSON
//! form, which elle-cli reads.
//!
//! As in Elle, `:f`, `:process` and invocations are optional.

use super::edn::Forms;
use super::event_pairing::{Event, Type, events_of, of_clients, sort};
use super::workloads::transactions::{self, Transactions};
use super::{Import, ImportError, workloads};
use crate::History;
use crate::jepsen_workload_names::NO_REAL_TIME;

/// The number of events at the start of a file that decide whether it is streamed.
const HEAD_EVENTS: usize = 256;

pub(super) fn read(forms: Forms<'_>, import: &mut Import<'_>) -> Result<History, ImportError> {
    if let Some(history) = stream(forms, import) {
        return Ok(history);
    }
    let mut events: Vec<Event<'_>> = events_of(forms).collect::<Result<_, _>>()?;
    if let Some(unnamed) = of_clients(&events).find(|event| !event.names_process)
        && of_clients(&events).any(|event| event.names_process)
    {
        return Err(ImportError::new(
            unnamed.at,
            "this operation has no :process, and others have one",
        ));
    }
    sort(&mut events);
    if of_clients(&events).all(|event| event.kind != Type::Invoke) {
        import.has_real_time = false;
        import.leave_out(NO_REAL_TIME);
        events = with_invocations(events);
    }
    workloads::read(events, false, import)
}

/// Reads transactions without collecting their events first, for large histories. Returns `None`
/// for a file that is out of order or invalid: the caller then sorts it, or reports the error.
fn stream(forms: Forms<'_>, import: &mut Import<'_>) -> Option<History> {
    let head: Vec<Event<'_>> = events_of(forms).take(HEAD_EVENTS).collect::<Result<_, _>>().ok()?;
    let workload = transactions::workload_by_writes(&head)?;
    let is_other_chosen = import.workload.is_some_and(|chosen| chosen != workload);
    if is_other_chosen || workloads::detect(&head) != workload || !transactions::are_multi_op(&head)
    {
        return None;
    }
    import.starts_as_nil = transactions::are_of_elle(&head);
    let mut previous = None;
    let events = events_of(forms).map(|event| {
        let event = event?;
        if !event.names_process || std::mem::replace(&mut previous, event.index) > event.index {
            return Err(ImportError::new(event.at, "this event cannot be streamed"));
        }
        Ok(event)
    });
    import.record(Some(workload), Transactions::new(workload, true), events).ok()
}

/// Puts an invocation before each completion.
fn with_invocations(completions: Vec<Event<'_>>) -> Vec<Event<'_>> {
    let mut events = Vec::with_capacity(2 * completions.len());
    for (number, mut event) in (0..).zip(completions) {
        // Operations without a `:process` need not share a session, so each gets its own.
        if !event.names_process {
            event.process = Some(number);
        }
        if event.process.is_some() {
            events.push(Event { kind: Type::Invoke, ..event });
        }
        events.push(event);
    }
    events
}

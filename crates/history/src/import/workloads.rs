//! What a test was about: its history shows that by its functions, and by what was read.

use super::counters::{self, Counters};
use super::events::{Event, of_clients};
use super::mutex::Mutex;
use super::register::Register;
use super::sets::Sets;
use super::transactions::{self, SingleRegisters, Transactions};
use super::{Fault, Import, queues};
use crate::{History, WorkloadKind};

/// The workload that events show. Where several fit, it is the usual one.
pub(super) fn detect(events: &[Event<'_>]) -> WorkloadKind {
    // Nearly everything can be read.
    match of_clients(events).map(|event| event.f).find(|f| *f != "read") {
        Some("txn") => transactions::workload(events),
        Some(f) if counters::CHANGES.contains(&f) && Counters::are_in(events) => {
            WorkloadKind::Counter
        }
        Some("add") => WorkloadKind::Set,
        Some("acquire" | "release" | "lock" | "unlock") => WorkloadKind::Mutex,
        Some("enqueue" | "dequeue" | "drain") => WorkloadKind::Queue,
        _ if of_clients(events).take(1).any(|first| transactions::is_transaction(first.value)) => {
            transactions::workload(events)
        }
        _ => WorkloadKind::CasRegister,
    }
}

/// Makes a history of events. `fails_when_lost`: what a `:fail` of a compare-and-set says.
pub(super) fn read(
    events: Vec<Event<'_>>,
    fails_when_lost: bool,
    import: &mut Import<'_>,
) -> Result<History, Fault> {
    let workload = import.workload.unwrap_or_else(|| detect(&events));
    let (name, all) = (Some(workload), events.iter().copied().map(Ok));
    import.starts_as_nil = transactions::are_of_elle(&events);
    match workload {
        WorkloadKind::RwRegister if !transactions::are_joint(&events) => {
            import.record(name, SingleRegisters::of(&events), all)
        }
        WorkloadKind::ListAppend | WorkloadKind::RwRegister => {
            import.record(name, Transactions::new(workload, transactions::are_joint(&events)), all)
        }
        WorkloadKind::Counter => import.record(name, Counters::of(&events), all),
        WorkloadKind::Set => import.record(name, Sets::of(&events).ordered(&events)?, all),
        WorkloadKind::Mutex => import.record(name, Mutex, all),
        WorkloadKind::Queue => {
            import.record(name, queues::Elements, queues::by_element(events)?.into_iter().map(Ok))
        }
        _ => {
            let register = Register::of(&events, fails_when_lost);
            if register.has_versions {
                import.leave_out("versions");
            }
            import.record(name, register, all)
        }
    }
}

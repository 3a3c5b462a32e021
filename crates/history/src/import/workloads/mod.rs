//! Jepsen's workloads, one in each submodule. This module detects a history's workload from its
//! functions and read values, and picks the translation.

mod bank;
mod counters;
mod fifo_queues;
mod mutex;
mod queues;
mod register;
mod sets;
pub(super) mod transactions;
mod unique_ids;

use self::bank::Bank;
use self::counters::Counters;
use self::fifo_queues::FifoQueues;
use self::mutex::Mutex;
use self::register::Register;
use self::sets::Sets;
use self::transactions::{SingleRegisters, Transactions};
use self::unique_ids::UniqueIds;
use super::event_pairing::{Event, Type, of_clients};
use super::micro_ops::is_transaction;
use super::{Import, ImportError};
use crate::jepsen_workload_names::NEVER_DEQUEUED;
use crate::{History, WorkloadKind};

/// Detects the workload. If several fit, it returns the most common one.
pub(super) fn detect(events: &[Event<'_>]) -> WorkloadKind {
    // Nearly every workload has `:read`, so another function decides.
    match of_clients(events).map(|event| event.f).find(|f| *f != "read") {
        Some("txn") => transactions::workload(events),
        Some(f) if counters::UPDATE_FUNCTIONS.contains(&f) && Counters::are_in(events) => {
            WorkloadKind::Counter
        }
        Some("add") => WorkloadKind::Set,
        Some("acquire" | "release" | "lock" | "unlock") => WorkloadKind::Mutex,
        Some("enqueue" | "dequeue" | "drain") => WorkloadKind::Queue,
        Some("generate") => WorkloadKind::UniqueIds,
        Some("transfer") => WorkloadKind::Bank,
        None if Bank::is_read_in(events) => WorkloadKind::Bank,
        _ if of_clients(events).take(1).any(|first| is_transaction(first.value)) => {
            if transactions::are_long_fork(events) {
                WorkloadKind::LongFork
            } else {
                transactions::workload(events)
            }
        }
        _ => WorkloadKind::CasRegister,
    }
}

/// Builds a history from events. With `fail_is_mismatch`, a `:fail` of a compare-and-set means that
/// the compare did not hold.
pub(super) fn read(
    events: Vec<Event<'_>>,
    fail_is_mismatch: bool,
    import: &mut Import<'_>,
) -> Result<History, ImportError> {
    let detected = detect(&events);
    let workload = import.workload.unwrap_or(detected);
    import.is_reinterpreted = workload != detected;
    let (name, all) = (Some(workload), events.iter().copied().map(Ok));
    import.starts_as_nil = transactions::are_of_elle(&events);
    if matches!(workload, WorkloadKind::Queue | WorkloadKind::FifoQueue) {
        note_gaps_of_queue(&events, import);
    }
    match workload {
        WorkloadKind::RwRegister if !transactions::are_multi_op(&events) => {
            import.record(name, SingleRegisters::of(&events), all)
        }
        WorkloadKind::ListAppend | WorkloadKind::RwRegister => import.record(
            name,
            Transactions::new(workload, transactions::are_multi_op(&events)),
            all,
        ),
        WorkloadKind::Counter => import.record(name, Counters::of(&events), all),
        WorkloadKind::Set => import.record(name, Sets::of(&events).ordered(&events)?, all),
        WorkloadKind::Mutex => import.record(name, Mutex, all),
        WorkloadKind::LongFork => import.record(name, Transactions::new(workload, true), all),
        WorkloadKind::SetFinal | WorkloadKind::SetFull => {
            import.record(name, Sets::of(&events), all)
        }
        WorkloadKind::Bank | WorkloadKind::BankAllowNegative => import.record(name, Bank, all),
        WorkloadKind::UniqueIds => import.record(name, UniqueIds::default(), all),
        WorkloadKind::FifoQueue => import.record(name, FifoQueues::of(&events), all),
        WorkloadKind::Queue => {
            import.record(name, queues::Elements, queues::by_element(events)?.into_iter().map(Ok))
        }
        WorkloadKind::CasRegister => {
            let register = Register::of(&events, fail_is_mismatch);
            if register.has_versions {
                import.leave_out("versions");
            }
            // The model `register` describes plain registers fully, so the header needs no
            // workload.
            import.record(None, register, all)
        }
    }
}

/// Notes in the header the facts about dequeues that the import loses.
fn note_gaps_of_queue(events: &[Event<'_>], import: &mut Import<'_>) {
    let has_dequeue =
        |kind| of_clients(events).any(|event| event.f != "enqueue" && event.kind == kind);
    if has_dequeue(Type::Fail) {
        import.leave_out("empty dequeues that are recorded as :fail");
    }
    if !has_dequeue(Type::Ok) {
        import.source.insert(NEVER_DEQUEUED.to_owned(), true.into());
    }
}

//! Jepsen's workloads, one in each submodule. This module detects a history's workload from its
//! functions and read values, and picks the translation.

mod bank;
mod counters;
mod echo;
mod eventual;
mod fifo_queues;
mod kafka;
mod mutex;
mod queues;
mod register;
mod sets;
pub(super) mod transactions;
mod unique_ids;

use self::bank::Bank;
use self::counters::Counters;
use self::echo::Echo;
use self::eventual::Eventual;
pub(super) use self::eventual::mark_last_round_as_final;
use self::fifo_queues::FifoQueues;
use self::kafka::Kafka;
use self::mutex::Mutex;
use self::register::Register;
use self::sets::Sets;
use self::transactions::{SingleRegisters, Transactions};
use self::unique_ids::UniqueIds;
use super::event_pairing::{ProcessEvent, Type, invocations, of_clients};
use super::micro_ops::is_transaction;
use super::{Import, ImportError, independent_keys, key_names, porcupine};
use crate::jepsen_workload_names::NEVER_DEQUEUED;
use crate::{History, Reason, WorkloadKind};

/// Whether any workload has this function.
pub(super) fn is_function(f: &str) -> bool {
    matches!(f, "read" | "write" | "cas" | "txn" | "broadcast" | "generate" | "transfer")
        || matches!(f, "acquire" | "release" | "lock" | "unlock" | "enqueue" | "dequeue" | "drain")
        || matches!(f, "echo" | "send" | "poll" | "assign" | "subscribe")
        || counters::UPDATE_FUNCTIONS.contains(&f)
        || porcupine::is_function(f)
}

/// Detects the workload. If several fit, it returns the most common one.
pub(super) fn detect(events: &[ProcessEvent<'_>]) -> WorkloadKind {
    // Nearly every workload has `:read`, so another function decides.
    match of_clients(events).map(|event| event.f).find(|f| *f != "read") {
        Some("send" | "poll" | "assign" | "subscribe" | "crash" | "txn")
            if Kafka::is_in(events) =>
        {
            WorkloadKind::Kafka
        }
        Some("txn") => transactions::workload(events),
        Some(f) if counters::UPDATE_FUNCTIONS.contains(&f) && Counters::are_in(events) => {
            if eventual::has_final_reads(events) {
                WorkloadKind::PnCounter
            } else {
                WorkloadKind::Counter
            }
        }
        Some("add") if eventual::has_final_reads(events) => WorkloadKind::GSet,
        Some("add") if eventual::unmarked_final_reads(events).is_some() => WorkloadKind::GSet,
        Some("add") => WorkloadKind::Set,
        Some("broadcast") => WorkloadKind::Broadcast,
        Some("echo") => WorkloadKind::Echo,
        Some("acquire" | "release" | "lock" | "unlock") => WorkloadKind::Mutex,
        Some("enqueue" | "dequeue" | "drain") => WorkloadKind::Queue,
        Some("generate") => WorkloadKind::UniqueIds,
        Some("transfer") => WorkloadKind::Bank,
        None if Bank::is_read_in(events) => WorkloadKind::Bank,
        _ if of_clients(events)
            .take(1)
            .any(|first| is_transaction(transactions::transaction(first))) =>
        {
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
    mut events: Vec<ProcessEvent<'_>>,
    fail_is_mismatch: bool,
    import: &mut Import<'_>,
) -> Result<History, ImportError> {
    let detected = detect(&events);
    let workload = import.workload.unwrap_or(detected);
    import.remarks.is_reinterpreted = workload != detected;
    if workload == WorkloadKind::GSet {
        eventual::mark_final_reads(&mut events, import);
    }
    split_keys(&mut events, workload, import)?;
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
        WorkloadKind::Counter => import.record(name, Counters, all),
        WorkloadKind::Set => import.record(name, Sets::default().ordered(&events)?, all),
        WorkloadKind::Mutex => import.record(name, Mutex, all),
        WorkloadKind::LongFork => import.record(name, Transactions::new(workload, true), all),
        WorkloadKind::SetFinal | WorkloadKind::SetFull => import.record(name, Sets::default(), all),
        WorkloadKind::Bank | WorkloadKind::BankAllowNegative => {
            if invocations(&events).any(|it| !it.is_query() && it.value.tuple::<3>().is_some()) {
                import.assume("a transfer is [from to amount]");
            }
            import.record(name, Bank, all)
        }
        WorkloadKind::UniqueIds => import.record(name, UniqueIds::default(), all),
        WorkloadKind::Broadcast | WorkloadKind::GSet | WorkloadKind::PnCounter => {
            import.record(name, Eventual::new(workload), all)
        }
        WorkloadKind::Echo => import.record(name, Echo, all),
        WorkloadKind::Kafka => {
            kafka::note_gaps(&events, import);
            import.record(name, Kafka, all)
        }
        WorkloadKind::FifoQueue => import.record(name, FifoQueues::default(), all),
        WorkloadKind::Queue => {
            of_clients(&events).for_each(|event| import.count_outcome(event));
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

fn split_keys(
    events: &mut [ProcessEvent<'_>],
    workload: WorkloadKind,
    import: &mut Import<'_>,
) -> Result<(), ImportError> {
    match workload {
        WorkloadKind::Echo | WorkloadKind::Kafka => return Ok(()),
        WorkloadKind::Mutex => mutex::name_locks(events, import),
        _ => independent_keys::split(events, Some(workload), import)?,
    }
    key_names::keep_distinct(events);
    if matches!(workload, WorkloadKind::ListAppend | WorkloadKind::RwRegister) {
        independent_keys::split_sessions(events, import);
    }
    Ok(())
}

/// Notes in the header the facts about dequeues that the import loses.
fn note_gaps_of_queue(events: &[ProcessEvent<'_>], import: &mut Import<'_>) {
    let mut failed = of_clients(events).filter(|it| it.is_query() && it.kind == Type::Fail);
    if let Some(first) = failed.next() {
        let line = import.line_of(first.at);
        import.remarks.skip(Reason::FailedDequeue, Some(line));
        failed.for_each(|_| import.remarks.skip(Reason::FailedDequeue, None));
        import.leave_out("empty dequeues that are recorded as :fail");
    }
    if !of_clients(events).any(|event| event.is_query() && event.kind == Type::Ok) {
        import.source.insert(NEVER_DEQUEUED.to_owned(), true.into());
    }
}

//! Maelstrom's eventually consistent workloads: broadcast, grow-only sets and counters. An update
//! appends its argument to the key `broadcast` or `add`, and a read gets its answer from the key
//! `read` or `final-read`. The workload's own rules judge them, not those of the model `kv`.

use std::collections::{BTreeMap, BTreeSet};

use super::counters;
use crate::import::canonical_values::ListWriter;
use crate::import::event_pairing::{ProcessEvent, Type, Workload, invocations, of_clients};
use crate::import::independent_keys::function_and_key;
use crate::import::{Import, ImportError};
use crate::{KvOp, KvResult, Model, Op, OpResult, WorkloadKind};

/// Maelstrom lets the cluster settle for this long before the final reads.
const SETTLING_NANOSECONDS: u64 = 10_000_000_000;
/// With fewer clients, a random mixture of operations often ends with one read by each. With three,
/// one in 36 does.
const MIN_FINAL_READERS: usize = 3;

pub(super) fn has_final_reads(events: &[ProcessEvent<'_>]) -> bool {
    invocations(events).any(|event| event.is_final && event.f == "read")
}

/// Maelstrom's `g-set` has no `:final?`. Its final reads begin at the returned position, if the
/// history ends as its tests do: after a pause, each client reads a vector once.
pub(super) fn unmarked_final_reads(events: &[ProcessEvent<'_>]) -> Option<usize> {
    let mut readers = BTreeSet::new();
    let mut next: Option<(usize, u64)> = None;
    for (at, event) in events.iter().enumerate().rev().filter(|(_, it)| it.process.is_some()) {
        let (time, _) = event.time?;
        if let Some((first, then)) = next
            && then.saturating_sub(time) >= SETTLING_NANOSECONDS
        {
            let is_settled = of_clients(&events[first..]).count() == 2 * readers.len();
            return (is_settled && !readers.is_empty()).then_some(first);
        }
        let fits = match event.kind {
            Type::Invoke => readers.insert(event.process),
            Type::Ok => event.value.text.starts_with('['),
            Type::Fail | Type::Info => true,
        };
        if event.f != "read" || !fits {
            return None;
        }
        next = Some((at, time));
    }
    None
}

/// Marks the final reads of a set, if the file does not.
pub(super) fn mark_final_reads(events: &mut [ProcessEvent<'_>], import: &mut Import<'_>) {
    if let Some(first) = unmarked_final_reads(events).filter(|_| !has_final_reads(events)) {
        import.assume("the reads after the last pause of 10 s are final, as in Maelstrom's g-set");
        events[first..].iter_mut().for_each(|event| event.is_final = true);
    }
}

/// Marks the final reads of a `history.txt`, which has neither marks nor times. Maelstrom ends a
/// test of a broadcast, a set or a counter with one read by each client, after all else is over.
pub(in crate::import) fn mark_last_round_as_final(
    events: &mut [ProcessEvent<'_>],
    import: &mut Import<'_>,
) {
    use WorkloadKind::{Broadcast, GSet, PnCounter};
    let is_of_maelstrom = |event: &ProcessEvent<'_>| match event.f {
        // Its sets are vectors, and its counters plain numbers.
        "read" => !event.value.text.starts_with('#'),
        "add" | "broadcast" => event.value.integer().is_some() || event.kind != Type::Invoke,
        _ => false,
    };
    let min_readers = match import.workload {
        Some(Broadcast | GSet | PnCounter) => 1,
        None if of_clients(events).all(is_of_maelstrom) => MIN_FINAL_READERS,
        _ => return,
    };
    let last_events = BTreeMap::from_iter(of_clients(events).map(|it| (it.process, it.kind)));
    let mut readers = BTreeSet::new();
    let mut first = events.len();
    for (at, event) in events.iter().enumerate().rev().filter(|(_, it)| it.process.is_some()) {
        if event.f != "read" || readers.contains(&event.process) {
            break;
        } else if event.kind == Type::Invoke {
            readers.insert(event.process);
            first = at;
        }
    }
    // An unknown outcome ends a process.
    let has_each_read =
        last_events.iter().all(|(process, kind)| *kind == Type::Info || readers.contains(process));
    let has_updates = invocations(events).any(|event| event.f != "read");
    if has_each_read && has_updates && readers.len() >= min_readers {
        import.assume("the last read of each client is final, as in Maelstrom's tests");
        events[first..].iter_mut().for_each(|event| event.is_final = true);
    }
}

pub(super) struct Eventual {
    workload: WorkloadKind,
    lists: ListWriter,
}

impl Eventual {
    pub(super) fn new(workload: WorkloadKind) -> Self {
        Self { workload, lists: ListWriter::default() }
    }
}

impl Workload for Eventual {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let key = |f| function_and_key(&ProcessEvent { f, ..*event });
        Ok(match event.f {
            "read" if event.is_final => KvOp::Get { key: key("final-read") },
            "read" => KvOp::Get { key: key("read") },
            _ if self.workload == WorkloadKind::PnCounter => {
                KvOp::Append { key: key("add"), value: counters::delta(event)?.to_string().into() }
            }
            "add" | "broadcast" if event.value.is_nil() => {
                return Err(event.value.error(format!("this :{} has no element", event.f)));
            }
            "add" | "broadcast" => {
                KvOp::Append { key: key(event.f), value: self.lists.of([event.value]) }
            }
            _ => return Err(event.unknown_function(":broadcast, :add and :read")),
        }
        .into())
    }

    fn ok_to_result(
        &mut self,
        _invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        let read = event.value;
        let value = if event.f != "read" {
            return Ok(KvResult::Append {}.into());
        } else if self.workload == WorkloadKind::PnCounter {
            counters::count(event)?.map_or_else(|| "nil".into(), |it| it.to_string().into())
        } else if read.is_collection() {
            self.lists.of_items(read)
        } else {
            return Err(read.error(format!("{} is not a set", read.text)));
        };
        Ok(KvResult::Get { value: Some(value) }.into())
    }
}

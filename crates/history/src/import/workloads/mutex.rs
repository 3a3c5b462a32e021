//! Jepsen's tests of locks, as a register that is non-null while it is locked. An `:acquire` is a
//! compare-and-set from free to locked, and a `:release`, by any process, the reverse.

use std::collections::BTreeSet;

use crate::import::canonical_values::key;
use crate::import::edn::{Form, Kind};
use crate::import::event_pairing::{ProcessEvent, Workload, invocations};
use crate::import::{Import, ImportError};
use crate::{Data, Model, Op, OpResult, RegisterOp, RegisterResult, Value};

const LOCK: Data = Data::short(b"lock");
const LOCKED: Data = Data::short(b"locked");

/// Gives each event the name of its lock as its key, if there are several locks.
///
/// `[key nil]` and a `:key` name a lock. Any other value may name the lock, its holder or the
/// request, so a remark says how it was read.
pub(super) fn name_locks(events: &mut [ProcessEvent<'_>], import: &mut Import<'_>) {
    let is_bare = |event: &&ProcessEvent<'_>| event.key.is_none() && event.value.pair().is_none();
    let has_values = invocations(events).filter(is_bare).any(|event| !event.value.is_nil());
    let are_named = has_values && are_names(events);
    if are_named {
        import.assume("a value names a lock, not its holder; for one lock, leave the values out");
    } else if has_values {
        import.assume("the values name no locks; to name one, write [name nil]");
    } else if invocations(events).any(|event| event.value.pair().is_some_and(|it| !it.1.is_nil())) {
        import.assume("in [key value], the key alone names the lock");
    }
    for event in events {
        let paired = event.value.pair().map(|(name, _)| name);
        event.key = event.key.or(paired).or_else(|| name(event).filter(|_| are_named));
    }
}

/// Whether the values can be names of locks: every invocation has one, they are not just the
/// processes, and the releases, if there are any, do not all name something else than the acquires.
fn are_names(events: &[ProcessEvent<'_>]) -> bool {
    let names = |acquires: bool| -> BTreeSet<Data> {
        let such = invocations(events).filter(|event| is_acquire(event) == acquires);
        such.filter_map(name).map(key).collect()
    };
    let is_own_process =
        |event: &ProcessEvent<'_>| event.value.integer().map(i64::cast_unsigned) == event.process;
    let released = names(false);
    invocations(events).all(|event| name(event).is_some())
        && !invocations(events).all(is_own_process)
        && (released.is_empty() || !released.is_disjoint(&names(true)))
}

fn name<'a>(event: &ProcessEvent<'a>) -> Option<Form<'a>> {
    match event.value.kind {
        Kind::Nil => None,
        Kind::Map => ["lock", "name", "key"].into_iter().find_map(|field| event.value.get(field)),
        _ => Some(event.value),
    }
}

fn is_acquire(event: &ProcessEvent<'_>) -> bool {
    matches!(event.f, "acquire" | "lock")
}

pub(super) struct Mutex;

impl Workload for Mutex {
    const MODEL: Model = Model::Register;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let (free, locked) = (Value::Null, Value::Data(LOCKED));
        let (old, new) = match event.f {
            _ if is_acquire(event) => (free, locked),
            "release" | "unlock" => (locked, free),
            _ => return Err(event.unknown_function(":acquire and :release")),
        };
        let key = event.key_name().unwrap_or(LOCK);
        Ok(RegisterOp::Cas { key, old, new }.into())
    }

    fn ok_to_result(
        &mut self,
        _invoked: &Op,
        _event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        Ok(RegisterResult::Cas { succeeded: Some(true) }.into())
    }
}

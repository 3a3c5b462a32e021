//! Jepsen's tests of locks, as a register that is non-null while it is locked. An `:acquire` is a
//! compare-and-set from free to locked, and a `:release`, by any process, the reverse.

use crate::import::ImportError;
use crate::import::canonical_values::key;
use crate::import::event_pairing::{Event, Workload};
use crate::{Data, Model, Op, OpResult, RegisterOp, RegisterResult, Value};

const LOCK: Data = Data::short(b"lock");
const LOCKED: Data = Data::short(b"locked");

pub(super) struct Mutex;

impl Workload for Mutex {
    const MODEL: Model = Model::Register;

    fn invoke_to_op(&mut self, event: &Event<'_>) -> Result<Op, ImportError> {
        let (free, locked) = (Value::Null, Value::Data(LOCKED));
        let (old, new) = match event.f {
            "acquire" | "lock" => (free, locked),
            "release" | "unlock" => (locked, free),
            _ => return Err(event.unknown_function(":acquire and :release")),
        };
        // Independent locks are written as `[key nil]`.
        let key = event.value.pair().map_or(LOCK, |(name, _)| key(name));
        Ok(RegisterOp::Cas { key, old, new }.into())
    }

    fn ok_to_result(&mut self, _invoked: &Op, _event: &Event<'_>) -> Result<OpResult, ImportError> {
        Ok(RegisterResult::Cas { succeeded: Some(true) }.into())
    }
}

//! Jepsen's tests that add to counters (`:add`, and by other names) and read them, as registers.

use std::collections::BTreeSet;

use crate::import::ImportError;
use crate::import::edn::Kind;
use crate::import::event_pairing::{ProcessEvent, Type, Workload, invocations};
use crate::{Data, Model, Op, OpResult, RegisterOp, RegisterResult, Value};

const COUNTER: Data = Data::short(b"counter");

/// The functions that change a counter. Sets have `:add` too, but none of the others.
pub(super) const UPDATE_FUNCTIONS: [&str; 7] =
    ["add", "increment", "inc", "decrement", "dec", "subtract", "sub"];

pub(super) struct Counters;

impl Counters {
    /// Whether the events use counters rather than sets: a read returns a number, a function other
    /// than `:add` changes them, or the same value is added twice.
    pub(super) fn are_in(events: &[ProcessEvent<'_>]) -> bool {
        let mut updates = invocations(events).filter(|event| !event.is_query());
        let is_keyed = updates.all(|event| event.value.pair().is_some());
        let mut added = BTreeSet::new();
        let mut is_repeated = false;
        for event in events.iter().filter(|event| event.process.is_some()) {
            if event.f == "read" && event.kind == Type::Ok {
                match event.value.pair().filter(|_| is_keyed).map_or(event.value, |it| it.1).kind {
                    Kind::Number => return true,
                    Kind::Set | Kind::Sequence => return false,
                    _ => {}
                }
            } else if UPDATE_FUNCTIONS[1..].contains(&event.f) {
                return true;
            } else if event.kind == Type::Invoke && event.f == "add" {
                is_repeated |= !added.insert((event.key_name(), event.value.text));
            }
        }
        is_repeated
    }
}

impl Workload for Counters {
    const MODEL: Model = Model::Register;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let key = event.key_name().unwrap_or(COUNTER);
        if event.f == "read" {
            return Ok(RegisterOp::Read { key }.into());
        }
        Ok(RegisterOp::Add { key, value: delta(event)? }.into())
    }

    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        if let Op::Register(RegisterOp::Add { .. }) = invoked {
            // Some tests return the increment and others the sum, and the file does not say which.
            return Ok(RegisterResult::Add { value: None }.into());
        }
        Ok(RegisterResult::Read { value: count(event)?.map(Value::Integer) }.into())
    }
}

/// What an update adds to its counter.
pub(super) fn delta(event: &ProcessEvent<'_>) -> Result<i64, ImportError> {
    if !UPDATE_FUNCTIONS.contains(&event.f) {
        return Err(event.unknown_function(":add, :increment, :decrement and :read"));
    }
    let value = event.value;
    let more = match value.integer() {
        None if value.is_nil() => 1,
        Some(more) => more,
        _ => {
            let what = format!("{} is not a whole number to add to a counter", value.text);
            return Err(value.error(what));
        }
    };
    let is_less = event.f.starts_with("dec") || event.f.starts_with("sub");
    Ok(if is_less { more.wrapping_neg() } else { more })
}

/// What a read of a counter returns, unless that is nil.
pub(super) fn count(event: &ProcessEvent<'_>) -> Result<Option<i64>, ImportError> {
    let read = event.value;
    match read.integer() {
        None if !read.is_nil() => {
            Err(read.error(format!("{} is not a counter's value", read.text)))
        }
        count => Ok(count),
    }
}

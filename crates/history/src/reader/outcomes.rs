//! Counts how the operations of each function have ended.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::{KvOp, Op, RegisterOp, Step};

/// How the operations of one function have ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Outcomes {
    /// Those that were answered.
    pub ok: u64,
    /// Those that certainly had no effect.
    pub failed: u64,
    /// Those that ended with `info`, or not at all.
    pub unknown: u64,
}

/// A step that changes the counts.
#[derive(Clone, Copy)]
pub(crate) enum Counted {
    Invoke,
    Ok,
    Fail,
}

/// An operation counts as unknown from its invocation until its outcome is known.
pub(crate) fn count(all: &mut BTreeMap<String, Outcomes>, function: &str, step: Counted) {
    let outcomes = match all.get_mut(function) {
        Some(outcomes) => outcomes,
        None => all.entry(function.to_owned()).or_default(),
    };
    let known = match step {
        Counted::Invoke => return outcomes.unknown += 1,
        Counted::Ok => &mut outcomes.ok,
        Counted::Fail => &mut outcomes.failed,
    };
    *known += 1;
    outcomes.unknown = outcomes.unknown.saturating_sub(1);
}

/// Counts a step of `op`, by the name of its function in our own format.
pub(super) fn count_step(all: &mut BTreeMap<String, Outcomes>, op: &Op, step: &Step) {
    let function = match op {
        Op::Register(RegisterOp::Read { .. }) => "read",
        Op::Register(RegisterOp::Write { .. }) => "write",
        Op::Register(RegisterOp::Cas { .. }) => "cas",
        Op::Register(RegisterOp::Add { .. }) => "add",
        Op::Kv(KvOp::Get { .. }) => "get",
        Op::Kv(KvOp::Put { .. }) => "put",
        Op::Kv(KvOp::Append { .. }) => "append",
        Op::Kv(KvOp::Txn { .. }) => "txn",
        Op::Etcd(op) => op.name(),
    };
    match step {
        Step::Invoke(_) => count(all, function, Counted::Invoke),
        Step::Ok(_) => count(all, function, Counted::Ok),
        Step::Fail(_) => count(all, function, Counted::Fail),
        Step::Info(_) | Step::Watch(_) => {}
    }
}

//! Estimates the memory of the verifier's two copies of a history.

use std::collections::BTreeSet;

use quorate_history::{Data, EtcdResponse, EventKind, History, KvOp, KvResult, Op, OpResult, Step};

/// A JSON object with a few short fields takes one node of a B-tree, and its strings.
const OBJECT_BYTES: u64 = 768;
/// An operation's entries in the maps of calls and of placed operations.
const CALL_BYTES: u64 = 320;
/// The structures of `isolation` take this much for a transaction, a read or write, and a key.
const TRANSACTION_BYTES: u64 = 160;
const MICRO_OP_BYTES: u64 = 128;
const KEY_BYTES: u64 = 448;

/// The bytes that a [`Verifier`](crate::Verifier) takes.
pub(crate) fn as_json(history: &History) -> u64 {
    let of_step = |step: &Step| match step {
        Step::Invoke(Op::Kv(op)) => CALL_BYTES + of_request(op),
        // The model of an etcd store keeps each change as well.
        Step::Invoke(Op::Etcd(_)) => CALL_BYTES + 3 * OBJECT_BYTES,
        Step::Invoke(Op::Register(_)) => CALL_BYTES + OBJECT_BYTES,
        Step::Ok(OpResult::Kv(answer)) => of_answer(answer),
        Step::Ok(OpResult::Etcd(answer)) => of_response(&answer.response),
        Step::Ok(OpResult::Register(_)) => OBJECT_BYTES,
        Step::Watch(response) => OBJECT_BYTES * (1 + 2 * response.events.len() as u64),
        Step::Fail(_) | Step::Info(_) => 0,
    };
    steps(history).map(of_step).sum()
}

fn of_request(op: &KvOp) -> u64 {
    OBJECT_BYTES
        + match op {
            KvOp::Txn { ops } => ops.iter().map(of_request).sum(),
            KvOp::Put { value, .. } | KvOp::Append { value, .. } => value.len() as u64,
            KvOp::Get { .. } => 0,
        }
}

fn of_answer(answer: &KvResult) -> u64 {
    match answer {
        KvResult::Get { value: Some(value) } => OBJECT_BYTES + value.len() as u64,
        KvResult::Txn { responses: Some(all) } => {
            OBJECT_BYTES + all.iter().map(of_answer).sum::<u64>()
        }
        // An empty object allocates nothing.
        _ => 0,
    }
}

fn of_response(response: &EtcdResponse) -> u64 {
    OBJECT_BYTES
        + match response {
            EtcdResponse::Range(range) => OBJECT_BYTES * range.kvs.iter().flatten().count() as u64,
            EtcdResponse::Txn(txn) => txn.responses.iter().flatten().map(of_response).sum(),
            _ => 0,
        }
}

/// The bytes that a certificate for a consistency level takes to verify. The copy shares the
/// history's long values. Counting the keys is slow, so it is left out if `free_bytes` suffice
/// with a new key in each read and write.
pub(crate) fn as_transactions(history: &History, free_bytes: u64) -> u64 {
    let micro_ops = keys(history).count() as u64;
    let without_keys = TRANSACTION_BYTES * history.operations() as u64 + MICRO_OP_BYTES * micro_ops;
    let at_most = without_keys + KEY_BYTES * micro_ops;
    if at_most <= free_bytes / 2 {
        return at_most;
    }
    let mut distinct = BTreeSet::new();
    keys(history).for_each(|key| _ = distinct.insert(key));
    without_keys + KEY_BYTES * distinct.len() as u64
}

/// The key of each read and write.
fn keys(history: &History) -> impl Iterator<Item = &Data> {
    steps(history).flat_map(|step| {
        let (single, parts) = match step {
            Step::Invoke(Op::Kv(KvOp::Txn { ops })) => (None, &ops[..]),
            Step::Invoke(Op::Kv(op)) => (Some(op.key()), &[][..]),
            Step::Invoke(Op::Register(op)) => (Some(op.key()), &[][..]),
            _ => (None, &[][..]),
        };
        single.into_iter().chain(parts.iter().map(KvOp::key))
    })
}

fn steps(history: &History) -> impl Iterator<Item = &Step> {
    history.events().iter().filter_map(|event| match &event.kind {
        EventKind::Operation { step, .. } => Some(step),
        _ => None,
    })
}

//! Classifies operations: whether one made a revision, and whether its answer may be stale.
//!
//! The revision in an answer's header does not always date the operation. It is read as etcd fills
//! it in:
//!
//! | answer | its revision |
//! | --- | --- |
//! | put, delete, transaction, range, grant, revocation | that at which it took effect |
//! | lock, unlock | that of its last read or write |
//! | compaction, alarm | one that was current between its effect and its answer |
//! | serializable range, renewal, time to live | the member's own, which may lag |

use quorate_history::{EtcdOp, EtcdResponse, Txn, TxnResponse};

/// Whether an answered operation made a revision of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Writes {
    Yes,
    No,
    /// Its answer does not say.
    Maybe,
}

/// Whether a member serves the operation from its local state, which may be stale: a serializable
/// range or, as in etcd, a transaction of only such ranges, whatever it compares.
pub(crate) fn is_local_read(op: &EtcdOp) -> bool {
    let is_serializable = |op: &EtcdOp| matches!(op, EtcdOp::Range(range) if range.serializable);
    match op {
        EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).all(is_serializable),
        op => is_serializable(op),
    }
}

/// Whether the answer says that the operation made a revision.
pub(crate) fn writes(op: &EtcdOp, response: &EtcdResponse) -> Writes {
    match (op, response) {
        (EtcdOp::Put(_), _) => Writes::Yes,
        (EtcdOp::DeleteRange(_), EtcdResponse::DeleteRange(answer)) => {
            match (answer.deleted, &answer.prev_kvs) {
                (Some(0), _) => Writes::No,
                (Some(_), _) => Writes::Yes,
                (None, Some(kvs)) if !kvs.is_empty() => Writes::Yes,
                (None, _) => Writes::Maybe,
            }
        }
        (EtcdOp::Txn(txn), EtcdResponse::Txn(answer)) => writes_of_txn(txn, answer),
        // A revocation makes a revision only if a key was attached.
        (EtcdOp::LeaseRevoke { .. }, _) => Writes::Maybe,
        _ => Writes::No,
    }
}

fn writes_of_txn(txn: &Txn, answer: &TxnResponse) -> Writes {
    let branch = |ops: &[EtcdOp]| {
        let mut all = Writes::No;
        for (index, op) in ops.iter().enumerate() {
            let answered = answer.responses.as_ref().and_then(|all| all.get(index));
            let one = match (op, answered) {
                (_, Some(answered)) => writes(op, answered),
                (EtcdOp::Put(_), None) => Writes::Yes,
                (EtcdOp::Range(_), None) => Writes::No,
                (_, None) => Writes::Maybe,
            };
            match one {
                Writes::Yes => return Writes::Yes,
                Writes::Maybe => all = Writes::Maybe,
                Writes::No => {}
            }
        }
        all
    };
    match answer.succeeded {
        Some(true) => branch(&txn.then),
        Some(false) => branch(&txn.or_else),
        None => match (branch(&txn.then), branch(&txn.or_else)) {
            (a, b) if a == b => a,
            _ => Writes::Maybe,
        },
    }
}

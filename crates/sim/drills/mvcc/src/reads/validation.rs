//! Transactions on the border of validity: with overlapping writes, long lists and deep nesting.

use bytes::Bytes;
use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{
    DeleteRangeRequest, Deletion, Error, PutRequest, RequestOp, TxnRequest, validate_operations,
    validate_txn,
};
use quorate_mvcc_reference::validation::{self, MAX_DEPTH, MAX_OPERATIONS};

use super::requests;
use crate::harness::{Request, StoreHarness};

/// A validation is so cheap that a step has several.
const OVERLAPS_PER_STEP: u32 = 10;

pub(super) fn step(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    for _ in 0..OVERLAPS_PER_STEP {
        let txn = overlapping(drill, 8);
        check(drill, harness, &txn)?;
    }
    let mut txn = requests::txn(drill, harness, true);
    if drill.one_in(4) {
        for _ in 1..drill.around(MAX_DEPTH as u64) {
            txn = TxnRequest { failure: vec![RequestOp::Txn(txn)], ..TxnRequest::default() };
        }
    }
    check(drill, harness, &txn)
}

fn check(drill: &mut Drill, harness: &mut StoreHarness, txn: &TxnRequest) -> Checked {
    let checked = validate(drill, harness, txn);
    checked.inspect_err(|_| drill.note(|| format!("validate {}", Request::Txn(txn.clone()))))
}

fn validate(drill: &mut Drill, harness: &mut StoreHarness, txn: &TxnRequest) -> Checked {
    let expected = validation::validate_txn(txn);
    same("validation", &validate_txn(txn, MAX_OPERATIONS), &expected)?;
    match expected {
        // Limits are a member's configuration, which a store does not know.
        Err(Error::TooManyOperations) => Ok(()),
        Err(error) => {
            let alone = if error == Error::DuplicateKey { Ok(()) } else { expected };
            same("validation-of-operations", validate_operations(txn), alone)?;
            let begun = harness.store.applier(&harness.disk).begin_long_write(Deletion::Txn(txn));
            same("invalid-long-write", begun, Err(error.into()))
        }
        Ok(()) => {
            let limit = drill.around(length(txn) as u64) as usize;
            let expected = if limit < length(txn) { Err(Error::TooManyOperations) } else { Ok(()) };
            same("length-of-transaction", validate_txn(txn, limit), expected)
        }
    }
}

/// The longest list of a transaction counts together with those around it.
fn length(txn: &TxnRequest) -> usize {
    let nested = txn.success.iter().chain(&txn.failure).map(|operation| match operation {
        RequestOp::Txn(nested) => length(nested),
        _ => 0,
    });
    txn.compare.len().max(txn.success.len()).max(txn.failure.len()) + nested.max().unwrap_or(0)
}

/// Many deletes and few puts, so that one pair of them decides whether the transaction is valid.
fn overlapping(drill: &mut Drill, max_operations: u64) -> TxnRequest {
    let key = |number: u64| Bytes::from_static(&b"abcdefghijklmnopqrst"[number as usize..][..1]);
    let branch = |drill: &mut Drill| {
        let operations = (0..drill.within(0..=max_operations)).rev().map(|following| {
            let first = drill.within(1..=12);
            if drill.one_in(if following == 0 { 2 } else { 12 }) {
                return RequestOp::Put(PutRequest { key: key(first), ..PutRequest::default() });
            }
            let range_end = match drill.below(16) {
                0..2 => return RequestOp::Txn(overlapping(drill, max_operations / 2)),
                2 => Bytes::from_static(b"\0"),
                3..6 => Bytes::new(),
                _ => key(first - 1 + drill.within(0..=7)),
            };
            RequestOp::DeleteRange(DeleteRangeRequest {
                key: key(first),
                range_end,
                prev_kv: false,
            })
        });
        operations.collect()
    };
    TxnRequest { compare: Vec::new(), success: branch(drill), failure: branch(drill) }
}

//! Walks over the conditions and operations of a transaction.

use quorate_mvcc::{Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};

/// A part of a request that names keys.
#[derive(Clone, Copy, Debug)]
pub enum Part<'a> {
    Compare(&'a Compare),
    Range(&'a RangeRequest),
    Put(&'a PutRequest),
    Delete(&'a DeleteRangeRequest),
}

impl<'a> Part<'a> {
    /// The key and the range's end.
    pub fn keys(self) -> (&'a [u8], &'a [u8]) {
        match self {
            Part::Compare(Compare { key, range_end, .. })
            | Part::Range(RangeRequest { key, range_end, .. })
            | Part::Delete(DeleteRangeRequest { key, range_end, .. }) => (key, range_end),
            Part::Put(put) => (&put.key, &[]),
        }
    }
}

/// Whether `test` holds for a part of a transaction, in either branch and at any depth.
pub fn any_part<'a>(txn: &'a TxnRequest, test: &mut impl FnMut(Part<'a>) -> bool) -> bool {
    txn.compare.iter().any(|compare| test(Part::Compare(compare)))
        || operations(txn).any(|operation| match operation {
            RequestOp::Range(range) => test(Part::Range(range)),
            RequestOp::Put(put) => test(Part::Put(put)),
            RequestOp::DeleteRange(delete) => test(Part::Delete(delete)),
            RequestOp::Txn(nested) => any_part(nested, test),
        })
}

/// The operations of both branches.
pub fn operations(txn: &TxnRequest) -> impl Iterator<Item = &RequestOp> {
    txn.success.iter().chain(&txn.failure)
}

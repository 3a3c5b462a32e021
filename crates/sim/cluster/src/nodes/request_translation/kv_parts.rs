//! The keys of the workload, and the plainest requests, which the others vary.

use bytes::Bytes;
use quorate_mvcc::{PutRequest, RangeRequest, RequestOp, TxnRequest};

use crate::schedule::Key;

/// The first key of the workload's keyspace, and its exclusive end.
pub(super) const FIRST_KEY: &[u8] = b"k";
pub(super) const END_KEY: &[u8] = b"l";
/// The ranges of all keys that clients write: the usual ones, and binary ones before and after.
pub(crate) const KEY_RANGES: [(&[u8], &[u8]); 3] =
    [(FIRST_KEY, END_KEY), (b"\0", b"\x01"), (b"\xff", b"\0")];

pub(super) fn put(key: Key, value: Bytes) -> PutRequest {
    PutRequest { key: key.bytes(), value, prev_kv: true, ..PutRequest::default() }
}

pub(super) fn list(limit: u32) -> RangeRequest {
    RangeRequest {
        key: Bytes::from_static(FIRST_KEY),
        range_end: Bytes::from_static(END_KEY),
        limit: u64::from(limit),
        ..RangeRequest::default()
    }
}

/// A transaction without comparisons.
pub(super) fn txn(success: Vec<RequestOp>) -> TxnRequest {
    TxnRequest { success, ..TxnRequest::default() }
}

//! The memory for the keys and values of an answer, before and after it is built.

use bytes::Bytes;
use quorate_mvcc::{AnswerEstimate, KeyValue, LeaseId, ResponseOp, Store, TxnResponse, kv_bytes};

use crate::api::leases::{LeaseRequest, LeaseResponse};
use crate::api::request::{Request, ResponseBody};

/// How many keys an estimate visits. That takes about as long as a step.
const MAX_ESTIMATED_KEYS: u64 = 32 << 10;
const LEASE_BYTES: u64 = size_of::<LeaseId>() as u64;

/// An upper bound of [`answer_bytes`] if the request ran now, or `max_bytes` if that is less.
/// Writes that come between may exceed it.
#[must_use]
pub fn expected_answer_bytes(request: &Request, store: &Store, max_bytes: u64) -> u64 {
    let mut estimate = AnswerEstimate::new(store, max_bytes, MAX_ESTIMATED_KEYS);
    let bytes = match request {
        Request::Range(range) => estimate.range(range),
        Request::Put(put) => estimate.put(put),
        Request::DeleteRange(delete) => estimate.delete(delete),
        Request::Txn(txn) => estimate.txn(txn),
        Request::Lease(LeaseRequest::List) => Some(store.leases().len() as u64 * LEASE_BYTES),
        Request::Lease(LeaseRequest::TimeToLive { id, keys: true }) => {
            let mut keys = store.leases().keys(*id);
            let bytes = keys.by_ref().take(MAX_ESTIMATED_KEYS as usize).map(key_bytes).sum();
            keys.next().is_none().then_some(bytes)
        }
        _ => Some(0),
    };
    bytes.map_or(max_bytes, |bytes| bytes.min(max_bytes))
}

/// The bytes that the keys and values of an answer take in memory.
#[must_use]
pub fn answer_bytes(answer: &ResponseBody) -> u64 {
    match answer {
        ResponseBody::Range(range) => sum(&range.kvs),
        ResponseBody::Put(put) => sum(put.prev_kv.as_slice()),
        ResponseBody::DeleteRange(delete) => sum(&delete.prev_kvs),
        ResponseBody::Txn(txn) => txn_bytes(txn),
        ResponseBody::Lease(LeaseResponse::Leases { ids, .. }) => ids.len() as u64 * LEASE_BYTES,
        ResponseBody::Lease(LeaseResponse::TimeToLive { keys, .. }) => {
            keys.iter().map(|key| key_bytes(key)).sum()
        }
        _ => 0,
    }
}

fn key_bytes(key: &[u8]) -> u64 {
    (size_of::<Bytes>() + key.len()) as u64
}

fn txn_bytes(txn: &TxnResponse) -> u64 {
    let sizes = txn.responses.iter().map(|response| match response {
        ResponseOp::Range(range) => sum(&range.kvs),
        ResponseOp::Put(put) => sum(put.prev_kv.as_slice()),
        ResponseOp::DeleteRange(delete) => sum(&delete.prev_kvs),
        ResponseOp::Txn(nested) => txn_bytes(nested),
    });
    sizes.sum()
}

fn sum(kvs: &[KeyValue]) -> u64 {
    kvs.iter().map(kv_bytes).sum()
}

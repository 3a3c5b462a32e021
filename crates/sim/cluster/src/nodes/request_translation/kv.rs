//! Builds the request for each of a client's planned actions.

use bytes::Bytes;
use quorate_member::Request;
use quorate_mvcc::{
    CompactRequest, Compare, CompareResult, CompareTarget, DeleteRangeRequest, RangeRequest,
    RequestOp, Revision, TxnRequest,
};

use super::auth;
use super::kv_parts::{list, put, txn};
use crate::nodes::knowledge::Knowledge;
use crate::nodes::request_translation::{AnyRequest, leases, options, random_kv_requests};
use crate::schedule::{Action, Key, Value};

/// The request for an action, given what the client knows.
pub(crate) fn to_request(action: &Action, knowledge: &Knowledge) -> Request {
    let read = |key| RequestOp::Range(get(key));
    let write = |key, value: Value| RequestOp::Put(put(key, value.bytes()));
    match *action {
        Action::Put(key, value) => Request::Put(put(key, value.bytes())),
        Action::Get(key) => Request::Range(get(key)),
        Action::GetSerializable(key) => {
            Request::Range(RangeRequest { serializable: true, ..get(key) })
        }
        Action::GetBack(key, back) => Request::Range(get_back(key, back, knowledge)),
        Action::List(limit) => Request::Range(list(limit)),
        Action::ListSerializable(limit) => {
            Request::Range(RangeRequest { serializable: true, ..list(limit) })
        }
        Action::ListFrom(key) => {
            Request::Range(RangeRequest { range_end: Bytes::from_static(b"\0"), ..get(key) })
        }
        Action::Delete(key) => delete(key, Bytes::new()),
        Action::DeleteRange(from, to) => delete(from, to.bytes()),
        Action::CompareAndSwap(key, value) => {
            let known = CompareTarget::ModRevision(knowledge.mod_revision(&key.bytes()));
            let is_unchanged = compare(key, CompareResult::Equal, known);
            if_else(is_unchanged, vec![write(key, value)], vec![read(key)])
        }
        Action::WriteBoth(one, other, value) => if_else(
            compare(one, CompareResult::Greater, CompareTarget::Version(0)),
            vec![write(one, value), write(other, value), read(one)],
            vec![write(other, value)],
        ),
        Action::WriteNested(key, value) => Request::Txn(nested(vec![write(key, value)])),
        Action::WriteReadingBack(key, value, back) => {
            let past = RequestOp::Range(get_back(key, back, knowledge));
            Request::Txn(txn(vec![write(key, value), past]))
        }
        Action::ReadAhead(key, value, number) => read_ahead(key, value.bytes(), number, knowledge),
        Action::ListWith(number) => Request::Range(options::list(number, knowledge)),
        Action::PutKeeping(keeps, key, value) => {
            Request::Put(options::put(keeps, key, value.bytes()))
        }
        Action::WriteIf(one, other, value, number) => {
            let condition = options::compare(one, other, number, knowledge);
            if_else(condition, vec![write(one, value)], vec![read(one), read(other)])
        }
        Action::Anything(key, Key::ANY, value, number) => {
            AnyRequest::new(key, value.bytes(), number, knowledge).draw(None).0
        }
        Action::Anything(one, other, value, number) => {
            random_kv_requests::request([one, other], &value.bytes(), number, knowledge)
        }
        Action::WriteReadingOften(key, value, reads) => {
            Request::Txn(txn([vec![write(key, value)], vec![read(key); reads as usize]].concat()))
        }
        Action::ReadBoth(one, other) => Request::Txn(txn(vec![read(one), read(other)])),
        Action::Compact(keep) => {
            Request::Compact(CompactRequest { revision: knowledge.revision_before(keep) })
        }
        Action::Auth(ref action) => Request::Auth(auth::to_request(action, knowledge)),
        Action::Lease(ref lease) => leases::to_request(lease),
    }
}

fn get(key: Key) -> RangeRequest {
    RangeRequest { key: key.bytes(), ..RangeRequest::default() }
}

/// A read of a key as it was `back` revisions before the last one that the client knows of.
fn get_back(key: Key, back: u32, knowledge: &Knowledge) -> RangeRequest {
    RangeRequest { revision: Some(knowledge.revision_before(back)), ..get(key) }
}

/// A request for a future revision, as far as the client knows: a read, a compaction, or a
/// transaction (nested or not) that writes and reads.
fn read_ahead(key: Key, value: Bytes, number: u32, knowledge: &Knowledge) -> Request {
    const AHEAD: [i64; 6] = [1, 1, 2, 3, 8, 1_000_000];
    let ahead = AHEAD[(number / 4) as usize % AHEAD.len()];
    let revision = Revision(knowledge.revision + ahead);
    let read = RangeRequest { revision: Some(revision), ..get(key) };
    let both = vec![RequestOp::Put(put(key, value)), RequestOp::Range(read.clone())];
    match number % 4 {
        0 => Request::Range(read),
        1 => Request::Compact(CompactRequest { revision }),
        2 => Request::Txn(txn(both)),
        _ => Request::Txn(nested(both)),
    }
}

fn delete(key: Key, range_end: Bytes) -> Request {
    Request::DeleteRange(DeleteRangeRequest { key: key.bytes(), range_end, prev_kv: true })
}

fn compare(key: Key, result: CompareResult, target: CompareTarget) -> Compare {
    Compare { key: key.bytes(), range_end: Bytes::new(), result, target }
}

fn if_else(condition: Compare, success: Vec<RequestOp>, failure: Vec<RequestOp>) -> Request {
    Request::Txn(TxnRequest { compare: vec![condition], success, failure })
}

fn nested(operations: Vec<RequestOp>) -> TxnRequest {
    txn(vec![RequestOp::Txn(txn(operations))])
}

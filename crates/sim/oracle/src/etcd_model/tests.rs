//! The model alone, on cases whose outcome etcd documents. Every simulated run compares it with the
//! members.

use bytes::Bytes;
use quorate_auth::{Permission, PermissionKind};
use quorate_member::{AlarmKind, LeaseRequest};
use quorate_mvcc::{
    CompactRequest, DeleteRangeRequest, Error as StoreError, LeaseId, LeaseRevokeRequest,
    PutRequest, RangeRequest, RequestOp, SortOrder, SortTarget, Ttl, TxnRequest,
};
use quorate_raft::NodeId;

use super::validation::{MAX_OPERATIONS, validate};
use super::*;

fn put(key: &'static str) -> RequestOp {
    RequestOp::Put(PutRequest { key: key.into(), ..PutRequest::default() })
}

fn delete(key: &'static str, range_end: &'static [u8]) -> RequestOp {
    let (key, range_end) = (key.into(), Bytes::from_static(range_end));
    RequestOp::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: false })
}

fn txn(success: Vec<RequestOp>, failure: Vec<RequestOp>) -> TxnRequest {
    TxnRequest { compare: Vec::new(), success, failure }
}

fn write(model: &mut Model, operations: Vec<RequestOp>) -> Result<i64, Error> {
    model.apply(None, &Request::Txn(txn(operations, Vec::new()))).map(|body| body.revision().0)
}

/// The keys that a read of all keys finds after an entry, in one text.
fn list(model: &Model, at: u64, options: RangeRequest) -> Result<String, Error> {
    let all = Request::Range(RangeRequest { key: "a".into(), range_end: "z".into(), ..options });
    let ResponseBody::Range(found) = model.answer(LogIndex(at), &all)? else { panic!("no range") };
    Ok(found.kvs.iter().map(|kv| kv.key.escape_ascii().to_string()).collect())
}

#[test]
fn reads_see_the_state_of_their_entry_and_revision() {
    let mut model = Model::new();
    assert_eq!(write(&mut model, vec![put("a"), put("b"), put("c")]), Ok(2));
    assert_eq!(write(&mut model, vec![delete("a", b""), put("c")]), Ok(3));
    assert_eq!(write(&mut model, vec![delete("a", b"")]), Ok(3));
    model.apply(None, &Request::Compact(CompactRequest { revision: Revision(3) })).unwrap();
    let past = || RangeRequest { revision: Some(Revision(2)), ..RangeRequest::default() };
    assert_eq!(list(&model, 0, past()), Err(StoreError::FutureRevision.into()));
    assert_eq!(list(&model, 3, past()).unwrap(), "abc");
    assert_eq!(list(&model, 4, past()), Err(StoreError::Compacted.into()));
    let (sort_target, sort_order) = (SortTarget::Version, SortOrder::Descend);
    let sorted = RangeRequest { sort_target, sort_order, ..RangeRequest::default() };
    assert_eq!(list(&model, 4, sorted).unwrap(), "cb");
}

#[test]
fn a_lease_takes_its_keys_along_and_a_refusal_changes_nothing() {
    let (mut model, lease) = (Model::new(), LeaseId::from_wire(7));
    let leased = |key: &'static str| {
        RequestOp::Put(PutRequest { key: key.into(), lease, ..PutRequest::default() })
    };
    assert_eq!(
        write(&mut model, vec![put("x"), leased("a")]),
        Err(StoreError::LeaseNotFound.into())
    );
    model.apply(None, &Request::Lease(LeaseRequest::Grant { id: lease, ttl: Ttl(5) })).unwrap();
    assert_eq!(write(&mut model, vec![leased("a"), leased("b")]), Ok(2));
    assert_eq!(write(&mut model, vec![put("b")]), Ok(3));
    let revoke = LeaseRevokeRequest { id: lease.unwrap(), grant: None };
    model.apply(None, &Request::Lease(LeaseRequest::Revoke(revoke))).unwrap();
    assert_eq!(list(&model, 5, RangeRequest::default()).unwrap(), "b");
}

#[test]
fn a_transaction_is_invalid_if_it_is_too_long_or_may_write_a_key_twice() {
    let nested = RequestOp::Txn(txn(vec![put("a")], vec![delete("x", b"z")]));
    for (twice, operations) in [
        (true, vec![put("a"), put("a")]),
        (true, vec![put("b"), delete("a", b"c")]),
        (true, vec![delete("a", &[0]), put("b")]),
        (true, vec![nested.clone(), put("y")]),
        (true, vec![put("a"), nested.clone()]),
        (false, vec![delete("a", b"c"), delete("b", b"")]),
        (false, vec![delete("c", b"a"), put("b")]),
        (false, vec![nested, put("b")]),
    ] {
        let request = Request::Txn(txn(operations, Vec::new()));
        assert_eq!(validate(&request), require(!twice, StoreError::DuplicateKey), "{request:?}");
    }
    let long = |count| Request::Txn(txn(vec![delete("a", b""); count], Vec::new()));
    assert_eq!(validate(&long(MAX_OPERATIONS)), Ok(()));
    assert_eq!(validate(&long(MAX_OPERATIONS + 1)), Err(StoreError::TooManyOperations.into()));
}

#[test]
fn adjacent_permissions_cover_a_range_that_spans_them() {
    let (mut model, name, kind) = (Model::new(), || "n".to_owned(), PermissionKind::Read);
    let mut change = |request| model.apply(None, &Request::Auth(request)).unwrap();
    change(AuthRequest::UserAdd { name: name(), password: None });
    change(AuthRequest::RoleAdd { name: name() });
    change(AuthRequest::UserGrantRole { name: name(), role: name() });
    for (key, end) in [("c", "e"), ("a", "c"), ("x", ""), ("y", "\0")] {
        let permission = Some(Permission { kind, key: key.into(), range_end: end.into() });
        change(AuthRequest::RoleGrantPermission { name: name(), permission });
    }
    let auth = &model.state(model.last_index()).auth;
    let covered = |key: &str, end: &str| auth.permits("n", kind, (key.as_bytes(), end.as_bytes()));
    for (key, end) in [("a", "e"), ("b", ""), ("x", ""), ("x", "x\0"), ("y", "\0"), ("z", "zz")] {
        assert!(covered(key, end), "{key:?} to {end:?}");
    }
    for (key, end) in [("a", "e\0"), ("e", ""), ("x", "y"), ("x", "\0"), ("", "a"), ("a", "\0")] {
        assert!(!covered(key, end), "{key:?} to {end:?}");
    }
}

#[test]
fn each_alarm_is_ended_separately_and_refuses_the_requests_of_its_kind() {
    use AlarmRequest::{Activate, Disarm};
    let full = |member| Alarm { member: NodeId(member), kind: AlarmKind::NoSpace };
    let corrupt = Alarm { member: NodeId(2), kind: AlarmKind::Corrupt };
    let mut model = Model::new();
    for (request, refusals) in [
        (Activate(full(1)), [Some(Error::NoSpace), None]),
        (Activate(full(2)), [Some(Error::NoSpace), None]),
        (Disarm(full(1)), [Some(Error::NoSpace), None]),
        (Disarm(full(2)), [None, None]),
        (Activate(corrupt), [Some(Error::Corrupt); 2]),
    ] {
        model.apply(None, &Request::Alarm(request)).unwrap();
        let found = [put("a"), delete("a", b"")].map(|it| write(&mut model, vec![it]).err());
        assert_eq!(found, refusals, "after {request:?}");
    }
}

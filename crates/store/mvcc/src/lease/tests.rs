use bytes::Bytes;
use prost::encoding::encode_varint;
use quorate_vfs::{DiskOp, DiskPath, MemDisk};

use super::*;
use crate::error::Error;
use crate::lease::table::Leases;
use crate::manifest::Manifest;
use crate::options::StoreOptions;
use crate::request::{DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};
use crate::snapshot::open::Opened;
use crate::store::Store;

fn id(number: i64) -> LeaseId {
    LeaseId::from_wire(number).expect("not zero")
}

fn grant(store: &mut Store, number: i64, seconds: u64) {
    store
        .grant_lease(&LeaseGrantRequest { id: id(number), ttl: Ttl(seconds) })
        .expect("the id is free");
}

fn revoke(number: i64) -> LeaseRevokeRequest {
    LeaseRevokeRequest { id: id(number), grant: None }
}

fn put(key: &'static str, lease: i64) -> PutRequest {
    PutRequest { key: key.into(), lease: LeaseId::from_wire(lease), ..PutRequest::default() }
}

fn all_of(success: Vec<RequestOp>) -> TxnRequest {
    TxnRequest { success, ..TxnRequest::default() }
}

fn attached(store: &Store, number: i64) -> Vec<&[u8]> {
    store.leases().keys(id(number)).collect()
}

#[test]
fn guarantee_06_a_grant_leaves_the_revision_as_it_is() {
    let mut store = Store::new();
    let before = store.digest();
    let request = LeaseGrantRequest { id: id(7), ttl: Ttl(60) };
    let response = store.grant_lease(&request).expect("it is the first");
    assert_eq!(response, LeaseGrantResponse { revision: Revision(1), id: id(7), ttl: Ttl(60) });
    assert_eq!(store.revision(), Revision(1));
    assert_ne!(store.digest(), before, "members are compared by it");
    assert_eq!(store.grant_lease(&request), Err(Error::LeaseExists));
    let endless = LeaseGrantRequest { id: id(8), ttl: Ttl(Ttl::MAX.0 + 1) };
    assert_eq!(store.grant_lease(&endless), Err(Error::TtlTooLarge));
}

#[test]
fn guarantee_27_revoking_deletes_all_attached_keys_in_one_revision() {
    let mut store = Store::new();
    grant(&mut store, 1, 60);
    grant(&mut store, 2, 60);
    for (key, lease) in [("a", 1), ("b", 2), ("c", 1), ("d", 1), ("e", 1), ("f", 0)] {
        store.put(&put(key, lease)).expect("valid");
    }
    // A key has the lease of its last write, or none.
    store.put(&put("c", 2)).expect("valid");
    store.put(&put("d", 0)).expect("valid");
    store.put(&PutRequest { ignore_lease: true, ..put("e", 0) }).expect("valid");
    assert_eq!(attached(&store, 1), [b"a", b"e"]);
    assert_eq!(attached(&store, 2), [b"b", b"c"]);

    let before = store.revision();
    let response = store.revoke_lease(&revoke(1)).expect("it is there");
    assert_eq!(response, LeaseRevokeResponse { revision: before.next(), deleted: 2 });
    let all = RangeRequest { key: "a".into(), range_end: "z".into(), ..RangeRequest::default() };
    let left = store.range(&all).expect("valid");
    assert_eq!(left.revision, before.next());
    assert_eq!(left.kvs.iter().map(|kv| &kv.key[..]).collect::<Vec<_>>(), [b"b", b"c", b"d", b"f"]);
    assert_eq!(store.revoke_lease(&revoke(1)), Err(Error::LeaseNotFound));
}

#[test]
fn a_lease_without_keys_ends_without_a_revision() {
    let mut store = Store::new();
    grant(&mut store, 1, 60);
    store.put(&put("a", 1)).expect("valid");
    store
        .delete_range(&DeleteRangeRequest { key: "a".into(), ..DeleteRangeRequest::default() })
        .expect("valid");
    let response = store.revoke_lease(&revoke(1)).expect("it is there");
    assert_eq!(response, LeaseRevokeResponse { revision: Revision(3), deleted: 0 });
    assert!(store.leases().is_empty());
}

#[test]
fn a_put_with_an_unknown_lease_is_refused_as_a_whole() {
    let mut store = Store::new();
    grant(&mut store, 1, 60);
    assert_eq!(store.put(&put("a", 2)), Err(Error::LeaseNotFound));
    let both = all_of(vec![RequestOp::Put(put("a", 1)), RequestOp::Put(put("b", 2))]);
    assert_eq!(store.txn(&both), Err(Error::LeaseNotFound));
    let nested = all_of(vec![RequestOp::Put(put("a", 1)), RequestOp::Txn(both)]);
    assert!(store.txn(&nested).is_err());
    assert_eq!((store.revision(), attached(&store, 1).len()), (Revision(1), 0));
}

#[test]
fn an_expiry_ends_only_the_grant_that_it_names() {
    let mut store = Store::new();
    grant(&mut store, 1, 60);
    let first = store.leases().get(id(1)).expect("granted").grant;
    store.revoke_lease(&revoke(1)).expect("it is there");
    grant(&mut store, 1, 60);
    let expiry = LeaseRevokeRequest { id: id(1), grant: Some(first) };
    assert_eq!(store.revoke_lease(&expiry), Err(Error::LeaseNotFound));
    let second = store.leases().get(id(1)).expect("it is another one").grant;
    let remaining = Some(Ttl(3));
    store.checkpoint_leases(&[LeaseCheckpoint { id: id(1), grant: first, remaining }]);
    assert_eq!(store.leases().get(id(1)).expect("it is there").remaining, None);
    store.checkpoint_leases(&[LeaseCheckpoint { id: id(1), grant: second, remaining }]);
    assert_eq!(store.leases().get(id(1)).expect("it is there").remaining, remaining);
    let expiry = LeaseRevokeRequest { id: id(1), grant: Some(second) };
    assert!(store.revoke_lease(&expiry).is_ok());
}

#[test]
fn leases_and_their_keys_are_there_after_a_restart() {
    let (mut disk, dir) = (MemDisk::new(), DiskPath::new("store").expect("a valid name"));
    let open = |disk: &mut MemDisk, manifest| {
        let opened = Store::open(disk, &dir, manifest, StoreOptions::default());
        let (store, report): (Store, Opened) = opened.expect("it is sound");
        assert!(report.rebuilt.is_empty());
        store
    };
    let mut store = open(&mut disk, None);
    for number in [i64::MIN, -3, 5, i64::MAX] {
        grant(&mut store, number, 60);
    }
    for (key, lease) in [("a", 5), ("b", -3), ("c", 5), ("d", 5), ("d", 0)] {
        store.applier(&disk).put(&put(key, lease)).expect("valid");
    }
    store.revoke_lease(&revoke(i64::MIN)).expect("it is there");
    let of = store.leases().get(id(5)).expect("it is there").grant;
    store.checkpoint_leases(&[LeaseCheckpoint { id: id(5), grant: of, remaining: Some(Ttl(0)) }]);
    let manifest = store.checkpoint(Bytes::new());
    while store.has_ops() {
        DiskOp::execute_all(&store.take_ops(), &mut disk).expect("the disk works");
        store.ops_done();
    }
    let decoded = Manifest::decode(&manifest.encode()).expect("its own bytes");
    assert_eq!(decoded, manifest);
    let mut restarted = open(&mut disk, Some(&decoded));
    assert_eq!(restarted.leases(), store.leases());
    assert_eq!(attached(&restarted, 5), [b"a", b"c"]);
    // The numbers of grants continue.
    grant(&mut restarted, i64::MIN, 9);
    assert_eq!(restarted.leases().get(id(i64::MIN)).expect("granted").grant, GrantNumber(4));
}

#[test]
fn malformed_lease_tables_are_refused() {
    let mut store = Store::new();
    grant(&mut store, 1, 60);
    grant(&mut store, 300, 90_000);
    let bytes = store.leases().encode();
    assert_eq!(Leases::decode(bytes.clone()).expect("its own bytes").len(), 2);
    for len in [0, bytes.len() - 1, bytes.len() - 2, bytes.len() - 4] {
        assert!(Leases::decode(bytes.slice(..len)).is_err(), "cut off at {len}");
    }
    let mut unknown_grant = bytes.to_vec();
    unknown_grant[0] = 1;
    assert!(Leases::decode(unknown_grant.into()).is_err());
}

#[test]
fn each_field_of_a_lease_table_is_valid_up_to_its_limit() {
    let max = Ttl::MAX.0;
    let id_zero = i64::MIN.unsigned_abs();
    // The second of two leases: the distance of its id, its grant, its TTL, and what remains plus 1.
    let cases = [
        ([1, 1, max, max], true),
        ([1, 1, 0, 0], true),
        ([u64::MAX - 1, 1, 60, 1], true),
        ([u64::MAX, 1, 60, 0], false),
        ([id_zero - 1, 1, 60, 0], false),
        ([0, 1, 60, 0], false),
        ([1, 2, 60, 0], false),
        ([1, 1, max + 1, 0], false),
        ([1, 1, 60, 61], false),
    ];
    for (second, is_valid) in cases {
        let mut bytes = Vec::new();
        for number in [2, 1, 0, 60, 0].into_iter().chain(second) {
            encode_varint(number, &mut bytes);
        }
        let bytes = Bytes::from(bytes);
        let encoded_again = Leases::decode(bytes.clone()).map(|leases| leases.encode());
        assert_eq!(encoded_again.ok(), is_valid.then_some(bytes), "{second:?}");
    }
}

#[test]
fn a_ttl_that_the_other_side_cannot_hold_becomes_the_nearest_one() {
    assert_eq!([-1, 0, 7].map(Ttl::from_wire), [0, 0, 7].map(Ttl));
    assert_eq!([7, u64::MAX].map(|seconds| Ttl(seconds).to_wire()), [7, i64::MAX]);
}

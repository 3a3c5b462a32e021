//! Pins the formats that other versions rely on: the bytes of a store's files, and its hashes.
//!
//! Members of one version agree on any format, so no campaign notices a change of it. If a number
//! here changes, older data directories no longer open, or a cluster of two versions raises the
//! alarm CORRUPT.

use quorate_mvcc::{
    DeleteRangeRequest, HistoryReader, LeaseGrantRequest, LeaseId, PutRequest, RequestOp, Revision,
    Ttl, TxnRequest,
};
use quorate_mvcc_drills::harness::{Request, StoreHarness};
use quorate_vfs::{DiskPath, ReadDisk};

use super::support::{Shorthands, dir, empty};

/// A store with a record of each kind, and with two in one revision.
fn written() -> StoreHarness {
    let mut machine = empty();
    let lease = LeaseId::from_wire(-7).expect("it is not 0");
    let grant = LeaseGrantRequest { id: lease, ttl: Ttl(60) };
    machine.store.grant_lease(&grant).expect("it is new");
    let put = |key: &'static str, lease| PutRequest {
        key: key.into(),
        value: "a value".into(),
        lease,
        ..PutRequest::default()
    };
    let success = vec![RequestOp::Put(put("a", None)), RequestOp::Put(put("b", Some(lease)))];
    machine.submit(&Request::Txn(TxnRequest { success, ..TxnRequest::default() }));
    machine.submit(&Request::Put(put("a", None)));
    let delete = DeleteRangeRequest { key: "a".into(), ..DeleteRangeRequest::default() };
    machine.submit(&Request::DeleteRange(delete));
    machine
}

#[test]
fn the_files_of_a_store_keep_their_bytes() {
    let mut machine = written();
    let manifest = machine.checkpoint();
    // A CRC of bytes that end with their own CRC would not depend on them.
    let sum = |file: DiskPath, len: u64| {
        let bytes = machine.disk.read(&file, 0, len as usize).expect("it is there");
        bytes.iter().fold(0_u64, |sum, byte| sum.wrapping_mul(1_000_003) ^ u64::from(*byte))
    };
    let [info] = manifest.segments[..] else { panic!("{manifest:?}") };
    let data = sum(info.id.data_file(&dir()), info.data.len);
    assert_eq!(
        (data, sum(info.id.keys_file(&dir()), info.keys.len)),
        (4_357_999_931_086_409_753, 8_756_991_731_315_098_193)
    );
}

#[test]
fn the_hashes_of_a_store_keep_their_values() {
    let mut machine = written();
    machine.submit(&Request::Compact(Revision(2)));
    let hash = machine.store.reader(&machine.disk).hash_kv(None).expect("nothing is damaged");
    assert_eq!(
        (hash.hash, machine.store.digest()),
        (16_186_587_376_678_938_968, 97_910_668_427_419_134)
    );
}

#[test]
fn an_import_splits_no_revision_between_segments_and_its_digest_knows_the_compaction() {
    let mut source = empty();
    for round in 0..20 {
        let put = |key| {
            let (key, value) = (format!("key {key}").into(), vec![round; 50].into());
            RequestOp::Put(PutRequest { key, value, ..PutRequest::default() })
        };
        let success = (0..4).map(put).collect();
        source.submit(&Request::Txn(TxnRequest { success, ..TxnRequest::default() }));
    }
    source.submit(&Request::Compact(Revision(2)));
    let mut history = HistoryReader::begin(&source.store);
    let all = history.next(&source.store, &source.disk, 1 << 20).expect("nothing is damaged");
    assert!(all.is_last);

    let mut copy = empty();
    let store = &mut copy.store;
    for change in all.changes {
        store.import(change, history.compacted()).expect("a store had it");
    }
    store.finish_import(history.compacted(), &[]).expect("there is no lease");
    let segments = copy.checkpoint().segments;
    assert!(segments.len() > 3, "{segments:?}");
    assert!(
        segments.iter().all(|info| info.records % 4 == 0),
        "each revision has four: {segments:?}"
    );
    // The compaction has dropped nothing, so both stores have had the same changes.
    assert_eq!(copy.store.digest(), source.store.digest());
}

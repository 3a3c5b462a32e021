//! Bounds on the store's memory, on what it reads from the disk, and on the work of one step.

use bytes::Bytes;
use quorate_mvcc::{
    DeleteRangeRequest, Failure, PrevKvSizing, PutRequest, RangeRequest, RequestOp, Revision,
    SortOrder, SortTarget, Store, StoreOptions, TxnRequest,
};
use quorate_mvcc_drills::harness::{RecordingDisk, Request, all_keys};
use quorate_vfs::{DiskOp, ReadDisk};

use super::support::{apply, dir};

const OPTIONS: StoreOptions = StoreOptions {
    segment_bytes: 64 << 10,
    flush_bytes: 8 << 10,
    cache_bytes: 32 << 10,
    changes_a_step: 4096,
};

fn put(number: u64) -> Request {
    let key = Bytes::from(format!("/registry/pods/default/{number:08}"));
    Request::Put(PutRequest { key, value: vec![7; 256].into(), ..PutRequest::default() })
}

fn write(store: &mut Store, disk: &mut RecordingDisk) {
    let operations = store.take_ops();
    if !operations.is_empty() {
        DiskOp::execute_all(&operations, disk).expect("room");
        store.ops_done();
    }
}

/// A store of `keys` keys, of which two in three are written `times` times.
fn filled(keys: u64, times: u64) -> (Store, RecordingDisk) {
    let mut disk = RecordingDisk::default();
    let (mut store, _) = Store::open(&mut disk, &dir(), None, OPTIONS).expect("an empty disk");
    let is_written = |round: u64, number: u64| round == 0 || !number.is_multiple_of(3);
    let rounds = (0..times).flat_map(|round| (0..keys).map(move |number| (round, number)));
    for (_, number) in rounds.filter(|(round, number)| is_written(*round, *number)) {
        apply(&mut store, &disk, &put(number));
        write(&mut store, &mut disk);
        let limit = u64::from(OPTIONS.flush_bytes) + 1000;
        assert!(store.unwritten_bytes() <= limit, "{} bytes", store.unwritten_bytes());
        assert!(store.cached_bytes() <= OPTIONS.cache_bytes);
    }
    assert_eq!(disk.take_counts().read_bytes, 0, "puts read nothing");
    (store, disk)
}

#[test]
fn a_restart_reads_no_values() {
    let (mut store, mut disk) = filled(3000, 1);
    let manifest = store.checkpoint(Bytes::new());
    write(&mut store, &mut disk);
    let (reopened, opened) =
        Store::open(&mut disk, &dir(), Some(&manifest), OPTIONS).expect("it is whole");
    // One byte shows that the last sector of the data can be appended to.
    let read = disk.take_counts().read_bytes - 1;
    assert_eq!(read, opened.read_bytes);
    let keys: u64 = manifest.segments.iter().map(|segment| segment.keys.len).sum();
    assert_eq!(read, keys);
    assert!(keys < 3000 * (31 + 20), "{keys} bytes of keys");
    assert_eq!(reopened.revision(), Revision(3001));
    let count = RangeRequest { count_only: true, ..all_keys(None) };
    assert_eq!(reopened.reader(&disk).range(&count).map(|answer| answer.count), Ok(3000));
    let keys = RangeRequest { keys_only: true, ..all_keys(None) };
    assert_eq!(reopened.reader(&disk).range(&keys).map(|answer| answer.kvs.len()), Ok(3000));
    assert_eq!(disk.take_counts().read_bytes, 0, "neither count nor keys need a value");
}

#[test]
fn a_checkpoint_costs_the_same_however_large_the_store_is() {
    let cost = |keys| {
        let (mut store, mut disk) = filled(keys, 1);
        store.checkpoint(Bytes::new());
        write(&mut store, &mut disk);
        apply(&mut store, &disk, &put(1));
        let manifest = store.checkpoint(Bytes::new()).encode().len() as u64;
        let written: u64 = store.take_ops().iter().map(DiskOp::written_bytes).sum();
        store.ops_done();
        assert_eq!(disk.take_counts().read_bytes, 0);
        (written, manifest)
    };
    let (small, large) = (cost(100), cost(5000));
    assert!(small.0.abs_diff(large.0) < 8, "{small:?} and {large:?}");
    assert!(large.1 < 64 + 64 * 5000 * 400 / u64::from(OPTIONS.segment_bytes));
}

#[test]
fn no_step_of_a_compaction_reads_or_writes_more_than_its_budget_allows() {
    let (mut store, mut disk) = filled(6000, 3);
    let before: u64 = store.segments().iter().map(|segment| segment.data_bytes).sum();
    let current = store.revision().0;
    apply(&mut store, &disk, &Request::Compact(Revision(current)));
    assert_eq!(disk.take_counts().read_bytes, 0, "a compaction itself touches nothing");
    let budget = 16 << 10;
    let mut steps = 0;
    loop {
        let progress = store.work(&disk, budget);
        // A read takes up to 64 KiB of data, or 256 KiB of keys.
        assert!(disk.take_counts().read_bytes <= budget as u64 + (64 << 10) + (256 << 10));
        assert_eq!(progress.damage, None);
        if progress.is_idle {
            break;
        }
        let operations = store.take_ops();
        let written: u64 = operations.iter().map(DiskOp::written_bytes).sum();
        assert!(written <= 3 * budget as u64, "{written} bytes");
        if !operations.is_empty() {
            DiskOp::execute_all(&operations, &mut disk).expect("room");
            store.ops_done();
        }
        steps += 1;
    }
    assert!(steps > 15, "{steps} steps");
    let after: u64 = store.segments().iter().map(|segment| segment.data_bytes).sum();
    assert!(after * 2 < before, "{before} bytes became {after}");
    let manifest = store.checkpoint(Bytes::new());
    write(&mut store, &mut disk);
    store.retain(&[&manifest], None);
    write(&mut store, &mut disk);
    let files = disk.list(&dir()).expect("it is there");
    let on_disk: u64 = files.iter().map(|file| disk.len(file).expect("it is there")).sum();
    assert_eq!(on_disk, manifest.total_bytes(), "the space is free again");
    assert!(on_disk < before);
}

#[test]
fn segments_are_merged_also_where_compactions_come_faster_than_sweeps() {
    let keys = 20_000;
    let (mut store, mut disk) = filled(keys, 1);
    let bytes = |store: &Store| store.segments().iter().map(|one| one.data_bytes).sum::<u64>();
    let live = bytes(&store);
    let mut limit = 0;
    for round in 0..keys * 8 {
        apply(&mut store, &disk, &put(round % keys));
        write(&mut store, &mut disk);
        // A sweep takes more steps than there are between two compactions.
        if round % 2000 == 0 {
            let current = store.revision().0;
            apply(&mut store, &disk, &Request::Compact(Revision(current)));
        }
        if round % 500 == 0 {
            assert!(!store.work(&disk, 256 << 10).is_idle);
            write(&mut store, &mut disk);
        }
        limit = limit.max(bytes(&store));
    }
    assert!(limit < live * 4, "{live} bytes became {limit}");
}

#[test]
fn a_response_that_would_be_too_large_is_refused_before_any_record_is_read() {
    let (mut store, disk) = filled(3000, 1);
    let all = all_keys(None);
    let size = 3000 * (256 + 31);
    let ask = |request: &RangeRequest, bytes| {
        let answer = store.reader(&disk).answering_within(bytes).range(request);
        (answer.map(|answer| answer.kvs.len()), disk.take_counts().read_bytes > 0)
    };
    assert_eq!(ask(&all, size), (Err(Failure::TooLarge), false));
    assert_eq!(ask(&all, 2 * size), (Ok(3000), true));
    assert_eq!(ask(&RangeRequest { limit: 800, ..all.clone() }, size / 2), (Ok(800), true));
    assert_eq!(ask(&RangeRequest { keys_only: true, ..all.clone() }, size / 2), (Ok(3000), false));
    assert_eq!(ask(&RangeRequest { count_only: true, ..all.clone() }, 0), (Ok(0), false));
    for (target, reads) in [(SortTarget::Version, false), (SortTarget::Value, true)] {
        let sorted =
            RangeRequest { sort_target: target, sort_order: SortOrder::Descend, ..all.clone() };
        assert_eq!(ask(&sorted, size / 4), (Err(Failure::TooLarge), reads), "{target:?}");
        assert_eq!(ask(&RangeRequest { limit: 10, ..sorted }, size / 4).0, Ok(10));
    }
    // Each range fits alone, but not both together.
    let half = RequestOp::Range(RangeRequest { limit: 800, ..all });
    let ranges = |count| TxnRequest { success: vec![half.clone(); count], ..TxnRequest::default() };
    let mut applier = store.applier(&disk).answering_within(size / 2);
    assert!(applier.txn(&ranges(1)).is_ok());
    assert_eq!(applier.txn(&ranges(2)), Err(Failure::TooLarge));
}

#[test]
fn the_limit_on_responses_does_not_affect_what_a_request_changes() {
    let delete = DeleteRangeRequest { key: "/".into(), range_end: "0".into(), prev_kv: true };
    let success = vec![
        RequestOp::Range(all_keys(None)),
        RequestOp::DeleteRange(delete.clone()),
        RequestOp::Put(PutRequest { key: "new".into(), prev_kv: true, ..PutRequest::default() }),
    ];
    let txn = TxnRequest { success, ..TxnRequest::default() };
    let (mut whole, mut lean) = (filled(300, 2), filled(300, 2));
    let exceeds = |bytes| PrevKvSizing::new(&delete, bytes).exceeds(&whole.0, u64::MAX);
    assert_eq!([10_000, 1 << 20].map(exceeds), [Some(true), Some(false)]);
    assert!(whole.0.applier(&whole.1).txn(&txn).is_ok());
    let mut applier = lean.0.applier(&lean.1).answering_within(10_000);
    assert_eq!(applier.txn(&txn), Err(Failure::TooLarge));
    assert_eq!(lean.1.take_counts().read_bytes, 0, "and nothing was read for it");
    assert_eq!(whole.0.digest(), lean.0.digest());
    for (store, disk) in [&mut whole, &mut lean] {
        apply(store, &*disk, &put(1));
        let mut applier = store.applier(&*disk).answering_within(10);
        assert_eq!(applier.delete_range(&delete), Err(Failure::TooLarge));
    }
    assert_eq!((whole.0.revision(), whole.0.digest()), (lean.0.revision(), lean.0.digest()));
    assert_eq!(lean.0.reader(&lean.1).range(&all_keys(None)).map(|answer| answer.count), Ok(1));
}

#[test]
fn records_count_as_unwritten_when_their_segment_has_ended() {
    let (mut store, mut disk) = filled(0, 0);
    for number in 0..500 {
        apply(&mut store, &disk, &put(number));
        let logged: u64 = store.segments().iter().map(|segment| segment.data_bytes).sum();
        assert_eq!(store.unwritten_bytes(), logged, "after put {number}");
    }
    assert!(store.segments().len() > 2);
    store.checkpoint(Bytes::new());
    write(&mut store, &mut disk);
    assert_eq!(store.unwritten_bytes(), 0);
}

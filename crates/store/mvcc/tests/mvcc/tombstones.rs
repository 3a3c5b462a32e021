//! A merge must not drop a tombstone while another segment still holds a write that it hides: the
//! next start would bring the key back.

use bytes::Bytes;
use quorate_mvcc::{
    CompactRequest, DeleteRangeRequest, PutRequest, RangeRequest, Store, StoreOptions,
};
use quorate_vfs::{DiskOp, DiskPath, MemDisk};

const OPTIONS: StoreOptions =
    StoreOptions { segment_bytes: 2000, flush_bytes: 100, cache_bytes: 4000, changes_a_step: 4 };

fn write(store: &mut Store, disk: &mut MemDisk) {
    let operations = store.take_ops();
    if !operations.is_empty() {
        DiskOp::execute_all(&operations, disk).expect("the disk is sound");
        store.ops_done();
    }
}

fn put(store: &mut Store, disk: &MemDisk, key: &str) {
    let (key, value) = (Bytes::from(key.to_owned()), Bytes::from(vec![7; 150]));
    let put = PutRequest { key, value, ..PutRequest::default() };
    store.applier(disk).put(&put).expect("it is valid");
}

fn delete(store: &mut Store, disk: &MemDisk, key: &'static str) {
    let delete = DeleteRangeRequest { key: key.into(), ..DeleteRangeRequest::default() };
    assert_eq!(store.applier(disk).delete_range(&delete).expect("it is valid").deleted, 1);
}

/// Runs a limited number of compaction steps, and returns how many it took.
fn work(store: &mut Store, disk: &mut MemDisk, most: usize) -> usize {
    for step in 0..most {
        write(store, disk);
        if store.work(disk, 1000).is_idle {
            return step;
        }
    }
    most
}

/// Restarts the store, and checks that its content is unchanged.
fn assert_stays_deleted(store: &mut Store, disk: &mut MemDisk, dir: &DiskPath, key: &'static str) {
    let manifest = store.checkpoint(Bytes::new());
    write(store, disk);
    let (opened, _) = Store::open(disk, dir, Some(&manifest), OPTIONS).expect("it is sound");
    let get = RangeRequest { key: key.into(), ..RangeRequest::default() };
    assert_eq!(opened.reader(disk).range(&get).expect("it is valid").count, 0);
    assert_eq!(
        opened.reader(disk).hash_kv(None).expect("nothing is damaged"),
        store.reader(disk).hash_kv(None).expect("nothing is damaged"),
    );
}

#[test]
fn a_deleted_key_stays_deleted_when_the_segment_of_its_tombstone_is_merged_first() {
    let mut disk = MemDisk::new();
    let dir = DiskPath::new("store").expect("a valid name");
    let (mut store, _) = Store::open(&mut disk, &dir, None, OPTIONS).expect("an empty disk");
    // A mostly live segment, with the write that is deleted later.
    put(&mut store, &disk, "hidden");
    for number in 0..20 {
        put(&mut store, &disk, &format!("lives {number:02}"));
        write(&mut store, &mut disk);
    }
    delete(&mut store, &disk, "hidden");
    // Mostly dead segments.
    for _ in 0..60 {
        put(&mut store, &disk, "dies at once");
        write(&mut store, &mut disk);
    }
    store.compact(&CompactRequest { revision: store.revision() }).expect("it is current");
    let files = store.checkpoint(Bytes::new()).segments.len();
    work(&mut store, &mut disk, 10_000);
    let left = store.checkpoint(Bytes::new()).segments.len();
    assert!(left < files, "what is dead was merged away");
    assert_stays_deleted(&mut store, &mut disk, &dir, "hidden");
}

#[test]
fn a_deleted_key_stays_deleted_when_a_compaction_comes_in_the_middle_of_a_merge() {
    for before in 0.. {
        let mut disk = MemDisk::new();
        let dir = DiskPath::new("store").expect("a valid name");
        let (mut store, _) = Store::open(&mut disk, &dir, None, OPTIONS).expect("an empty disk");
        put(&mut store, &disk, "hidden");
        for _ in 0..7 {
            put(&mut store, &disk, "dies at once");
        }
        // The first compaction lets the write live, the second one ends it.
        let first = CompactRequest { revision: store.revision() };
        delete(&mut store, &disk, "hidden");
        for number in 0..10 {
            put(&mut store, &disk, &format!("lives {number:02}"));
        }
        store.compact(&first).expect("it is past");
        // A store that was just opened merges at once, and does not wait with the next compaction.
        let manifest = store.checkpoint(Bytes::new());
        write(&mut store, &mut disk);
        let opened = Store::open(&mut disk, &dir, Some(&manifest), OPTIONS);
        let (mut store, _) = opened.expect("it is sound");
        let steps = work(&mut store, &mut disk, before);
        store.compact(&CompactRequest { revision: store.revision() }).expect("it is current");
        work(&mut store, &mut disk, 10_000);
        assert_stays_deleted(&mut store, &mut disk, &dir, "hidden");
        if steps < before {
            assert!(steps > 4, "the merge has several steps: {steps}");
            break;
        }
    }
}

#[test]
fn a_compaction_works_with_steps_of_unlimited_size() {
    let mut disk = MemDisk::new();
    let dir = DiskPath::new("store").expect("a valid name");
    let options = StoreOptions { changes_a_step: usize::MAX, ..OPTIONS };
    let (mut store, _) = Store::open(&mut disk, &dir, None, options).expect("it is empty");
    put(&mut store, &disk, "gone");
    delete(&mut store, &disk, "gone");
    (0..40).for_each(|_| put(&mut store, &disk, "other"));
    let compact = CompactRequest { revision: store.revision() };
    store.compact(&compact).expect("it is valid");
    assert!(work(&mut store, &mut disk, 1000) < 1000);
    assert_stays_deleted(&mut store, &mut disk, &dir, "gone");
}

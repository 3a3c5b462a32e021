//! The former names of methods keep working.

#![expect(deprecated, reason = "these are their tests")]

use bytes::Bytes;
use quorate_mvcc::{
    DeleteRangeRequest, HistoryReader, PutRequest, Revision, Store, StoreOptions, StreamId,
    WatchId, WatchNews, WatchOptions, WatchRequest, Watches,
};
use quorate_vfs::{DiskOp, DiskPath, MemDisk};

fn with_one_key(mut store: Store) -> Store {
    store.put(&PutRequest { key: "a".into(), ..PutRequest::default() }).expect("it is valid");
    store
}

#[test]
fn answers_beyond_compares_the_deleted_keys_with_a_limit() {
    let store = with_one_key(Store::new());
    let delete = DeleteRangeRequest { key: "a".into(), range_end: Bytes::new(), prev_kv: true };
    assert!(store.answers_beyond(&delete, 1));
    assert!(!store.answers_beyond(&delete, 1000));
}

#[test]
fn look_again_tells_whether_a_record_is_intact() {
    let mut disk = MemDisk::new();
    let dir = DiskPath::new("store").unwrap();
    let (store, _) = Store::open(&mut disk, &dir, None, StoreOptions::default()).unwrap();
    let mut store = with_one_key(store);
    store.checkpoint(Bytes::new());
    DiskOp::execute_all(&store.take_ops(), &mut disk).unwrap();
    store.ops_done();
    let segment = store.segments()[0].id;
    assert!(store.look_again(segment, 0, &disk));
    assert!(disk.flip_bit(&segment.data_file(&dir), 200));
    assert!(!store.look_again(segment, 0, &disk));
}

#[test]
fn entering_imports_changes_and_a_compaction() {
    let source = with_one_key(Store::new());
    let history = HistoryReader::begin(&source).next(&source, &MemDisk::new(), usize::MAX).unwrap();
    let mut store = Store::new();
    store.enter(history.changes[0].clone(), Revision(2)).unwrap();
    store.finish_entering(Revision(2), &[]).unwrap();
    assert_eq!(store.key_count(), 1);
    assert_eq!(store.compact_revision(), Revision(2));
}

#[test]
fn a_stream_with_room_is_told_its_progress() {
    let store = Store::new();
    let stream = StreamId(1);
    let mut watches = Watches::new(WatchOptions::default(), &store);
    watches.create(stream, WatchRequest { progress: true, ..WatchRequest::default() }, &store);
    watches.make_room(stream, 1000);
    watches.tell_progress();
    watches.ask_progress(stream);
    let sent = std::iter::from_fn(|| watches.poll()).map(|(_, it)| (it.watch, it.news));
    let expected = [
        (WatchId(0), WatchNews::Created),
        (WatchId(0), WatchNews::Progress),
        (WatchId::ALL, WatchNews::Progress),
    ];
    assert_eq!(Vec::from_iter(sent), expected);
}

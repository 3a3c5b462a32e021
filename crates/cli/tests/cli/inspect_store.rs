//! Tests `quorate store`: it verifies intact stores, and shows damage with its location.
#![expect(clippy::disallowed_methods, reason = "a test that makes and damages files")]

use std::fs;
use std::path::Path;

use insta::assert_snapshot;
use prost::bytes::Bytes;
use quorate_disk::FsDisk;
use quorate_mvcc::{PutRequest, SegmentId, Store, StoreOptions};
use quorate_proto::{raftpb, walpb};
use quorate_vfs::{Disk, DiskOp, DiskPath};
use quorate_wal::{Wal, WalOptions, snap};

use crate::common::Workdir;

/// A member's data directory whose newest snapshot, at entry 40, names a store of several segments.
/// The log has all entries, and also records a snapshot at entry 41, which has no file.
pub(crate) fn member(folder: &Path) {
    let mut disk = FsDisk::open(folder).expect("nobody else has it");
    let path = |name| DiskPath::new(name).expect("a valid name");
    disk.create_dir(&path("member")).expect("a healthy disk");
    snap::prepare(&mut disk, &path("member/snap")).expect("a healthy disk");
    let options = StoreOptions { segment_bytes: 2000, ..StoreOptions::default() };
    let opened = Store::open(&mut disk, &path("member/store"), None, options);
    let mut store = opened.expect("it is empty").0;
    for number in 0..30 {
        let (key, value) = (format!("key {}", number % 20).into(), vec![7; 200].into());
        let put = PutRequest { key, value, ..PutRequest::default() };
        store.applier(&disk).put(&put).expect("it is valid");
    }
    let manifest = store.checkpoint(Bytes::new());
    DiskOp::execute_all(&store.take_ops(), &mut disk).expect("a healthy disk");
    let metadata = raftpb::SnapshotMetadata { index: 40, term: 2, ..Default::default() };
    let snapshot = raftpb::Snapshot { data: Some(manifest.encode()), metadata };
    let operations = snap::write_ops(&path("member/snap"), &snapshot);
    DiskOp::execute_all(&operations, &mut disk).expect("a healthy disk");
    let options = WalOptions { segment_bytes: 8192 };
    let mut wal =
        Wal::create(&mut disk, &path("member/wal"), Bytes::new(), options).expect("a new log");
    let entries = (1..=41).map(|index| raftpb::Entry { index, term: 2, ..Default::default() });
    wal.append(Some(raftpb::HardState { term: 2, vote: 0, commit: 41 }), entries);
    for index in [40, 41] {
        wal.append_snapshot(&walpb::Snapshot { index, term: 2, conf_state: None });
    }
    DiskOp::execute_all(&wal.take_ops(), &mut disk).expect("a healthy disk");
}

pub(crate) fn flip(folder: &Path, file: &str, byte: usize) {
    let path = folder.join("member/store").join(file);
    let mut bytes = fs::read(&path).expect("it is there");
    bytes[byte] ^= 4;
    fs::write(&path, bytes).expect("a healthy disk");
}

#[test]
fn an_intact_store_is_listed_and_verified() {
    let folder = Workdir::new();
    member(folder.path());
    for dir in [".", "member", "member/store"] {
        let lines = ["inspect", "verify"].map(|command| {
            folder.run(&format!("store {command} {dir} --format json")).expect_code(0).json_lines()
        });
        let verdict = lines[0].last().expect("there is a verdict");
        assert_eq!(Some(verdict), lines[1].last());
        assert_eq!((&verdict["verdict"], lines[1].len()), (&"whole".into(), 1));
        let store = &verdict["store"];
        assert_eq!((&store["revision"], &store["snapshot_index"]), (&31.into(), &40.into()));
        assert_eq!(store["keys"], 20);
        let segments = &lines[0][..lines[0].len() - 1];
        assert_eq!(Some(segments.len() as u64), store["segments"].as_u64());
        assert!(segments.len() > 2);
        let records = segments.iter().map(|line| line["records"].as_u64().expect("a number"));
        assert_eq!(records.sum::<u64>(), 30);
    }
    assert_snapshot!(folder.run("store inspect .").expect_code(0), @"
    $ quorate store inspect .
    0000000000000001  8 records, revisions 2 to 9, 2064 bytes of data, 100% of them live, and 153 of keys
    0000000000000002  8 records, revisions 10 to 17, 2070 bytes of data, 100% of them live, and 159 of keys
    0000000000000003  8 records, revisions 18 to 25, 2068 bytes of data, 100% of them live, and 157 of keys
    0000000000000004  6 records, revisions 26 to 31, 1548 bytes of data, 100% of them live, and 117 of keys
    whole  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
    --- exit code 0
    ");
}

#[test]
fn damage_is_shown_with_its_location_and_what_to_do() {
    let folder = Workdir::new();
    member(folder.path());
    let data = format!("{}.data", SegmentId(1));
    flip(folder.path(), &data, 100);
    assert_snapshot!(folder.run("store verify .").expect_code(1), @r#"
    $ quorate store verify .
    damaged  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
      segment 0000000000000001 at byte 0: the change of "key 0" at revision 2 is damaged: its checksum does not match
    help:  in a cluster, start the member: it gets damaged records from its peers; alone, start the member: it looks for damaged records in its log and its older snapshot; if it stops because one is lost, restore a backup
    --- exit code 1
    "#);
    // Both files of a segment are damaged, so its contents are lost.
    flip(folder.path(), &format!("{}.keys", SegmentId(1)), 50);
    assert_snapshot!(folder.run("store verify .").expect_code(1), @"
    $ quorate store verify .
    damaged  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
      segment 0000000000000001: the keys file is damaged: its checksum does not match
      segment 0000000000000001: both of its files are damaged
    help:  start the member: it goes on from an older snapshot, or from its log's beginning
    --- exit code 1
    ");
    // The data also contains everything that the keys file has.
    flip(folder.path(), &data, 100);
    assert_snapshot!(folder.run("store verify .").expect_code(1), @"
    $ quorate store verify .
    damaged  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
      segment 0000000000000001: the keys file is damaged: its checksum does not match
    help:  start the member: it writes its keys files anew from the data
    --- exit code 1
    ");
    flip(folder.path(), &format!("{}.keys", SegmentId(1)), 50);
    folder.run("store verify .").expect_code(0);
}

#[test]
fn damaged_snapshots_are_named() {
    let folder = Workdir::new();
    member(folder.path());
    let snapshots = folder.join("member/snap");
    let newest = fs::read_dir(&snapshots).expect("it is there").next().expect("a file");
    let newest = newest.expect("it can be read").path();
    let bytes = fs::read(&newest).expect("it is there");
    // A newer snapshot is damaged, and the other one is intact.
    fs::write(snapshots.join("0000000000000002-0000000000000029.snap"), &bytes[1..])
        .expect("a healthy disk");
    assert_snapshot!(folder.run("store verify .").expect_code(1), @"
    $ quorate store verify .
    damaged  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
      member/snap/0000000000000002-0000000000000029.snap: not a snapshot's file: failed to decode Protobuf message: invalid varint
    help:  start the member: it goes on from an older snapshot, or from its log's beginning
    --- exit code 1
    ");
    fs::write(&newest, &bytes[1..]).expect("a healthy disk");
    fs::remove_dir_all(folder.join("member/wal")).expect("it is there");
    assert_snapshot!(folder.run("store verify .").expect_code(1), @"
    $ quorate store verify .
    damaged  .  (0 segments)
      no store can be opened
      member/snap/0000000000000002-0000000000000029.snap: not a snapshot's file: failed to decode Protobuf message: invalid varint
      member/snap/0000000000000002-0000000000000028.snap: not a snapshot's file: failed to decode Protobuf message: invalid varint
      missing: an intact snapshot, and member/wal
    help:  in a cluster, put the file back if it was moved away; otherwise remove this member, empty its data directory and add it anew; alone, put the file back if it was moved away; otherwise restore a backup
    --- stderr
    warning: the member would not start: member/snap/0000000000000002-0000000000000028.snap is there, but member/wal has no file of a log: bring the log's files back; if they are lost, remove the member from its cluster, and add it anew with an empty data directory
    --- exit code 1
    ");
}

#[test]
fn a_missing_store_counts_as_damage() {
    let folder = Workdir::new();
    member(folder.path());
    let store = folder.join("member/store");
    fs::remove_dir_all(&store).expect("it is there");
    assert_snapshot!(folder.run("store verify .").expect_code(1), @"
    $ quorate store verify .
    damaged  .  (0 segments)
      no store can be opened
      missing: member/store, which the snapshot at entry 40 names
    help:  start the member: it goes on from an older snapshot, or from its log's beginning
    --- exit code 1
    ");
    fs::remove_dir_all(folder.join("member/snap")).expect("it is there");
    fs::remove_dir_all(folder.join("member/wal")).expect("it is there");
    // Without snapshots, the first entry of the log decides.
    let log = DiskPath::new("member/wal").expect("a valid name");
    let options = WalOptions { segment_bytes: 1024 };
    let mut disk = FsDisk::open(folder.path()).expect("nobody else has it");
    let mut wal = Wal::create(&mut disk, &log, Bytes::new(), options).expect("a healthy disk");
    for index in 1..=30 {
        let data = Some(Bytes::from(vec![1; 100]));
        let state = raftpb::HardState { term: 1, vote: 1, commit: index };
        wal.append(Some(state), [&raftpb::Entry { index, term: 1, data, ..Default::default() }]);
        DiskOp::execute_all(&wal.take_ops(), &mut disk).expect("a healthy disk");
    }
    drop(disk);
    assert_snapshot!(folder.run("store verify .").expect_code(0), @"
    $ quorate store verify .
    empty  .  (0 segments)
      no snapshot yet: everything is in the log
    --- exit code 0
    ");
    let first = fs::read_dir(folder.join("member/wal")).expect("it is there");
    let first = first.map(|file| file.expect("a file").path()).min().expect("a segment");
    fs::remove_file(first).expect("it is there");
    assert_snapshot!(folder.run("store verify .").expect_code(1), @"
    $ quorate store verify .
    damaged  .  (0 segments)
      no store can be opened
      missing: an intact snapshot, though the log begins only with entry 5
    help:  in a cluster, start the member: it keeps its vote, and gets everything else from its peers; alone, bring any missing files back, or restore a backup
    --- exit code 1
    ");
}

#[test]
fn many_records_that_are_damaged_alike_have_one_line() {
    let folder = Workdir::new();
    member(folder.path());
    let first = folder.run("store inspect . --format json").json_lines().remove(0);
    fs::remove_file(folder.join(format!("member/store/{}.data", SegmentId(1))))
        .expect("it is there");
    let verdict = folder.run("store verify . --format json").json_lines().remove(0);
    let [line] = &verdict["damage"].as_array().expect("a list")[..] else { panic!("{verdict}") };
    assert!(line["records"].as_u64() > Some(3), "{line}");
    for (part, of_segment) in
        [("records", "records"), ("revision", "first_revision"), ("last_revision", "last_revision")]
    {
        assert_eq!(line[part], first[of_segment], "{part} of {line} and {first}");
    }
    assert_eq!(line["offset"], 0);
    assert!(line["last_offset"].as_u64() > Some(0), "{line}");
    assert_snapshot!(folder.run("store verify .").expect_code(1), @"
    $ quorate store verify .
    damaged  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
      segment 0000000000000001 from byte 0 to 1806: 8 records, of revisions 2 to 9, are damaged: it cannot be read: member/store/0000000000000001.data: no such file or directory
    help:  in a cluster, start the member: it gets damaged records from its peers; alone, start the member: it looks for damaged records in its log and its older snapshot; if it stops because one is lost, restore a backup
    --- exit code 1
    ");
}

#[test]
fn a_directory_without_a_store_is_bad_input() {
    let folder = Workdir::new();
    assert_snapshot!(folder.run("store verify .").expect_code(2), @"
    $ quorate store verify .
    --- stderr
    error: .: no store here
    help:  name a data directory, which holds member/store and member/snap, the directory member, or the store's own in it
    --- exit code 2
    ");
    fs::create_dir_all(folder.join("member/store")).expect("a healthy disk");
    assert_snapshot!(folder.run("store verify .").expect_code(0), @"
    $ quorate store verify .
    empty  .  (0 segments)
      no snapshot yet: everything is in the log
    --- exit code 0
    ");
    let _held = FsDisk::open(folder.path()).expect("nobody else has it");
    assert_snapshot!(folder.run("store verify .").expect_code(2), @"
    $ quorate store verify .
    --- stderr
    error: [FOLDER]: in use by a member
    help:  stop the member, or look at a copy
    --- exit code 2
    ");
}

#[test]
fn a_snapshot_that_the_log_does_not_record_is_ignored() {
    let folder = Workdir::new();
    member(folder.path());
    let mut disk = FsDisk::open(folder.path()).expect("nobody else has it");
    let dir = DiskPath::new("member/snap").expect("a valid name");
    let loaded = snap::load_newest(&disk, &dir, |_| true).expect("a healthy disk");
    let mut snapshot = loaded.snapshot.expect("an intact snapshot");
    snapshot.metadata.index = 50;
    DiskOp::execute_all(&snap::write_ops(&dir, &snapshot), &mut disk).expect("a healthy disk");
    drop(disk);
    assert_snapshot!(folder.run("store verify .").expect_code(0), @"
    $ quorate store verify .
    whole  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
    --- exit code 0
    ");
}

#[test]
fn without_a_log_the_remedy_is_not_to_start_the_member() {
    let folder = Workdir::new();
    member(folder.path());
    fs::remove_dir_all(folder.join("member/wal")).expect("it is there");
    assert_snapshot!(folder.run("store verify .").expect_code(0), @"
    $ quorate store verify .
    unusable, though whole  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
    help:  in a cluster, put the file back if it was moved away; otherwise remove this member, empty its data directory and add it anew; alone, put the file back if it was moved away; otherwise restore a backup
    --- stderr
    warning: the member would not start: member/snap/0000000000000002-0000000000000028.snap is there, but member/wal has no file of a log: bring the log's files back; if they are lost, remove the member from its cluster, and add it anew with an empty data directory
    --- exit code 0
    ");
    flip(folder.path(), &format!("{}.data", SegmentId(1)), 100);
    assert_snapshot!(folder.run("store verify .").expect_code(1), @r#"
    $ quorate store verify .
    damaged  .  (4 segments)
      revision 31, as of entry 40; 7750 of 7750 bytes of data live, and 586 bytes of keys
      segment 0000000000000001 at byte 0: the change of "key 0" at revision 2 is damaged: its checksum does not match
    help:  in a cluster, put the file back if it was moved away; otherwise remove this member, empty its data directory and add it anew; alone, put the file back if it was moved away; otherwise restore a backup
    --- stderr
    warning: the member would not start: member/snap/0000000000000002-0000000000000028.snap is there, but member/wal has no file of a log: bring the log's files back; if they are lost, remove the member from its cluster, and add it anew with an empty data directory
    --- exit code 1
    "#);
}

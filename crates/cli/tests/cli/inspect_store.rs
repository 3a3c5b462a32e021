//! Tests `quorate store`: it verifies intact stores, and shows damage with its location.
#![expect(clippy::disallowed_methods, reason = "a test that makes and damages files")]

use std::fs;
use std::path::Path;

use prost::bytes::Bytes;
use quorate_disk::FsDisk;
use quorate_mvcc::{PutRequest, SegmentId, Store, StoreOptions};
use quorate_proto::{raftpb, walpb};
use quorate_vfs::{Disk, DiskOp, DiskPath};
use quorate_wal::{Wal, WalOptions, snap};

use crate::common::run;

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
    let folder = tempfile::tempdir().expect("a temporary folder");
    member(folder.path());
    let below = |name: &str| folder.path().join(name);
    for dir in [folder.path().to_owned(), below("member"), below("member/store")] {
        let lines = [
            run(["store", "inspect", "--format", "json"].map(Path::new).iter().chain([&&*dir])),
            run(["store", "verify", "--format", "json"].map(Path::new).iter().chain([&&*dir])),
        ]
        .map(|run| run.expect_code(0).json_lines());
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
    let text = run([Path::new("store"), Path::new("inspect"), folder.path()]).expect_code(0);
    assert!(
        text.stdout.contains("100% of them live") && text.stdout.contains("\nwhole  "),
        "{text:?}"
    );
}

#[test]
fn damage_is_shown_with_its_location_and_what_to_do() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    member(folder.path());
    let verify = || run([Path::new("store"), Path::new("verify"), folder.path()]);
    let data = format!("{}.data", SegmentId(1));
    flip(folder.path(), &data, 100);
    let said = verify().expect_code(1);
    for part in ["at byte 0", "key 0", "revision 2", "gets damaged records from its peers"] {
        assert!(said.stdout.contains(part), "{part}: {}", said.stdout);
    }
    // Both files of a segment are damaged, so its contents are lost.
    flip(folder.path(), &format!("{}.keys", SegmentId(1)), 50);
    let said = verify().expect_code(1);
    assert!(said.stdout.contains("both of its files are damaged"), "{}", said.stdout);
    assert!(said.stdout.contains("goes on from an older snapshot"), "{}", said.stdout);
    // The data also contains everything that the keys file has.
    flip(folder.path(), &data, 100);
    let said = verify().expect_code(1);
    assert!(said.stdout.contains("writes its keys files anew"), "{}", said.stdout);
    flip(folder.path(), &format!("{}.keys", SegmentId(1)), 50);
    verify().expect_code(0);
}

#[test]
fn damaged_snapshots_are_named() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    member(folder.path());
    let snapshots = folder.path().join("member/snap");
    let newest = fs::read_dir(&snapshots).expect("it is there").next().expect("a file");
    let newest = newest.expect("it can be read").path();
    let bytes = fs::read(&newest).expect("it is there");
    // A newer snapshot is damaged, and the other one is intact.
    fs::write(snapshots.join("0000000000000002-0000000000000029.snap"), &bytes[1..])
        .expect("a healthy disk");
    let verify = |code| {
        run([Path::new("store"), Path::new("verify"), folder.path()]).expect_code(code).stdout
    };
    let said = verify(1);
    for part in ["0000000000000029.snap:", "damaged", "as of entry 40", "older snapshot"] {
        assert!(said.contains(part), "{part}: {said}");
    }
    fs::write(&newest, &bytes[1..]).expect("a healthy disk");
    fs::remove_dir_all(folder.path().join("member/wal")).expect("it is there");
    let said = verify(1);
    assert!(said.contains("missing: an intact snapshot, and member/wal"), "{said}");
}

#[test]
fn a_missing_store_counts_as_damage() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    member(folder.path());
    let verify = |code, parts: &[&str]| {
        let run = run([Path::new("store"), Path::new("verify"), folder.path()]).expect_code(code);
        for part in parts {
            assert!(run.stdout.contains(part), "{part}: {}", run.stdout);
        }
    };
    let store = folder.path().join("member/store");
    fs::remove_dir_all(&store).expect("it is there");
    verify(1, &["missing: member/store, which the snapshot at entry 40 names", "help:"]);
    fs::remove_dir_all(folder.path().join("member/snap")).expect("it is there");
    fs::remove_dir_all(folder.path().join("member/wal")).expect("it is there");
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
    verify(0, &["everything is in the log"]);
    let first = fs::read_dir(folder.path().join("member/wal")).expect("it is there");
    let first = first.map(|file| file.expect("a file").path()).min().expect("a segment");
    fs::remove_file(first).expect("it is there");
    verify(1, &["missing: an intact snapshot, though the log begins only with entry ", "backup"]);
}

#[test]
fn many_records_that_are_damaged_alike_have_one_line() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    member(folder.path());
    let records =
        |command: &[&str]| run(command.iter().map(Path::new).chain([folder.path()])).json_lines();
    let first = records(&["store", "inspect", "--format", "json"]).remove(0);
    fs::remove_file(folder.path().join(format!("member/store/{}.data", SegmentId(1))))
        .expect("it is there");
    let verdict = records(&["store", "verify", "--format", "json"]).remove(0);
    let [line] = &verdict["damage"].as_array().expect("a list")[..] else { panic!("{verdict}") };
    assert!(line["records"].as_u64() > Some(3), "{line}");
    for (part, of_segment) in
        [("records", "records"), ("revision", "first_revision"), ("last_revision", "last_revision")]
    {
        assert_eq!(line[part], first[of_segment], "{part} of {line} and {first}");
    }
    assert_eq!(line["offset"], 0);
    assert!(line["last_offset"].as_u64() > Some(0), "{line}");
    let said = run([Path::new("store"), Path::new("verify"), folder.path()]).expect_code(1);
    assert_eq!(said.stdout.lines().count(), 4, "verdict, store, damage, help: {}", said.stdout);
    assert!(said.stdout.contains("from byte 0 to "), "{}", said.stdout);
}

#[test]
fn a_directory_without_a_store_is_bad_input() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let said = run([Path::new("store"), Path::new("verify"), folder.path()]).expect_code(2);
    assert!(said.stderr.contains("no store here"), "{}", said.stderr);
    fs::create_dir_all(folder.path().join("member/store")).expect("a healthy disk");
    let said = run([Path::new("store"), Path::new("verify"), folder.path()]).expect_code(0);
    assert!(said.stdout.contains("everything is in the log"), "{}", said.stdout);
    let _held = FsDisk::open(folder.path()).expect("nobody else has it");
    let said = run([Path::new("store"), Path::new("verify"), folder.path()]).expect_code(2);
    assert!(said.stderr.contains("in use by a member"), "{}", said.stderr);
}

#[test]
fn a_snapshot_that_the_log_does_not_record_is_ignored() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    member(folder.path());
    let mut disk = FsDisk::open(folder.path()).expect("nobody else has it");
    let dir = DiskPath::new("member/snap").expect("a valid name");
    let loaded = snap::load_newest(&disk, &dir, |_| true).expect("a healthy disk");
    let mut snapshot = loaded.snapshot.expect("an intact snapshot");
    snapshot.metadata.index = 50;
    DiskOp::execute_all(&snap::write_ops(&dir, &snapshot), &mut disk).expect("a healthy disk");
    drop(disk);
    let said = run([Path::new("store"), Path::new("verify"), folder.path()]).expect_code(0);
    assert!(said.stdout.contains("as of entry 40"), "{said:?}");
}

#[test]
fn without_a_log_the_remedy_is_not_to_start_the_member() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    member(folder.path());
    fs::remove_dir_all(folder.path().join("member/wal")).expect("it is there");
    let verify = || run([Path::new("store"), Path::new("verify"), folder.path()]);
    let said = verify().expect_code(0);
    assert!(said.stderr.contains("the member would not start"), "{said:?}");
    flip(folder.path(), &format!("{}.data", SegmentId(1)), 100);
    let said = verify().expect_code(1);
    assert!(said.stdout.contains("put the file back"), "{said:?}");
}

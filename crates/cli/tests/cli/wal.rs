//! Tests `quorate wal`: its reports about whole and damaged logs, and that it changes nothing.
#![expect(clippy::disallowed_methods, reason = "tests write and damage the files of logs")]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use insta::assert_snapshot;
use prost::Message as _;
use prost::bytes::Bytes;
use quorate_disk::FsDisk;
use quorate_mvcc::{SegmentId, Store, StoreOptions};
use quorate_proto::etcdserverpb::{InternalRaftRequest, Metadata, PutRequest};
use quorate_proto::raftpb::{ConfState, Entry, HardState, Snapshot, SnapshotMetadata};
use quorate_proto::walpb;
use quorate_vfs::{Disk, DiskOp, DiskPath};
use quorate_wal::{WITNESS_FILE, Wal, WalOptions, snap};

use crate::common::Workdir;
use crate::inspect_store;
use crate::transcript::{refusals, transcript};

/// Thirty puts in several segments, a snapshot of the twelfth noted behind the fifteenth.
pub(crate) fn data_directory() -> Workdir {
    with_voters(&[])
}

/// The [`data_directory`] of member `abc`, whose snapshot names these voters.
fn with_voters(voters: &[u64]) -> Workdir {
    let folder = Workdir::new();
    let mut disk = FsDisk::open(folder.path()).expect("nobody else has it");
    let path = |name| DiskPath::new(name).expect("a valid name");
    disk.create_dir(&path("member")).expect("an empty disk");
    snap::prepare(&mut disk, &path("member/snap")).expect("an empty disk");
    let metadata = Bytes::from(Metadata { node_id: 0xabc, cluster_id: 7 }.encode_to_vec());
    let options = WalOptions { segment_bytes: 2048 };
    let mut wal = Wal::create(&mut disk, &path("member/wal"), metadata, options).expect("empty");
    for index in 1..=30_u64 {
        let key = Bytes::from(format!("key-{index}"));
        let put = PutRequest { key, value: Bytes::from(vec![1; 100]), ..PutRequest::default() };
        let request = InternalRaftRequest { put: Some(put), ..InternalRaftRequest::default() };
        let data = Some(Bytes::from(request.encode_to_vec()));
        let state = HardState { term: 3, vote: 0xabc, commit: index - 1 };
        wal.append(Some(state), [Entry { term: 3, index, data, ..Entry::default() }]);
        if index == 15 {
            let conf_state = ConfState { voters: voters.to_vec(), ..ConfState::default() };
            let metadata = SnapshotMetadata { index: 12, term: 3, conf_state };
            let opened =
                Store::open(&mut disk, &path("member/store"), None, StoreOptions::default());
            let manifest = opened.expect("an empty store").0.checkpoint(Bytes::new());
            let file = Snapshot { data: Some(manifest.encode()), metadata };
            let ops = snap::write_ops(&path("member/snap"), &file);
            DiskOp::execute_all(&ops, &mut disk).expect("a healthy disk");
            wal.append_snapshot(&walpb::Snapshot { index: 12, term: 3, conf_state: None });
        }
        DiskOp::execute_all(&wal.take_ops(), &mut disk).expect("a healthy disk");
    }
    folder
}

pub(crate) fn segments(folder: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(folder.join("member/wal")).expect("the log's directory");
    let mut files: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    files.retain(|file| !file.ends_with(WITNESS_FILE));
    files.sort();
    files
}

/// Changes a byte of a segment.
pub(crate) fn damage(file: &Path, at: usize) {
    let mut bytes = fs::read(file).expect("a segment");
    bytes[at] ^= 0x40;
    fs::write(file, bytes).expect("room");
}

/// All files below a folder.
fn everything(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for file in fs::read_dir(folder).expect("a folder") {
        let path = file.expect("a file").path();
        if path.is_dir() {
            found.append(&mut everything(&path));
        } else {
            found.insert(path.clone(), fs::read(&path).expect("a file"));
        }
    }
    found
}

#[test]
fn a_whole_log_is_found_from_each_of_its_directories() {
    let folder = data_directory();
    let runs = [".", "member", "member/wal"].map(|dir| {
        let json = folder.run(&format!("wal verify {dir} --format json"));
        let [verdict] = &json.expect_code(0).json_lines()[..] else { panic!("one line") };
        assert_eq!(verdict["verdict"], "whole");
        assert_eq!(verdict["contents"]["last_index"], 30);
        assert_eq!(verdict["damage"], serde_json::json!([]));
        folder.run(&format!("wal verify {dir}")).expect_code(0)
    });
    assert_snapshot!(transcript(runs), @"
    $ quorate wal verify .
    whole  .  (4 segments)
      starts from the snapshot at entry 12, last entry 30, term 3, vote abc, commit 29
    --- exit code 0

    $ quorate wal verify member
    whole  member  (4 segments)
      starts from the snapshot at entry 12, last entry 30, term 3, vote abc, commit 29
    --- exit code 0

    $ quorate wal verify member/wal
    whole  member/wal  (4 segments)
      starts from the snapshot at entry 12, last entry 30, term 3, vote abc, commit 29
    --- exit code 0
    ");
}

#[test]
fn verify_names_the_damage_the_lost_entries_and_the_remedy() {
    let folder = data_directory();
    let files = segments(folder.path());
    assert!(files.len() > 3, "{files:?}");
    // Behind the snapshot: entries are lost.
    let last = &files[files.len() - 2];
    damage(last, 700);
    let before = everything(folder.path());
    assert_snapshot!(folder.run("wal verify .").expect_code(1), @"
    $ quorate wal verify .
    damaged  .  (4 segments)
      starts from the snapshot at entry 12, last entry 18, term 3, vote abc, commit 17
      in doubt: entries up to 30 may have been acknowledged
      member/wal/0000000000000002-0000000000000011.wal: bytes 664 to 920: at byte 664: the checksum is 0x3ee71bac, but that of the data is 0xb354f6d8; entry 19 is lost
    help:  in a cluster, start the member: it keeps the entries before the damage, and gets the rest from its peers; alone, restore a backup
    --- exit code 1
    ");
    let name = last.file_name().and_then(|name| name.to_str()).expect("a name");
    let json = folder.run("wal verify . --format json").expect_code(1);
    let verdict = &json.json_lines()[0];
    let found = &verdict["damage"][0];
    assert_eq!(found["file"], format!("member/wal/{name}"));
    let (start, end) =
        (found["start"].as_u64().expect("bytes"), found["end"].as_u64().expect("bytes"));
    assert!(start <= 700 && 700 < end, "{found}");
    assert_eq!(verdict["contents"]["doubtful_up_to"], 30);
    assert_eq!(
        (&verdict["contents"]["term"], &verdict["contents"]["vote"]),
        (&3.into(), &0xabc.into())
    );
    assert_snapshot!(folder.run("wal inspect .").expect_code(1));
    assert_eq!(everything(folder.path()), before, "nothing was changed");
}

#[test]
fn damage_before_the_snapshot_is_reported_as_harmless() {
    let folder = data_directory();
    damage(&segments(folder.path())[0], 700);
    assert_snapshot!(folder.run("wal verify .").expect_code(1), @"
    $ quorate wal verify .
    damaged  .  (4 segments)
      starts from the snapshot at entry 12, last entry 30, term 3, vote abc, commit 29
      member/wal/0000000000000000-0000000000000000.wal: bytes 648 to 904: at byte 648: the checksum is 0xda53eee0, but that of the data is 0x1ece7eb4; entry 3 is lost
    help:  start the member: it needs none of the damaged records, and sets their segments aside
    --- exit code 1
    ");
}

#[test]
fn a_log_that_no_member_can_start_from_is_damaged_with_a_reason() {
    let folder = data_directory();
    let files = segments(folder.path());
    let bytes = fs::read(&files[files.len() - 1]).expect("a segment");
    let end = bytes.iter().rposition(|byte| *byte != 0).expect("something");
    // Recovery can correct a single bit of the last seal, but not two.
    damage(&files[files.len() - 1], end - 20);
    assert_snapshot!(folder.run("wal verify .").expect_code(1), @"
    $ quorate wal verify .
    damaged  .  (4 segments)
      starts from the snapshot at entry 12, last entry 30, term 3, vote abc, commit 29
      member/wal/0000000000000003-0000000000000019.wal: byte 1666: a single bit has flipped
    help:  start the member: it corrects the bit, and nothing is lost
    --- exit code 1
    ");
    damage(&files[files.len() - 1], end - 28);
    fs::remove_file(folder.join("member/wal").join(WITNESS_FILE))
        .expect("the second copy of the vote");
    assert_snapshot!(folder.run("wal verify .").expect_code(1), @"
    $ quorate wal verify .
    damaged  .  (4 segments)
      member/wal/0000000000000003-0000000000000019.wal: byte 1608: the records since byte 1432 are not those that were sealed here; no crash leaves this, and nothing says what was lost
    help:  in a cluster, remove this member, empty its data directory and add it anew; alone, restore a backup
    --- exit code 1
    ");
}

#[test]
fn a_log_that_has_lost_its_newest_file_or_all_of_them_is_damaged_and_keeps_its_vote() {
    let folder = data_directory();
    let files = segments(folder.path());
    fs::write(&files[3], []).expect("a segment");
    assert_snapshot!(folder.run("wal verify .").expect_code(1), @"
    $ quorate wal verify .
    damaged  .  (4 segments)
      starts from the snapshot at entry 12, last entry 24, term 3, vote abc, commit 23
      in doubt: an unknown number of later entries may have been acknowledged
      member/wal/0000000000000003-0000000000000019.wal: bytes 0 to 0: at byte 0: the header that each segment begins with is missing
    help:  in a cluster, start the member: it keeps the entries before the damage, and gets the rest from its peers; alone, restore a backup
    --- exit code 1
    ");
    files.iter().for_each(|file| fs::remove_file(file).expect("a segment"));
    let verified = folder.run("wal verify .").expect_code(1);
    assert!(verified.stdout.contains("it keeps its vote"), "{verified}");
}

#[test]
fn a_damaged_snapshot_counts_as_damage() {
    let folder = data_directory();
    let file = folder.join("member/snap/0000000000000003-000000000000000c.snap");
    damage(&file, 20);
    assert_snapshot!(folder.run("wal verify .").expect_code(1), @"
    $ quorate wal verify .
    damaged  .  (4 segments)
      starts from the beginning, last entry 30, term 3, vote abc, commit 29
      member/snap/0000000000000003-000000000000000c.snap: the checksum is 0xe264d48b, but that of the data is 0xc5f663f5
    help:  start the member: it goes on from an older snapshot, or from its log's beginning
    --- exit code 1
    ");
}

#[test]
fn a_directory_without_a_log_is_bad_input() {
    let folder = Workdir::new();
    let commands = ["wal verify .", "wal verify nothing", "wal inspect .", "wal inspect nothing"];
    assert_snapshot!(refusals(&folder, &commands));
    assert_eq!(everything(folder.path()), BTreeMap::new());
}

#[test]
fn the_log_of_a_running_member_is_refused() {
    let folder = data_directory();
    let member = FsDisk::open(folder.path()).expect("nobody else has it");
    assert_snapshot!(refusals(&folder, &["wal verify .", "wal verify member/wal"]), @"
    $ quorate wal verify .
    --- stderr
    error: [FOLDER]: in use by a member
    help:  stop the member, or look at a copy
    --- exit code 2

    $ quorate wal verify member/wal
    --- stderr
    error: [FOLDER]: in use by a member
    help:  stop the member, or look at a copy
    --- exit code 2
    ");
    drop(member);
    folder.run("wal verify .").expect_code(0);
}

#[test]
fn inspect_shows_segments_records_and_what_entries_ask_for() {
    let folder = data_directory();
    assert_snapshot!(folder.run("wal inspect .").expect_code(0));
    let lines = folder.run("wal inspect . --format json").expect_code(0).json_lines();
    let entries: Vec<_> = lines.iter().filter(|line| line["record"] == "entry").collect();
    assert_eq!(entries.len(), 30);
    for (entry, index) in entries.iter().zip(1_u64..) {
        assert_eq!((&entry["index"], &entry["what"]), (&index.into(), &"put".into()));
    }
    assert_eq!(lines.last().expect("lines")["verdict"], "whole");
}

#[test]
fn a_log_of_real_etcd_is_shown() {
    let folder = Workdir::new();
    let dir = folder.join("member/wal");
    fs::create_dir_all(&dir).expect("an empty folder");
    let image = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../store/wal/testdata/etcd-3.4/0000000000000000-0000000000000000.wal.prefix"
    );
    fs::copy(image, dir.join("0000000000000000-0000000000000000.wal")).expect("the image");
    assert_snapshot!(folder.run("wal inspect .").expect_code(0));
}

#[test]
fn lost_entries_stop_a_member_only_if_it_is_itself_the_only_member() {
    // A member that has just joined knows a group without itself.
    for (voters, starts) in [(&[0xabc][..], false), (&[0xdef], true), (&[0xabc, 0xdef], true)] {
        let folder = with_voters(voters);
        let files = segments(folder.path());
        for at in 700..708 {
            damage(&files[files.len() - 2], at);
        }
        let json = folder.run("wal verify . --format json").expect_code(1);
        let verdict = &json.json_lines()[0];
        assert_eq!(verdict["contents"].is_object(), starts, "{verdict}");
        let remedy = verdict["remedy"].as_str().expect("a remedy");
        let expected = if starts { "start the member" } else { "restore a backup" };
        assert!(remedy.starts_with(expected), "{verdict}");
    }
}

#[test]
fn a_snapshot_is_passed_over_if_its_store_cannot_be_opened() {
    let folder = Workdir::new();
    inspect_store::member(folder.path());
    // Recovery rebuilds a keys file, which `verify` must not do on the disk.
    inspect_store::flip(folder.path(), &format!("{}.keys", SegmentId(1)), 50);
    let before = everything(folder.path());
    assert_snapshot!(folder.run("wal verify .").expect_code(0), @"
    $ quorate wal verify .
    whole  .  (1 segment)
      starts from the snapshot at entry 40, last entry 41, term 2, vote 0, commit 41
    --- exit code 0
    ");
    assert_eq!(everything(folder.path()), before, "nothing was changed");
    inspect_store::flip(folder.path(), &format!("{}.data", SegmentId(1)), 100);
    assert_snapshot!(folder.run("wal verify .").expect_code(1), @"
    $ quorate wal verify .
    damaged  .  (1 segment)
      starts from the beginning, last entry 41, term 2, vote 0, commit 41
      member/store: the store as of entry 40 cannot be opened: segment 0000000000000001 of the store is damaged twice: its keys file at byte 0 (its checksum does not match), and its data at byte 0 (its checksum does not match)
    help:  start the member: it goes on from an older snapshot, or from its log's beginning
    --- exit code 1
    ");
}

#[test]
fn a_log_without_its_snapshots_and_store_is_judged_by_itself() {
    let folder = data_directory();
    let copy = folder.join("copy");
    fs::rename(folder.join("member/wal"), &copy).expect("a healthy disk");
    assert_snapshot!(folder.run("wal verify copy").expect_code(0), @"
    $ quorate wal verify copy
    whole  copy  (4 segments)
      starts from the snapshot at entry 12, last entry 30, term 3, vote abc, commit 29
    --- exit code 0
    ");
}

//! The journal's accounts of payloads, changes and batches.

use quorate_mvcc::{Store, StoreOptions};
use quorate_vfs::{DiskOp, MemDisk};
use quorate_wal::WalOptions;

use super::*;
use crate::api::inputs_and_outputs::DiskQueue;

const WRITE: IoId = IoId { sequence: 1, term: Term(1), index: LogIndex(1) };

fn entries(sizes: &[usize]) -> impl Iterator<Item = Entry> {
    let entry = |payload| Entry { term: Term(1), kind: EntryKind::Request, payload };
    sizes.iter().map(move |size| entry(vec![1; *size].into()))
}

/// A journal that has recovered entries of these sizes.
fn started(sizes: &[usize]) -> (Journal, Store, MemDisk) {
    let mut disk = MemDisk::new();
    let [log, snapshots, store] = ["wal", "snap", "store"].map(|dir| DiskPath::new(dir).unwrap());
    let mut wal = Wal::create(&mut disk, &log, "n1".into(), WalOptions::default()).unwrap();
    let record = |index| raftpb::Entry { term: 1, index, ..raftpb::Entry::default() };
    wal.append(None, (1..=sizes.len() as u64).map(record));
    DiskOp::execute_all(&wal.take_ops(), &mut disk).unwrap();
    snap::prepare(&mut disk, &snapshots).unwrap();
    let (store, _) = Store::open(&mut disk, &store, None, StoreOptions::default()).unwrap();
    (Journal::new(SnapshotId::BEGINNING, entries(sizes).collect(), wal, snapshots), store, disk)
}

fn snapshot_at(index: u64, store: &mut Store) -> StoredSnapshot {
    let snapshot = Snapshot { index: LogIndex(index), term: Term(1), ..Snapshot::default() };
    StoredSnapshot { snapshot, manifest: store.checkpoint(Bytes::new()) }
}

#[test]
fn bytes_and_the_first_change_follow_appends_compactions_and_snapshots() {
    assert_eq!(started(&[]).0.take_changed_from(), None);
    let (mut journal, mut store, _) = started(&[1, 2, 4]);
    assert_eq!((journal.bytes(), journal.take_changed_from()), (7, Some(LogIndex(1))));
    journal.append(WRITE, None, LogIndex(3), entries(&[8]));
    journal.append(WRITE, None, LogIndex(4), entries(&[16]));
    assert_eq!((journal.bytes(), journal.take_changed_from()), (27, Some(LogIndex(3))));
    for through in [2, 2, 1] {
        journal.compact(LogIndex(through));
        assert_eq!((journal.bytes(), journal.take_changed_from()), (24, None));
        assert_eq!(journal.get(LogIndex(2)), None);
    }
    journal.install(WRITE, None, &snapshot_at(9, &mut store));
    assert_eq!((journal.bytes(), journal.take_changed_from()), (0, Some(LogIndex(10))));
    assert_eq!(journal.get(LogIndex(10)), None);
}

#[test]
fn as_many_entries_stay_before_a_snapshot_as_both_limits_allow() {
    let (mut journal, ..) = started(&[10; 6]);
    journal.compact(LogIndex(1));
    for count in 0..7 {
        for bytes in 0..60 {
            let staying = count.min(bytes / 10).min(4);
            assert_eq!(journal.last_compactable(LogIndex(5), count, bytes), LogIndex(5 - staying));
        }
    }
}

#[test]
fn bytes_wait_until_the_disk_completes_their_batch() {
    let (mut journal, mut store, _) = started(&[]);
    journal.append(WRITE, None, LogIndex(1), entries(&[1_000]));
    assert!(!journal.is_writing());
    let (batch, _) = journal.submit(&mut store).unwrap();
    journal.append(WRITE, None, LogIndex(2), entries(&[2_000]));
    assert_eq!(journal.submit(&mut store), None, "one batch at a time");
    assert!(journal.is_writing());
    // The first entry of a term also writes the two sectors of the witness.
    assert_eq!(journal.unwritten_bytes() / 1_000, 4);
    let completed = Completed { written: Some(WRITE), store_batch: None };
    assert_eq!(journal.completed(batch, &mut store), completed);
    assert_eq!(journal.unwritten_bytes() / 1_000, 2);
    let (batch, _) = journal.submit(&mut store).unwrap();
    journal.completed(batch, &mut store);
    assert_eq!((journal.unwritten_bytes(), journal.submit(&mut store)), (0, None));
}

#[test]
fn a_snapshot_of_the_start_gets_a_file_a_record_and_a_commit_index_that_covers_it() {
    for commit in 1..=3 {
        let (mut journal, mut store, mut disk) = started(&[1; 3]);
        let hard_state = HardState { term: Term(1), vote: None, commit: LogIndex(commit) };
        journal.write_hard_state(WRITE, hard_state);
        let state = snapshot_at(2, &mut store);
        journal.write_snapshot(&state);
        assert_eq!(journal.newest_logged_snapshot(), LogIndex(2));
        assert!(journal.queued_operations() > 0 && !journal.has_file(&state, &disk));
        let files = journal.next_batch();
        let (batch, operations) = journal.submit_start(&mut store).unwrap();
        DiskOp::execute_all(&operations, &mut disk).unwrap();
        assert!(!journal.is_durable(files));
        journal.completed(batch, &mut store);
        assert!(journal.is_durable(files) && journal.is_snapshot_durable());
        assert!(journal.queued_operations() == 0 && journal.has_file(&state, &disk));
        let log = Wal::read(&disk, journal.directory()).unwrap();
        assert!(log.continues(state.id()));
        assert_eq!(
            log.preview_open(SnapshotId::BEGINNING).unwrap().hard_state.commit,
            commit.max(2)
        );
        journal.remove_file(&state);
        DiskOp::execute_all(&journal.submit(&mut store).unwrap().1, &mut disk).unwrap();
        assert!(!journal.has_file(&state, &disk));
    }
}

#[test]
fn the_log_waits_for_the_files_of_a_leaders_snapshot_and_records_the_members_own_first() {
    let (mut journal, mut store, mut disk) = started(&[1; 3]);
    let own = snapshot_at(2, &mut store);
    journal.write_snapshot(&own);
    let own_files = journal.submit(&mut store).unwrap();
    let leaders = snapshot_at(9, &mut store);
    journal.install(WRITE, None, &leaders);
    journal.append(WRITE, None, LogIndex(10), entries(&[1]));
    assert_eq!(journal.submit(&mut store), None);

    let mut next = Some(own_files);
    for queue in [DiskQueue::Store, DiskQueue::Store, DiskQueue::Log] {
        let (batch, operations) = next.unwrap();
        assert_eq!(journal.queue_of(batch), queue);
        assert_eq!(journal.submit(&mut store), None);
        assert!(journal.is_writing_log() && !journal.is_snapshot_durable());
        DiskOp::execute_all(&operations, &mut disk).unwrap();
        journal.completed(batch, &mut store);
        next = journal.submit(&mut store);
    }
    assert!(next.is_none() && journal.is_snapshot_durable());
    assert!(Wal::read(&disk, journal.directory()).unwrap().continues(leaders.id()));
}

#[test]
fn a_members_own_snapshot_gets_its_file_before_its_record() {
    let (mut journal, mut store, _) = started(&[1; 3]);
    journal.write_snapshot(&snapshot_at(2, &mut store));
    for queue in [DiskQueue::Store, DiskQueue::Log] {
        let (batch, _) = journal.submit(&mut store).unwrap();
        assert_eq!((journal.queue_of(batch), journal.submit(&mut store)), (queue, None));
        assert!(journal.is_writing());
        journal.completed(batch, &mut store);
    }
}

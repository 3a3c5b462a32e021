//! Creating, growing, reopening.

use super::*;
use quorate_vfs::DiskError;

#[test]
fn a_log_is_created_once() {
    let (mut disk, _) = created(SMALL_SEGMENTS);
    assert!(Wal::exists(&disk, &dir()).expect("a healthy disk"));
    assert_eq!(
        Wal::create(&mut disk, &dir(), Bytes::new(), SMALL_SEGMENTS).map(|_| ()),
        Err(WalError::AlreadyExists { dir: dir() })
    );
}

#[test]
fn no_log_is_not_an_empty_log() {
    let mut disk = MemDisk::new();
    assert!(!Wal::exists(&disk, &dir()).expect("a healthy disk"));
    let no_log = Err(WalError::NoLog { dir: dir() });
    assert_eq!(open(&mut disk).map(|_| ()), no_log);
    disk.create_dir(&dir()).expect("an empty disk");
    assert_eq!(open(&mut disk).map(|_| ()), no_log);
}

#[test]
fn a_log_without_records_opens_empty() {
    let (mut disk, _) = created(SMALL_SEGMENTS);
    let recovered = open(&mut disk).expect("a valid log");
    assert_eq!(recovered.entries, []);
    assert_eq!(recovered.hard_state, HardState::default());
    assert_eq!(recovered.metadata, Bytes::from_static(b"member"));
    assert_eq!(recovered.wal.last_index(), 0);
}

#[test]
fn the_chain_goes_on_across_reopening_and_segments() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    let mut expected = Vec::new();
    for index in 1..=200 {
        let entry = entry(index, 1, vec![index as u8; 100]);
        save(&mut disk, &mut wal, None, std::slice::from_ref(&entry));
        expected.push(entry);
        if index % 7 == 0 {
            let recovered = open(&mut disk).expect("a valid log");
            assert_eq!(recovered.entries, expected);
            assert_eq!(recovered.repaired, None);
            wal = recovered.wal;
        }
    }
    let files = segments(&disk);
    assert!(files.len() > 5, "{files:?}");
    assert!(disk.is_clean(), "everything that was reported durable is durable");
    for (sequence, file) in files.iter().enumerate() {
        assert!(file.name().starts_with(&format!("{sequence:016x}-")));
    }
}

#[test]
fn a_segment_is_named_for_the_first_entry_that_may_be_in_it() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    save(&mut disk, &mut wal, None, &[entry(1, 1, vec![1; 3000])]);
    save(&mut disk, &mut wal, None, &[entry(2, 1, "a")]);
    assert_eq!(segments(&disk)[1].name(), "0000000000000001-0000000000000002.wal");
}

#[test]
fn smaller_segments_than_before_leave_no_unused_space() {
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 1 << 20 });
    save(&mut disk, &mut wal, None, &[entry(1, 1, vec![1; 3000])]);
    let mut wal = open(&mut disk).expect("a valid log").wal;
    save(&mut disk, &mut wal, None, &[entry(2, 1, "a")]);
    let files = segments(&disk);
    assert_eq!(files.len(), 2);
    assert!(disk.len(&files[0]).expect("the file is there") < 4096);
    assert_eq!(open(&mut disk).expect("a valid log").entries.len(), 2);
}

#[test]
fn an_entry_replaces_its_index_and_all_behind_it() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    let old: Vec<_> = (1..=10).map(|index| entry(index, 1, "old")).collect();
    save(&mut disk, &mut wal, None, &old);
    save(&mut disk, &mut wal, None, &[entry(4, 2, "new")]);
    assert_eq!(wal.last_index(), 4);
    let recovered = open(&mut disk).expect("a valid log");
    assert_eq!(recovered.entries[..3], old[..3]);
    assert_eq!(recovered.entries[3..], [entry(4, 2, "new")]);
    assert_eq!(recovered.wal.last_index(), 4);
}

#[test]
#[should_panic(expected = "does not follow")]
fn a_gap_between_entries_is_a_mistake_of_the_caller() {
    let (_, mut wal) = created(SMALL_SEGMENTS);
    wal.append(None, [entry(2, 1, "too far")]);
}

#[test]
fn an_interrupted_creation_is_no_log_and_starts_again() {
    let mut disk = MemDisk::new();
    disk.create_dir(&dir()).expect("an empty disk");
    let left = dir().join("0000000000000000-0000000000000000.wal.tmp");
    disk.create(&left).expect("an empty directory");
    assert!(!Wal::exists(&disk, &dir()).expect("a healthy disk"));
    Wal::create(&mut disk, &dir(), Bytes::new(), SMALL_SEGMENTS).expect("no log");
    assert_eq!(segments(&disk).len(), 1);
}

#[test]
fn a_disk_error_while_opening_is_returned() {
    let mut disk = MemDisk::new();
    let (left, _) = created(SMALL_SEGMENTS);
    drop(left);
    disk.create(&dir()).expect("an empty disk");
    assert!(matches!(
        Wal::create(&mut disk, &dir(), Bytes::new(), SMALL_SEGMENTS),
        Err(WalError::Disk(DiskError::AlreadyExists { .. }))
    ));
}

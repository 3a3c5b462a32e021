//! A start after a failed sync, whose bytes the page cache still shows.

use quorate_vfs::DiskFailure;

use super::*;

fn large_entry(index: u64) -> Entry {
    entry(index, 1, vec![index as u8; 300 * index as usize])
}

#[test]
fn a_batch_whose_sync_has_failed_is_durable_once_the_log_is_opened() {
    // The failing batch is the first of a segment in some cases, and a later one in others.
    for (failing, spared) in (1..=8).flat_map(|failing| (0..8).map(move |bits| (failing, bits))) {
        let (mut disk, mut wal) = created(SMALL_SEGMENTS);
        for index in 1..failing {
            save(&mut disk, &mut wal, Some(state(1, 1, index)), &[large_entry(index)]);
        }
        wal.append(Some(state(2, 2, failing)), [large_entry(failing)]);
        let ops = wal.take_ops();
        let (sync, writes) =
            ops[..write_of_records(&ops).0 + 2].split_last().expect("a sync follows");
        DiskOp::execute_all(writes, &mut disk).expect("a healthy disk");
        disk.arm(DiskFailure::SyncKeepingCache { spared });
        sync.execute(&mut disk).expect_err("it fails");
        // The disk may fail the first start as well.
        if spared % 2 == 1 {
            let mut recovering = disk.clone();
            for _ in segments(&disk) {
                recovering.arm(DiskFailure::SyncKeepingCache { spared: 0 });
                open(&mut recovering).expect_err("it fails again");
            }
            disk = recovering;
        }

        let mut recovered = open(&mut disk).expect("the cache shows a whole log");
        assert_eq!(recovered.entries.len() as u64, failing);
        save(&mut disk, &mut recovered.wal, None, &[large_entry(failing + 1)]);
        disk.power_loss(|_| false);
        let recovered = open(&mut disk).unwrap_or_else(|error| panic!("{failing}: {error}"));
        assert_eq!(recovered.entries, (1..=failing + 1).map(large_entry).collect::<Vec<_>>());
        assert_eq!(recovered.hard_state, state(2, 2, failing));
    }
}

#[test]
fn a_misdirected_read_is_never_written_back() {
    for place in 0..20 {
        let (mut disk, mut wal) = created(SMALL_SEGMENTS);
        save(&mut disk, &mut wal, Some(state(1, 1, 1)), &[large_entry(1)]);
        let before = content(&disk, &segments(&disk)[0]);
        let contents = Wal::read(&disk, &dir()).expect("a whole log");
        disk.arm(DiskFailure::MisdirectedRead { dir: dir(), place: place * 97 });
        contents
            .open(&mut disk, quorate_wal::SnapshotId::BEGINNING, SMALL_SEGMENTS)
            .expect("it reads again");
        assert_eq!(disk.take_struck().misdirected_reads, 1);
        assert_eq!(content(&disk, &segments(&disk)[0]), before);
    }
}

#[test]
fn the_seal_of_a_torn_batch_that_comes_back_does_not_undo_a_later_vote() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    let start = wal.end().offset as usize;
    save_unacknowledged(
        &mut disk,
        &mut wal,
        Some(state(1, 0, 0)),
        &[large_entry(1), large_entry(2)],
    );
    let file = segments(&disk).remove(0);
    overwrite(&mut disk, &file, start, &[0; 512][start..]);
    disk.arm(DiskFailure::SyncKeepingCache { spared: 0 });
    open(&mut disk).expect_err("the erasure of the torn batch reaches only the cache");

    let mut wal = open(&mut disk).expect("the cache shows an empty log").wal;
    save(&mut disk, &mut wal, Some(state(1, 7, 0)), &[]);
    disk.power_loss(|_| false);
    let contents = Wal::read(&disk, &dir()).expect("a log with a torn tail");
    let preview = contents.preview_open(quorate_wal::SnapshotId::BEGINNING).expect("it is there");
    assert_eq!(preview.hard_state, state(1, 7, 0));
    assert_eq!(contents.damage(), []);
}

//! Each point at which a creation or a repair can be interrupted, and each way to tear a batch.

use super::*;
use quorate_vfs::CutOff;

#[test]
fn a_loss_of_power_during_creation_leaves_no_log_or_an_empty_one() {
    let (mut none, mut empty) = (0, 0);
    for seed in 0..40 {
        let mut draws = Drill::new(seed, 0);
        for changes_left in 0.. {
            let mut cut = CutOff { disk: MemDisk::new(), changes_left };
            let created = Wal::create(&mut cut, &dir(), Bytes::new(), SMALL_SEGMENTS);
            let mut disk = cut.disk;
            disk.power_loss(|_| draws.one_in(2));
            if Wal::exists(&disk, &dir()).expect("a healthy disk") {
                assert_eq!(open(&mut disk).expect("a whole log").entries, []);
                empty += 1;
            } else {
                assert!(created.is_err(), "a log that was created is durable");
                Wal::create(&mut disk, &dir(), Bytes::new(), SMALL_SEGMENTS).expect("starts again");
                none += 1;
            }
            if created.is_ok() {
                break;
            }
        }
    }
    assert!(none > 0 && empty > 40, "{none} {empty}");
}

#[test]
fn a_loss_of_power_during_a_repair_is_recovered_from() {
    let (whole, file, start, end) = with_a_long_last_batch();
    let mut interrupted = 0;
    for seed in 0..300 {
        let mut draws = Drill::new(seed, 0);
        let mut disk = whole.clone();
        for at in (start.next_multiple_of(512)..end).step_by(512) {
            if draws.one_in(2) {
                overwrite(&mut disk, &file, at, &[0; 512][..512.min(end - at)]);
            }
        }
        let expected = open(&mut disk.clone()).expect("a torn log").entries;
        for changes_left in 0.. {
            let mut cut = CutOff { disk: disk.clone(), changes_left };
            let opened = Wal::open(&mut cut, &dir(), SMALL_SEGMENTS);
            cut.disk.power_loss(|_| draws.one_in(2));
            interrupted += u32::from(opened.is_err());
            assert_eq!(open(&mut cut.disk).expect("a torn log").entries, expected);
            if opened.is_ok() {
                break;
            }
        }
    }
    assert!(interrupted > 500, "{interrupted}");
}

#[test]
fn a_process_that_dies_before_its_sync_loses_nothing_that_was_written() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    save(&mut disk, &mut wal, None, &[entry(1, 1, "a")]);
    wal.append(None, [entry(2, 1, "b")]);
    let ops = wal.take_ops();
    ops[0].execute(&mut disk).expect("a healthy disk");
    assert!(!disk.is_clean());
    let recovered = open(&mut disk).expect("a valid log");
    assert_eq!(recovered.entries.len(), 2);
    assert_eq!(recovered.repaired, None);
    // From now on these records have to survive.
    disk.power_loss(|_| false);
    let recovered = open(&mut disk).expect("a valid log");
    assert_eq!(recovered.entries.len(), 2);
}

/// A log of two small batches and one of several sectors; where the last one begins and ends.
fn with_a_long_last_batch() -> (MemDisk, DiskPath, usize, usize) {
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 8192 });
    save(&mut disk, &mut wal, Some(state(1, 1, 0)), &[entry(1, 1, "a")]);
    save(&mut disk, &mut wal, None, &[entry(2, 1, "b")]);
    let start = disk.data_end(&segments(&disk)[0]).expect("a segment") as usize;
    let long: Vec<_> = (3..=12).map(|index| entry(index, 1, vec![index as u8; 300])).collect();
    save(&mut disk, &mut wal, Some(state(1, 1, 2)), &long);
    let file = segments(&disk)[0].clone();
    let end = disk.data_end(&file).expect("a segment") as usize;
    (disk, file, start, end)
}

#[test]
fn every_subset_of_a_batchs_sectors_is_recovered_from() {
    let (disk, file, start, end) = with_a_long_last_batch();
    let whole = content(&disk, &file);
    let bounds: Vec<_> =
        (start..end).filter(|at| *at == start || at % 512 == 0).chain([end]).collect();
    let sectors = bounds.len() - 1;
    assert!((6..12).contains(&sectors), "{sectors}");
    for kept in 0..1_u32 << sectors {
        let mut disk = disk.clone();
        let mut image = whole.clone();
        for (sector, range) in bounds.windows(2).enumerate() {
            if kept & 1 << sector == 0 {
                image[range[0]..range[1]].fill(0);
            }
        }
        overwrite(&mut disk, &file, 0, &image);
        let recovered = open(&mut disk).unwrap_or_else(|error| panic!("{kept:b}: {error}"));
        // The batch counts as a whole, or not at all.
        let first_lost = (0..sectors).find(|sector| kept & 1 << sector == 0);
        assert_eq!(recovered.entries.len(), if first_lost.is_some() { 2 } else { 12 }, "{kept:b}");
        let partial = first_lost.is_some_and(|lost| kept >> lost != 0);
        assert!(!partial || recovered.repaired.is_some(), "{kept:b}");
        assert_eq!(open(&mut disk).expect("opens again").repaired, None);
    }
}

#[test]
fn a_batch_with_sectors_of_zeros_is_cut_off_if_any_other_was_lost() {
    for before in (0..512).step_by(24) {
        let (mut disk, mut wal) = created(WalOptions { segment_bytes: 1 << 14 });
        let file = segments(&disk)[0].clone();
        save(&mut disk, &mut wal, None, &[entry(1, 1, vec![1; before])]);
        let start = disk.data_end(&file).expect("a segment") as usize;
        let zeros = [0, 1500, 0, 1100, 0].map(|len| vec![0; len]);
        let values = zeros.into_iter().map(|zeros| [&[7; 30][..], &zeros, &[7; 200]].concat());
        let entries: Vec<_> = (2..).zip(values).map(|(at, value)| entry(at, 1, value)).collect();
        save_unacknowledged(&mut disk, &mut wal, Some(state(1, 1, 1)), &entries);
        let whole = content(&disk, &file);
        let end = disk.data_end(&file).expect("a segment") as usize;
        let bounds: Vec<_> =
            (start..end).filter(|at| *at == start || at % 512 == 0).chain([end]).collect();
        let sectors: Vec<_> = bounds.windows(2).map(|ends| ends[0]..ends[1]).collect();
        let is_zero = |sector: &Range<usize>| whole[sector.clone()].iter().all(|byte| *byte == 0);
        assert!((2..=5).contains(&sectors.iter().filter(|sector| is_zero(sector)).count()));
        for kept in 0..1_u32 << sectors.len() {
            let mut disk = disk.clone();
            let mut image = whole.clone();
            let lost = sectors.iter().enumerate().filter(|(at, _)| kept & 1 << at == 0);
            lost.for_each(|(_, sector)| image[sector.clone()].fill(0));
            overwrite(&mut disk, &file, 0, &image);
            let recovered = open(&mut disk).unwrap_or_else(|error| panic!("{kept:b}: {error}"));
            assert_eq!(recovered.damage, [], "{kept:b}");
            assert_eq!(
                recovered.entries[..],
                [&[entry(1, 1, vec![1; before])], &entries[..]].concat()[..recovered.entries.len()]
            );
            assert!(!recovered.entries.is_empty(), "{kept:b}");
            assert!(image != whole || recovered.entries.len() == 6, "{kept:b}");
        }
    }
}

#[test]
fn a_file_that_is_shorter_than_it_was_created_has_lost_its_end() {
    let (disk, file, start, end) = with_a_long_last_batch();
    for len in start..=end {
        let mut disk = disk.clone();
        disk.set_len(&file, len as u64).expect("the file is there");
        let refused = open(&mut disk).map(|_| ());
        assert!(
            matches!(refused, Err(WalError::Damaged { doubtful_up_to: UNKNOWN_LAST_INDEX, .. })),
            "{len}: {refused:?}"
        );
    }
}

#[test]
fn a_batch_that_ends_in_zeros_anywhere_costs_nothing_that_was_synced() {
    // A tear within a sector, which no disk makes: damage or recovered from, but never more lost.
    let (disk, file, start, end) = with_a_long_last_batch();
    let (mut refused, mut recovered) = (0, 0);
    for len in start..end {
        let mut disk = disk.clone();
        overwrite(&mut disk, &file, len, &vec![0; end - len]);
        match open(&mut disk) {
            Ok(log) => {
                assert!((2..=12).contains(&log.entries.len()), "{len}");
                recovered += 1;
            }
            Err(WalError::Damaged { damage, .. }) => {
                assert_eq!(damage.start, start as u64);
                refused += 1;
            }
            Err(error) => panic!("{len}: {error}"),
        }
    }
    assert!(refused > 0 && recovered > 0);
}

/// The files of etcd and of earlier releases may have any length, which a crash may restore.
#[test]
fn a_batch_that_outgrows_its_file_is_torn_wherever_the_file_ended() {
    let (mut created, mut wal) = created(SMALL_SEGMENTS);
    save(&mut created, &mut wal, Some(state(1, 1, 0)), &[entry(1, 1, "kept")]);
    remove_witness(&mut created);
    let file = segments(&created).remove(0);
    let end = wal.end().offset;
    for len in end..end + 150 {
        let mut disk = created.clone();
        disk.set_len(&file, len).expect("a segment");
        let mut wal = open(&mut disk).expect("a whole log").wal;
        let entries = [entry(2, 1, "first"), entry(3, 1, "second")];
        save(&mut disk, &mut wal, Some(state(1, 1, 1)), &entries);
        assert!(wal.end().offset > len);
        disk.set_len(&file, len).expect("a segment");
        assert_eq!(indices(&open(&mut disk).expect("a torn log")), [1], "at {len}");
    }
}

//! Rot in a log that is in use is found, and the log drops the damaged segments.

use quorate_proto::walpb;

use super::*;
use quorate_wal::{LogScrubber, Rot};

/// A log of some segments, whose last one has free space.
fn written() -> (MemDisk, Wal) {
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 1024 });
    for index in 1..=12 {
        let new = entry(index, 1, vec![index as u8; 70 + 20 * (index as usize % 3)]);
        save(&mut disk, &mut wal, Some(state(1, 1, index - 1)), &[new]);
    }
    assert!(segments(&disk).len() >= 2, "{:?}", segments(&disk));
    (disk, wal)
}

/// Runs one round of the scrubber in small steps, and returns its findings.
fn look(wal: &Wal, disk: &MemDisk) -> Vec<Rot> {
    let (mut scrubber, mut found) = (LogScrubber::default(), Vec::new());
    let mut steps = 0;
    while scrubber.rounds() == 0 {
        found.extend(scrubber.step(wal, wal.end(), disk, 100));
        steps += 1;
    }
    assert!(steps > 3, "{steps} steps");
    found
}

#[test]
fn a_sound_log_is_sound_at_each_of_its_ends() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    for index in 1..=60 {
        save(&mut disk, &mut wal, None, &[entry(index, 1, vec![0; 100])]);
        let (mut scrubber, end) = (LogScrubber::default(), wal.end());
        // The scrubber ignores records that are being written after that end.
        wal.append(None, &[entry(index + 1, 1, "replaced")]);
        while scrubber.rounds() == 0 {
            assert_eq!(scrubber.step(&wal, end, &disk, 700), None);
        }
        DiskOp::execute_all(&wal.take_ops(), &mut disk).expect("a healthy disk");
    }
    let mut wal = open(&mut disk).expect("a valid log").wal;
    assert_eq!(look(&wal, &disk), []);
    save(&mut disk, &mut wal, None, &[entry(62, 1, "another life's")]);
    assert_eq!(look(&wal, &disk), []);
}

#[test]
fn every_bit_that_flips_is_found() {
    let (disk, wal) = written();
    let end = wal.end();
    for (sequence, file) in segments(&disk).iter().enumerate() {
        let is_last = sequence as u64 == end.sequence;
        let bytes = if is_last { end.offset } else { disk.len(file).expect("it is there") };
        for bit in 0..bytes * 8 {
            let mut rotten = disk.clone();
            assert!(rotten.flip_bit(file, bit));
            let found = look(&wal, &rotten);
            assert!(!found.is_empty(), "bit {bit} of {file}");
        }
    }
}

#[test]
fn a_single_wrong_read_is_not_reported_as_damage() {
    let (disk, wal) = written();
    let mut rotten = disk.clone();
    assert!(rotten.flip_bit(&segments(&disk)[1], 3000));
    let mut scrubber = LogScrubber::default();
    for step in 0.. {
        // It looks rotten until it was noticed for the first time.
        let was_noticed = scrubber.is_in_doubt();
        let seen = if was_noticed { &disk } else { &rotten };
        assert_eq!(scrubber.step(&wal, wal.end(), seen, 100), None);
        if scrubber.rounds() > 0 {
            assert!(step > 10);
            break;
        }
    }
}

#[test]
fn a_damaged_log_goes_on_in_a_new_segment_until_snapshots_make_the_old_ones_superfluous() {
    let (mut disk, mut wal) = written();
    assert!(disk.flip_bit(&segments(&disk)[1], 3000));
    assert_eq!(look(&wal, &disk).len(), 1);
    let before = segments(&disk);
    wal.renew();
    let snapshot = |wal: &mut Wal, index| {
        wal.append_snapshot(&walpb::Snapshot { index, term: 1, conf_state: None });
    };
    // One snapshot that still needs the damaged segments, and one that does not.
    for index in 13..=14 {
        assert!(wal.is_damaged());
        save(&mut disk, &mut wal, Some(state(1, 1, index)), &[entry(index, 1, "new")]);
        snapshot(&mut wal, index);
        wal.release_to(index - 1);
        DiskOp::execute_all(&wal.take_ops(), &mut disk).expect("a healthy disk");
    }
    assert!(!wal.is_damaged());
    let after = segments(&disk);
    assert!(after.iter().all(|file| !before.contains(file)), "{after:?}");
    assert_eq!(look(&wal, &disk), []);
    let start = quorate_wal::SnapshotId { term: 1, index: 13 };
    let recovered =
        Wal::read(&disk, &dir()).expect("it is sound").open(&mut disk, start, SMALL_SEGMENTS);
    let recovered = recovered.expect("it continues the older snapshot");
    assert_eq!((recovered.entries.len(), recovered.hard_state), (1, state(1, 1, 14)));
}

#[test]
fn an_oldest_segment_that_has_lost_everything_is_found() {
    let (mut disk, wal) = written();
    let segment = segments(&disk).remove(0);
    disk.set_len(&segment, 0).expect("the file is there");
    let what = quorate_wal::Corruption::NoHeader.into();
    assert_eq!(look(&wal, &disk), [Rot { segment, offset: 0, what }]);
}

//! The witness: what it costs, what it saves, and logs of releases that wrote none.

use quorate_wal::{Corruption, LogScrubber, RotKind, SnapshotId};

use super::*;

/// Three entries of term 2, and then a vote in term 4.
fn voted() -> (MemDisk, Wal) {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    for index in 1..=3 {
        save(&mut disk, &mut wal, Some(state(2, 1, index - 1)), &[entry(index, 2, "value")]);
    }
    save(&mut disk, &mut wal, Some(state(4, 3, 2)), &[]);
    (disk, wal)
}

#[test]
fn a_log_that_has_lost_all_segments_keeps_its_owner_and_its_vote() {
    let (mut disk, _) = voted();
    disk.remove(&segments(&disk)[0]).expect("a segment");
    assert_eq!(Wal::exists(&disk, &dir()), Ok(true));
    let recovered =
        read(&disk).start_over(&mut disk, None, SMALL_SEGMENTS).expect("a healthy disk");
    assert_eq!((recovered.hard_state, &recovered.metadata[..]), (state(4, 3, 0), &b"member"[..]));
    assert_eq!((recovered.wal.doubtful_term(), recovered.doubtful_up_to), (2, UNKNOWN_LAST_INDEX));
}

#[test]
fn a_log_of_an_earlier_release_gets_a_witness_and_assumes_entries_of_its_term() {
    let (mut disk, _) = voted();
    remove_witness(&mut disk);
    let recovered = open(&mut disk).expect("a whole log");
    assert_eq!((indices(&recovered), recovered.wal.doubtful_term()), (vec![1, 2, 3], 4));
    disk.set_len(&segments(&disk)[0], 0).expect("a segment");
    let preview = read(&disk).preview_open(SnapshotId::BEGINNING).expect("the first segment");
    assert_eq!(preview.hard_state, state(4, 3, 0));
}

#[test]
fn the_witness_of_another_log_is_refused() {
    let (mut disk, _) = voted();
    let mut other = MemDisk::new();
    Wal::create(&mut other, &dir(), Bytes::from("another"), SMALL_SEGMENTS).expect("an empty disk");
    overwrite(&mut disk, &witness(), 0, &content(&other, &witness()));
    let refused = open(&mut disk).map(|_| ());
    assert!(matches!(refused, Err(WalError::Corrupt { found: Corruption::Metadata, .. })));
}

#[test]
fn the_scrubber_finds_a_damaged_or_missing_witness_and_a_renewal_writes_it_again() {
    let (mut disk, mut wal) = voted();
    let scrub = |wal: &Wal, disk: &MemDisk| {
        let mut scrubber = LogScrubber::default();
        let reports = (0..4).map(|_| scrubber.step(wal, wal.end(), disk, 1 << 20));
        reports.flatten().next().map(|rot| (rot.segment, rot.offset, rot.what))
    };
    assert_eq!(scrub(&wal, &disk), None);
    disk.flip_bit(&witness(), 8 * 4100);
    assert_eq!(
        scrub(&wal, &disk),
        Some((witness(), 4096, RotKind::Changed(Corruption::WitnessCopy)))
    );
    wal.renew();
    save(&mut disk, &mut wal, Some(state(4, 3, 3)), &[]);
    assert_eq!(scrub(&wal, &disk), None);

    disk.remove(&witness()).expect("it is there");
    assert!(matches!(scrub(&wal, &disk), Some((_, 0, RotKind::Unreadable(_)))));
    wal.renew();
    save(&mut disk, &mut wal, Some(state(5, 3, 3)), &[]);
    assert_eq!(scrub(&wal, &disk), None);
}

#[test]
fn a_witness_is_unreadable_only_without_both_copies() {
    let (mut disk, _) = voted();
    let unreadable = |disk: &MemDisk| quorate_wal::unreadable_witness(disk, &dir());
    disk.flip_bit(&witness(), 8 * 20);
    assert_eq!(unreadable(&disk), None);
    disk.flip_bit(&witness(), 8 * 4100);
    assert_eq!(unreadable(&disk), Some(witness()));
    disk.remove(&witness()).expect("it is there");
    assert_eq!(unreadable(&disk), None, "the log of an earlier release has none");
}

#[test]
fn a_single_wrong_read_of_the_witness_is_not_reported_as_damage() {
    let (disk, wal) = voted();
    let mut misread = disk.clone();
    misread.flip_bit(&witness(), 8 * 4100);
    let mut scrubber = LogScrubber::default();
    let mut was_noticed = false;
    while scrubber.rounds() == 0 {
        was_noticed |= scrubber.is_in_doubt();
        let seen = if was_noticed { &disk } else { &misread };
        assert_eq!(scrubber.step(&wal, wal.end(), seen, 1 << 20), None);
    }
    assert!(was_noticed);
}

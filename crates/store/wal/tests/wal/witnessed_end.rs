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

fn start_over(disk: &mut MemDisk) -> Recovered {
    read(disk).start_over(disk, None, SMALL_SEGMENTS).expect("a healthy disk")
}

/// Logs of one sealed header: created, reopened, restarted empty, and taken over from etcd.
fn empty_logs() -> [(MemDisk, Wal); 4] {
    let (disk, wal) = created(SMALL_SEGMENTS);
    let [mut reopened, mut restarted] = [disk.clone(), disk.clone()];
    let mut of_etcd = quorate_wal_drills::as_etcd_writes_it(&disk).expect("a valid log");
    let wal_reopened = open(&mut reopened).expect("a whole log").wal;
    let wal_restarted = start_over(&mut restarted).wal;
    let wal_of_etcd = open(&mut of_etcd).expect("a whole log").wal;
    [(disk, wal), (reopened, wal_reopened), (restarted, wal_restarted), (of_etcd, wal_of_etcd)]
}

#[test]
fn a_log_that_has_lost_all_segments_keeps_its_owner_and_its_vote() {
    let (mut disk, _) = voted();
    disk.remove(&segments(&disk)[0]).expect("a segment");
    assert_eq!(Wal::exists(&disk, &dir()), Ok(true));
    assert_eq!(read(&disk).snapshots(), [], "nothing is left to open it from");
    let recovered = start_over(&mut disk);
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
fn a_wrong_read_of_the_only_intact_copy_does_not_hide_a_lost_vote() {
    let (mut disk, mut wal) = voted();
    let (last, end) = (segments(&disk).pop().expect("there is one"), wal.end().offset);
    save(&mut disk, &mut wal, Some(state(5, 2, 2)), &[]);
    disk.write(&last, end, &vec![0; (wal.end().offset - end) as usize]).expect("a segment");
    disk.flip_bit(&witness(), 8 * 4100);
    disk.arm(quorate_vfs::DiskFailure::MisdirectedRead { dir: dir(), place: 3 });
    assert_eq!(read(&disk).damage().len(), 1);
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
    assert!(was_noticed && !scrubber.is_in_doubt());
}

#[test]
fn a_vote_costs_two_syncs_and_no_new_file() {
    for (_, mut wal) in empty_logs() {
        wal.append::<Entry>(Some(state(1, 1, 0)), []);
        let mut operations = wal.take_ops();
        operations.retain(|operation| !matches!(operation, DiskOp::Write { .. }));
        assert!(matches!(operations[..], [DiskOp::Sync { .. }, DiskOp::Sync { .. }]));
    }
}

#[test]
fn a_first_segment_that_has_lost_its_only_seal_does_not_pass_for_one_of_etcds() {
    for (mut disk, mut wal) in empty_logs() {
        let seal = wal.end().offset - SEAL_BYTES as u64;
        wal.renew();
        save(&mut disk, &mut wal, None, &[entry(1, 1, "in the next segment")]);
        disk.set_len(&segments(&disk)[0], seal).expect("a segment");
        assert_eq!(read(&disk).damage().len(), 1);
    }
}

#[test]
fn the_newer_copy_of_the_witness_counts() {
    for stale in [0, 4096] {
        let (mut disk, mut wal) = voted();
        let old = content(&disk, &witness());
        save(&mut disk, &mut wal, Some(state(5, 2, 2)), &[]);
        overwrite(&mut disk, &witness(), stale, &old[..512]);
        disk.remove(&segments(&disk)[0]).expect("a segment");
        assert_eq!(start_over(&mut disk).hard_state, state(5, 2, 0));
    }
}

#[test]
fn the_witness_keeps_metadata_that_fits_into_its_sector() {
    for (len, fits) in [(445, true), (446, false)] {
        let mut disk = MemDisk::new();
        let metadata = Bytes::from(vec![7; len]);
        Wal::create(&mut disk, &dir(), metadata.clone(), SMALL_SEGMENTS).expect("an empty disk");
        disk.remove(&segments(&disk)[0]).expect("a segment");
        let kept = Wal::read(&disk, &dir()).ok().map(|log| log.metadata().clone());
        assert_eq!(kept, fits.then_some(metadata));
    }
}

#[test]
fn the_term_in_doubt_covers_the_entries_of_a_batch_that_the_witness_has_missed() {
    let (mut disk, mut wal) = voted();
    let batch = wal.end().offset as usize;
    save_unacknowledged(&mut disk, &mut wal, Some(state(6, 0, 2)), &[entry(4, 5, "value")]);
    assert_eq!(start_over(&mut disk.clone()).wal.doubtful_term(), 5);
    // Now only the seal's term limits that of the entry.
    let file = segments(&disk).remove(0);
    overwrite(&mut disk, &file, batch + 20, b"rot");
    assert_eq!(start_over(&mut disk).wal.doubtful_term(), 6);
}

#[test]
fn a_newer_segment_without_its_header_does_not_overrule_the_witness() {
    let (mut disk, mut wal) = voted();
    let before_vote = wal.end().offset;
    save(&mut disk, &mut wal, Some(state(5, 2, 2)), &[]);
    wal.renew();
    save_unacknowledged(&mut disk, &mut wal, None, &[entry(4, 2, "value")]);
    for (file, len) in segments(&disk).iter().zip([before_vote, 0]) {
        disk.set_len(file, len).expect("a segment");
    }
    assert_eq!(start_over(&mut disk).hard_state, state(5, 2, 0));
}

#[test]
fn a_term_that_opening_took_from_a_snapshot_outlives_a_lost_end() {
    let (mut disk, mut wal) = voted();
    wal.append_snapshot(&quorate_proto::walpb::Snapshot { index: 9, term: 6, conf_state: None });
    save(&mut disk, &mut wal, None, &[]);
    let start = SnapshotId { index: 9, term: 6 };
    read(&disk).open(&mut disk, start, SMALL_SEGMENTS).expect("it was recorded");
    disk.set_len(&segments(&disk)[0], wal.end().offset).expect("a segment");
    assert_eq!(start_over(&mut disk).hard_state, state(6, 0, 0));
}

//! Damage to durable records is found, reported with its offset, and never taken for the end of the
//! log.

use quorate_proto::raftpb::ConfState;
use quorate_proto::walpb;

use super::*;
use quorate_wal::Corruption;

/// Batches of one entry each, all in one segment; where each begins, and where the last one ends.
fn with_batches(count: u64, data_bytes: usize) -> (MemDisk, DiskPath, Vec<usize>) {
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 1 << 20 });
    let file = segments(&disk)[0].clone();
    let end = |disk: &MemDisk| disk.data_end(&file).expect("a segment") as usize;
    let mut starts = vec![end(&disk)];
    for index in 1..=count {
        let entry = entry(index, 1, vec![index as u8; data_bytes]);
        save(&mut disk, &mut wal, Some(state(1, 1, index)), &[entry]);
        starts.push(end(&disk));
    }
    (disk, file, starts)
}

fn corruption(disk: &mut MemDisk) -> (u64, Corruption) {
    let before = disk.clone();
    match open(disk) {
        Err(WalError::Corrupt { offset, found, .. }) => {
            assert_untouched(disk, &before);
            (offset, found)
        }
        Err(WalError::Damaged { damage, .. }) => {
            assert_untouched(disk, &before);
            (damage.found_at, damage.found)
        }
        other => panic!("{other:?}"),
    }
}

fn assert_untouched(disk: &MemDisk, before: &MemDisk) {
    let files = |disk: &MemDisk| disk.list(&dir()).expect("the log's directory");
    assert_eq!(files(disk), files(before));
    for file in files(before) {
        assert_eq!(content(disk, &file), content(before, &file));
    }
    assert_eq!(disk.is_clean(), before.is_clean());
}

#[test]
fn a_refused_log_and_the_files_beside_it_stay_unchanged() {
    let (mut whole, files) = with_segments();
    remove_witness(&mut whole);
    let flip = |disk: &mut MemDisk, file: &DiskPath, at: usize| {
        let flipped = content(disk, file)[at] ^ 1;
        overwrite(disk, file, at, &[flipped]);
    };
    let last = files.last().expect("segments");
    let end = 1 + content(&whole, last).iter().rposition(|byte| *byte != 0).expect("a log");
    type Corrupter<'a> = &'a dyn Fn(&mut MemDisk);
    let harms: [(&str, Corrupter<'_>); 4] = [
        ("damaged", &|disk| flip(disk, &files[1], 700)),
        ("missing", &|disk| disk.remove(&files[2]).expect("a segment")),
        ("corrupt", &|disk| [20, 28].iter().for_each(|back| flip(disk, last, end - back))),
        ("log begins with", &|disk| disk.remove(&files[0]).expect("a segment")),
    ];
    for (says, harm) in harms {
        let mut disk = whole.clone();
        let beside = [("segment", ".wal.tmp"), ("segment", ".wal.damaged"), ("0", ".tmp")];
        for (name, suffix) in beside {
            let file = dir().join(&format!("{name}{suffix}"));
            disk.create(&file).expect("a free name");
            overwrite(&mut disk, &file, 0, b"left behind");
        }
        harm(&mut disk);
        disk.sync_dir(&dir()).expect("the directory");
        // A process that died may have left this in the page cache.
        disk.write(last, end as u64 + 4096, &[0]).expect("free space");
        let before = disk.clone();
        let refused = open(&mut disk).expect_err(says).to_string();
        assert!(refused.contains(says), "{refused:?} does not say {says:?}");
        assert_untouched(&disk, &before);
        let refused = Wal::create(&mut disk, &dir(), Bytes::new(), SMALL_SEGMENTS).expect_err(says);
        assert_eq!(refused, WalError::AlreadyExists { dir: dir() });
        assert_untouched(&disk, &before);
    }
}

#[test]
fn every_flipped_bit_is_found_or_harmless() {
    let mut disk = created(WalOptions { segment_bytes: 2560 });
    let file = segments(&disk.0)[0].clone();
    // Small terms, so that a hard state and an entry could be mistaken for each other; an entry
    // without a payload; records of a power of two bytes; one across sectors. No length field of
    // the last batch ends a sector: that one is taken for torn when it becomes zero.
    let no_payload = Entry { term: 1, index: 1, ..Entry::default() };
    save(&mut disk.0, &mut disk.1, Some(state(1, 1, 0)), &[no_payload]);
    let entries = [entry(2, 1, "ab"), entry(3, 1, vec![7; 620])];
    save(&mut disk.0, &mut disk.1, Some(state(1, 2, 2)), &entries);
    let conf_state = Some(ConfState { voters: vec![1, 2], ..ConfState::default() });
    disk.1.append_snapshot(&walpb::Snapshot { index: 2, term: 1, conf_state });
    save(&mut disk.0, &mut disk.1, Some(state(2, 1, 3)), &[entry(4, 2, "c")]);
    save(&mut disk.0, &mut disk.1, Some(state(2, 1, 4)), &[]);
    let disk = disk.0;
    let end = disk.data_end(&file).expect("a segment") as usize;
    let expected = open(&mut disk.clone()).expect("a valid log");
    assert_eq!(expected.entries.len(), 4);
    let snapshots = Wal::read(&disk, &dir()).expect("a valid log").snapshots().to_vec();
    assert_eq!(snapshots.len(), 2);

    let image = content(&disk, &file);
    for bit in 0..image.len() * 8 {
        let mut disk = disk.clone();
        let (byte, flipped) = (bit / 8, image[bit / 8] ^ 1 << (bit % 8));
        overwrite(&mut disk, &file, byte, &[flipped]);
        match open(&mut disk) {
            Err(WalError::Corrupt { .. } | WalError::Damaged { .. }) => {}
            Err(error) => panic!("bit {bit} of byte {byte}: {error}"),
            Ok(recovered) => {
                assert_eq!(recovered.entries, expected.entries, "byte {byte}");
                assert_eq!(recovered.hard_state, expected.hard_state, "byte {byte}");
                assert_eq!(recovered.doubtful_up_to, 0);
                if byte < end {
                    // Where only the header is damaged, or a seal, nothing is lost.
                    let noticed = (recovered.damage.len(), recovered.flipped.len());
                    assert!(matches!(noticed, (1, 0) | (0, 1)), "bit {bit} of {byte}: {noticed:?}");
                    assert_eq!(recovered.set_aside.len(), recovered.damage.len());
                } else {
                    assert_eq!(Wal::read(&disk, &dir()).expect("opened").snapshots(), snapshots);
                    assert!(recovered.repaired.is_some(), "byte {byte}");
                }
            }
        }
    }
}

#[test]
fn a_lost_sector_before_a_later_batch_is_no_torn_tail() {
    let (disk, file, starts) = with_batches(20, 400);
    let last = starts[19];
    for sector in 1..last / 512 {
        let mut disk = disk.clone();
        overwrite(&mut disk, &file, sector * 512, &[0; 512]);
        let (offset, _) = corruption(&mut disk);
        let batch = starts.iter().rev().find(|start| **start <= sector * 512);
        assert!(
            (*batch.expect("behind the header") as u64..=sector as u64 * 512 + 512)
                .contains(&offset),
            "sector {sector}: {offset}"
        );
    }
}

#[test]
fn a_lost_length_before_a_later_batch_is_a_hole_and_not_the_end() {
    let (mut disk, file, starts) = with_batches(20, 400);
    let frame = starts[5];
    overwrite(&mut disk, &file, frame, &[0; 1100]);
    let (offset, found) = corruption(&mut disk);
    assert_eq!(offset as usize, frame);
    let later = *starts.iter().find(|start| **start > frame + 600).expect("more") as u64;
    assert!(matches!(found, Corruption::Hole { later: at } if at >= later - 600), "{found}");
}

#[test]
fn damage_is_named_with_its_place_and_a_remedy() {
    let (mut disk, file, starts) = with_batches(3, 40);
    let at = starts[1];
    overwrite(&mut disk, &file, at + 30, &[0xff]);
    let error = open(&mut disk).expect_err("a damaged log");
    let message = error.to_string();
    for part in [file.as_str(), &format!("byte {at}"), "checksum", "restore"] {
        assert!(message.contains(part), "{message:?} lacks {part:?}");
    }
}

#[test]
fn a_value_that_is_a_copy_of_the_log_is_not_taken_for_later_batches() {
    // Torn after its first sector; the value itself holds sealed batches.
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 1 << 16 });
    let file = segments(&disk)[0].clone();
    save(&mut disk, &mut wal, None, &[entry(1, 1, vec![1; 200])]);
    for shift in 0..8 {
        let mut disk = disk.clone();
        let mut wal = open(&mut disk).expect("a valid log").wal;
        let end = disk.data_end(&file).expect("a segment") as usize;
        let mut copy = vec![9; 1024 + shift];
        copy.extend_from_slice(&content(&disk, &file)[..end]);
        save(&mut disk, &mut wal, None, &[entry(2, 1, copy)]);
        let lost = end.next_multiple_of(512);
        overwrite(&mut disk, &file, lost, &[0; 512]);
        let recovered = open(&mut disk).expect("a torn log");
        assert_eq!(recovered.entries.len(), 1);
        assert_eq!(recovered.repaired.expect("was torn").offset as usize, end);
    }
}

fn with_segments() -> (MemDisk, Vec<DiskPath>) {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    for index in 1..=40 {
        let entry = entry(index, 1, vec![index as u8; 200]);
        save(&mut disk, &mut wal, Some(state(1, 1, index)), &[entry]);
    }
    let files = segments(&disk);
    assert!(files.len() >= 4);
    (disk, files)
}

#[test]
fn a_record_without_data_does_not_pass_for_the_metadata() {
    // The first frame has 16 bytes, of which the tenth is its type.
    let misdirect = |disk: &mut MemDisk, file: &DiskPath| {
        let mut frame = content(disk, file)[..16].to_vec();
        frame[9] = 1;
        overwrite(disk, file, frame.len(), &frame);
    };
    let (mut disk, files) = with_segments();
    remove_witness(&mut disk);
    misdirect(&mut disk, &files[0]);
    assert_eq!(read(&disk).metadata(), "member");

    let (mut disk, only_file, _) = with_batches(1, 10);
    remove_witness(&mut disk);
    misdirect(&mut disk, &only_file);
    let refused = open(&mut disk).expect_err("the metadata is lost").to_string();
    assert!(refused.contains("no other header has the log's metadata"), "{refused}");
}

#[test]
fn an_intact_header_overrules_the_metadata_of_a_damaged_one() {
    let (mut disk, files) = with_segments();
    let image = content(&disk, &files[0]);
    let metadata = image.windows(6).position(|bytes| bytes == b"member").expect("a header");
    // The same bit of the chain's first value and of the first data leaves the checksum as it is.
    for at in [11, metadata] {
        overwrite(&mut disk, &files[0], at, &[image[at] ^ 4]);
    }
    assert_eq!(read(&disk).metadata(), "member");
}

#[test]
fn an_earlier_segment_is_never_torn() {
    let (disk, files) = with_segments();
    let earlier = &files[1];
    let len = disk.len(earlier).expect("a segment") as usize;
    for sector in 0..len / 512 {
        let mut disk = disk.clone();
        overwrite(&mut disk, earlier, sector * 512, &[0; 512]);
        match open(&mut disk) {
            Err(WalError::Damaged { damage, .. }) => {
                assert!(damage.segment == *earlier, "{damage}");
                assert!(damage.start < (sector as u64 + 1) * 512);
                assert!(damage.end > sector as u64 * 512);
            }
            other => panic!("sector {sector}: {other:?}"),
        }
    }
    for len in 0..len {
        let mut disk = disk.clone();
        disk.set_len(earlier, len as u64).expect("a segment");
        match open(&mut disk) {
            Err(WalError::Damaged { damage, .. }) => assert_eq!(damage.segment, *earlier),
            other => panic!("cut off at {len}: {other:?}"),
        }
    }
}

#[test]
fn a_missing_segment_is_named_and_its_entries_are_in_doubt() {
    let (mut disk, files) = with_segments();
    disk.remove(&files[2]).expect("a segment");
    assert_eq!(corruption(&mut disk).1, Corruption::NextSegmentMissing(2));
    assert_eq!(read(&disk).doubtful_up_to(quorate_wal::SnapshotId::BEGINNING), 40);
}

#[test]
fn a_segment_of_another_log_is_refused() {
    let (mut disk, _) = with_segments();
    let mut other = MemDisk::new();
    let mut wal = Wal::create(&mut other, &dir(), Bytes::from_static(b"else"), SMALL_SEGMENTS)
        .expect("an empty disk");
    for index in 1..=40 {
        let entry = entry(index, 1, vec![index as u8; 200]);
        save(&mut other, &mut wal, Some(state(1, 1, index)), &[entry]);
    }
    let files = segments(&disk);
    let foreign = content(&other, &segments(&other)[2]);
    disk.set_len(&files[2], 0).expect("a segment");
    overwrite(&mut disk, &files[2], 0, &foreign);
    let Err(WalError::Corrupt { segment, .. }) = open(&mut disk) else {
        panic!("a foreign segment was accepted");
    };
    assert!(segment == files[2] || segment == files[1]);
}

#[test]
fn a_segment_without_its_header_is_taken_away_only_if_it_has_no_name_yet() {
    let (disk, files) = with_segments();
    let expected = open(&mut disk.clone()).expect("a valid log").entries;
    let next = dir().join(&format!("{:016x}-{:016x}.wal", files.len(), 41));
    let header = {
        let mut disk = disk.clone();
        let tiny = WalOptions { segment_bytes: 1 };
        let mut wal = Wal::open(&mut disk, &dir(), tiny).expect("a valid log").wal;
        save(&mut disk, &mut wal, None, &[entry(41, 1, "a")]);
        assert_eq!(segments(&disk).last(), Some(&next));
        content(&disk, &next)[..40].to_vec()
    };
    let cases: [(u64, &[u8]); 4] = [(0, &[]), (2048, &[]), (20, &header[..20]), (7, &header[..7])];
    for (len, start) in cases {
        for temporary in [false, true] {
            let mut disk = disk.clone();
            let file =
                if temporary { dir().join(&format!("{}.tmp", next.name())) } else { next.clone() };
            disk.create(&file).expect("a free name");
            overwrite(&mut disk, &file, 0, start);
            disk.set_len(&file, len).expect("the file is there");
            if !temporary {
                assert!(matches!(open(&mut disk), Err(WalError::Damaged { .. })));
                remove_witness(&mut disk);
                assert!(matches!(open(&mut disk), Err(WalError::Corrupt { .. })));
                continue;
            }
            let recovered = open(&mut disk).expect("a log whose next segment is not ready");
            assert_eq!((&recovered.entries, &recovered.repaired), (&expected, &None));
            assert_eq!(segments(&disk), files);
            let mut wal = recovered.wal;
            for index in 41..=60 {
                save(&mut disk, &mut wal, None, &[entry(index, 1, vec![1; 200])]);
            }
            assert_eq!(open(&mut disk).expect("a valid log").entries.len(), 60);
        }
    }
}

#[test]
fn a_log_whose_only_header_is_lost_is_no_empty_log() {
    let (mut disk, file, _) = with_batches(1, 10);
    let len = content(&disk, &file).len();
    overwrite(&mut disk, &file, 0, &vec![0; len]);
    let (offset, found) = corruption(&mut disk);
    assert_eq!(offset, 0);
    assert_eq!(found, Corruption::NoHeader);
}

#[test]
fn damage_in_the_first_header_is_reported_as_such() {
    let (mut disk, file, starts) = with_batches(3, 10);
    remove_witness(&mut disk);
    overwrite(&mut disk, &file, starts[1] + 20, b"later rot");
    let rotten = content(&disk, &file)[20..28].iter().map(|byte| byte ^ 0x5a).collect::<Vec<_>>();
    overwrite(&mut disk, &file, 20, &rotten);
    let (offset, found) = corruption(&mut disk);
    assert_eq!(offset, 16, "{found}");
    assert!(matches!(found, Corruption::Length { .. }), "{found}");
    disk.set_len(&file, 0).expect("a shorter file");
    assert_eq!(corruption(&mut disk), (0, Corruption::NoHeader));
}

#[test]
fn only_the_witness_tells_a_vote_that_is_cut_off_from_a_torn_write() {
    /// All but the last byte of its frame.
    const LEFT_OF_THE_VOTE: usize = 23;
    let (mut torn, mut wal) = created(SMALL_SEGMENTS);
    let file = segments(&torn)[0].clone();
    save(&mut torn, &mut wal, None, &[entry(1, 1, vec![1; 2000]), entry(2, 1, vec![2; 2000])]);
    // With a larger size for segments, the next batch makes this file grow.
    let mut wal = Wal::open(&mut torn, &dir(), WalOptions::default()).expect("a valid log").wal;
    let end = wal.end().offset as usize;

    let mut cut = torn.clone();
    save(&mut cut, &mut wal, Some(state(1, 1, 0)), &[]);
    overwrite(&mut torn, &file, end, &content(&cut, &file)[end..][..LEFT_OF_THE_VOTE]);
    cut.set_len(&file, (end + LEFT_OF_THE_VOTE) as u64).expect("a segment");
    for disk in [&mut torn, &mut cut] {
        overwrite(disk, &file, 1000, &[0; 8]);
        overwrite(disk, &file, 3072, &[0; 512]);
    }
    assert_eq!(content(&cut, &file), content(&torn, &file));

    let recovered = read(&cut).start_over(&mut cut, None, SMALL_SEGMENTS).expect("a healthy disk");
    assert_eq!((recovered.hard_state.vote, recovered.doubtful_up_to), (1, UNKNOWN_LAST_INDEX));
}

#[test]
fn a_damaged_frame_with_a_wrong_length_is_no_torn_tail_even_if_no_later_seal_is_intact() {
    let (mut whole, file, starts) = with_batches(2, 60);
    remove_witness(&mut whole);
    let seals = Vec::from_iter(starts.iter().map(|end| end - SEAL_BYTES));
    for frame in [starts[1], seals[1], starts[0], seals[0]] {
        // The length reaches into unwritten space, or beyond the file.
        for in_length in [1, 6] {
            for in_record in 8..72 {
                let mut disk = whole.clone();
                let in_seals = seals.iter().filter(|seal| **seal > frame).map(|seal| seal + 40);
                for byte in in_seals.chain([frame + in_length, frame + in_record]) {
                    disk.flip_bit(&file, 8 * byte as u64 + 4);
                }
                let read = Wal::read(&disk, &dir()).map(|log| log.torn_tail().cloned());
                assert!(
                    matches!(read, Err(WalError::Corrupt { offset, .. }) if offset == frame as u64),
                    "bytes {in_length} and {in_record} of the frame at {frame}: {read:?}"
                );
            }
        }
    }
}

#[test]
fn a_lost_sector_before_a_torn_batch_is_damage() {
    let (mut disk, file, starts) = with_batches(2, 1200);
    overwrite(&mut disk, &file, 512, &[0; 512]);
    disk.set_len(&file, starts[2] as u64 - 8).expect("a segment");
    assert_eq!(corruption(&mut disk).0 as usize, starts[0]);
}

#[test]
fn either_end_of_a_torn_batch_proves_that_the_one_before_it_was_durable() {
    // The witness has seen only the first batch.
    let (mut whole, file, starts) = with_batches(3, 1200);
    overwrite(&mut whole, &file, starts[1].next_multiple_of(512), &[0; 512]);
    for lost in [starts[2], starts[3] - SEAL_BYTES] {
        let mut disk = whole.clone();
        overwrite(&mut disk, &file, lost, &[0; SEAL_BYTES]);
        assert_eq!(corruption(&mut disk).0 as usize, starts[1]);
    }
}

#[test]
fn a_torn_tail_is_reported_with_the_bytes_that_are_cut_off() {
    let (ours, file, _) = with_batches(2, 1200);
    let of_etcd = quorate_wal_drills::as_etcd_writes_it(&ours).expect("a valid log");
    for mut disk in [ours, of_etcd] {
        overwrite(&mut disk, &file, 2048, &[0; 1024]);
        let torn = open(&mut disk).expect("a torn log").repaired.expect("it was torn");
        assert_eq!(torn.offset + torn.bytes, 2048);
    }
}

/// The file, the end and the kind of each damage.
fn damage(disk: &MemDisk) -> Vec<(DiskPath, usize, Corruption)> {
    let log = read(disk);
    log.damage().iter().map(|it| (it.segment.clone(), it.end as usize, it.found.clone())).collect()
}

#[test]
fn a_lost_end_is_reported_as_such_up_to_the_end_of_its_file() {
    let (mut disk, file, starts) = with_batches(3, 40);
    let len = starts[2] + 4;
    overwrite(&mut disk, &file, starts[2], &[0; 4]);
    disk.set_len(&file, len as u64).expect("a segment");
    let lost_end = (file.clone(), len, Corruption::LostEnd);
    assert_eq!(damage(&disk), std::slice::from_ref(&lost_end));
    // Also if reading resumes just there.
    overwrite(&mut disk, &file, starts[1] + 30, b"rot");
    assert_eq!(damage(&disk)[1..], [lost_end]);
}

#[test]
fn an_earlier_segment_is_reported_with_the_way_in_which_it_has_lost_its_end() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    let batch = wal.end().offset as usize;
    save(&mut disk, &mut wal, None, &[entry(1, 1, "lost")]);
    let end = wal.end().offset as usize;
    wal.renew();
    save(&mut disk, &mut wal, None, &[entry(2, 1, "in the next segment")]);
    let file = segments(&disk).remove(0);
    // The batch loses its seal, then its first length field, then all the rest.
    for (zeros, found) in [
        (end - SEAL_BYTES..end, Corruption::EndBeforeNextSegment),
        (batch..batch + 8, Corruption::Length { field: 0 }),
        (batch..end, Corruption::EndBeforeNextSegment),
    ] {
        overwrite(&mut disk, &file, zeros.start, &vec![0; zeros.len()]);
        assert_eq!(damage(&disk), [(file.clone(), end, found)]);
    }
}

#[test]
fn damage_across_segments_is_reported_in_each_of_them() {
    let (mut disk, files) = with_segments();
    let lens = [1, 2].map(|place| content(&disk, &files[place]).len());
    overwrite(&mut disk, &files[1], lens[0] - SEAL_BYTES, &[0xa5; SEAL_BYTES]);
    overwrite(&mut disk, &files[2], 0, &vec![0xa5; lens[1]]);
    assert_eq!(damage(&disk)[1..], [(files[2].clone(), lens[1], Corruption::NoSeal)]);
}

#[test]
fn an_entry_whose_type_has_rotted_does_not_pass_for_the_metadata() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    let start = wal.end().offset as usize;
    for index in 1..=2 {
        save(&mut disk, &mut wal, Some(state(1, 1, 0)), &[entry(index, 1, "value")]);
    }
    let file = segments(&disk).remove(0);
    remove_witness(&mut disk);
    // The frame after the first has the metadata, and the tenth byte of a frame is its type.
    overwrite(&mut disk, &file, 16, &[0xff; 16]);
    overwrite(&mut disk, &file, start + 9, &[1]);
    let refused = Wal::read(&disk, &dir()).expect_err("the metadata is lost").to_string();
    assert!(refused.contains("no other header has the log's metadata"), "{refused}");
}

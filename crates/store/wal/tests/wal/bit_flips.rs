//! Flips every single bit of a log of several segments with a snapshot, one at a time.

use quorate_proto::walpb;

use super::*;
use quorate_vfs::CutOff;
use quorate_wal::SnapshotId;

const LAST_INDEX: u64 = 14;
const SNAPSHOT: SnapshotId = SnapshotId { term: 1, index: 6 };

/// Fourteen entries of two terms, some replaced, in three segments or more; a snapshot of the
/// sixth is recorded in the second.
fn written() -> MemDisk {
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 1024 });
    for index in 1..=LAST_INDEX {
        let term = if index > 9 { 2 } else { 1 };
        if index == 8 {
            wal.append_snapshot(&walpb::Snapshot { index: 6, term: 1, conf_state: None });
        }
        if index == 10 {
            // Another leader's entries replace two.
            let old = [entry(10, 1, "old"), entry(11, 1, "old")];
            save(&mut disk, &mut wal, None, &old);
        }
        let new = entry(index, term, vec![index as u8; 70 + 20 * (index as usize % 3)]);
        save(&mut disk, &mut wal, Some(state(term, term, index - 1)), &[new]);
    }
    assert!(segments(&disk).len() >= 3, "{:?}", segments(&disk));
    disk
}

/// Counts of the outcomes of flips.
#[derive(Debug, Default)]
struct Outcomes {
    doubtful: u32,
    harmless: u32,
    cut_off: u32,
    corrected: u32,
}

/// Opens from a snapshot and judges: nothing that was acknowledged may be missed unnoticed.
fn judge(
    contents: Contents,
    disk: &mut MemDisk,
    start: SnapshotId,
    whole: &Recovered,
    outcomes: &mut Outcomes,
) {
    let is_damaged = !contents.damage().is_empty();
    let outlook = contents.preview_open(start).expect("it continues that");
    if outlook.loses {
        let refused = Wal::read(disk, &dir()).expect("as before").open(disk, start, SMALL_SEGMENTS);
        assert!(matches!(refused, Err(WalError::Damaged { doubtful_up_to: LAST_INDEX, .. })));
        let recovered = contents.open_damaged(disk, start, SMALL_SEGMENTS).expect("a healthy disk");
        let kept = recovered.entries.len();
        assert_eq!(recovered.doubtful_up_to, LAST_INDEX);
        let HardState { term, vote, commit } = recovered.hard_state;
        assert_eq!((term, vote), (2, 2), "the last vote is known all the same");
        // The committed entries are right. Later ones may have been replaced.
        let committed = (commit.max(start.index) - start.index) as usize;
        assert!(committed <= kept, "{commit}");
        assert_eq!(recovered.entries[..committed], whole.entries[..committed]);
        for (entry, index) in recovered.entries.iter().zip(start.index + 1..) {
            let is_current = whole.entries[(index - start.index - 1) as usize] == *entry;
            let was_replaced = entry.data.as_deref() == Some(b"old");
            assert!(entry.index == index && (is_current || was_replaced), "{entry:?}");
        }
        outcomes.doubtful += 1;
        return;
    }
    let recovered = contents.open(disk, start, SMALL_SEGMENTS).expect("nothing is lost");
    assert!(
        recovered.entries == whole.entries,
        "{} of {} entries, {:?}, {:?}",
        recovered.entries.len(),
        whole.entries.len(),
        recovered.repaired,
        recovered.damage
    );
    assert_eq!(recovered.hard_state, whole.hard_state);
    assert_eq!(recovered.doubtful_up_to, 0);
    let is_corrected = !is_damaged && !recovered.flipped.is_empty();
    assert!(is_damaged || is_corrected || recovered.repaired.is_some(), "it was noticed");
    let again = Wal::read(disk, &dir()).expect("opened");
    assert!(again.damage().is_empty() && again.torn_tail().is_none() && again.flipped().is_empty());
    outcomes.harmless += u32::from(is_damaged);
    outcomes.corrected += u32::from(is_corrected);
    outcomes.cut_off += u32::from(!is_damaged && !is_corrected);
}

#[test]
fn every_flipped_bit_is_repaired_or_harmless_and_none_costs_a_member() {
    let whole = written();
    let files = segments(&whole);
    let [all, behind] = [SnapshotId::BEGINNING, SNAPSHOT].map(|start| {
        let contents = Wal::read(&whole, &dir()).expect("a whole log");
        contents.open(&mut whole.clone(), start, SMALL_SEGMENTS).expect("a whole log")
    });
    let (mut from_beginning, mut from_snapshot) = (Outcomes::default(), Outcomes::default());
    let (mut bits, mut seals) = (0, 0);
    for file in &files {
        let image = content(&whole, file);
        seals += image.windows(4).filter(|bytes| bytes == b"seal").count() as u32;
        for bit in 0..image.len() * 8 {
            let mut disk = whole.clone();
            let byte = bit / 8;
            overwrite(&mut disk, file, byte, &[image[byte] ^ 1 << (bit % 8)]);
            bits += 1;
            let read = || {
                let contents = Wal::read(&disk, &dir());
                contents.unwrap_or_else(|error| panic!("{file}: {byte}: {error}"))
            };
            judge(read(), &mut disk.clone(), SnapshotId::BEGINNING, &all, &mut from_beginning);
            let contents = read();
            if contents.continues(SNAPSHOT) {
                judge(contents, &mut disk.clone(), SNAPSHOT, &behind, &mut from_snapshot);
            } else {
                assert!(!contents.damage().is_empty());
                from_snapshot.doubtful += 1;
            }
        }
    }
    for outcomes in [&from_beginning, &from_snapshot] {
        let Outcomes { doubtful, harmless, cut_off, corrected } = *outcomes;
        assert_eq!(doubtful + harmless + cut_off + corrected, bits);
        assert!(doubtful > 1000 && harmless > 100 && cut_off > 20, "{outcomes:?}");
        assert_eq!(corrected, seals * 80 * 8, "all bits of all seals");
    }
    assert!(from_snapshot.harmless > from_beginning.harmless, "what the snapshot covers");
}

#[test]
fn no_flipped_bit_in_a_last_batch_with_sectors_of_zeros_passes_for_a_loss_of_power() {
    let (mut doubtful, mut corrected, mut zeros) = (0, 0, 0);
    for shift in [0, 3, 5] {
        let (mut disk, mut wal) = created(WalOptions { segment_bytes: 1 << 14 });
        let file = segments(&disk)[0].clone();
        save(&mut disk, &mut wal, Some(state(1, 1, 0)), &[entry(1, 1, vec![1; 64 * shift])]);
        let values = [vec![2; 20], vec![0; 1700], [&[0; 900][..], &[3; 400]].concat()];
        let batch: Vec<_> = (2..).zip(values).map(|(at, value)| entry(at, 1, value)).collect();
        wal.append(Some(state(2, 3, 1)), &batch);
        let ops = wal.take_ops();
        let [DiskOp::Write { offset, data, .. }, DiskOp::Sync { .. }, ..] = &ops[..] else {
            panic!("{ops:?}");
        };
        // Without the witness's write, only the seal can tell.
        DiskOp::execute_all(&ops[..2], &mut disk).expect("a healthy disk");
        for bit in 0..data.len() * 8 {
            let (at, byte) = (*offset as usize + bit / 8, data[bit / 8] ^ 1 << (bit % 8));
            let mut disk = disk.clone();
            overwrite(&mut disk, &file, at, &[byte]);
            let contents = Wal::read(&disk, &dir());
            let contents = contents.unwrap_or_else(|error| panic!("bit {bit} at {at}: {error}"));
            assert_eq!(contents.torn_tail(), None, "bit {bit} at {at}");
            let recovered = contents.open_damaged(&mut disk, SnapshotId::BEGINNING, SMALL_SEGMENTS);
            let recovered = recovered.expect("a healthy disk");
            if bit / 8 >= data.len() - 80 {
                assert_eq!(recovered.entries.len(), 4, "bit {bit} at {at}");
                assert_eq!((recovered.doubtful_up_to, recovered.flipped.len()), (0, 1));
                assert_eq!(recovered.hard_state, state(2, 3, 1));
                corrected += 1;
                continue;
            }
            assert_eq!(recovered.entries.len(), 1, "bit {bit} at {at}");
            assert_eq!(recovered.doubtful_up_to, 4, "bit {bit} at {at}");
            assert_eq!(recovered.hard_state, state(2, 3, 0), "the vote is known");
            doubtful += 1;
            zeros += u32::from(data[bit / 8] == 0);
        }
    }
    assert!(doubtful > 70_000 && zeros > 50_000, "{doubtful} {zeros}");
    assert_eq!(corrected, 3 * 80 * 8, "the seals");
}

#[test]
fn correcting_a_bit_may_be_interrupted_at_any_moment() {
    let whole = written();
    let all = open(&mut whole.clone()).expect("a whole log");
    let last_seals = segments(&whole).into_iter().flat_map(|file| {
        let end = whole.data_end(&file).expect("a segment");
        ((end - 80) * 8..end * 8).step_by(7).map(move |bit| (file.clone(), bit))
    });
    for (file, bit) in last_seals {
        let image = content(&whole, &file);
        for changes_left in 0.. {
            let mut disk = whole.clone();
            disk.flip_bit(&file, bit);
            let mut failing = CutOff { disk, changes_left };
            let is_opened = Wal::open(&mut failing, &dir(), SMALL_SEGMENTS).is_ok();
            // The process alone died, or the machine lost its power.
            let process_died = failing.disk.clone();
            let mut power_lost = failing.disk;
            power_lost.power_loss(|_| changes_left % 2 == 0);
            for mut disk in [process_died, power_lost] {
                let recovered = open(&mut disk).expect("as it was, or set right");
                assert!(recovered.entries == all.entries && recovered.doubtful_up_to == 0);
                assert_eq!(content(&disk, &file), image, "bit {bit}, {changes_left} changes");
                assert!(disk.is_clean(), "bit {bit}, {changes_left} changes");
            }
            if is_opened {
                assert!(changes_left > 1, "it has something to do");
                break;
            }
        }
    }
}

#[test]
fn the_metadata_survives_any_flipped_bit_of_the_only_header() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    let file = segments(&disk)[0].clone();
    let header = disk.data_end(&file).expect("a segment") as usize;
    save(&mut disk, &mut wal, Some(state(1, 1, 0)), &[entry(1, 1, "a")]);
    let image = content(&disk, &file);
    for bit in 0..header * 8 {
        let mut disk = disk.clone();
        overwrite(&mut disk, &file, bit / 8, &[image[bit / 8] ^ 1 << (bit % 8)]);
        let recovered = open(&mut disk).unwrap_or_else(|error| panic!("bit {bit}: {error}"));
        assert_eq!((&recovered.metadata[..], recovered.entries.len()), (&b"member"[..], 1));
        assert_eq!(recovered.doubtful_up_to, 0, "bit {bit}");
        // After the metadata, a header only repeats what the rest of the log says.
        match recovered.damage.is_empty() {
            true => assert_eq!(content(&disk, &file), image, "bit {bit} is set right"),
            false => assert_eq!(recovered.set_aside.len(), 1, "bit {bit}"),
        }
    }
}

#[test]
fn a_single_member_recovers_from_every_flipped_bit() {
    let whole = written();
    let all = open(&mut whole.clone()).expect("a whole log");
    for file in &segments(&whole) {
        let image = content(&whole, file);
        let end = whole.data_end(file).expect("a segment") as usize;
        for bit in (0..end * 8).step_by(5) {
            let mut disk = whole.clone();
            overwrite(&mut disk, file, bit / 8, &[image[bit / 8] ^ 1 << (bit % 8)]);
            let contents = Wal::read_alone(&disk, &dir()).expect("it has later seals");
            assert_eq!((contents.damage(), contents.flipped().len()), (&[][..], 1), "bit {bit}");
            let recovered = contents.open(&mut disk, SnapshotId::BEGINNING, SMALL_SEGMENTS);
            let recovered = recovered.expect("nothing is lost");
            assert!(recovered.entries == all.entries && recovered.doubtful_up_to == 0);
            assert_eq!(content(&disk, file), image, "bit {bit} is set right");
        }
    }
    // Two flips in one batch cannot be corrected.
    let mut disk = whole.clone();
    let file = &segments(&whole)[1];
    let image = content(&whole, file);
    overwrite(&mut disk, file, 400, &[!image[400], !image[401]]);
    assert!(!Wal::read_alone(&disk, &dir()).expect("it has later seals").damage().is_empty());
}

#[test]
fn a_single_member_recovers_from_a_flipped_bit_in_a_segment_that_is_read_in_pieces() {
    let options = WalOptions { segment_bytes: 1 << 20 };
    let (mut disk, mut wal) = created(options);
    let entries: Vec<Entry> = (1..=400).map(|index| entry(index, 1, vec![7; 2000])).collect();
    for entry in entries.chunks(1) {
        save(&mut disk, &mut wal, Some(state(1, 1, 0)), entry);
    }
    let file = &segments(&disk)[0];
    let image = content(&disk, file);
    for byte in [300_000, 600_000] {
        overwrite(&mut disk, file, byte, &[image[byte] ^ 4]);
    }
    let contents = Wal::read_alone(&disk, &dir()).expect("it has later seals");
    let recovered = contents.open(&mut disk, SnapshotId::BEGINNING, options);
    assert!(recovered.expect("nothing is lost").entries == entries);
    assert!(content(&disk, file) == image, "both are set right");
}

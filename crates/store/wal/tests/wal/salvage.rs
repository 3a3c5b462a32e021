//! The entries that a damaged log still has: all intact ones are found, and nothing that it never had.

use std::collections::BTreeSet;

use quorate_proto::raftpb::EntryType;
use quorate_vfs::DiskFailure;
use quorate_wal::{Salvaged, SnapshotId, salvage};

use super::*;

/// Index, term, and the term of the entry before.
type Link = (u64, u64, u64);

/// A log in several segments, with batches of several entries. Term 3 replaces entries of term 2, whose
/// hard states look like entries. It comes with each entry that it ever had.
fn written() -> (MemDisk, Vec<(Entry, u64)>) {
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 512 });
    let mut had: Vec<(Entry, u64)> = Vec::new();
    let batches = [(2, 1..=3), (2, 4..=4), (2, 5..=9), (3, 7..=10), (3, 11..=11), (5, 12..=15)];
    for (term, indexes) in batches {
        for index in indexes {
            let previous = had.iter().rfind(|(it, _)| it.index + 1 == index);
            let previous = previous.map_or(0, |(it, _)| it.term);
            let new = entry(index, term, format!("<{index} of {term}>").repeat(5));
            wal.append(Some(state(term, 1, index / 2)), [&new]);
            had.push((new, previous));
        }
        DiskOp::execute_all(&wal.take_ops(), &mut disk).expect("a healthy disk");
    }
    assert!(segments(&disk).len() >= 3);
    (disk, had)
}

fn salvaged(disk: &MemDisk) -> Vec<Salvaged> {
    salvage(disk, &dir(), b"member", 0).expect("a healthy disk")
}

/// Checks that the log once had each entry, after one of the term that it names.
fn links(found: &[Salvaged], had: &[(Entry, u64)]) -> BTreeSet<Link> {
    let link = |Salvaged { entry, previous_term }: &Salvaged| {
        let (_, previous) = had.iter().find(|(it, _)| it == entry).expect("the log had it");
        assert!(previous_term.is_none_or(|term| term == *previous), "{entry:?}");
        previous_term.map(|term| (entry.index, entry.term, term))
    };
    found.iter().filter_map(link).collect()
}

fn place_of(disk: &MemDisk, text: &str) -> (DiskPath, usize) {
    let find = |file: DiskPath| {
        let at = content(disk, &file).windows(text.len()).position(|it| it == text.as_bytes())?;
        Some((file, at))
    };
    segments(disk).into_iter().find_map(find).expect("the log has the text")
}

#[test]
fn a_misdirected_read_costs_no_entry() {
    for place in 0..8 {
        let (mut disk, had) = written();
        disk.arm(DiskFailure::MisdirectedRead { dir: dir(), place });
        assert_eq!(links(&salvaged(&disk), &had).len(), had.len());
        assert!(disk.has_misread(&dir()));
    }
}

#[test]
fn an_intact_log_gives_each_entry_that_it_ever_had_with_the_one_before() {
    let (disk, had) = written();
    assert_eq!(links(&salvaged(&disk), &had).len(), had.len());
}

#[test]
fn a_start_leaves_the_entries_behind_a_hole_to_be_salvaged() {
    let (mut disk, _) = written();
    let (file, at) = place_of(&disk, "<6 of 2>");
    overwrite(&mut disk, &file, at, b"rot");
    let recovered = read(&disk).open_damaged(&mut disk, SnapshotId::BEGINNING, SMALL_SEGMENTS);
    assert_eq!(indices(&recovered.expect("it has its beginning")), [1, 2, 3, 4]);
    let found = salvage(&disk, &dir(), b"member", 4).expect("a healthy disk");
    let found = Vec::from_iter(found.iter().map(|it| (it.entry.index, it.previous_term)));
    let behind_hole = [(5, Some(2)), (7, None), (8, None), (9, None), (7, None), (8, Some(3))];
    assert_eq!(
        found[..6],
        behind_hole,
        "a hard state of term 2 may be an entry, and so ends a run"
    );
    assert_eq!(found.last(), Some(&(15, Some(5))));
}

#[test]
fn a_changed_byte_costs_at_most_two_entries_and_makes_none_up() {
    let (disk, had) = written();
    for file in segments(&disk) {
        let bytes = content(&disk, &file);
        let used = bytes.iter().rposition(|byte| *byte != 0).expect("it has a header");
        // The lowest bit turns an entry's type into a hard state's, and back.
        for (at, mask) in (0..=used).flat_map(|at| [(at, 1), (at, 0x86)]) {
            let mut disk = disk.clone();
            overwrite(&mut disk, &file, at, &[bytes[at] ^ mask]);
            let found = salvaged(&disk);
            links(&found, &had);
            assert!(found.len() + 2 >= had.len(), "byte {at} of {file}: {}", found.len());
        }
    }
}

#[test]
fn several_holes_in_one_batch_cost_only_their_own_entries() {
    let (mut disk, had) = written();
    for text in ["<12 of 5>", "<14 of 5>"] {
        let (file, at) = place_of(&disk, text);
        overwrite(&mut disk, &file, at, b"rot");
    }
    let found = salvaged(&disk);
    let of_term = found.iter().filter(|it| it.entry.term == 5).map(|it| it.entry.index);
    assert_eq!(Vec::from_iter(of_term), [13, 15]);
    assert_eq!(found.len(), had.len() - 2);
}

#[test]
fn a_copy_of_a_log_in_a_damaged_value_gives_no_entries() {
    let (other, _) = written();
    let file = &segments(&other)[0];
    let copy = content(&other, file);
    // One of these puts the copy's frames where frames may begin.
    for padding in 0..8 {
        let (mut disk, mut wal) = created(WalOptions { segment_bytes: 8192 });
        let value = [b"<value>", &[1; 8][..padding], &copy[..]].concat();
        let entries = [entry(1, 7, value), entry(2, 7, "next"), entry(3, 7, "last")];
        save(&mut disk, &mut wal, None, &entries);
        let (file, at) = place_of(&disk, "<value>");
        overwrite(&mut disk, &file, at - 28, &[0xff; 28]);
        let found = Vec::from_iter(salvaged(&disk).into_iter().map(|it| it.entry));
        assert_eq!(found, entries[2..], "the second has lost the checksum that it continues");
    }
}

#[test]
fn only_a_seal_tells_the_end_of_a_joint_configuration_from_a_hard_state() {
    let (mut disk, mut wal) = created(SMALL_SEGMENTS);
    let leave =
        Entry { r#type: EntryType::EntryConfChangeV2 as i32, term: 2, index: 2, data: None };
    save(&mut disk, &mut wal, Some(state(2, 2, 3)), &[entry(1, 2, "<first>"), leave.clone()]);
    assert_eq!(salvaged(&disk).pop().map(|it| it.entry), Some(leave));
    let (file, at) = place_of(&disk, "<first>");
    overwrite(&mut disk, &file, at, b"rot");
    assert_eq!(salvaged(&disk), []);
}

#[test]
fn a_segment_of_another_log_gives_no_entries() {
    let (disk, _) = written();
    assert_eq!(salvage(&disk, &dir(), b"another member", 0), Ok(Vec::new()));
}

#[test]
fn a_sector_of_zeros_or_a_bad_one_costs_its_entries_and_the_next() {
    let (mut disk, mut wal) = created(WalOptions { segment_bytes: 8192 });
    // Each frame takes 128 bytes.
    let entries = Vec::from_iter((1..=20).map(|index| entry(index, 7, vec![1; 100])));
    save(&mut disk, &mut wal, None, &entries);
    let file = segments(&disk).remove(0);
    let mut spoilt = disk.clone();
    spoilt.spoil_sector(&file, 1024);
    overwrite(&mut disk, &file, 1024, &[0; 512]);
    for disk in [disk, spoilt] {
        let found = Vec::from_iter(salvaged(&disk).into_iter().map(|it| it.entry));
        assert!(found.iter().all(|entry| entries.contains(entry)) && found.len() >= 14);
        assert_eq!(found.last(), entries.last());
    }
}

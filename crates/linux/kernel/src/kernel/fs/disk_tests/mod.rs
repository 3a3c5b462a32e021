//! What disks keep and lose.

mod host_on_disk;
mod listed_losses;
mod machine;
mod real_images;

use std::collections::BTreeSet;
use std::os::unix::fs::FileExt as _;

use nix::errno::Errno;
use quorate_world::{Fault, Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use self::machine::FileStep::*;
use self::machine::{FileStep, Machine, describe};
use super::SyncKind::{Data, Full};
use super::{Allocation, InodeKind, Replacement, Shortage, WHOLE_FILE};
use crate::kernel::ids::FileId;
use crate::machine_settings::FileSystem::{self, Ext4, Posix, Xfs};

const RESERVE: Allocation = Allocation { reserves: true, zeroes: false, extends: true };

fn machine(file_system: FileSystem, steps: &[(&str, FileStep)]) -> Machine {
    Machine::with_old_file(file_system, steps)
}

/// What `a` may hold after a loss of power.
fn outcomes(machine: &Machine) -> Vec<String> {
    let outcome =
        |seed| machine.after_loss_of_power(seed).get("a").map_or("gone".into(), |it| describe(it));
    BTreeSet::from_iter((0..200).map(outcome)).into_iter().collect()
}

fn may_hold(machine: &Machine, contents: &str) -> bool {
    outcomes(machine).contains(&contents.to_owned())
}

#[test]
fn a_truncation_is_kept_or_lost_as_a_whole() {
    for file_system in [Posix, Ext4, Xfs] {
        assert_eq!(outcomes(&machine(file_system, &[("a", Truncate(700))])), ["700o", "8192o"]);
    }
}

#[test]
fn ext4_keeps_whole_pages_from_the_start_of_an_append_and_posix_anything() {
    let append = [("a", Append(3 * 4096, b'n'))];
    assert_eq!(
        outcomes(&machine(Ext4, &append)),
        ["8192o", "8192o 12288n", "8192o 4096n", "8192o 8192n"]
    );
    for torn in ["8192o 12288_", "8192o 4096n 4096_ 4096n", "8192o 12288n"] {
        assert!(may_hold(&machine(Posix, &append), torn), "{torn}");
    }
}

#[test]
fn an_append_within_a_block_leaves_zeros_on_ext4_only_after_a_commit() {
    let mut machine =
        machine(Ext4, &[("a", Append(9, b'n')), ("a", Sync(Data)), ("a", Append(5, b'm'))]);
    assert_eq!(outcomes(&machine), ["8192o 9n", "8192o 9n 5m"]);
    machine.take_all(&[("a", SyncDirectory)]);
    assert_eq!(outcomes(&machine), ["8192o 9n 5_", "8192o 9n 5m"]);
}

#[test]
fn the_edge_of_a_hole_needs_a_sync_of_its_file() {
    let hole = Allocate(4090..8192, Allocation { reserves: false, zeroes: true, extends: false });
    let machine = machine(Ext4, &[("a", hole), ("a", SyncDirectory)]);
    assert_eq!(outcomes(&machine), ["4090o 4102_", "4096o 4096_"]);
}

#[test]
fn a_page_may_come_back_in_a_version_between() {
    let steps = [("a", Write(0..9, b'm')), ("a", Write(0..9, b'n'))];
    assert_eq!(outcomes(&machine(Ext4, &steps)), ["8192o", "9m 8183o", "9n 8183o"]);
}

#[test]
fn ext4_only_begins_to_write_a_file_that_replaces_another() {
    let steps = [("b", Append(9, b'n')), ("b", RenameTo("a"))];
    assert_eq!(outcomes(&machine(Ext4, &steps)), ["8192o", "9_", "9n"]);
    assert!(may_hold(&machine(Posix, &steps), ""));
    let steps = [("a", Rewrite(9, b'n')), ("a", SyncDirectory)];
    assert_eq!(outcomes(&machine(Ext4, &steps)), ["9_", "9n"]);
    assert_eq!(outcomes(&machine(Ext4, &steps[..1])), ["", "8192o", "9_", "9n"]);
}

#[test]
fn a_replacement_on_ext4_has_its_data_with_the_first_commit_after_its_write_back() {
    let steps = [("b", Append(9, b'n')), ("b", RenameTo("a")), ("a", SyncDirectory)];
    let after = |seconds, steps_then: &[(&str, FileStep)]| {
        let mut machine = machine(Ext4, &steps);
        (0..seconds).for_each(|_| machine.storage.pass_second());
        machine.take_all(steps_then);
        outcomes(&machine)
    };
    assert_eq!(after(4, &[]), ["9_", "9n"]);
    assert_eq!(after(7, &[]), ["9n"]);
    assert_eq!(after(1, &[("a", SyncDirectory)]), ["9n"]);
    assert_eq!(after(0, &[("a", Sync(Data))]), ["9n"]);
}

#[test]
fn a_page_that_changes_during_its_write_back_stays_dirty() {
    let steps = [("b", Append(9, b'n')), ("b", RenameTo("a")), ("a", Write(0..9, b'm'))];
    let mut machine = machine(Ext4, &steps);
    machine.storage.pass_second();
    machine.take_all(&[("a", SyncDirectory)]);
    assert_eq!(outcomes(&machine), ["9m", "9n"]);
    machine.take_all(&[("a", Sync(Data))]);
    assert_eq!(outcomes(&machine), ["9m"]);
}

#[test]
fn ext4_does_not_write_a_replacement_whose_space_was_reserved() {
    let steps = [
        ("b", Allocate(0..9, RESERVE)),
        ("b", Write(0..9, b'n')),
        ("b", RenameTo("a")),
        ("a", SyncDirectory),
    ];
    assert_eq!(outcomes(&machine(Ext4, &steps)), ["9_", "9n"]);
}

#[test]
fn a_sync_commits_ext4s_journal_only_if_it_needs_metadata() {
    let removal_after = |write, kind| {
        let steps = [
            ("log", Append(9, b'l')),
            ("log", Sync(Full)),
            ("a", Remove),
            ("log", write),
            ("log", Sync(kind)),
        ];
        outcomes(&machine(Ext4, &steps))
    };
    assert_eq!(removal_after(Write(0..9, b'n'), Data), ["8192o", "gone"]);
    assert_eq!(removal_after(Write(0..9, b'n'), Full), ["gone"]);
    assert_eq!(removal_after(Append(9, b'n'), Data), ["gone"]);
}

#[test]
fn ext4_commits_after_seconds_and_writes_back_after_half_a_minute() {
    let mut machine = machine(Ext4, &[("a", Remove), ("a", Append(9, b'n'))]);
    let mut after = |seconds| {
        (0..seconds).for_each(|_| machine.storage.pass_second());
        outcomes(&machine)
    };
    assert_eq!(after(5), ["", "8192o", "9n", "gone"]);
    assert_eq!(after(30), ["", "9n"]);
    assert_eq!(after(6), ["9n"]);
}

#[test]
fn xfs_may_leave_a_replacement_empty_but_no_append_as_zeros() {
    let steps = [("b", Append(9, b'n')), ("b", RenameTo("a")), ("a", SyncDirectory)];
    assert_eq!(outcomes(&machine(Xfs, &steps)), ["", "9n"]);
    let steps =
        [("a", Append(9, b'n')), ("a", Sync(Data)), ("a", Append(5, b'm')), ("b", Sync(Full))];
    assert_eq!(outcomes(&machine(Xfs, &steps)), ["8192o 9n", "8192o 9n 5m"]);
    let steps = [("a", Append(9, b'n')), ("a", Truncate(8210)), ("b", Sync(Full))];
    assert_eq!(outcomes(&machine(Xfs, &steps)), ["8192o 9n 9_"]);
}

#[test]
fn xfs_begins_to_write_a_file_that_was_truncated_and_writes_a_range_before_it_becomes_a_hole() {
    let mut rewritten = machine(Xfs, &[("a", Rewrite(9, b'n')), ("b", Sync(Full))]);
    assert_eq!(outcomes(&rewritten), ["", "9n"]);
    rewritten.storage.pass_second();
    rewritten.take_all(&[("c", Sync(Full))]);
    assert_eq!(outcomes(&rewritten), ["9n"]);
    let hole = Allocation { reserves: false, zeroes: true, extends: false };
    let steps = [("a", Append(9, b'n')), ("a", Allocate(8192..12_288, hole)), ("b", Sync(Full))];
    assert_eq!(outcomes(&machine(Xfs, &steps)), ["8192o 9_"]);
}

#[test]
fn only_xfs_commits_a_rename_with_a_sync_of_the_files_data() {
    let steps = [("a", RenameTo("b")), ("b", Write(0..9, b'n')), ("b", Sync(Data))];
    assert_eq!(outcomes(&machine(Ext4, &steps)), ["9n 8183o", "gone"]);
    assert_eq!(outcomes(&machine(Xfs, &steps)), ["gone"]);
}

/// docs/limits/linux.md has this limit.
#[test]
fn posix_may_lose_folders_that_swap_their_nesting_if_only_the_second_move_is_synced() {
    let may_lose_them = |file_system, synced: &[&str]| {
        let mut machine = Machine::new(file_system);
        for name in ["a", "a/b"] {
            let entry = machine.look_up(name).unwrap();
            let kind = InodeKind::Directory([].into());
            machine.storage.create(&mut machine.world, &entry, kind, 0o755).unwrap();
        }
        machine.take_all(&[("a/f", Append(9, b'f')), ("a/b/g", Append(9, b'g'))]);
        machine.storage.write_back();
        for names in [["a/b", "b"], ["a", "b/a"]] {
            let [old, new] = names.map(|name| machine.look_up(name).unwrap());
            machine.storage.rename(&mut machine.world, &old, &new, Replacement::Replace).unwrap();
        }
        for name in synced {
            let folder = machine.inode(name);
            assert!(machine.sync(folder, FileId(1), WHOLE_FILE, Full));
        }
        let counts = BTreeSet::from_iter((0..200).map(|it| machine.after_loss_of_power(it).len()));
        assert!(counts.is_subset(&[0, 2].into()), "{counts:?}");
        counts.contains(&0)
    };
    assert!(may_lose_them(Posix, &["b"]));
    assert!(!may_lose_them(Posix, &[]));
    assert!(!may_lose_them(Posix, &[".", "b"]));
    assert!(!may_lose_them(Ext4, &["b"]));
    assert!(!may_lose_them(Xfs, &["b"]));
}

#[test]
fn a_sync_of_a_range_covers_no_other_page() {
    let steps = [("a", Write(0..9, b'm')), ("a", WriteAndSync(4096..8192, b'n'))];
    assert_eq!(outcomes(&machine(Posix, &steps)), ["4096o 4096n", "9m 4087o 4096n"]);
}

#[test]
fn after_any_steps_a_sync_of_each_file_and_the_directory_keeps_all() {
    for (seed, file_system) in (0..200).zip([Posix, Ext4, Xfs].into_iter().cycle()) {
        let (mut machine, mut chance) =
            (Machine::new(file_system), Stream::new(NoiseSeed(seed), "", 0, 0));
        for letter in b'a'..=b'z' {
            machine.take_all(&[real_images::draw_step(&mut chance, letter)]);
            if chance.chance(100_000) {
                machine.storage.lose_power(&mut machine.world, &[]);
            }
        }
        machine.take_all(&["a", "b", "c"].map(|name| (name, Sync(Data))));
        machine.take_all(&[("a", SyncDirectory)]);
        assert!(machine.after_loss_of_power(seed) == machine.state(), "seed {seed}");
    }
}

#[test]
fn each_open_file_learns_of_a_failed_sync_once() {
    let mut machine = machine(Posix, &[("a", Append(9, b'n'))]);
    let id = machine.inode("a");
    [7, 8].into_iter().for_each(|file| machine.storage.open(FileId(file), id));
    machine.world.faults.begin(0, Fault::SyncError { node: NodeId(0) }, 0);
    assert!(!machine.sync(id, FileId(7), WHOLE_FILE, Data));
    machine.storage.open(FileId(9), id);
    let results = [7, 9, 8, 8].map(|file| machine.sync(id, FileId(file), WHOLE_FILE, Data));
    assert_eq!(results, [true, true, false, true]);
}

#[test]
fn a_full_disk_takes_writes_only_into_reserved_space_until_a_file_is_removed() {
    let mut machine = machine(Posix, &[("b", Allocate(0..1 << 19, RESERVE))]);
    assert_eq!(machine.take("c", &Append(1 << 19, b'n')), Err(Errno::EAGAIN));
    assert_eq!(machine.take("c", &Append(1, b'n')), Err(Errno::ENOSPC));
    assert_eq!(machine.take("a", &Allocate(0..9000, RESERVE)), Err(Errno::ENOSPC));
    machine.take_all(&[
        ("b", Write(0..9, b'n')),
        ("a", Truncate(1 << 40)),
        ("/tmp/a", Append(9, b'n')),
    ]);
    machine.take_all(&[("b", Remove), ("a", Append(1 << 18, b'n'))]);
    let fault = Fault::DiskFull { node: NodeId(0), lasts: Nanos::ZERO };
    machine.world.faults.begin(0, fault, 0);
    machine.take_all(&[("a", Write(0..9, b'n'))]);
    assert_eq!(machine.take("c", &Append(1, b'n')), Err(Errno::ENOSPC));
}

#[test]
fn stores_in_a_mapping_cannot_pass_the_size_of_the_disk() {
    let mut machine = machine(Posix, &[("a", Truncate(1 << 36))]);
    let id = machine.inode("a");
    let mut store = |bytes: &[u8]| {
        let copy = machine.storage.tree.file(id).unwrap().copy_for_mapping("a", true).unwrap();
        copy.write_all_at(bytes, 1 << 35).unwrap();
        machine.sync(id, FileId(1), WHOLE_FILE, Data);
        machine.storage.take_shortage()
    };
    assert_eq!([store(b"n"), store(&vec![b'n'; 1 << 20])], [None, Some(Shortage::Disk)]);
}

#[test]
fn an_error_excuses_an_end_until_the_node_has_gone_on() {
    let is_excused = |changes, millis| {
        let mut disk = Machine::new(Posix).storage.disk().clone();
        disk.note_result(WorldTime::ZERO, true);
        (0..changes).for_each(|_| disk.note_result(WorldTime::from_millis(millis), false));
        disk.excuses_end(WorldTime::from_millis(millis))
    };
    let cases = [(99, 1000), (1, 9000), (9, 3000), (0, 31_000)];
    assert_eq!(
        cases.map(|(changes, millis)| is_excused(changes, millis)),
        [true, true, false, false]
    );
}

//! The list of the states that a loss of power can leave.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_world::{NoiseSeed, Stream};

use super::machine::FileStep::*;
use super::machine::{FileStep, Machine, describe};
use super::real_images::{MAX_LOSSES, draw_step};
use crate::DATA_DIRECTORY;
use crate::kernel::fs::SyncKind::Full;
use crate::kernel::ids::FileId;
use crate::loss_states::{KeptData, LossState, PossibleLoss};
use crate::machine_settings::FileSystem::{self, Ext4, Posix, Xfs};

fn after_random_steps(seed: u64, count: u8) -> Machine {
    let mut chance = Stream::new(NoiseSeed(seed), "steps", 0, 0);
    let steps = Vec::from_iter((b'a'..b'a' + count).map(|letter| draw_step(&mut chance, letter)));
    Machine::with_old_file([Posix, Ext4, Xfs][seed as usize % 3], &steps)
}

/// What `a` holds in each of the first states, and the words for that state.
fn listed(file_system: FileSystem, steps: &[(&str, FileStep)], bound: usize) -> Vec<String> {
    let machine = Machine::with_old_file(file_system, steps);
    let line = |loss: &PossibleLoss| {
        let file = machine.after(loss.state).state().get("a").map(|it| describe(it));
        let words = loss.summary.describe(Path::new(DATA_DIRECTORY));
        format!("{}: {words}", file.as_deref().unwrap_or("gone"))
    };
    machine.losses(bound).states.iter().map(line).collect()
}

#[test]
fn a_replacement_without_a_sync_has_no_data_in_the_first_state() {
    let steps = [("b", Append(9, b'n')), ("b", RenameTo("a"))];
    for file_system in [Xfs, Posix] {
        assert_eq!(
            listed(file_system, &steps, 1),
            [": the rename of b to a was kept, but the data of a was lost"]
        );
    }
    assert_eq!(
        listed(Ext4, &steps, 3),
        [
            "9_: the rename of b to a was kept, but the data of a was lost",
            "8192o: the creation of b and 1 later change were lost",
            "9n: all that was written had reached the disk",
        ]
    );
}

#[test]
fn a_safe_replacement_has_one_state() {
    let steps =
        [("b", Append(9, b'n')), ("b", Sync(Full)), ("b", RenameTo("a")), ("a", SyncDirectory)];
    for file_system in [Posix, Ext4, Xfs] {
        assert_eq!(
            listed(file_system, &steps, 9),
            ["9n: all that was written had reached the disk"]
        );
    }
}

#[test]
fn an_overwrite_can_lose_either_page_or_be_torn() {
    let states = listed(Ext4, &[("a", Write(0..8192, b'n'))], 8);
    for torn in ["4096n 4096o", "4096o 4096n", "2048n 6144o", "6144n 2048o"] {
        assert!(states.contains(&format!("{torn}: part of the data of a was lost")), "{states:?}");
    }
}

#[test]
fn a_header_can_overtake_all_that_was_written_before_it() {
    let steps = [("b", Append(9, b'n')), ("a", Write(4096..8192, b'n')), ("a", Write(0..9, b'h'))];
    let state =
        "9h 8183o: the creation of b was kept, but part of the data of a and 1 other file was lost";
    assert!(listed(Ext4, &steps, 12).contains(&state.to_owned()));
}

#[test]
fn the_list_says_whether_its_bound_has_cut_it() {
    let machine = Machine::with_old_file(Ext4, &[("a", Rewrite(9, b'n'))]);
    let lists = [3, 4, 5].map(|bound| machine.losses(bound));
    assert_eq!(lists.map(|it| (it.states.len(), it.is_cut)), [(3, true), (4, false), (4, false)]);
}

#[test]
fn a_loss_of_power_does_not_write_a_file_as_its_closing_would() {
    let mut machine = Machine::with_old_file(Ext4, &[]);
    let id = machine.inode("a");
    machine.storage.open(FileId(7), id);
    machine.storage.set_len(&mut machine.world, id, 0).unwrap();
    machine.storage.write(&mut machine.world, id, 0, b"new").unwrap();
    machine.storage.disk().chosen_loss = Some(LossState::DATA_LOST);
    machine.storage.close(FileId(7));
    machine.storage.lose_power(&mut machine.world, &[]);
    assert_eq!(machine.state()["a"], b"");
}

#[test]
fn listed_states_differ_and_have_the_digests_of_the_files_that_they_leave() {
    for seed in 0..90 {
        let mut machine = after_random_steps(seed, 8);
        let cached = machine.state();
        assert!(machine.after(LossState::ALL_KEPT).state() == cached, "seed {seed}");
        let mut seen = BTreeSet::new();
        for loss in machine.losses(12).states {
            let mut after = machine.after(loss.state);
            let digests = Vec::from_iter(after.losses(2).states.iter().map(|it| it.digest));
            assert_eq!(digests, [loss.digest], "seed {seed}: {loss:?}");
            assert!(!loss.summary.loses_nothing() || after.state() == cached, "seed {seed}");
            assert!(seen.insert(after.state()), "seed {seed}: {loss:?}");
        }
    }
}

#[test]
fn no_choice_of_data_that_the_list_skips_leaves_other_files() {
    use KeptData::{AllButFile, Before, OnlyFile};
    for seed in 0..90 {
        let machine = after_random_steps(seed, 6);
        let listed = machine.listed_states(1000);
        let files = machine.storage.unsynced_files(crate::kernel::fs::SuperblockId::DATA);
        for write in files.flat_map(|(_, file)| file.changes()) {
            for data in [AllButFile(write), OnlyFile(write), Before(write)] {
                let left = machine.after(LossState { data, ..LossState::ALL_KEPT }).state();
                assert!(listed.contains(&left), "seed {seed}: {data:?}");
            }
        }
    }
}

#[test]
fn a_random_loss_can_leave_each_listed_state() {
    for seed in 0..45 {
        let machine = after_random_steps(seed, 3);
        let mut missing = machine.listed_states(10);
        let is_complete = (0..MAX_LOSSES).any(|loss| {
            missing.remove(&machine.after_loss_of_power(loss));
            missing.is_empty()
        });
        assert!(is_complete, "seed {seed}: {} states were never drawn", missing.len());
    }
}

#[test]
fn with_thousands_of_files_a_small_bound_has_each_kind_of_state() {
    let mut machine = Machine::new(Ext4);
    machine.storage.tree[crate::kernel::fs::SuperblockId::DATA].total_blocks = 1 << 20;
    for number in 0..2000 {
        machine.take_all(&[(&number.to_string(), Append(5000, b'n'))]);
    }
    let list = machine.losses(7);
    let words = list.states.iter().map(|it| it.summary.describe(Path::new(DATA_DIRECTORY)));
    assert_eq!(
        Vec::from_iter(words),
        [
            "the creation of 1999 was kept, but the data of 1999 and 1999 other files was lost",
            "the creation of 0 and 1999 later changes were lost",
            "all that was written had reached the disk",
            "the creation of 1998 was kept, but the creation of 1999 was lost, and so was the data of 1998 and 1998 other files",
            "the creation of 1999 was kept, but the data of 1999 was lost",
            "the creation of 1999 was kept, but the data of 1998 and 1998 other files was lost",
            "the creation of 1999 was kept, but part of the data of 1999 was lost",
        ]
    );
    assert!(list.is_cut);
}

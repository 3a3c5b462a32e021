use quorate_member::{Config, Time};
use quorate_raft::Change::{self, AddLearner, AddVoter, Remove};
use quorate_vfs::{DiskFailure, MemDisk};

use super::*;

const OWN: NodeId = NodeId(1);

fn start(disk: &mut MemDisk, founders: Option<Vec<NodeId>>) -> Member {
    let config = Config::new(OWN, 7, founders, 0);
    Member::start(config, disk, Time(0)).expect("the member starts").0
}

fn members(disk: &MemDisk) -> Configuration {
    start(&mut disk.clone(), None).view().configuration.clone()
}

/// Appends an uncommitted change after the committed entries.
fn append(disk: &mut MemDisk, changes: &[Change]) {
    let directory = DiskPath::new("member/wal").expect("a path");
    let log = Wal::open(disk, &directory, WalOptions::default()).expect("a whole log");
    let (mut wal, term) = (log.wal, log.hard_state.term + 1);
    let single = |change: &Change| {
        let kind = match change {
            AddVoter(_) => ConfChangeType::ConfChangeAddNode,
            AddLearner(_) => ConfChangeType::ConfChangeAddLearnerNode,
            Remove(_) => ConfChangeType::ConfChangeRemoveNode,
        };
        ConfChangeSingle { r#type: kind as i32, node_id: change.member().0 }
    };
    let change =
        ConfChangeV2 { changes: changes.iter().map(single).collect(), ..Default::default() };
    let (commit, data) = (wal.last_index(), Some(change.encode_to_vec().into()));
    let entry =
        Entry { r#type: EntryType::EntryConfChangeV2 as i32, term, index: commit + 1, data };
    wal.append(Some(HardState { term, vote: 0, commit }), [entry]);
    DiskOp::execute_all(&wal.take_ops(), disk).expect("a healthy disk");
}

/// The disk of a founder in a cluster of the given size, after these changes.
fn founded(founders: u64, changes: &[Change]) -> MemDisk {
    let mut disk = MemDisk::new();
    start(&mut disk, Some((1..=founders).map(NodeId).collect()));
    if !changes.is_empty() {
        append(&mut disk, changes);
    }
    disk
}

#[test]
fn the_member_is_left_alone_from_every_kind_of_configuration() {
    let [two, three, four] = [2, 3, 4].map(NodeId);
    for changes in [
        &[][..],
        &[AddLearner(four)],
        &[AddLearner(OWN)],
        &[Remove(OWN)],
        // These changes enter a joint configuration.
        &[AddVoter(four), Remove(two), AddLearner(three)],
        &[AddVoter(four), AddLearner(OWN)],
        &[AddVoter(four), Remove(OWN)],
    ] {
        let mut disk = founded(3, changes);
        apply_once(true, &mut disk).expect("the log is whole");
        disk.power_loss(|_| false);
        assert_eq!(members(&disk), Configuration::of_voters([OWN]), "{changes:?}");
    }
}

#[test]
fn an_attempt_that_is_cut_off_leaves_a_member_that_starts_and_can_be_forced() {
    // Removing this many members writes several sectors.
    let before = founded(40, &[]);
    let mut failures = 0;
    for (after, spared) in (0..4).flat_map(|after| (0..8).map(move |spared| (after, spared))) {
        let mut disk = before.clone();
        disk.arm(DiskFailure::Operation { after, spared });
        failures += u32::from(apply_once(true, &mut disk).is_err());
        disk.disarm();
        disk.power_loss(|_| true);
        assert!(members(&disk).is_voter(OWN));
        apply_once(true, &mut disk).expect("the log is whole");
        assert_eq!(members(&disk), Configuration::of_voters([OWN]), "{after}, {spared}");
    }
    assert!(failures >= 16, "{failures} failures");
}

#[test]
fn a_flag_that_stays_set_does_not_remove_members_that_were_added_since() {
    let mut disk = founded(3, &[]);
    apply_once(true, &mut disk).expect("the log is whole");
    append(&mut disk, &[AddVoter(NodeId(9))]);
    for is_set in [true, true, false] {
        apply_once(is_set, &mut disk).expect("the log is whole");
        assert_eq!(members(&disk), Configuration::of_voters([OWN, NodeId(9)]));
    }
    apply_once(true, &mut disk).expect("the log is whole");
    assert_eq!(members(&disk), Configuration::of_voters([OWN]));
}

#[test]
fn a_member_that_lacks_entries_is_refused() {
    let mut joined = MemDisk::new();
    start(&mut joined, None);

    let mut damaged = founded(3, &[]);
    let segment =
        DiskPath::new("member/wal/0000000000000000-0000000000000000.wal").expect("a path");
    let lost = damaged.durable_end(&segment) + 8;
    append(&mut damaged, &[AddLearner(NodeId(4))]);
    append(&mut damaged, &[Remove(NodeId(4))]);
    damaged.write(&segment, lost, &[0xff; 8]).expect("a healthy disk");
    let mut in_doubt = damaged.clone();
    assert!(start(&mut in_doubt, None).view().abstains);

    for mut disk in [joined, damaged, in_doubt] {
        for _ in 0..2 {
            assert!(matches!(apply_once(true, &mut disk), Err(ForceError::Incomplete)));
        }
    }
}

#[test]
fn a_repeated_flag_removes_only_members_that_have_no_quorum_without_this_one() {
    let [two, three] = [2, 3].map(NodeId);
    let refusal = |founders, changes: &[Change], has_acted| {
        removable_peers(&start(&mut founded(founders, changes), None), has_acted).err()
    };
    assert_eq!(refusal(1, &[], true), Some(Ignored::Alone));
    assert_eq!(refusal(3, &[], true), Some(Ignored::OthersHaveQuorum));
    // The others may have, or may lack, a change that is not committed.
    assert_eq!(refusal(3, &[Remove(three)], true), Some(Ignored::OthersHaveQuorum));
    assert_eq!(refusal(2, &[AddVoter(three)], true), Some(Ignored::OthersHaveQuorum));
    assert_eq!(refusal(2, &[AddLearner(three)], false), Some(Ignored::NeverActed));
    assert_eq!(refusal(2, &[AddLearner(three)], true), Some(Ignored::NoAddress(two)));
}

#[test]
fn a_flag_that_was_set_at_the_first_start_has_not_acted() {
    let mut empty = MemDisk::new();
    empty.create_dir(&Layout::default().member).expect("a healthy disk");
    empty.sync_dir(&DiskPath::root()).expect("a healthy disk");
    for (mut disk, has_acted) in [(empty, false), (founded(2, &[]), true)] {
        assert_eq!(apply_once(true, &mut disk).expect("a healthy disk"), Flag::Settled);
        disk.power_loss(|_| false);
        let repeated = apply_once(true, &mut disk).expect("a healthy disk");
        assert_eq!(repeated, Flag::Repeated { has_acted });
    }
}

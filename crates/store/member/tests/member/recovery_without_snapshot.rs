//! Members that have neither a usable snapshot nor the beginning of their log.

use quorate_mvcc::Revision;
use quorate_raft::{Change, LogIndex, MembershipChange, NodeId, Role, Transition};
use quorate_vfs::{CutOff, Disk, DiskOp, DiskPath, MemDisk, ReadDisk};
use quorate_wal::WalError;
use quorate_wal::inspect::{self, ItemKind};

use super::cluster_harness::{Group, config, get, put, value};
use super::snapshots::{led, often, write};
use quorate_member::{Member, RecoveryError, Request, Time, Timer};

fn files(disk: &MemDisk, dir: &str, suffix: &str) -> Vec<DiskPath> {
    let mut files = disk.list(&DiskPath::new(dir).expect("a path")).expect("a directory");
    files.retain(|file| file.name().ends_with(suffix));
    files
}

fn witness() -> DiskPath {
    DiskPath::new("member/wal/witness.tmp").expect("a path")
}

fn content(disk: &MemDisk, file: &DiskPath) -> Vec<u8> {
    let len = disk.len(file).expect("the file is there") as usize;
    disk.read(file, 0, len).expect("the file is there").to_vec()
}

/// Flips bits in a file.
fn damage(disk: &mut MemDisk, file: &DiskPath, at: usize) {
    let flipped = content(disk, file)[at] ^ 0x55;
    disk.write(file, at as u64, &[flipped]).expect("room");
    disk.sync(file).expect("the file is there");
}

fn damage_snapshots(disk: &mut MemDisk) -> Vec<DiskPath> {
    let snapshots = files(disk, "member/snap", ".snap");
    for file in &snapshots {
        damage(disk, file, content(disk, file).len() / 2);
    }
    snapshots
}

/// Three members, each with two snapshots and a log that goes on from there.
fn shortened() -> Group {
    let mut group = led(3);
    write(&mut group, 40);
    group.beat(0);
    assert!(group.members[2].view().snapshot.index > LogIndex(30));
    group
}

/// The files on a member's disk, by name.
fn image(disk: &MemDisk) -> Vec<(DiskPath, Vec<u8>)> {
    let dirs = ["member/wal", "member/snap", "member/store"];
    let files = dirs.iter().flat_map(|dir| files(disk, dir, ""));
    files.map(|file| (file.clone(), content(disk, &file))).collect()
}

/// The member abstains, is brought back by its leader, and then elects and is elected again.
fn assert_is_brought_back(group: &mut Group, index: usize) {
    assert!(group.members[index].view().abstains);
    group.beat(0);
    let (leader, member) = (&group.members[0], &group.members[index]);
    assert!(!member.view().abstains, "{:?}", member.view().log);
    assert_eq!(member.applied(), leader.applied());
    assert_eq!(member.store().digest(), leader.store().digest());
    let recovery = group.power_loss(index);
    assert_eq!((recovery.started_over, recovery.damaged_snapshots), (None, vec![]));
    group.messages.clear();
    group.campaign(index);
    group.settle();
    assert_eq!(group.members[index].view().role, Role::Leader);
    let read = group.ask(index, get("a"));
    group.settle();
    assert_eq!(value(group.answer(read)).as_deref(), Some(&b"1"[..]));
}

#[test]
fn a_member_without_a_snapshot_that_can_be_read_starts_over_and_is_brought_back() {
    let mut group = shortened();
    let (term, last_index) =
        (group.members[2].view().term, group.members[2].view().log.last_index());
    let vote = group.members[2].view().vote;
    assert_eq!(vote, Some(NodeId(1)));
    let snapshots = damage_snapshots(&mut group.disks[2]);
    let before = image(&group.disks[2]);
    let recovery = group.power_loss(2);
    let why = recovery.started_over.expect("there was nothing to start from");
    assert_eq!((why.snapshots.len(), why.stores.len()), (2, 0));
    assert!(why.to_string().contains(snapshots[0].as_str()), "{why}");
    // The old log and snapshots still exist, under other names.
    for (file, bytes) in before.into_iter().filter(|(file, _)| *file != witness()) {
        let aside = DiskPath::new(&format!("{file}.damaged")).expect("a path");
        let is_of_store = file.as_str().contains("/store/");
        assert_eq!(recovery.set_aside.contains(&aside), !is_of_store, "{file}");
        let now = if is_of_store { file } else { aside };
        assert_eq!(content(&group.disks[2], &now), bytes);
    }
    let view = group.members[2].view();
    assert_eq!((view.term, view.vote), (term, vote), "it has not forgotten its vote");
    assert_eq!((view.commit, view.log.last_index()), (LogIndex::ZERO, LogIndex::ZERO));
    assert_eq!(group.members[2].store().revision(), Revision::INITIAL);
    // The member still abstains after a restart.
    let recovery = group.power_loss(2);
    assert_eq!((recovery.started_over, recovery.set_aside), (None, vec![]));
    assert!(group.members[2].view().abstains && last_index > LogIndex::ZERO);
    // Nobody is elected with its help.
    group.messages.clear();
    group.campaign(2);
    group.settle();
    assert_eq!(group.members[2].view().role, Role::Follower);
    assert_eq!(group.members[2].view().term, term);
    assert_is_brought_back(&mut group, 2);
}

#[test]
fn a_member_starts_over_if_its_log_continues_no_snapshot() {
    let mut group = shortened();
    // All notes of snapshots are destroyed.
    let dir = DiskPath::new("member/wal").expect("a path");
    let (segments, _) = inspect::segments(&group.disks[2], &dir).expect("a log");
    let mut notes = Vec::new();
    for segment in &segments {
        let looked = inspect::segment(&group.disks[2], segment, None, |found| {
            if let ItemKind::Snapshot(_) = found.what {
                notes.push((segment.file.clone(), found.offset as usize));
            }
        });
        looked.expect("a segment");
    }
    assert!(notes.len() >= 2, "{notes:?}");
    for (file, at) in notes {
        damage(&mut group.disks[2], &file, at + 20);
    }
    write(&mut group, 1);
    let recovery = group.power_loss(2);
    assert!(recovery.started_over.is_some() && !recovery.log_damage.is_empty());
    assert_is_brought_back(&mut group, 2);
}

#[test]
fn a_member_starts_over_if_its_stores_are_lost() {
    let mut group = shortened();
    // The first segment's keys and the data from which they would be written anew.
    for suffix in [".keys", ".data"] {
        let file = files(&group.disks[2], "member/store", suffix)[0].clone();
        damage(&mut group.disks[2], &file, 20);
    }
    let recovery = group.power_loss(2);
    let why = recovery.started_over.expect("there was nothing to start from");
    assert_eq!((why.snapshots.len(), why.stores.len()), (0, 2));
    assert!(why.to_string().contains("damaged twice"), "{why}");
    assert_is_brought_back(&mut group, 2);
}

#[test]
fn a_single_member_without_a_readable_snapshot_does_not_start() {
    let mut group = led(1);
    write(&mut group, 40);
    let snapshots = damage_snapshots(&mut group.disks[0]);
    let before = image(&group.disks[0]);
    let config = group.next_life(0);
    let error =
        Member::start(config, &mut group.disks[0], Time(0)).expect_err("nobody has the rest");
    assert!(matches!(error, RecoveryError::NothingLeft(_)), "{error}");
    let message = error.to_string();
    for part in [snapshots[0].as_str(), snapshots[1].as_str(), "is damaged", "restore a backup"] {
        assert!(message.contains(part), "{message:?} lacks {part:?}");
    }
    assert_eq!(image(&group.disks[0]), before);
}

/// Removes all members but the first, or adds others.
fn change(group: &mut Group, changes: Vec<Change>) {
    let change = MembershipChange { changes, transition: Transition::Auto };
    let token = group.ask(0, Request::ChangeMembers(change));
    group.settle();
    group.answer(token).expect("committed");
    group.beat(0);
}

#[test]
fn the_newest_snapshot_and_not_the_founders_says_whether_a_member_is_alone() {
    let mut group = led(3);
    change(&mut group, vec![Change::Remove(NodeId(2)), Change::Remove(NodeId(3))]);
    write(&mut group, 40);
    damage_snapshots(&mut group.disks[0]);
    let config = group.next_life(0);
    let error = Member::start(config, &mut group.disks[0], Time(0)).expect_err("it is alone");
    assert!(matches!(error, RecoveryError::NothingLeft(_)), "{error}");

    let mut group = led(1);
    group.join();
    group.join();
    change(&mut group, vec![Change::AddVoter(NodeId(2)), Change::AddVoter(NodeId(3))]);
    write(&mut group, 40);
    group.beat(0);
    damage_snapshots(&mut group.disks[0]);
    // It still says that it founded the group alone, here and the next time.
    for life in 0..2 {
        group.batches[0].clear();
        let mut founder = config_of_founder(life);
        often(&mut founder);
        let disk = &mut group.disks[0];
        let (member, recovery) = Member::start(founder, disk, group.now).expect("others are there");
        assert_eq!(recovery.started_over.is_some(), life == 0);
        assert!(member.view().abstains);
    }
}

#[test]
fn a_member_that_starts_over_remembers_who_joined_after_its_last_snapshot() {
    let mut group = led(1);
    write(&mut group, 40);
    write_until_snapshot(&mut group);
    group.join();
    change(&mut group, vec![Change::AddLearner(NodeId(2))]);
    assert_eq!(group.members[0].view().snapshot.configuration.members(), [NodeId(1)]);
    damage_snapshots(&mut group.disks[0]);
    for life in 0..3 {
        let started = Member::start(config_of_founder(life), &mut group.disks[0], group.now);
        let (member, recovery) = started.expect("another member is there");
        assert_eq!(recovery.started_over.is_some(), life == 0);
        assert!(member.view().abstains);
    }
}

/// Two members in a joint configuration whose new part is the first member alone.
fn shrinking(is_in_snapshot: bool) -> Group {
    let mut group = led(2);
    write(&mut group, 40);
    write_until_snapshot(&mut group);
    let changes = vec![Change::Remove(NodeId(2))];
    let change = MembershipChange { changes, transition: Transition::JointExplicit };
    group.write([Request::ChangeMembers(change)]);
    if is_in_snapshot {
        write_until_snapshot(&mut group);
    }
    assert_eq!(group.members[0].view().snapshot.configuration.is_joint(), is_in_snapshot);
    group
}

fn write_until_snapshot(group: &mut Group) {
    let before = group.members[0].view().snapshot.index;
    while group.members[0].view().snapshot.index == before {
        write(group, 1);
    }
}

#[test]
fn an_outgoing_voter_is_a_peer_while_the_configuration_is_joint() {
    for is_in_snapshot in [false, true] {
        let mut group = shrinking(is_in_snapshot);
        damage_snapshots(&mut group.disks[0]);
        assert!(group.power_loss(0).started_over.is_some());
        assert_eq!(group.power_loss(0).started_over, None);
    }
}

#[test]
fn an_outgoing_voter_is_no_peer_after_the_joint_configuration() {
    for is_in_snapshot in [false, true] {
        let mut group = shrinking(is_in_snapshot);
        change(&mut group, Vec::new());
        damage_snapshots(&mut group.disks[0]);
        let refusal = Member::start(group.next_life(0), &mut group.disks[0], group.now).err();
        assert!(matches!(refusal, Some(RecoveryError::NothingLeft(_))), "{refusal:?}");
    }
}

#[test]
fn a_peer_counts_at_a_start_until_its_removal_is_committed() {
    let mut group = shrinking(true);
    group.ask(0, Request::ChangeMembers(MembershipChange::leave()));
    // The power fails as soon as the entry is on the disk.
    let (_, operations) = group.batches[0].pop_front().expect("the entry is written");
    DiskOp::execute_all(&operations, &mut group.disks[0]).expect("the disk works");
    damage_snapshots(&mut group.disks[0]);
    assert!(group.power_loss(0).started_over.is_some());
    assert_eq!(group.power_loss(0).started_over, None);
}

#[test]
fn a_member_corrects_a_flipped_bit_in_the_entry_that_left_it_alone() {
    for is_in_snapshot in [false, true] {
        let mut group = shrinking(is_in_snapshot);
        let log = files(&group.disks[0], "member/wal", ".wal").pop().expect("a segment");
        let entry = group.disks[0].data_end(&log).expect("a segment");
        change(&mut group, Vec::new());
        assert!(group.disks[0].flip_bit(&log, (entry + 24) * 8));
        assert_eq!(group.power_loss(0).flipped_bits.len(), 1);
        assert!(!group.members[0].view().abstains);
    }
}

fn config_of_founder(life: u64) -> quorate_member::Config {
    config(0, 1, 7 + life)
}

#[test]
fn a_member_whose_vote_may_be_lost_does_not_start() {
    let mut group = shortened();
    damage_snapshots(&mut group.disks[2]);
    let last = files(&group.disks[2], "member/wal", ".wal").pop().expect("a segment");
    let end = group.disks[2].data_end(&last).expect("a segment") as usize;
    // The seal of the last batch.
    damage(&mut group.disks[2], &last, end - 40);
    group.disks[2].remove(&witness()).expect("the other copy of the vote");
    let before = image(&group.disks[2]);
    let config = group.next_life(2);
    let error =
        Member::start(config, &mut group.disks[2], Time(0)).expect_err("it could vote twice");
    assert!(matches!(error, RecoveryError::Wal(WalError::Corrupt { .. })), "{error}");
    assert!(error.to_string().contains("nothing says what was lost"), "{error}");
    assert_eq!(image(&group.disks[2]), before);
}

#[test]
fn a_member_that_has_lost_the_end_of_its_log_keeps_its_vote_and_recovers_without_an_election() {
    let mut group = shortened();
    let ballot = |member: &Member| (member.view().term, member.view().vote);
    let before = ballot(&group.members[2]);
    let last = files(&group.disks[2], "member/wal", ".wal").pop().expect("a segment");
    group.disks[2]
        .set_len(&last, 0)
        .and_then(|()| group.disks[2].sync(&last))
        .expect("it is there");
    group.power_loss(2);
    assert_eq!(ballot(&group.members[2]), before);
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
    assert!(group.members[2].view().abstains, "the leader's messages may be older than the loss");
    group.fire(2, Timer::Upkeep);
    group.settle();
    assert!(!group.members[2].view().abstains);
    assert_eq!(ballot(&group.members[2]), before);
    // The log's next seal says that the doubt is over.
    write(&mut group, 1);
    group.beat(0);
    group.power_loss(2);
    assert!(!group.members[2].view().abstains);
}

#[test]
fn a_loss_of_power_at_any_step_of_starting_over_is_made_up_for_by_the_next_start() {
    let mut group = shortened();
    damage_snapshots(&mut group.disks[2]);
    let old = group.disks[2].clone();
    let mut resumed = 0;
    for keeps in [false, true] {
        for changes_left in 0.. {
            let mut cut = CutOff { disk: old.clone(), changes_left };
            let config = group.next_life(2);
            let begun = Member::start(config, &mut cut, group.now);
            let done = begun.is_ok();
            group.disks[2] = cut.disk;
            group.disks[2].power_loss(|_| keeps);
            let again = group.power_loss(2).started_over.is_some();
            resumed += u32::from(!done && !again);
            assert!(!(done && again), "what was reported done is done");
            let view = group.members[2].view();
            assert_eq!((view.log.last_index(), view.abstains), (LogIndex::ZERO, true));
            assert_eq!(view.vote, Some(NodeId(1)));
            if done {
                break;
            }
        }
    }
    assert!(resumed > 4, "{resumed}");
    assert_is_brought_back(&mut group, 2);
}

#[test]
fn a_failing_disk_does_not_make_a_start_skip_a_snapshot() {
    let mut group = shortened();
    let old = group.disks[2].clone();
    let newest = group.members[2].view().snapshot.index;
    for changes_left in 0.. {
        let mut cut = CutOff { disk: old.clone(), changes_left };
        let config = group.next_life(2);
        match Member::start(config, &mut cut, group.now) {
            Ok((_, recovery)) => {
                assert_eq!(recovery.snapshot, Some(newest), "after {changes_left} changes");
                assert_eq!(recovery.set_aside, []);
                break;
            }
            Err(error) => assert!(error.to_string().contains("a bad day"), "{error}"),
        }
    }
}

#[test]
fn a_snapshot_that_was_passed_over_is_never_chosen_again() {
    let mut group = shortened();
    let newest = files(&group.disks[2], "member/snap", ".snap").pop().expect("a snapshot");
    damage(&mut group.disks[2], &newest, 30);
    let recovery = group.power_loss(2);
    assert_eq!((recovery.damaged_snapshots.len(), recovery.started_over), (1, None));
    let aside = DiskPath::new(&format!("{newest}.damaged")).expect("a path");
    assert_eq!(recovery.set_aside, std::slice::from_ref(&aside));
    assert!(!files(&group.disks[2], "member/snap", ".snap").contains(&newest));
    assert!(files(&group.disks[2], "member/snap", ".damaged").contains(&aside));
    // The next snapshot releases the entries that this one needs, so recovery must not find it
    // again.
    write(&mut group, 10);
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
    assert_eq!(group.power_loss(2).damaged_snapshots, []);
}

#[test]
fn an_entry_of_a_later_leader_ends_doubt_beyond_its_log() {
    let mut group = Group::led(3);
    write(&mut group, 3);
    // The leader appends entries that no follower receives.
    for _ in 0..6 {
        group.ask(0, put("a", "2"));
    }
    while !group.batches[0].is_empty() {
        group.sync(0);
    }
    group.messages.clear();
    let last_index = group.members[0].view().log.last_index();
    let log = files(&group.disks[0], "member/wal", ".wal").pop().expect("a segment");
    let end = group.disks[0].data_end(&log).expect("a segment") as usize;
    damage(&mut group.disks[0], &log, end / 2);
    group.power_loss(0);
    assert!(group.members[0].view().abstains);
    group.messages.clear();
    group.campaign(1);
    group.settle();
    assert_eq!(group.members[1].view().role, Role::Leader);
    group.beat(1);
    assert!(group.members[1].view().log.last_index() < last_index);
    assert_eq!(group.members[0].applied(), group.members[1].applied());
    assert!(!group.members[0].view().abstains);
    group.power_loss(0);
    assert!(!group.members[0].view().abstains, "its log knows that it has caught up");
}

#[test]
fn a_member_in_doubt_does_not_count_a_term_in_which_it_has_only_voted() {
    let mut group = Group::led(3);
    write(&mut group, 9);
    let term = group.members[2].view().term;
    group.campaign(1);
    while group.members[2].view().durable.term == term {
        assert!(group.sync_or_deliver());
    }
    let log = files(&group.disks[2], "member/wal", ".wal").pop().expect("a segment");
    let end = group.disks[2].data_end(&log).expect("a segment");
    assert!(group.disks[2].flip_bit(&log, end / 2 * 8));
    group.power_loss(2);
    assert!(group.members[2].view().term > term);
    assert_eq!(group.members[2].doubt().map(|(term, _)| term), Some(term));
}

#[test]
fn a_single_member_takes_a_snapshot_at_its_start_only_if_it_has_no_other_to_fall_back_on() {
    for has_older in [true, false] {
        let mut group = led(1);
        write(&mut group, 60);
        write_until_snapshot(&mut group);
        if !has_older {
            let older = files(&group.disks[0], "member/snap", ".snap").remove(0);
            damage(&mut group.disks[0], &older, 30);
        }
        let newest = group.power_loss(0).snapshot;
        group.settle();
        assert_eq!(Some(group.members[0].view().snapshot.index) == newest, has_older);
    }
}

#[test]
fn a_member_that_has_started_over_needs_no_snapshot_but_its_leaders() {
    let mut group = shortened();
    damage_snapshots(&mut group.disks[2]);
    group.power_loss(2);
    group.beat(0);
    group.fire(2, Timer::Upkeep);
    group.beat(0);
    assert_eq!(files(&group.disks[2], "member/snap", ".snap").len(), 1);
}

/// Members whose logs have several segments, and whose stores' files are ahead of their snapshot.
fn with_long_logs(size: usize) -> Group {
    let mut group = Group::with(size, |config| {
        config.wal.segment_bytes = 1 << 10;
        config.store.flush_bytes = 1;
        config.snapshot_every = 20;
    });
    group.campaign(0);
    group.settle();
    write(&mut group, 30);
    group
}

#[test]
fn a_single_member_that_lacks_a_file_of_its_log_asks_for_it_and_keeps_its_store() {
    let mut group = with_long_logs(1);
    let log = files(&group.disks[0], "member/wal", ".wal");
    damage(&mut group.disks[0], &log[0], 500);
    group.disks[0].remove(log.last().expect("a segment")).expect("it is there");
    let before = image(&group.disks[0]);
    let error = Member::start(group.next_life(0), &mut group.disks[0], Time(0)).expect_err("alone");
    assert!(error.to_string().contains("put the file back"), "{error}");
    assert_eq!(image(&group.disks[0]), before);
}

#[test]
fn the_first_header_names_the_owner_even_if_the_end_of_the_log_is_another_members() {
    let mut group = with_long_logs(2);
    let [own, foreign] = [0, 1].map(|index| files(&group.disks[index], "member/wal", ""));
    for (to, from) in own.iter().rev().zip(foreign.iter().rev()).take(2) {
        let bytes = content(&group.disks[1], from);
        group.disks[0].write(to, 0, &bytes).expect("room");
    }
    assert_eq!(Member::owner_of(&group.disks[0]), Some((7, NodeId(1))));
}

#[test]
fn reads_that_fail_for_a_while_cost_no_snapshot() {
    let mut group = shortened();
    let files = Vec::from_iter(group.disks[2].files().cloned());
    // Six failures make a snapshot look damaged.
    for failures in 1..=6 {
        let mut disk = group.disks[2].clone();
        let dir = |name| quorate_vfs::DiskPath::new(name).expect("a valid name");
        for _ in 0..failures {
            disk.arm(quorate_vfs::DiskFailure::Read { dir: dir("member/snap") });
        }
        let started = Member::start(group.next_life(2), &mut disk, group.now);
        assert!(started.is_ok_and(|(_, recovery)| recovery.set_aside.is_empty()), "{failures}");
        assert!(files.iter().all(|file| disk.len(file).is_ok()));
    }
}

#[test]
fn a_read_of_another_place_costs_no_snapshot() {
    let mut group = shortened();
    for place in 1..20 {
        let mut disk = group.disks[2].clone();
        let dir = quorate_vfs::DiskPath::new("member/snap").expect("a valid name");
        disk.arm(quorate_vfs::DiskFailure::MisdirectedRead { dir, place: place * 7 });
        let started = Member::start(group.next_life(2), &mut disk, group.now);
        assert!(started.is_ok_and(|(_, recovery)| recovery.set_aside.is_empty()), "{place}");
        assert_eq!(disk.take_struck().misdirected_reads, 1);
    }
}

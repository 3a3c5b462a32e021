//! A member whose damaged disk has lost entries breaks no promise, as long as the member says so
//! and is in doubt. Without damage, or if the member does not say so, the loss is a
//! broken promise.

use quorate_engine::FileKind;
use quorate_member::HaltReason;
use quorate_mvcc::OpenError;
use quorate_oracle::disk_layout::directory;
use quorate_proto::raftpb::Entry;
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath, MemDisk};
use quorate_wal::{Wal, WalOptions};

use super::*;
use crate::invariants::disk::{
    acknowledged_is_durable, halts_only_on_disk_fault, rot_repaired, starts_after_faults,
};
use crate::invariants::membership::no_disjoint_quorums;
use crate::invariants::monotonic_term_and_vote;
use crate::invariants::raft::monotonic_match_index::{self, MonotonicMatch};
use crate::invariants::raft::{committed_is_durable, quorum_has_committed};
use crate::invariants::shadow_logs::ballot;

/// The state that an abstaining member finds, with doubts up to an entry.
fn abstaining(terms: &[u64], doubtful: u64) -> Recovered {
    Recovered { abstains: true, doubtful: LogIndex(doubtful), ..recovered(log(terms)) }
}

/// n1 of three has lost all but its first entry to damage, and has come up.
fn damaged(shadow: &mut ShadowCluster) {
    shadow.damage(1, FileKind::Log);
    shadow.crash(1);
    shadow.boot(1, abstaining(&[1], 3), true);
}

#[test]
fn a_damaged_member_may_restart_without_entries_that_it_counts_as_doubtful() {
    let mut shadow = shadow(&[&[1, 1, 1], &[], &[]]);
    let restarts =
        |shadow: &ShadowCluster, found| acknowledged_is_durable::check_recovery(shadow, 0, &found);
    let name = acknowledged_is_durable::NAME;
    let undamaged = restarts(&shadow, abstaining(&[1, 1], 3));
    assert_reports(undamaged, name, "n0 abstains from elections, though nothing has damaged");
    let whole = restarts(&shadow, abstaining(&[1, 1, 1], 3));
    assert_reports(whole, name, "n0 abstains from elections, though nothing has damaged");
    shadow.damage(0, FileKind::Log);
    assert_eq!(restarts(&shadow, abstaining(&[1, 1], 3)), Ok(()));
    assert_eq!(restarts(&shadow, abstaining(&[1, 1], 7)), Ok(()), "it may be too careful");
    let careless = restarts(&shadow, abstaining(&[1, 1], 2));
    assert_reports(careless, name, "those up to 2 to be in doubt, but it had 3");
    let silent = restarts(&shadow, recovered(log(&[1, 1])));
    assert_reports(silent, name, "with 2 entries, but 3 others");
    assert_eq!(restarts(&shadow, recovered(log(&[1, 1, 1]))), Ok(()), "the damage was harmless");
}

#[test]
fn rot_excuses_only_the_loss_of_later_entries_and_no_refusal() {
    let mut shadow = shadow(&[&[1, 1, 1], &[], &[]]);
    let mut disk = MemDisk::new();
    let dir = directory(FileKind::Log);
    disk.create_dir(&dir.parent_dir().unwrap()).unwrap();
    let mut wal = Wal::create(&mut disk, dir, "n0".into(), WalOptions::default()).unwrap();
    for index in 1..=3 {
        let state = quorate_proto::raftpb::HardState { term: 1, vote: 0, commit: index };
        wal.append(Some(state), [Entry { term: 1, index, ..Entry::default() }]);
        DiskOp::execute_all(&wal.take_ops(), &mut disk).unwrap();
    }
    let file = disk.files().next().unwrap().clone();
    disk.flip_bit(&file, 8 * (wal.end().offset - 100));
    shadow.damage(0, FileKind::Log);
    shadow.locate_damage(0, &disk);
    let restarts = |found| acknowledged_is_durable::check_recovery(&shadow, 0, &found);
    assert_eq!(restarts(abstaining(&[1, 1], 3)), Ok(()));
    assert_reports(restarts(abstaining(&[1], 3)), acknowledged_is_durable::NAME, "has spared 2");
    assert!(starts_after_faults::check(&shadow, 0, "it is corrupt", &disk).is_err());
    // The witness has the id too, so not even a damaged header excuses one.
    disk.flip_bit(&file, 0);
    assert!(starts_after_faults::check(&shadow, 0, "it is corrupt", &disk).is_err());
}

#[test]
fn a_damaged_member_keeps_its_term_and_its_vote() {
    let mut shadow = shadow(&[&[2], &[2], &[2]]);
    shadow.members[0].durable_hard.vote = Some(raft_id(1));
    shadow.damage(0, FileKind::Log);
    let restarts = |term, vote| {
        let found = ballot(HardState { term: Term(term), vote, commit: LogIndex::ZERO });
        let durable = ballot(shadow.members[0].durable_hard);
        monotonic_term_and_vote::check_recovery(NodeId(0), durable, found)
    };
    assert_reports(restarts(2, None), monotonic_term_and_vote::NAME, "without its vote in term 2");
    assert_reports(restarts(1, None), monotonic_term_and_vote::NAME, "restarts in term 1");
    assert_eq!(restarts(2, Some(raft_id(1))), Ok(()));
}

#[test]
fn doubtful_entries_count_as_durable_until_the_member_votes_again() {
    let mut shadow = shadow(&[&[1, 1, 1], &[1, 1, 1], &[1]]);
    let commits =
        |shadow: &ShadowCluster| committed_is_durable::check(&committing(shadow, 0, 3), shadow);
    damaged(&mut shadow);
    assert_eq!(commits(&shadow), Ok(()));
    shadow.crash(1);
    assert_eq!(commits(&shadow), Ok(()), "it will be in doubt again when it comes up");
    shadow.boot(1, abstaining(&[1], 3), true);
    shadow.members[1].state.abstains = false;
    assert_eq!(commits(&shadow), Ok(()), "its disk still says that it is in doubt");
    // n1 had another entry there.
    shadow.members[1].lost = vec![forged(&[1, 1, 1], 7)];
    assert_reports(commits(&shadow), committed_is_durable::NAME, "on the disks of [n0], no quorum");
    shadow.members[1].lost.clear();
    assert_reports(commits(&shadow), committed_is_durable::NAME, "on the disks of [n0], no quorum");
}

#[test]
fn entries_lost_to_a_first_damage_stay_doubtful_after_a_second() {
    let mut shadow = shadow(&[&[1, 1, 1], &[1, 1, 1], &[1]]);
    damaged(&mut shadow);
    (shadow.members[1].log, shadow.members[1].durable) = (log(&[1, 2]), log(&[1, 2]));
    shadow.damage(1, FileKind::Log);
    shadow.crash(1);
    shadow.boot(1, abstaining(&[], 3), true);
    let holds = |terms: &[u64]| {
        let log = log(terms);
        shadow.members[1].vouches_for(LogIndex(log.len() as u64), log.last().copied())
    };
    assert!(holds(&[1, 1, 1]) && holds(&[1, 2]));
    assert!(!holds(&[1, 2, 2]));
}

#[test]
fn quorum_log_ignores_a_quorum_with_a_member_that_abstains() {
    let mut shadow = shadow(&[&[1, 1, 1], &[1, 1, 1], &[1]]);
    shadow.committed = log(&[1, 1, 1]);
    shadow.members[0].state.commit = LogIndex(3);
    damaged(&mut shadow);
    assert_eq!(quorum_has_committed::check_all(&shadow), Ok(()), "n1 elects nobody");
    shadow.members[1].state.abstains = false;
    let lacking = quorum_has_committed::check_all(&shadow);
    assert_reports(
        lacking,
        quorum_has_committed::NAME,
        "[n1 n2] are a quorum of n0 n1 n2 and lack entry 3",
    );
}

#[test]
fn no_disjoint_quorums_does_not_count_a_voter_that_abstains() {
    let mut shadow = shadow(&[&[1, 1], &[1, 1], &[1, 1], &[1, 1]]);
    change_group(&mut shadow, 0, 2, &voters(&[0, 1, 2]));
    change_group(&mut shadow, 3, 2, &voters(&[2, 3]));
    let check = no_disjoint_quorums::check;
    check(&shadow).expect_err("n3 and n2, and n0 and n1");
    shadow.members[2].state.abstains = true;
    assert_eq!(check(&shadow), Ok(()), "n2 does not vote for n3");
}

#[test]
fn monotonic_match_lets_a_match_go_back_only_for_entries_that_the_follower_has_lost() {
    let mut shadow = shadow(&[&[1, 1, 1], &[1, 1, 1], &[1]]);
    let leads = |shadow: &ShadowCluster, invariant: &mut MonotonicMatch, matched: u64| {
        invariant.check(&replicating(shadow, 1, &[(1, matched, 4)]), shadow)
    };
    let mut invariant = MonotonicMatch::new(3);
    assert_eq!(leads(&shadow, &mut invariant, 3), Ok(()));
    damaged(&mut shadow);
    assert_eq!(leads(&shadow, &mut invariant, 1), Ok(()), "it was told");
    assert_eq!(leads(&shadow, &mut invariant, 3), Ok(()), "an answer from before came late");
    shadow.members[1].doubtful = LogIndex(2);
    let back = leads(&shadow, &mut invariant, 1);
    assert_reports(back, monotonic_match_index::NAME, "n1 at match 1 after 3");
    shadow.members[1].lost.clear();
    let counts = leads(&shadow, &mut MonotonicMatch::new(3), 3);
    assert_reports(counts, monotonic_match_index::NAME, "up to 3, which is not on its disk");
}

#[test]
fn no_damage_lets_a_member_with_peers_refuse_to_start() {
    let mut shadow = shadow(&[&[1], &[1], &[1]]);
    let check = |shadow: &ShadowCluster| {
        starts_after_faults::check(shadow, 0, "the log is corrupt", &MemDisk::new())
    };
    let assert_may_not = |shadow: &ShadowCluster, why: &str| {
        let message = format!("n0 does not start, though {why}\n  the log is corrupt");
        assert_reports(check(shadow), starts_after_faults::NAME, &message);
    };
    let damaged = "another member can repair its damaged disk";
    assert_may_not(&shadow, "nothing has damaged its disk");
    for files in
        [FileKind::Store, FileKind::Snapshot, FileKind::LogEnd, FileKind::Log, FileKind::LogSeal]
    {
        shadow.damage(0, files);
        assert_may_not(&shadow, damaged);
    }
    shadow.boot(0, recovered(log(&[1])), true);
    assert_may_not(&shadow, damaged);
    shadow.damage(0, FileKind::Log);
    shadow.replace(0);
    assert_may_not(&shadow, "nothing has damaged its disk");
}

#[test]
fn a_damaged_member_may_refuse_once_its_last_peer_is_removed() {
    let mut shadow = shadow(&[&[], &[]]);
    let check = |shadow: &_| starts_after_faults::check(shadow, 0, "it is alone", &MemDisk::new());
    change_group(&mut shadow, 0, 1, &voters(&[0, 1]));
    shadow.damage(0, FileKind::Store);
    assert_reports(check(&shadow), starts_after_faults::NAME, "can repair its damaged disk");
    change_group(&mut shadow, 0, 1, &voters(&[0]));
    assert_eq!(check(&shadow), Ok(()));
    shadow.members[0].damage = None;
    assert_reports(check(&shadow), starts_after_faults::NAME, "it had repaired the damage");
}

#[test]
fn a_member_that_was_alone_may_refuse_only_if_it_has_lost_the_entry_that_adds_another() {
    let mut shadow = shadow(&[&[], &[]]);
    change_group(&mut shadow, 0, 1, &voters(&[0]));
    change_group(&mut shadow, 0, 1, &voters(&[0, 1]));
    shadow.damage(0, FileKind::LogEnd);
    let with_intact = |entries: u64| {
        let mut disk = MemDisk::new();
        let log = directory(FileKind::Log);
        disk.create_dir(&log.parent_dir().expect("it has one")).expect("the disk is sound");
        let created = Wal::create(&mut disk, log, "n0".into(), WalOptions::default());
        let mut wal = created.expect("the disk is sound");
        wal.append(None, (1..=entries).map(|index| Entry { term: 1, index, ..Entry::default() }));
        DiskOp::execute_all(&wal.take_ops(), &mut disk).expect("the disk is sound");
        starts_after_faults::check(&shadow, 0, "it is alone", &disk)
    };
    assert_eq!(with_intact(1), Ok(()));
    assert_reports(
        with_intact(2),
        starts_after_faults::NAME,
        "its log names a member that can repair it",
    );
}

#[test]
fn stops_for_its_disk_reports_a_member_that_stops_after_a_wrong_request_to_its_disk() {
    let mut shadow = shadow(&[&[1], &[1], &[1]]);
    let path = || DiskPath::new("member/store/in.data").expect("a name");
    let check =
        |shadow: &ShadowCluster, error| halts_only_on_disk_fault::check_reason(shadow, 0, &error);
    let gone = || HaltReason::Disk(DiskError::NotFound { path: path() });
    let message =
        "n0 stops, because it has asked its disk for something invalid\n  member/store/in.data: no";
    assert_reports(check(&shadow, gone()), halts_only_on_disk_fault::NAME, message);
    assert_eq!(check(&shadow, HaltReason::Disk(DiskError::NoSpace { path: path() })), Ok(()));
    let damaged = || HaltReason::Snapshot(OpenError::Disk(DiskError::NotFound { path: path() }));
    assert_reports(check(&shadow, damaged()), halts_only_on_disk_fault::NAME, "cannot be opened");
    shadow.damage(0, FileKind::Log);
    assert_reports(check(&shadow, damaged()), halts_only_on_disk_fault::NAME, "cannot be opened");
    shadow.damage(0, FileKind::Store);
    assert_reports(check(&shadow, damaged()), halts_only_on_disk_fault::NAME, "cannot be opened");
    let keys = quorate_mvcc::Damage::of_keys(Default::default(), quorate_mvcc::Defect::Body);
    assert_eq!(check(&shadow, HaltReason::Unrepairable(keys)), Ok(()));
    assert_reports(check(&shadow, gone()), halts_only_on_disk_fault::NAME, message);
}

#[test]
fn a_disk_may_be_damaged_only_if_the_other_members_can_repair_it() {
    let mut three = shadow(&[&[1, 1], &[1, 1], &[1, 1]]);
    assert!(!three.may_damage(0), "nothing is committed yet");
    three.committed = log(&[1]);
    assert!(three.may_damage(0));
    three.damage(0, FileKind::Log);
    assert!(!three.may_damage(1), "n0 has not got over its damage");
    assert!(three.may_damage(0), "but it may be hit again");
    three.crash(0);
    three.boot(0, recovered(log(&[1, 1])), true);
    let damage = three.members[0].damage.expect("it has not caught up");
    assert!(!damage.in_log);
    assert!(!three.may_damage(1), "it has only just started");
    three.members[0].damage = None;
    assert!(three.may_damage(1));
    // A later leader may take back a change that is not committed, or keep it.
    change_group(&mut three, 0, 2, &voters(&[0, 1]));
    assert!(three.may_damage(2));
    assert!(!three.may_damage(1), "n0 alone is no majority of n0 and n1");
    let mut one = shadow(&[&[1]]);
    one.committed = log(&[1]);
    assert!(!one.may_damage(0), "nobody has what it would lose");
}

#[test]
fn a_minority_may_be_damaged_at_once_and_at_rest_all_but_one() {
    let mut five = shadow(&[&[1u64, 1][..]; 5]);
    five.committed = log(&[1, 1]);
    five.damage(0, FileKind::Log);
    assert!(five.may_damage(1));
    five.damage(1, FileKind::Log);
    assert!(!five.may_damage(2), "n3 and n4 are no quorum");
    assert!(!five.may_damage_at_rest(2, FileKind::Log, &[]), "the logs may still grow");
    (0..5).for_each(|member| five.crash(member));
    assert!(five.may_damage_at_rest(2, FileKind::Log, &[]));
    assert!(!five.may_damage_at_rest(2, FileKind::LogSeal, &[]), "it would not know its loss");
    let others = [3, 4].map(quorate_engine::NodeId);
    assert!(!five.may_damage_at_rest(2, FileKind::Log, &others), "no intact log would be up");
    five.members[0].durable = log(&[1, 1, 1]);
    assert!(!five.may_damage_at_rest(2, FileKind::Log, &[]), "n0 may have committed entry 3");
}

#[test]
fn a_member_that_takes_a_sound_snapshot_for_damaged_is_reported() {
    let mut shadow = shadow(&[&[1], &[1], &[1]]);
    let file = DiskPath::new("member/snap/1").unwrap();
    let finds = |shadow: &ShadowCluster| {
        starts_after_faults::check_snapshots(shadow, 0, std::slice::from_ref(&file))
    };
    shadow.damage(0, FileKind::Store);
    assert_eq!(starts_after_faults::check_snapshots(&shadow, 0, &[]), Ok(()));
    assert_reports(finds(&shadow), starts_after_faults::NAME, "nothing has damaged its snapshots");
    shadow.damage(0, FileKind::Snapshot);
    assert_eq!(finds(&shadow), Ok(()));
}

#[test]
fn a_disk_is_damaged_until_its_rotten_bytes_are_durably_gone() {
    let mut disk = MemDisk::new();
    let log = directory(FileKind::Log);
    let member = log.parent_dir().expect("it is below the member's");
    let file = log.join("1.log");
    for (dir, parent) in [(&member, DiskPath::root()), (log, member.clone())] {
        disk.create_dir(dir).expect("there is none");
        disk.sync_dir(&parent).expect("the disk is sound");
    }
    disk.create(&file).expect("there is none");
    disk.write(&file, 0, &[7; 100]).expect("the disk is sound");
    disk.sync(&file).expect("the disk is sound");
    disk.sync_dir(log).expect("the disk is sound");
    let mut shadow = shadow(&[&[1]]);
    assert_eq!(rot_repaired::check_start(0, &disk), Ok(()));
    assert!(disk.flip_bit(&file, 81));
    assert_reports(rot_repaired::check_start(0, &disk), rot_repaired::NAME, "byte 10 of");
    shadow.damage(0, FileKind::Log);
    let mut is_damaged = |disk: &MemDisk| {
        shadow.note_repairs(0, disk);
        shadow.members[0].damage.is_some()
    };
    assert!(is_damaged(&disk));
    disk.remove(&file).expect("the disk is sound");
    assert!(is_damaged(&disk), "a loss of power may bring the file back");
    disk.sync_dir(log).expect("the disk is sound");
    assert!(!is_damaged(&disk));
}

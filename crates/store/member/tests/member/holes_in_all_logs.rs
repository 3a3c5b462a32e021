//! Members whose logs are all damaged piece one together, if each entry is intact somewhere.

use bytes::Bytes;
use quorate_member::{Config, Member, RecoveryError, Request, Timer};
use quorate_mvcc::PutRequest;
use quorate_raft::{Change, MembershipChange, NodeId, Role};
use quorate_vfs::{Disk, MemDisk, ReadDisk};

use super::cluster_harness::{Group, SECOND, config, get, value};

const KEYS: [&str; 9] = ["k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7", "k8"];

fn value_of(number: usize) -> Bytes {
    format!("<value {number}>").repeat(4).into()
}

fn put(number: usize) -> Request {
    let (key, value) = (KEYS[number].into(), value_of(number));
    Request::Put(PutRequest { key, value, ..PutRequest::default() })
}

fn small_messages(config: &mut Config) {
    config.raft.max_bytes_per_message = 200;
    config.wal.segment_bytes = 1 << 10;
}

/// All members have a put of each key, in three terms.
fn written(size: usize) -> Group {
    let mut group = Group::with(size, small_messages);
    for first in [0, 3, 6] {
        group.power_loss(0);
        group.campaign(0);
        group.settle();
        group.write((first..first + 3).map(put));
    }
    group
}

/// Damages the put of each of these keys in a member's log, and restarts the member.
fn damage(group: &mut Group, member: usize, keys: &[usize]) {
    let disk = &mut group.disks[member];
    disk.power_loss(|_| false);
    keys.iter().for_each(|key| rot(disk, &value_of(*key)));
    group.power_loss(member);
}

fn rot(disk: &mut MemDisk, value: &[u8]) {
    let segments = disk.files().filter(|file| file.name().ends_with(".wal"));
    let places = segments.filter_map(|file| {
        let bytes = disk.read(file, 0, disk.durable_end(file) as usize).expect("it is there");
        Some((file.clone(), bytes.windows(value.len()).rposition(|it| it == value)? as u64))
    });
    let (file, at) = places.last().expect("the log has the value");
    disk.write(&file, at, b"rot").and_then(|()| disk.sync(&file)).expect("a healthy disk");
}

/// Lets each member that is not `away` time out and stand in turn, until one leads.
fn elect(group: &mut Group, away: &[NodeId]) -> Option<usize> {
    let size = group.members.len();
    let present = Vec::from_iter((0..size).filter(|it| !away.contains(&NodeId(*it as u64 + 1))));
    for member in present.iter().cycle().take(5 * size) {
        group.now.0 += SECOND;
        for timer in [Timer::Election, Timer::Jitter] {
            group.fire(*member, timer);
            group.settle_without(away);
        }
        if group.members[*member].view().role == Role::Leader {
            return Some(*member);
        }
    }
    None
}

#[track_caller]
fn assert_recovers(group: &mut Group) {
    let leader = elect(group, &[]).expect("each entry is intact somewhere");
    group.beat(leader);
    for member in 0..group.members.len() {
        assert_eq!(group.members[member].doubt(), None);
        for (number, key) in KEYS.into_iter().enumerate() {
            let token = group.ask(member, get(key));
            group.settle();
            assert_eq!(value(group.answer(token)), Some(value_of(number)), "{key} at {member}");
        }
    }
}

fn repairs(group: &Group) -> u64 {
    group.members.iter().map(|member| member.health().logs_pieced_together).sum()
}

fn with_holes(holes: &[&[usize]]) -> Group {
    let mut group = written(holes.len());
    (0..).zip(holes).for_each(|(member, keys)| damage(&mut group, member, keys));
    group
}

#[test]
fn logs_with_different_holes_lose_nothing() {
    for holes in [
        &[&[1][..], &[4], &[7]][..],
        &[&[2], &[3]],
        &[&[0, 8], &[1, 7], &[2, 6], &[3, 5], &[4]],
        // Each entry has just one copy.
        &[&[0, 1, 3, 4, 6, 7], &[0, 2, 3, 5, 6, 8], &[1, 2, 4, 5, 7, 8]],
    ] {
        let mut group = with_holes(holes);
        assert_recovers(&mut group);
        assert!(repairs(&group) > 0, "{holes:?}");
    }
}

#[test]
fn restarts_before_the_repair_and_further_damage_lose_nothing() {
    let mut group = with_holes(&[&[3], &[5], &[7]]);
    for member in 0..3 {
        group.power_loss(member);
        damage(&mut group, member, &[member]);
    }
    assert_recovers(&mut group);
}

#[test]
fn an_entry_that_no_disk_has_elects_nobody_until_a_copy_returns() {
    let mut group = with_holes(&[&[4], &[4], &[2, 6]]);
    let term = group.members[0].view().term;
    assert_eq!(elect(&mut group, &[NodeId(3)]), None);
    assert_eq!((repairs(&group), group.members[0].view().term), (0, term));
    assert_recovers(&mut group);

    let mut group = with_holes(&[&[4], &[4], &[4]]);
    assert_eq!(elect(&mut group, &[]), None);
}

#[test]
fn a_quorum_repairs_itself_without_the_others() {
    let mut group = with_holes(&[&[1], &[5], &[]]);
    let leader = elect(&mut group, &[NodeId(3)]).expect("two logs have each entry");
    let token = group.ask(leader, get(KEYS[8]));
    group.settle_without(&[NodeId(3)]);
    assert_eq!(value(group.answer(token)), Some(value_of(8)));
}

#[test]
fn a_member_that_is_only_behind_takes_the_entries_that_the_others_have_salvaged() {
    let mut group = Group::with(3, small_messages);
    group.campaign(0);
    group.settle();
    group.write((0..5).map(put));
    for number in 5..9 {
        group.ask(0, put(number));
        group.settle_without(&[NodeId(3)]);
    }
    damage(&mut group, 0, &[2]);
    damage(&mut group, 1, &[2]);
    for member in 0..3 {
        group.fire(member, Timer::Election);
    }
    // A member in doubt asks, and misses the answers.
    group.fire(0, Timer::Election);
    group.settle_without(&[NodeId(1)]);
    group.fire(2, Timer::Election);
    group.settle();
    assert_eq!(group.members[2].health().logs_pieced_together, 1);
    assert_recovers(&mut group);
}

#[test]
fn an_entry_before_a_hole_that_was_replaced_within_it_does_not_come_back() {
    let mut group = Group::with(3, small_messages);
    group.campaign(0);
    group.settle();
    group.write((0..3).map(put));
    // The first leader alone has two entries, of which the second has the index of key 3.
    for _ in 0..2 {
        group.ask(0, super::cluster_harness::put("k3", "never committed"));
        group.settle_without(&[NodeId(2), NodeId(3)]);
    }
    group.power_loss(0);
    group.campaign(1);
    group.settle();
    for number in 3..9 {
        group.ask(1, put(number));
        group.settle();
    }
    for (member, key) in [(0, 3), (1, 5), (2, 7)] {
        damage(&mut group, member, &[key]);
    }
    assert_recovers(&mut group);
}

#[test]
fn a_founder_finds_its_peer_between_two_holes_and_after_a_restart() {
    let mut group = Group::with(1, small_messages);
    group.settle();
    group.write((0..4).map(put));
    group.join();
    group.write([Request::ChangeMembers(MembershipChange::single(Change::AddVoter(NodeId(2))))]);
    group.beat(0);
    group.write((4..9).map(put));
    rot(&mut group.disks[0], &value_of(1));
    rot(&mut group.disks[0], &value_of(6));
    rot(&mut group.disks[1], &value_of(3));
    for (member, life) in [(0, 2), (0, 3), (1, 2)] {
        let founders = (member == 0).then(|| vec![NodeId(1)]);
        let config = Config { founders, ..config(member, 2, life) };
        group.batches[member].clear();
        let started = Member::start(config, &mut group.disks[member], group.now);
        (group.members[member], _) = started.expect("it has a peer");
        group.collect(member);
    }
    assert_recovers(&mut group);
}

#[test]
fn a_damaged_member_that_hears_no_leader_does_not_depose_it() {
    let mut group = written(3);
    damage(&mut group, 2, &[4]);
    let term = group.members[0].view().term;
    for _ in 0..4 {
        group.fire(2, Timer::Election);
        group.settle();
    }
    assert_eq!((repairs(&group), group.members[2].view().term), (0, term));
}

#[test]
fn a_new_member_does_not_start_beside_the_damaged_segments_of_an_old_one() {
    let mut group = with_holes(&[&[1], &[], &[]]);
    let config = group.next_life(0);
    let disk = &mut group.disks[0];
    let files = Vec::from_iter(disk.files().filter(|it| !it.name().ends_with(".damaged")).cloned());
    files.iter().for_each(|file| disk.remove(file).expect("it is there"));
    let started = Member::start(config, disk, group.now);
    assert!(matches!(started, Err(RecoveryError::LogMissing { .. })));
}

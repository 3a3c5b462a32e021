//! With two queues, the log waits for no other file, and any order of their batches is safe.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_member::{Config, DiskQueue, Error, Member, Request, Time, Timer};
use quorate_mvcc::{DeleteRangeRequest, PutRequest};
use quorate_raft::{Change, LogIndex, MembershipChange, NodeId, Role};
use quorate_vfs::DiskOp;

use super::cluster_harness::{Group, SECOND, get, value};

fn small_files(config: &mut Config) {
    config.snapshot_every = 4;
    config.snapshot_keep = 0;
    config.wal.segment_bytes = 1_024;
    config.store.segment_bytes = 512;
    config.store.flush_bytes = 128;
    config.max_unwritten_bytes = 16 << 10;
}

fn led_with_small_files(size: usize) -> Group {
    let mut group = Group::with(size, small_files);
    group.campaign(0);
    group.settle();
    group
}

fn numbered(number: u64) -> Bytes {
    format!("{number:0200}").into()
}

fn put(number: u64) -> Request {
    Request::Put(PutRequest { key: "k".into(), value: numbered(number), ..PutRequest::default() })
}

/// Carries out all but the batches of the first member's store.
pub(super) fn settle_without_store(group: &mut Group) {
    loop {
        if let Some(message) = group.messages.pop_front() {
            group.deliver(message);
        } else if let Some(index) = group.batches[1..].iter().position(|all| !all.is_empty()) {
            group.sync(index + 1);
        } else if !group.sync_queue(0, DiskQueue::Log) {
            return;
        }
    }
}

/// The first member's role after so many seconds in which its store's queue hangs.
fn role_after(group: &mut Group, seconds: u64) -> Role {
    for _ in 0..seconds * 2 {
        group.now = Time(group.now.0 + SECOND / 2);
        group.fire(0, Timer::Heartbeat);
        settle_without_store(group);
    }
    group.members[0].view().role
}

#[test]
fn puts_are_answered_while_a_removal_hangs_and_a_snapshot_waits_for_its_files() {
    let mut group = led_with_small_files(1);
    let is_removal = |operation: &DiskOp| matches!(operation, DiskOp::Remove { file } if Member::is_of_log(file));
    let mut numbers = 0..100;
    while !group.batches[0].iter().any(|(_, operations)| operations.iter().any(is_removal)) {
        if !group.sync_or_deliver() {
            group.ask(0, put(numbers.next().expect("a segment of the log is released")));
        }
    }
    let before = group.members[0].view().snapshot.index;
    for number in 100..120 {
        let token = group.ask(0, put(number));
        settle_without_store(&mut group);
        group.answer(token).expect("the put needs only the log");
    }
    assert_eq!(group.members[0].view().snapshot.index, before, "its files are not durable");
    group.settle();
    assert!(group.members[0].view().snapshot.index > before);
}

#[test]
fn a_loss_of_power_in_any_order_of_the_queues_keeps_each_acknowledged_put() {
    const CHOICES: u32 = 8;
    let mut snapshots = BTreeSet::new();
    // Each bit says which queue goes next, and the highest one marks the loss of power.
    for order in 1..1_u32 << (CHOICES + 1) {
        let mut group = led_with_small_files(1);
        group.write((0..9).map(put));
        let mut acknowledged = 8;
        let mut token = group.ask(0, put(9));
        for choice in 0..order.ilog2() {
            let queue = if order >> choice & 1 == 1 { DiskQueue::Store } else { DiskQueue::Log };
            group.sync_queue(0, queue);
            if group.replies.remove(&token).is_some_and(|reply| reply.is_ok()) {
                acknowledged += 1;
                token = group.ask(0, put(acknowledged + 1));
            }
        }
        let recovery = group.power_loss(0);
        assert_eq!((recovery.damaged_stores, recovery.set_aside), (vec![], vec![]), "{order:b}");
        snapshots.insert(recovery.snapshot.unwrap_or(LogIndex::ZERO));
        group.settle();
        let token = group.ask(0, get("k"));
        group.settle();
        assert_eq!(value(group.answer(token)), Some(numbered(acknowledged)), "{order:b}");
    }
    assert!(snapshots.len() > 1, "some orders complete a snapshot: {snapshots:?}");
}

#[test]
fn a_leader_hands_over_only_once_its_stores_queue_has_long_kept_it_from_writing() {
    let mut group = led_with_small_files(3);
    let write = |group: &mut Group, number| {
        let token = group.ask(0, put(number));
        settle_without_store(group);
        group.answer(token).err()
    };
    assert_eq!((0..10).find_map(|number| write(&mut group, number)), None);
    assert_eq!(role_after(&mut group, 30), Role::Leader);
    assert!(!group.members[0].is_disk_stalled());

    let refusal = (10..200).find_map(|number| write(&mut group, number));
    assert_eq!(refusal, Some(Error::TooManyRequests));
    assert_eq!(role_after(&mut group, 7), Role::Leader);
    assert_eq!(role_after(&mut group, 2), Role::Follower);
    assert!(group.members[0].is_disk_stalled());
}

#[test]
fn a_new_member_catches_up_from_an_older_snapshot_while_the_stores_queue_hangs() {
    let mut group = led_with_small_files(3);
    group.write((0..12).map(put));
    assert!(group.members[0].view().log.base() > LogIndex::ZERO);
    group.join();
    let change = MembershipChange::single(Change::AddLearner(NodeId(4)));
    group.ask(0, Request::ChangeMembers(change));
    assert_eq!(role_after(&mut group, 30), Role::Leader);
    assert_eq!(group.members[3].applied(), group.members[0].applied());
}

#[test]
fn a_backlog_that_is_just_large_enough_to_refuse_writes_counts_as_a_stall() {
    const LIMIT: u64 = 4_000;
    let mut group = Group::with(1, |config| {
        config.store.flush_bytes = 1;
        config.max_unwritten_bytes = LIMIT;
    });
    group.settle();
    let mut write = |len: u64| {
        let value = vec![0; len as usize].into();
        group.ask(0, Request::Put(PutRequest { key: "k".into(), value, ..PutRequest::default() }));
        settle_without_store(&mut group);
        group.members[0].unwritten_bytes()
    };
    let first = write(1_000);
    let second = write(1_000);
    let overhead = second - first - 1_000;
    assert_eq!(write(LIMIT - second - overhead), LIMIT);
    let token = group.ask(0, put(0));
    assert_eq!(group.answer(token).err(), Some(Error::TooManyRequests));
    role_after(&mut group, 9);
    assert!(group.members[0].is_disk_stalled());
}

#[test]
fn a_large_delete_fills_only_a_small_part_of_the_backlog_while_the_stores_queue_hangs() {
    let mut group = led_with_small_files(1);
    let put = |key| Request::Put(PutRequest { key, ..PutRequest::default() });
    group.write((0..40).map(numbered).map(put));
    group.members[0].set_step_limit(1);
    let all = DeleteRangeRequest { key: "0".into(), range_end: "1".into(), prev_kv: false };
    group.ask(0, Request::DeleteRange(all));
    for _ in 0..100 {
        settle_without_store(&mut group);
        group.fire(0, Timer::Compaction);
    }
    let unwritten = group.members[0].unwritten_bytes();
    assert!((1 << 10..2 << 10).contains(&unwritten), "{unwritten}");
}

//! A leader that makes no progress hands over, whatever the cause, if another member does better.

use quorate_member::{PeerMessage, Reader, Request, Timer};
use quorate_mvcc::{ChunkId, DeleteRangeRequest, PutRequest};
use quorate_raft::{Body, NodeId, Role};

use super::cluster_harness::{Group, SECOND, put};
use super::repair_from_peer::keep_value;
use super::slow_store::{cold, finish_reads, stored};
use super::snapshots::{begin_transfer, fetch, led, often, write_without};

/// Lets an election timeout pass for all members, and returns the first one's role. Only Raft's
/// messages arrive, and the third member's only if it `is_heard`.
fn pass(group: &mut Group, is_heard: bool) -> Role {
    group.now.0 += SECOND;
    (0..3).for_each(|index| group.fire(index, Timer::Heartbeat));
    loop {
        group.messages.retain(|it| {
            matches!(it, PeerMessage::Raft { .. }) && (is_heard || it.to() != NodeId(3))
        });
        if !group.sync_or_deliver() {
            return group.members[0].view().role;
        }
    }
}

/// The election timeouts after which the first member has handed over, if it does within 30.
fn handover_time(group: &mut Group, mut each: impl FnMut(&mut Group)) -> Option<u64> {
    (1..=30).find(|_| {
        each(group);
        pass(group, false) != Role::Leader
    })
}

#[test]
fn a_leader_that_damage_blocks_hands_over_and_does_not_blame_its_disk() {
    let mut group = stored(cold);
    group.rot(0, &[".data"]);
    group.ask(0, keep_value("a"));
    pass(&mut group, true);
    assert_eq!(handover_time(&mut group, |_| {}), Some(8));
    assert!(group.members[0].applied() < group.members[1].applied());
    assert!(!group.members[0].is_disk_stalled());
}

#[test]
fn reading_a_damaged_record_again_and_again_is_no_progress() {
    let mut group = stored(cold);
    group.rot(0, &[".data"]);
    group.hold_reads(0);
    group.ask(0, keep_value("a"));
    pass(&mut group, true);
    let time = handover_time(&mut group, |group| {
        group.fire(0, Timer::Upkeep);
        group.messages.retain(|it| matches!(it, PeerMessage::Raft { .. }));
        finish_reads(group, 0, |reader| reader == Reader::Apply);
    });
    assert_eq!(time, Some(8));
}

#[test]
fn members_that_all_stand_still_hold_no_election_until_one_goes_on() {
    let mut group = stored(cold);
    (0..3).for_each(|index| group.hold_reads(index));
    group.ask(0, keep_value("a"));
    let term = group.members[0].view().term;
    let pass_with_checks = |group: &mut Group| {
        pass(group, true);
        if group.members[0].view().role == Role::Leader {
            // This ends a handover that has failed.
            group.fire(0, Timer::Election);
        }
    };
    (0..40).for_each(|_| pass_with_checks(&mut group));
    assert!(group.members.iter().all(|it| it.view().term == term && it.is_disk_stalled()));
    finish_reads(&mut group, 2, |_| true);
    (0..12).for_each(|_| pass_with_checks(&mut group));
    assert_eq!(group.members[2].view().role, Role::Leader);
}

#[test]
fn a_leader_stays_while_a_long_write_advances() {
    let mut group = led(3);
    let key = |number: u32| format!("{number:04}").into();
    let put = |number| Request::Put(PutRequest { key: key(number), ..PutRequest::default() });
    group.write((0..200).map(put));
    group.members[0].set_step_limit(1);
    let all = DeleteRangeRequest { key: key(0), range_end: key(200), prev_kv: false };
    group.ask(0, Request::DeleteRange(all));
    assert_eq!(handover_time(&mut group, |group| group.fire(0, Timer::Compaction)), None);
    assert!(group.members[0].store().is_in_long_write());
}

#[test]
fn reads_for_a_follower_do_not_hide_that_an_entry_waits() {
    let mut group = stored(|config| {
        cold(config);
        often(config);
    });
    let (index, chunk) = begin_transfer(&mut group);
    group.hold_reads(0);
    group.ask(0, keep_value("a"));
    pass(&mut group, false);
    let mut offsets = 1..;
    let time = handover_time(&mut group, |group| {
        group.deliver(fetch(index, ChunkId { offset: offsets.next().unwrap(), len: 1, ..chunk }));
        while let Some(batch) = group.take_read(0) {
            if batch.reader != Reader::Apply {
                group.read(0, batch);
            }
        }
    });
    assert_eq!(time, Some(8));
}

#[test]
fn a_leader_stays_while_its_follower_advances_or_asks_for_nothing() {
    let mut group = led(3);
    let (index, chunk) = begin_transfer(&mut group);
    let mut offsets = 1..;
    let advance = |group: &mut Group| {
        group.deliver(fetch(index, ChunkId { offset: offsets.next().unwrap(), len: 1, ..chunk }));
    };
    assert_eq!(handover_time(&mut group, advance), None);
    assert_eq!(handover_time(&mut group, |_| {}), None);
}

#[test]
fn a_follower_waits_if_it_asks_at_each_upkeep_however_short_the_timeouts_are() {
    let handover_time_at = |upkeeps_per_request| {
        let mut group = stored(|config| {
            often(config);
            config.snapshot_retry_ns = 4 * SECOND;
        });
        let (index, chunk) = begin_transfer(&mut group);
        let mut seconds = 0..;
        handover_time(&mut group, |group| {
            if seconds.next().unwrap() % 5 == 0 {
                (0..upkeeps_per_request).for_each(|_| group.fire(0, Timer::Upkeep));
                group.deliver(fetch(index, chunk));
            }
        })
    };
    assert!(handover_time_at(1).is_some());
    assert_eq!(handover_time_at(3), None, "a follower that has been away begins anew");
}

#[test]
fn a_leader_with_a_sound_disk_gives_way_only_once_for_a_follower_that_gets_no_further() {
    let mut group = led(3);
    let (index, chunk) = begin_transfer(&mut group);
    let repeat = |group: &mut Group| group.deliver(fetch(index, chunk));
    assert!(handover_time(&mut group, repeat).is_some_and(|time| (8..=10).contains(&time)));
    group.ask(1, Request::TransferLeadership(NodeId(1)));
    assert_eq!(pass(&mut group, false), Role::Leader);
    write_without(&mut group, 2);
    assert_eq!(handover_time(&mut group, repeat), None);
}

#[test]
fn a_leader_that_has_stepped_down_waits_twice_as_long_when_it_is_elected_again() {
    let mut group = led(3);
    let (index, chunk) = begin_transfer(&mut group);
    group.ask(0, put("a", "never committed"));
    let time_in_office = |group: &mut Group| {
        (1..=60).find(|_| {
            group.now.0 += SECOND;
            group.deliver(fetch(index, chunk));
            group.fire(0, Timer::Heartbeat);
            group.messages.clear();
            while group.sync_or_deliver() {
                group.messages.clear();
            }
            group.members[0].view().role != Role::Leader
        })
    };
    let first = time_in_office(&mut group).expect("it steps down");
    group.campaign(0);
    let is_about_votes = |it: &PeerMessage| {
        matches!(it, PeerMessage::Raft { message, .. }
            if matches!(message.body, Body::RequestVote { .. } | Body::RequestVoteReply { .. }))
    };
    while group.sync_or_deliver() {
        group.messages.retain(is_about_votes);
    }
    assert_eq!(group.members[0].view().role, Role::Leader);
    let second = time_in_office(&mut group).expect("it steps down again");
    // The follower's wait begins with its first request, after one timeout.
    assert_eq!((first, second), (1 + 10, 1 + 20));
}

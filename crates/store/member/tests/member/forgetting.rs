//! Guarantee 38: members that start from old copies of their disks, or from empty ones, do not
//! outvote a peer that knows better.

use quorate_member::{HaltReason, LogMessage, PeerMessage, Request, Timer};
use quorate_raft::{Change, MembershipChange, NodeId, Role};
use quorate_vfs::MemDisk;

use crate::cluster_harness::{Group, SECOND, get, get_serializable, put, value};

const KNOWING: NodeId = NodeId(1);

/// Its logs are compacted after some fifty writes.
fn led() -> Group {
    let mut group = Group::with(3, |config| {
        config.snapshot_every = 40;
        config.snapshot_keep = 2;
    });
    group.campaign(0);
    group.settle();
    group
}

/// Only the first member has the last `writes`: the second is an old copy, and the third has missed
/// them. All three have just started.
fn with_old_copy(writes: usize) -> Group {
    let mut group = led();
    group.write([put("k", "old")]);
    let copy = group.disks[1].clone();
    for _ in 0..writes {
        let write = group.ask(0, put("k", "acknowledged"));
        group.settle_without(&[NodeId(3)]);
        group.answer(write).expect("two of three have it");
    }
    group.disks[1] = copy;
    (0..3).for_each(|member| drop(group.power_loss(member)));
    group
}

/// The same with two empty disks.
fn with_empty_disks(writes: usize) -> Group {
    let mut group = led();
    group.write(vec![put("k", "acknowledged"); writes]);
    group.disks[1..].fill(MemDisk::new());
    (0..3).for_each(|member| drop(group.power_loss(member)));
    group
}

fn settle_apart(group: &mut Group, away: NodeId) {
    let is_local = |message: &PeerMessage| message.from() != away && message.to() != away;
    loop {
        group.messages.retain(is_local);
        if !group.sync_or_deliver() {
            return;
        }
    }
}

/// A member stands while the first one is away, and then writes if it has won.
fn stand_apart(group: &mut Group, member: usize) -> bool {
    (1..3).for_each(|member| group.fire(member, Timer::Election));
    group.fire(member, Timer::Jitter);
    settle_apart(group, KNOWING);
    group.members[member].view().role == Role::Leader
}

fn pass_time_apart(group: &mut Group, seconds: u64) {
    for _ in 0..seconds {
        group.now.0 += SECOND;
        (1..3).for_each(|member| group.fire(member, Timer::Upkeep));
        settle_apart(group, KNOWING);
    }
}

#[test]
fn guarantee_38_nobody_is_elected_without_the_writes_of_a_peer_that_answers() {
    for forget in [with_old_copy, with_empty_disks] {
        // The commit index on a disk lacks the last write.
        for writes in [1, 5] {
            let mut group = forget(writes);
            group.settle();
            assert!(!stand_apart(&mut group, 1) && !stand_apart(&mut group, 2));
            // An empty member first asks a candidate whether it has run before.
            for _ in 0..2 {
                group.campaign(0);
                group.settle();
            }
            for member in 0..3 {
                let read = group.ask(member, get("k"));
                group.beat(0);
                assert_eq!(value(group.answer(read)).as_deref(), Some(&b"acknowledged"[..]));
            }
            assert_eq!(group.halted, []);
        }
    }
}

#[test]
fn guarantee_38_a_commit_counts_even_after_its_peer_has_gone() {
    let mut group = with_old_copy(5);
    group.settle();
    pass_time_apart(&mut group, 60);
    assert!(!stand_apart(&mut group, 1) && !stand_apart(&mut group, 2));
}

#[test]
fn an_entry_that_may_be_uncommitted_blocks_no_election_once_its_peer_is_silent() {
    let mut group = with_old_copy(1);
    group.settle();
    pass_time_apart(&mut group, 2);
    assert!(stand_apart(&mut group, 1));
}

#[test]
fn a_peer_that_answers_but_never_wins_blocks_elections_only_for_a_while() {
    let mut group = with_old_copy(1);
    let mut waited = 0;
    loop {
        (1..3).for_each(|member| group.fire(member, Timer::Upkeep));
        group.settle();
        if stand_apart(&mut group, 1) {
            break;
        }
        group.now.0 += SECOND;
        waited += 1;
        assert!(waited < 10, "the others wait for ever");
    }
    assert!(waited >= 4, "the peer had only {waited} election timeouts");
}

#[test]
fn guarantee_38_a_peer_that_returns_to_another_history_halts_before_it_answers() {
    for forget in [with_old_copy, with_empty_disks] {
        // The other history is shorter, longer or compacted. That of the empty disks has the same terms.
        for later_writes in [0, 1, 20, 100] {
            let mut group = forget(5);
            assert!(stand_apart(&mut group, 1));
            for _ in 0..later_writes {
                group.ask(1, put("other", "history"));
                settle_apart(&mut group, KNOWING);
            }
            let read = group.ask(0, get_serializable("k"));
            group.beat(1);
            let [(0, HaltReason::Diverged { peer: NodeId(2), .. })] = group.halted[..] else {
                panic!("after {later_writes} writes, these halt: {:?}", group.halted);
            };
            assert!(!group.replies.contains_key(&read));
            assert_eq!(group.members[1].view().role, Role::Leader);
        }
    }
}

#[test]
fn guarantee_38_a_history_is_told_apart_after_its_log_is_compacted_and_its_members_have_restarted()
{
    for forget in [with_old_copy, with_empty_disks] {
        for own_writes in [5, 100] {
            let mut group = forget(own_writes);
            assert!(stand_apart(&mut group, 1));
            for _ in 0..300 {
                group.ask(1, put("other", "history"));
                settle_apart(&mut group, KNOWING);
            }
            (1..3).for_each(|member| drop(group.power_loss(member)));
            assert!(stand_apart(&mut group, 2));
            group.beat(2);
            let [(0, HaltReason::Diverged { .. })] = group.halted[..] else {
                panic!("with {own_writes} writes, these halt: {:?}", group.halted);
            };
        }
    }
}

#[test]
fn guarantee_38_an_old_copy_does_not_commit_entries_that_were_replaced() {
    let mut group = Group::led(3);
    for _ in 0..3 {
        group.ask(0, put("k", "never committed"));
    }
    settle_apart(&mut group, NodeId(1));
    let copy = group.disks[0].clone();
    // Otherwise it would propose its lost writes again.
    group.power_loss(0);
    assert!(stand_apart(&mut group, 1));
    group.ask(1, put("k", "acknowledged"));
    group.beat(1);

    // The leader knows that the member has acknowledged entries in the place of the copy's.
    group.disks[0] = copy;
    group.power_loss(0);
    let read = group.ask(0, get_serializable("k"));
    group.beat(1);
    assert_eq!(value(group.answer(read)).as_deref(), Some(&b"acknowledged"[..]));
    assert_eq!(group.halted, []);
}

#[test]
fn guarantee_38_a_running_follower_halts_at_another_history_of_its_own_term() {
    // Its former leader wins that term again, or another does. The first question may be lost.
    for (winner, lost_questions) in [(1, 0), (2, 0), (1, 1), (2, 1)] {
        let mut group = Group::new(3);
        assert!(stand_apart(&mut group, 1));
        group.ask(1, put("k", "acknowledged"));
        group.beat(1);
        group.disks[1..].fill(MemDisk::new());
        (1..3).for_each(|member| drop(group.power_loss(member)));
        group.fire(0, Timer::Election);
        assert!(stand_apart(&mut group, winner));
        for _ in 0..3 {
            group.ask(winner, put("other", "history"));
            settle_apart(&mut group, KNOWING);
        }

        group.fire(winner, Timer::Heartbeat);
        let mut lost = 0;
        while group.sync_or_deliver() {
            group.messages.retain(|message| {
                let is_lost = lost < lost_questions && LogMessage::of(message).is_some();
                lost += usize::from(is_lost);
                !is_lost
            });
        }
        group.now.0 += 1;
        let read = group.ask(0, get("k"));
        group.beat(winner);
        assert!(matches!(group.halted[..], [(0, HaltReason::Diverged { .. })]), "{winner} {lost}");
        assert!(!group.replies.contains_key(&read));
    }
}

#[test]
fn guarantee_38_a_peer_counts_that_the_old_copies_do_not_know() {
    let mut group = led();
    let copies = group.disks.clone();
    let newcomer = group.join();
    let add = MembershipChange::single(Change::AddLearner(NodeId(4)));
    group.write([Request::ChangeMembers(add), put("k", "acknowledged")]);
    group.beat(0);
    group.disks[..3].clone_from_slice(&copies);
    (0..3).for_each(|member| drop(group.power_loss(member)));
    group.fire(newcomer, Timer::Election);
    group.fire(newcomer, Timer::Upkeep);
    group.settle();
    assert!(!stand_apart(&mut group, 1));
}

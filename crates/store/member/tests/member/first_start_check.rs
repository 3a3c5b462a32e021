//! A member whose disk is empty asks the others whether it has run before.

use quorate_member::{
    Config, FirstStartMessage, HaltReason, Input, Member, Output, PeerMessage, RecoveryError, Time,
    Timer,
};
use quorate_raft::{Body, LogIndex, Message, NodeId, Role, Snapshot};
use quorate_vfs::MemDisk;

use crate::cluster_harness::{Group, get, put, value};

fn named(config: &mut Config) {
    config.attributes.name = format!("m{}", config.id.0);
}

/// The member starts with an empty disk and its old settings.
fn wipe(group: &mut Group, index: usize) {
    let config = group.next_life(index);
    (group.disks[index], group.batches[index]) = (MemDisk::new(), Default::default());
    group.members[index] =
        Member::start(config, &mut group.disks[index], group.now).expect("an empty disk").0;
}

#[test]
fn a_wiped_member_halts_instead_of_electing_a_member_that_lacks_a_write() {
    let mut group = Group::with(3, named);
    group.campaign(0);
    group.settle();
    // A member first learns that it has caught up, and then announces itself.
    for _ in 0..3 {
        group.now.0 += 1_000_000_000;
        (0..3).for_each(|member| group.fire(member, Timer::Upkeep));
        group.beat(0);
    }
    assert!(group.members.iter().all(Member::is_published));
    let write = group.ask(0, put("k", "acknowledged"));
    group.settle_without(&[NodeId(2)]);
    group.answer(write).expect("two of three have it");

    // The second member has not applied the announcements again yet: they are only in its log.
    group.power_loss(1);
    wipe(&mut group, 2);
    group.fire(1, Timer::Election);
    group.fire(1, Timer::Jitter);
    group.settle_without(&[NodeId(1)]);
    assert_eq!(group.halted, [(2, HaltReason::AlreadyStarted(NodeId(2)))]);
    assert_ne!(group.members[1].view().role, Role::Leader);
}

#[test]
fn a_founder_that_starts_late_votes_and_catches_up() {
    let mut group = Group::with(3, named);
    group.campaign(0);
    group.settle_without(&[NodeId(3)]);
    let write = group.ask(0, put("k", "v"));
    group.settle_without(&[NodeId(3)]);
    group.answer(write).expect("two of three have it");

    // The first question costs the candidate one attempt.
    for _ in 0..2 {
        group.fire(1, Timer::Election);
        group.fire(1, Timer::Jitter);
        group.settle_without(&[NodeId(1)]);
    }
    assert_eq!((group.members[1].view().role, &group.halted[..]), (Role::Leader, &[][..]));
    let read = group.ask(2, get("k"));
    group.beat(1);
    assert_eq!(value(group.answer(read)).as_deref(), Some(&b"v"[..]));
}

#[test]
fn a_member_answers_without_a_search_of_the_entries_that_a_snapshot_replaces() {
    let [from, to, asker] = [1, 2, 3].map(NodeId);
    let config = Config::new(from, 7, Some(vec![from, to, asker]), 0);
    let disk = &mut MemDisk::new();
    Member::found_from::<RecoveryError>(config.clone(), disk, Default::default(), |_, _| Ok(()))
        .expect("an empty disk");
    let (leader, _) = Member::start(config, disk, Time(0)).expect("a sound disk");
    let snapshot = Snapshot { index: LogIndex(1 << 50), ..leader.view().snapshot.clone() };
    let term = snapshot.term;
    let raft =
        |body, payloads| PeerMessage::Raft { message: Message { from, to, term, body }, payloads };

    // Its disk completes nothing, so the snapshot stays unapplied.
    let disk = &mut MemDisk::new();
    let (mut member, _) =
        Member::start(Config::new(to, 7, None, 1 << 32), disk, Time(0)).expect("an empty disk");
    let mut sent = Vec::new();
    for message in [
        FirstStartMessage::NeverStarted.between(from, to),
        raft(Body::Commit { commit: LogIndex::ZERO }, Vec::new()),
        raft(Body::Snapshot(snapshot.into()), vec![leader.manifests()[0].encode()]),
        FirstStartMessage::Question.between(asker, to),
    ] {
        sent.clear();
        member.handle(Time(0), Input::Peer(message), disk);
        while let Some(output) = member.poll() {
            match output {
                Output::Reads(it) => member.handle(Time(0), Input::Reads(it.execute(disk)), disk),
                Output::Send(message) => sent.push(message),
                _ => {}
            }
        }
    }
    assert_eq!((member.applied(), member.view().log.base()), (LogIndex::ZERO, LogIndex(1 << 50)));
    assert!(sent.iter().any(|message| message.to() == asker));
}

/// While only the answers are lost, each heartbeat would cause another question.
#[test]
fn repeated_questions_cause_one_early_heartbeat() {
    let mut group = Group::with(3, named);
    group.campaign(0);
    group.settle_without(&[NodeId(3)]);
    for _ in 0..5 {
        group.deliver(FirstStartMessage::Question.between(NodeId(3), NodeId(1)));
    }
    let heartbeats = group.messages.iter().filter(|it| match it {
        PeerMessage::Raft { message, .. } => matches!(message.body, Body::Heartbeat { .. }),
        _ => false,
    });
    assert_eq!(heartbeats.count(), 2, "each follower gets one");
}

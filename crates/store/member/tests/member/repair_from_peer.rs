//! A member takes a peer's snapshot when a record that no peer has blocks it.

use quorate_mvcc::{CompactRequest, PutRequest};
use quorate_raft::{Body, Change, LogIndex, MembershipChange, NodeId, Role};
use quorate_vfs::{DiskPath, ReadDisk};

use super::cluster_harness::{Group, SECOND, get, put, value};
use super::slow_store;
use quorate_member::{Error, Member, PeerMessage, Request, RequestToken, StoreMessage, Timer};

/// The member whose store is damaged.
const BLOCKED_MEMBER: usize = 2;

/// A put that keeps the key's value, so that applying it has to read that value.
pub(super) fn keep_value(key: &'static str) -> Request {
    let Request::Put(put) = put(key, "") else { unreachable!("it is a put") };
    Request::Put(PutRequest { ignore_value: true, ..put })
}

/// A group in which one member meets, in an entry, a record that is damaged there and that the
/// others have forgotten. The second result is that member's own request, for just this entry.
fn held_up(snapshot_every: fn(&mut quorate_member::Config)) -> (Group, RequestToken) {
    let mut group = Group::with(3, snapshot_every);
    group.campaign(0);
    group.settle();
    group.write(["b", "a", "a", "a", "a", "a", "a", "a"].map(|key| put(key, "1")));
    group.beat(0);
    group.power_loss(BLOCKED_MEMBER);
    group.rot(BLOCKED_MEMBER, &[".data"]);
    group.beat(0);
    let token = group.ask(BLOCKED_MEMBER, keep_value("b"));
    group.settle();
    forget_old_records(&mut group);
    group.fire(BLOCKED_MEMBER, Timer::Upkeep);
    group.settle();
    assert!(is_held_up(&group), "nobody has the record any more");
    (group, token)
}

/// A compaction, which the other members carry out.
fn forget_old_records(group: &mut Group) {
    let revision = group.members[0].store().revision();
    group.write([Request::Compact(CompactRequest { revision }), put("a", "2")]);
    group.beat(0);
    for _ in 0..5 {
        group.fire(0, Timer::Upkeep);
        group.fire(1, Timer::Upkeep);
        group.settle();
    }
}

fn is_held_up(group: &Group) -> bool {
    group.members[BLOCKED_MEMBER].applied() < group.members[BLOCKED_MEMBER].view().commit
}

/// Runs the cluster until the member is no longer blocked.
fn wait(group: &mut Group, leader: usize) {
    for _ in 0..40 {
        if !is_held_up(group) {
            return;
        }
        pass(group, leader);
    }
    panic!("it is held up for ever");
}

/// Carries everything out that waits, but messages that are lost.
fn settle_without(group: &mut Group, mut is_lost: impl FnMut(&PeerMessage) -> bool) {
    loop {
        if let Some(index) = group.batches.iter().position(|batches| !batches.is_empty()) {
            group.sync(index);
        } else if let Some(message) = group.messages.pop_front() {
            if !is_lost(&message) {
                group.deliver(message);
            }
        } else {
            return;
        }
    }
}

fn is_log_for_held_up(message: &PeerMessage) -> bool {
    matches!(message, PeerMessage::Raft { message, .. } if message.to.0 == BLOCKED_MEMBER as u64 + 1)
}

fn pass(group: &mut Group, leader: usize) {
    group.now.0 += SECOND;
    for index in 0..3 {
        group.fire(index, Timer::Upkeep);
    }
    group.settle();
    group.beat(leader);
}

fn assert_whole(group: &Group, leader: usize) {
    let (one, other) = (&group.members[BLOCKED_MEMBER], &group.members[(leader + 1) % 3]);
    let other = if leader == BLOCKED_MEMBER { other } else { &group.members[leader] };
    assert_eq!((one.applied(), one.store().digest()), (other.applied(), other.store().digest()));
    assert_eq!(one.damage().count(), 0, "what was damaged is gone");
    assert!(group.halted.is_empty());
}

fn often(config: &mut quorate_member::Config) {
    (config.snapshot_every, config.snapshot_keep) = (5, 2);
}

fn seldom(config: &mut quorate_member::Config) {
    (config.snapshot_every, config.snapshot_keep) = (8, 100);
    config.chunk_bytes = 60;
}

#[test]
fn a_member_that_cannot_be_repaired_takes_another_members_store() {
    for snapshot_every in [often, seldom] {
        let (mut group, token) = held_up(snapshot_every);
        pass(&mut group, 0);
        assert!(is_held_up(&group), "a repair may take a while");
        let before = group.members[BLOCKED_MEMBER].applied();
        wait(&mut group, 0);
        assert_whole(&group, 0);
        assert_eq!(group.members[BLOCKED_MEMBER].health().fetched, 1);
        assert!(group.members[BLOCKED_MEMBER].view().snapshot.index > before);
        // The member does not know the outcomes of the entries that it skipped.
        group.now.0 += 60 * SECOND;
        group.fire(BLOCKED_MEMBER, Timer::Housekeeping);
        assert_eq!(group.answer(token), Err(Error::TimedOut));
        group.beat(0);
        // The member keeps this state across a restart, and can lead.
        group.power_loss(BLOCKED_MEMBER);
        group.messages.clear();
        group.campaign(BLOCKED_MEMBER);
        group.settle();
        let read = group.ask(BLOCKED_MEMBER, get("b"));
        group.settle();
        assert_eq!(value(group.answer(read)).as_deref(), Some(&b"1"[..]));
    }
}

#[test]
fn an_idle_member_frees_the_files_of_its_replaced_store() {
    let (mut group, _) = held_up(|config| {
        seldom(config);
        config.store.segment_bytes = 4 << 10;
    });
    // The scrubber would find the old files damaged, and free them for that reason.
    group.members[BLOCKED_MEMBER].set_scrub_interval(None);
    let old = group.members[BLOCKED_MEMBER].store().segments()[0].id;
    let file = old.data_file(&DiskPath::new("member/store").expect("a valid name"));
    wait(&mut group, 0);
    for _ in 0..3 {
        pass(&mut group, 0);
    }
    assert!(group.disks[BLOCKED_MEMBER].len(&file).is_err(), "{file} is still there");
}

#[test]
fn a_leader_that_is_held_up_takes_a_followers_store() {
    let (mut group, _) = held_up(seldom);
    group.campaign(BLOCKED_MEMBER);
    group.settle();
    assert_eq!(group.members[BLOCKED_MEMBER].view().role, Role::Leader);
    wait(&mut group, BLOCKED_MEMBER);
    assert_whole(&group, BLOCKED_MEMBER);
    let token = group.ask(BLOCKED_MEMBER, put("c", "3"));
    group.settle();
    group.answer(token).expect("committed, and applied");
}

#[test]
fn a_transfer_survives_a_loss_of_power_after_any_of_its_batches() {
    let mut in_the_middle = 0;
    for batches in 1.. {
        let (mut group, _) = held_up(seldom);
        let mut left = batches;
        for _ in 0..20 {
            group.now.0 += SECOND;
            for index in 0..3 {
                group.fire(index, Timer::Upkeep);
            }
            while left > 0 {
                let waiting = group.batches.iter().position(|batches| !batches.is_empty());
                if let Some(index) = waiting {
                    group.sync(index);
                    left -= u32::from(index == BLOCKED_MEMBER);
                } else if let Some(message) = group.messages.pop_front() {
                    group.deliver(message);
                } else {
                    break;
                }
            }
        }
        if left > 0 {
            assert!(batches > 5 && in_the_middle > 5, "the transfer has many batches");
            assert_eq!(group.members[BLOCKED_MEMBER].health().fetched, 1);
            break;
        }
        in_the_middle += u32::from(group.members[BLOCKED_MEMBER].health().fetched == 0);
        group.power_loss(BLOCKED_MEMBER);
        group.settle();
        group.beat(0);
        wait(&mut group, 0);
        group.beat(0);
        assert_whole(&group, 0);
    }
}

#[test]
fn a_snapshot_of_consensus_replaces_an_offer() {
    let (mut group, _) = held_up(often);
    // An offer arrives, but none of its chunks do.
    let mut offers = 0;
    while offers == 0 {
        group.now.0 += SECOND;
        group.fire(BLOCKED_MEMBER, Timer::Upkeep);
        settle_without(&mut group, |message| match message {
            PeerMessage::Store { message, .. } => {
                offers += u32::from(matches!(message, StoreMessage::Offer { .. }));
                matches!(message, StoreMessage::Chunk { .. })
            }
            _ => false,
        });
    }
    // Meanwhile the log goes on without it.
    for _ in 0..20 {
        group.ask(0, put("a", "3"));
        settle_without(&mut group, is_log_for_held_up);
    }
    let last = group.members[BLOCKED_MEMBER].view().log.last_index();
    assert!(group.members[0].view().log.base() > last, "only a snapshot leads there");
    group.beat(0);
    wait(&mut group, 0);
    pass(&mut group, 0);
    assert_whole(&group, 0);
    assert_eq!(group.members[BLOCKED_MEMBER].health().fetched, 0);
}

#[test]
fn an_offer_ahead_of_what_is_known_to_be_committed_waits() {
    let (mut group, _) = held_up(often);
    // It gets the entries, and does not hear that the last one is committed.
    let is_newest = |group: &Group| {
        let view = group.members[0].view();
        view.snapshot.index == view.log.last_index()
    };
    while !is_newest(&group) {
        group.ask(0, put("a", "3"));
        settle_without(&mut group, |message| match message {
            PeerMessage::Raft { message, .. } => {
                message.to.0 == BLOCKED_MEMBER as u64 + 1
                    && matches!(message.body, Body::Commit { .. })
            }
            _ => false,
        });
    }
    let index = group.members[0].view().snapshot.index;
    let commit = group.members[BLOCKED_MEMBER].view().commit;
    assert_eq!(group.members[BLOCKED_MEMBER].view().log.last_index(), index);
    assert!(commit < index);
    for _ in 0..20 {
        group.now.0 += SECOND;
        for index in 0..3 {
            group.fire(index, Timer::Upkeep);
        }
        // The heartbeats for the members' own reads would tell it.
        settle_without(&mut group, |message| matches!(message, PeerMessage::Raft { .. }));
    }
    assert!(is_held_up(&group), "all is here, and its own log does not say so yet");
    assert_eq!(group.members[BLOCKED_MEMBER].view().commit, commit);
    group.beat(0);
    wait(&mut group, 0);
    assert_whole(&group, 0);
    assert_eq!(group.members[BLOCKED_MEMBER].health().fetched, 1);
    assert!(group.members[BLOCKED_MEMBER].applied() > commit);
}

#[test]
fn an_offer_whose_sender_falls_silent_is_given_up() {
    let (mut group, _) = held_up(often);
    let mut silent = None;
    for _ in 0..60 {
        group.now.0 += 8 * SECOND;
        for index in 0..3 {
            group.fire(index, Timer::Upkeep);
        }
        settle_without(&mut group, |message| match message {
            PeerMessage::Store { from, message, .. } => match message {
                StoreMessage::Offer { .. } => *silent.get_or_insert(*from) != *from,
                StoreMessage::Chunk { .. } => silent == Some(*from),
                _ => false,
            },
            _ => false,
        });
        if silent.is_some() {
            break;
        }
    }
    let silent = silent.expect("somebody has made an offer");
    for _ in 0..60 {
        group.now.0 += 8 * SECOND;
        for index in 0..3 {
            group.fire(index, Timer::Upkeep);
        }
        settle_without(
            &mut group,
            |message| matches!(message, PeerMessage::Store { from, .. } if *from == silent),
        );
    }
    assert!(!is_held_up(&group));
    assert_whole(&group, 0);
    assert_eq!(group.members[BLOCKED_MEMBER].health().fetched, 1);
}

/// Runs the cluster until the blocked member takes an offer.
fn begin_fetching(group: &mut Group) {
    for _ in 0..40 {
        slow_store::pass(group, BLOCKED_MEMBER, 1);
        while group.sync_or_deliver() {
            if group.members[BLOCKED_MEMBER].is_receiving_snapshot() {
                return;
            }
        }
    }
    panic!("it takes no offer");
}

#[test]
fn a_member_is_stalled_if_the_files_of_a_snapshot_that_it_has_fetched_hang() {
    let (mut group, _) = held_up(often);
    begin_fetching(&mut group);
    while group.members[BLOCKED_MEMBER].is_receiving_snapshot() {
        assert!(group.sync_or_deliver());
    }
    let is_stalled = [7, 1].map(|seconds| {
        slow_store::pass(&mut group, BLOCKED_MEMBER, seconds);
        group.members[BLOCKED_MEMBER].is_disk_stalled()
    });
    assert_eq!(is_stalled, [false, true]);
}

#[test]
fn an_offer_is_not_given_up_because_the_members_own_disk_is_slow() {
    let (mut group, _) = held_up(often);
    group.hold_reads(BLOCKED_MEMBER);
    begin_fetching(&mut group);
    for _ in 0..20 {
        slow_store::pass(&mut group, BLOCKED_MEMBER, 1);
        assert!(group.members[BLOCKED_MEMBER].is_receiving_snapshot());
    }
}

#[test]
fn a_peer_is_asked_for_its_store_until_its_removal_is_committed() {
    let (mut group, _) = held_up(often);
    group.ask(0, Request::ChangeMembers(MembershipChange::single(Change::Remove(NodeId(1)))));
    group.settle_without(&[NodeId(1)]);
    assert!(!group.members[BLOCKED_MEMBER].view().configuration.contains(NodeId(1)));
    for _ in 0..20 {
        group.now.0 += SECOND;
        group.fire(BLOCKED_MEMBER, Timer::Upkeep);
        group.settle_without(&[NodeId(2)]);
    }
    assert!(!is_held_up(&group));
}

/// Another member, which is held up behind an entry, asks for a snapshot.
fn want_snapshot(group: &mut Group, from: usize, to: usize, after: LogIndex) {
    let [from, to] = [from, to].map(|index| NodeId(index as u64 + 1));
    let message = StoreMessage::WantSnapshot { after };
    group.deliver(PeerMessage::Store { from, to, message });
    group.settle();
}

/// A group in which one member's newest snapshot is damaged, and behind its older one an entry
/// needs a record that is damaged there and that the others have forgotten. Their own snapshots are
/// of entries between those two. The results beside it are the indices of both.
fn with_damaged_snapshot() -> (Group, LogIndex, LogIndex) {
    let mut group = Group::with(3, |config| {
        config.snapshot_every =
            if config.id == NodeId(BLOCKED_MEMBER as u64 + 1) { 10 } else { 1000 };
    });
    group.campaign(0);
    group.settle();
    let newest = |group: &Group| group.members[BLOCKED_MEMBER].view().snapshot.index;
    let write_until_snapshot = |group: &mut Group| {
        let before = newest(group);
        while newest(group) == before {
            group.write([put("a", "1")]);
            group.beat(0);
        }
        newest(group)
    };
    group.write([put("b", "1")]);
    let older = write_until_snapshot(&mut group);
    group.write([put("a", "1"), keep_value("b")]);
    group.beat(0);
    for other in [0, 1] {
        want_snapshot(&mut group, BLOCKED_MEMBER, other, LogIndex::ZERO);
        let between = group.members[other].view().snapshot.index;
        assert!(between > older, "it has taken one for this");
    }
    let damaged = write_until_snapshot(&mut group);
    forget_old_records(&mut group);
    for other in [0, 1] {
        assert!(group.members[other].view().snapshot.index < damaged);
    }
    assert_eq!(newest(&group), damaged);
    let disk = &mut group.disks[BLOCKED_MEMBER];
    let files = disk.list(&DiskPath::new("member/snap").expect("a valid name"));
    let file = files.expect("it is there").into_iter().max().expect("it has two");
    let bits = disk.durable_end(&file) * 8;
    assert!(disk.flip_bit(&file, bits / 2));
    group.rot(BLOCKED_MEMBER, &[".data"]);
    (group, older, damaged)
}

#[test]
fn a_member_that_is_held_up_before_its_damaged_snapshot_takes_none_until_it_is_past_that() {
    let (mut group, older, damaged) = with_damaged_snapshot();
    let recovery = group.power_loss(BLOCKED_MEMBER);
    assert_eq!((recovery.snapshot, recovery.damaged_snapshots.len()), (Some(older), 1));
    let applied = group.members[BLOCKED_MEMBER].applied();
    assert!(older < applied && applied < damaged, "{older}, {applied}, {damaged}");
    want_snapshot(&mut group, 1, BLOCKED_MEMBER, older);
    assert_eq!(group.members[BLOCKED_MEMBER].view().snapshot.index, older);
    // The peers' snapshots are too old as well, so they take newer ones.
    wait(&mut group, 0);
    assert_whole(&group, 0);
    assert_eq!(group.members[BLOCKED_MEMBER].health().fetched, 1);
    let recovery = group.power_loss(BLOCKED_MEMBER);
    assert!(recovery.snapshot >= Some(damaged), "{recovery:?}");
    assert_eq!(recovery.damaged_snapshots, []);
}

#[test]
fn a_member_starts_from_an_older_snapshot_however_often_it_is_to_take_one() {
    let (mut group, older, damaged) = with_damaged_snapshot();
    for _ in 0..3 {
        let mut config = group.next_life(BLOCKED_MEMBER);
        config.snapshot_every = 1;
        let disk = &mut group.disks[BLOCKED_MEMBER];
        let (member, recovery) = Member::start(config, disk, group.now).expect("it has others");
        assert_eq!(recovery.snapshot, Some(older));
        assert!(older < member.applied() && member.applied() < damaged);
    }
}

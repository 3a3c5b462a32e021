//! Members compact their logs, and send a snapshot to a follower that needs compacted entries.

use std::collections::BTreeSet;

use quorate_mvcc::{ChunkId, CompactRequest, DeleteRangeRequest, Revision, SegmentId};
use quorate_raft::{LogIndex, NodeId, Role};
use quorate_vfs::{DiskOp, DiskPath, ReadDisk};
use quorate_wal::inspect::{self, ItemKind};

use super::cluster_harness::{Group, get, put, value};
use super::slow_store;
use quorate_member::{Config, DiskQueue, Member, PeerMessage, Request, StoreMessage, Time, Timer};

pub(super) fn often(config: &mut Config) {
    config.snapshot_every = 5;
    config.snapshot_keep = 2;
    config.wal.segment_bytes = 1 << 12;
}

pub(super) fn led(size: usize) -> Group {
    let mut group = Group::with(size, often);
    group.campaign(0);
    group.settle();
    assert_eq!(group.members[0].view().role, Role::Leader);
    group
}

pub(super) fn write(group: &mut Group, count: usize) {
    group.write((0..count).map(|_| put("a", "1")));
}

#[test]
fn the_log_is_shortened_behind_a_snapshot() {
    let mut group = led(1);
    write(&mut group, 40);
    let view = group.members[0].view();
    let snapshot = view.snapshot.index;
    assert!(snapshot > LogIndex(30), "{snapshot}");
    assert_eq!(view.log.base(), LogIndex(snapshot.0 - 2));
    assert!(group.members[0].entry(view.log.base()).is_none(), "its payload is forgotten too");
    let files = group.disks[0].list(&DiskPath::new("member/snap").unwrap()).unwrap();
    assert_eq!(files.len(), 2, "the newest, and the one before it: {files:?}");
}

#[test]
fn the_log_is_shortened_before_its_payloads_take_too_much_memory() {
    let mut group = Group::with(1, |config| config.snapshot_bytes = 10_000);
    group.campaign(0);
    group.settle();
    let (limit, large) = (10_000, &*"x".repeat(1000).leak());
    for _ in 0..40 {
        group.write([put("a", large)]);
        let log = group.members[0].view().log;
        let entries = (log.base().0 + 1..=log.last_index().0).map(LogIndex);
        let payload = |index| group.members[0].entry(index).map_or(0, |entry| entry.payload.len());
        let bytes: usize = entries.map(payload).sum();
        assert!(bytes <= limit + large.len() + 1000, "{bytes} bytes");
    }
    let view = group.members[0].view();
    let kept = view.snapshot.index.0 - view.log.base().0;
    assert!((1..=5).contains(&kept), "half of the bytes stay behind the snapshot: {kept}");
}

#[test]
fn the_log_never_notes_a_snapshot_that_its_own_commit_index_does_not_cover() {
    // etcd's reader passes over those.
    let mut group = led(1);
    let mut snapshots = 0;
    for _ in 0..40 {
        write(&mut group, 1);
        let (mut noted, mut commit) = (0, 0);
        let (disk, dir) = (&group.disks[0], DiskPath::new("member/wal").unwrap());
        let (segments, _) = inspect::segments(disk, &dir).unwrap();
        for segment in &segments {
            inspect::segment(disk, segment, None, |found| match found.what {
                ItemKind::Snapshot(snapshot) => noted = snapshot.index,
                ItemKind::HardState(state) => commit = state.commit,
                _ => {}
            })
            .unwrap();
        }
        assert!(noted <= commit, "the snapshot at {noted}, where {commit} is committed");
        snapshots = snapshots.max(noted);
    }
    assert!(snapshots > 30, "{snapshots}");
}

#[test]
fn a_restart_begins_with_the_newest_snapshot() {
    let mut group = led(1);
    write(&mut group, 23);
    let snapshot = group.members[0].view().snapshot.index;
    let mut config = super::cluster_harness::config(0, 1, 9);
    often(&mut config);
    let (member, recovery) =
        Member::start(config, &mut group.disks[0], Time(0)).expect("it was written by a member");
    assert_eq!(recovery.snapshot, Some(snapshot));
    assert!(recovery.entries < 6, "only what came after it: {}", recovery.entries);
    assert!(member.applied() >= snapshot);
    group.power_loss(0);
    group.campaign(0);
    group.settle();
    assert_eq!(group.members[0].store().revision(), Revision(24));
}

#[test]
fn a_follower_that_is_far_behind_gets_the_state() {
    let mut group = led(3);
    write_without(&mut group, 2);
    assert!(group.members[0].view().log.base() > group.members[2].view().log.last_index());
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
    assert!(group.members[2].view().snapshot.index > LogIndex::ZERO);
    assert_eq!(group.members[2].store().revision(), group.members[0].store().revision());
    // The member can then lead, also after a power loss.
    group.power_loss(2);
    group.messages.clear();
    group.campaign(2);
    group.settle();
    let read = group.ask(2, get("a"));
    group.settle();
    assert_eq!(value(group.answer(read)).as_deref(), Some(&b"1"[..]));
}

#[test]
fn a_snapshot_that_is_lost_is_sent_again() {
    let mut group = led(3);
    group.power_loss(2);
    write_without(&mut group, 2);
    group.fire(0, Timer::Heartbeat);
    let mut lost = 0;
    // Every snapshot is lost for a while.
    for _ in 0..6 {
        while let Some(message) = group.messages.pop_front() {
            if is_snapshot(&message) {
                lost += 1;
            } else {
                group.deliver(message);
            }
            for index in 0..3 {
                while !group.batches[index].is_empty() {
                    group.sync(index);
                }
            }
        }
        group.fire(0, Timer::Heartbeat);
    }
    assert_eq!(lost, 1, "it is taken to be under way");
    group.now.0 += 60_000_000_000;
    group.fire(0, Timer::Upkeep);
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
}

#[test]
fn a_follower_fetches_a_snapshot_no_faster_than_its_disk_writes_it() {
    let mut group = Group::with(3, |config| {
        often(config);
        config.chunk_bytes = 64;
    });
    group.campaign(0);
    group.settle();
    let (absent, large) = (group.members[2].view().id, &*"x".repeat(64).leak());
    for _ in 0..200 {
        group.ask(0, put("a", large));
        group.settle_without(&[absent]);
    }
    group.fire(0, Timer::Heartbeat);
    let mut fetches = 0;
    // No disk finishes a batch meanwhile.
    while let Some(message) = group.messages.pop_front() {
        if matches!(message, PeerMessage::Store { message: StoreMessage::Fetch { .. }, .. }) {
            fetches += 1;
        }
        group.deliver(message);
    }
    assert!((2..100).contains(&fetches), "{fetches} of more than 200 chunks");
    group.settle();
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
}

/// Lets the leader send a snapshot to its last follower, and holds back that follower's request for
/// the first chunk. Returns the snapshot's index and that chunk.
pub(super) fn begin_transfer(group: &mut Group) -> (LogIndex, ChunkId) {
    group.power_loss(2);
    write_without(group, 2);
    group.fire(0, Timer::Heartbeat);
    let mut request = None;
    while let Some(message) = group.messages.pop_front() {
        match message {
            PeerMessage::Store { message: StoreMessage::Fetch { index, chunk }, .. } => {
                request = Some((index, chunk));
            }
            other => group.deliver(other),
        }
        while let Some(index) = group.batches.iter().position(|batches| !batches.is_empty()) {
            group.sync(index);
        }
    }
    request.expect("the follower asks for the first chunk")
}

/// The last follower's request to the leader.
pub(super) fn fetch(index: LogIndex, chunk: ChunkId) -> PeerMessage {
    let message = StoreMessage::Fetch { index, chunk };
    PeerMessage::Store { from: NodeId(3), to: NodeId(1), message }
}

#[test]
fn requests_for_the_chunks_of_another_manifest_do_not_keep_a_transfer_alive() {
    let mut group = led(3);
    let (index, chunk) = begin_transfer(&mut group);
    let foreign = ChunkId { segment: SegmentId(1_000), ..chunk };
    // Twice the time after which an idle transfer expires.
    for _ in 0..60 {
        group.now.0 += 1_000_000_000;
        group.deliver(fetch(index, foreign));
        group.fire(0, Timer::Upkeep);
    }
    group.fire(0, Timer::Heartbeat);
    let mut is_sent_again = false;
    while let Some(message) = group.messages.pop_front() {
        is_sent_again |= is_snapshot(&message);
        group.deliver(message);
    }
    assert!(is_sent_again);
}

/// A leader whose follower was sent a snapshot and asks for what these fetches make of its first
/// one, again and again. Says between which two snapshots.
fn asked_again(fetches: impl Fn(&ChunkId) -> Vec<ChunkId>) -> (LogIndex, LogIndex) {
    let mut group = led(3);
    let (index, chunk) = begin_transfer(&mut group);
    let before = group.members[0].view().snapshot.index;
    for _ in 0..10 {
        for chunk in fetches(&chunk) {
            group.deliver(fetch(index, chunk));
        }
    }
    group.settle();
    (before, group.members[0].view().snapshot.index)
}

#[test]
fn a_leader_takes_another_snapshot_if_the_last_one_cannot_be_sent_whole() {
    let (before, after) = asked_again(|chunk| vec![*chunk]);
    assert!(after > before, "{before}");
    // A damaged record that lies in two chunks.
    let (before, after) = asked_again(|chunk| {
        let len = chunk.len / 2;
        vec![ChunkId { len, ..*chunk }, ChunkId { offset: chunk.offset + u64::from(len), ..*chunk }]
    });
    assert!(after > before, "{before}");
}

#[test]
fn a_slow_store_does_not_stall_a_leader_that_has_replaced_a_refused_snapshot() {
    let mut group = led(3);
    let (index, chunk) = begin_transfer(&mut group);
    for _ in 0..10 {
        group.deliver(fetch(index, chunk));
    }
    group.settle();
    write(&mut group, 1);
    group.members[0].replace_snapshot();
    group.fire(0, Timer::Upkeep);
    while group.sync_queue(0, DiskQueue::Log) {}
    slow_store::pass(&mut group, 0, 10);
    assert!(group.members[0].is_writing() && !group.members[0].is_disk_stalled());
}

#[test]
fn a_leader_that_cannot_commit_sends_its_store_in_place_of_a_damaged_snapshot() {
    let mut group = Group::with(3, |config| {
        often(config);
        config.snapshot_every = 1;
        config.store.segment_bytes = 256;
    });
    group.campaign(0);
    group.settle();
    write_without(&mut group, 2);
    let revision = group.members[0].store().revision();
    group.ask(0, Request::Compact(CompactRequest { revision }));
    group.settle_without(&[NodeId(3)]);
    let applied = group.members[0].applied();
    assert_eq!(group.members[0].view().snapshot.index, applied);

    // The compaction drops the first segment from the store, so the leader never repairs it.
    let first = DiskPath::new("member/store/0000000000000001.data").expect("a valid name");
    let bit = group.disks[0].durable_end(&first) * 4;
    assert!(group.disks[0].flip_bit(&first, bit));
    let deaf = [NodeId(2), NodeId(3)];
    for round in 0..40 {
        group.now = Time(group.now.0 + 1_000_000_000);
        group.fire(0, Timer::Upkeep);
        group.fire(0, Timer::Heartbeat);
        group.fire(2, Timer::Upkeep);
        group.settle_without(if round < 10 { &deaf } else { &deaf[..1] });
    }
    assert!(group.members[2].applied() > applied);
    assert_eq!(group.members[2].store().digest(), group.members[0].store().digest());
}

fn is_snapshot(message: &PeerMessage) -> bool {
    let PeerMessage::Raft { message, .. } = message else { return false };
    matches!(message.body, quorate_raft::Body::Snapshot(_))
}

/// Writes that a member does not hear of.
pub(super) fn write_without(group: &mut Group, index: usize) {
    ask_without(group, index, &put("a", "1"));
}

fn ask_without(group: &mut Group, index: usize, request: &Request) {
    for _ in 0..20 {
        group.ask(0, request.clone());
        loop {
            let id = index as u64 + 1;
            group.messages.retain(|message| match message {
                PeerMessage::Raft { message, .. } => message.to.0 != id && message.from.0 != id,
                _ => true,
            });
            if let Some(message) = group.messages.pop_front() {
                group.deliver(message);
            } else if let Some(at) = group.batches.iter().position(|batches| !batches.is_empty()) {
                group.sync(at);
            } else {
                break;
            }
        }
    }
}

#[test]
fn a_snapshot_without_a_readable_state_is_not_installed() {
    let mut group = led(3);
    group.power_loss(2);
    write_without(&mut group, 2);
    group.fire(0, Timer::Heartbeat);
    let mut damaged = 0;
    while let Some(mut message) = group.messages.pop_front() {
        if is_snapshot(&message)
            && let PeerMessage::Raft { payloads, .. } = &mut message
        {
            payloads[0] = payloads[0].slice(1..);
            damaged += 1;
        }
        group.deliver(message);
        for index in 0..3 {
            while !group.batches[index].is_empty() {
                group.sync(index);
            }
        }
    }
    assert_eq!(damaged, 1);
    assert_eq!(group.members[2].view().snapshot.index, LogIndex::ZERO);
    group.now.0 += 60_000_000_000;
    group.fire(0, Timer::Upkeep);
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
}

/// Carries everything out but the last chunk of a snapshot, whose chunks have 300 bytes.
fn deliver_up_to_last_chunk(group: &mut Group) -> PeerMessage {
    let is_last_chunk = |message: &PeerMessage| match message {
        PeerMessage::Store { message: StoreMessage::Chunk { chunk, .. }, .. } => chunk.len < 300,
        _ => false,
    };
    loop {
        while let Some(index) = group.batches.iter().position(|batches| !batches.is_empty()) {
            group.sync(index);
        }
        let message = group.messages.pop_front().expect("a snapshot is on its way");
        if is_last_chunk(&message) {
            return message;
        }
        group.deliver(message);
    }
}

#[test]
fn a_transfer_waits_until_the_last_ones_file_operations_are_done() {
    let mut group = Group::with(3, |config| {
        often(config);
        config.chunk_bytes = 300;
    });
    group.campaign(0);
    group.settle();
    write_without(&mut group, 2);
    let nothing = DeleteRangeRequest { key: "b".into(), ..DeleteRangeRequest::default() };
    let changes_nothing = Request::DeleteRange(nothing);
    ask_without(&mut group, 2, &changes_nothing);
    group.fire(0, Timer::Heartbeat);
    let last_chunk = deliver_up_to_last_chunk(&mut group);
    // All chunks have arrived, but the receiver knows no leader, and its disk is slow.
    group.fire(2, Timer::Election);
    group.deliver(last_chunk);
    let slow = std::mem::take(&mut group.batches[2]);
    assert!(!slow.is_empty());
    group.messages.clear();
    // A newer one is of the same store.
    ask_without(&mut group, 2, &changes_nothing);
    group.now.0 += 60_000_000_000;
    group.fire(0, Timer::Upkeep);
    group.fire(0, Timer::Heartbeat);
    loop {
        let message = group.messages.pop_front().expect("another snapshot is on its way");
        let is_it = is_snapshot(&message);
        group.deliver(message);
        if is_it {
            break;
        }
    }
    group.batches[2] = slow;
    group.settle();
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
}

/// The files of the last member's store.
fn store_files(group: &Group) -> BTreeSet<DiskPath> {
    let store = DiskPath::new("member/store").expect("a valid name");
    group.disks[2].list(&store).expect("it is there").into_iter().collect()
}

#[test]
fn parts_of_a_snapshot_that_is_no_longer_needed_are_removed() {
    for is_all_here in [true, false] {
        let mut group = Group::with(3, |config| {
            often(config);
            config.chunk_bytes = 300;
            if config.id == NodeId(2) {
                config.snapshot_keep = 1000;
            }
        });
        group.campaign(0);
        group.settle();
        write_without(&mut group, 2);
        group.fire(0, Timer::Heartbeat);
        let last_chunk = deliver_up_to_last_chunk(&mut group);
        // Nobody leads, so that consensus is not asked whether it takes the snapshot.
        group.fire(2, Timer::Election);
        if is_all_here {
            group.deliver(last_chunk);
        }
        group.messages.clear();
        group.settle();
        let fetched = store_files(&group);
        assert!(!fetched.is_empty());
        // The next leader still has all of the log.
        group.campaign(1);
        group.settle();
        group.beat(1);
        assert_eq!(group.members[1].view().role, Role::Leader);
        assert_eq!(group.members[2].applied(), group.members[1].applied());
        // No client writes, so the member takes no further snapshot.
        for _ in 0..3 {
            group.fire(2, Timer::Upkeep);
            group.settle();
        }
        let left: Vec<_> = store_files(&group).intersection(&fetched).cloned().collect();
        assert_eq!(left, [], "all of it was here: {is_all_here}");
        assert!(group.halted.is_empty());
        // Nothing was removed that is needed.
        group.power_loss(2);
        group.beat(1);
        let [one, other] = [1, 2].map(|index| group.members[index].store().digest());
        assert_eq!(one, other);
    }
}

#[test]
fn a_snapshot_that_the_leaders_overtakes_is_removed() {
    let mut group = led(3);
    write(&mut group, 20);
    group.beat(0);
    let writes_snapshot = |operation: &DiskOp| operation.path().name().ends_with(".snap");
    // Its disk is slow, from the moment on that it writes a snapshot.
    let is_it = |group: &Group| {
        let mut operations = group.batches[2].iter().flat_map(|(_, operations)| operations);
        operations.any(writes_snapshot)
    };
    group.ask(0, put("a", "1"));
    while !is_it(&group) {
        if !group.sync_or_deliver() {
            group.fire(0, Timer::Heartbeat);
            group.ask(0, put("a", "1"));
        }
    }
    let slow = std::mem::take(&mut group.batches[2]);
    let before = group.members[2].view().snapshot.index;
    let own = group.members[2].applied();
    group.settle_without(&[NodeId(3)]);
    write_without(&mut group, 2);
    group.now.0 += 60_000_000_000;
    group.fire(0, Timer::Upkeep);
    group.beat(0);
    let leaders = group.members[2].view().snapshot.index;
    assert!(before < own && own < leaders, "{before}, {own}, {leaders}");
    group.batches[2] = slow;
    group.settle();
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
    // All files are looked at more than once.
    for _ in 0..20 {
        group.fire(2, Timer::Upkeep);
        group.settle();
    }
    let files = group.disks[2].list(&DiskPath::new("member/snap").expect("a valid name"));
    let files = files.expect("it is there");
    assert_eq!(files.len(), 1, "the log begins with the leader's: {files:?}");
    assert_eq!(group.members[2].health().snapshots_rewritten, 0, "nothing was damaged");
}

#[test]
fn a_snapshot_of_which_the_log_does_not_know_is_removed_at_a_start() {
    let mut group = led(3);
    write(&mut group, 20);
    group.beat(0);
    let ends_snapshot = |operation: &DiskOp| matches!(operation, DiskOp::SyncDir { dir } if dir.as_str() == "member/snap");
    let written = |group: &Group| {
        let (_, operations) = group.batches[2].front()?;
        let end = operations.iter().position(ends_snapshot)?;
        Some(operations[..=end].to_vec())
    };
    let operations = loop {
        if let Some(operations) = written(&group) {
            break operations;
        }
        if !group.sync_or_deliver() {
            group.fire(0, Timer::Heartbeat);
            group.ask(0, put("a", "1"));
        }
    };
    // The power goes when the file is there, and the log's record of it is not.
    let files = |group: &Group| {
        group.disks[2]
            .list(&DiskPath::new("member/snap").expect("a valid name"))
            .expect("it is there")
    };
    let before = files(&group);
    DiskOp::execute_all(&operations, &mut group.disks[2]).expect("the disk is sound");
    assert!(files(&group).len() > before.len());
    group.power_loss(2);
    assert_eq!(files(&group), before);
    group.settle();
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
}

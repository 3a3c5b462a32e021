//! Damage that no peer can repair in an open store: the member is alone, or cannot identify the
//! damaged record.

use std::collections::BTreeSet;

use quorate_mvcc::{DamagedPart, RangeRequest, Revision};
use quorate_raft::{Change, MembershipChange, NodeId};
use quorate_vfs::{Disk, DiskPath, MemDisk, ReadDisk};

use super::cluster_harness::{Group, SECOND, get, put, value};
use quorate_member::{
    Config, HaltReason, Member, PeerMessage, Reader, RecoveryError, Request, StoreMessage, Timer,
};

/// Small files, so that the log and the older snapshot soon drop the first write.
fn forgetful(config: &mut Config) {
    config.snapshot_every = 5;
    config.snapshot_keep = 2;
    config.wal.segment_bytes = 1 << 10;
    config.store.segment_bytes = 400;
    config.store.flush_bytes = 100;
}

/// A member that is alone, or the last of several, and has written one key at first and another one
/// many times since.
fn aged(size: usize, adjust: fn(&mut Config)) -> Group {
    let mut group = Group::with(size, adjust);
    group.campaign(0);
    group.settle();
    group.write([put("first", "a value that is nowhere else")]);
    group.write((0..60).map(|_| put("other", "the same again")));
    group.beat(0);
    group
}

/// Runs maintenance until a member halts; `None` if none does.
fn look_after(group: &mut Group, rounds: u64) -> Option<HaltReason> {
    for _ in 0..rounds {
        group.now.0 += SECOND;
        for index in 0..group.members.len() {
            group.fire(index, Timer::Upkeep);
        }
        group.settle();
        if let Some((index, reason)) = group.halted.pop() {
            assert_eq!(index, group.members.len() - 1);
            return Some(reason);
        }
    }
    None
}

fn store_files(disk: &MemDisk) -> BTreeSet<DiskPath> {
    let files = disk.list(&DiskPath::new("member/store").expect("a path"));
    files.expect("it is there").into_iter().collect()
}

#[test]
fn a_single_member_restores_rotten_records_from_its_log() {
    // The log reaches back to the beginning.
    let mut group = aged(1, |config| config.snapshot_every = 5);
    group.rot(0, &[".data"]);
    assert_eq!(look_after(&mut group, 4), None);
    let health = group.members[0].health();
    assert!(health.found > 50 && health.repaired == health.found, "{health:?}");
    // The repair survives a restart, which empties the cache.
    let recovery = group.power_loss(0);
    assert!(recovery.snapshot.is_some());
    group.settle();
    let read = group.ask(0, get("first"));
    group.settle();
    let found = value(group.answer(read));
    assert_eq!(found.as_deref(), Some(&b"a value that is nowhere else"[..]));
    assert_eq!(group.members[0].store().revision(), Revision(62));
    assert_eq!(look_after(&mut group, 4), None);
    assert_eq!(group.members[0].health().found, 0);
}

#[test]
fn a_member_asks_its_last_peer_for_a_record_while_the_removal_is_not_committed() {
    let mut group = aged(2, forgetful);
    // The restart empties the cache.
    group.power_loss(1);
    group.beat(0);
    group.ask(0, Request::ChangeMembers(MembershipChange::single(Change::Remove(NodeId(1)))));
    group.settle_without(&[NodeId(1)]);
    assert_eq!(group.members[1].view().configuration.members(), [NodeId(2)]);
    group.rot(1, &[".data"]);
    assert_eq!(look_after(&mut group, 8), None);
    let health = group.members[1].health();
    assert!(health.found > 0 && health.repaired == health.found, "{health:?}");
}

#[test]
fn a_record_that_only_the_cache_still_has_is_restored_from_there() {
    for (size, peers_answer) in [(1, false), (3, true), (3, false)] {
        let mut group = aged(size, forgetful);
        group.ask(0, get("first"));
        group.settle();
        group.rot(0, &[".data"]);
        for _ in 0..4 {
            group.now.0 += SECOND;
            group.fire(0, Timer::Upkeep);
            if !peers_answer {
                group.settle_without(&[NodeId(2), NodeId(3)]);
            }
            // The peers answer as if they were far behind.
            while group.sync_or_deliver() {
                for message in &mut group.messages {
                    if let PeerMessage::Store {
                        message: StoreMessage::Record { record, .. }, ..
                    } = message
                    {
                        *record = None;
                    }
                }
            }
        }
        assert_eq!(group.halted, [], "{size}");
        group.power_loss(0);
        group.campaign(0);
        group.settle();
        let read = group.ask(0, get("first"));
        group.settle();
        let found = value(group.answer(read));
        assert_eq!(found.as_deref(), Some(&b"a value that is nowhere else"[..]), "{size}");
        assert_eq!(group.members[0].health().found, 0, "{size}");
    }
}

#[test]
fn while_the_peers_are_down_a_cached_record_does_not_wait_behind_those_that_need_them() {
    let mut group = aged(3, forgetful);
    group.power_loss(0);
    group.campaign(0);
    group.settle();
    let revision = Some(Revision(50));
    let late = RangeRequest { key: "other".into(), revision, ..RangeRequest::default() };
    group.ask(0, Request::Range(late));
    group.settle();
    group.rot(0, &[".data"]);
    for _ in 0..4 {
        group.now.0 += SECOND;
        group.fire(0, Timer::Upkeep);
        group.settle_without(&[NodeId(2), NodeId(3)]);
    }
    let damaged = Vec::from_iter(group.members[0].damage().filter_map(|it| match &it.part {
        DamagedPart::Record { change, .. } => Some(change.as_ref()?.revision.0),
        DamagedPart::Keys => None,
    }));
    assert!((2..40).all(|revision| damaged.contains(&revision)), "{damaged:?}");
    assert!(!damaged.contains(&50));
}

#[test]
fn a_record_is_not_taken_for_lost_if_its_keys_file_rots_after_it_has_named_it() {
    let mut group = aged(1, |config| {
        forgetful(config);
        config.store.cache_bytes = 0;
    });
    group.rot(0, &[".data"]);
    // The member remembers only the last block of keys that it has read.
    let revision = Some(Revision(50));
    let later = RangeRequest { key: "other".into(), revision, ..RangeRequest::default() };
    for read in [get("first"), Request::Range(later)] {
        group.ask(0, read);
        group.settle();
    }
    assert_eq!(group.members[0].damage().count(), 2);
    group.rot(0, &[".keys"]);
    let reason = look_after(&mut group, 8);
    assert!(matches!(reason, Some(HaltReason::Unrepairable(_))), "{reason:?}");
}

#[test]
fn a_single_member_that_lost_a_record_accepts_nothing_even_after_a_restart() {
    let mut group = aged(1, forgetful);
    let sound = group.disks[0].clone();
    group.rot(0, &[".data"]);
    // The member halts at once, since restoring a backup would lose any further write.
    group.now.0 += SECOND;
    group.fire(0, Timer::Upkeep);
    let late = group.ask(0, put("late", "1"));
    group.settle();
    assert!(!group.replies.contains_key(&late), "it is not taken");
    let [(0, reason @ HaltReason::NoCopy(damage))] = &group.halted[..] else {
        panic!("{:?}", group.halted);
    };
    let text = reason.to_string();
    for part in ["b\"first\" at revision 2", "neither the log", "store verify", "backup"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let damage = damage.clone();
    for _ in 0..2 {
        let config = group.next_life(0);
        let refused = Member::start(config, &mut group.disks[0], group.now).map(|_| ());
        let Err(RecoveryError::RecordLost(found)) = refused else { panic!("{refused:?}") };
        assert_eq!((found.segment, found.part), (damage.segment, damage.part.clone()));
    }
    // Somebody brings the files of the store back.
    for file in store_files(&sound) {
        let bytes = sound.read(&file, 0, sound.len(&file).expect("there") as usize);
        group.disks[0].write(&file, 0, &bytes.expect("there")).expect("room");
    }
    let config = group.next_life(0);
    let (member, _) = Member::start(config, &mut group.disks[0], group.now).expect("it is whole");
    assert_eq!(member.damage().count(), 0);
    let data = DiskPath::new("member").expect("a path");
    assert_eq!(group.disks[0].list(&data), Ok(Vec::new()), "the note is gone");
}

#[test]
fn a_member_with_lost_keys_files_starts_from_an_older_snapshot() {
    let mut group = aged(1, forgetful);
    // A segment that is complete, and that only the newest snapshot names.
    let id = loop {
        group.write([put("x", "something new")]);
        let member = &group.members[0];
        let [older, newest] = &member.manifests()[..] else { panic!("it keeps two") };
        let tail = member.store().segments().last().expect("it has some").id;
        let is_new = |id| id != tail && older.segments.iter().all(|info| info.id != id);
        if let Some(info) = newest.segments.iter().find(|info| is_new(info.id)) {
            break info.id;
        }
    };
    let revision = group.members[0].store().revision();
    let dir = DiskPath::new("member/store").expect("a path");
    for file in [id.data_file(&dir), id.keys_file(&dir)] {
        for bit in (0..group.disks[0].durable_end(&file) * 8).step_by(64) {
            group.disks[0].flip_bit(&file, bit);
        }
    }
    let reason = look_after(&mut group, 10);
    assert!(matches!(reason, Some(HaltReason::Unrepairable(_))), "{reason:?}");
    let recovery = group.power_loss(0);
    assert!(!recovery.set_aside.is_empty(), "the newest snapshot: {recovery:?}");
    group.settle();
    for key in ["first", "other", "x"] {
        let read = group.ask(0, get(key));
        group.settle();
        assert!(value(group.answer(read)).is_some(), "{key}");
    }
    assert_eq!(group.members[0].store().revision(), revision);
}

#[test]
fn a_member_that_cannot_name_its_damaged_records_takes_a_peers_store_even_if_nobody_writes() {
    for member in [0, 2] {
        let mut group = aged(3, |config| config.snapshot_every = 5);
        group.rot(member, &[".data", ".keys"]);
        assert_eq!(recover(&mut group, member), 1);
    }
}

#[test]
fn a_member_halts_for_a_lost_segment_if_no_peer_has_a_better_store() {
    let mut group = aged(2, |config| config.snapshot_every = 5);
    (0..2).for_each(|member| group.rot(member, &[".data", ".keys"]));
    assert_eq!(look_after(&mut group, 16), None, "it asks first");
    for _ in 0..16 {
        group.now.0 += SECOND;
        (0..2).for_each(|member| group.fire(member, Timer::Upkeep));
        group.settle();
    }
    let halted = &group.halted[..];
    assert!(matches!(halted, [(_, HaltReason::Unrepairable(_)), _]), "{halted:?}");
}

#[test]
fn a_member_with_a_lost_segment_outlasts_a_peer_that_sends_no_chunk() {
    let mut group = aged(3, |config| config.snapshot_every = 5);
    group.rot(2, &[".data", ".keys"]);
    let mut silent = None;
    for _ in 0..60 {
        group.now.0 += SECOND;
        (0..3).for_each(|member| group.fire(member, Timer::Upkeep));
        group.fire(0, Timer::Heartbeat);
        while group.sync_or_deliver() {
            group.messages.retain(|it| match it {
                PeerMessage::Store { to, message: StoreMessage::Fetch { .. }, .. } => {
                    to != silent.get_or_insert(*to)
                }
                _ => true,
            });
        }
        assert_eq!(group.halted, []);
    }
    assert!(silent.is_some());
    assert_eq!(recover(&mut group, 2), 1);
}

/// Demands that the member gets the others' store without halting, and keeps it across a restart.
/// Returns how many offered snapshots it has loaded.
fn recover(group: &mut Group, member: usize) -> u64 {
    for _ in 0..40 {
        assert_eq!(look_after(group, 1), None);
        group.fire(member, Timer::Compaction);
        group.beat(0);
    }
    assert_eq!(group.members[member].damage().count(), 0);
    let offers = group.members[member].health().fetched;
    let hash = |group: &Group, at: usize| {
        group.members[at].store().reader(&group.disks[at]).hash_kv(None).expect("it is whole")
    };
    assert_eq!(hash(group, member), hash(group, 1));
    let recovery = group.power_loss(member);
    assert_eq!((recovery.set_aside, recovery.store.rebuilt), (vec![], vec![]));
    offers
}

/// The last member misses so many writes that it needs the leader's snapshot.
fn leave_behind(group: &mut Group) {
    for _ in 0..20 {
        group.ask(0, put("other", "in its absence"));
        group.settle_without(&[NodeId(3)]);
    }
}

/// The last member has the files of the leader's snapshot, and has not begun to load them.
fn with_waiting_snapshot() -> Group {
    let mut group = aged(3, forgetful);
    leave_behind(&mut group);
    group.hold_reads(2);
    for _ in 0..4 {
        group.beat(0);
        while let Some(batch) = group.take_read(2) {
            if batch.reader == Reader::Load {
                group.release_reads(2, batch);
                return group;
            }
            group.read(2, batch);
            group.settle();
        }
    }
    panic!("it gets no snapshot");
}

#[test]
fn a_waiting_snapshot_is_loaded_with_a_keys_file_that_was_rebuilt_meanwhile() {
    let mut group = with_waiting_snapshot();
    let dir = DiskPath::new("member/store").expect("a path");
    let shared = group.members[2].store().segments()[0].id.keys_file(&dir);
    assert!(group.disks[2].flip_bit(&shared, 100));
    assert_eq!(look_after(&mut group, 4), None);
    assert_eq!(group.members[2].health().repaired, 1);
    assert!(group.members[2].applied() < group.members[2].view().snapshot.index);
    assert_eq!(recover(&mut group, 2), 0);
}

#[test]
fn a_member_whose_received_snapshot_rots_takes_another() {
    for kinds in [&[".keys"][..], &[".keys", ".data"]] {
        for is_left_behind in [false, true] {
            let mut group = with_waiting_snapshot();
            group.rot(2, kinds);
            (0..8).for_each(|_| group.fire(2, Timer::Compaction));
            let first = group.members[2].view().snapshot.index;
            assert!(group.members[2].applied() < first);
            if is_left_behind {
                leave_behind(&mut group);
                group.beat(0);
                assert!(group.members[2].view().snapshot.index > first);
            }
            assert!(recover(&mut group, 2) == 1 || is_left_behind);
        }
    }
}

#[test]
fn a_member_whose_offered_snapshot_rots_takes_another() {
    let mut group = aged(3, |config| config.snapshot_every = 5);
    group.rot(2, &[".data", ".keys"]);
    let old = store_files(&group.disks[2]);
    let has_arrived = |file: &DiskPath| {
        !old.contains(file) && file.name().ends_with(".keys") && !file.name().starts_with("in-")
    };
    let arrived = (0..40).find_map(|_| {
        group.now.0 += SECOND;
        (0..3).for_each(|member| group.fire(member, Timer::Upkeep));
        group.fire(0, Timer::Heartbeat);
        while group.sync_or_deliver() {
            if let Some(file) = store_files(&group.disks[2]).into_iter().find(has_arrived) {
                return Some(file);
            }
        }
        None
    });
    assert!(group.disks[2].flip_bit(&arrived.expect("it fetches a store"), 100));
    assert_eq!(recover(&mut group, 2), 1);
}

#[test]
fn a_flipped_bit_of_the_log_costs_a_single_member_no_write() {
    let mut group = aged(1, |_| {});
    let log = DiskPath::new("member/wal").expect("a path");
    let file = group.disks[0].list(&log).expect("a log").remove(0);
    let bits = group.disks[0].durable_end(&file) * 8;
    for bit in (0..bits).step_by(997) {
        let mut disk = group.disks[0].clone();
        disk.flip_bit(&file, bit);
        let config = group.next_life(0);
        let (_, recovery) = Member::start(config, &mut disk, group.now).expect("it is one bit");
        assert_eq!((recovery.flipped_bits.len(), recovery.entries), (1, 63), "bit {bit}");
        // The next one makes two, and is refused with what is damaged.
        let mut disk = group.disks[0].clone();
        disk.flip_bit(&file, bits / 2);
        disk.flip_bit(&file, bits / 2 + 1);
        let before = format!("{disk:?}");
        let config = group.next_life(0);
        let refused = Member::start(config, &mut disk, group.now).expect_err("it is two bits");
        assert!(matches!(refused, RecoveryError::Alone { .. }), "{refused}");
        let text = refused.to_string();
        assert!(text.contains(file.name()) && text.contains("restore a backup"), "{text}");
        assert_eq!(format!("{disk:?}"), before, "nothing was changed");
    }
}

#[test]
fn a_keys_file_that_a_start_wrote_anew_is_whole_for_the_next_start() {
    for size in [1, 3] {
        let mut group = aged(size, |config| config.store.flush_bytes = 100);
        // The next snapshot is far away.
        group.write((0..5).map(|_| put("other", "once more")));
        group.members[0].replace_snapshot();
        look_after(&mut group, 4);
        group.rot(0, &[".keys"]);
        assert!(!group.power_loss(0).store.rebuilt.is_empty(), "{size}: it was damaged");
        group.campaign(0);
        group.settle();
        assert_eq!(look_after(&mut group, 4), None);
        assert_eq!(group.power_loss(0).store.rebuilt, [], "{size}");
    }
}

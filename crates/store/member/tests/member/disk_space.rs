//! The disk space that a compaction frees is released soon, without an operator.

use bytes::Bytes;
use quorate_mvcc::{CompactRequest, PutRequest};
use quorate_raft::LogIndex;
use quorate_vfs::{DiskPath, ReadDisk};

use super::cluster_harness::Group;
use quorate_member::{Config, Request, Timer};

const KEYS: u64 = 100;
const VALUE_BYTES: usize = 400;
const LIVE_BYTES: u64 = KEYS * (VALUE_BYTES as u64 + 60);
const SEGMENT_BYTES: u32 = 32 << 10;

fn small(config: &mut Config) {
    config.store.segment_bytes = SEGMENT_BYTES;
    config.store.flush_bytes = 4 << 10;
    config.wal.segment_bytes = 32 << 10;
    config.snapshot_every = 300;
    config.upkeep_bytes = 8 << 10;
}

fn led(size: usize) -> Group {
    let mut group = Group::with(size, small);
    group.campaign(0);
    group.settle();
    group
}

fn put(number: u64) -> Request {
    let key = Bytes::from(format!("key {:03}", number % KEYS));
    Request::Put(PutRequest { key, value: vec![7; VALUE_BYTES].into(), ..PutRequest::default() })
}

fn compact(group: &mut Group) {
    let revision = group.members[0].store().revision();
    group.write([Request::Compact(CompactRequest { revision })]);
}

fn store_bytes(group: &Group, index: usize) -> u64 {
    let disk = &group.disks[index];
    let files =
        disk.list(&DiskPath::new("member/store").expect("a valid name")).expect("it is there");
    files.iter().map(|file| disk.len(file).expect("it is there")).sum()
}

/// Lets some tenths of a second pass without requests.
fn idle(group: &mut Group) {
    for index in 0..group.members.len() {
        for _ in 0..10 {
            if group.timers.contains(&(index, Timer::Compaction)) {
                group.fire(index, Timer::Compaction);
                group.settle();
            }
        }
        group.fire(index, Timer::Upkeep);
        group.settle();
    }
    group.beat(0);
}

#[test]
fn a_store_that_is_overwritten_again_and_again_does_not_grow() {
    let mut group = led(1);
    let mut most = 0;
    for number in 0..KEYS * 100 {
        group.write([put(number)]);
        if number % KEYS == 0 {
            compact(&mut group);
            group.fire(0, Timer::Upkeep);
        }
        if number % 10 == 0 && group.timers.contains(&(0, Timer::Compaction)) {
            group.fire(0, Timer::Compaction);
        }
        group.settle();
        most = most.max(store_bytes(&group, 0));
    }
    assert!(most < 5 * LIVE_BYTES, "{most} bytes where {LIVE_BYTES} live");
}

#[test]
fn all_members_shrink_after_a_compaction_though_nobody_writes_any_more() {
    let mut group = led(3);
    group.write((0..KEYS * 20).map(put));
    let before = store_bytes(&group, 2);
    assert!(before > 15 * LIVE_BYTES, "{before}");
    compact(&mut group);
    let last = |group: &Group| group.members[0].view().log.last_index();
    let compacted = last(&group);
    for _ in 0..60 {
        idle(&mut group);
    }
    for index in 0..3 {
        let after = store_bytes(&group, index);
        assert!(after < 2 * LIVE_BYTES, "{after} bytes at {index} where {LIVE_BYTES} live");
    }
    // It is over: what is won by it is worth some entries.
    let settled = last(&group);
    assert!(settled.0 - compacted.0 <= 6, "{compacted} to {settled}");
    for _ in 0..20 {
        idle(&mut group);
    }
    assert_eq!(last(&group), settled);
    assert!(settled > LogIndex(KEYS * 20));
}

#[test]
fn an_awaited_compaction_pauses_only_for_the_disk() {
    let mut group = led(1);
    group.write((0..KEYS * 5).map(|number| put(if number % 5 == 0 { number / 5 } else { 0 })));
    compact(&mut group);
    let revision = group.members[0].store().revision();
    group.members[0].hasten_compactions();
    let mut pauses = 0;
    while !group.members[0].store().has_carried_out(revision) {
        assert!(group.members[0].has_pending_work());
        group.fire(0, Timer::Compaction);
        if !group.members[0].has_pending_work() {
            pauses += 1;
            group.settle();
        }
    }
    assert!(pauses > 1, "it does not spin while the disk writes");
    let segments = group.members[0].store().segments();
    assert!(segments.iter().map(|segment| segment.data_bytes).sum::<u64>() < 2 * LIVE_BYTES);
}

#[test]
fn a_defragmentation_ends_when_nobody_waits_for_it() {
    let sizes = [false, true].map(|has_left| {
        let mut group = led(1);
        group.write((0..KEYS).chain((0..KEYS).step_by(4)).map(put));
        compact(&mut group);
        group.members[0].defragment();
        if has_left {
            group.members[0].relax_compactions();
        }
        (0..10).for_each(|_| idle(&mut group));
        group.members[0].store().segments().iter().map(|segment| segment.data_bytes).sum::<u64>()
    });
    assert!(sizes[0] < sizes[1], "{sizes:?}");
}

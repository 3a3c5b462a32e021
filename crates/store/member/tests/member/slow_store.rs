//! What waits for a slow read of the store's files, and what does not.

use quorate_member::{Config, Error, Reader, Request, Timer};
use quorate_mvcc::{CompactRequest, PutRequest};
use quorate_raft::NodeId;

use super::cluster_harness::{Group, SECOND, get, put, value};
use super::disk_queues::settle_without_store;
use super::hung_disks::is_stalled_after;
use super::leases::grant;
use super::repair_from_peer::keep_value;
use super::snapshots::{often, write, write_without};

pub(super) fn cold(config: &mut Config) {
    config.store.cache_bytes = 0;
    config.store.flush_bytes = 1;
}

/// Three members with "a", "b" and "c" in their files. The first one leads, and does not scrub.
pub(super) fn stored(adjust: fn(&mut Config)) -> Group {
    let mut group = Group::with(3, adjust);
    group.campaign(0);
    group.settle();
    group.write(["a", "b", "c"].map(|key| put(key, "1")));
    group.members[0].set_scrub_interval(None);
    group.members[0].replace_snapshot();
    group.beat(0);
    group
}

/// Settles, and carries out the reads of some readers; those of the others hang for ever.
pub(super) fn finish_reads(group: &mut Group, index: usize, is_done: fn(Reader) -> bool) {
    loop {
        group.settle();
        match group.take_read(index) {
            Some(batch) if is_done(batch.reader) => {
                group.read(index, batch);
            }
            Some(_) => {}
            None if group.members[index].has_pending_work() => group.fire(index, Timer::Compaction),
            None => return,
        }
    }
}

/// Lets time pass for one member, whose batches and messages stay where they are.
pub(super) fn pass(group: &mut Group, index: usize, seconds: u64) {
    for _ in 0..seconds {
        group.now.0 += SECOND;
        group.fire(index, Timer::Housekeeping);
        group.fire(index, Timer::Upkeep);
    }
}

#[test]
fn a_write_to_another_place_does_not_repeat_a_read() {
    let mut group = stored(cold);
    group.hold_reads(0);
    let token = group.ask(0, get("a"));
    group.settle();
    let read = group.take_read(0).expect("nothing is cached");
    group.write([put("d", "1")]);
    group.read(0, read);
    assert_eq!(value(group.answer(token)), Some("1".into()));
}

#[test]
fn an_entry_reads_a_damaged_record_again_at_the_next_upkeep_and_not_before() {
    let mut group = stored(cold);
    group.hold_reads(0);
    group.rot(0, &[".data"]);
    let token = group.ask(0, keep_value("a"));
    group.settle();
    while let Some(read) = group.take_read(0) {
        group.read(0, read);
        if group.members[0].damage().next().is_some() {
            break;
        }
    }
    group.beat(0);
    assert!(group.take_read(0).is_none());
    // The same bits flip back, as if the disk had only misread them.
    group.rot(0, &[".data"]);
    group.fire(0, Timer::Upkeep);
    finish_reads(&mut group, 0, |reader| reader == Reader::Apply);
    group.answer(token).expect("it is applied");
}

#[test]
fn an_entry_stops_waiting_for_a_read_that_only_a_client_who_has_left_needs() {
    let mut group = stored(cold);
    group.hold_reads(0);
    let put = PutRequest { key: "a".into(), prev_kv: true, ..PutRequest::default() };
    let token = group.ask(0, Request::Put(put));
    finish_reads(&mut group, 0, |_| false);
    pass(&mut group, 0, 7);
    assert_eq!(group.answer(token), Err(Error::TimedOut));
    assert_eq!(group.members[0].applied(), group.members[0].view().commit);
}

#[test]
fn no_lease_expires_and_the_log_goes_on_while_an_entry_waits_for_a_read() {
    let mut group = stored(cold);
    group.write([grant(1, 2)]);
    group.hold_reads(0);
    group.ask(0, keep_value("a"));
    group.settle();
    group.ask(0, put("d", "1"));
    group.settle();
    let last = group.members[0].view().log.last_index();
    pass(&mut group, 0, 5);
    assert_eq!(group.members[0].view().log.last_index(), last, "renewals would wait too");
    group.ask(0, put("d", "2"));
    assert!(!group.members[0].is_disk_stalled(), "the log's last batch took no time");
}

#[test]
fn a_follower_that_waits_for_a_chunk_blocks_its_leader_beside_a_read_that_nobody_needs() {
    let mut group = stored(|config| {
        cold(config);
        often(config);
    });
    write_without(&mut group, 2);
    group.hold_reads(0);
    let put = PutRequest { key: "b".into(), prev_kv: true, ..PutRequest::default() };
    group.ask(0, Request::Put(put));
    for _ in 0..9 {
        group.settle_without(&[NodeId(3)]);
        while group.take_read(0).is_some() {}
        pass(&mut group, 0, 1);
    }
    assert!(!group.members[0].is_disk_stalled(), "the put's client has left");
    group.beat(0);
    let read = group.take_read(0).expect("the follower needs a snapshot");
    assert_eq!(read.reader, Reader::Chunk(NodeId(3)));
    assert!(!is_stalled_after(&mut group, 7));
    assert!(is_stalled_after(&mut group, 1));
}

#[test]
fn a_stall_counts_from_the_first_block_if_both_a_read_and_the_stores_queue_hang() {
    let mut group = stored(|config| {
        cold(config);
        config.max_unwritten_bytes = 4_000;
    });
    group.hold_reads(0);
    group.ask(0, put("d", "1"));
    group.ask(0, keep_value("a"));
    settle_without_store(&mut group);
    assert!(!is_stalled_after(&mut group, 7));
    let large = PutRequest { key: "e".into(), value: vec![0; 4_000].into(), ..Default::default() };
    group.ask(0, Request::Put(large));
    assert!(is_stalled_after(&mut group, 1));
}

#[test]
fn a_leaders_snapshot_ends_the_wait_for_an_entrys_read() {
    let mut group = stored(|config| {
        cold(config);
        often(config);
    });
    group.hold_reads(2);
    group.write([keep_value("a")]);
    group.beat(0);
    finish_reads(&mut group, 2, |_| false);
    assert!(group.members[2].applied() < group.members[0].applied());
    write_without(&mut group, 2);
    group.beat(0);
    finish_reads(&mut group, 2, |reader| reader != Reader::Apply);
    write(&mut group, 1);
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
}

#[test]
fn rot_in_a_segment_that_only_snapshots_name_is_found_through_deferred_reads() {
    let mut group = stored(|config| {
        config.snapshot_every = 1;
        config.store.segment_bytes = 256;
    });
    write(&mut group, 20);
    let revision = group.members[0].store().revision();
    group.write([Request::Compact(CompactRequest { revision })]);
    // The segment has only old values of "a".
    group.rot(0, &["0000000000000002.data"]);
    group.hold_reads(0);
    group.members[0].set_scrub_interval(Some(0));
    for _ in 0..10 {
        group.fire(0, Timer::Upkeep);
        // Without a new entry the leader keeps its snapshots.
        group.messages.clear();
        finish_reads(&mut group, 0, |reader| {
            matches!(reader, Reader::Merge | Reader::SegmentScrubber)
        });
    }
    assert!(group.members[0].health().snapshots_replaced > 0);
}

//! Files rot while a member runs. It counts just that damage, and repairs it by the cheapest means.

use std::collections::BTreeSet;

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{at_most, require, same};
use quorate_member::layout::Layout;
use quorate_member::{
    HaltReason, Health, PeerMessage, RecoveryError, Request, StoreMessage, Timer,
};
use quorate_mvcc::{RangeRequest, SegmentId};
use quorate_oracle::disk_layout::{directory, is_set_aside};
use quorate_oracle::etcd_model::every_key;
use quorate_vfs::{Disk, DiskFailure, MemDisk, ReadDisk};
use quorate_world::{Exposed, FileKind};

use crate::damage::files::{self, Record};
use crate::damage::monitored_cluster::{MAX_STEPS, MonitoredCluster};
use crate::damage::{disturbances, messages, rest};
use crate::harness::{Delivery, Judged, id_of, put};

/// Retry intervals that are ample to find damage, and to ask each peer in turn.
const REPAIR_RETRIES: u64 = 24;
/// Messages that a repair may waste, however few records it has.
const SPARE_MESSAGES: usize = 100;
/// Each answer may hold a value of a megabyte, which waits in the memory of its sender.
const MAX_WANTED_RECORDS: usize = 200;

/// A member needs no peer for its log, a snapshot's file, a keys file or a merged segment.
pub(crate) fn of_replaceable_file(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = run.choose_victim();
    let kind =
        run.drill.pick(&[FileKind::Log, FileKind::Snapshot, FileKind::Store, FileKind::Store]);
    let own = run.member(node).store().segments();
    let is_own =
        |it: &Exposed| own.iter().any(|own| SegmentId::of_file(it.file.name()) == Some(own.id));
    let mut places = files::places(run.disk(node), kind);
    places.retain(|place| !is_own(place) || place.file.name().ends_with(".keys"));
    let Some(place) = run.drill.any(places) else { return Ok(()) };
    let mut expected = run.member(node).health();
    run.rot(node, &place);
    if is_own(&place) && run.sometimes(3, "it loses power") {
        run.restart(node)?;
        return rest::reach_and_verify(run, node);
    }
    rest::reach_and_verify(run, node)?;
    match kind {
        FileKind::Store => expected = with_repairs(expected, is_own(&place).into()),
        _ if has_replaced_snapshots(run, node, expected) => return Ok(()),
        FileKind::Snapshot => expected.snapshots_rewritten += 1,
        _ => {
            expected.logs_damaged += 1;
            expected.logs_renewed += 1;
            let named = run.member(node).log_damage().map(|rot| &rot.segment);
            same("damaged-segment", named, Some(&place.file))?;
        }
    }
    check_health(run, node, expected)?;
    check_requests(run, &[])
}

/// A read that has gone astray costs a second read, and nothing else.
pub(crate) fn misread(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = run.choose_victim();
    run.drill.note(|| "a read of its store goes astray".to_owned());
    let before = run.member(node).health();
    let dir = directory(FileKind::Store).clone();
    let place = run.drill.next_u64();
    run.cluster.nodes[node].disk.arm(DiskFailure::MisdirectedRead { dir, place });
    run.cluster.request(node, Request::Range(RangeRequest { serializable: true, ..every_key() }));
    run.cluster.nodes[node].disk.disarm();
    rest::reach(run)?;
    let found = run.member(node).health().found;
    let repaired = before.repaired + found - before.found;
    check_health(run, node, Health { found, repaired, ..before })?;
    check_requests(run, &[])
}

/// Peers send copies of records. Those that they have compacted away are dropped here too.
pub(crate) fn of_records(run: &mut MonitoredCluster<'_>) -> Checked {
    run.maybe_write_hundreds()?;
    let node = run.choose_victim();
    if run.drill.one_in(5) {
        return of_pinned_records(run, node);
    }
    let health = run.member(node).health();
    let mut rotten = choose_records(run, node);
    let keys = rot_newest_keys(run, node, &mut rotten);
    rot_records(run, node, rotten.iter().map(Record::place));
    let compacted = run.member(node).store().compact_revision();
    if rotten.len() > MAX_WANTED_RECORDS {
        check_window(run, node)?;
    }
    if run.drill.one_in(2) {
        run.cluster.network = Box::new(messages::held);
        run.pass(1)?;
        disturbances::strike(run, node)?;
    } else if keys == 0 && rotten.iter().all(|record| record.change.revision > compacted) {
        if run.sometimes(2, "the first requests are lost, and one peer stays useless") {
            mislead(run, node, rotten.first())?;
        }
        await_repairs(run, node, rotten.len())?;
        rest::reach(run)?;
        check_health(run, node, with_repairs(health, rotten.len() as u64))?;
        check_requests(run, &rotten)?;
    }
    rest::reach_and_verify(run, node)
}

/// A member that has no answer yet does not ask for ever more records, however many are damaged.
fn check_window(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    run.drill.note(|| "the victim has many upkeeps before any answer".to_owned());
    run.cluster.with_member(node, |member, _| member.set_scrub_interval(Some(0)));
    (0..12).try_for_each(|_| run.fire(node, Timer::Upkeep))?;
    let wanted = run.sent_by_stores().filter_map(|message| match message {
        StoreMessage::WantRecord { change } => Some(change),
        _ => None,
    });
    at_most("records-wanted-at-once", BTreeSet::from_iter(wanted).len(), MAX_WANTED_RECORDS)
}

/// One peer sends nothing but a wrong copy of one record, or denies that it has one, over and over.
fn mislead(run: &mut MonitoredCluster<'_>, node: usize, wanted: Option<&Record>) -> Checked {
    run.cluster.network = Box::new(messages::held);
    run.pass(1)?;
    run.cluster.messages.clear();
    let from = id_of((node + run.drill.pick(&[1, 2])) % run.cluster.nodes.len());
    run.cluster.network = Box::new(move |it| {
        let is_lost = it.from() == from && messages::is_about_files(it);
        if is_lost { Delivery::Drop } else { Delivery::Deliver }
    });
    run.echo = wanted.map(|Record { change, frame, .. }| {
        let record = run.drill.one_in(2).then(|| frame.clone().map(|_| 0xa5).collect());
        let message = StoreMessage::Record { change: change.clone(), record };
        PeerMessage::Store { from, to: id_of(node), message }
    });
    Ok(())
}

fn rot_records(
    run: &mut MonitoredCluster<'_>,
    node: usize,
    places: impl ExactSizeIterator<Item = Exposed>,
) {
    run.drill.note(|| format!("{} records rot", places.len()));
    places.for_each(|place| files::flip(run.drill, &mut run.cluster.nodes[node].disk, &place, 2));
}

fn await_repairs(run: &mut MonitoredCluster<'_>, node: usize, records: usize) -> Checked {
    run.pass(1)?;
    // A member that picks its peer at random may pick a useless one many times.
    let retries = REPAIR_RETRIES * if run.echo.is_some() { 5 } else { 1 };
    let limit = (retries + records as u64) * run.config(node).read_retry_ns;
    run.wait(limit, "repair-of-the-records", &|run| run.member(node).damage().count() == 0)
}

/// A long read must not keep a record that no peer has any more.
fn of_pinned_records(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let scan = run.begin_scan(node);
    run.compact()?;
    run.pass(2)?;
    run.cluster.nodes[node].disk.power_loss(|_| true);
    let rotten = choose_records(run, node);
    rot_records(run, node, rotten.iter().map(Record::place));
    await_repairs(run, node, rotten.len())?;
    drop(scan);
    rest::reach_and_verify(run, node)
}

/// A member without peers finds a value anywhere on its disk. Only if it is nowhere, it halts.
pub(crate) fn of_records_without_peers(run: &mut MonitoredCluster<'_>) -> Checked {
    finish_scrubs(run)?;
    let node = run.choose_victim();
    let sound = run.disk(node).clone();
    let health = run.member(node).health();
    let mut rotten = choose_records(run, node);
    let compacted = run.member(node).store().compact_revision();
    rotten.retain(|record| record.change.revision > compacted);
    let keys = rot_newest_keys(run, node, &mut rotten);
    let last_byte = |it: &Record| Exposed { bytes: it.frame.end - 1..it.frame.end, ..it.place() };
    rot_records(run, node, rotten.iter().map(last_byte));
    if rotten.iter().all(|record| has_copy(run.disk(node), record)) {
        rest::reach_and_verify(run, node)?;
        return check_health(run, node, with_repairs(health, rotten.len() as u64 + keys));
    }
    run.drill.mark("recovery-drill:record-lost");
    check_loss(run, node)?;
    run.drill.note(|| "the operator brings the data files back".to_owned());
    let disk = &mut run.cluster.nodes[node].disk;
    for Exposed { file, .. } in rotten.iter().map(Record::place) {
        disk.write(&file, 0, &files::contents(&sound, &file)).expect("the file is there");
        disk.sync(&file).expect("the file is there");
    }
    run.restart(node)?;
    let mut durable = run.disk(node).clone();
    durable.power_loss(|_| false);
    same("marker-of-loss", durable.list(&Layout::default().member), Ok(Vec::new()))?;
    rest::reach_and_verify(run, node)
}

/// Sometimes damages the keys of the newest segment, whose records then stay sound. Returns the
/// number of damaged files.
fn rot_newest_keys(run: &mut MonitoredCluster<'_>, node: usize, rotten: &mut Vec<Record>) -> u64 {
    let newest = run.records(node).pop().map(|record| record.segment);
    let place = newest.and_then(|id| files::whole(run.disk(node), files::keys_file(id)));
    let Some(place) = place.filter(|_| run.drill.one_in(3)) else { return 0 };
    rotten.retain(|record| Some(record.segment) != newest);
    run.rot(node, &place);
    1
}

/// The member takes no further write, since a restore would lose it, and does not start again.
fn check_loss(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    run.cluster.with_member(node, |member, _| member.set_scrub_interval(Some(0)));
    run.fire(node, Timer::Upkeep)?;
    let last = run.member(node).view().log.last_index();
    run.cluster.request(node, put("k0", "too late"));
    let takes_write = run.member(node).view().log.last_index() > last;
    run.settle()?;
    let halted = &run.cluster.nodes[node].halted;
    require(!takes_write && matches!(halted, Some(HaltReason::NoCopy(_))), "loss-ignored", || {
        format!("n{node} has lost a record, and does not halt at once\n{halted:?}")
    })?;
    run.cluster.crash(node);
    let started = run.cluster.start(node);
    require(matches!(started, Err(RecoveryError::RecordLost(_))), "loss-forgotten", || {
        format!("n{node} has lost a record, and its next start does not say so\n{started:?}")
    })
}

/// With both files of a segment damaged, a member needs a peer's store, or else a restart.
pub(crate) fn of_whole_segment(run: &mut MonitoredCluster<'_>) -> Checked {
    finish_scrubs(run)?;
    let node = run.choose_victim();
    let mut records = run.records(node);
    let compacted = run.member(node).store().compact_revision();
    records.retain(|record| record.frame.start == 0 && record.change.revision > compacted);
    records.retain(|record| run.disk(node).durable_end(&files::keys_file(record.segment)) > 0);
    let last = records.last().cloned();
    let Some(record) = run.drill.any(records) else { return Ok(()) };
    let has_peers = run.cluster.nodes.len() > 1;
    same("has-peers", run.cluster.member(node).has_peers(), has_peers)?;
    run.rot(node, &record.place());
    if let Some(last) = last.filter(|last| has_peers && last.segment != record.segment) {
        // The keys rot while a copy of the record is on its way. Damage to a later segment has
        // displaced them from the member's memory.
        run.rot(node, &last.place());
        run.cluster.network = Box::new(messages::held);
        run.pass(1)?;
    }
    run.rot(node, &Exposed { file: files::keys_file(record.segment), bytes: 0..1 });
    run.deliver_held(MAX_STEPS)?;
    run.pass(1)?;
    let is_hasty = run.cluster.nodes[node].halted.is_some();
    require(!is_hasty, "halts-at-once", || format!("n{node} halts for what may be a misread"))?;
    if !has_peers {
        return run.wait(run.eventually(), "halt-for-the-lost-segment", &|run| {
            matches!(run.cluster.nodes[node].halted, Some(HaltReason::Unrepairable(_)))
        });
    }
    run.drill.mark("repair-drill:segment-lost");
    rest::reach_and_verify(run, node)
}

/// Ends the rounds that earlier episodes have begun, so that the next upkeep scrubs a whole store.
fn finish_scrubs(run: &mut MonitoredCluster<'_>) -> Checked {
    run.cluster.running().into_iter().try_for_each(|node| {
        run.cluster.with_member(node, |member, _| member.set_scrub_interval(Some(0)));
        run.fire(node, Timer::Upkeep)?;
        run.settle()
    })
}

/// An older snapshot may still name a keys file as it was before an earlier repair. The member then
/// takes new snapshots, which also release other files.
fn has_replaced_snapshots(run: &MonitoredCluster<'_>, node: usize, before: Health) -> bool {
    run.member(node).health().snapshots_replaced > before.snapshots_replaced
}

fn choose_records(run: &mut MonitoredCluster<'_>, node: usize) -> Vec<Record> {
    let mut records = run.records(node);
    let one_in = run.drill.pick(&[1, 4, 8]);
    records.retain(|_| run.drill.one_in(one_in));
    records
}

/// Whether the value's bytes are still in any file. No two writes have the same.
fn has_copy(disk: &MemDisk, record: &Record) -> bool {
    let value = &record.value[..];
    let has_value = |file| {
        files::contents(disk, file).windows(value.len()).any(|it| it[0] == value[0] && it == value)
    };
    value.is_empty() || disk.files().filter(|file| !is_set_aside(file)).any(has_value)
}

fn with_repairs(mut health: Health, count: u64) -> Health {
    health.found += count;
    health.found_by_scrubbing += count;
    health.repaired += count;
    health
}

fn check_health(run: &MonitoredCluster<'_>, node: usize, expected: Health) -> Checked {
    let health @ Health { scrubs, snapshots_replaced, .. } = run.member(node).health();
    same("health", health, Health { scrubs, snapshots_replaced, ..expected })
}

/// Only these records have travelled, and each has taken a few exchanges with each peer.
fn check_requests(run: &MonitoredCluster<'_>, rotten: &[Record]) -> Checked {
    let changes = BTreeSet::from_iter(rotten.iter().map(|record| &record.change));
    let needless = run.sent_by_stores().find(|message| match message {
        StoreMessage::WantRecord { change } => !changes.contains(change),
        other => matches!(other, StoreMessage::Fetch { .. }),
    });
    same("needless-request", needless, None)?;
    at_most("messages-of-repair", run.sent.len(), 16 * rotten.len() + SPARE_MESSAGES)
}

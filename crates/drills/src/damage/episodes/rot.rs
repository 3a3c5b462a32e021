//! Files rot while a member runs. It counts just that damage, and repairs it by the cheapest means.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_member::layout::Layout;
use quorate_member::{HaltReason, Health, RecoveryError, Request, StoreMessage, Timer};
use quorate_mvcc::{RangeRequest, SegmentId};
use quorate_oracle::disk_layout::{directory, is_set_aside};
use quorate_oracle::etcd_model::every_key;
use quorate_vfs::{Disk, DiskFailure, MemDisk, ReadDisk};
use quorate_world::{Exposed, FileKind};

use crate::damage::files::{self, Record};
use crate::damage::monitored_cluster::{MAX_STEPS, MonitoredCluster};
use crate::damage::{disturbances, rest};
use crate::member_harness::put;
use quorate_drill::verdict::require;

/// Enough upkeeps to find damage, and to try a repair a dozen times.
const REPAIR_TICKS: u64 = 20;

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
    if is_own(&place) && run.drill.one_in(3) {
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
            require(named == Some(&place.file), "log-named", || {
                format!("n{node} blames {named:?}")
            })?;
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
    let node = run.choose_victim();
    if run.drill.one_in(5) {
        return of_pinned_records(run, node);
    }
    let health = run.member(node).health();
    let snapshot = run.member(node).view().snapshot.index;
    let mut rotten = choose_records(run, node);
    let keys = rot_newest_keys(run, node, &mut rotten);
    for record in &rotten {
        run.rot(node, &record.place());
    }
    let compacted = run.member(node).store().compact_revision();
    if run.drill.one_in(2) {
        run.cluster.network = Box::new(disturbances::held);
        run.pass(1)?;
        disturbances::strike(run, node)?;
    } else if keys == 0 && rotten.iter().all(|record| record.change.revision > compacted) {
        rest::reach(run)?;
        check_health(run, node, with_repairs(health, rotten.len() as u64))?;
        check_requests(run, &rotten)?;
        let is_same = run.member(node).view().snapshot.index == snapshot;
        require(is_same || has_replaced_snapshots(run, node, health), "needless-snapshot", || {
            format!("n{node} takes a snapshot, though its files are the same again")
        })?;
    }
    rest::reach_and_verify(run, node)
}

/// A long read must not keep a record that no peer has any more.
fn of_pinned_records(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let scan = run.begin_scan(node);
    run.compact()?;
    run.pass(2)?;
    run.cluster.nodes[node].disk.power_loss(|_| true);
    for record in choose_records(run, node) {
        run.rot(node, &record.place());
    }
    run.pass(1)?;
    run.wait(REPAIR_TICKS, "repair-despite-read", &|run| run.member(node).damage().count() == 0)?;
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
    for record in &rotten {
        let mut place = record.place();
        place.bytes.start = place.bytes.end - 1;
        run.rot(node, &place);
    }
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
    let marker = durable.list(&Layout::default().member);
    require(marker == Ok(Vec::new()), "marker-left", || format!("n{node} keeps {marker:?}"))?;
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
        format!("n{node} has lost a record, and does not halt at once: {halted:?}")
    })?;
    run.cluster.crash(node);
    let started = run.cluster.start(node);
    require(matches!(started, Err(RecoveryError::RecordLost(_))), "loss-forgotten", || {
        format!("n{node} has lost a record, and its next start gives {started:?}")
    })
}

/// With both files of a segment damaged, only a restart can help.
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
    run.rot(node, &record.place());
    if let Some(last) = last.filter(|last| has_peers && last.segment != record.segment) {
        // The keys rot while a copy of the record is on its way. Damage to a later segment has
        // displaced them from the member's memory.
        run.rot(node, &last.place());
        run.cluster.network = Box::new(disturbances::held);
        run.pass(1)?;
    }
    run.rot(node, &Exposed { file: files::keys_file(record.segment), bytes: 0..1 });
    disturbances::deliver(run, MAX_STEPS.into())?;
    run.pass(1)?;
    let is_hasty = run.cluster.nodes[node].halted.is_some();
    require(!is_hasty, "halts-at-once", || format!("n{node} halts for what may be a misread"))?;
    run.wait(REPAIR_TICKS, "halt-for-lost-segment", &|run| {
        matches!(run.cluster.nodes[node].halted, Some(HaltReason::Unrepairable(_)))
    })?;
    if !has_peers {
        return Ok(());
    }
    run.drill.mark("repair-drill:segment-lost");
    run.restart(node)?;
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
    let is_right = snapshots_replaced
        .checked_sub(expected.snapshots_replaced)
        .is_some_and(|more| more <= REPAIR_TICKS)
        && health == Health { scrubs, snapshots_replaced, ..expected };
    require(is_right, "health", || format!("n{node} counts {health:?}, not {expected:?}"))
}

/// Each peer was asked once for each of these records, and for nothing else.
fn check_requests(run: &MonitoredCluster<'_>, rotten: &[Record]) -> Checked {
    let peers = run.cluster.nodes.len() - 1;
    let mut asked = BTreeMap::new();
    for message in run.sent_by_stores() {
        if let StoreMessage::WantRecord { change } = message {
            *asked.entry(change).or_insert(0) += 1;
        }
    }
    let expected = BTreeMap::from_iter(rotten.iter().map(|record| (&record.change, peers)));
    require(asked == expected && run.sent.len() == 2 * peers * rotten.len(), "repair-cost", || {
        format!("{} damaged records cost {} messages", rotten.len(), run.sent.len())
    })
}

//! Carries one snapshot to a member, and bounds the bytes, the memory and the time that this takes.
//!
//! Neither duplicates, single losses, a slow disk nor further writes are a reason to begin again.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{at_most, require};
use quorate_member::{Member, StoreMessage};
use quorate_mvcc::Manifest;
use quorate_raft::LogIndex;

use super::files;
use super::messages::{snapshot_in, store_message};
use super::monitored_cluster::{MAX_STEPS, MonitoredCluster};
use crate::harness::{Judged, node_of};

/// The operations that may wait for the disk. Each can hold a chunk, by default of a megabyte.
const MAX_BACKLOG: usize = 256;
/// A member may ask for several chunks at once, and drop those that follow a lost one.
const CHUNKS_FOR_A_LOSS: u64 = 8;
/// The beginning, the installation and the loading may each wait for a timer. No chunk may.
const MAX_PAUSES: u32 = 3;

/// The messages have to be held, and the first has to be the snapshot's.
pub(super) fn check(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let first = run.cluster.messages[0].clone();
    let (index, manifest) = snapshot_in(&first).expect("the caller has waited for it");
    let sender = node_of(first.from());
    let missing = missing_bytes(run, node, sender, manifest);
    let losses = if run.sometimes(3, "single chunks are lost") { 6 } else { 0 };
    run.cluster.nodes[node].is_disk_held = run.sometimes(2, "the receiver's disk is slow");
    // A leader whose log has too little room cannot keep the entries after the snapshot.
    let keeps_entries = run.config(sender).snapshot_bytes > u32::MAX.into();
    run.is_under_load = keeps_entries && run.sometimes(3, "clients write during the transfer");
    if run.sometimes(3, "the manifest arrives twice") {
        run.deliver_held(3)?;
        run.convey(first.clone())?;
    }
    let earlier = run.sent.len();
    carry(run, node, index, losses)?;
    run.cluster.nodes[node].is_disk_held = false;
    run.settle()?;
    let is_repeated = run.sent[earlier..].iter().any(|it| snapshot_in(it).is_some());
    require(!is_repeated || !keeps_entries, "transfer-repeated", || {
        format!("n{node} gets a second snapshot, though the first has arrived")
    })?;
    let bytes = run.sent_by_stores().map(|message| match message {
        StoreMessage::Chunk { data, .. } => data.len() as u64,
        _ => 0,
    });
    let slack = (1 + losses * CHUNKS_FOR_A_LOSS) * u64::from(run.config(node).chunk_bytes);
    at_most("transfer-bytes", bytes.sum(), missing + missing / 4 + slack)?;
    let earlier = run.sent.len();
    run.convey(first)?;
    require(
        run.sent[earlier..].iter().all(|it| store_message(it).is_none()),
        "fetched-twice",
        || format!("n{node} fetches the snapshot that it has just installed"),
    )
}

fn carry(run: &mut MonitoredCluster<'_>, node: usize, index: LogIndex, losses: u64) -> Checked {
    let has_duplicates = run.sometimes(3, "old chunks keep arriving");
    let has_arrived = |member: &Member| member.applied() >= index;
    let goes_on = |run: &MonitoredCluster<'_>| {
        !run.cluster.messages.is_empty() || has_arrived(run.member(node))
    };
    let mut lost = Vec::new();
    let mut awaits_retry = false;
    let mut pauses = 0;
    for step in 0..MAX_STEPS {
        if has_arrived(run.member(node)) || pauses > MAX_PAUSES {
            break;
        } else if let Some(message) = run.cluster.messages.pop_front() {
            let is_chunk = matches!(store_message(&message), Some(StoreMessage::Chunk { .. }));
            if is_chunk && (lost.len() as u64) < losses && !lost.contains(&message) {
                lost.push(message);
                awaits_retry = true;
                continue;
            }
            if is_chunk && has_duplicates {
                run.echo = Some(message.clone());
            }
            run.convey(message)?;
            // This is enough for further snapshots, and more would only take time.
            if step < 16 {
                run.make_noise()?;
            }
        } else if let Some(batch) = run.cluster.nodes[node].batches.front() {
            let of_transfer =
                batch.operations.iter().filter(|it| it.path().name().starts_with("in-"));
            let writes = of_transfer.filter(|it| it.written_bytes() > 0).count();
            at_most("transfer-backlog", writes, MAX_BACKLOG)?;
            run.cluster.complete_batch(node);
            run.settle()?;
        } else if std::mem::take(&mut awaits_retry) {
            run.wait(run.config(node).snapshot_retry_ns, "request-for-a-lost-chunk", &goes_on)?;
        } else {
            pauses += 1;
            run.pass(1)?;
        }
    }
    require(has_arrived(run.member(node)), "transfer-stalls", || {
        format!("the transfer to n{node} stalls, though it waits for no message and no disk")
    })
}

/// The bytes of a snapshot, without the segments that the receiver has closed with the same content.
fn missing_bytes(run: &MonitoredCluster<'_>, node: usize, sender: usize, manifest: &Bytes) -> u64 {
    let mut closed = run.member(node).store().segments();
    closed.pop();
    let data = |node, id| files::contents(run.disk(node), &files::data_file(id));
    let own = BTreeSet::from_iter(closed.iter().map(|segment| data(node, segment.id)));
    let mut missing = Manifest::decode(manifest).expect("a member sends valid manifests").segments;
    missing.retain(|it| {
        data(sender, it.id).get(..it.data.len as usize).is_none_or(|it| !own.contains(it))
    });
    missing.iter().map(|info| info.data.len).sum()
}

//! Replays a run up to a step, and describes the members' state there.

use std::sync::Arc;

use quorate_engine::{Cause, FileKind, NodeId, Step, System, View};
use quorate_mvcc::{LeaseId, RangeRequest};
use quorate_oracle::etcd_model::every_key;
use quorate_raft::{LogIndex, ProgressState};
use quorate_vfs::{DiskPath, ReadDisk};
use serde_json::{Value, json};

use crate::invariants::files;
use crate::nodes::{ClusterNode, MemberNode, NodeKind, to_node};
use crate::schedule::{Intervention, Schedule};

/// How many items of each list are shown: the last entries of a log, the first keys of a store.
const MAX_ITEMS: usize = 40;

/// A request for the state of the members after a step, and the answer.
#[derive(Debug)]
pub(super) struct RewindRequest {
    step: u64,
    found: Option<Value>,
}

impl RewindRequest {
    /// Records the members' state once the step is reached.
    pub(super) fn look(
        &mut self,
        step: &Step,
        view: &View<'_, impl System<Node = ClusterNode>>,
        kinds: &[NodeKind],
    ) {
        if self.found.is_none() && step.index >= self.step {
            let nodes =
                (0..).map(NodeId).map_while(|node| describe(node, view)).collect::<Vec<_>>();
            self.found = Some(json!({
                "step": step.index,
                "time": step.time.as_nanos(),
                "what": in_words(step, kinds),
                "members": nodes,
            }));
        }
    }
}

/// A step as a sentence.
fn in_words(step: &Step, kinds: &[NodeKind]) -> String {
    let name = |node| NodeKind::name_among(kinds, node);
    let cause = match step.cause {
        Cause::Message { from, number } => format!("handles message {number} from {}", name(from)),
        other => other.to_string(),
    };
    format!("step {} at {}: {} {cause}", step.index, step.time, name(step.node))
}

/// Runs a schedule up to a step, and describes each member: its Raft state, log, followers, store,
/// leases and watches, and its files with their unsynced bytes. `None` if the run has fewer steps.
///
/// # Errors
/// If the schedule does not describe a world.
pub fn rewind(schedule: &Arc<Schedule>, step: u64) -> Result<Option<Value>, String> {
    rewind_steered(schedule, &[], step)
}

/// Like [`rewind`], with interventions.
///
/// # Errors
/// If those or the schedule are invalid.
pub fn rewind_steered(
    schedule: &Arc<Schedule>,
    interventions: &[Intervention],
    step: u64,
) -> Result<Option<Value>, String> {
    let mut world = super::build(schedule, interventions, step.saturating_add(1))?;
    world.system_mut().rewound = Some(RewindRequest { step, found: None });
    // The run's failure, if any, is of no interest here.
    super::run_phases(&mut world);
    Ok(world.into_system().rewound.and_then(|rewound| rewound.found))
}

/// Describes a member; `None` if the node is no member.
fn describe(node: NodeId, view: &View<'_, impl System<Node = ClusterNode>>) -> Option<Value> {
    let disk = view.disk(node)?;
    let kinds = [FileKind::Log, FileKind::Snapshot, FileKind::Store];
    let file = |file: DiskPath| {
        let (bytes, unsynced) = (disk.len(&file).unwrap_or(0), disk.dirty_bytes(&file));
        json!({ "file": file.as_str(), "bytes": bytes, "unsynced": unsynced })
    };
    let files: Vec<Value> = files(disk, &kinds).map(file).collect();
    let member = view.node(node).and_then(ClusterNode::as_member).map(|it| alive(it, disk));
    Some(json!({ "name": node.to_string(), "running": member, "files": files }))
}

fn alive(node: &MemberNode, disk: &quorate_vfs::MemDisk) -> Value {
    let member = &node.member;
    let view = member.view();
    let last = view.log.last_index().0;
    let entries = (last.saturating_sub(MAX_ITEMS as u64 - 1).max(view.log.base().0 + 1)..=last)
        .map(|index| {
            let term = view.log.term(LogIndex(index)).map_or(0, |term| term.0);
            let bytes = member.entry(LogIndex(index)).map_or(0, |entry| entry.payload.len());
            json!({ "index": index, "term": term, "bytes": bytes })
        });
    let follower = |progress: &quorate_raft::Progress| {
        let how = match &progress.state {
            ProgressState::Probe { .. } => "is probed".to_owned(),
            ProgressState::Replicate { inflight } => {
                format!("gets entries, {} messages under way", inflight.len())
            }
            ProgressState::Snapshot { index } => format!("gets the snapshot of {index}"),
        };
        json!({ "member": to_node(progress.id).to_string(), "matched": progress.matched.0, "how": how })
    };
    let store = member.store();
    let all = RangeRequest { limit: MAX_ITEMS as u64, ..every_key() };
    let found = store.reader(disk).range(&all);
    let keys = found.map_or_else(
        |failure| json!(format!("{failure:?}")),
        |found| {
            let keys = found.kvs.iter().map(|kv| {
                json!({
                    "key": String::from_utf8_lossy(&kv.key),
                    "value": String::from_utf8_lossy(&kv.value[..kv.value.len().min(MAX_ITEMS)]),
                    "revision": kv.mod_revision.0,
                    "version": kv.version,
                })
            });
            Value::Array(keys.collect())
        },
    );
    let leases = store.leases().after(None).take(MAX_ITEMS).map(|(id, lease)| {
        let keys = store.leases().keys(id).count();
        json!({ "lease": LeaseId::to_wire(Some(id)), "seconds": lease.ttl.0, "keys": keys })
    });
    json!({
        "state": node.describe(),
        "entries": entries.collect::<Vec<_>>(),
        "followers": view.progress.iter().map(follower).collect::<Vec<_>>(),
        "compacted": store.compact_revision().0,
        "keys": keys,
        "leases": leases.collect::<Vec<_>>(),
        "watches": member.watches().len(),
        "waiting": member.waiting(),
    })
}

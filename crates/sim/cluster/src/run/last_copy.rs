//! Damages all copies of one record but one.
//!
//! Rot at random places hardly ever hits the same record twice. So a repair would find a copy at
//! any peer, and could overlook a leaving or a lagging one without harm.

use quorate_engine::{Exposed, Fault, FileKind, NodeId, World};
use quorate_mvcc::{EventKind, KeyValue, LeaseId};
use quorate_oracle::disk_layout::exposed;
use quorate_vfs::{MemDisk, ReadDisk};

use super::Stopped;
use super::engine_adapter::Cluster;
use super::member_progress::disk;
use crate::schedule::LastCopy;

/// A checksum can repair one flipped bit.
pub(super) const ROTTEN_BITS: u32 = 2;

pub(super) fn damage_the_others(world: &mut World<Cluster>, plan: LastCopy) -> Result<(), Stopped> {
    let Some(record) = choose(world, plan) else { return Ok(()) };
    let members = (0..world.system().schedule.cluster.member_nodes()).map(NodeId);
    let mut has_spared = false;
    for node in members.filter(|node| *node != plan.keeper) {
        for copy in copies(disk(world, node), &record) {
            world.system_mut().aimed_bytes = Some(copy);
            let rot = Fault::BitRot { node, files: FileKind::Store, bits: ROTTEN_BITS };
            has_spared |= !world.strike(&rot)?;
        }
    }
    world.system_mut().aimed_bytes = None;
    if !has_spared {
        world.mark("last-copy-left");
    }
    Ok(())
}

/// The end of a record that the keeper's disk has. It comes from the committed log, since a read of
/// a member's store would put it into that one's cache.
fn choose(world: &World<Cluster>, plan: LastCopy) -> Option<Vec<u8>> {
    let changes = world.system().invariants.committed_changes();
    let puts = changes.iter().rev().filter(|change| change.kind == EventKind::Put);
    let records = puts.map(|change| end_of_record(&change.kv));
    let kept = records.filter(|record| !copies(disk(world, plan.keeper), record).is_empty());
    let kept = Vec::from_iter(kept.take(plan.age as usize + 1));
    kept.get((plan.age as usize).checked_rem(kept.len())?).cloned()
}

/// The last fields of a put, as a store writes them. They tell it from all other records.
fn end_of_record(kv: &KeyValue) -> Vec<u8> {
    let numbers = [kv.create_revision.0, kv.version, LeaseId::to_wire(kv.lease)];
    [numbers.map(i64::to_le_bytes).as_flattened(), &kv.key, &kv.value].concat()
}

/// The places of these bytes in a store's files. A merge leaves a second one, for older snapshots.
fn copies(disk: &MemDisk, record: &[u8]) -> Vec<Exposed> {
    let find = |Exposed { file, bytes }| {
        let contents = disk.read(&file, 0, bytes.end as usize).ok()?;
        let at = contents.windows(record.len()).position(|window| window == record)? as u64;
        Some(Exposed { file, bytes: at..at + record.len() as u64 })
    };
    exposed(disk, FileKind::Store).into_iter().filter_map(find).collect()
}

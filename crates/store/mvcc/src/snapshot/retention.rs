//! Removes the files that a store no longer needs.
//!
//! Guarantees that no file is removed which a manifest still needs: the store starts from the
//! newest manifest, or from an older one if the newest is damaged, and a member that is far behind
//! may still be reading the files of another. The files that an arriving store shares with this one
//! stay as well.
//!
//! So a file that a merge has replaced stays for two more snapshots. With up to half of the other
//! files' contents dead, a store can take three times the space of its live data.

use std::collections::{BTreeMap, BTreeSet};

use quorate_vfs::{Disk, DiskError, DiskOp};

use crate::manifest::Manifest;
use crate::revision_log::RevisionLog;
use crate::revision_log::segment::SegmentId;
use crate::snapshot::incoming::Incoming;

/// Obsolete files below `segment_bytes / MIN_OBSOLETE_DIVISOR` never justify a new snapshot.
const MIN_OBSOLETE_DIVISOR: u64 = 16;

/// Queues the removal of the files that neither the log, a manifest nor a transfer needs.
pub(crate) fn retain(log: &mut RevisionLog, manifests: &[&Manifest], arriving: Option<&Incoming>) {
    let named = manifests.iter().flat_map(|manifest| &manifest.segments).map(|info| info.id);
    let shared = arriving.into_iter().flat_map(Incoming::shared);
    let kept: BTreeSet<SegmentId> = named.chain(shared).chain(log.ids()).collect();
    log.obsolete.retain(|id, _| kept.contains(id));
    let Some(storage) = &log.storage else { return };
    let dir = storage.dir.clone();
    let mut operations = Vec::new();
    log.files.retain(|file| {
        let stays = SegmentId::of_file(file.name()).is_none_or(|id| kept.contains(&id));
        if !stays {
            operations.push(DiskOp::Remove { file: file.clone() });
        }
        stays
    });
    if !operations.is_empty() {
        operations.push(DiskOp::SyncDir { dir });
        log.enqueue(operations);
    }
}

/// Registers the files that a finished transfer has renamed.
pub(crate) fn note_arrival(log: &mut RevisionLog, finished: &[DiskOp]) {
    let renames = finished.iter().filter(|done| matches!(done, DiskOp::Rename { .. }));
    log.files.extend(renames.map(|rename| rename.path().clone()));
}

/// Notes the sizes of the segments that a store finds at its start, and does not use.
pub(crate) fn measure_obsolete(log: &mut RevisionLog, disk: &dyn Disk) -> Result<(), DiskError> {
    let own = BTreeSet::from_iter(log.ids());
    for file in &log.files {
        if let Some(id) = SegmentId::of_file(file.name()).filter(|id| !own.contains(id)) {
            *log.obsolete.entry(id).or_default() += disk.len(file)?;
        }
    }
    Ok(())
}

/// Whether the manifests keep enough obsolete files to justify a new snapshot.
pub(crate) fn is_crowded_by(log: &RevisionLog, manifests: &[&Manifest]) -> bool {
    let Some(storage) = &log.storage else { return false };
    let own: BTreeMap<SegmentId, u64> = log.sizes().collect();
    let named = manifests.iter().flat_map(|manifest| &manifest.segments);
    let others = named.filter(|info| !own.contains_key(&info.id));
    let others = BTreeMap::from_iter(others.map(|info| (info.id, info.data.len + info.keys.len)));
    // The log has not measured the files of a received store that never replaced it.
    let obsolete: u64 =
        others.iter().map(|(id, named)| log.obsolete.get(id).unwrap_or(named)).sum();
    let minimum = u64::from(storage.options.segment_bytes) / MIN_OBSOLETE_DIVISOR;
    obsolete > minimum && obsolete * 3 >= own.values().sum()
}

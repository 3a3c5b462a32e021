//! Removes the files that a store no longer needs.
//!
//! Guarantees that no file is removed which a manifest still needs: the store starts from the
//! newest manifest, or from an older one if the newest is damaged, and a member that is far behind
//! may still be reading the files of another. The files that an arriving store shares with this one
//! stay as well.

use std::collections::{BTreeMap, BTreeSet};

use quorate_vfs::DiskOp;

use crate::manifest::Manifest;
use crate::revision_log::segment::SegmentId;
use crate::snapshot::incoming::Incoming;
use crate::store::Store;

/// Obsolete files below `segment_bytes / MIN_OBSOLETE_DIVISOR` never justify a new snapshot.
const LEAST_PINNED_PART: u64 = 16;

impl Store {
    /// Removes the files of all segments that neither this store, nor `manifests`, nor `arriving`
    /// needs. Pass the manifests of all snapshots that the member keeps or is sending.
    /// [`take_ops`](Store::take_ops) returns the operations.
    pub fn retain(&mut self, manifests: &[&Manifest], arriving: Option<&Incoming>) {
        let named = manifests.iter().flat_map(|manifest| &manifest.segments).map(|info| info.id);
        let shared = arriving.into_iter().flat_map(Incoming::shared);
        let kept: BTreeSet<SegmentId> = named.chain(shared).chain(self.log.ids()).collect();
        let Some(place) = &self.log.place else { return };
        let dir = place.dir.clone();
        let mut operations = Vec::new();
        self.log.files.retain(|file| {
            let stays = SegmentId::of_file(file.name()).is_none_or(|id| kept.contains(&id));
            if !stays {
                operations.push(DiskOp::Remove { file: file.clone() });
            }
            stays
        });
        if !operations.is_empty() {
            operations.push(DiskOp::SyncDir { dir });
            self.log.enqueue(operations);
        }
    }

    /// Reports that the operations of [`Incoming::finish`] have completed. From now on
    /// [`retain`](Store::retain) manages the received files, whether or not they replace this
    /// store.
    pub fn note_arrival(&mut self, finished: &[DiskOp]) {
        let renames = finished.iter().filter(|done| matches!(done, DiskOp::Rename { .. }));
        self.log.files.extend(renames.map(|rename| rename.path().clone()));
    }

    /// Whether a new snapshot is worthwhile, because `manifests` keep obsolete files of at least a
    /// third of the store's size. Segments that merges have replaced stay on the disk while a
    /// manifest names them.
    #[must_use]
    pub fn is_crowded_by(&self, manifests: &[&Manifest]) -> bool {
        let Some(place) = &self.log.place else { return false };
        let own: BTreeMap<SegmentId, u64> = self.log.sizes().collect();
        let named = manifests.iter().flat_map(|manifest| &manifest.segments);
        let others = named.filter(|info| !own.contains_key(&info.id));
        // Several manifests may name a segment, with different lengths.
        let others: BTreeMap<_, _> =
            others.map(|info| (info.id, info.data.len + info.keys.len)).collect();
        let pinned: u64 = others.values().sum();
        let least = u64::from(place.options.segment_bytes) / LEAST_PINNED_PART;
        pinned > least && pinned * 3 >= own.values().sum()
    }
}

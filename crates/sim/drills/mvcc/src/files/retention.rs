//! The store that a drill ages, its snapshots, and the files that these keep.

use std::collections::BTreeSet;

use quorate_drill_kit::verdict::{at_most, require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Manifest, SegmentId};
use quorate_vfs::{Disk, DiskPath, ReadDisk};

use super::checks::{check_content, files_of, has_segment, listing};
use crate::harness::StoreHarness;

pub(super) struct AgedStore {
    /// Between steps it has no operations queued, and no merge in progress.
    pub(super) harness: StoreHarness,
    /// The same store at some earlier time, as a member that is behind has it.
    pub(super) earlier: StoreHarness,
    snapshots: Vec<Manifest>,
}

impl AgedStore {
    pub(super) fn new(harness: StoreHarness) -> AgedStore {
        AgedStore { earlier: harness.clone(), harness, snapshots: Vec::new() }
    }

    pub(super) fn snapshots(&self) -> Vec<&Manifest> {
        self.snapshots.iter().collect()
    }

    pub(super) fn take_snapshot(&mut self, drill: &mut Drill) -> Checked {
        self.check_crowding()?;
        self.snapshots.retain(|_| !drill.one_in(4));
        drill.note(|| {
            format!("the store takes a snapshot, and keeps {} more", self.snapshots.len())
        });
        self.snapshots.push(self.harness.checkpoint());
        if drill.one_in(2) {
            self.earlier = self.harness.clone();
        }
        let needed = self.files(|_| true);
        let harness = &mut self.harness;
        harness.store.retain(&Vec::from_iter(&self.snapshots), None);
        harness.flush();
        same("retained-files", listing(harness), needed)?;
        self.check_crowding()
    }

    /// Starts from a checkpoint, after which the files have gone on growing.
    pub(super) fn restart(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the store takes a checkpoint".to_owned());
        let manifest = self.harness.checkpoint();
        let mut later = self.harness.clone();
        (0..drill.within(0..=3)).try_for_each(|_| later.write(drill))?;
        later.checkpoint();
        drill.note(|| "the store starts from that checkpoint".to_owned());
        let harness = &mut self.harness;
        let before = harness.store.clone();
        harness.disk = later.disk;
        harness.open(&manifest)?;
        require_of(harness.disk.inner.is_clean(), "start-is-durable", &manifest)?;
        same("digest-kept", harness.store.digest(), before.digest())?;
        same("leases-kept", harness.store.leases(), before.leases())?;
        check_content(harness)?;
        self.check_crowding()?;
        self.check_foreign_file_stays(&manifest)
    }

    /// A store removes only files of segments.
    fn check_foreign_file_stays(&self, manifest: &Manifest) -> Checked {
        let mut harness = self.harness.clone();
        let file = harness.dir.join("notes.data");
        harness.disk.create(&file).expect("the name is free");
        harness.open(manifest)?;
        harness.store.retain(&[], None);
        harness.flush();
        require_of(listing(&harness).contains(&file), "foreign-file-stays", &file)
    }

    /// The files of some of the segments that the snapshots name, in order.
    fn files(&self, is_wanted: impl Fn(SegmentId) -> bool) -> Vec<DiskPath> {
        let named = self.snapshots.iter().flat_map(|manifest| &manifest.segments);
        let ids = BTreeSet::from_iter(named.map(|info| info.id).filter(|id| is_wanted(*id)));
        ids.into_iter().flat_map(|id| files_of(&self.harness, id)).collect()
    }

    /// A new snapshot is due before the old ones triple the disk space, and not for a trifle.
    fn check_crowding(&self) -> Checked {
        let StoreHarness { store, disk, options, .. } = &self.harness;
        let files = self.files(|id| !has_segment(&self.harness, id));
        let obsolete: u64 = files.iter().filter_map(|file| disk.len(file).ok()).sum();
        if store.is_crowded_by(&self.snapshots()) {
            require_of(16 * obsolete > store.file_bytes(), "snapshot-for-few-bytes", &obsolete)
        } else {
            let allowed = (2 * store.file_bytes()).max(u64::from(options.segment_bytes) / 2);
            at_most("obsolete-bytes", obsolete, allowed)
        }
    }
}

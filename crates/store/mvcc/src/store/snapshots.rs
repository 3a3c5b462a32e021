//! The store's methods for snapshots and backups: open, checkpoint, receive, replace and import.

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath};

use crate::error::Error;
use crate::lease::LeaseGrantRequest;
use crate::lease::table::Ttl;
use crate::manifest::Manifest;
use crate::options::StoreOptions;
use crate::revision::{ChangeRevision, Revision};
use crate::revision_log::Record;
use crate::revision_log::segment::SegmentId;
use crate::snapshot::incoming::{Incoming, remove_unfinished};
use crate::snapshot::open::{self, OpenError, Opened, Replacement};
use crate::snapshot::retention;
use crate::store::Store;
use crate::store::history_export::Change;

impl Store {
    /// Opens the store in `dir`, and creates that directory if necessary; its parent must exist.
    /// Without a manifest the store is empty, and existing files stay until
    /// [`retain`](Store::retain). All changes to the disk are durable on return.
    ///
    /// # Errors
    /// If the files do not match the manifest and cannot be repaired from each other.
    pub fn open(
        disk: &mut dyn Disk,
        dir: &DiskPath,
        manifest: Option<&Manifest>,
        options: StoreOptions,
    ) -> Result<(Store, Opened), OpenError> {
        let (keyspace, opened) = open::open(disk, dir, manifest, options)?;
        Ok((Store::with_keyspace(keyspace), opened))
    }

    /// Takes a checkpoint, and returns its manifest. The caller may persist the manifest once the
    /// next batch of [`take_ops`](Self::take_ops) has completed, which may have to wait for the
    /// batch in flight. From then on [`open`](Self::open) can restore the store from it. The cost
    /// is that of the writes since the last checkpoint, plus a little for each segment.
    ///
    /// `beside` is the owner's other replicated state, which the manifest
    /// [carries](Manifest::beside).
    ///
    /// # Panics
    /// If the store has no directory, or in a long write.
    pub fn checkpoint(&mut self, beside: Bytes) -> Manifest {
        assert!(!self.is_in_long_write(), "a checkpoint lies between two requests");
        self.keyspace.checkpoint(beside)
    }

    /// Removes the files of all segments that neither this store, nor `manifests`, nor `arriving`
    /// needs. Pass the manifests of all snapshots that the member keeps or is sending.
    /// [`take_ops`](Store::take_ops) returns the operations.
    pub fn retain(&mut self, manifests: &[&Manifest], arriving: Option<&Incoming>) {
        retention::retain(self.keyspace.log_mut(), manifests, arriving);
    }

    /// Whether a new snapshot is worthwhile, because `manifests` keep obsolete files of at least a
    /// third of the store's size. Segments that merges have replaced stay on the disk while a
    /// manifest names them.
    #[must_use]
    pub fn is_crowded_by(&self, manifests: &[&Manifest]) -> bool {
        retention::is_crowded_by(self.keyspace.log(), manifests)
    }

    /// Begins or resumes receiving the store of another member's manifest. The local segments in
    /// `damaged` are not reused. `max_chunk` is the maximum size of a chunk in bytes.
    ///
    /// # Panics
    /// If the store has no directory, or `max_chunk` is zero.
    pub fn receive(
        &mut self,
        manifest: Manifest,
        damaged: &[SegmentId],
        max_chunk: u32,
    ) -> Incoming {
        Incoming::new(self.keyspace.log_mut(), manifest, damaged, max_chunk)
    }

    /// Returns the operations that remove the files of interrupted transfers. No transfer may be in
    /// progress, nor any of its operations.
    ///
    /// # Errors
    /// If the disk cannot be read.
    pub fn remove_unfinished(&self, disk: &dyn Disk) -> Result<Vec<DiskOp>, DiskError> {
        remove_unfinished(self.keyspace.log(), disk)
    }

    /// Reports that the operations of [`Incoming::finish`] have completed. From now on
    /// [`retain`](Store::retain) manages the received files, whether or not they replace this
    /// store.
    pub fn note_arrival(&mut self, finished: &[DiskOp]) {
        retention::note_arrival(self.keyspace.log_mut(), finished);
    }

    /// Replaces this store by a [received](Store::receive) one, whose files are local and durable.
    /// Writes nothing.
    ///
    /// # Errors
    /// If the files do not match the manifest. The store is then unchanged.
    ///
    /// # Panics
    /// If the store has no directory.
    pub fn replace(&mut self, manifest: &Manifest, disk: &dyn Disk) -> Result<(), OpenError> {
        self.replace_by(Replacement::new(manifest.clone()), disk)
    }

    /// Loads a replacement for about `work` [units](Store::work_done). Returns whether it is ready
    /// for [`replace_by`](Store::replace_by).
    ///
    /// # Errors
    /// If the files do not match the manifest.
    ///
    /// # Panics
    /// If the store has no directory.
    pub fn prepare(
        &mut self,
        next: &mut Replacement,
        disk: &dyn Disk,
        work: u64,
    ) -> Result<bool, OpenError> {
        next.prepare(&mut self.keyspace, disk, work)
    }

    /// Like [`replace`](Store::replace), without the work that was [prepared](Store::prepare). No
    /// batch of operations may be in flight.
    ///
    /// # Errors
    /// If the files do not match the manifest. The store is then unchanged.
    ///
    /// # Panics
    /// If the store has no directory.
    pub fn replace_by(&mut self, next: Replacement, disk: &dyn Disk) -> Result<(), OpenError> {
        *self = Store::with_keyspace(next.finish(&mut self.keyspace, disk)?);
        Ok(())
    }

    /// Imports one change of another store, whose last compaction was `compacted`. Changes come in
    /// their order, and nothing else may change this store in between. [`take_ops`](Self::take_ops)
    /// returns the writes.
    ///
    /// # Errors
    /// The reason why this change cannot follow the earlier ones.
    pub fn import(&mut self, change: Change, compacted: Revision) -> Result<(), &'static str> {
        let Change { sub, is_deletion, kv } = change;
        let revision = ChangeRevision { main: kv.mod_revision, sub };
        self.keyspace.import(Record { revision, is_tombstone: is_deletion, kv }, compacted)
    }

    /// Completes an import: sets the last compaction, and grants the leases with their remaining
    /// TTLs.
    ///
    /// # Errors
    /// Those of [`grant_lease`](Store::grant_lease).
    pub fn finish_import(
        &mut self,
        compacted: Revision,
        leases: &[(LeaseGrantRequest, Option<Ttl>)],
    ) -> Result<(), Error> {
        self.keyspace.finish_import(compacted, leases)
    }
}

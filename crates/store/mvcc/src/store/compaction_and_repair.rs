//! The store's methods for compaction and repair.

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::compaction::Progress;
use crate::compaction::pinned_revisions::Pin;
use crate::error::Error;
use crate::manifest::Manifest;
use crate::repair::{self, RepairError, Repairer};
use crate::request::CompactRequest;
use crate::response::CompactResponse;
use crate::revision::Revision;
use crate::revision_log::damage::Damage;
use crate::revision_log::segment::SegmentId;
use crate::store::Store;

impl Store {
    /// Makes a revision the oldest readable one, at once for all new reads. Takes no revision. An
    /// in-memory store visits every key now; a store on a disk frees its space later, in
    /// [`work`](Store::work).
    ///
    /// # Errors
    /// [`Error::Compacted`] at or below the last compaction, [`Error::FutureRevision`] above the
    /// current revision.
    pub fn compact(&mut self, request: &CompactRequest) -> Result<CompactResponse, Error> {
        self.compactor.compact(&mut self.keyspace, request.revision)?;
        Ok(CompactResponse { revision: self.revision() })
    }

    /// Does a bounded part of the work that compactions left: reads and writes about `budget` bytes
    /// at most, or looks at a few thousand changes. [`take_ops`](Store::take_ops) returns the
    /// writes. An in-memory store never has such work.
    pub fn work(&mut self, disk: &dyn Disk, budget: usize) -> Progress {
        self.compactor.work(&mut self.keyspace, disk, budget)
    }

    /// Whether [`work`](Store::work) has completed the compaction at this revision: the index has
    /// dropped its dead changes, and all worthwhile merges are done or blocked by damage.
    #[must_use]
    pub fn has_carried_out(&self, compaction: Revision) -> bool {
        self.compactor.has_carried_out(&self.keyspace, compaction)
    }

    /// Whether a compaction still has dead changes to find, or a merge is in progress.
    #[must_use]
    pub fn is_at_work(&self) -> bool {
        self.compactor.is_at_work()
    }

    /// Whether the index has dropped all changes that compactions have ended.
    #[doc(hidden)]
    #[must_use]
    pub fn has_swept(&self) -> bool {
        self.compactor.has_swept()
    }

    /// Sets whether space is short. Then segments are merged even if only a small part of them is
    /// dead, which otherwise costs more writing than it is worth.
    pub fn save_space(&mut self, is_short: bool) {
        self.compactor.save_space(is_short);
    }

    /// Merges segments as if space were short, until [`work`](Store::work) has nothing left to do.
    pub fn defragment(&mut self) {
        self.compactor.defragment();
    }

    /// Ends a [defragmentation](Store::defragment) after the merge that is in progress.
    pub fn cancel_defragmentation(&mut self) {
        self.compactor.cancel_defragmentation();
    }

    /// Whether work is left since the last call of [`defragment`](Store::defragment).
    #[must_use]
    pub fn is_defragmenting(&self) -> bool {
        self.compactor.is_defragmenting()
    }

    /// The compaction that frees nothing yet, because reads that began before it are in progress.
    #[must_use]
    pub fn delayed_compaction(&self) -> Option<Revision> {
        self.compactor.delayed_compaction()
    }

    /// Lets the [delayed compaction](Store::delayed_compaction) proceed. Reads that need the
    /// changes which it drops fail as compacted.
    pub fn break_pins(&mut self) {
        self.compactor.break_pins();
    }

    /// Pins the oldest revision that is readable now.
    pub(super) fn pin(&mut self) -> Pin {
        self.compactor.pin(&self.keyspace)
    }

    /// Whether the index can still serve a revision, even a compacted one.
    pub(super) fn still_has(&self, revision: Revision) -> bool {
        self.compactor.still_has(&self.keyspace, revision)
    }

    /// Verifies the record at an offset of a segment. `None` if it is intact or no longer exists.
    pub fn damage_at(&self, segment: SegmentId, offset: u32, disk: &dyn Disk) -> Option<Damage> {
        repair::damage_at(self.keyspace.log(), segment, offset, disk)
    }

    /// Whether rechecking or repairing a record has to wait, because its entry in the keys file is
    /// not on the disk yet.
    pub fn waits_for_keys(&self, damage: &Damage, disk: &dyn Disk) -> bool {
        repair::waits_for_keys(self.keyspace.log(), damage, disk)
    }

    /// Overwrites a damaged record with a [peer's copy](crate::Reader::record_at).
    /// [`take_ops`](Store::take_ops) returns the write; once it completes, the record is readable
    /// again. For a damaged keys file, `record` is ignored and the file is rebuilt.
    ///
    /// # Errors
    /// If the copy cannot be verified as the original record. Nothing is changed then.
    pub fn repair(
        &mut self,
        damage: &Damage,
        record: &[u8],
        disk: &dyn Disk,
    ) -> Result<(), RepairError> {
        self.repairer().repair(damage, record, disk)
    }

    /// A copy of a damaged record for [`repair`](Self::repair), if the store still has it in memory.
    #[must_use]
    pub fn cached_copy(&self, damage: &Damage) -> Option<Bytes> {
        self.keyspace.log().cached_body(damage)
    }

    /// Reads a damaged record once more, and returns whether it needs no repair: the disk may have
    /// misdirected the first read, or not have written an earlier repair yet.
    pub fn recheck_record(&mut self, segment: SegmentId, offset: u32, disk: &dyn Disk) -> bool {
        self.repairer().recheck_record(segment, offset, disk)
    }

    /// Drops a damaged record that is compacted, and that no peer has any more. A merge rewrites
    /// its segment, even the tail, because a member that receives the segment accepts only intact
    /// records. A tombstone may still be needed, so it is rebuilt from the keys file instead.
    /// Returns false if reads can still see the record.
    pub fn give_up(&mut self, damage: &Damage, disk: &dyn Disk) -> bool {
        self.repairer().give_up(damage, disk)
    }

    /// Whether a segment has a record that was [given up](Self::give_up), and awaits its merge.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_rewrite(&self, segment: SegmentId) -> bool {
        let log = self.keyspace.log();
        log.slot_of(segment).is_some_and(|slot| log.segment(slot).must_rewrite)
    }

    /// Repairs a damaged record without a peer, and returns whether that succeeded. It tries, in
    /// order: the cache; merged segments that `manifests` still name; the record's own bytes, if one
    /// bit has flipped; the keys file, if the value is empty; and the key's previous value.
    pub fn salvage(&mut self, damage: &Damage, manifests: &[&Manifest], disk: &dyn Disk) -> bool {
        self.repairer().salvage(damage, manifests, disk)
    }

    /// Repairs a damaged record from a candidate for its value. Returns whether the value matched.
    pub fn salvage_with(&mut self, damage: &Damage, value: &Bytes, disk: &dyn Disk) -> bool {
        self.repairer().salvage_with(damage, value, disk)
    }

    fn repairer(&mut self) -> Repairer<'_> {
        Repairer::new(&mut self.keyspace, &mut self.compactor)
    }
}

//! [`Store`], the public interface of the replicated state.
//!
//! The store owns its parts and delegates to them; no part imports the store. The state depends
//! only on the requests and their order, so members that apply the same log hold the same store and
//! refuse the same requests. The store checks no permissions and reads no clock: its member does
//! both.
//!
//! # On a disk
//! A store that was [opened](Store::open) in a directory keeps its records there, and in memory an
//! index of them. Each call that may have to read one is given the disk: see [`Store::reader`] and
//! [`Store::applier`]. It never writes: [`Store::take_ops`] returns the writes as operations, and
//! its owner carries them out and reports that with [`Store::ops_done`]. A store that was made by
//! [`Store::new`] has no directory and keeps everything in memory.

mod compaction_and_repair;
pub(crate) mod hash;
pub(crate) mod history_export;
pub(crate) mod incremental_scan;
pub(crate) mod prev_kv_sizing;
pub(crate) mod reads;
mod snapshots;
pub(crate) mod writes;

use quorate_vfs::DiskOp;

use crate::compaction::Compactor;
use crate::footprint::Footprint;
use crate::incremental_delete::LongWrite;
use crate::keyspace::Keyspace;
use crate::lease::table::Leases;
use crate::revision::Revision;
use crate::revision_log::RevisionLog;
use crate::revision_log::segment::SegmentUse;
use crate::work_budget::Budget;

/// A key-value store with etcd's revisions.
///
/// Each request takes effect atomically.
#[derive(Clone, Debug)]
pub struct Store {
    keyspace: Keyspace,
    compactor: Compactor,
    long_write: Option<Box<LongWrite>>,
    /// The revision of the last long write.
    last_long_write: Option<Revision>,
}

impl Default for Store {
    fn default() -> Store {
        Store::new()
    }
}

impl Store {
    /// An empty store in memory, at revision 1.
    pub fn new() -> Store {
        Store::with_keyspace(Keyspace::new(RevisionLog::default()))
    }

    /// A keyspace that has segments may have merges left from before its checkpoint.
    fn with_keyspace(keyspace: Keyspace) -> Store {
        let mut compactor = Compactor::default();
        if keyspace.log().infos().next().is_some() {
            compactor.resume();
        }
        Store { keyspace, compactor, long_write: None, last_long_write: None }
    }

    /// Read-only access for watches, scans and scrubbers.
    pub(crate) fn keyspace(&self) -> &Keyspace {
        &self.keyspace
    }

    /// The current revision: that of the last transaction which changed something.
    pub fn revision(&self) -> Revision {
        self.keyspace.current()
    }

    /// The oldest readable revision, or [`Revision::NEVER_COMPACTED`].
    pub fn compact_revision(&self) -> Revision {
        self.keyspace.compacted()
    }

    /// How many keys exist at the current revision.
    pub fn key_count(&self) -> u64 {
        self.long_write
            .as_ref()
            .map_or_else(|| self.keyspace.index().living_keys(), |write| write.key_count())
    }

    /// The table of leases.
    #[must_use]
    pub fn leases(&self) -> &Leases {
        self.keyspace.leases()
    }

    /// A running hash of all changes, compactions and lease operations, in order. Members that
    /// applied the same log have the same digest. Reading it takes constant time.
    pub fn digest(&self) -> u64 {
        self.long_write.as_ref().map_or(self.keyspace.digest(), |write| write.digest())
    }

    /// Whether [`take_ops`](Self::take_ops) would return any operations.
    pub fn has_ops(&self) -> bool {
        self.keyspace.log().has_ops()
    }

    /// Returns the next batch of disk operations, which the caller carries out in order. The batch
    /// is empty while another one is in flight, or while too few records are buffered.
    pub fn take_ops(&mut self) -> Vec<DiskOp> {
        self.keyspace.log_mut().take_ops()
    }

    /// Reports that the last batch has completed. If a batch fails, the caller must drop the store
    /// and open it again.
    ///
    /// # Panics
    /// If no batch is in flight.
    pub fn ops_done(&mut self) {
        self.keyspace.log_mut().ops_done();
    }

    /// The size of the records that are not on the disk yet. It grows while writes outpace the
    /// disk.
    pub fn unwritten_bytes(&self) -> u64 {
        self.keyspace.log().unwritten_bytes()
    }

    /// The size of the record cache, which [`cache_bytes`](crate::StoreOptions::cache_bytes)
    /// limits.
    pub fn cached_bytes(&self) -> usize {
        self.keyspace.log().cached_bytes()
    }

    /// The total and the live size of each segment, oldest first.
    pub fn segments(&self) -> Vec<SegmentUse> {
        self.keyspace.log().uses().collect()
    }

    /// The size that counts against a quota: the keys and values of the readable history, and up to
    /// 41 bytes for each change. The same history takes at least as much in etcd. Compactions shrink
    /// it, and dead records in the files do not count.
    pub fn taken_bytes(&self) -> u64 {
        self.compactor.taken_bytes(&self.keyspace)
    }

    /// The size of the segments' files, including dead records and pending writes.
    #[doc(hidden)]
    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        self.keyspace.log().uses().map(|segment| segment.data_bytes + segment.keys_bytes).sum()
    }

    /// The sizes of the buffers in memory. Visits every key.
    #[doc(hidden)]
    #[must_use]
    pub fn footprint(&self) -> Footprint {
        let (records, cache_bytes) = self.keyspace.log().footprint();
        let chunks = self.keyspace.index().footprint();
        Footprint { chunks, records, cache_bytes, pins: self.compactor.pin_entries() }
    }

    /// The work since the store was opened: visited keys, and records read or written. A unit takes
    /// about a nanosecond. Never decreases.
    #[must_use]
    pub fn work_done(&self) -> u64 {
        self.keyspace.work_done()
    }

    /// Counts work that the store's owner has done for it, such as decoding a request.
    pub fn count_work(&self, work: u64) {
        self.keyspace.count_work(work);
    }

    /// A budget of `work` units from now on.
    #[must_use]
    pub fn budget(&self, work: u64) -> Budget {
        Budget::new(&self.keyspace, work)
    }
}

impl Budget {
    /// The work that remains.
    #[must_use]
    pub fn left(self, store: &Store) -> u64 {
        self.remaining(&store.keyspace)
    }

    /// Whether no work remains.
    #[must_use]
    pub fn is_spent(self, store: &Store) -> bool {
        self.left(store) == 0
    }
}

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

use bytes::Bytes;
use quorate_vfs::{Disk, DiskOp, MemDisk};

use crate::error::{Error, Failure};
use crate::fingerprint::Fingerprint;
use crate::index::{BYTES_A_CHANGE, Index};
use crate::key_range::KeyRange;
use crate::lease::table::Leases;
use crate::long_write_state::LongWrite;
use crate::maintenance_state::Maintenance;
use crate::manifest::Manifest;
use crate::request::{DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest};
use crate::response::{DeleteRangeResponse, KvHash, PutResponse, RangeResponse, TxnResponse};
use crate::response_limit::Answer;
use crate::revision::Revision;
use crate::revision_log::RevisionLog;
use crate::revision_log::segment::SegmentUse;
use crate::validate::{validate_delete_range, validate_put, validate_range};

/// A key-value store with etcd's revisions.
///
/// Each request takes effect atomically.
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) index: Index,
    pub(crate) log: RevisionLog,
    pub(crate) leases: Leases,
    /// The revision of the last transaction that changed a key. Never decreases.
    pub(crate) current: Revision,
    /// The revision of the last compaction. Never decreases. Invariant: `compacted <= current`.
    pub(crate) compacted: Revision,
    pub(crate) digest: Fingerprint,
    pub(crate) maintenance: Maintenance,
    pub(crate) long_write: Option<Box<LongWrite>>,
    /// The revision of the last long write.
    pub(crate) written_in_parts: Option<Revision>,
}

impl Default for Store {
    fn default() -> Store {
        Store::new()
    }
}

/// Serves reads from a store and its disk.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub(crate) store: &'a Store,
    pub(crate) disk: &'a dyn Disk,
    answer: Answer,
}

/// Applies writes to a store. A write may have to read the disk.
pub struct Applier<'a> {
    pub(crate) store: &'a mut Store,
    pub(crate) disk: &'a dyn Disk,
    pub(crate) answer: Answer,
}

impl Store {
    /// An empty store in memory, at revision 1.
    pub fn new() -> Store {
        Store::with_log(RevisionLog::default())
    }

    pub(crate) fn with_log(log: RevisionLog) -> Store {
        Store {
            index: Index::default(),
            log,
            leases: Leases::default(),
            current: Revision::INITIAL,
            compacted: Revision::NEVER_COMPACTED,
            digest: Fingerprint::new(),
            maintenance: Maintenance::default(),
            long_write: None,
            written_in_parts: None,
        }
    }

    /// The current revision: that of the last transaction which changed something.
    pub fn revision(&self) -> Revision {
        self.current
    }

    /// The oldest readable revision, or [`Revision::NEVER_COMPACTED`].
    pub fn compact_revision(&self) -> Revision {
        self.compacted
    }

    /// How many keys exist at the current revision.
    pub fn key_count(&self) -> u64 {
        self.long_write.as_ref().map_or_else(|| self.index.living_keys(), |write| write.key_count)
    }

    /// The table of leases.
    #[must_use]
    pub fn leases(&self) -> &Leases {
        &self.leases
    }

    /// A running hash of all changes, compactions and lease operations, in order. Members that
    /// applied the same log have the same digest. Reading it takes constant time.
    pub fn digest(&self) -> u64 {
        self.long_write.as_ref().map_or(self.digest.value(), |write| write.digest)
    }

    /// Returns a reader of the store. `disk` is the one on which the store was opened.
    pub fn reader<'a>(&'a self, disk: &'a dyn Disk) -> Reader<'a> {
        Reader { store: self, disk, answer: Answer::UNBOUNDED }
    }

    /// Returns an applier of requests. `disk` is the one on which the store was opened.
    pub fn applier<'a>(&'a mut self, disk: &'a dyn Disk) -> Applier<'a> {
        Applier { store: self, disk, answer: Answer::UNBOUNDED }
    }

    /// Whether [`take_ops`](Self::take_ops) would return any operations.
    pub fn has_ops(&self) -> bool {
        self.log.has_ops()
    }

    /// Returns the next batch of disk operations, which the caller carries out in order. The batch
    /// is empty while another one is in flight, or while too few records are buffered.
    pub fn take_ops(&mut self) -> Vec<DiskOp> {
        self.log.take_ops()
    }

    /// Reports that the last batch has completed. If a batch fails, the caller must drop the store
    /// and open it again.
    ///
    /// # Panics
    /// If no batch is in flight.
    pub fn ops_done(&mut self) {
        self.log.ops_done();
    }

    /// The size of the records that are not on the disk yet. It grows while writes outpace the
    /// disk.
    pub fn unwritten_bytes(&self) -> u64 {
        self.log.unwritten_bytes()
    }

    /// The size of the record cache, which [`cache_bytes`](crate::StoreOptions::cache_bytes)
    /// limits.
    pub fn cached_bytes(&self) -> usize {
        self.log.cached_bytes()
    }

    /// The total and the live size of each segment, oldest first.
    pub fn segments(&self) -> Vec<SegmentUse> {
        self.log.uses().collect()
    }

    /// The size of the store's files, including pending writes, plus that of its index in memory.
    /// Compactions shrink both.
    pub fn taken_bytes(&self) -> u64 {
        let bytes = |segment: SegmentUse| {
            let files = segment.data_bytes + segment.keys_bytes;
            // An upper bound: each indexed change has a record, and the keys file holds its key.
            let index = segment.records * BYTES_A_CHANGE + segment.keys_bytes;
            files + index
        };
        self.log.uses().map(bytes).sum()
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
        self.log.flush();
        Manifest {
            current: self.current,
            compacted: self.compacted,
            digest: self.digest.value(),
            beside,
            leases: self.leases.encode(),
            segments: self.log.infos().collect(),
        }
    }

    /// Reads keys of an in-memory store.
    ///
    /// # Errors
    /// Those of [`validate_range`]; [`Error::Compacted`] below the last compaction,
    /// [`Error::FutureRevision`] above the current revision.
    ///
    /// # Panics
    /// If the request needs a record that is on a disk.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        self.reader(&MemDisk::new()).range(request).map_err(Failure::refusal)
    }

    /// Writes a key of an in-memory store, at a new revision.
    ///
    /// # Errors
    /// Those of [`validate_put`]; [`Error::LeaseNotFound`]; [`Error::KeyNotFound`] if the key's
    /// value or lease is to be kept and the key does not exist.
    ///
    /// # Panics
    /// If the request needs a record that is on a disk.
    pub fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Error> {
        self.applier(&MemDisk::new()).put(request).map_err(Failure::refusal)
    }

    /// Deletes keys of an in-memory store. Takes one revision if any of them exists.
    ///
    /// # Errors
    /// Those of [`validate_delete_range`].
    ///
    /// # Panics
    /// If the request needs a record that is on a disk.
    pub fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        self.applier(&MemDisk::new()).delete_range(request).map_err(Failure::refusal)
    }

    /// Attaches the keys of a range to their leases, after a load or an import.
    pub(crate) fn attach_keys(&mut self, range: KeyRange<'_>) {
        let Store { index, leases, current, .. } = self;
        for found in index.find(range, *current) {
            let lease = found.summary().and_then(|summary| summary.lease);
            if lease.is_some() {
                leases.attach(&found.key(), None, lease);
            }
        }
    }

    /// Checks that the lease and the key that a put needs exist.
    pub(crate) fn check_put(&self, request: &PutRequest) -> Result<(), Error> {
        self.check_lease(request.lease)?;
        let keeps = request.ignore_value || request.ignore_lease;
        if keeps && self.index.newest(&request.key).is_none() {
            return Err(Error::KeyNotFound);
        }
        Ok(())
    }
}

impl Reader<'_> {
    /// Limits the memory of responses. A larger read fails before it fetches any record.
    #[must_use]
    pub fn answering_within(self, bytes: u64) -> Self {
        Reader { answer: Answer::Within(bytes), ..self }
    }

    /// The current revision.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.store.current
    }

    /// The revision of the last compaction, below which nothing can be read.
    #[must_use]
    pub fn compact_revision(&self) -> Revision {
        self.store.compacted
    }

    /// Reads keys.
    ///
    /// # Errors
    /// Refused: those of [`validate_range`]; [`Error::Compacted`] below the last compaction,
    /// [`Error::FutureRevision`] above the current revision. Damaged: a record of the response is
    /// unreadable. Too large: the response exceeds its limit.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Failure> {
        validate_range(request)?;
        self.store.read(request, self.store.current, self.disk, &mut { self.answer })
    }

    /// Hashes the uncompacted history up to `revision`, by default the current one: etcd's HashKV.
    /// Reads the whole store.
    ///
    /// # Errors
    /// Refused: [`Error::Compacted`] below the last compaction, [`Error::FutureRevision`] above the
    /// current revision. Damaged: a record of the history is unreadable.
    pub fn hash_kv(&self, revision: Option<Revision>) -> Result<KvHash, Failure> {
        self.store.hash_of(revision, self.disk)
    }
}

/// A request that needs an unreadable record is not applied at all. It can be applied once the
/// record is [repaired](Store::repair), and must be before any other request: members apply the
/// same requests in the same order.
impl Applier<'_> {
    /// Skips the parts of responses that need reads: previous key-values, and the results of ranges
    /// in transactions. Use it when no client waits, so that damage to these records does not block
    /// later requests. This matters most while a member catches up: its peers may have compacted
    /// the record already, and then cannot repair it.
    #[must_use]
    pub fn without_answers(self) -> Self {
        Applier { answer: Answer::Unwanted, ..self }
    }

    /// Limits the memory of responses. A request with a larger response still takes effect, so that
    /// members with different limits hold the same store.
    #[must_use]
    pub fn answering_within(self, bytes: u64) -> Self {
        Applier { answer: Answer::Within(bytes), ..self }
    }

    /// Writes a key at a new revision.
    ///
    /// # Errors
    /// Refused: those of [`validate_put`]; [`Error::LeaseNotFound`]; [`Error::KeyNotFound`] if
    /// `ignore_value` or `ignore_lease` is set and the key does not exist. Damaged: the put needs
    /// the key's record, which is unreadable. Too large: the response exceeds its limit.
    pub fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Failure> {
        validate_put(request)?;
        self.store.check_put(request)?;
        self.store.transact(self.disk, self.answer, |writer| writer.put(request))
    }

    /// Deletes keys. Takes one revision if any of them exists.
    ///
    /// # Errors
    /// Refused: those of [`validate_delete_range`]. Damaged: the record of a requested previous
    /// value is unreadable. Too large: the response exceeds its limit.
    pub fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Failure> {
        validate_delete_range(request)?;
        self.store.transact(self.disk, self.answer, |writer| writer.delete_range(request))
    }

    /// Runs a transaction. Takes one revision if it changes a key.
    ///
    /// # Errors
    /// Refused: those of [`Store::txn`]. Damaged: a record that it compares or returns is
    /// unreadable. Too large: the responses of its operations together exceed the limit.
    pub fn txn(&mut self, request: &TxnRequest) -> Result<TxnResponse, Failure> {
        self.store.apply_txn(request, self.disk, self.answer)
    }
}

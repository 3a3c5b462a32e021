//! The store: the replicated state that committed entries change and reads are answered from.
//!
//! Owns the current and the compacted revision, and that a request takes effect as a whole or not
//! at all. Everything it does follows from the requests and their order alone: members that apply
//! the same log hold the same store, refusals included. Never checks permissions and never reads a
//! clock: its member does both.
//!
//! # On a disk
//! A store that was [opened](Store::open) in a directory keeps its records there, and in memory an
//! index of them. Each call that may have to read one is given the disk: see [`Store::reader`] and
//! [`Store::applier`]. It never writes: [`Store::take_ops`] returns the writes as operations, and
//! its owner carries them out and reports that with [`Store::ops_done`]. A store that was made by
//! [`Store::new`] has no directory and is all in memory.

use bytes::Bytes;
use quorate_vfs::{Disk, DiskOp, MemDisk};

use crate::answer::Answer;
use crate::error::{Error, Failure};
use crate::fingerprint::Fingerprint;
use crate::index::{BYTES_A_CHANGE, Index};
use crate::key_range::KeyRange;
use crate::lease_table::Leases;
use crate::long_write_state::LongWrite;
use crate::maintenance_state::Maintenance;
use crate::manifest::Manifest;
use crate::request::{DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest};
use crate::response::{DeleteRangeResponse, KvHash, PutResponse, RangeResponse, TxnResponse};
use crate::revision::Revision;
use crate::revision_log::RevisionLog;
use crate::revision_log::segment::SegmentUse;
use crate::validate::{validate_delete_range, validate_put, validate_range};

/// A key-value store with etcd's revisions.
///
/// The field order of its parts is the dependency: the index points into the log.
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) index: Index,
    pub(crate) log: RevisionLog,
    pub(crate) leases: Leases,
    /// Of the last transaction that changed something. Never decreases.
    pub(crate) current: Revision,
    /// Of the last compaction. Never decreases, never above `current`.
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

/// Reads of a store, which may reach its disk.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub(crate) store: &'a Store,
    pub(crate) disk: &'a dyn Disk,
    answer: Answer,
}

/// Requests that change a store, and may have to read its disk for that.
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

    /// The leases.
    #[must_use]
    pub fn leases(&self) -> &Leases {
        &self.leases
    }

    /// A digest of all changes, compactions and leases since the store was empty, in their order. Members
    /// that applied the same log have the same; it costs nothing to read.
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

    /// Whether [`take_ops`](Self::take_ops) has something to hand out now.
    pub fn has_ops(&self) -> bool {
        self.log.has_ops()
    }

    /// The next batch of operations for the disk, to be carried out in their order: empty while one
    /// is under way, and while less has gathered than is worth writing.
    pub fn take_ops(&mut self) -> Vec<DiskOp> {
        self.log.take_ops()
    }

    /// Reports that the batch which was handed out last was carried out completely. After a failure
    /// the store must be dropped and opened again.
    ///
    /// # Panics
    /// If none is under way.
    pub fn ops_done(&mut self) {
        self.log.ops_done();
    }

    /// Records that are in memory because they are not on the disk yet, in bytes. It grows while
    /// the disk is slower than the requests.
    pub fn unwritten_bytes(&self) -> u64 {
        self.log.unwritten_bytes()
    }

    /// The size of the cache of records, in bytes. The options have its limit.
    pub fn cached_bytes(&self) -> usize {
        self.log.cached_bytes()
    }

    /// The segments that the store consists of, oldest first: how much of the disk each takes, and
    /// how much of its data is of changes that can still be seen.
    pub fn segments(&self) -> Vec<SegmentUse> {
        self.log.uses().collect()
    }

    /// The size of the store's files once all is written, plus that of its index in memory, in
    /// bytes. Both shrink while compactions are carried out.
    pub fn taken_bytes(&self) -> u64 {
        let bytes = |segment: SegmentUse| {
            let files = segment.data_bytes + segment.keys_bytes;
            // Or somewhat less: the index knows of no change that is in no file, and the files of
            // keys hold each change's key.
            let index = segment.records * BYTES_A_CHANGE + segment.keys_bytes;
            files + index
        };
        self.log.uses().map(bytes).sum()
    }

    /// Takes a checkpoint: a manifest of the store as it is now. The manifest may be written down
    /// once the operations were carried out that [`take_ops`](Self::take_ops) hands out next (which
    /// may have to wait for the batch under way), and from then on [`open`](Self::open) brings the
    /// store back by it. Costs what was written since the last one, and a little for each segment.
    ///
    /// `beside` is the state that the store's owner replicates beside the keys, as it is now. The
    /// manifest [carries](Manifest::beside) it.
    ///
    /// # Panics
    /// If the store is all in memory, or in a long write.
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

    /// Reads keys of a store in memory.
    ///
    /// # Errors
    /// Those of [`validate_range`]; [`Error::Compacted`] below the last compaction,
    /// [`Error::FutureRevision`] above the current revision.
    ///
    /// # Panics
    /// If the store has a directory, and what is read lies there.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        self.reader(&MemDisk::new()).range(request).map_err(Failure::refusal)
    }

    /// Writes a key of a store in memory, at a revision of its own.
    ///
    /// # Errors
    /// Those of [`validate_put`]; [`Error::LeaseNotFound`]; [`Error::KeyNotFound`] if the key's value
    /// or lease is to be kept and the key does not exist.
    ///
    /// # Panics
    /// If the store has a directory, and what is read lies there.
    pub fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Error> {
        self.applier(&MemDisk::new()).put(request).map_err(Failure::refusal)
    }

    /// Deletes keys of a store in memory, at one revision of their own, if any of them exists.
    ///
    /// # Errors
    /// Those of [`validate_delete_range`].
    ///
    /// # Panics
    /// If the store has a directory, and what is read lies there.
    pub fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        self.applier(&MemDisk::new()).delete_range(request).map_err(Failure::refusal)
    }

    /// Rebuilds the table of attached keys of a store that was just opened, for a range of its keys.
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
    /// Refuses requests whose answers would take more memory, before any record is read.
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
    /// [`Error::FutureRevision`] above the current revision. Damaged: a record that is to be
    /// answered cannot be read. Too large: the answer is.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Failure> {
        validate_range(request)?;
        self.store.read(request, self.store.current, self.disk, &mut { self.answer })
    }

    /// Hashes all that a read at or above the last compaction can see of the history up to a
    /// revision, the current one if not given: etcd's HashKV. Walks the whole store.
    ///
    /// # Errors
    /// Refused: [`Error::Compacted`] below the last compaction, [`Error::FutureRevision`] above the
    /// current revision. Damaged: a record that is part of it cannot be read.
    pub fn hash_kv(&self, revision: Option<Revision>) -> Result<KvHash, Failure> {
        self.store.hash_of(revision, self.disk)
    }
}

/// A request that needs an unreadable record is not applied at all. It can be applied once the
/// record is [repaired](Store::repair), and must be before any other request: members apply the
/// same requests in the same order.
impl Applier<'_> {
    /// For requests whose answers nobody waits for: they come without previous key-values and
    /// without the results of ranges in transactions, and no record is read for these. So damage to
    /// such a record does not block the requests after it. That matters most while a member catches
    /// up: its peers may have compacted already, and then no longer have a record that this store
    /// is about to drop.
    #[must_use]
    pub fn without_answers(self) -> Self {
        Applier { answer: Answer::Unwanted, ..self }
    }

    /// Leaves out answers that would take more memory. The request takes effect all the same, so
    /// that members with different limits hold the same store.
    #[must_use]
    pub fn answering_within(self, bytes: u64) -> Self {
        Applier { answer: Answer::Within(bytes), ..self }
    }

    /// Writes a key, at a revision of its own.
    ///
    /// # Errors
    /// Refused: those of [`validate_put`]; [`Error::LeaseNotFound`]; [`Error::KeyNotFound`] if the
    /// key's value or lease is to be kept and the key does not exist. Damaged: the key's record is
    /// needed and cannot be read. Too large: the answer is.
    pub fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Failure> {
        validate_put(request)?;
        self.store.check_put(request)?;
        self.store.transact(self.disk, self.answer, |writer| writer.put(request))
    }

    /// Deletes keys, at one revision of their own, if any of them exists.
    ///
    /// # Errors
    /// Refused: those of [`validate_delete_range`]. Damaged: a key is to be answered with and its
    /// record cannot be read. Too large: the answer is.
    pub fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Failure> {
        validate_delete_range(request)?;
        self.store.transact(self.disk, self.answer, |writer| writer.delete_range(request))
    }

    /// Runs a transaction, at one revision of its own if it changes something.
    ///
    /// # Errors
    /// Refused: those of [`validate_txn`](crate::validate_txn) but for the limit of operations,
    /// which is for the proposer to hold; and of the branch that would run, what a put and a range
    /// refuse. A range at a revision that only this transaction would reach is refused as future.
    /// Damaged: a record that it compares, or is to answer with, cannot be read. Too large: the
    /// answers of its operations are, together.
    pub fn txn(&mut self, request: &TxnRequest) -> Result<TxnResponse, Failure> {
        self.store.apply_txn(request, self.disk, self.answer)
    }
}

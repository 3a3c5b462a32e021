//! The store's reads: ranges and hashes in one step, estimates, and the start of scans.

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, MemDisk};

use crate::error::{Error, Failure};
use crate::range::{cost_estimate, serve_range};
use crate::request::{RangeRequest, RequestOp, TxnRequest};
use crate::response::{KvHash, RangeResponse};
use crate::response_limit::ResponseLimit;
use crate::revision::Revision;
use crate::revision_log::damage::{ChangeId, Damage};
use crate::snapshot::incoming::{ChunkId, read_chunk};
use crate::store::Store;
use crate::store::hash::Hashing;
use crate::store::incremental_scan::Scan;
use crate::txn_plan::TxnPlan;
use crate::validate::{validate_applied_txn, validate_range};
use crate::work_budget::Budget;

/// Serves reads from a store and its disk.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    store: &'a Store,
    disk: &'a dyn Disk,
    response_limit: ResponseLimit,
}

impl Store {
    /// Continues a plan until the budget is spent, or up to a record that is unreadable.
    ///
    /// # Errors
    /// Refused: as if the transaction took one step, which ends the plan. Damaged: the first record
    /// of the step is unreadable, and the plan can continue after a repair.
    pub fn step_plan(
        &self,
        plan: &mut TxnPlan,
        disk: &dyn Disk,
        budget: Budget,
    ) -> Result<(), Failure> {
        plan.advance(self.keyspace(), disk, budget)
    }

    /// Returns a reader of the store. `disk` is the one on which the store was opened.
    pub fn reader<'a>(&'a self, disk: &'a dyn Disk) -> Reader<'a> {
        Reader { store: self, disk, response_limit: ResponseLimit::UNBOUNDED }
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

    /// Hashes the uncompacted history up to `revision`, by default the current one: etcd's HashKV.
    /// Reads the whole store.
    ///
    /// # Errors
    /// [`Error::Compacted`] below the last compaction, [`Error::FutureRevision`] above the
    /// current revision.
    pub fn hash_kv(&self, revision: Option<Revision>) -> Result<KvHash, Error> {
        self.reader(&MemDisk::new()).hash_kv(revision).map_err(Failure::refusal)
    }

    /// Whether a range takes at most about `work` [units](Store::work_done). The estimate itself
    /// takes no more.
    #[must_use]
    pub fn range_fits(&self, request: &RangeRequest, work: u64) -> bool {
        cost_estimate::range_fits(&self.keyspace, request, work)
    }

    /// Like [`range_fits`](Store::range_fits), for the conditions, ranges and previous values in
    /// all branches of a transaction.
    #[must_use]
    pub fn txn_fits(&self, request: &TxnRequest, work: u64) -> bool {
        cost_estimate::txn_fits(&self.keyspace, request, work)
    }

    /// Begins to read a range in steps.
    ///
    /// # Errors
    /// Those of [`Store::range`].
    pub fn scan_range(&mut self, request: &RangeRequest) -> Result<Scan, Error> {
        validate_range(request)?;
        let revision =
            Some(self.keyspace.readable_revision(request.revision, self.keyspace.current())?);
        Ok(self.scan(RequestOp::Range(RangeRequest { revision, ..request.clone() })))
    }

    /// Begins to run a transaction that has no puts and no deletes, in steps.
    ///
    /// # Errors
    /// Those of [`validate_txn`](crate::validate_txn), except the limit of operations.
    pub fn scan_txn(&mut self, request: &TxnRequest) -> Result<Scan, Error> {
        validate_applied_txn(request)?;
        Ok(self.scan(RequestOp::Txn(request.clone())))
    }

    fn scan(&mut self, request: RequestOp) -> Scan {
        Scan::new(request, self.revision(), self.pin())
    }
}

impl Reader<'_> {
    /// Limits the memory of responses. A larger read fails before it fetches any record.
    #[must_use]
    pub fn answering_within(self, bytes: u64) -> Self {
        Reader { response_limit: ResponseLimit::Within(bytes), ..self }
    }

    /// The current revision.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.store.revision()
    }

    /// The revision of the last compaction, below which nothing can be read.
    #[must_use]
    pub fn compact_revision(&self) -> Revision {
        self.store.compact_revision()
    }

    /// Reads keys.
    ///
    /// # Errors
    /// Refused: those of [`validate_range`]; [`Error::Compacted`] below the last compaction,
    /// [`Error::FutureRevision`] above the current revision. Damaged: a record of the response is
    /// unreadable. Too large: the response exceeds its limit.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Failure> {
        serve_range(&self.store.keyspace, request, self.disk, self.response_limit)
    }

    /// Hashes the uncompacted history up to `revision`, by default the current one: etcd's HashKV.
    /// Reads the whole store.
    ///
    /// # Errors
    /// Refused: [`Error::Compacted`] below the last compaction, [`Error::FutureRevision`] above the
    /// current revision. Damaged: a record of the history is unreadable.
    pub fn hash_kv(&self, revision: Option<Revision>) -> Result<KvHash, Failure> {
        let hash = Hashing::begin(self.store, revision)?.step(self.store, self.disk, usize::MAX)?;
        Ok(hash.expect("a step without a limit reads everything"))
    }

    /// Returns a change's encoded record, for a peer that needs it for [`Store::repair`]. `None` if
    /// this store does not have it.
    ///
    /// # Errors
    /// If the local record is damaged too.
    pub fn record_at(&self, change: &ChangeId) -> Result<Option<Bytes>, Damage> {
        let keyspace = &self.store.keyspace;
        let Some(location) = keyspace.index().location_of(&change.key, change.revision) else {
            return Ok(None);
        };
        let record = keyspace.log().get(location, self.disk)?;
        let mut body = Vec::new();
        record.encode_body(&mut body);
        Ok(Some(Bytes::from(body)))
    }

    /// Reads a chunk for a member that is far behind. It is shorter than requested only at the end
    /// of the file. The receiver verifies the bytes. A segment stays readable while a
    /// [retained](Store::retain) manifest names it.
    ///
    /// # Errors
    /// If the file is missing or unreadable.
    pub fn chunk(&self, chunk: &ChunkId) -> Result<Bytes, DiskError> {
        read_chunk(self.store.keyspace.log(), chunk, self.disk)
    }
}

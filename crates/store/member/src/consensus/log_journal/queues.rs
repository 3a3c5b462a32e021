//! Makes batches for the disk's two queues, and orders what depends on the other queue.
//!
//! The log's queue takes only what a put waits for. The store's takes everything else: segments,
//! the files of snapshots, and all removals, those of the log's segments too. Each has one batch in
//! flight at a time. What is queued meanwhile forms its next one, so the disk's speed decides how
//! much one sync carries (group commit).
//!
//! The log has a queue to itself, since a removal or the sync of a segment can take seconds.
//!
//! | this | waits until this is durable | or a loss of power could |
//! | --- | --- | --- |
//! | the record of a snapshot | its file, and the store's | leave a log that starts from nothing |
//! | all of the log after a leader's snapshot | the same | leave entries that continue nothing |
//! | the removal of a log segment or a snapshot | the log so far | take what a start still needs |
//!
//! # Limits
//! The store's queue can still hold writes up. A large delete waits once it is 16 MiB ahead of the
//! files. A follower's log waits for the files of a snapshot that it has received, and the first
//! writes after a start wait for those of the store.

use quorate_mvcc::Store;
use quorate_proto::walpb;
use quorate_raft::IoId;
use quorate_vfs::DiskOp;
use quorate_wal::LogEnd;

use super::Journal;
use crate::api::inputs_and_outputs::{BatchId, DiskQueue};

/// Counts the batches of the store's queue. Unlike a [`BatchId`], it is known before the batch is
/// made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StoreBatch(u64);

/// What a batch has made durable.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Completed {
    /// Raft's last write in it.
    pub(crate) written: Option<IoId>,
    /// Its number, if it was one of the store's queue.
    pub(crate) store_batch: Option<StoreBatch>,
}

#[derive(Debug, Default)]
pub(super) struct Queues {
    batches: u64,
    last_store_batch: StoreBatch,
    log: Option<LogInFlight>,
    store: Option<StoreInFlight>,
    /// Operations for the store's next batch, besides those of the store itself.
    pub(super) files: Vec<DiskOp>,
    /// Removals that wait for the log's next batch.
    pub(super) removals: Vec<DiskOp>,
    /// The log has the record of a snapshot whose files are in this batch.
    pub(super) log_waits_for: Option<StoreBatch>,
    pub(super) record: SnapshotRecord,
}

/// How far the record of the member's own latest snapshot has come.
#[derive(Debug, Default)]
pub(super) enum SnapshotRecord {
    WaitsForFiles(StoreBatch, walpb::Snapshot),
    Appended,
    InFlight,
    #[default]
    Durable,
}

#[derive(Debug)]
struct LogInFlight {
    batch: BatchId,
    /// Raft's last write in the batch.
    last: Option<IoId>,
    /// The end of the log after the batch.
    end: LogEnd,
    bytes: u64,
    /// These go to the store's queue once the batch is durable.
    removals: Vec<DiskOp>,
}

#[derive(Debug)]
struct StoreInFlight {
    batch: BatchId,
    /// Whether the store itself has operations in the batch.
    has_store_ops: bool,
}

impl Journal {
    /// The next batch for a queue that has none in flight.
    pub(crate) fn submit(&mut self, store: &mut Store) -> Option<(BatchId, Vec<DiskOp>)> {
        let batch = BatchId(self.queues.batches + 1);
        let operations = self.submit_log(batch).or_else(|| self.submit_store(batch, store))?;
        self.queues.batches += 1;
        Some((batch, operations))
    }

    /// The batch with all that a start has to write. It occupies both queues, and its order meets
    /// the table above: first the store's operations, then the log's, and then the removals.
    pub(crate) fn submit_start(&mut self, store: &mut Store) -> Option<(BatchId, Vec<DiskOp>)> {
        let idle = self.queues.files.is_empty() && self.queues.removals.is_empty();
        if self.is_writing() || (idle && !self.wal.has_pending() && !store.has_ops()) {
            return None;
        }
        self.queues.batches += 1;
        let batch = BatchId(self.queues.batches);
        self.append_waiting_record();
        let mut operations = self.take_store(batch, store);
        operations.extend(self.take_log(batch, Vec::new()));
        operations.append(&mut self.queues.removals);
        Some((batch, operations))
    }

    fn submit_log(&mut self, batch: BatchId) -> Option<Vec<DiskOp>> {
        if self.is_writing_log() {
            return None;
        }
        let mut removals = self.wal.take_removals();
        removals.append(&mut self.queues.removals);
        if !self.wal.has_pending() {
            self.queues.files.append(&mut removals);
            return None;
        }
        Some(self.take_log(batch, removals))
    }

    fn submit_store(&mut self, batch: BatchId, store: &mut Store) -> Option<Vec<DiskOp>> {
        let has_work = store.has_ops() || !self.queues.files.is_empty();
        (has_work && !self.is_writing_store()).then(|| self.take_store(batch, store))
    }

    fn take_log(&mut self, batch: BatchId, removals: Vec<DiskOp>) -> Vec<DiskOp> {
        let operations = self.wal.take_ops();
        let bytes = operations.iter().map(DiskOp::written_bytes).sum();
        let last = self.unsubmitted.take();
        self.queues.log = Some(LogInFlight { batch, last, end: self.wal.end(), bytes, removals });
        if matches!(self.queues.record, SnapshotRecord::Appended) {
            self.queues.record = SnapshotRecord::InFlight;
        }
        assert_eq!(self.unwritten_bytes(), bytes, "the batch takes all of the log that waits");
        operations
    }

    /// The store's own operations come first, since snapshots name its files.
    fn take_store(&mut self, batch: BatchId, store: &mut Store) -> Vec<DiskOp> {
        let mut operations = store.take_ops();
        self.queues.store = Some(StoreInFlight { batch, has_store_ops: !operations.is_empty() });
        self.queues.last_store_batch = self.next_batch();
        operations.append(&mut self.queues.files);
        assert!(!self.is_durable(self.queues.last_store_batch), "it is in flight");
        operations
    }

    /// Notes that a batch in flight is durable, and releases what has waited for that.
    pub(crate) fn completed(&mut self, batch: BatchId, store: &mut Store) -> Completed {
        let of_log = self.queues.log.take_if(|log| log.batch == batch);
        let of_store = self.queues.store.take_if(|store| store.batch == batch);
        assert!(of_log.is_some() || of_store.is_some(), "a batch completes after it was submitted");
        let mut completed = Completed::default();
        if let Some(LogInFlight { last, end, removals, .. }) = of_log {
            completed.written = last;
            self.durable = end;
            self.queues.files.extend(removals);
            if matches!(self.queues.record, SnapshotRecord::InFlight) {
                self.queues.record = SnapshotRecord::Durable;
            }
        }
        if let Some(StoreInFlight { has_store_ops, .. }) = of_store {
            completed.store_batch = Some(self.queues.last_store_batch);
            if has_store_ops {
                store.ops_done();
            }
            if let SnapshotRecord::WaitsForFiles(files, _) = self.queues.record
                && self.is_durable(files)
            {
                self.append_waiting_record();
            }
        }
        completed
    }

    /// The queue of a batch in flight. That of the start counts as the log's.
    pub(crate) fn queue_of(&self, batch: BatchId) -> DiskQueue {
        let is_of_log = self.queues.log.as_ref().is_some_and(|log| log.batch == batch);
        if is_of_log { DiskQueue::Log } else { DiskQueue::Store }
    }

    /// Whether a batch is in flight.
    pub(crate) fn is_writing(&self) -> bool {
        self.queues.log.is_some() || self.is_writing_store()
    }

    /// Whether the log waits for the disk: for its own batch, or for the files of a leader's
    /// snapshot.
    pub(crate) fn is_writing_log(&self) -> bool {
        let is_held = self.queues.log_waits_for.is_some_and(|files| !self.is_durable(files));
        self.queues.log.is_some() || is_held
    }

    /// Whether the store's queue has a batch in flight.
    pub(crate) fn is_writing_store(&self) -> bool {
        self.queues.store.is_some()
    }

    /// How many bytes of the log wait for the disk.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        self.queues.log.as_ref().map_or(0, |log| log.bytes) + self.wal.pending_bytes()
    }

    /// Adds operations to the store's next batch.
    pub(crate) fn write_files(&mut self, operations: Vec<DiskOp>) {
        self.queues.files.extend(operations);
    }

    /// How many operations wait for the store's next batch, besides the store's own.
    pub(crate) fn queued_operations(&self) -> usize {
        self.queues.files.len()
    }

    /// The next batch of the store's queue.
    pub(crate) fn next_batch(&self) -> StoreBatch {
        StoreBatch(self.queues.last_store_batch.0 + 1)
    }

    /// Whether a batch of the store's queue that was handed out, or will be, is durable.
    pub(crate) fn is_durable(&self, batch: StoreBatch) -> bool {
        let last = self.queues.last_store_batch;
        batch < last || (batch == last && !self.is_writing_store())
    }

    /// Whether the file and the record of the member's own latest snapshot are durable.
    pub(crate) fn is_snapshot_durable(&self) -> bool {
        matches!(self.queues.record, SnapshotRecord::Durable)
    }
}

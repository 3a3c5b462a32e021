//! The part of the simulator's driver that stands between a member and its disk, like the server's
//! threads for the log, the store and reads. It [delays](DiskDelays) each of them by itself, and
//! plays a page cache that may lose anything at any time.
//!
//! A crash cuts the log's queue and the store's queue wherever they are.

use std::cell::RefCell;

use bytes::Bytes;
use quorate_engine::{FileKind, Nanos, NoiseSeed, Stream, TimerId};
use quorate_member::{BatchId, DiskQueue, ReadBatch, ReadResults, Reader};
use quorate_oracle::disk_layout::directory;
use quorate_vfs::{DiskError, DiskOp, DiskPath, MemDisk, ReadDisk, ReadOnly};

use super::message::Io;
use crate::schedule::{Costs, DiskDelays, DiskPart, Schedule};

/// The timers from this one on end the batches of reads. Those below are the member's.
const FIRST_READ_TIMER: u32 = 16;
/// How long a batch of reads takes without a delay.
const READ_TIME: Nanos = Nanos::from_micros(100);
/// The share of batches that read at their beginning, and so miss what is written until their end.
const EARLY_READ_SHARE: u32 = 500_000;

#[derive(Debug)]
pub(crate) struct MemberDisk {
    delays: DiskDelays,
    costs: Option<Costs>,
    heal_at: Nanos,
    /// The batch that each queue has under way.
    pub(crate) log_batch: Option<BatchId>,
    pub(crate) store_batch: Option<BatchId>,
    /// The batches of reads under way, by their timers.
    reads: Vec<Option<Reading>>,
    page_cache: RefCell<Stream>,
    hung: Option<DiskPart>,
    /// What the part that hangs has held back.
    held_operations: Option<Vec<DiskOp>>,
    held_reads: Vec<TimerId>,
}

#[derive(Debug)]
enum Reading {
    Unread(ReadBatch),
    Read(ReadResults),
}

pub(crate) fn is_read_timer(timer: TimerId) -> bool {
    timer.0 >= FIRST_READ_TIMER
}

/// Whether an operation does something other than extend the log.
pub(crate) fn is_housekeeping(operation: &DiskOp) -> bool {
    let log = directory(FileKind::Log);
    let path = operation.path();
    matches!(operation, DiskOp::Remove { .. }) || !(path == log || path.is_below(log))
}

impl MemberDisk {
    pub(super) fn new(schedule: &Schedule, io: &Io<'_>) -> MemberDisk {
        let noise = NoiseSeed(schedule.noise_seed.0);
        let page_cache =
            Stream::new(noise, "page-cache", io.node().0.into(), io.incarnation().into());
        MemberDisk {
            delays: schedule.disk_delays,
            costs: schedule.costs,
            heal_at: schedule.phases.heal_at,
            log_batch: None,
            store_batch: None,
            reads: Vec::new(),
            page_cache: RefCell::new(page_cache),
            hung: None,
            held_operations: None,
            held_reads: Vec::new(),
        }
    }

    /// Lets a part of the disk hang, or go on with what it has held back.
    pub(crate) fn set_hung(&mut self, part: Option<DiskPart>, io: &mut Io<'_>) {
        self.hung = part;
        if part.is_some() {
            return;
        }
        if let Some((batch, operations)) = self.store_batch.zip(self.held_operations.take()) {
            io.submit_to_second_queue(batch.0, operations, Nanos::ZERO);
        }
        self.held_reads.drain(..).for_each(|timer| io.set_timer(timer, READ_TIME));
    }

    pub(super) fn submit(
        &mut self,
        queue: DiskQueue,
        batch: BatchId,
        operations: Vec<DiskOp>,
        io: &mut Io<'_>,
    ) {
        let drawn = match queue {
            DiskQueue::Log => self.delays.log.draw(io.stream("log-delays")),
            DiskQueue::Store => self.delays.store.draw(io.stream("store-delays")),
        };
        let delay = self.until_healed(drawn, io) + self.time_of_bytes(&operations);
        let under_way = match queue {
            DiskQueue::Log => {
                io.submit_delayed(batch.0, operations, delay);
                self.log_batch.replace(batch)
            }
            DiskQueue::Store if self.hung == Some(DiskPart::StoreQueue) => {
                self.held_operations = Some(operations);
                self.store_batch.replace(batch)
            }
            DiskQueue::Store => {
                io.submit_to_second_queue(batch.0, operations, delay);
                self.store_batch.replace(batch)
            }
        };
        assert_eq!(under_way, None, "a queue has one batch under way at a time");
    }

    fn time_of_bytes(&self, operations: &[DiskOp]) -> Nanos {
        let bytes = operations.iter().map(|operation| match operation {
            DiskOp::Write { data, .. } => data.len(),
            _ => 0,
        });
        self.costs.map_or(Nanos::ZERO, |costs| costs.of_writing(bytes.sum()))
    }

    /// Whether a batch that was under way when the store's queue began to hang does not end, like a
    /// sync that never returns. An empty batch takes its place when the queue goes on.
    pub(super) fn holds_back(&mut self, batch: BatchId) -> bool {
        let is_held = self.hung == Some(DiskPart::StoreQueue) && self.store_batch == Some(batch);
        if is_held {
            self.held_operations = Some(Vec::new());
        }
        is_held
    }

    /// Returns the queue that has completed the batch.
    pub(super) fn complete(&mut self, batch: BatchId, io: &mut Io<'_>) -> DiskQueue {
        if self.log_batch.take_if(|log| *log == batch).is_none() {
            assert_eq!(self.store_batch.take(), Some(batch), "what completes was submitted");
            return DiskQueue::Store;
        }
        if self.store_batch.is_some_and(|store| store < batch) {
            io.mark("log-overtook-store");
        }
        DiskQueue::Log
    }

    pub(super) fn begin_reads(&mut self, batch: ReadBatch, io: &mut Io<'_>) {
        match batch.reader {
            Reader::Apply => io.mark("entry-waited-for-read"),
            Reader::Client(_) => io.mark("range-waited-for-read"),
            Reader::Watches(_) => io.mark("watch-waited-for-read"),
            _ => {}
        }
        let stream = io.stream("read-delays");
        let delay = self.delays.reads.draw(stream);
        let reading = match stream.chance(EARLY_READ_SHARE) {
            true => Reading::Read(batch.execute(io.contents())),
            false => Reading::Unread(batch),
        };
        let free = self.reads.iter().position(Option::is_none).unwrap_or_else(|| {
            self.reads.push(None);
            self.reads.len() - 1
        });
        self.reads[free] = Some(reading);
        let takes = READ_TIME + self.until_healed(delay, io);
        io.set_timer(TimerId(FIRST_READ_TIMER + free as u32), takes);
    }

    /// The results of the reads whose timer has fired, unless reads hang.
    pub(super) fn end_reads(&mut self, timer: TimerId, io: &mut Io<'_>) -> Option<ReadResults> {
        if self.hung == Some(DiskPart::Reads) {
            self.held_reads.push(timer);
            return None;
        }
        let reading = self.reads[(timer.0 - FIRST_READ_TIMER) as usize].take();
        Some(match reading.expect("a timer fires for reads under way") {
            Reading::Unread(batch) => batch.execute(io.contents()),
            Reading::Read(results) => results,
        })
    }

    /// The disk for one step of the member.
    pub(super) fn for_step<'a>(&'a self, contents: &'a MemDisk) -> ReadOnly<StepDisk<'a>> {
        ReadOnly(StepDisk { disk: self, contents, waits: RefCell::default() })
    }

    /// Like any fault, a delay ends at `heal_at` in world time.
    fn until_healed(&self, delay: Nanos, io: &Io<'_>) -> Nanos {
        delay.min(self.heal_at.saturating_sub(Nanos::from_nanos(io.recorded_at().0)))
    }
}

/// The reads for which a step has waited, although its driver would have made them.
#[derive(Debug, Default)]
pub(crate) struct Waits {
    /// A file whose bytes it has read.
    pub(crate) for_bytes: Option<DiskPath>,
    /// A file or directory that it has only measured or listed.
    pub(crate) for_metadata: Option<DiskPath>,
}

pub(super) struct StepDisk<'a> {
    disk: &'a MemberDisk,
    contents: &'a MemDisk,
    pub(super) waits: RefCell<Waits>,
}

impl StepDisk<'_> {
    fn wait(&self, path: &DiskPath, kind: fn(&mut Waits) -> &mut Option<DiskPath>) -> &MemDisk {
        kind(&mut self.waits.borrow_mut()).get_or_insert_with(|| path.clone());
        self.contents
    }
}

impl ReadDisk for StepDisk<'_> {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.wait(dir, |waits| &mut waits.for_metadata).list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.wait(file, |waits| &mut waits.for_metadata).len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.wait(file, |waits| &mut waits.for_metadata).data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.wait(file, |waits| &mut waits.for_bytes).read(file, offset, len)
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.wait(file, |waits| &mut waits.for_bytes).read_uncached(file, offset, len)
    }

    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        let is_cached = self.disk.page_cache.borrow_mut().chance(self.disk.delays.cached_share);
        is_cached.then(|| self.contents.read(file, offset, len).ok())?
    }
}

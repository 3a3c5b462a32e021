//! One node's disk in the world: contents, and a queue of batches that take time.
//!
//! A disk has a second queue, which works independently of the first, as another thread would.
//!
//! The batches of a queue are carried out one after the other, their operations in order and spread over the
//! batch's latency. Nothing inside the world can see the contents between two operations, so the
//! operations are carried out lazily: all of them when the batch completes, or, when a crash cuts
//! in, those whose time had come. [`MemDisk`] decides what a disk stores, and what a power loss
//! takes.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use quorate_vfs::{DiskError, DiskFailure, DiskOp, DiskPath, MemDisk, PowerLoss, SECTOR_BYTES};
use serde::{Deserialize, Serialize};

use crate::fault::Exposed;
use crate::ids::NodeId;
use crate::random_stream::{NoiseSeed, Stream, scale, scale_u32};
use crate::time::{Nanos, WorldTime};

/// How long a disk takes.
///
/// A batch takes `write` for each operation but syncs and `sync` for each sync, a uniform part of
/// `jitter`, and rarely a uniform part of `tail` more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DiskConfig {
    /// The latency of any operation other than a sync.
    #[serde(rename = "write_ns")]
    pub write: Nanos,
    /// The time of a sync.
    #[serde(rename = "sync_ns")]
    pub sync: Nanos,
    /// The width of a batch's usual variation.
    #[serde(rename = "jitter_ns")]
    pub jitter: Nanos,
    /// How many batches of a million fall into the heavy tail.
    pub tail_ppm: u32,
    /// The width of the tail.
    #[serde(rename = "tail_ns")]
    pub tail: Nanos,
}

impl Default for DiskConfig {
    /// A server's solid-state drive, with the odd hiccup.
    fn default() -> DiskConfig {
        DiskConfig {
            write: Nanos::from_micros(10),
            sync: Nanos::from_micros(300),
            jitter: Nanos::from_micros(300),
            tail_ppm: 5_000,
            tail: Nanos::from_millis(40),
        }
    }
}

/// A write error strikes one of this many operations: a batch or two has about as many.
const WRITE_ERROR_WINDOW: u64 = 6;
/// The distance of bits that rot together: a prime, so that they lie in several bytes.
const ROT_STRIDE_BITS: u64 = 11;

/// A batch that waits or is being carried out.
#[derive(Debug)]
struct Batch {
    token: u64,
    operations: Vec<DiskOp>,
    bits: u64,
    /// How much longer than usual it takes.
    delay: Nanos,
    /// The position of a write that has gone astray.
    misdirected: Option<usize>,
}

impl Batch {
    fn execute(&self, at: usize, disk: &mut MemDisk) -> Result<(), DiskError> {
        match &self.operations[at] {
            DiskOp::Write { file, offset, data } if self.misdirected == Some(at) => {
                disk.lose_write(file, *offset, data)
            }
            operation => operation.execute(disk),
        }
    }
}

/// One of a disk's queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    First,
    Second,
}

impl Lane {
    pub(crate) const ALL: [Lane; 2] = [Lane::First, Lane::Second];
}

#[derive(Debug, Default)]
struct Queue {
    batches: VecDeque<Batch>,
    running: Option<RunningBatch>,
}

/// The batch at the front of the queue, once its time is known.
#[derive(Clone, Copy, Debug)]
struct RunningBatch {
    since: WorldTime,
    takes: Nanos,
    /// Whether a fault has prolonged it.
    is_slowed: bool,
}

/// The operations in the queue that a crash left undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CancelledOperations {
    /// Operations that will never be carried out.
    pub(crate) operations: u64,
}

/// A batch that is done.
#[derive(Debug)]
pub(crate) struct Completion {
    pub(crate) token: u64,
    pub(crate) result: Result<(), DiskError>,
    /// The number of operations not executed: the failed one, and all that were queued after it.
    pub(crate) undone: u64,
}

/// Distinguishes completions of the current queue from those of a queue that a crash has emptied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DiskEpoch(u32);

/// A disk and its queues.
#[derive(Debug)]
pub(crate) struct NodeDisk {
    contents: MemDisk,
    queues: [Queue; 2],
    epoch: DiskEpoch,
    latency: Stream,
    crash: Stream,
    failure: Stream,
    damage: Stream,
    power_losses: u64,
    /// Reads of the process that are to fail, or to be misdirected.
    misreads: Vec<DiskFailure>,
    seed: NoiseSeed,
    node: NodeId,
}

impl NodeDisk {
    pub(crate) fn new(seed: NoiseSeed, node: NodeId) -> NodeDisk {
        let stream = |purpose| Stream::new(seed, purpose, u64::from(node.0), 0);
        NodeDisk {
            contents: MemDisk::new(),
            queues: Default::default(),
            epoch: DiskEpoch(0),
            latency: stream("disk latency"),
            crash: stream("disk crash"),
            failure: stream("disk failure"),
            damage: stream("disk damage"),
            power_losses: 0,
            misreads: Vec::new(),
            seed,
            node,
        }
    }

    /// Replaces the disk by an empty one. Batches under way are forgotten; the random streams go
    /// on.
    pub(crate) fn replace(&mut self) {
        self.contents = MemDisk::new();
        self.queues = Default::default();
        self.epoch = DiskEpoch(self.epoch.0.wrapping_add(1));
    }

    pub(crate) fn contents(&self) -> &MemDisk {
        &self.contents
    }

    pub(crate) fn contents_mut(&mut self) -> &mut MemDisk {
        &mut self.contents
    }

    /// Adds a batch to the queue. Its random draw is taken here, so that the n-th batch always
    /// draws the same.
    pub(crate) fn submit(&mut self, lane: Lane, token: u64, operations: Vec<DiskOp>, delay: Nanos) {
        let bits = self.latency.next_u64();
        let batch = Batch { token, operations, bits, delay, misdirected: None };
        self.queues[lane as usize].batches.push_back(batch);
    }

    /// Begins with the next batch unless one is running, and returns the time at which it will be
    /// done.
    pub(crate) fn start(
        &mut self,
        lane: Lane,
        config: &DiskConfig,
        now: WorldTime,
        factor: u64,
    ) -> Option<(WorldTime, DiskEpoch)> {
        let queue = &mut self.queues[lane as usize];
        let batch = queue.batches.front().filter(|_| queue.running.is_none())?;
        let nominal = batch.operations.iter().map(|operation| config.cost(operation));
        let nominal = nominal.fold(Nanos::ZERO, Nanos::saturating_add);
        let takes = nominal.saturating_add(config.variation(batch.bits)).as_nanos();
        let takes = Nanos::from_nanos(takes.saturating_mul(factor)).saturating_add(batch.delay);
        queue.running = Some(RunningBatch { since: now, takes, is_slowed: factor > 1 });
        Some((now.saturating_add(takes), self.epoch))
    }

    /// When the last running batch that a fault has prolonged will be done.
    pub(crate) fn slowed_until(&self) -> Option<WorldTime> {
        let running = self.queues.iter().filter_map(|queue| queue.running);
        let slowed = running.filter(|batch| batch.is_slowed);
        slowed.map(|batch| batch.since.saturating_add(batch.takes)).max()
    }

    /// Whether a completion is of the present queue.
    pub(crate) fn is_current(&self, epoch: DiskEpoch) -> bool {
        epoch == self.epoch
    }

    /// Whether the running batch writes to a file in a directory.
    pub(crate) fn is_about_to_write(&self, lane: Lane, dir: &DiskPath) -> bool {
        self.queues[lane as usize].batches.front().is_some_and(|batch| {
            batch
                .operations
                .iter()
                .any(|operation| matches!(operation, DiskOp::Write { file, .. } if file.is_in(dir)))
        })
    }

    /// Redirects one of the running batch's writes in `dir` to a random exposed offset, truncated
    /// at the end of that exposed part. Returns whether it did. The bytes are durable at once,
    /// since no process will sync them there.
    pub(crate) fn misdirect_write(
        &mut self,
        lane: Lane,
        dir: &DiskPath,
        exposed: &[Exposed],
    ) -> bool {
        let (which, place) = (self.damage.next_u64(), self.damage.next_u64());
        let batch = self.queues[lane as usize].batches.front_mut().expect("a batch is running");
        let writes: Vec<usize> = (0..batch.operations.len())
            .filter(|at| {
                matches!(&batch.operations[*at], DiskOp::Write { file, .. } if file.is_in(dir))
            })
            .collect();
        let Some((target, room)) = rest_of_part(exposed, place).filter(|_| !writes.is_empty())
        else {
            return false;
        };
        let at = writes[scale(which, writes.len() as u64) as usize];
        let DiskOp::Write { file, offset, data } = &batch.operations[at] else {
            unreachable!("it is one of the writes")
        };
        if file == target && *offset == room.start {
            return false;
        }
        let data = data.slice(..data.len().min((room.end - room.start) as usize));
        batch.misdirected = Some(at);
        self.overwrite(target, room.start, &data);
        true
    }

    /// Like [`misdirect_write`](Self::misdirect_write), for one of these earlier writes. It leaves
    /// zeros behind.
    pub(crate) fn misdirect_past_write(&mut self, writes: &[Exposed], exposed: &[Exposed]) -> bool {
        let write = writes.get(scale(self.damage.next_u64(), writes.len() as u64) as usize);
        let landing = rest_of_part(exposed, self.damage.next_u64());
        let (Some(Exposed { file, bytes }), Some((target, room))) = (write, landing) else {
            return false;
        };
        if file == target && bytes.start == room.start {
            return false;
        }
        let data = self.contents.peek(file, bytes.start, (bytes.end - bytes.start) as usize);
        self.overwrite(file, bytes.start, &vec![0; data.len()]);
        self.overwrite(
            target,
            room.start,
            &data[..data.len().min((room.end - room.start) as usize)],
        );
        true
    }

    /// Puts bytes on the medium, below whatever the page cache has there.
    fn overwrite(&mut self, file: &DiskPath, offset: u64, data: &[u8]) {
        let held = self.contents.peek(file, offset, data.len());
        for (at, (old, new)) in (offset..).zip(held.iter().zip(data)) {
            for bit in (0..8).filter(|bit| (old ^ new) >> bit & 1 == 1) {
                self.contents.flip_bit(file, at * 8 + bit);
            }
        }
    }

    /// Carries out the batch that is done; `None` when a crash has overtaken it.
    pub(crate) fn complete(&mut self, lane: Lane, epoch: DiskEpoch) -> Option<Completion> {
        if epoch != self.epoch {
            return None;
        }
        let queue = &mut self.queues[lane as usize];
        queue.running.take().expect("a batch completes after it was started");
        let batch =
            queue.batches.pop_front().expect("a running batch is at the front of the queue");
        let mut operations = 0..batch.operations.len();
        let result = operations.try_for_each(|at| batch.execute(at, &mut self.contents));
        let mut undone = 0;
        if result.is_err() {
            // The operations behind a failed one must not be carried out.
            let queued: usize = queue.batches.drain(..).map(|batch| batch.operations.len()).sum();
            undone = (1 + operations.len() + queued) as u64;
        }
        Some(Completion { token: batch.token, result, undone })
    }

    /// Kills the process at `now`. Of each running batch, the operations whose time has passed are
    /// carried out, and a coin decides about the one in the middle. The rest is forgotten.
    pub(crate) fn cut(&mut self, config: &DiskConfig, now: WorldTime) -> [CancelledOperations; 2] {
        self.epoch = DiskEpoch(self.epoch.0.wrapping_add(1));
        Lane::ALL.map(|lane| self.cut_queue(lane, config, now))
    }

    fn cut_queue(
        &mut self,
        lane: Lane,
        config: &DiskConfig,
        now: WorldTime,
    ) -> CancelledOperations {
        let Queue { batches, running } = std::mem::take(&mut self.queues[lane as usize]);
        // An idle second queue draws nothing, since most systems never use it.
        let coin = (lane == Lane::First || running.is_some()) && self.crash.chance(500_000);
        let mut operations = batches.iter().map(|batch| batch.operations.len() as u64).sum();
        if let (Some(running), Some(batch)) = (running, batches.front()) {
            let costs = || batch.operations.iter().map(|operation| config.cost(operation));
            let total: u128 = costs().map(|cost| u128::from(cost.as_nanos())).sum();
            let passed = u128::from(now.since(running.since).as_nanos());
            let takes = u128::from(running.takes.as_nanos());
            let mut before = 0;
            for (operation, cost) in batch.operations.iter().zip(costs()) {
                // The operation's start and end within the batch's time, both multiplied by
                // `total`.
                let begins = before * takes;
                before += u128::from(cost.as_nanos());
                let done = before * takes <= passed * total;
                let begun = begins < passed * total;
                if !(done || begun && coin) {
                    break;
                }
                operations -= 1;
                // The process that would be notified of a failure is gone.
                if operation.execute(&mut self.contents).is_err() || !done {
                    break;
                }
            }
        }
        CancelledOperations { operations }
    }

    /// Cuts the machine's power: a random part of the unsynced data survives. Each power loss has
    /// its own random stream, since the number of draws depends on what was not synced.
    pub(crate) fn power_loss(&mut self) -> PowerLoss {
        let node = u64::from(self.node.0);
        let mut chance = Stream::new(self.seed, "power loss", node, self.power_losses);
        self.power_losses += 1;
        self.contents.power_loss(|_| chance.chance(500_000))
    }

    /// Makes one of the next operations fail.
    pub(crate) fn fail_operation(&mut self) {
        let (after, spared) =
            (self.failure.below(WRITE_ERROR_WINDOW) as u32, self.failure.next_u64());
        self.contents.arm(DiskFailure::Operation { after, spared });
    }

    /// Makes the next sync fail.
    pub(crate) fn fail_sync(&mut self) {
        let spared = self.failure.next_u64();
        self.contents.arm(DiskFailure::Sync { spared });
    }

    /// Misdirects the process's next read in a directory. A second call before that read changes
    /// nothing: such a disk does not go wrong twice in a row.
    pub(crate) fn misdirect_read(&mut self, dir: DiskPath) {
        let place = self.failure.next_u64();
        let is_armed = self.misreads.iter().any(|failure| {
            matches!(failure, DiskFailure::MisdirectedRead { dir: other, .. } if *other == dir)
        });
        if !is_armed {
            self.misreads.push(DiskFailure::MisdirectedRead { dir, place });
        }
    }

    /// Makes the process's next read in a directory fail. Each call adds one.
    pub(crate) fn fail_read(&mut self, dir: DiskPath) {
        self.misreads.push(DiskFailure::Read { dir });
    }

    /// Arms the faults of reads before the process reads, so that only its reads go astray and
    /// not those of observers.
    pub(crate) fn arm_reads(&mut self) {
        self.misreads.drain(..).for_each(|failure| self.contents.arm(failure));
    }

    /// Disarms those that are left, now that the process has read what it wanted.
    pub(crate) fn disarm_reads(&mut self) {
        self.misreads = self.contents.disarm_reads();
    }

    /// Takes back all failures that have not struck yet.
    pub(crate) fn heal(&mut self) {
        self.misreads.clear();
        self.contents.disarm();
    }

    /// Makes a sector unreadable whose data is all exposed. Returns whether it did.
    pub(crate) fn spoil_sector(&mut self, exposed: &[Exposed]) -> bool {
        let sectors = Vec::from_iter(exposed.iter().flat_map(|Exposed { file, bytes }| {
            let is_whole = bytes.end == self.contents.durable_end(file);
            let end =
                if is_whole { bytes.end.div_ceil(SECTOR_BYTES) } else { bytes.end / SECTOR_BYTES };
            (bytes.start.div_ceil(SECTOR_BYTES)..end)
                .map(move |sector| (file, sector * SECTOR_BYTES))
        }));
        let chosen = sectors.get(scale(self.damage.next_u64(), sectors.len() as u64) as usize);
        chosen.is_some_and(|(file, byte)| self.contents.spoil_sector(file, *byte))
    }

    /// Flips bits in the exposed parts of one file. Returns how many flips changed a bit.
    pub(crate) fn rot(&mut self, exposed: &[Exposed], bits: u32) -> u32 {
        // Two draws decide everything, so that the draws of the next fault do not depend on this
        // one's bits.
        let (file, place) = (self.damage.next_u64(), self.damage.next_u64());
        let files: BTreeSet<&DiskPath> = exposed.iter().map(|part| &part.file).collect();
        let Some(file) = files.iter().nth(scale(file, files.len() as u64) as usize) else {
            return 0;
        };
        let parts: Vec<&Exposed> = exposed.iter().filter(|part| part.file == **file).collect();
        let total: u64 = parts.iter().map(|part| part.bytes.end - part.bytes.start).sum();
        if total == 0 {
            return 0;
        }
        let first = scale(place, total * 8);
        let mut changed = 0;
        for number in 0..u64::from(bits) {
            // Rotten bits lie close to each other.
            let mut bit = (first + number * ROT_STRIDE_BITS) % (total * 8);
            for part in &parts {
                let length = (part.bytes.end - part.bytes.start) * 8;
                if bit < length {
                    changed +=
                        u32::from(self.contents.flip_bit(&part.file, part.bytes.start * 8 + bit));
                    break;
                }
                bit -= length;
            }
        }
        changed
    }
}

impl DiskConfig {
    fn cost(&self, operation: &DiskOp) -> Nanos {
        if operation.is_sync() { self.sync } else { self.write }
    }

    /// Jitter and tail of a batch, from its 64 drawn bits.
    fn variation(&self, bits: u64) -> Nanos {
        let jitter = scale_u32(bits as u32, self.jitter.as_nanos() + 1);
        let pick = (bits >> 32) as u32;
        let threshold = (u64::from(self.tail_ppm) << 32) / 1_000_000;
        let in_tail = u64::from(pick) < threshold;
        // Below the threshold `pick` is still uniform, so it also gives the tail's length.
        let tail = if in_tail { self.tail.as_nanos() * u64::from(pick) / threshold } else { 0 };
        Nanos::from_nanos(jitter).saturating_add(Nanos::from_nanos(tail))
    }
}

/// The exposed part with the byte that `random` selects, from that byte on.
fn rest_of_part(exposed: &[Exposed], random: u64) -> Option<(&DiskPath, Range<u64>)> {
    let length = |part: &Exposed| part.bytes.end - part.bytes.start;
    let mut skipped = scale(random, exposed.iter().map(length).sum());
    for part in exposed {
        if skipped < length(part) {
            return Some((&part.file, part.bytes.start + skipped..part.bytes.end));
        }
        skipped -= length(part);
    }
    None
}

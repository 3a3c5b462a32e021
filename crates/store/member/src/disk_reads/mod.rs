//! Keeps a step from waiting for a read of the disk.
//!
//! Work that reads makes an [`Attempt`], which it takes for its disk. That answers from the page
//! cache, or from the results that its [`Reader`] has got earlier. Otherwise it notes the read, and
//! fails with [`DiskError::NotReady`](quorate_vfs::DiskError::NotReady). The member hands the noted
//! reads to its driver, and repeats the work when their results are there.
//!
//! So no work needs a second state machine for its reads: it has to survive a failed read anyway,
//! and to go on once the record is repaired. And it gets further with each attempt, however small
//! the caches are, since a reader keeps its results until an attempt has had all that it needs.
//!
//! A result is dropped when the store's queue changes what it has read. The log's queue drops
//! none: the log is read only where it is durable, and there it no longer changes. Its witness
//! does, but is only checked for damage, and an earlier content serves for that.
//!
//! # Limits
//! The reads of a start stop the member. A write that needs an old record delays all later entries.

mod attempt;
mod shelf;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_vfs::{Disk, DiskOp, DiskRead, ReadOnly};

pub(crate) use self::attempt::Attempt;
use self::attempt::Deferring;
use self::shelf::{Changes, Shelf};
use crate::api::disk_reads::{ReadBatch, ReadResults, Reader};

/// How many batches of clients are under way at most. Each takes a thread of the server, and an SSD
/// has about its full speed with so many. The member's own readers are few, and wait for no place.
const MAX_CLIENT_BATCHES: usize = 16;

/// `None` during the start. In a cell, since a feature that only reads has only `&Core`.
#[derive(Debug, Default)]
pub(crate) struct DiskReads(RefCell<Option<Deferred>>);

#[derive(Debug, Default)]
struct Deferred {
    shelves: BTreeMap<Reader, Shelf>,
    batches: BTreeMap<Reader, Batch>,
    /// The batches that the driver has not taken yet: the member's own, and those of clients.
    own_queue: VecDeque<Reader>,
    client_queue: VecDeque<Reader>,
    client_batches: usize,
    /// What the store's batch in flight changes; `None` if that is unknown.
    writing: Option<Changes>,
    now: u64,
}

#[derive(Debug)]
struct Batch {
    reads: Vec<DiskRead>,
    asked_at: u64,
    is_under_way: bool,
    /// Whether its reader's last attempt has lacked a read.
    is_awaited: bool,
    /// The reads whose results may be out of date when they come.
    stale: BTreeSet<DiskRead>,
}

impl DiskReads {
    /// Ends the start, during which an attempt reads the disk itself.
    pub(crate) fn defer(&mut self) {
        self.0.get_mut().get_or_insert_default();
    }

    /// Begins an attempt, which has to be [finished](Self::finish).
    pub(crate) fn attempt<'a>(&self, reader: Reader, disk: &'a dyn Disk) -> Attempt<'a> {
        let shelf = self.with(|all| all.shelves.remove(&reader).unwrap_or_default());
        ReadOnly(Deferring::new(Some(reader), shelf, disk))
    }

    /// A disk that has only what is cached, for work that does not wait for the rest.
    pub(crate) fn cached<'a>(&self, disk: &'a dyn Disk) -> Attempt<'a> {
        ReadOnly(Deferring::new(None, self.with(|_| Shelf::default()), disk))
    }

    /// Ends an attempt. Returns whether it has lacked a read: its reader is then woken later.
    pub(crate) fn finish(&self, attempt: Attempt<'_>) -> bool {
        let Some((reader, shelf, lacking)) = attempt.0.into_parts() else { return false };
        let waits = !lacking.is_empty();
        self.with(|all| match waits {
            true => all.wait(reader, shelf, lacking),
            false if shelf.has_shown_damage => drop(all.shelves.insert(reader, shelf)),
            false => all.abandon(reader),
        });
        waits
    }

    /// Makes an attempt. `None` if it has lacked a read, whatever `work` has made of that.
    pub(crate) fn try_with<T>(
        &self,
        reader: Reader,
        disk: &dyn Disk,
        work: impl FnOnce(&dyn Disk) -> T,
    ) -> Option<T> {
        let attempt = self.attempt(reader, disk);
        let result = work(&attempt);
        (!self.finish(attempt)).then_some(result)
    }

    /// Whether another attempt would lack the same reads.
    pub(crate) fn is_waiting(&self, reader: Reader) -> bool {
        self.awaited_since(reader).is_some()
    }

    /// Sets the time at which the next batches count as asked for.
    pub(crate) fn set_time(&self, now: u64) {
        self.with(|all| all.now = now);
    }

    /// When the batch that a reader waits for was asked for.
    pub(crate) fn awaited_since(&self, reader: Reader) -> Option<u64> {
        self.with(|all| all.batches.get(&reader).filter(|it| it.is_awaited).map(|it| it.asked_at))?
    }

    /// Whether a reader has waited so long for its batch.
    pub(crate) fn has_waited(&self, reader: Reader, duration_ns: u64) -> bool {
        let is_over = |since| self.with(|all| all.now - since >= duration_ns);
        self.awaited_since(reader).and_then(is_over).unwrap_or(false)
    }

    /// When the oldest batch that is not done was asked for.
    pub(crate) fn oldest_since(&self) -> Option<u64> {
        self.with(|all| all.batches.values().map(|batch| batch.asked_at).min())?
    }

    /// Lets a reader try again before its reads are done, in case it no longer needs them.
    pub(crate) fn stop_waiting(&self, reader: Reader) {
        self.with(|all| all.batches.get_mut(&reader).map(|batch| batch.is_awaited = false));
    }

    /// Drops the results and the reads of a reader whose work has ended.
    pub(crate) fn abandon(&self, reader: Reader) {
        self.with(|all| all.abandon(reader));
    }

    /// Takes the next batch for the driver.
    pub(crate) fn poll(&mut self) -> Option<ReadBatch> {
        let all = self.0.get_mut().as_mut()?;
        let has_room = all.client_batches < MAX_CLIENT_BATCHES;
        let reader = all
            .own_queue
            .pop_front()
            .or_else(|| has_room.then(|| all.client_queue.pop_front())?)?;
        all.client_batches += usize::from(reader.is_of_clients());
        let batch = all.batches.get_mut(&reader).expect("a queued reader has a batch");
        batch.is_under_way = true;
        Some(ReadBatch { reader, reads: batch.reads.clone() })
    }

    /// Keeps the results for their reader's next attempt.
    pub(crate) fn complete(&mut self, results: ReadResults) {
        let all = self.0.get_mut().as_mut().expect("only deferred reads have results");
        let ReadResults { reader, results } = results;
        let batch = all.batches.remove(&reader).filter(|batch| batch.is_under_way);
        let batch = batch.expect("reads complete after they were handed out");
        all.client_batches -= usize::from(reader.is_of_clients());
        // A reader that was abandoned has no shelf.
        let Some(shelf) = all.shelves.get_mut(&reader) else { return };
        for (read, result) in results.into_iter().filter(|(read, _)| !batch.stale.contains(read)) {
            shelf.insert(read, result);
        }
    }

    /// Notes the operations of a batch of the store's queue.
    pub(crate) fn note_submitted(&self, operations: &[DiskOp]) {
        self.with(|all| all.writing = Some(Changes::of(operations)));
    }

    /// Drops what was read before that batch, or during it, from the places that it has changed.
    pub(crate) fn note_written(&self) {
        self.with(|all| {
            let changes = all.writing.take();
            let is_stale = |read: &DiskRead| changes.as_ref().is_none_or(|it| it.affect(read));
            all.shelves.values_mut().for_each(|shelf| shelf.drop_where(is_stale));
            for batch in all.batches.values_mut().filter(|batch| batch.is_under_way) {
                batch.stale.extend(batch.reads.iter().filter(|read| is_stale(read)).cloned());
            }
        });
    }

    /// Drops the results that have shown damage, since they may have been misread, and those that
    /// nobody has come for.
    pub(crate) fn run_periodic_tasks(&self) {
        self.with(|Deferred { shelves, batches, .. }| {
            shelves.retain(|reader, shelf| batches.contains_key(reader) || shelf.survives_upkeep());
        });
    }

    fn with<T>(&self, act: impl FnOnce(&mut Deferred) -> T) -> Option<T> {
        self.0.borrow_mut().as_mut().map(act)
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self) -> impl Iterator<Item = (&'static str, usize)> {
        let counts = self.with(|all| {
            // The scrubbers never rest, so only the readers of clients count. The results of a
            // reader that is gone, such as a canceled watch, expire only after many upkeeps.
            let Deferred {
                shelves: _,
                batches,
                client_queue,
                client_batches,
                own_queue: _,
                writing: _,
                now: _,
            } = all;
            [
                ("reads for clients", batches.keys().filter(|it| it.is_of_clients()).count()),
                ("queued reads for clients", client_queue.len()),
                ("threads that read for clients", *client_batches),
            ]
        });
        counts.into_iter().flatten()
    }
}

impl Deferred {
    fn wait(&mut self, reader: Reader, mut shelf: Shelf, lacking: BTreeSet<DiskRead>) {
        // These repeat their work from its beginning, and so need all of their results again.
        if !matches!(reader, Reader::Watches(_) | Reader::Repair) {
            shelf.trim();
        }
        self.shelves.insert(reader, shelf);
        if let Some(batch) = self.batches.get_mut(&reader) {
            // The attempt after that batch asks for what is still lacking.
            batch.is_awaited = true;
            return;
        }
        let reads = lacking.into_iter().collect();
        let batch = Batch {
            reads,
            asked_at: self.now,
            is_under_way: false,
            is_awaited: true,
            stale: BTreeSet::new(),
        };
        self.batches.insert(reader, batch);
        self.queue_of(reader).push_back(reader);
    }

    fn abandon(&mut self, reader: Reader) {
        self.shelves.remove(&reader);
        match self.batches.get_mut(&reader) {
            Some(batch) if batch.is_under_way => batch.is_awaited = false,
            Some(_) => {
                self.batches.remove(&reader);
                self.queue_of(reader).retain(|queued| *queued != reader);
            }
            None => {}
        }
    }

    fn queue_of(&mut self, reader: Reader) -> &mut VecDeque<Reader> {
        if reader.is_of_clients() { &mut self.client_queue } else { &mut self.own_queue }
    }
}

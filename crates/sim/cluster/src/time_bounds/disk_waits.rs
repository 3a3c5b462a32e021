//! What a member has asked of its disk and not got yet. Each excuses only some promises.

use quorate_member::{BatchId, DiskQueue, Input, Member, Reader};

use super::clock::Instant;

#[derive(Debug, Default)]
pub(super) struct DiskWaits {
    /// The batch of each queue, and when it was submitted.
    log: Option<(BatchId, Instant)>,
    store: Option<(BatchId, Instant)>,
    /// The work whose reads are under way, and since when.
    reads: Vec<(Reader, Instant)>,
}

impl DiskWaits {
    pub(super) fn note_batch(&mut self, queue: DiskQueue, batch: BatchId, now: Instant) {
        match queue {
            DiskQueue::Log => self.log = Some((batch, now)),
            DiskQueue::Store => self.store = Some((batch, now)),
        }
    }

    pub(super) fn note_input(&mut self, input: &Input) {
        match input {
            Input::Disk { batch, .. } => {
                self.log.take_if(|(log, _)| log == batch);
                self.store.take_if(|(store, _)| store == batch);
            }
            Input::Reads(results) => self.reads.retain(|(reader, _)| *reader != results.reader),
            _ => {}
        }
    }

    pub(super) fn note_reads(&mut self, reader: Reader, now: Instant) {
        self.reads.push((reader, now));
    }

    pub(super) fn is_reading(&self, is_it: impl Fn(Reader) -> bool) -> bool {
        self.reads.iter().any(|(reader, _)| is_it(*reader))
    }

    pub(super) fn is_writing(&self) -> bool {
        self.log.is_some() || self.store.is_some()
    }

    /// The log waits for its own batch, and for the files of a leader's snapshot.
    pub(super) fn is_log_waiting(&self, member: &Member) -> bool {
        let is_installing = || member.applied() < member.view().snapshot.index;
        self.log.is_some() || self.store.is_some() && is_installing()
    }

    /// The beginning of the longest wait that can be a reason to hand over.
    pub(super) fn since(&self, now: Instant) -> Instant {
        let writes = self.log.iter().chain(&self.store).map(|(_, since)| *since);
        let may_block = |reader: &Reader| {
            matches!(reader, Reader::Apply | Reader::Chunk(_) | Reader::Load | Reader::Replace)
        };
        let reads = self.reads.iter().filter(|(reader, _)| may_block(reader));
        writes.chain(reads.map(|(_, since)| *since)).fold(now, Instant::min)
    }
}

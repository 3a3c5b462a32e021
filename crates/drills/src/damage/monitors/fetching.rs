//! A member asks for a chunk again only when the answer is overdue, and before the sender gives up.
//! It fetches for just as long as the snapshot is of use, and loads it only as long work.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::{PeerMessage, StoreMessage};
use quorate_mvcc::ChunkId;
use quorate_raft::LogIndex;

use super::step::{Step, snapshot_in};

/// How often a member asks a silent peer again, before it turns to another one's offer.
const OFFER_RETRIES: std::ops::RangeInclusive<u32> = 2..=10;

#[derive(Default)]
pub(super) struct Fetching {
    /// The last snapshot that the member may have begun to fetch.
    source: Option<(LogIndex, Bytes)>,
    /// Whether that was an offer; `None` if a later message has left this open.
    is_offer: Option<bool>,
    last: Option<ChunkRequest>,
}

#[derive(Clone, Copy)]
struct ChunkRequest {
    index: LogIndex,
    chunk: ChunkId,
    at: u64,
    retries: u32,
    arrived: Arrived,
}

/// What has arrived since a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Arrived {
    Nothing,
    OtherChunk,
    ThisChunk,
    /// This chunk, and then a copy of the one before. Damage makes a member go back to
    /// the start of the record, and such a copy can bring it to this chunk again.
    PreviousChunkAgain,
}

impl ChunkRequest {
    fn is_answered(&self) -> bool {
        self.arrived != Arrived::Nothing
    }

    fn note_answer(&mut self, index: LogIndex, chunk: ChunkId) {
        let is_in_segment = index == self.index && chunk.segment == self.chunk.segment;
        let is_this = is_in_segment && chunk == self.chunk;
        let is_previous = is_in_segment && chunk.offset + u64::from(chunk.len) == self.chunk.offset;
        self.arrived = match self.arrived {
            Arrived::Nothing | Arrived::OtherChunk if is_this => Arrived::ThisChunk,
            Arrived::Nothing => Arrived::OtherChunk,
            Arrived::ThisChunk if is_previous => Arrived::PreviousChunkAgain,
            unchanged => unchanged,
        };
    }
}

impl Fetching {
    pub(super) fn judge(&mut self, step: &Step<'_>) -> Checked {
        let request = step.sent_by_store().find_map(|(_, message)| match message {
            StoreMessage::Fetch { index, chunk } => Some((*index, *chunk)),
            _ => None,
        });
        if let Some((index, manifest)) = step.received().and_then(snapshot_in) {
            self.judge_snapshot(step, (index, manifest.clone()), request.is_some())?;
        }
        if let Some(last) = &mut self.last
            && let Some(StoreMessage::Chunk { index, chunk, .. }) = step.received_by_store()
        {
            last.note_answer(*index, *chunk);
        }
        if let Some((index, chunk)) = request {
            self.judge_request(step, index, chunk)?;
        }
        if let Some(last) = self.last.filter(|last| step.is_upkeep() && !last.is_answered()) {
            self.judge_waiting(step, last)?;
        }
        if !step.after.is_fetching {
            *self = Fetching::default();
        }
        judge_installing(step)
    }

    fn judge_snapshot(
        &mut self,
        step: &Step<'_>,
        source: (LogIndex, Bytes),
        asks: bool,
    ) -> Checked {
        let is_offer = step.received_by_store().is_some();
        let is_known = self.is_offer == Some(false) && self.source.as_ref() == Some(&source);
        if step.before.is_fetching && (is_offer || is_known) || source.0 <= step.before.applied {
            return step.require(
                !asks,
                "fetch-restarted",
                "begins a transfer that it does not need",
            );
        }
        let is_certain = asks || !step.before.is_fetching;
        *self =
            Fetching { source: Some(source), is_offer: is_certain.then_some(is_offer), last: None };
        Ok(())
    }

    fn judge_request(&mut self, step: &Step<'_>, index: LogIndex, chunk: ChunkId) -> Checked {
        let config = &step.machine.config;
        step.require(step.after.is_fetching, "fetch-hidden", "fetches, and says that it does not")?;
        step.require(chunk.len <= config.chunk_bytes, "fetch-size", "asks for too large a chunk")?;
        let is_progress = |last: &ChunkRequest| {
            last.chunk != chunk || last.arrived == Arrived::PreviousChunkAgain
        };
        let repeated = self.last.filter(|last| step.is_upkeep() || !is_progress(last));
        let is_due = repeated.is_none_or(|last| step.now >= last.at + config.snapshot_retry_ns / 8);
        step.require(is_due, "fetch-early", "asks for a chunk again before that is due")?;
        let retries = repeated.map_or(0, |last| last.retries + 1);
        self.last =
            Some(ChunkRequest { index, chunk, at: step.now, retries, arrived: Arrived::Nothing });
        Ok(())
    }

    fn judge_waiting(&self, step: &Step<'_>, last: ChunkRequest) -> Checked {
        let Step { before, after, .. } = step;
        let Some(is_offer) = self.is_offer else { return Ok(()) };
        let is_useful = match is_offer {
            true => before.is_behind() && before.applied < last.index,
            false => before.commit < last.index,
        };
        if !after.is_fetching {
            let is_blocked =
                step.member.damage().next().is_some() && !step.member.has_pending_work();
            let may_end = is_offer && (!is_blocked || last.retries >= *OFFER_RETRIES.start());
            return step.require(!is_useful || may_end, "fetch-abandoned", "abandons a transfer");
        }
        let is_hopeless = is_offer && last.retries > *OFFER_RETRIES.end();
        step.require(is_useful && !is_hopeless, "fetch-useless", "keeps a useless transfer")?;
        let is_late = step.now > last.at + step.machine.config.snapshot_retry_ns / 2;
        step.require(!is_late || step.machine.batch.is_some(), "fetch-late", "does not ask again")
    }
}

fn judge_installing(step: &Step<'_>) -> Checked {
    let Step { before, after, .. } = step;
    let is_right =
        step.member.is_receiving_snapshot() == (after.is_fetching || after.is_installing());
    step.require(is_right, "receiving", "is wrong about whether it receives a snapshot")?;
    let is_loading = before.is_installing() && before.snapshot == after.snapshot;
    let is_consensus = matches!(step.received(), Some(PeerMessage::Raft { .. }));
    let is_delayed = is_loading && is_consensus && after.work > before.work;
    step.require(!is_delayed, "load-unpaced", "loads a snapshot while it handles a message")
}

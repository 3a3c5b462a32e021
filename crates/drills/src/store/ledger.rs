//! Which changes each segment holds, and which compaction ends each of them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::{Buf, Bytes};
use quorate_mvcc::{Event, EventKind, Revision, SegmentId};

use crate::store_harness::{FRAME_HEADER_BYTES, frame_bytes, rounding};

#[derive(Default)]
pub(super) struct Ledger {
    /// One for each event of the model that the store has logged.
    pub(super) changes: Vec<Change>,
    /// How many of them the disk has written.
    pub(super) written: usize,
    /// Positions in `changes`. Segments stay here when they are no longer in use.
    pub(super) segments: BTreeMap<SegmentId, Vec<usize>>,
    newest: BTreeMap<Bytes, usize>,
}

#[derive(Debug)]
pub(super) struct Change {
    pub(super) revision: Revision,
    /// The size of its frame.
    pub(super) bytes: u64,
    /// For a tombstone, the revision that created the generation which it ends.
    pub(super) hides_since: Option<Revision>,
    /// The lowest compaction after which nobody can see it.
    pub(super) dies_at: Revision,
}

impl Ledger {
    pub(super) fn log(&mut self, event: &Event, segment: SegmentId) {
        let revision = event.kv.mod_revision;
        let position = self.changes.len();
        if let Some(before) = self.newest.insert(event.kv.key.clone(), position) {
            self.changes[before].dies_at = self.changes[before].dies_at.min(revision);
        }
        let deleted = event.prev_kv.as_ref().filter(|_| event.kind == EventKind::Delete);
        self.changes.push(Change {
            revision,
            bytes: frame_bytes(event),
            hides_since: deleted.map(|kv| kv.create_revision),
            dies_at: if deleted.is_some() { revision.next() } else { Revision(i64::MAX) },
        });
        self.segments.entry(segment).or_default().push(position);
    }

    /// The positions of the changes whose frames a write to a data file has.
    pub(super) fn decode(&self, mut data: &[u8]) -> Vec<usize> {
        let mut positions = Vec::new();
        while !data.is_empty() {
            let mut body = &data[FRAME_HEADER_BYTES as usize..];
            let revision = Revision(body.get_i64_le());
            let first = self.changes.partition_point(|change| change.revision < revision);
            let position = first + body.get_u32_le() as usize;
            data.advance(self.changes[position].bytes as usize);
            positions.push(position);
        }
        positions
    }

    pub(super) fn of(&self, segment: SegmentId) -> impl DoubleEndedIterator<Item = &Change> {
        self.segments.get(&segment).into_iter().flatten().map(|position| &self.changes[*position])
    }

    pub(super) fn dead(&self, segment: SegmentId, at: Revision) -> impl Iterator<Item = &Change> {
        self.of(segment).filter(move |change| change.dies_at <= at)
    }

    pub(super) fn last_revision(&self, segment: SegmentId) -> Revision {
        self.of(segment).next_back().map_or(Revision(0), |change| change.revision)
    }

    /// What a quota may count for those of the first changes that outlive a compaction.
    pub(super) fn history_bytes(&self, first: usize, compacted: Revision) -> RangeInclusive<u64> {
        let mut bytes = 0;
        let mut error = 0;
        for change in &self.changes[..first] {
            if change.dies_at > compacted {
                bytes += change.bytes - FRAME_HEADER_BYTES;
                error += rounding(change.bytes);
            }
        }
        bytes - error..=bytes
    }
}

//! Sweeps the index for compactions, and follows records that merges move, in bounded steps.
//!
//! Guarantees that a step continues where the last one stopped, whatever was written in between: a
//! cursor names a key, not a position. A partly swept index answers every read that a compaction
//! allows as a swept one does, and a later compaction finishes the work of an earlier one.

use crate::index::chunk::Chunk;
use crate::index::{Index, Position};
use crate::revision::Revision;
use crate::revision_log::Location;
use crate::work_meter::KEY_WORK;

/// The key at which a sweep continues. The default is the beginning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cursor(Box<[u8]>);

impl Index {
    /// Drops the changes that no read at or above a revision can see, and calls `drop` with the
    /// location of each.
    pub(crate) fn compact(&mut self, revision: Revision, drop: impl FnMut(Location)) {
        let rest = self.sweep(revision, &Cursor::default(), usize::MAX, drop);
        assert!(rest.is_none(), "without a bound a sweep comes to the end");
    }

    /// One step of a compaction: drops the changes that no read at or above `revision` can see,
    /// from the cursor on, and calls `drop` with each location. Each visited key and each dropped
    /// change costs one unit of `budget`. A step exceeds it by at most one change, plus time linear
    /// in the number of chunks. Returns `None` after the last key.
    ///
    /// # Panics
    /// If the budget is zero: such steps would never come to an end.
    pub(crate) fn sweep(
        &mut self,
        revision: Revision,
        cursor: &Cursor,
        budget: usize,
        mut drop: impl FnMut(Location),
    ) -> Option<Cursor> {
        assert!(budget > 0, "a sweep without a budget makes no progress");
        let start = self.lower_bound(&cursor.0);
        let (mut position, mut left, mut removed) = (start, budget, 0);
        let rest = loop {
            let chunk = &mut self.chunks[position.chunk];
            let before = chunk.len();
            let stopped = chunk.sweep(position.at, revision, &mut left, &mut drop);
            removed += before - chunk.len();
            if let Some(at) = stopped {
                break Some(Cursor(chunk.key(at).into()));
            }
            if position.chunk + 1 == self.chunks.len() {
                break None;
            }
            position = Position { chunk: position.chunk + 1, at: 0 };
        };
        self.meter.add((budget - left) as u64 * KEY_WORK);
        if removed > 0 {
            self.merge_small(start.chunk, position.chunk);
        }
        rest
    }

    /// Merges small adjacent chunks among `first..=last` and their two neighbours.
    pub(super) fn merge_small(&mut self, first: usize, last: usize) {
        let part = first.saturating_sub(1)..(last + 2).min(self.chunks.len());
        let (mut fences, mut chunks) = (Vec::new(), Vec::<Box<Chunk>>::new());
        let fenced = self.fences.drain(part.clone()).zip(self.chunks.drain(part.clone()));
        for (fence, chunk) in fenced {
            match chunks.last_mut() {
                Some(previous) if previous.merges_with(&chunk) => previous.merge(*chunk),
                _ => {
                    fences.push(fence);
                    chunks.push(chunk);
                }
            }
        }
        if chunks.len() < part.len() {
            let living = chunks.iter().map(|chunk| chunk.living() as u64);
            self.living.splice(part.clone(), living);
            let changed = chunks.iter().map(|chunk| chunk.changed().min(self.newest));
            self.changed.splice(part.clone(), changed);
        }
        self.fences.splice(part.start..part.start, fences);
        self.chunks.splice(part.start..part.start, chunks);
    }

    /// The location of the key's change at exactly this revision, tombstones included.
    pub(crate) fn location_of(&self, key: &[u8], revision: Revision) -> Option<Location> {
        let (found, location) = self.get(key)?.changes_from(revision).next()?;
        (found == revision).then_some(location)
    }

    /// Points a change to its moved record. Returns false and does nothing if the change was swept
    /// or moved since the caller looked it up.
    #[must_use]
    pub(crate) fn relocate_change(
        &mut self,
        key: &[u8],
        revision: Revision,
        from: Location,
        to: Location,
    ) -> bool {
        let Ok(Position { chunk, at }) = self.locate(key) else { return false };
        let history = &mut self.chunks[chunk].histories_mut()[at];
        match history.location_mut(revision) {
            Some(location) if *location == from => {
                *location = to;
                true
            }
            _ => false,
        }
    }
}

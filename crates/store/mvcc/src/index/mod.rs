//! The in-memory index: an ordered map from keys to their histories, with counts of living keys.
//!
//! Owns the lookup structure, and hides it. Never sees a value.
//!
//! The keys lie in a vector of *chunks* of at most 256 adjacent keys. A *fence* key separates two
//! chunks. A lookup is a binary search of the fences, and then of one chunk. A Fenwick tree sums
//! the living keys before each chunk, so counting a range at the current revision visits only two
//! chunks. A count at an older revision also walks the chunks in which a key was created or deleted
//! since.
//!
//! With keys of 31 bytes like `/registry/pods/default/00012345`, a counting allocator measures 56
//! bytes a key for ordered insertion and 61 for random insertion, at 100,000 and at 1,000,000 keys.
//! Each uncompacted older change adds half of that. Counting a million keys takes 2 µs, and listing
//! 500 keys without values 70 µs.
//!
//! A counted B-tree is not needed: two levels suffice (a million keys are about 5,000 chunks),
//! ranges scan contiguous memory, and a few hundred insertions share the cost of shifting the
//! vector at a split.

use std::ops::{Bound, Range};

use bytes::Bytes;

use crate::footprint::ChunkFootprint;
use crate::index::key_index::{Generation, KeyIndex, KeyMetadata, KeyState, VisibleWrite};
use crate::key_range::KeyRange;
use crate::revision::{LeaseId, Revision};
use crate::revision_log::{Location, Record};
use crate::work_meter::{CHANGE_WORK, KEY_WORK, Meter};

pub(crate) mod chunk;
mod compaction_sweep;
pub(crate) mod key_index;
mod live_key_counts;
mod load_and_roll_back;

pub(crate) use compaction_sweep::Cursor;

use chunk::{Chunk, MAX_KEYS, Transition, fence};
use live_key_counts::LivingCounts;

/// All keys that a read at or above the last compaction can see, deleted ones included.
#[derive(Clone, Debug)]
pub(crate) struct Index {
    /// The lower bound of each chunk: its keys are not below it, and the keys of earlier chunks
    /// are. The first is empty.
    fences: Vec<Box<[u8]>>,
    /// Never empty: an index without keys has one chunk without keys.
    #[expect(clippy::vec_box, reason = "a split moves what lies behind: pointers, not chunks")]
    chunks: Vec<Box<Chunk>>,
    living: LivingCounts,
    /// For each chunk, an upper bound of the last revision that created or deleted one of its keys.
    changed: Vec<Revision>,
    /// The same bound for the whole index.
    newest: Revision,
    pub(crate) meter: Meter,
}

/// The position of a key, or the end of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    chunk: usize,
    /// The index within the chunk; at most its length.
    at: usize,
}

/// A key that a read visits, which need not exist at the read's revision.
pub(crate) struct Entry<'a> {
    chunk: &'a Chunk,
    at: usize,
    revision: Revision,
}

impl<'a> Entry<'a> {
    pub(crate) fn key(&self) -> Vec<u8> {
        self.chunk.key(self.at)
    }

    /// The key, if it exists at the revision of the read.
    pub(crate) fn found(&self) -> Option<VisibleKey<'a>> {
        let Entry { chunk, at, revision } = *self;
        Some(VisibleKey { chunk, at, visible: chunk.history(at).visible_at(revision)? })
    }
}

/// A key that exists at the revision of a read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VisibleKey<'a> {
    chunk: &'a Chunk,
    at: usize,
    visible: VisibleWrite,
}

impl VisibleKey<'_> {
    /// A copy of the key.
    pub(crate) fn key(&self) -> Bytes {
        Bytes::from(self.chunk.key(self.at))
    }

    pub(crate) fn key_len(&self) -> usize {
        self.chunk.key_len(self.at)
    }

    /// The location of the visible write.
    pub(crate) fn location(&self) -> Location {
        self.visible.location
    }

    /// The metadata of the visible write, which the index has only for a key's newest change.
    pub(crate) fn metadata(&self) -> Option<KeyMetadata> {
        let newest = self.visible.is_newest.then(|| self.chunk.history(self.at))?;
        newest.metadata()
    }

    /// The length of the visible value, if the index has it.
    pub(crate) fn value_len(&self) -> Option<usize> {
        self.metadata()?.value_len
    }
}

impl Default for Index {
    fn default() -> Index {
        Index {
            fences: vec![Box::default()],
            chunks: vec![Box::default()],
            living: LivingCounts::new(vec![0]),
            changed: vec![Revision::default()],
            newest: Revision::default(),
            meter: Meter::default(),
        }
    }
}

impl Index {
    /// The key's newest write, `None` if the key does not exist.
    pub(crate) fn newest(&self, key: &[u8]) -> Option<Location> {
        self.get(key)?.newest()
    }

    /// The key's current generation and lease, `None` if it does not exist.
    pub(crate) fn state(&self, key: &[u8]) -> Option<KeyState> {
        self.get(key)?.state()
    }

    pub(crate) fn footprint(&self) -> Vec<ChunkFootprint> {
        self.chunks.iter().zip(&self.fences).map(|(chunk, fence)| chunk.footprint(fence)).collect()
    }

    /// How many keys exist now.
    pub(crate) fn living_keys(&self) -> u64 {
        self.living.before(self.chunks.len())
    }

    /// Counts the keys of a range at a revision. Takes logarithmic time, plus a walk of each chunk
    /// in which a key was created or deleted since.
    pub(crate) fn count(&self, range: KeyRange<'_>, revision: Revision) -> u64 {
        self.count_some(range, revision, u64::MAX).0
    }

    /// Like `count`, but walks at most `max_keys`. If that is too few, also returns the first
    /// uncounted key.
    pub(crate) fn count_some(
        &self,
        range: KeyRange<'_>,
        revision: Revision,
        mut max_keys: u64,
    ) -> (u64, Option<Vec<u8>>) {
        if let KeyRange::Key(key) = range {
            let key = self.get(key);
            return (u64::from(key.is_some_and(|key| key.visible_at(revision).is_some())), None);
        }
        let Some((start, end)) = self.positions(range) else { return (0, None) };
        let living_up_to = |position| self.living_before(position) - self.living_before(start);
        if self.newest <= revision {
            return (living_up_to(end), None);
        }
        // How many of the walked keys existed at the revision, and how many exist now.
        let (mut then, mut now) = (0, 0);
        for chunk in (start.chunk..=end.chunk).filter(|chunk| self.changed[*chunk] > revision) {
            let (part, keys) = (self.part(chunk, start, end), &self.chunks[chunk]);
            let walked = max_keys.min(part.len() as u64);
            let at = part.start + walked as usize;
            self.meter.add(walked * KEY_WORK);
            max_keys -= walked;
            then += keys.visible_within(part.start..at, revision) as u64;
            now += keys.living_within(part.start..at) as u64;
            if at < part.end {
                return (living_up_to(Position { chunk, at }) + then - now, Some(keys.key(at)));
            }
        }
        (living_up_to(end) + then - now, None)
    }

    /// The locations of the writes that are visible at a revision, in key order.
    pub(crate) fn visible<'a>(
        &'a self,
        range: KeyRange<'a>,
        revision: Revision,
    ) -> impl DoubleEndedIterator<Item = Location> + 'a {
        self.find(range, revision).map(|found| found.location())
    }

    /// The keys that exist at a revision, in order. The iterator is lazy at both ends.
    pub(crate) fn find<'a>(
        &'a self,
        range: KeyRange<'a>,
        revision: Revision,
    ) -> impl DoubleEndedIterator<Item = VisibleKey<'a>> + 'a {
        self.entries(range, revision).filter_map(|entry| entry.found())
    }

    /// Like `find`, but includes keys that do not exist at the revision, so that a walk can pause
    /// among them.
    pub(crate) fn entries<'a>(
        &'a self,
        range: KeyRange<'_>,
        revision: Revision,
    ) -> impl DoubleEndedIterator<Item = Entry<'a>> + use<'a> {
        // A single key needs one lookup, a range two.
        let positions = match range {
            KeyRange::Key(key) => {
                let position = self.locate(key).ok();
                position.map(|position| (position, Position { at: position.at + 1, ..position }))
            }
            KeyRange::From(_) | KeyRange::Between(..) => self.positions(range),
        };
        // An inverted range is empty.
        let nowhere = Position { chunk: 0, at: 0 };
        let (start, end) = positions.unwrap_or((nowhere, nowhere));
        let visited = (start.chunk..end.chunk + 1).filter(move |&chunk| {
            self.changed[chunk] > revision || self.chunks[chunk].living() > 0
        });
        visited.flat_map(move |chunk| {
            let (part, chunk) = (self.part(chunk, start, end), &*self.chunks[chunk]);
            part.map(move |at| {
                self.meter.add(KEY_WORK);
                Entry { chunk, at, revision }
            })
        })
    }

    /// Adds a write whose record is at `location`. Returns the new generation, and the key's
    /// previous state.
    pub(crate) fn put(
        &mut self,
        key: &[u8],
        revision: Revision,
        location: Location,
        lease: Option<LeaseId>,
        value_len: usize,
    ) -> (Generation, Option<KeyState>) {
        match self.locate(key) {
            Ok(position) => self.update(position, |history| {
                let before = history.state();
                history.put(revision, location, lease, value_len);
                (history.generation().expect("a key that was written exists"), before)
            }),
            Err(position) => {
                let history = KeyIndex::create(revision, location, lease, value_len);
                let generation = history.generation().expect("a key that is created exists");
                self.insert(position, key, history);
                (generation, None)
            }
        }
    }

    /// Adds a stored change of a store that was compacted at `compacted`. The error says why it
    /// cannot follow the earlier changes.
    pub(crate) fn restore(
        &mut self,
        record: &Record,
        value_len: usize,
        location: Location,
        compacted: Revision,
    ) -> Result<(), &'static str> {
        if record.kv.key.is_empty() {
            return Err("a change has no key");
        }
        match self.locate(&record.kv.key) {
            Ok(position) => self.update(position, |history| {
                history.restore_next(record, value_len, location, compacted)
            }),
            Err(position) => {
                let history = KeyIndex::restore_first(record, value_len, location, compacted)?;
                self.insert(position, &record.kv.key, history);
                Ok(())
            }
        }
    }

    /// Deletes all existing keys of a range, in order. `write_tombstone` gets each key, its state
    /// and its newest write, and returns the tombstone's location.
    pub(crate) fn delete(
        &mut self,
        range: KeyRange<'_>,
        revision: Revision,
        mut write_tombstone: impl FnMut(&Bytes, KeyState, Location) -> Location,
    ) {
        let Some((start, end)) = self.positions(range) else { return };
        for chunk in start.chunk..=end.chunk {
            if self.chunks[chunk].living() == 0 {
                continue;
            }
            for at in self.part(chunk, start, end) {
                let history = self.chunks[chunk].history(at);
                let (Some(newest), Some(state)) = (history.newest(), history.state()) else {
                    continue;
                };
                let tombstone =
                    write_tombstone(&Bytes::from(self.chunks[chunk].key(at)), state, newest);
                self.update(Position { chunk, at }, |key| key.tombstone(revision, tombstone));
            }
        }
    }

    /// Returns the key at which changing a range would use up the work in `left`, and subtracts
    /// that work. `None` if the whole range fits; the first key always does. Values count too,
    /// since a response or a watcher may need them.
    pub(crate) fn cut(&self, range: KeyRange<'_>, left: &mut u64) -> Option<Bytes> {
        if matches!(range, KeyRange::Key(_)) {
            return None;
        }
        let (start, end) = self.positions(range)?;
        let mut is_first = true;
        for chunk in (start.chunk..=end.chunk).filter(|chunk| self.chunks[*chunk].living() > 0) {
            for at in self.part(chunk, start, end) {
                if !std::mem::take(&mut is_first) && *left == 0 {
                    return Some(Bytes::from(self.chunks[chunk].key(at)));
                }
                self.meter.add(KEY_WORK);
                let newest = self.chunks[chunk].history(at).newest();
                let work = newest.map_or(KEY_WORK, |newest| CHANGE_WORK + newest.size_bound());
                *left = left.saturating_sub(work);
            }
        }
        None
    }

    fn get(&self, key: &[u8]) -> Option<&KeyIndex> {
        let position = self.locate(key).ok()?;
        Some(self.chunks[position.chunk].history(position.at))
    }

    /// The position of a key, or else its insertion point.
    fn locate(&self, key: &[u8]) -> Result<Position, Position> {
        let not_above = self.fences.partition_point(|fence| **fence <= *key);
        let chunk = not_above.checked_sub(1).expect("the first fence is below every key");
        match self.chunks[chunk].find(key) {
            Ok(at) => Ok(Position { chunk, at }),
            Err(at) => Err(Position { chunk, at }),
        }
    }

    /// The position of the first key that is not below `key`.
    fn lower_bound(&self, key: &[u8]) -> Position {
        self.locate(key).unwrap_or_else(|position| position)
    }

    fn end(&self) -> Position {
        let chunk = self.chunks.len() - 1;
        Position { chunk, at: self.chunks[chunk].len() }
    }

    /// The half-open positions of a range, `None` if it is inverted.
    fn positions(&self, range: KeyRange<'_>) -> Option<(Position, Position)> {
        let (first, last) = range.bounds()?;
        let before = |key: &[u8]| self.lower_bound(key);
        let after = |key: &[u8]| match self.locate(key) {
            Ok(position) => Position { at: position.at + 1, ..position },
            Err(position) => position,
        };
        let start = match first {
            Bound::Included(key) => before(key),
            Bound::Excluded(key) => after(key),
            Bound::Unbounded => Position { chunk: 0, at: 0 },
        };
        let end = match last {
            Bound::Included(key) => after(key),
            Bound::Excluded(key) => before(key),
            Bound::Unbounded => self.end(),
        };
        Some((start, end))
    }

    /// The part of a chunk between two positions.
    fn part(&self, chunk: usize, start: Position, end: Position) -> Range<usize> {
        let first = if chunk == start.chunk { start.at } else { 0 };
        let last = if chunk == end.chunk { end.at } else { self.chunks[chunk].len() };
        first..last
    }

    /// How many keys before a position exist now.
    fn living_before(&self, position: Position) -> u64 {
        let within = self.chunks[position.chunk].living_within(0..position.at);
        self.living.before(position.chunk) + within as u64
    }

    fn update<T>(&mut self, position: Position, change: impl FnOnce(&mut KeyIndex) -> T) -> T {
        let chunk = &mut self.chunks[position.chunk];
        let (result, transition) = chunk.update(position.at, change);
        let changed = chunk.history(position.at).newest_revision();
        if transition != Transition::None {
            self.note_change(position.chunk, changed);
        }
        match transition {
            Transition::Created => self.living.add_one(position.chunk),
            Transition::Deleted => self.living.subtract_one(position.chunk),
            Transition::None => {}
        }
        result
    }

    fn note_change(&mut self, chunk: usize, revision: Revision) {
        self.changed[chunk] = self.changed[chunk].max(revision);
        self.newest = self.newest.max(revision);
    }

    fn insert(&mut self, position: Position, key: &[u8], history: KeyIndex) {
        let Position { chunk, at } = self.split_to_fit(position, key);
        self.note_change(chunk, history.newest_revision());
        if history.is_living() {
            self.living.add_one(chunk);
        }
        self.chunks[chunk].insert(at, key, history);
    }

    /// Splits chunks until the key fits into its chunk. Three splits suffice: one in the middle of
    /// a full chunk, one at the insertion point, and one that gives the key a chunk of its own.
    fn split_to_fit(&mut self, mut position: Position, key: &[u8]) -> Position {
        for _ in 0..4 {
            let chunk = &self.chunks[position.chunk];
            if chunk.fits(key) {
                return position;
            }
            // Ordered insertion fills each chunk completely.
            let appends = position == self.end();
            let at = if chunk.len() < MAX_KEYS || appends { position.at } else { chunk.len() / 2 };
            self.split(Position { at, ..position }, key);
            position = self.locate(key).expect_err("a split enters no key");
        }
        unreachable!("an empty chunk takes any key");
    }

    /// Splits a chunk at a position. A split at either end makes an empty chunk, whose fence admits
    /// `key`.
    fn split(&mut self, Position { chunk, at }: Position, key: &[u8]) {
        let split = &mut self.chunks[chunk];
        let lesser = if at == 0 { key.to_vec() } else { split.key(at - 1) };
        let greater = if at == split.len() { key.to_vec() } else { split.key(at) };
        let fence = fence(&lesser, &greater);
        let after = split.split_off(at);
        let (parts, changed) = ([&**split, &after], self.changed[chunk]);
        self.living.splice(chunk..chunk + 1, parts.map(|part| part.living() as u64).into_iter());
        self.changed.splice(chunk..chunk + 1, parts.map(|part| part.changed().min(changed)));
        self.chunks.insert(chunk + 1, Box::new(after));
        self.fences.insert(chunk + 1, fence);
    }
}

#[cfg(test)]
mod tests;

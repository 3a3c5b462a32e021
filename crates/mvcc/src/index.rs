//! From keys to their histories, in the order of the keys, with the number of living keys before
//! each place.
//!
//! Owns the lookup structure, and hides it. Never sees a value.
//!
//! The keys lie in *chunks* of at most 256 neighbours, and the chunks in a vector. Between two
//! chunks stands a *fence*, a key that is above all before it and not above any behind it: a
//! lookup searches the fences and then one chunk, in both cases by halving. A Fenwick tree over
//! the chunks' numbers of living keys tells how many live before a chunk, so the exact count of a
//! range at the current revision looks into two chunks and no further. At an older revision a
//! chunk counts as a whole unless one of its keys was created or deleted since; only those are walked.
//!
//! Measured with keys of 31 bytes like `/registry/pods/default/00012345`, by a counting allocator:
//! 56 bytes a key that came in order and 61 a key that did not, of 100,000 as of 1,000,000; the
//! map of vectors before it took some 250. A million keys so take 61 MB, and half of that again
//! for each older change of each key that no compaction has dropped yet. The count of a range of
//! a million keys takes 2 µs, a page of 500 keys without their values 70 µs.
//!
//! Why not a B-tree with counts: two levels are enough (a million keys are some 5,000 chunks), a
//! chunk as one run of memory is what a range wants to walk, and a vector of pointers moves fast
//! enough at a split, which a few hundred insertions share.

use std::ops::{Bound, Range};

use bytes::Bytes;

use crate::key_index::{Generation, KeyIndex, Life, Summary, Visible};
use crate::key_range::KeyRange;
use crate::meter::{CHANGE_WORK, KEY_WORK, Meter};
use crate::revision::{LeaseId, Revision};
use crate::revision_log::{Location, Record};

mod chunk;
mod living;
mod maintenance;
mod restoring;

pub(crate) use maintenance::Cursor;

use chunk::{Chunk, MAX_KEYS, Turn, fence};
use living::LivingCounts;

/// The largest size of a change in the index, without the key.
pub(crate) const BYTES_A_CHANGE: u64 = 64;

/// All keys that a read at or above the last compaction can see, deleted ones included.
#[derive(Clone, Debug)]
pub(crate) struct Index {
    /// The lower bound of each chunk: its keys are not below it, and the keys of earlier chunks are. The
    /// first is empty.
    fences: Vec<Box<[u8]>>,
    /// Never empty: an index without keys has one chunk without keys.
    #[expect(clippy::vec_box, reason = "a split moves what lies behind: pointers, not chunks")]
    chunks: Vec<Box<Chunk>>,
    living: LivingCounts,
    /// For each chunk the revision at which a key was last created or deleted, or more: at this
    /// revision and above it has the keys that it has now.
    changed: Vec<Revision>,
    /// The same of the whole index.
    newest: Revision,
    pub(crate) meter: Meter,
}

/// A place between two keys, or at the later of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    chunk: usize,
    /// Among the keys of the chunk, or behind its last.
    at: usize,
}

/// A key that a read passes.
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
    pub(crate) fn found(&self) -> Option<Found<'a>> {
        let Entry { chunk, at, revision } = *self;
        Some(Found { chunk, at, visible: chunk.history(at).visible_at(revision)? })
    }
}

/// A key that exists at the revision of a read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Found<'a> {
    chunk: &'a Chunk,
    at: usize,
    visible: Visible,
}

impl Found<'_> {
    /// The key's name, copied.
    pub(crate) fn key(&self) -> Bytes {
        Bytes::from(self.chunk.key(self.at))
    }

    /// How long the key's name is.
    pub(crate) fn key_len(&self) -> usize {
        self.chunk.key_len(self.at)
    }

    /// Where the write in force lies.
    pub(crate) fn location(&self) -> Location {
        self.visible.location
    }

    /// All but the value of that write, if it is the key's newest: the index knows no more of older
    /// ones.
    pub(crate) fn summary(&self) -> Option<Summary> {
        let newest = self.visible.is_newest.then(|| self.chunk.history(self.at))?;
        newest.summary()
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

    /// How a key lives now, `None` if it does not exist.
    pub(crate) fn life(&self, key: &[u8]) -> Option<Life> {
        self.get(key)?.life()
    }

    /// How many keys exist now.
    pub(crate) fn living_keys(&self) -> u64 {
        self.living.before(self.chunks.len())
    }

    /// How many keys of a range exist at a revision. In logarithmic time where no key of the range was
    /// created or deleted since; else the chunks of such keys are walked.
    pub(crate) fn count(&self, range: KeyRange<'_>, revision: Revision) -> u64 {
        self.count_some(range, revision, u64::MAX).0
    }

    /// The same, but walks at most `max_keys`. If that is too few, it also returns the first key that
    /// it has not counted.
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
        let Some((start, end)) = self.places(range) else { return (0, None) };
        let living_up_to = |place| self.living_before(place) - self.living_before(start);
        if self.newest <= revision {
            return (living_up_to(end), None);
        }
        // Of the keys that were walked.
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
                return (living_up_to(Place { chunk, at }) + then - now, Some(keys.key(at)));
            }
        }
        (living_up_to(end) + then - now, None)
    }

    /// The writes in force at a revision, in the order of the keys.
    pub(crate) fn visible<'a>(
        &'a self,
        range: KeyRange<'a>,
        revision: Revision,
    ) -> impl DoubleEndedIterator<Item = Location> + 'a {
        self.find(range, revision).map(|found| found.location())
    }

    /// The keys that exist at a revision, in their order. Nothing is walked but what is taken,
    /// from either end, and deleted keys between.
    pub(crate) fn find<'a>(
        &'a self,
        range: KeyRange<'a>,
        revision: Revision,
    ) -> impl DoubleEndedIterator<Item = Found<'a>> + 'a {
        self.entries(range, revision).filter_map(|entry| entry.found())
    }

    /// The same with the keys between them that do not exist at the revision, so that a walk can pause
    /// among these.
    pub(crate) fn entries<'a>(
        &'a self,
        range: KeyRange<'_>,
        revision: Revision,
    ) -> impl DoubleEndedIterator<Item = Entry<'a>> + use<'a> {
        // One key is found by one descent, the ends of a range by two.
        let places = match range {
            KeyRange::Key(key) => {
                let place = self.locate(key).ok();
                place.map(|place| (place, Place { at: place.at + 1, ..place }))
            }
            KeyRange::From(_) | KeyRange::Between(..) => self.places(range),
        };
        // An inverted range is one that is empty.
        let nowhere = Place { chunk: 0, at: 0 };
        let (start, end) = places.unwrap_or((nowhere, nowhere));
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

    /// Enters a write, whose record lies or will lie at `location`. Returns the generation as it is
    /// now, and the key's life before.
    pub(crate) fn put(
        &mut self,
        key: &[u8],
        revision: Revision,
        location: Location,
        lease: Option<LeaseId>,
    ) -> (Generation, Option<Life>) {
        match self.locate(key) {
            Ok(place) => self.update(place, |history| {
                let before = history.life();
                history.put(revision, location, lease);
                (history.generation().expect("a key that was written exists"), before)
            }),
            Err(place) => {
                let history = KeyIndex::create(revision, location, lease);
                let generation = history.generation().expect("a key that is created exists");
                self.insert(place, key, history);
                (generation, None)
            }
        }
    }

    /// Enters a change that was entered before, in another store, which was compacted at a
    /// revision. The error says why no store holds such a change behind those entered so far.
    pub(crate) fn restore(
        &mut self,
        record: &Record,
        location: Location,
        compacted: Revision,
    ) -> Result<(), &'static str> {
        if record.kv.key.is_empty() {
            return Err("a change has no key");
        }
        match self.locate(&record.kv.key) {
            Ok(place) => {
                self.update(place, |history| history.restore_next(record, location, compacted))
            }
            Err(place) => {
                let history = KeyIndex::restore_first(record, location, compacted)?;
                self.insert(place, &record.kv.key, history);
                Ok(())
            }
        }
    }

    /// Ends the generations of all existing keys of a range, in their order. Calls
    /// `write_tombstone` with each key, its life and its newest write; it returns the tombstone's
    /// location.
    pub(crate) fn delete(
        &mut self,
        range: KeyRange<'_>,
        revision: Revision,
        mut write_tombstone: impl FnMut(&Bytes, Life, Location) -> Location,
    ) {
        let Some((start, end)) = self.places(range) else { return };
        for chunk in start.chunk..=end.chunk {
            if self.chunks[chunk].living() == 0 {
                continue;
            }
            for at in self.part(chunk, start, end) {
                let history = self.chunks[chunk].history(at);
                let (Some(newest), Some(life)) = (history.newest(), history.life()) else {
                    continue;
                };
                let tombstone =
                    write_tombstone(&Bytes::from(self.chunks[chunk].key(at)), life, newest);
                self.update(Place { chunk, at }, |key| key.tombstone(revision, tombstone));
            }
        }
    }

    /// Where to cut a range so that changing the keys before the cut takes about as much work as is
    /// `left`, which is reduced by that. `None` if it is enough for all; the first key always fits. A key's
    /// value counts too, since an answer or a watcher may want it.
    pub(crate) fn cut(&self, range: KeyRange<'_>, left: &mut u64) -> Option<Bytes> {
        if matches!(range, KeyRange::Key(_)) {
            return None;
        }
        let (start, end) = self.places(range)?;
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
        let place = self.locate(key).ok()?;
        Some(self.chunks[place.chunk].history(place.at))
    }

    /// Where a key is, or else where it would have to be inserted.
    fn locate(&self, key: &[u8]) -> Result<Place, Place> {
        let not_above = self.fences.partition_point(|fence| **fence <= *key);
        let chunk = not_above.checked_sub(1).expect("the first fence is below every key");
        match self.chunks[chunk].find(key) {
            Ok(at) => Ok(Place { chunk, at }),
            Err(at) => Err(Place { chunk, at }),
        }
    }

    /// The place of the first key that is not below one.
    fn lower_bound(&self, key: &[u8]) -> Place {
        self.locate(key).unwrap_or_else(|place| place)
    }

    fn end(&self) -> Place {
        let chunk = self.chunks.len() - 1;
        Place { chunk, at: self.chunks[chunk].len() }
    }

    /// The place of a range's first key and that behind its last, `None` if no key can lie within.
    fn places(&self, range: KeyRange<'_>) -> Option<(Place, Place)> {
        let (first, last) = range.bounds()?;
        let before = |key: &[u8]| self.lower_bound(key);
        let behind = |key: &[u8]| match self.locate(key) {
            Ok(place) => Place { at: place.at + 1, ..place },
            Err(place) => place,
        };
        let start = match first {
            Bound::Included(key) => before(key),
            Bound::Excluded(key) => behind(key),
            Bound::Unbounded => Place { chunk: 0, at: 0 },
        };
        let end = match last {
            Bound::Included(key) => behind(key),
            Bound::Excluded(key) => before(key),
            Bound::Unbounded => self.end(),
        };
        Some((start, end))
    }

    /// The part of a chunk between two places.
    fn part(&self, chunk: usize, start: Place, end: Place) -> Range<usize> {
        let first = if chunk == start.chunk { start.at } else { 0 };
        let last = if chunk == end.chunk { end.at } else { self.chunks[chunk].len() };
        first..last
    }

    /// How many keys before a place exist now.
    fn living_before(&self, place: Place) -> u64 {
        let within = self.chunks[place.chunk].living_within(0..place.at);
        self.living.before(place.chunk) + within as u64
    }

    fn update<T>(&mut self, place: Place, change: impl FnOnce(&mut KeyIndex) -> T) -> T {
        let chunk = &mut self.chunks[place.chunk];
        let (result, turn) = chunk.update(place.at, change);
        let changed = chunk.history(place.at).newest_revision();
        if turn != Turn::None {
            self.note_change(place.chunk, changed);
        }
        match turn {
            Turn::Born => self.living.add_one(place.chunk),
            Turn::Died => self.living.subtract_one(place.chunk),
            Turn::None => {}
        }
        result
    }

    fn note_change(&mut self, chunk: usize, revision: Revision) {
        self.changed[chunk] = self.changed[chunk].max(revision);
        self.newest = self.newest.max(revision);
    }

    fn insert(&mut self, place: Place, key: &[u8], history: KeyIndex) {
        let Place { chunk, at } = self.with_room(place, key);
        self.note_change(chunk, history.newest_revision());
        if history.is_living() {
            self.living.add_one(chunk);
        }
        self.chunks[chunk].insert(at, key, history);
    }

    /// Splits chunks until the one in which a key has its place has room for it. Three splits
    /// are enough: one in the middle, if there are too many keys, one at the place, behind which
    /// the key is at an edge, and one at the edge, behind which it is alone.
    fn with_room(&mut self, mut place: Place, key: &[u8]) -> Place {
        for _ in 0..4 {
            let chunk = &self.chunks[place.chunk];
            if chunk.has_room_for(key) {
                return place;
            }
            // Keys that come in their order fill one chunk behind the other.
            let appends = place == self.end();
            let at = if chunk.len() < MAX_KEYS || appends { place.at } else { chunk.len() / 2 };
            self.split(Place { at, ..place }, key);
            place = self.locate(key).expect_err("a split enters no key");
        }
        unreachable!("a chunk without keys has room for any one");
    }

    /// Splits a chunk at a place. At one of its ends one part is empty; the key that is to be
    /// inserted belongs there, and the fence lets it in.
    fn split(&mut self, Place { chunk, at }: Place, key: &[u8]) {
        let split = &mut self.chunks[chunk];
        let lesser = if at == 0 { key.to_vec() } else { split.key(at - 1) };
        let greater = if at == split.len() { key.to_vec() } else { split.key(at) };
        let fence = fence(&lesser, &greater);
        let behind = split.split_off(at);
        let (parts, changed) = ([&**split, &behind], self.changed[chunk]);
        self.living.splice(chunk..chunk + 1, parts.map(|part| part.living() as u64).into_iter());
        self.changed.splice(chunk..chunk + 1, parts.map(|part| part.changed().min(changed)));
        self.chunks.insert(chunk + 1, Box::new(behind));
        self.fences.insert(chunk + 1, fence);
    }
}

#[cfg(test)]
mod tests;

//! A few hundred neighbouring keys: the unit in which the index splits, merges and counts.
//!
//! Owns how keys are packed. The common prefix of a chunk's keys is stored once, the rest of each
//! in one buffer in the order of the keys: neighbours among many keys differ in their last few
//! bytes. Never knows of other chunks.

use std::ops::Range;

use crate::footprint::{BufferSize, ChunkFootprint};
use crate::index::key_index::{KeyIndex, Outcome};
use crate::revision::Revision;
use crate::revision_log::Location;

/// The maximum number of keys in a chunk. An insertion moves half of a chunk at most (6 KiB), and a
/// count at the current revision scans one at most.
pub const MAX_KEYS: usize = 256;

/// The maximum size of a chunk's suffixes, which bounds the cost of inserting long keys.
pub const MAX_KEY_BYTES: usize = 64 << 10;

/// The histories of neighbouring keys, in their order.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunk {
    /// The common prefix of all keys.
    prefix: Box<[u8]>,
    /// The suffixes of the keys, concatenated.
    suffixes: Vec<u8>,
    /// The end of each key's suffix in `suffixes`.
    ends: Vec<u32>,
    histories: Vec<KeyIndex>,
    living: usize,
}

impl Chunk {
    pub(super) fn len(&self) -> usize {
        self.histories.len()
    }

    pub(super) fn living(&self) -> usize {
        self.living
    }

    pub(super) fn history(&self, at: usize) -> &KeyIndex {
        &self.histories[at]
    }

    pub(super) fn histories_mut(&mut self) -> &mut [KeyIndex] {
        &mut self.histories
    }

    pub(super) fn footprint(&self, fence: &[u8]) -> ChunkFootprint {
        ChunkFootprint {
            fence: fence.to_vec(),
            keys: BufferSize { len: self.histories.len(), capacity: self.histories.capacity() },
            suffixes: BufferSize { len: self.suffixes.len(), capacity: self.suffixes.capacity() },
            ends: BufferSize { len: self.ends.len(), capacity: self.ends.capacity() },
            older_changes: self.histories.iter().filter_map(KeyIndex::footprint).collect(),
        }
    }

    /// The prefix and the suffix of a key.
    fn parts(&self, at: usize) -> [&[u8]; 2] {
        [&self.prefix, self.suffix(at)]
    }

    /// A copy of a key.
    pub(super) fn key(&self, at: usize) -> Vec<u8> {
        self.parts(at).concat()
    }

    pub(super) fn key_len(&self, at: usize) -> usize {
        self.prefix.len() + self.suffix(at).len()
    }

    fn suffix(&self, at: usize) -> &[u8] {
        &self.suffixes[self.start(at)..self.ends[at] as usize]
    }

    fn start(&self, at: usize) -> usize {
        at.checked_sub(1).map_or(0, |before| self.ends[before] as usize)
    }

    /// The position of a key, or else its insertion point.
    pub(super) fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let Some(rest) = key.strip_prefix(&*self.prefix) else {
            // A key without the common prefix sorts before or after all keys.
            return Err(if key < &*self.prefix { 0 } else { self.len() });
        };
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = low + (high - low) / 2;
            match self.suffix(middle).cmp(rest) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Ok(middle),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    /// Whether the chunk stays within its limits with this key. An empty chunk takes any key.
    pub(super) fn fits(&self, key: &[u8]) -> bool {
        let common = common_prefix(&self.prefix, key);
        let grown = self.suffixes.len() + self.len() * (self.prefix.len() - common);
        let bytes = grown + key.len() - common;
        self.len() == 0 || (self.len() < MAX_KEYS && bytes <= MAX_KEY_BYTES)
    }

    /// Inserts a key at the position that [`find`](Chunk::find) returned. A restored key may be
    /// deleted already.
    pub(super) fn insert(&mut self, at: usize, key: &[u8], history: KeyIndex) {
        if self.len() == 0 {
            self.prefix = key.into();
        } else {
            self.shorten_prefix(common_prefix(&self.prefix, key));
        }
        let suffix = &key[self.prefix.len()..];
        let start = self.start(at);
        grow(&mut self.suffixes, suffix.len());
        self.suffixes.splice(start..start, suffix.iter().copied());
        grow(&mut self.ends, 1);
        self.ends.insert(at, start as u32);
        for end in &mut self.ends[at..] {
            *end += suffix.len() as u32;
        }
        self.living += usize::from(history.is_living());
        grow(&mut self.histories, 1);
        self.histories.insert(at, history);
    }

    /// Changes a key's history, and reports whether that created or deleted the key.
    pub(super) fn update<T>(
        &mut self,
        at: usize,
        change: impl FnOnce(&mut KeyIndex) -> T,
    ) -> (T, Transition) {
        let history = &mut self.histories[at];
        let was_living = history.is_living();
        let result = change(history);
        let transition = match (was_living, history.is_living()) {
            (false, true) => Transition::Created,
            (true, false) => Transition::Deleted,
            _ => Transition::None,
        };
        match transition {
            Transition::Created => self.living += 1,
            Transition::Deleted => self.living -= 1,
            Transition::None => {}
        }
        (result, transition)
    }

    /// The revision of the newest change. Looks at all keys.
    pub(super) fn changed(&self) -> Revision {
        self.histories.iter().map(KeyIndex::newest_revision).max().unwrap_or_default()
    }

    /// How many keys of a part of the chunk exist now.
    pub(super) fn living_within(&self, part: Range<usize>) -> usize {
        if self.living == self.len() {
            part.len()
        } else if self.living == 0 {
            0
        } else {
            self.histories[part].iter().filter(|history| history.is_living()).count()
        }
    }

    /// How many keys of a part of the chunk exist at a revision.
    pub(super) fn visible_within(&self, part: Range<usize>, revision: Revision) -> usize {
        self.histories[part].iter().filter(|key| key.visible_at(revision).is_some()).count()
    }

    /// Compacts the keys from index `from` on. Each visited key and each dropped change costs one
    /// unit of `budget`. Returns the index of the first unfinished key, if any.
    pub(super) fn sweep(
        &mut self,
        from: usize,
        revision: Revision,
        budget: &mut usize,
        drop: &mut impl FnMut(Location),
    ) -> Option<usize> {
        let mut gone = Vec::new();
        let mut stopped = None;
        for at in from..self.len() {
            if *budget == 0 {
                stopped = Some(at);
                break;
            }
            *budget -= 1;
            // Allow at least one drop, or a sweep with a budget of one would never end.
            let swept = self.histories[at].compact(revision, (*budget).max(1), &mut *drop);
            *budget = budget.saturating_sub(swept.dropped);
            match swept.outcome {
                Outcome::Kept => {}
                Outcome::Gone => gone.push(at),
                Outcome::Unfinished => {
                    stopped = Some(at);
                    break;
                }
            }
        }
        self.remove(&gone);
        // All removed keys precede the unfinished one.
        stopped.map(|at| at - gone.len())
    }

    /// Removes deleted keys.
    pub(super) fn remove(&mut self, gone: &[usize]) {
        if gone.is_empty() {
            return;
        }
        let mut suffixes = Vec::with_capacity(self.suffixes.len());
        let mut ends = Vec::with_capacity(self.len() - gone.len());
        let mut pending = gone.iter().copied().peekable();
        for at in 0..self.len() {
            if pending.next_if_eq(&at).is_none() {
                suffixes.extend_from_slice(self.suffix(at));
                ends.push(suffixes.len() as u32);
            }
        }
        (self.suffixes, self.ends) = (suffixes, ends);
        let (mut at, mut pending) = (0, gone.iter().copied().peekable());
        self.histories.retain(|history| {
            let stays = pending.next_if_eq(&at).is_none();
            assert!(stays || !history.is_living(), "only deleted keys are removed");
            at += 1;
            stays
        });
        self.shrink();
    }

    /// Splits the chunk, and returns the keys from `at` on.
    pub(super) fn split_off(&mut self, at: usize) -> Chunk {
        let start = self.start(at);
        let histories = self.histories.split_off(at);
        let living = histories.iter().filter(|history| history.is_living()).count();
        let mut after = Chunk {
            prefix: self.prefix.clone(),
            suffixes: self.suffixes.split_off(start),
            ends: self.ends.split_off(at),
            histories,
            living,
        };
        for end in &mut after.ends {
            *end -= start as u32;
        }
        self.living -= living;
        self.shrink();
        after.shrink();
        after
    }

    /// Whether this chunk and the next are small enough to merge.
    pub(super) fn merges_with(&self, after: &Chunk) -> bool {
        if self.len() == 0 || after.len() == 0 {
            return true;
        }
        let common = common_prefix(&self.prefix, &after.prefix);
        let bytes =
            |chunk: &Chunk| chunk.suffixes.len() + chunk.len() * (chunk.prefix.len() - common);
        // The result is at most half full, so that the next insertions do not split it again.
        self.len() + after.len() <= MAX_KEYS / 2 && bytes(self) + bytes(after) <= MAX_KEY_BYTES / 2
    }

    /// Appends the keys of the next chunk.
    pub(super) fn merge(&mut self, mut after: Chunk) {
        if self.len() == 0 {
            *self = after;
            return;
        }
        if after.len() == 0 {
            return;
        }
        let common = common_prefix(&self.prefix, &after.prefix);
        self.shorten_prefix(common);
        after.shorten_prefix(common);
        let start = self.suffixes.len() as u32;
        self.suffixes.append(&mut after.suffixes);
        self.ends.extend(after.ends.iter().map(|end| start + end));
        self.histories.append(&mut after.histories);
        self.living += after.living;
        self.shrink();
    }

    /// Shortens the prefix to `len`, and moves the rest of it into each suffix.
    fn shorten_prefix(&mut self, len: usize) {
        if len == self.prefix.len() {
            return;
        }
        let (prefix, returned) = self.prefix.split_at(len);
        let mut suffixes = Vec::with_capacity(self.suffixes.len() + returned.len() * self.len());
        for at in 0..self.len() {
            suffixes.extend_from_slice(returned);
            suffixes.extend_from_slice(self.suffix(at));
        }
        let mut added = 0;
        for end in &mut self.ends {
            added += returned.len() as u32;
            *end += added;
        }
        (self.prefix, self.suffixes) = (prefix.into(), suffixes);
    }

    /// Maximises the prefix, and frees spare capacity.
    fn shrink(&mut self) {
        let Some(last) = self.len().checked_sub(1) else {
            *self = Chunk::default();
            return;
        };
        // The keys are sorted, so all share the common prefix of the first and the last.
        let common = common_prefix(self.suffix(0), self.suffix(last));
        if common > 0 {
            let prefix = [&*self.prefix, &self.suffix(0)[..common]].concat();
            let mut suffixes = Vec::with_capacity(self.suffixes.len() - common * self.len());
            for at in 0..self.len() {
                suffixes.extend_from_slice(&self.suffix(at)[common..]);
            }
            let mut removed = 0;
            for end in &mut self.ends {
                removed += common as u32;
                *end -= removed;
            }
            (self.prefix, self.suffixes) = (prefix.into(), suffixes);
        }
        self.suffixes.shrink_to_fit();
        self.ends.shrink_to_fit();
        self.histories.shrink_to_fit();
    }
}

/// The effect of a change on a key's existence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Transition {
    None,
    Created,
    Deleted,
}

/// The shortest key with `lesser < key <= greater`.
pub(super) fn fence(lesser: &[u8], greater: &[u8]) -> Box<[u8]> {
    assert!(lesser < greater, "a fence stands between two keys");
    greater[..=common_prefix(lesser, greater)].into()
}

fn common_prefix(left: &[u8], right: &[u8]) -> usize {
    left.iter().zip(right).take_while(|(left, right)| left == right).count()
}

/// Grows a buffer by an eighth instead of doubling it: a chunk is short, so copies cost less than
/// unused capacity.
fn grow<T>(buffer: &mut Vec<T>, more: usize) {
    if buffer.capacity() - buffer.len() < more {
        buffer.reserve_exact(more + buffer.len() / 8);
    }
}

//! Judges how an index packs its keys: the size of its chunks, and when they split and join.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_mvcc::{ChunkFootprint, MAX_CHUNK_BYTES, MAX_CHUNK_KEYS, Revision};

use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// A chunk's buffers have at most this fraction to spare.
const SPARE_DIVISOR: usize = 8;
/// A queue of changes or records may be this many times larger than its content.
pub(super) const MAX_QUEUE_FACTOR: usize = 4;

/// A key that an index has to hold.
pub(super) struct Key {
    pub(super) name: Bytes,
    /// The revisions of its readable changes, and whether the key exists after each.
    pub(super) changes: Vec<(Revision, bool)>,
    /// The last revision that created or deleted it.
    pub(super) created_or_deleted: Revision,
}

/// The keys between the fences of each chunk.
pub(super) fn divide<'a>(mut keys: &'a [Key], chunks: &[ChunkFootprint]) -> Vec<&'a [Key]> {
    let mut parts = Vec::new();
    for next in &chunks[1..] {
        let (part, rest) = keys.split_at(keys.partition_point(|key| key.name < next.fence));
        parts.push(part);
        keys = rest;
    }
    parts.push(keys);
    parts
}

/// The size of sorted keys without their common prefix.
fn packed_bytes(keys: &[Key]) -> usize {
    let [first, .., last] = keys else { return 0 };
    let common = first.name.iter().zip(&last.name).take_while(|(one, other)| one == other).count();
    keys.iter().map(|key| key.name.len() - common).sum()
}

fn fit(keys: &[Key], divisor: usize) -> bool {
    keys.len() <= MAX_CHUNK_KEYS / divisor && packed_bytes(keys) <= MAX_CHUNK_BYTES / divisor
}

pub(super) fn check_sizes(keys: &[Key], chunks: &[ChunkFootprint]) -> Checked {
    for (chunk, keys) in chunks.iter().zip(divide(keys, chunks)) {
        let older = keys.iter().map(|key| key.changes.len() - 1).filter(|older| *older > 0);
        let is_exact = chunk.keys.len == keys.len()
            && chunk.suffixes.len == packed_bytes(keys)
            && chunk.older_changes.iter().map(|buffer| buffer.len).eq(older);
        require(is_exact, "chunk-content", || {
            format!("{} keys of {} bytes lie in {chunk:?}", keys.len(), packed_bytes(keys))
        })?;
        require(fit(keys, 1) && (!keys.is_empty() || chunks.len() == 1), "chunk-size", || {
            format!("a chunk has {} keys of {} bytes", keys.len(), packed_bytes(keys))
        })?;
        let buffers = [chunk.keys, chunk.suffixes, chunk.ends];
        let is_tight = buffers.iter().all(|it| it.capacity <= it.len + it.len / SPARE_DIVISOR)
            && chunk.older_changes.iter().all(|it| it.capacity <= MAX_QUEUE_FACTOR * it.len);
        require(is_tight, "spare-memory", || format!("memory is wasted in {chunk:?}"))?;
    }
    Ok(())
}

/// Only a full chunk splits. Short keys leave halves, or full chunks if they were appended in order.
pub(super) fn check_splits(
    drill: &mut Drill,
    keys: &[Key],
    [before, after]: [&[ChunkFootprint]; 2],
    were_appended: bool,
) -> Checked {
    for keys_of_old in divide(keys, before) {
        let mut pieces = divide(keys_of_old, after);
        // The last chunk of the index may have just begun.
        let has_last = pieces.pop().is_some_and(|last| !last.is_empty());
        pieces.retain(|piece| !piece.is_empty());
        if pieces.len() + usize::from(has_last) < 2 {
            continue;
        }
        let are_long = packed_bytes(keys_of_old) > MAX_CHUNK_BYTES;
        drill.mark(if are_long {
            "store-memory-drill:split-by-bytes"
        } else {
            "store-memory-drill:split-by-keys"
        });
        let min = if were_appended { MAX_CHUNK_KEYS } else { MAX_CHUNK_KEYS / 2 };
        let sizes = Vec::from_iter(pieces.iter().map(|piece| piece.len()));
        let is_right = !fit(keys_of_old, 1) && (are_long || sizes.iter().all(|len| *len >= min));
        require(is_right, "split", || {
            format!("of {} keys, chunks of {sizes:?} are split off", keys_of_old.len())
        })?;
    }
    Ok(())
}

/// A chunk that loses keys joins a neighbour exactly if both together are at most half full.
pub(super) fn check_joins(
    drill: &mut Drill,
    keys: &[Key],
    [before, after]: [&[ChunkFootprint]; 2],
) -> Checked {
    let mut begin = 0;
    let mut previous = None;
    for part in divide(keys, after) {
        let pieces = divide(part, before).into_iter().zip(before);
        let pieces = Vec::from_iter(pieces.filter(|(piece, _)| !piece.is_empty()));
        if pieces.len() > 1 {
            drill.mark("store-memory-drill:chunks-joined");
            require(fit(part, 2), "join", || "joined chunks are more than half full".to_owned())?;
        }
        let has_shrunk = matches!(pieces[..], [(piece, old)] if piece.len() < old.keys.len);
        if let Some((previous_begin, previous_has_shrunk)) = previous {
            let both = &keys[previous_begin..begin + part.len()];
            require(!((has_shrunk || previous_has_shrunk) && fit(both, 2)), "no-join", || {
                format!("two neighbours with {} keys together stay apart", both.len())
            })?;
        }
        previous = Some((begin, has_shrunk));
        begin += part.len();
    }
    Ok(())
}

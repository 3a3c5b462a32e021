//! Judges the disk reads of a list by what they have returned.
//!
//! The store chooses which records share a read, which it caches, and which it copies. Each pair of
//! constants below leaves it room for that, and says where only one choice makes sense.

use quorate_drill::Checked;
use quorate_mvcc::KeyValue;

use crate::store_harness::{Frame, LoggedRead, StoreHarness, frames};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

const NARROW_GAP_BYTES: u64 = 2 << 10;
const WIDE_GAP_BYTES: u64 = 8 << 10;
const SHORT_READ_BYTES: u64 = 32 << 10;
const LONG_READ_BYTES: u64 = 96 << 10;
const SHORT_LIST_KEYS: usize = 8;
const LONG_LIST_KEYS: usize = 32;

/// `cached_bytes` is the size of the cache before the reads.
pub(super) fn check(
    drill: &mut Drill,
    harness: &StoreHarness,
    kvs: &[KeyValue],
    reads: &[LoggedRead],
    cached_bytes: usize,
) -> Checked {
    let has_cache = harness.options.cache_bytes > 0;
    for read in reads {
        check_read(drill, read, kvs, has_cache)?;
    }
    let mut reads = Vec::from_iter(reads);
    reads.sort_by_key(|read| (&read.file, read.offset));
    for pair in reads.windows(2).filter(|pair| pair[0].file == pair[1].file) {
        let distance = pair[1].offset - pair[0].offset;
        let is_near = distance <= pair[0].asked + NARROW_GAP_BYTES;
        require(!is_near || distance + pair[1].asked > SHORT_READ_BYTES, "reads-apart", || {
            format!("one read would do for {} and {}", pair[0], pair[1])
        })?;
    }
    // A cache that is less than half full evicts nothing, and has room for a small record.
    let capacity = harness.options.cache_bytes;
    if cached_bytes >= capacity / 2 || reads.iter().all(|read| read.asked > capacity as u64 / 4) {
        return Ok(());
    }
    let has_grown = harness.store.cached_bytes() > cached_bytes;
    let is_right = if has_grown { kvs.len() < LONG_LIST_KEYS } else { kvs.len() > SHORT_LIST_KEYS };
    require(is_right, "caches-short-lists", || {
        format!("a list of {} keys has entered the cache: {has_grown}", kvs.len())
    })
}

fn check_read(drill: &mut Drill, read: &LoggedRead, kvs: &[KeyValue], has_cache: bool) -> Checked {
    let is_listed = |frame: &Frame| kvs.iter().any(|kv| frame.holds(kv));
    let wanted = Vec::from_iter(frames(&read.bytes).into_iter().filter(is_listed));
    let is_tight = wanted.first().is_some_and(|first| first.offset == 0)
        && wanted.windows(2).all(|pair| pair[1].offset - pair[0].end() <= WIDE_GAP_BYTES)
        && wanted.last().is_some_and(|last| read.asked <= last.end() + last.len / 64);
    require(is_tight && read.asked <= LONG_READ_BYTES, "reads-too-much", || {
        format!("the store reads {read} for {wanted:?}")
    })?;
    let wanted_bytes: u64 = wanted.iter().map(|frame| frame.len).sum();
    let is_held = kvs.iter().any(|kv| read.bytes.as_ptr_range().contains(&kv.key.as_ptr()));
    if 4 * wanted_bytes < read.asked {
        drill.mark("reads-drill:sparse-read");
        return require(!is_held, "holds-gaps", || {
            format!("an answer keeps {read} in memory for {wanted_bytes} of them")
        });
    }
    require(is_held || has_cache || 4 * wanted_bytes < 3 * read.asked, "copies-records", || {
        format!("an answer copies {wanted_bytes} of {read}")
    })
}

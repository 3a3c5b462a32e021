//! Bounds the disk reads of a list, and the memory that its answer keeps alive.

use quorate_drill_kit::verdict::at_most;
use quorate_drill_kit::{Checked, Drill, LoggedRead};
use quorate_mvcc::KeyValue;

use crate::harness::put_bytes;

/// Reading more than this beside each record costs far more than the system calls that it saves.
const MAX_EXTRA_BYTES: u64 = 64 << 10;
const PAGE_BYTES: u64 = 4 << 10;
/// A list may read a few neighbours one by one, but not all.
const MAX_READS_OF_PAGE: usize = 16;
/// The limit on answers counts their records, so they must not keep many times as much alive.
const MAX_HELD_FACTOR: u64 = 10;

pub(super) fn check(drill: &mut Drill, kvs: &[KeyValue], reads: &[LoggedRead]) -> Checked {
    let wanted: u64 = kvs.iter().map(put_bytes).sum();
    let read = reads.iter().map(|it| it.bytes.len() as u64).sum();
    at_most("bytes-read-for-list", read, 2 * wanted + kvs.len() as u64 * MAX_EXTRA_BYTES)?;
    if read > 2 * wanted {
        drill.mark("reads-drill:sparse-read");
    }
    let mut pages = Vec::from_iter(reads.iter().map(|it| (&it.file, it.offset / PAGE_BYTES)));
    pages.sort();
    let most = pages.chunk_by(|one, next| one == next).map(<[_]>::len).max().unwrap_or(0);
    at_most("reads-of-one-page", most, MAX_READS_OF_PAGE)?;
    let is_held =
        |it: &&LoggedRead| kvs.iter().any(|kv| it.bytes.as_ptr_range().contains(&kv.key.as_ptr()));
    let held = reads.iter().filter(is_held).map(|it| it.bytes.len() as u64).sum();
    at_most("bytes-held-by-answer", held, MAX_HELD_FACTOR * wanted)
}

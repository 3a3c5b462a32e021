//! Holds the messages that have arrived only in part, and decides which to drop.
//!
//! Nobody waits for memory, since stalled uploads would starve those that move. Instead a full pool
//! drops the uploads that have been silent for the longest time. The pool owns their bytes, so the
//! memory is free at once, and their clients are refused when they go on.

use std::collections::BTreeMap;

/// An upload is small up to this size, which nearly all requests stay below.
const MAX_SMALL_BYTES: usize = 64 << 10;
/// The pool of small uploads has this fraction of the budget, and so has that of backlogs.
const SMALL_POOL_DIVISOR: usize = 8;
/// The pool of large uploads holds at least this many of the largest messages, whatever the budget is.
const MIN_LARGE_UPLOADS: usize = 4;

/// Each kind has a pool of its own, so that a few large uploads cannot displace the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UploadKind {
    /// A message of which little has arrived.
    Small,
    /// Any other message.
    Large,
    /// Requests of a stream that its service has not read yet.
    Backlog,
}

/// The uploads of one kind, each under a number that changes whenever it makes progress.
#[derive(Debug)]
pub struct UploadPool {
    max_bytes: usize,
    held_bytes: usize,
    /// The uploads, in the order of their last progress.
    uploads: BTreeMap<u64, Vec<u8>>,
    next_number: u64,
}

impl UploadKind {
    /// The kind of a message of which so many bytes have arrived.
    #[must_use]
    pub fn of_message(length: usize) -> UploadKind {
        if length <= MAX_SMALL_BYTES { UploadKind::Small } else { UploadKind::Large }
    }

    /// Its share of a budget.
    #[must_use]
    pub fn share(self, budget_bytes: usize, max_message_bytes: usize) -> usize {
        let small = budget_bytes / SMALL_POOL_DIVISOR;
        match self {
            UploadKind::Small | UploadKind::Backlog => small,
            UploadKind::Large => {
                (budget_bytes - 2 * small).max(max_message_bytes.saturating_mul(MIN_LARGE_UPLOADS))
            }
        }
    }
}

impl UploadPool {
    /// An empty pool for so many bytes.
    #[must_use]
    pub fn new(max_bytes: usize) -> UploadPool {
        UploadPool { max_bytes, held_bytes: 0, uploads: BTreeMap::new(), next_number: 0 }
    }

    /// Keeps an upload that has just made progress, and returns its number. It counts with its
    /// capacity, and is kept even if it is larger than the pool.
    pub fn insert(&mut self, bytes: Vec<u8>) -> u64 {
        self.held_bytes += bytes.capacity();
        while self.held_bytes > self.max_bytes
            && let Some((_, stalled)) = self.uploads.pop_first()
        {
            self.held_bytes -= stalled.capacity();
        }
        self.next_number += 1;
        self.uploads.insert(self.next_number, bytes);
        self.next_number
    }

    /// Takes an upload out; `None` if it has been dropped.
    pub fn remove(&mut self, number: u64) -> Option<Vec<u8>> {
        let bytes = self.uploads.remove(&number)?;
        self.held_bytes -= bytes.capacity();
        Some(bytes)
    }

    /// Whether an upload is still there.
    #[must_use]
    pub fn contains(&self, number: u64) -> bool {
        self.uploads.contains_key(&number)
    }
}

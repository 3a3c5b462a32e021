//! Keeps what a traced run writes to its files. Nothing in the run depends on it.

use std::collections::VecDeque;
use std::sync::Arc;

/// This holds a whole page of PostgreSQL or InnoDB, in which a new row may lie anywhere.
const MAX_BYTES_OF_WRITE: usize = 16 << 10;
/// Beyond this, the oldest writes give way. They are mostly those of a database's first start.
const MAX_BYTES: usize = 8 << 20;
static ZEROS: [u8; MAX_BYTES_OF_WRITE] = [0; MAX_BYTES_OF_WRITE];

/// The beginnings of the latest writes.
#[derive(Clone, Debug, Default)]
pub(crate) struct WrittenBytes {
    /// Each with its step in the trace. A checkpoint shares the bytes.
    pub(crate) writes: VecDeque<(u64, Arc<[u8]>)>,
    len: usize,
}

impl WrittenBytes {
    pub(crate) fn add(&mut self, step: u64, bytes: &[u8]) {
        let beginning = &bytes[..bytes.len().min(MAX_BYTES_OF_WRITE)];
        // A database fills a new segment of its log with zeros, which would push out all else.
        if ZEROS.starts_with(beginning) {
            return;
        }
        self.writes.push_back((step, beginning.into()));
        self.len += beginning.len();
        while self.len > MAX_BYTES
            && let Some((_, oldest)) = self.writes.pop_front()
        {
            self.len -= oldest.len();
        }
    }
}

//! The keys of a run, and the ranges over them. No range reaches beyond the prefix.

use std::ops;

use quorate_history::{Data, Range};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

/// A first key, and the key after the last; `None` for one key.
pub(crate) type KeyRange = (Data, Option<Data>);

/// The keys `k0`, `k1`, … under a prefix. Their numbers are zero-padded, so they sort numerically.
#[derive(Debug)]
pub(crate) struct Keys {
    prefix: String,
    pub(crate) count: u32,
}

impl Keys {
    pub(crate) fn new(prefix: &str, count: u32) -> Self {
        Self { prefix: prefix.to_owned(), count }
    }

    pub(crate) fn key(&self, number: u32) -> Data {
        let width = (self.count - 1).checked_ilog10().unwrap_or(0) as usize + 1;
        format!("{}k{number:0width$}", self.prefix).into()
    }

    pub(crate) fn any(&self, rng: &mut ChaCha8Rng) -> Data {
        self.key(rng.random_range(0..self.count))
    }

    pub(crate) fn all(&self) -> KeyRange {
        (format!("{}k", self.prefix).into(), Some(self.end()))
    }

    /// A linearizable read of all keys.
    pub(crate) fn list(&self) -> Range {
        let (key, range_end) = self.all();
        Range { key, range_end, ..Range::default() }
    }

    pub(crate) fn range(&self, numbers: ops::Range<u32>) -> KeyRange {
        let end = if numbers.end < self.count { self.key(numbers.end) } else { self.end() };
        (self.key(numbers.start), Some(end))
    }

    /// A range that holds at least one key; all keys in half of the cases.
    pub(crate) fn any_range(&self, rng: &mut ChaCha8Rng) -> KeyRange {
        let first = rng.random_range(0..self.count);
        match rng.random_range(0..8) {
            0..4 => self.all(),
            // etcd's "from this key on", where the clients have the whole store.
            4 if self.prefix.is_empty() => (self.key(first), Some("\0".into())),
            _ => self.range(first..rng.random_range(first + 1..=self.count)),
        }
    }

    /// Draws a range with probability 1/`one_in`, and otherwise a single key.
    pub(crate) fn any_key_or_range(&self, rng: &mut ChaCha8Rng, one_in: u32) -> KeyRange {
        if rng.random_ratio(1, one_in) { self.any_range(rng) } else { (self.any(rng), None) }
    }

    fn end(&self) -> Data {
        format!("{}l", self.prefix).into()
    }
}

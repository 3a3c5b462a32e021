//! Counts the work that a store does, so that long work can go on in bounded steps.
//!
//! The index and the log count where they touch a key or a record, whoever asks them to. So the count
//! also shows work that keeps to no budget. A unit is a byte that is read or written, which takes
//! about a nanosecond. The count is no part of the replicated state.

use std::cell::Cell;

/// The work of passing a key in the index.
pub(crate) const KEY_WORK: u64 = 32;
/// The work of fetching a record, without its bytes.
pub(crate) const RECORD_WORK: u64 = 256;
/// The work of entering a change into the index, without its bytes.
pub(crate) const CHANGE_WORK: u64 = 1024;

/// A count of work. It is in a cell, since reads have only `&self`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Meter(Cell<u64>);

impl Meter {
    pub(crate) fn add(&self, work: u64) {
        self.0.set(self.0.get() + work);
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.get()
    }
}

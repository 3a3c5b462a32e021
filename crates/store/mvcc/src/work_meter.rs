//! Counts the work that a store does, so that long work can continue in bounded steps.
//!
//! The index and the log count every key and record that they touch, so the count also reveals work
//! that ignores its budget. A unit is a byte read or written, about a nanosecond. The count is not
//! replicated state.

use std::cell::Cell;

/// The work of visiting a key in the index.
pub const KEY_WORK: u64 = 32;
/// The work of fetching a record, without its bytes.
pub const RECORD_WORK: u64 = 256;
/// The work of entering a change into the index, without its bytes.
pub const CHANGE_WORK: u64 = 1024;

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

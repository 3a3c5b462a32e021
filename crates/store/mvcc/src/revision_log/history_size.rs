//! The size of the history that the index holds, as the quota counts it.
//!
//! A change counts with its record's body: a put has its key, its value and 41 bytes. That is the
//! least that it takes in etcd's database, where an element of a leaf has 16 bytes, a revision 17,
//! and the shortest `KeyValue` eight besides its key and value. So what fits into etcd's quota fits
//! into ours. Members that have swept the same compactions count the same, whatever their files
//! look like.

use super::location::Location;
use super::record::HEADER_BYTES;

/// Two sums, since a record that is loaded may be dropped before it is added.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HistorySize {
    added: u64,
    dropped: u64,
}

impl HistorySize {
    pub(crate) fn add(&mut self, location: Location) {
        self.added += body_bytes(location);
    }

    pub(crate) fn remove(&mut self, location: Location) {
        self.dropped += body_bytes(location);
    }

    pub(crate) fn bytes(self) -> u64 {
        self.added.checked_sub(self.dropped).expect("a change is dropped once, after it was added")
    }
}

/// The index knows only the location of a change that it drops, so this is a lower bound.
fn body_bytes(location: Location) -> u64 {
    location.least_size().saturating_sub(HEADER_BYTES as u64)
}

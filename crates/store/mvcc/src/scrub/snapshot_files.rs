//! Scrubs the files that only snapshots need.
//!
//! Merges replace a store's files, and older snapshots still name the old ones. No read and no
//! scrub of the store reads these, but a start from such a snapshot needs them. Changes nothing: a
//! new snapshot is the remedy, since it names the new files.

use std::cmp::Reverse;

use quorate_vfs::{Disk, DiskError};

use crate::manifest::Manifest;
use crate::revision_log::segment::{Extent, SegmentId, SegmentInfo};
use crate::store::Store;

/// Verifies the files that only snapshots refer to, in repeated rounds of small steps.
#[derive(Clone, Debug, Default)]
pub struct SnapshotScrubber {
    /// The last segment that this round has verified.
    done: Option<SegmentId>,
    /// The segment that the following fields are about.
    current: Option<SegmentInfo>,
    /// The part of the current file that was read.
    read: Extent,
    /// Whether the current file is the keys file, which follows the data file.
    is_keys_file: bool,
    /// Whether this is the second read of a file that did not match. The first read may have been
    /// misdirected.
    is_rereading: bool,
    rounds: u64,
}

impl SnapshotScrubber {
    /// The number of completed rounds.
    #[doc(hidden)]
    #[must_use]
    pub fn rounds(&self) -> u64 {
        self.rounds
    }

    /// Reads about `budget` bytes more, from where the last step ended. Returns whether a file was
    /// read to its end and does not match its snapshot.
    pub fn step(
        &mut self,
        store: &Store,
        snapshots: &[&Manifest],
        disk: &dyn Disk,
        budget: usize,
    ) -> bool {
        let log = store.keyspace().log();
        let Some(storage) = &log.storage else { return false };
        let named = snapshots.iter().flat_map(|manifest| &manifest.segments);
        let left = named.filter(|info| {
            self.done.is_none_or(|done| info.id > done) && log.slot_of(info.id).is_none()
        });
        // Several manifests may name a segment, with different lengths.
        let Some(info) = left.min_by_key(|info| (info.id, Reverse(info.data.len))) else {
            *self = SnapshotScrubber { rounds: self.rounds + 1, ..SnapshotScrubber::default() };
            return false;
        };
        if self.current != Some(*info) {
            // Snapshots and merges may change the next segment in the middle of a file.
            let SnapshotScrubber { done, rounds, .. } = *self;
            *self = SnapshotScrubber { done, rounds, current: Some(*info), ..Self::default() };
        }
        let (file, whole) = match self.is_keys_file {
            true => (info.id.keys_file(&storage.dir), info.keys),
            false => (info.id.data_file(&storage.dir), info.data),
        };
        let length = (whole.len.saturating_sub(self.read.len)).min(budget as u64);
        let read = disk.read(&file, self.read.len, length as usize);
        if matches!(read, Err(DiskError::NotReady { .. })) {
            return false;
        }
        let is_there = read.as_ref().is_ok_and(|bytes| bytes.len() as u64 == length);
        if let (true, Ok(bytes)) = (is_there, &read) {
            self.read.append(bytes);
            if self.read.len < whole.len {
                return false;
            }
        }
        let is_intact = is_there && self.read == whole;
        self.read = Extent::default();
        if !is_intact && !std::mem::replace(&mut self.is_rereading, true) {
            return false;
        }
        self.is_rereading = false;
        if self.is_keys_file || !is_intact {
            self.done = Some(info.id);
        } else {
            self.is_keys_file = true;
        }
        !is_intact
    }
}

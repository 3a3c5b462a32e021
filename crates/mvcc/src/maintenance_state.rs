//! How far a store's background work has come, as data: [`maintenance`](crate::compaction::merge) does
//! the work.

use std::collections::VecDeque;
use std::sync::Weak;

use bytes::Bytes;

use crate::index::Cursor;
use crate::revision::Revision;
use crate::revision_log::Slot;
use crate::revision_log::keys_file::{KeysEntry, KeysReader, KeysWriter};

/// Schedules and runs the sweeps and merges that compactions require.
#[derive(Clone, Debug, Default)]
pub(crate) struct Maintenance {
    /// Where the sweep continues, and the compaction at which it began.
    pub(crate) sweep: Option<(Cursor, Revision)>,
    /// The revision of the last compaction that was swept completely.
    pub(crate) swept: Revision,
    /// During a sweep, the oldest revision that the index can still serve.
    pub(crate) intact_from: Revision,
    pub(crate) pins: Pins,
    /// The last compaction whose merges have ended as well.
    pub(crate) merged: Revision,
    /// Whether segments are merged before the next sweep begins: compactions may come faster than
    /// sweeps. Never in the middle of a sweep, or two different segments could claim to be cleaned
    /// by the same compaction.
    pub(crate) merges_first: bool,
    pub(crate) merge: Option<Merge>,
    /// Whether any segment may be worth merging.
    pub(crate) has_candidates: bool,
    /// Whether disk space is short.
    pub(crate) is_thrifty: bool,
    /// Whether an operator has requested a defragmentation, which lasts until no work is left.
    pub(crate) is_defragmenting: bool,
    /// Whether a damaged record blocks merges.
    pub(crate) is_blocked: bool,
}

impl Maintenance {
    /// Whether a small dead fraction justifies a merge.
    pub(crate) fn is_space_wanted(&self) -> bool {
        self.is_thrifty || self.is_defragmenting
    }
}

/// Segments that are being merged into one.
#[derive(Clone, Debug)]
pub(crate) struct Merge {
    /// Adjacent segments, oldest first.
    pub(crate) sources: Vec<Slot>,
    /// The last compaction that was swept completely when the merge began.
    pub(crate) cleaned: Revision,
    /// The new segment; `None` until a live record was found.
    pub(crate) target: Option<Slot>,
    pub(crate) keys: KeysWriter,
    pub(crate) phase: Phase,
}

#[derive(Clone, Debug)]
pub(crate) enum Phase {
    Copying(Copying),
    /// The merge waits for this batch, which writes and syncs the target.
    Written(u64),
    Switching(Switching),
}

#[derive(Clone, Debug)]
pub(crate) struct Copying {
    /// The index of the current segment in `sources`.
    pub(crate) source: usize,
    pub(crate) reader: KeysReader,
    pub(crate) entries: VecDeque<KeysEntry>,
    /// The read buffer: an offset in the data file, and the bytes from there.
    pub(crate) piece: (u32, Bytes),
    /// The batch that writes the records which were copied last.
    pub(crate) batch: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Switching {
    pub(crate) reader: KeysReader,
}

/// The pins of a store.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pins(pub(crate) Vec<Weak<Revision>>);

impl Pins {
    pub(crate) fn any_below(&self, revision: Revision) -> bool {
        self.0.iter().filter_map(Weak::upgrade).any(|pinned| *pinned < revision)
    }
}

//! How far a store's background work has come, as data: [`maintenance`](crate::maintenance) does the work.

use std::collections::VecDeque;
use std::sync::Weak;

use bytes::Bytes;

use crate::index::Cursor;
use crate::revision::Revision;
use crate::revision_log::Slot;
use crate::revision_log::keys::{KeysEntry, KeysReader, KeysWriter};

/// The work under way.
#[derive(Clone, Debug, Default)]
pub(crate) struct Maintenance {
    /// Where the sweep continues, and the compaction at which it began.
    pub(crate) sweep: Option<(Cursor, Revision)>,
    /// The compaction that the last sweep has carried out in the index.
    pub(crate) swept: Revision,
    /// While there is a sweep: the oldest revision of which the index has lost nothing.
    pub(crate) intact_from: Revision,
    pub(crate) pins: Pins,
    /// The last compaction whose merges have ended as well.
    pub(crate) merged: Revision,
    /// Whether segments are merged before the next sweep begins: compactions may come faster than
    /// sweeps. Never in the middle of a sweep, or two different segments could claim to be cleaned
    /// by the same compaction.
    pub(crate) merges_first: bool,
    pub(crate) merge: Option<Merge>,
    /// Something may be worth merging.
    pub(crate) has_candidates: bool,
    /// Space is short: segments are merged for less.
    pub(crate) is_thrifty: bool,
    /// An operator has asked for all space that can be freed: the same holds until no work is left.
    pub(crate) is_defragmenting: bool,
    /// A damaged record stands in the way.
    pub(crate) is_blocked: bool,
}

impl Maintenance {
    /// Whether segments are merged for less than usual.
    pub(crate) fn is_space_wanted(&self) -> bool {
        self.is_thrifty || self.is_defragmenting
    }
}

/// Segments that are being merged into one.
#[derive(Clone, Debug)]
pub(crate) struct Merge {
    /// Neighbours, oldest first.
    pub(crate) sources: Vec<Slot>,
    /// The compaction that was carried out in the index when it began.
    pub(crate) cleaned: Revision,
    /// The new segment; `None` until a live record was found.
    pub(crate) target: Option<Slot>,
    pub(crate) keys: KeysWriter,
    pub(crate) phase: Phase,
}

#[derive(Clone, Debug)]
pub(crate) enum Phase {
    Copying(Copying),
    /// The target is written and synced in this batch.
    Written(u64),
    Switching(Switching),
}

#[derive(Clone, Debug)]
pub(crate) struct Copying {
    /// Which source.
    pub(crate) source: usize,
    pub(crate) reader: KeysReader,
    pub(crate) entries: VecDeque<KeysEntry>,
    /// The part of the source's data that was read, and its offset.
    pub(crate) piece: (u32, Bytes),
    /// The batch with what was copied last.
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

//! Fills the index from the records on a disk, and rolls back transactions that failed.

use super::{Index, Position};
use crate::index::key_index::{KeyIndex, KeyState};
use crate::revision::Revision;
use crate::revision_log::{Location, Record};
use crate::work_meter::CHANGE_WORK;

impl Index {
    /// Adds a stored record of a store that was compacted at `compacted`. The disk may still hold
    /// compacted records: `dead` gets the location of each. The error says why the record cannot
    /// follow the earlier ones.
    ///
    /// Any dead record may be missing from the disk, except a tombstone whose key still has an
    /// older record there. Without the tombstone, that put would bring the key back.
    pub(crate) fn load(
        &mut self,
        record: &Record,
        value_len: usize,
        location: Location,
        compacted: Revision,
        mut dead: impl FnMut(Location),
    ) -> Result<(), &'static str> {
        self.meter.add(CHANGE_WORK);
        let revision = record.revision.main;
        if revision > compacted {
            return self.restore(record, value_len, location, compacted);
        }
        // The compaction drops the key's earlier changes, and a tombstone below its revision too.
        let is_dead = record.is_tombstone && revision < compacted;
        if is_dead {
            dead(location);
        }
        let Ok(position) = self.locate(&record.kv.key) else {
            return if is_dead {
                Ok(())
            } else {
                self.restore(record, value_len, location, compacted)
            };
        };
        let history = self.chunks[position.chunk].history(position.at);
        if history.newest_revision() >= revision {
            return Err("a key changes twice at one revision");
        }
        history.changes_from(Revision::default()).for_each(|(_, location)| dead(location));
        if is_dead {
            self.remove(position);
        } else {
            let only = KeyIndex::restore_first(record, value_len, location, compacted)?;
            self.update(position, |history| *history = only);
        }
        Ok(())
    }

    /// Rolls back a key's newest change, which was made at `revision`, so that the key is as it was
    /// before.
    ///
    /// # Panics
    /// If the key has no such change.
    pub(crate) fn roll_back(&mut self, key: &[u8], revision: Revision, before: Option<KeyState>) {
        let position = self.locate(key).expect("a key that was changed is there");
        if !self.update(position, |history| history.roll_back(revision, before)) {
            self.remove(position);
        }
    }

    /// Whether the index has this change, and a compaction at `compacted` keeps it.
    pub(crate) fn keeps(&self, record: &Record, compacted: Revision) -> bool {
        let revision = record.revision.main;
        let Some(history) = self.get(&record.kv.key) else { return false };
        let mut changes = history.changes_from(revision);
        if changes.next().is_none_or(|(found, _)| found != revision) {
            return false;
        }
        let is_superseded = changes.next().is_some_and(|(next, _)| next <= compacted);
        revision > compacted || (!is_superseded && (!record.is_tombstone || revision == compacted))
    }

    fn remove(&mut self, position: Position) {
        self.update(position, KeyIndex::mark_deleted);
        self.chunks[position.chunk].remove(&[position.at]);
        if self.chunks[position.chunk].len() == 0 {
            self.merge_small(position.chunk, position.chunk);
        }
    }
}

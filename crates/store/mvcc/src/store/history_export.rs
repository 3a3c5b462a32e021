//! Exports the readable history of a store in steps, for backups and hashes.
//!
//! Guarantees that a store which imports these changes answers every read as the first one did, at
//! every revision that is still readable. Knows no file format.

use quorate_vfs::Disk;

use crate::compaction::pinned_revisions::Pin;
use crate::error::{Error, Failure};
use crate::response::KeyValue;
use crate::revision::{ChangeRevision, Revision};
use crate::revision_log::{Record, WalkPosition};
use crate::store::Store;
use crate::work_meter::{CHANGE_WORK, RECORD_WORK};

/// One change of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The sub revision. The main revision is `kv.mod_revision`.
    pub sub: u32,
    /// Whether the change deleted the key in `kv`.
    pub is_deletion: bool,
    /// The key after the change.
    pub kv: KeyValue,
}

/// The changes that one step of a [`HistoryReader`] has read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryPart {
    /// The changes in their order; none if all records that the step read are dead.
    pub changes: Vec<Change>,
    /// The history ends with this part.
    pub is_last: bool,
}

/// Reads a store's history in steps. The store may apply requests in between.
#[derive(Clone, Debug)]
pub struct HistoryReader {
    through: Revision,
    compacted: Revision,
    /// The last visited change, and the position after it.
    done: Option<(ChangeRevision, WalkPosition)>,
    pin: Option<Pin>,
}

impl HistoryReader {
    /// Begins to read all changes that are visible to reads of this store now.
    #[must_use]
    pub fn begin(store: &Store) -> HistoryReader {
        HistoryReader::up_to(store, store.revision())
    }

    /// Begins to read the visible changes up to a revision.
    pub(crate) fn up_to(store: &Store, through: Revision) -> HistoryReader {
        HistoryReader { through, compacted: store.compact_revision(), done: None, pin: None }
    }

    /// Like [`begin`](Self::begin), but the reader and its clones outlast compactions, which they
    /// [delay](Store::delayed_compaction).
    #[must_use]
    pub fn pinned(store: &mut Store) -> HistoryReader {
        let mut reader = HistoryReader::begin(store);
        reader.pin(store);
        reader
    }

    /// Pins the history, unless a compaction has overtaken the reader already.
    pub(crate) fn pin(&mut self, store: &mut Store) {
        if self.pin.is_none() && store.compact_revision() == self.compacted {
            self.pin = Some(store.pin());
        }
    }

    /// The last revision of the history.
    #[must_use]
    pub fn through(&self) -> Revision {
        self.through
    }

    /// The store's last compaction when the reader began.
    #[must_use]
    pub fn compacted(&self) -> Revision {
        self.compacted
    }

    /// Reads about `budget` bytes more, and fewer of small records, which take longer for their
    /// size.
    ///
    /// # Errors
    /// Refused: [`Error::Compacted`] if the store has been compacted since the beginning, and no
    /// pin holds. Damaged: a change cannot be read; the reader can continue once that is repaired.
    pub fn next(
        &mut self,
        store: &Store,
        disk: &dyn Disk,
        budget: usize,
    ) -> Result<HistoryPart, Failure> {
        let mut changes = Vec::new();
        let done_before = self.done;
        let visited = self.visit(store, disk, budget, |record| {
            let Record { revision, is_tombstone: is_deletion, kv } = record;
            changes.push(Change { sub: revision.sub, is_deletion, kv });
        });
        // An error drops the changes of this step, so the next one has to read them again.
        let is_last = visited.inspect_err(|_| self.done = done_before)?;
        Ok(HistoryPart { changes, is_last })
    }

    /// Like [`next`](Self::next), but calls `see` with each change. Returns whether the history has
    /// ended.
    pub(crate) fn visit(
        &mut self,
        store: &Store,
        disk: &dyn Disk,
        budget: usize,
        mut see: impl FnMut(Record),
    ) -> Result<bool, Failure> {
        let keyspace = store.keyspace();
        let is_pinned = self.pin.as_ref().is_some_and(|pin| store.still_has(pin.revision()));
        if keyspace.compacted() != self.compacted && !is_pinned {
            return Err(Error::Compacted.into());
        }
        // Leaves out compacted changes, whether the sweep has reached them yet or not. All changes
        // above the compaction are kept, and need no lookup.
        let is_kept = |record: &Record| {
            let is_later = record.revision.main > self.compacted;
            if cfg!(feature = "slow-assertions") {
                assert!(!is_later || keyspace.index().keeps(record, self.compacted), "{record:?}");
            }
            is_later || keyspace.index().keeps(record, self.compacted)
        };
        let mut walk = match self.done {
            Some((last, position)) => keyspace.log().resume_walk(last, position),
            None => keyspace.log().walk(Revision::INITIAL),
        };
        let mut left = budget as u64;
        while let Some(record) = walk.next(disk, is_kept)? {
            if record.revision.main > self.through {
                break;
            }
            // After a merge the walk restarts at an earlier record. Skipped records count as work.
            let seen = self.done.map(|(last, _)| last).filter(|last| record.revision <= *last);
            self.done = Some((seen.unwrap_or(record.revision), walk.position()));
            let lookup = if record.revision.main > self.compacted { 0 } else { CHANGE_WORK };
            left = left.saturating_sub(RECORD_WORK + lookup + u64::from(record.frame_len()));
            if seen.is_none() && is_kept(&record) {
                see(record);
            }
            if left == 0 {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use quorate_vfs::MemDisk;

    use super::*;
    use crate::request::{CompactRequest, DeleteRangeRequest, PutRequest, RangeRequest};

    fn put(store: &mut Store, key: &'static str, value: &'static str) {
        let request = PutRequest { key: key.into(), value: value.into(), ..PutRequest::default() };
        store.put(&request).expect("it is valid");
    }

    #[test]
    fn another_store_answers_the_same_at_each_revision() {
        for compacted in [None, Some(3), Some(5), Some(6), Some(8)] {
            let mut store = Store::new();
            put(&mut store, "a", "1");
            put(&mut store, "b", "2");
            put(&mut store, "a", "3");
            let delete = DeleteRangeRequest { key: "a".into(), ..DeleteRangeRequest::default() };
            store.delete_range(&delete).expect("it is valid");
            put(&mut store, "a", "4");
            put(&mut store, "b", "5");
            store.delete_range(&delete).expect("it is valid");
            if let Some(revision) = compacted {
                let revision = Revision(revision);
                store.compact(&CompactRequest { revision }).expect("it is there");
            }
            let (mut reader, mut other) = (HistoryReader::begin(&store), Store::new());
            loop {
                let part = reader.next(&store, &MemDisk::new(), 1).expect("in memory");
                for change in part.changes {
                    other.import(change, reader.compacted()).expect("a store had it");
                }
                if part.is_last {
                    break;
                }
            }
            other.finish_import(reader.compacted(), &[]).expect("no leases");
            assert_eq!(other.revision(), store.revision());
            for revision in 1..=8 {
                let range = RangeRequest {
                    key: "\0".into(),
                    range_end: "\0".into(),
                    revision: Some(Revision(revision)),
                    ..RangeRequest::default()
                };
                assert_eq!(other.range(&range), store.range(&range), "{compacted:?}: {revision}");
            }
            assert_eq!(other.hash_kv(None).expect("now"), store.hash_kv(None).expect("now"));
        }
    }
}

//! Two log stores for raft-rs: its own `MemStorage`, and a leaner one.

use bytes::Bytes;
use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::storage::MemStorage;
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

use crate::segmented_vec::SegmentedVec;

/// A log that raft-rs reads and its driver writes.
pub(crate) trait Store: Storage {
    /// Creates an empty log with the voters 1, 2 and 3.
    fn new() -> Self;

    /// Truncates the log at the first entry's index, and appends the entries.
    fn write(&mut self, entries: Vec<Entry>, hard_state: Option<HardState>);

    /// Frees all entries.
    fn clear(&mut self);
}

fn voters() -> ConfState {
    ConfState::from((vec![1, 2, 3], vec![]))
}

/// raft-rs's own storage in memory, with its lock.
pub(crate) type Memory = MemStorage;

impl Store for MemStorage {
    fn new() -> MemStorage {
        MemStorage::new_with_conf_state(voters())
    }

    fn write(&mut self, entries: Vec<Entry>, hard_state: Option<HardState>) {
        let mut core = self.wl();
        core.append(&entries).expect("entries leave no gap");
        if let Some(hard_state) = hard_state {
            core.set_hardstate(hard_state);
        }
    }

    fn clear(&mut self) {
        *self = MemStorage::new();
    }
}

/// A log without a lock that stores only each entry's term, type and payload.
#[derive(Debug)]
pub(crate) struct LeanStorage {
    /// The entries from index 1 on.
    entries: SegmentedVec<StoredEntry>,
    hard_state: HardState,
}

#[derive(Debug)]
struct StoredEntry {
    term: u64,
    kind: EntryType,
    data: Bytes,
}

impl Store for LeanStorage {
    fn new() -> LeanStorage {
        LeanStorage { entries: SegmentedVec::new(), hard_state: HardState::default() }
    }

    fn write(&mut self, entries: Vec<Entry>, hard_state: Option<HardState>) {
        if let Some(first) = entries.first() {
            let before = first.index - 1;
            assert!(before <= self.entries.len() as u64, "entries leave no gap");
            self.entries.truncate(before as usize);
        }
        // `push` is faster here than `extend`, which moves each entry once more.
        for entry in entries {
            assert!(entry.context.is_empty(), "the workload sets no entry context");
            let Entry { term, entry_type, data, .. } = entry;
            self.entries.push(StoredEntry { term, kind: entry_type, data });
        }
        if let Some(hard_state) = hard_state {
            self.hard_state = hard_state;
        }
    }

    fn clear(&mut self) {
        self.entries = SegmentedVec::new();
    }
}

impl Storage for LeanStorage {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), voters()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let mut entries = Vec::with_capacity((high - low) as usize);
        for slice in self.entries.slices(low as usize - 1, high as usize - 1) {
            for stored in slice {
                entries.push(Entry {
                    entry_type: stored.kind,
                    term: stored.term,
                    index: low + entries.len() as u64,
                    data: stored.data.clone(),
                    ..Entry::default()
                });
            }
        }
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index == 0 {
            return Ok(0);
        }
        let stored = self.entries.get(index as usize - 1);
        stored.map(|stored| stored.term).ok_or(Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.entries.len() as u64)
    }

    fn snapshot(&self, _request_index: u64, _to: u64) -> Result<Snapshot> {
        // The log is never compacted, so no follower needs a snapshot.
        Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable))
    }
}

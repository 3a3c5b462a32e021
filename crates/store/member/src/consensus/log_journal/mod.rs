//! Keeps the log's payloads, and batches the disk writes of log, snapshots and store.
//!
//! Raft knows entries by index, term and size; the journal has their bytes. [`Journal::append`]
//! encodes entries as log records, and [`queues`] hands them to the disk.

mod queues;

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_mvcc::Manifest;
use quorate_proto::{raftpb, walpb};
use quorate_raft::{HardState, IoId, LogIndex, Snapshot, Term};
use quorate_vfs::{Disk, DiskPath};
use quorate_wal::{LogEnd, LogScrubber, Rot, SnapshotId, Wal, snap};

pub(crate) use self::queues::{Completed, StoreBatch};
use self::queues::{Queues, SnapshotRecord};
use crate::codec::conf_change;

/// One entry of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Term of the leader that appended it.
    pub term: Term,
    /// The kind of its payload.
    pub kind: EntryKind,
    /// Empty for the entry with which a leader begins its term, and for the one with which it
    /// leaves a joint configuration.
    pub payload: Bytes,
}

/// The kinds of payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EntryKind {
    /// An encoded request, or nothing.
    Request,
    /// An encoded change of the membership.
    Change,
}

impl Entry {
    /// The request that the entry holds; `None` if it is empty, changes the membership, or is
    /// malformed.
    #[must_use]
    pub fn request(&self) -> Option<crate::api::request::Request> {
        let payload = Some(&self.payload).filter(|_| self.kind == EntryKind::Request)?;
        crate::codec::decode(payload).ok().map(|(_, request)| request)
    }
}

/// A snapshot, and the manifest of the store at its index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredSnapshot {
    pub(crate) snapshot: Snapshot,
    pub(crate) manifest: Manifest,
}

impl StoredSnapshot {
    /// The id by which the file name and the log refer to the snapshot.
    pub(crate) fn id(&self) -> SnapshotId {
        SnapshotId { term: self.snapshot.term.0, index: self.snapshot.index.0 }
    }
}

#[derive(Debug)]
pub(crate) struct Journal {
    /// The last compacted entry.
    base: LogIndex,
    /// The entries after `base`, as in Raft's log.
    entries: VecDeque<Entry>,
    /// The total size of the payloads in `entries`.
    bytes: u64,
    wal: Wal,
    /// All of the log before this is durable.
    durable: LogEnd,
    snapshots: DiskPath,
    queues: Queues,
    /// Raft's last write that is in no batch yet.
    unsubmitted: Option<IoId>,
    /// The first entry that changed since an observer last asked.
    changed_from: Option<LogIndex>,
}

impl Journal {
    pub(crate) fn new(
        base: SnapshotId,
        entries: VecDeque<Entry>,
        wal: Wal,
        snapshots: DiskPath,
    ) -> Journal {
        let changed_from = (!entries.is_empty()).then_some(LogIndex(base.index + 1));
        Journal {
            base: LogIndex(base.index),
            bytes: bytes_of(entries.iter()),
            entries,
            durable: wal.end(),
            wal,
            snapshots,
            queues: Queues::default(),
            unsubmitted: None,
            changed_from,
        }
    }

    /// The entry at `index`, if there is one.
    pub(crate) fn get(&self, index: LogIndex) -> Option<&Entry> {
        self.entries.get(index.0.checked_sub(self.base.0 + 1)? as usize)
    }

    /// The first entry that changed since the last call.
    pub(crate) fn take_changed_from(&mut self) -> Option<LogIndex> {
        self.changed_from.take()
    }

    /// The payloads of `count` entries from `first` on.
    pub(crate) fn payloads(&self, first: LogIndex, count: usize) -> Vec<Bytes> {
        let start = self.position(first);
        self.entries.range(start..start + count).map(|entry| entry.payload.clone()).collect()
    }

    /// Replaces the log from `first` on, and notes the write.
    pub(crate) fn append(
        &mut self,
        id: IoId,
        hard_state: Option<HardState>,
        first: LogIndex,
        new: impl Iterator<Item = Entry>,
    ) {
        let kept = self.position(first);
        assert!(kept <= self.entries.len(), "entries are appended without a gap");
        self.bytes -= bytes_of(self.entries.range(kept..));
        self.entries.truncate(kept);
        self.note_change(first);
        self.entries.extend(new);
        self.bytes += bytes_of(self.entries.range(kept..));
        let records = self.entries.range(kept..).zip(first.0..).map(|(entry, index)| {
            let kind = match entry.kind {
                EntryKind::Request => raftpb::EntryType::EntryNormal,
                EntryKind::Change => raftpb::EntryType::EntryConfChangeV2,
            };
            raftpb::Entry {
                r#type: kind as i32,
                term: entry.term.0,
                index,
                data: (!entry.payload.is_empty()).then(|| entry.payload.clone()),
            }
        });
        self.wal.append(hard_state.map(to_record), records);
        self.unsubmitted = Some(id);
    }

    /// Notes a write of the hard state alone.
    pub(crate) fn write_hard_state(&mut self, id: IoId, hard_state: HardState) {
        self.wal.append(Some(to_record(hard_state)), std::iter::empty::<raftpb::Entry>());
        self.unsubmitted = Some(id);
    }

    /// Replaces the log by the leader's snapshot, which reaches the disk before the hard state
    /// does.
    pub(crate) fn install(
        &mut self,
        id: IoId,
        hard_state: Option<HardState>,
        state: &StoredSnapshot,
    ) {
        self.write_file(state);
        // The log records snapshots in their order.
        self.append_waiting_record();
        self.append_record(&record_of(state));
        self.queues.log_waits_for = Some(self.next_batch());
        self.base = state.snapshot.index;
        self.entries.clear();
        self.bytes = 0;
        self.note_change(self.base.next());
        self.wal.append(hard_state.map(to_record), std::iter::empty::<raftpb::Entry>());
        self.unsubmitted = Some(id);
    }

    /// The index of the newest snapshot that the log records, or is about to. A member starts from
    /// an older one if the file of the newest is damaged.
    pub(crate) fn newest_logged_snapshot(&self) -> LogIndex {
        match &self.queues.record {
            SnapshotRecord::WaitsForFiles(_, record) => LogIndex(record.index),
            _ => LogIndex(self.wal.newest_snapshot()),
        }
    }

    /// Writes a snapshot: its file, then a record in the log that says so. The log goes on
    /// meanwhile.
    pub(crate) fn write_snapshot(&mut self, state: &StoredSnapshot) {
        assert!(self.is_snapshot_durable(), "a member writes one snapshot at a time");
        self.write_file(state);
        self.queues.record = SnapshotRecord::WaitsForFiles(self.next_batch(), record_of(state));
    }

    fn append_waiting_record(&mut self) {
        if let SnapshotRecord::WaitsForFiles(_, record) = &self.queues.record {
            self.append_record(&record.clone());
            self.queues.record = SnapshotRecord::Appended;
        }
    }

    fn append_record(&mut self, record: &walpb::Snapshot) {
        let index = record.index;
        self.wal.append_snapshot(record);
        // A snapshot covers only committed entries, but etcd ignores one beyond the log's commit
        // index. Raft hands out its hard state only with its next write, which may be much later,
        // so the commit index is raised here.
        let state = self.wal.hard_state();
        if state.commit < index {
            let raised = raftpb::HardState { commit: index, ..state };
            self.wal.append(Some(raised), std::iter::empty::<raftpb::Entry>());
        }
        assert!(self.wal.hard_state().commit >= index, "the log commits what a snapshot covers");
    }

    /// Writes or overwrites a snapshot's file.
    pub(crate) fn write_file(&mut self, state: &StoredSnapshot) {
        let metadata = conf_change::to_metadata(&state.snapshot);
        let snapshot = raftpb::Snapshot { data: Some(state.manifest.encode()), metadata };
        self.write_files(snap::write_ops(&self.snapshots, &snapshot));
    }

    /// Whether a snapshot has a file that is intact.
    pub(crate) fn has_file(&self, state: &StoredSnapshot, disk: &dyn Disk) -> bool {
        let id = state.id();
        let loaded = snap::load_newest(disk, &self.snapshots, |other| other == id);
        loaded.is_ok_and(|loaded| loaded.snapshot.is_some())
    }

    /// All of the log before this is durable.
    pub(crate) fn durable_end(&self) -> LogEnd {
        self.durable
    }

    /// Scrubs the next `budget` bytes of the log, which is durable up to `end`.
    pub(crate) fn scrub(
        &self,
        scrubber: &mut LogScrubber,
        end: LogEnd,
        disk: &dyn Disk,
        budget: u64,
    ) -> Option<Rot> {
        scrubber.step(&self.wal, end, disk, budget)
    }

    /// Continues a damaged log in a new segment, so that the older segments can be released later.
    pub(crate) fn renew_log(&mut self) {
        self.wal.renew();
    }

    /// Whether the log still needs a damaged segment.
    pub(crate) fn is_log_damaged(&self) -> bool {
        self.wal.is_damaged()
    }

    /// Removes the file of a snapshot that is not kept any more.
    pub(crate) fn remove_file(&mut self, state: &StoredSnapshot) {
        self.queues.removals.extend(snap::removal_ops(&self.snapshots, state.id()));
    }

    /// Removes the file of a snapshot that cannot be loaded, before it may be written again.
    pub(crate) fn discard_file(&mut self, state: &StoredSnapshot) {
        self.write_files(snap::removal_ops(&self.snapshots, state.id()).into());
    }

    /// Releases the log segments that only snapshots before `oldest` need.
    pub(crate) fn release_to(&mut self, oldest: &StoredSnapshot) {
        self.wal.release_to(oldest.snapshot.index.0);
    }

    /// How many bytes the payloads in memory take.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The last entry that may be dropped from memory, if of those up to `snapshot` at most
    /// `entries` stay, with at most `bytes` bytes of payload.
    pub(crate) fn last_compactable(
        &self,
        snapshot: LogIndex,
        entries: u64,
        bytes: u64,
    ) -> LogIndex {
        let through = LogIndex(snapshot.0.saturating_sub(entries)).max(self.base);
        let behind = self.position(through.next())..self.position(snapshot.next());
        let mut left = bytes_of(self.entries.range(behind.clone()));
        let is_too_much = |entry: &&Entry| {
            let too_much = left > bytes;
            left -= entry.payload.len() as u64;
            too_much
        };
        let more = self.entries.range(behind).take_while(is_too_much).count();
        LogIndex(through.0 + more as u64)
    }

    /// Forgets the payloads up to `through`.
    pub(crate) fn compact(&mut self, through: LogIndex) {
        if through > self.base {
            let forgotten = ..self.position(through.next());
            self.bytes -= bytes_of(self.entries.range(forgotten));
            self.entries.drain(forgotten);
            self.base = through;
        }
        assert!(self.get(through).is_none(), "a compacted entry leaves the memory");
        let held: usize = self.entries.iter().map(|entry| entry.payload.len()).sum();
        assert_eq!(self.bytes(), held as u64, "the count of bytes follows the entries");
    }

    /// Records that the member has regained all entries that its log had lost.
    pub(crate) fn caught_up(&mut self) {
        if self.wal.doubtful_up_to() > 0 {
            self.wal.caught_up();
        }
    }

    /// The log's directory.
    pub(crate) fn directory(&self) -> &DiskPath {
        self.wal.directory()
    }

    /// The directory that holds log, snapshots and store.
    pub(crate) fn data_directory(&self) -> DiskPath {
        self.snapshots.parent_dir().expect("a member has a directory of its own")
    }

    fn note_change(&mut self, first: LogIndex) {
        self.changed_from = Some(self.changed_from.map_or(first, |changed| changed.min(first)));
    }

    /// The position of `index` in `entries`.
    fn position(&self, index: LogIndex) -> usize {
        let position = index.0.checked_sub(self.base.0 + 1);
        position.unwrap_or_else(|| panic!("entry {index} is compacted")) as usize
    }
}

fn bytes_of<'a>(entries: impl Iterator<Item = &'a Entry>) -> u64 {
    entries.map(|entry| entry.payload.len() as u64).sum()
}

fn record_of(state: &StoredSnapshot) -> walpb::Snapshot {
    let raftpb::SnapshotMetadata { index, term, conf_state } =
        conf_change::to_metadata(&state.snapshot);
    walpb::Snapshot { index, term, conf_state: Some(conf_state) }
}

fn to_record(hard_state: HardState) -> raftpb::HardState {
    raftpb::HardState {
        term: hard_state.term.0,
        vote: hard_state.vote.map_or(0, |vote| vote.0),
        commit: hard_state.commit.0,
    }
}

#[cfg(test)]
mod tests;

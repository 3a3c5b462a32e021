//! A member's log: in memory, where raft-rs reads it, and on its disk, where it starts from.
//!
//! The file is a row of records, each with its length and checksum. A snapshot begins a new file,
//! which takes the old one's place. What follows the last whole record was never finished: a start
//! cuts it off, so that no later record can come to stand right before what is left of it.

use protobuf::Message as _;
use quorate_sim::disk::{Disk, DiskError, DiskOp, DiskPath, MemDisk, ReadDisk as _};
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

/// Length and checksum of a record.
const HEADER: usize = 8;

/// The kind of a record, which is its first byte.
const SNAPSHOT: u8 = 0;
const HARD_STATE: u8 = 1;
const ENTRY: u8 = 2;

pub(crate) struct Log {
    voters: ConfState,
    /// The snapshot, which replaces the entries up to its index.
    snapshot: Snapshot,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
    hard_state: HardState,
    /// The file's length, with all that was handed out to be written.
    end: u64,
}

fn file() -> DiskPath {
    DiskPath::root().join("log")
}

fn next_file() -> DiskPath {
    DiskPath::root().join("log.new")
}

impl Log {
    /// Reads what the disk holds; on an empty one it is the log of a new member.
    pub(crate) fn open(
        disk: &mut MemDisk,
        voters: ConfState,
    ) -> std::result::Result<Log, DiskError> {
        let mut log = Log {
            voters,
            snapshot: Snapshot::default(),
            entries: Vec::new(),
            hard_state: HardState::default(),
            end: 0,
        };
        if disk.len(&next_file()).is_ok() {
            disk.remove(&next_file())?;
        }
        match disk.len(&file()) {
            Ok(len) => log.replay(&disk.read(&file(), 0, len as usize)?),
            Err(_) => disk.create(&file())?,
        }
        disk.set_len(&file(), log.end)?;
        disk.sync(&file())?;
        disk.sync_dir(&DiskPath::root())?;
        Ok(log)
    }

    fn replay(&mut self, mut bytes: &[u8]) {
        while let Some((header, rest)) = bytes.split_first_chunk::<HEADER>() {
            let [length, checksum] = [0, 4]
                .map(|at| u32::from_le_bytes(header[at..at + 4].try_into().expect("four bytes")));
            let Some(record) = rest.get(..length as usize) else { return };
            let Some((kind, data)) = record.split_first() else { return };
            if crc32c::crc32c(record) != checksum {
                return;
            }
            let whole = "a record with the right checksum is what was written";
            match *kind {
                SNAPSHOT => self.restore(Snapshot::parse_from_bytes(data).expect(whole)),
                HARD_STATE => self.hard_state = HardState::parse_from_bytes(data).expect(whole),
                _ => self.append(vec![Entry::parse_from_bytes(data).expect(whole)]),
            }
            bytes = &rest[record.len()..];
            self.end += (HEADER + record.len()) as u64;
        }
    }

    /// Takes in what raft-rs wants to be kept, and says what to do to the disk.
    pub(crate) fn write(
        &mut self,
        snapshot: Option<Snapshot>,
        entries: Vec<Entry>,
        hard_state: Option<HardState>,
        sync: bool,
    ) -> Vec<DiskOp> {
        let mut data = Vec::new();
        for entry in &entries {
            record(&mut data, ENTRY, entry);
        }
        if let Some(hard_state) = hard_state {
            record(&mut data, HARD_STATE, &hard_state);
            self.hard_state = hard_state;
        }
        if let Some(snapshot) = snapshot {
            self.restore(snapshot);
            self.append(entries);
            return self.write_anew();
        }
        self.append(entries);
        if data.is_empty() {
            return Vec::new();
        }
        let offset = self.end;
        self.end += data.len() as u64;
        let mut operations = vec![DiskOp::Write { file: file(), offset, data: data.into() }];
        if sync {
            operations.push(DiskOp::Sync { file: file() });
        }
        operations
    }

    /// Forgets the entries up to `index`, for which `data` stands from now on.
    pub(crate) fn compact(&mut self, index: u64, data: Vec<u8>) -> Vec<DiskOp> {
        let term = self.term(index).expect("only what the log has is compacted");
        self.entries.drain(..(index - self.snapshot.get_metadata().index) as usize);
        self.snapshot.data = data.into();
        let metadata = self.snapshot.mut_metadata();
        (metadata.index, metadata.term) = (index, term);
        metadata.set_conf_state(self.voters.clone());
        self.write_anew()
    }

    /// Everything into a new file.
    fn write_anew(&mut self) -> Vec<DiskOp> {
        let mut data = Vec::new();
        record(&mut data, SNAPSHOT, &self.snapshot);
        record(&mut data, HARD_STATE, &self.hard_state);
        for entry in &self.entries {
            record(&mut data, ENTRY, entry);
        }
        self.end = data.len() as u64;
        vec![
            DiskOp::Create { file: next_file() },
            DiskOp::Write { file: next_file(), offset: 0, data: data.into() },
            DiskOp::Sync { file: next_file() },
            DiskOp::Rename { from: next_file(), to: file() },
            DiskOp::SyncDir { dir: DiskPath::root() },
        ]
    }

    fn restore(&mut self, snapshot: Snapshot) {
        self.snapshot = snapshot;
        self.entries.clear();
    }

    /// Entries take the place of all from the first of them on.
    fn append(&mut self, entries: Vec<Entry>) {
        if let Some(first) = entries.first() {
            self.entries.truncate((first.index - self.snapshot.get_metadata().index - 1) as usize);
        }
        self.entries.extend(entries);
    }

    pub(crate) fn hard_state(&self) -> &HardState {
        &self.hard_state
    }

    pub(crate) fn last_snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    pub(crate) fn all_entries(&self) -> &[Entry] {
        &self.entries
    }
}

fn record(data: &mut Vec<u8>, kind: u8, message: &impl protobuf::Message) {
    let start = data.len();
    data.extend([0; HEADER]);
    data.push(kind);
    message.write_to_vec(data).expect("memory takes everything");
    let record = &data[start + HEADER..];
    let (length, checksum) = (record.len() as u32, crc32c::crc32c(record));
    data[start..start + 4].copy_from_slice(&length.to_le_bytes());
    data[start + 4..start + HEADER].copy_from_slice(&checksum.to_le_bytes());
}

impl Storage for Log {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.voters.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let first = self.first_index()?;
        if low < first {
            return Err(Error::Store(StorageError::Compacted));
        }
        let mut entries = self.entries[(low - first) as usize..(high - first) as usize].to_vec();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        let metadata = self.snapshot.get_metadata();
        match index.checked_sub(metadata.index) {
            None => Err(Error::Store(StorageError::Compacted)),
            Some(0) => Ok(metadata.term),
            Some(behind) => match self.entries.get(behind as usize - 1) {
                Some(entry) => Ok(entry.term),
                None => Err(Error::Store(StorageError::Unavailable)),
            },
        }
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.snapshot.get_metadata().index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.snapshot.get_metadata().index + self.entries.len() as u64)
    }

    fn snapshot(&self, request_index: u64, _: u64) -> Result<Snapshot> {
        if self.snapshot.get_metadata().index < request_index.max(1) {
            return Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        Ok(self.snapshot.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_sim::disk::Unsynced;

    /// An entry whose record is longer than two sectors.
    fn entry(index: u64, term: u64) -> Entry {
        Entry { index, term, data: vec![term as u8; 1_200].into(), ..Entry::default() }
    }

    fn open(disk: &mut MemDisk) -> Log {
        Log::open(disk, ConfState::default()).expect("a disk that works")
    }

    fn terms(log: &Log) -> Vec<u64> {
        log.entries.iter().map(|entry| entry.term).collect()
    }

    #[test]
    fn what_is_left_of_a_write_that_was_cut_off_never_comes_back() {
        let mut disk = MemDisk::new();
        let mut log = open(&mut disk);
        DiskOp::execute_all(&log.write(None, vec![entry(1, 1)], None, true), &mut disk)
            .expect("room");
        let lost = log.write(None, vec![entry(2, 2), entry(3, 2)], None, false);
        DiskOp::execute_all(&lost, &mut disk).expect("room");
        // Two sectors of the first are gone, and the second one is whole.
        let mut sectors = 0;
        disk.power_loss(|unsynced| {
            sectors += u32::from(matches!(unsynced, Unsynced::Sector));
            sectors > 2
        });
        let mut log = open(&mut disk);
        assert_eq!(terms(&log), [1]);
        DiskOp::execute_all(&log.write(None, vec![entry(2, 3)], None, true), &mut disk)
            .expect("room");
        assert_eq!(terms(&open(&mut disk)), [1, 3]);
    }

    #[test]
    fn a_snapshot_stands_for_what_it_took_the_place_of() {
        let mut disk = MemDisk::new();
        let mut log = open(&mut disk);
        let mut operations = log.write(None, (1..=5).map(|i| entry(i, 1)).collect(), None, true);
        operations.extend(log.compact(3, b"state".to_vec()));
        operations.extend(log.write(None, vec![entry(5, 2)], None, true));
        // Whatever a crash leaves undone, there is a log to start from.
        for done in 2..=operations.len() {
            let mut disk = disk.clone();
            DiskOp::execute_all(&operations[..done], &mut disk).expect("room");
            disk.power_loss(|_| false);
            let log = open(&mut disk);
            assert_eq!(log.last_index().expect("it is known"), 5, "after {done}");
            let has_snapshot = log.snapshot.data[..] == b"state"[..];
            assert_eq!(log.entries.len(), if has_snapshot { 2 } else { 5 }, "after {done}");
        }
        DiskOp::execute_all(&operations, &mut disk).expect("room");
        assert_eq!(terms(&open(&mut disk)), [1, 2]);
    }
}

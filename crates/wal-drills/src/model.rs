//! The files that a log should have, after all that the drill has appended to it.

use std::rc::Rc;

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_proto::raftpb::{Entry, HardState};
use quorate_proto::walpb::Snapshot;
use quorate_vfs::{Disk, DiskError, MemDisk, ReadDisk};
use quorate_wal::inspect::{ItemKind, Statement};
use quorate_wal::{LogEnd, Wal, WalOptions};

use super::format::{DIR, SECTOR, Segment, is_zero};
use super::log_state::LogState;
use quorate_drill::verdict::{failed, require, same};

/// Somebody else's file in the log's directory, whose name is nearly a segment's.
pub(super) const FOREIGN_FILE: &str = "000000000000000A-0000000000000001.wal";

/// What a log holds when it has been created or opened.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Opened {
    pub(super) hard_state: HardState,
    pub(super) doubtful_up_to: u64,
    pub(super) snapshot: Snapshot,
    pub(super) entries: Vec<Entry>,
}

#[derive(Clone, Default)]
pub(super) struct Model {
    pub(super) metadata: Bytes,
    pub(super) options: WalOptions,
    /// etcd writes no seals.
    pub(super) is_of_etcd: bool,
    /// All segments since the log's beginning, of which the first `released` have no file.
    pub(super) segments: Vec<Rc<Segment>>,
    pub(super) released: usize,
    pub(super) state: LogState,
    /// The sequence number of the last segment when the log was renewed.
    pub(super) renewed_in: Option<u64>,
    pub(super) is_in_batch: bool,
}

impl Model {
    /// Begins the log with one segment. Any but segment 0 replaces an earlier log.
    pub(super) fn begin(&mut self, sequence: u64, content: &Opened) {
        let Opened { hard_state, doubtful_up_to, .. } = *content;
        let first_index = content.snapshot.index;
        self.state = LogState { hard_state, doubtful_up_to, ..LogState::beginning_at(first_index) };
        self.segments = vec![Segment::new(sequence, first_index, self.segment_bytes(), 0).into()];
        self.released = 0;
        self.push_header(Some(&content.snapshot), sequence > 0);
        content.entries.iter().for_each(|entry| self.push(ItemKind::Entry(entry.clone())));
        self.end_batch();
    }

    pub(super) fn append(&mut self, item: ItemKind) {
        let last = self.last();
        let is_over =
            last.bytes.len() >= self.segment_bytes() || self.renewed_in == Some(last.sequence);
        if is_over && !self.is_in_batch {
            let first_index = self.state.last_index() + 1;
            let next =
                Segment::new(last.sequence + 1, first_index, self.segment_bytes(), last.chain());
            self.last_mut().len = self.last().bytes.len();
            self.segments.push(next.into());
            self.push_header(None, false);
        }
        self.is_in_batch = true;
        self.push(item);
    }

    pub(super) fn end_batch(&mut self) {
        self.is_in_batch = false;
        self.seal(false);
    }

    /// As in etcd, the last segment that begins at or below the index stays.
    pub(super) fn release_to(&mut self, index: u64) {
        self.released += self.kept().iter().rposition(|it| it.first_index <= index).unwrap_or(0);
    }

    pub(super) fn kept(&self) -> &[Rc<Segment>] {
        &self.segments[self.released..]
    }

    pub(super) fn last(&self) -> &Segment {
        self.segments.last().expect("a log has a segment")
    }

    pub(super) fn last_mut(&mut self) -> &mut Segment {
        Rc::make_mut(self.segments.last_mut().expect("a log has a segment"))
    }

    pub(super) fn end(&self) -> LogEnd {
        LogEnd { sequence: self.last().sequence, offset: self.last().bytes.len() as u64 }
    }

    pub(super) fn written_bytes(&self) -> usize {
        self.segments.iter().map(|segment| segment.bytes.len()).sum()
    }

    /// A disk with these files, as another program would have written them.
    pub(super) fn to_disk(&self) -> Result<MemDisk, DiskError> {
        let mut disk = MemDisk::new();
        disk.create_dir(&DIR)?;
        disk.create(&DIR.join(FOREIGN_FILE))?;
        for segment in self.kept() {
            disk.create(&segment.file)?;
            disk.set_len(&segment.file, segment.len as u64)?;
            disk.write(&segment.file, 0, &segment.bytes)?;
        }
        disk.power_loss(|_| true);
        Ok(disk)
    }

    /// The disk has these files byte for byte, and no others but those that were set aside.
    pub(super) fn check_files(&self, disk: &MemDisk) -> Checked {
        let mut files = disk.list(&DIR).map_err(failed)?;
        files.retain(|file| !file.name().ends_with(".wal.damaged") && file.name() != FOREIGN_FILE);
        same("files", files, self.kept().iter().map(|it| it.file.clone()).collect())?;
        for segment in self.kept() {
            let file = &segment.file;
            same("file-length", disk.len(file).map_err(failed)?, segment.len as u64)?;
            let data_end = disk.data_end(file).map_err(failed)?;
            let held = disk.read(file, 0, data_end as usize).map_err(failed)?;
            require(held.strip_prefix(&segment.bytes[..]).is_some_and(is_zero), "bytes", || {
                let equal = held.iter().zip(&segment.bytes).take_while(|(it, other)| it == other);
                format!("{file} departs from the format at byte {}", equal.count())
            })?;
        }
        Ok(())
    }

    /// The writer describes the log as the model does.
    pub(super) fn check_writer(&self, wal: &Wal) -> Checked {
        same("last-index", wal.last_index(), self.state.last_index())?;
        same("newest-snapshot", wal.newest_snapshot(), self.state.newest_snapshot())?;
        same("hard-state", wal.hard_state(), self.state.hard_state)?;
        same("doubt", wal.doubtful_up_to(), self.state.doubtful_up_to)?;
        same("metadata", wal.metadata(), &self.metadata)?;
        same("pending-bytes", wal.pending_bytes(), self.last().unsealed().len() as u64)?;
        same("is-damaged", wal.is_damaged(), self.renewed_in >= Some(self.kept()[0].sequence))?;
        if self.is_in_batch { Ok(()) } else { same("end", wal.end(), self.end()) }
    }

    fn segment_bytes(&self) -> usize {
        (self.options.segment_bytes as usize).next_multiple_of(SECTOR)
    }

    fn push_header(&mut self, snapshot: Option<&Snapshot>, begins_log: bool) {
        self.push(ItemKind::Metadata(self.metadata.clone()));
        if let Some(snapshot) = snapshot {
            self.push(ItemKind::Snapshot(snapshot.clone()));
        }
        if self.state.hard_state != HardState::default() {
            self.push(ItemKind::HardState(self.state.hard_state));
        }
        self.seal(begins_log);
    }

    fn push(&mut self, item: ItemKind) {
        self.state.apply(&item);
        self.last_mut().push(item);
    }

    fn seal(&mut self, begins_log: bool) {
        if !self.is_of_etcd {
            let statement = Statement { begins_log, ..self.state.statement() };
            self.last_mut().seal(statement);
        }
    }
}

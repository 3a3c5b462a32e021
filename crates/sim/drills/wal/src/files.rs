//! The files of an intact log, frame by frame.

use std::rc::Rc;

use quorate_drill_kit::verdict::{breach, failed, require, same};
use quorate_drill_kit::{Breach, Checked};
use quorate_proto::raftpb::HardState;
use quorate_vfs::{Disk, DiskError, DiskPath, MemDisk, ReadDisk};
use quorate_wal::inspect::ItemKind;

use super::format::{DIR, SECTOR, Segment, is_zero};
use super::log_state::LogState;

/// Somebody else's file in the log's directory, whose name is nearly a segment's.
const FOREIGN_FILE: &str = "0000000000000000-0000000000000000.wal.broken";

/// The file of the witness in [`DIR`].
#[must_use]
pub fn witness() -> DiskPath {
    DIR.join("witness.tmp")
}

/// The files of the segments in [`DIR`], in order.
pub fn segments(disk: &MemDisk) -> Vec<DiskPath> {
    let mut files = disk.list(&DIR).unwrap_or_default();
    files.retain(|file| file.name().ends_with(".wal"));
    files
}

/// A disk with the same log as etcd would have written it, without seals.
///
/// # Errors
/// If the log departs from the format.
pub fn as_etcd_writes_it(disk: &MemDisk) -> Result<MemDisk, Breach> {
    let mut files = Files::default();
    files.follow(disk, |_| Ok(()))?;
    files.without_seals(0).to_disk().map_err(failed)
}

/// The point just before a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FrameBoundary {
    pub(super) sequence: u64,
    pub(super) frame: usize,
}

#[derive(Clone, Default)]
pub(super) struct Files {
    pub(super) segments: Vec<Rc<Segment>>,
}

impl Files {
    /// Reads what is new on a disk, which has to be in the format. Calls `check` after each frame.
    pub(super) fn follow(
        &mut self,
        disk: &MemDisk,
        mut check: impl FnMut(&LogState) -> Checked,
    ) -> Checked {
        let mut known = std::mem::take(&mut self.segments).into_iter();
        for file in segments(disk) {
            let data_end = disk.data_end(&file).map_err(failed)? as usize;
            let content = disk.read(&file, 0, data_end + SECTOR).map_err(failed)?;
            let mut segment = match known.find(|it| it.file == file) {
                Some(grown) if content.starts_with(&grown.bytes) => grown,
                Some(cut) => Segment::new(cut.sequence, cut.first_index, cut.before.clone()).into(),
                None => self.next_segment(&file)?.into(),
            };
            while !is_zero(&content[segment.bytes.len()..]) {
                let at = segment.bytes.len();
                let frame = Rc::make_mut(&mut segment).read_frame(&content);
                require(frame.is_some(), "bytes", || {
                    format!("segment {} departs from the format at byte {at}", segment.sequence)
                })?;
                if let Some(ItemKind::Seal(seal)) = segment.frames.last().map(|it| &it.item) {
                    same("sealed-index", seal.statement.last_index, segment.after.last_index())?;
                }
                check(&segment.after)?;
            }
            self.segments.push(segment);
        }
        require(!self.segments.is_empty(), "no-files", || "the log has no file".into())
    }

    fn next_segment(&self, file: &DiskPath) -> Result<Segment, Breach> {
        let number = |digits| u64::from_str_radix(file.name().get(digits)?, 16).ok();
        let segment = match self.segments.last() {
            Some(last) => {
                Segment::new(last.sequence + 1, last.after.last_index() + 1, last.after.clone())
            }
            None => {
                let misnamed = || breach("file-name", format!("{file} has no segment's name"));
                let (sequence, index) = number(0..16).zip(number(17..33)).ok_or_else(misnamed)?;
                Segment::new(sequence, index, LogState::default())
            }
        };
        same("file-name", file.name(), segment.file.name())?;
        Ok(segment)
    }

    pub(super) fn last(&self) -> &Segment {
        self.segments.last().expect("a log has a segment")
    }

    pub(super) fn state(&self) -> &LogState {
        &self.last().after
    }

    pub(super) fn end(&self) -> FrameBoundary {
        FrameBoundary { sequence: self.last().sequence, frame: self.last().frames.len() }
    }

    pub(super) fn bytes(&self) -> usize {
        self.segments.iter().map(|segment| segment.bytes.len()).sum()
    }

    /// Shows `find` the log as it was at `from` and after each later frame, until it has a result.
    pub(super) fn find_since<T>(
        &self,
        from: FrameBoundary,
        mut find: impl FnMut(&LogState) -> Option<T>,
    ) -> Option<T> {
        let is_ahead = |it: &&Rc<Segment>| {
            from < FrameBoundary { sequence: it.sequence, frame: it.frames.len() }
        };
        for segment in self.segments.iter().filter(is_ahead) {
            let mut state = segment.before.clone();
            for (frame, next) in segment.frames.iter().enumerate() {
                if (segment.sequence > from.sequence || frame >= from.frame)
                    && let Some(found) = find(&state)
                {
                    return Some(found);
                }
                state.apply(&next.item);
            }
        }
        find(self.state())
    }

    pub(super) fn was_since(&self, from: FrameBoundary, holds: impl Fn(&LogState) -> bool) -> bool {
        self.find_since(from, |state| holds(state).then_some(())).is_some()
    }

    /// The same records as etcd writes them, in segments that are numbered from `first_sequence`.
    pub(super) fn without_seals(&self, first_sequence: u64) -> Files {
        let mut state = LogState { doubtful_up_to: 0, ..self.segments[0].before.clone() };
        state.hard_state = HardState::default();
        let mut segments = Vec::new();
        for (ours, sequence) in self.segments.iter().zip(first_sequence..) {
            let mut segment = Segment::new(sequence, ours.first_index, state);
            let records = ours.frames.iter().filter(|frame| !frame.is_seal());
            records.for_each(|frame| segment.push(frame.item.clone()));
            state = segment.after.clone();
            segments.push(segment.into());
        }
        Files { segments }
    }

    /// A disk with these files, as another program would have written them.
    pub(super) fn to_disk(&self) -> Result<MemDisk, DiskError> {
        let mut disk = MemDisk::new();
        disk.create_dir(&DIR)?;
        disk.create(&DIR.join(FOREIGN_FILE))?;
        for segment in &self.segments {
            disk.create(&segment.file)?;
            disk.write(&segment.file, 0, &segment.bytes)?;
        }
        disk.set_len(&self.last().file, 2 * self.last().bytes.len() as u64)?;
        disk.power_loss(|_| true);
        Ok(disk)
    }
}

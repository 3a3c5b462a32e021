//! Goes through the intact entries of a log that is in use, a little at a time.

use std::ops::ControlFlow;

use quorate_proto::raftpb::Entry;

use super::{ItemKind, SegmentItem, show_next};
use crate::batch_reader::{Cursor, Scan};
use crate::disk::{DiskError, DiskPath, ReadDisk};
use crate::segment::SegmentName;
use crate::writer::LogEnd;

/// A search of a log's segments, from the newest to the oldest. It passes over what it cannot read.
#[derive(Debug, Clone)]
pub struct EntrySearch {
    dir: DiskPath,
    end: LogEnd,
    /// The segments that are left, oldest first; `None` until they are listed.
    segments: Option<Vec<SegmentName>>,
    /// The position in the last of them; `None` at its start.
    cursor: Option<Cursor>,
}

impl EntrySearch {
    /// Begins to search the log in `dir`, up to `end`.
    #[must_use]
    pub fn new(dir: DiskPath, end: LogEnd) -> EntrySearch {
        EntrySearch { dir, end, segments: None, cursor: None }
    }

    /// Whether no segment is left.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.segments.as_ref().is_some_and(Vec::is_empty)
    }

    /// Reads about `budget` bytes more, and calls `found` for each entry in them.
    pub fn step(&mut self, disk: &dyn ReadDisk, budget: u64, found: impl FnMut(Entry)) {
        let mut segments = self.segments.take().unwrap_or_else(|| self.list(disk));
        if let Some(name) = segments.last() {
            self.cursor = self.read(disk, *name, budget, found).unwrap_or(None);
            if self.cursor.is_none() {
                segments.pop();
            }
        }
        self.segments = Some(segments);
    }

    fn list(&self, disk: &dyn ReadDisk) -> Vec<SegmentName> {
        let files = disk.list(&self.dir).unwrap_or_default();
        let names = files.iter().filter_map(|file| SegmentName::parse(file.name()));
        let mut names = Vec::from_iter(names.filter(|name| name.sequence <= self.end.sequence));
        names.sort_unstable();
        names
    }

    /// Returns where the segment goes on, if it does.
    fn read(
        &self,
        disk: &dyn ReadDisk,
        name: SegmentName,
        budget: u64,
        mut found: impl FnMut(Entry),
    ) -> Result<Option<Cursor>, DiskError> {
        let file = name.path(&self.dir);
        let mut scan = Scan::open(disk, &file, name, None)?;
        if let Some(cursor) = self.cursor {
            scan.continue_at(cursor);
        }
        let mut show = |item: SegmentItem| {
            if let ItemKind::Entry(entry) = item.what {
                found(entry);
            }
        };
        let begin = scan.at;
        while name.sequence < self.end.sequence || scan.at < self.end.offset {
            if scan.at > begin + budget {
                return Ok(Some(scan.cursor()));
            }
            if let ControlFlow::Break(_) = show_next(&mut scan, &mut show)? {
                break;
            }
        }
        Ok(None)
    }
}

//! Iterates over the log's records in revision order.

use std::ops::Range;

use bytes::Bytes;
use quorate_vfs::Disk;

use super::damage::{Damage, Defect};
use super::record::{FrameHeader, HEADER_BYTES, Record};
use super::segment::{Segment, SegmentId};
use super::{RevisionLog, Slot, UnwrittenRecord};
use crate::revision::{ChangeRevision, Revision};
use crate::work_meter::RECORD_WORK;

/// The size of one disk read.
const READ_BYTES: usize = 256 << 10;
/// The maximum number of marks in `flush_bytes` of data.
const MARKS_PER_FLUSH: u32 = 16;

/// A walk over the log's records, whether they can still be seen or not.
pub(crate) struct Walk<'a> {
    log: &'a RevisionLog,
    /// The current segment's index in `order`.
    segment: usize,
    /// The offset of the next record in that segment.
    offset: u32,
    /// The read buffer: an offset in the data file, and the bytes from there.
    piece: (u32, Bytes),
    /// The index of the next unwritten record in `recent`.
    recent: usize,
    /// The segment and offset of the last record, if it came from the disk and did not follow a
    /// skipped one.
    last: Option<(usize, u32)>,
    has_skipped: bool,
    /// The revision of the last skipped record.
    last_skipped: Revision,
    /// The segment and offset at which the walk began.
    begin: (usize, u32),
}

impl RevisionLog {
    /// The changes of the newest transaction, if they are still in memory, as they always are right
    /// after it.
    pub(crate) fn newest(&self, revision: Revision) -> impl Iterator<Item = &Record> {
        let is_older = |recent: &UnwrittenRecord| recent.record.revision.main < revision;
        let begin = self.recent.iter().rposition(is_older).map_or(0, |last| last + 1);
        self.recent.range(begin..).map(|recent| &recent.record)
    }

    /// The unwritten changes from `first` on.
    pub(crate) fn recent_from(&self, first: ChangeRevision) -> impl Iterator<Item = &Record> {
        let begin = self.recent.partition_point(|recent| recent.record.revision < first);
        self.recent.range(begin..).map(|recent| &recent.record)
    }

    /// The least distance between two [marks](Walk::mark), in bytes.
    pub(crate) fn mark_distance(&self) -> u32 {
        self.storage.as_ref().map_or(0, |storage| storage.options.flush_bytes / MARKS_PER_FLUSH)
    }

    /// A walk over all records from a revision on; it may begin a little before.
    pub(crate) fn walk(&self, from: Revision) -> Walk<'_> {
        let in_memory = self.recent.partition_point(|recent| recent.record.revision.main < from);
        // If an older record is still in memory, all newer ones are too.
        if let Some(next) = self.recent.get(in_memory).filter(|_| in_memory > 0) {
            let is_its = |slot: &Slot| self.segment(*slot).info.id == next.segment;
            let segment = self.order.iter().rposition(is_its).expect("its segment is in use");
            return self.walk_at(segment, next.offset, in_memory);
        }
        let segment = self.order.partition_point(|slot| {
            let info = &self.segment(*slot).info;
            info.records > 0 && info.last.main < from
        });
        let begin = self.order.get(segment).map(|slot| self.segment(*slot));
        let recent = match begin {
            // All unwritten records follow this segment. Its id cannot show that: a merged segment
            // has a higher id than the segments after it.
            Some(begin) if begin.end > 0 && begin.written == begin.end => 0,
            Some(begin) => self.recent.partition_point(|recent| recent.segment < begin.info.id),
            None => self.recent.len(),
        };
        self.walk_at(segment, begin.map_or(0, |begin| begin.begin_of(from)), recent)
    }

    fn walk_at(&self, segment: usize, offset: u32, recent: usize) -> Walk<'_> {
        Walk {
            log: self,
            segment,
            offset,
            piece: (0, Bytes::new()),
            recent,
            last: None,
            has_skipped: false,
            last_skipped: Revision(0),
            begin: (segment, offset),
        }
    }

    /// Resumes a walk that stopped after the change `last`. If a merge has replaced its segment,
    /// earlier changes may be repeated.
    pub(crate) fn resume_walk(
        &self,
        last: ChangeRevision,
        (segment, offset): WalkPosition,
    ) -> Walk<'_> {
        let mut walk = self.walk(last.main);
        let slot = self.order.get(walk.segment);
        if slot.is_some_and(|slot| self.segment(*slot).info.id == segment) {
            walk.offset = offset;
            let is_before =
                |recent: &UnwrittenRecord| recent.segment == segment && recent.offset < offset;
            while self.recent.get(walk.recent).is_some_and(is_before) {
                walk.recent += 1;
            }
        }
        walk
    }
}

/// The segment and offset of a walk's next record.
pub(crate) type WalkPosition = (SegmentId, u32);

impl Walk<'_> {
    /// Marks the last record as the first of its revision, so that later walks need not read the
    /// segment from its beginning. Returns whether the next walk will begin later than this one
    /// did.
    pub(crate) fn mark(&self, revision: Revision) -> bool {
        let (Some((at, offset)), Some(_)) = (self.last, &self.log.storage) else {
            return false;
        };
        let segment = self.log.segment(self.log.order[at]);
        segment.mark(revision, offset, self.log.mark_distance());
        (at, segment.begin_of(revision)) > self.begin
    }

    /// The revision of the last record that was skipped because it is unreadable and the caller did
    /// not want it; 0 if none was.
    pub(crate) fn last_skipped(&self) -> Revision {
        self.last_skipped
    }

    pub(crate) fn position(&self) -> WalkPosition {
        (self.log.segment(self.log.order[self.segment]).info.id, self.offset)
    }

    /// Returns the next record, if any. Skips an unreadable record if `matters` returns false for
    /// its keys entry.
    ///
    /// # Errors
    /// If a record that matters cannot be read.
    pub(crate) fn next(
        &mut self,
        disk: &dyn Disk,
        matters: impl Fn(&Record) -> bool,
    ) -> Result<Option<Record>, Damage> {
        loop {
            let Some(slot) = self.log.order.get(self.segment) else { return Ok(None) };
            let segment = self.log.segment(*slot);
            if self.offset >= segment.written {
                let in_memory = self.log.recent.get(self.recent);
                match in_memory.filter(|recent| recent.segment == segment.info.id) {
                    Some(recent) => {
                        self.log.meter.add(RECORD_WORK + u64::from(recent.record.frame_len()));
                        self.recent += 1;
                        self.offset = recent.offset + recent.record.frame_len();
                        self.last = None;
                        return Ok(Some(recent.record.clone()));
                    }
                    None => {
                        self.segment += 1;
                        self.offset = 0;
                        self.piece = (0, Bytes::new());
                        continue;
                    }
                }
            }
            match self.read(segment, disk) {
                Ok((header, body)) => {
                    let at = self.offset;
                    self.offset += header.frame_len() as u32;
                    let has_skipped = std::mem::take(&mut self.has_skipped);
                    self.last = (!has_skipped).then_some((self.segment, at));
                    let record = Record::decode_body(&body);
                    let damage = || self.log.damage(segment, at, Defect::Undecodable, disk);
                    return record.ok_or_else(damage).map(Some);
                }
                Err(what) if what.is_not_ready() => {
                    return Err(self.log.damage(segment, self.offset, what, disk));
                }
                Err(what) => {
                    let at = self.offset;
                    // Another search might find the entry cached, and report an unwanted record.
                    let entry = self.log.search_keys(segment, at, disk);
                    let entry = entry.map_err(|what| self.log.damage(segment, at, what, disk))?;
                    match entry.filter(|entry| !matters(&entry.record)) {
                        Some(entry) => {
                            self.offset = entry.end();
                            self.has_skipped = true;
                            self.last_skipped = entry.record.revision.main;
                        }
                        None => return Err(self.log.damage(segment, at, what, disk)),
                    }
                }
            }
        }
    }

    fn read(&mut self, segment: &Segment, disk: &dyn Disk) -> Result<(FrameHeader, Bytes), Defect> {
        let header = self.take(segment, HEADER_BYTES, disk)?;
        let header = FrameHeader::decode(&self.piece.1[header], segment.info.seed(), self.offset);
        let header = header.ok_or(Defect::Header)?;
        let frame_len = usize::try_from(header.frame_len()).map_err(|_| Defect::Header)?;
        let frame = self.take(segment, frame_len, disk)?;
        self.log.meter.add(RECORD_WORK + frame_len as u64);
        let body = self.piece.1.slice(frame.start + HEADER_BYTES..frame.end);
        if crc32c::crc32c(&body) != header.body_crc {
            return Err(Defect::Body);
        }
        Ok((header, body))
    }

    /// Buffers the next `len` bytes, and returns their range in `piece`.
    fn take(
        &mut self,
        segment: &Segment,
        len: usize,
        disk: &dyn Disk,
    ) -> Result<Range<usize>, Defect> {
        if u64::from(self.offset) + len as u64 > u64::from(segment.written) {
            return Err(Defect::Missing);
        }
        let within = (self.offset - self.piece.0) as usize;
        if within + len > self.piece.1.len() {
            let storage =
                self.log.storage.as_ref().expect("a log with written records has a directory");
            let left = (segment.written - self.offset) as usize;
            let wanted = len.max(READ_BYTES).min(left);
            self.piece = (self.offset, segment.read(&storage.dir, self.offset, len, wanted, disk)?);
            if self.piece.1.len() < len {
                return Err(Defect::Missing);
            }
            return Ok(0..len);
        }
        Ok(within..within + len)
    }
}

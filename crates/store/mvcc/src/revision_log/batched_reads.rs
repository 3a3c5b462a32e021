//! Reads many records at once, for ranges: records that lie close together on the disk share a
//! read.
//!
//! Keys that were written consecutively, as in an import, are adjacent in the log. A range of them
//! takes one read for each 64 KiB instead of one for each key.
//!
//! # Limits
//! Other records cost a system call each, unless they are in the store's cache. Memory-mapped files
//! would be faster, but a read error would then kill the process.

use bytes::Bytes;
use quorate_vfs::Disk;

use super::damage::{Damage, Defect};
use super::location::Location;
use super::record::{FrameHeader, Record};
use super::segment::Segment;
use super::{RevisionLog, body_of};

/// The largest gap between two records that share a read, in bytes: reading the gap takes about as
/// long as another system call.
const MAX_GAP_BYTES: u64 = 4 << 10;

/// The size of one disk read.
const READ_BYTES: u64 = 64 << 10;

/// As much as a step reads. Reading ahead is a guess, since the caller may stop at any record.
const READ_AHEAD_BYTES: u64 = 1 << 20;

/// A read of more records bypasses the cache, so that a large list does not evict hot records.
const MAX_CACHED_RECORDS: usize = 16;

impl RevisionLog {
    /// The records at these locations, in their order.
    ///
    /// # Errors
    /// If one cannot be read from the disk.
    ///
    /// # Panics
    /// As [`get`](Self::get).
    pub(crate) fn get_all(
        &self,
        locations: &[Location],
        disk: &dyn Disk,
    ) -> Result<Vec<Record>, Damage> {
        let mut records: Vec<Option<Record>> =
            locations.iter().map(|location| self.in_memory(*location)).collect();
        let missing = (0..locations.len()).filter(|at| records[*at].is_none());
        let mut missing: Vec<(Location, usize)> = missing.map(|at| (locations[at], at)).collect();
        missing.sort_unstable();
        let (mut rest, is_cached) = (&missing[..], locations.len() <= MAX_CACHED_RECORDS);
        // The other reads are tried all the same, so that they are all ready for the next attempt.
        let mut not_ready = None;
        while !rest.is_empty() {
            let (together, others) = rest.split_at(close_together(rest));
            rest = others;
            let is_single = is_cached && together.len() == 1;
            let piece = match (!is_single).then(|| self.read_together(together, disk)) {
                Some(Err(what)) if what.is_not_ready() => {
                    let (first, _) = together[0];
                    let segment = self.segment(first.slot());
                    not_ready = Some(self.damage(segment, first.offset(), what, disk));
                    continue;
                }
                // After any other failure each record is read by itself, which finds the damage.
                piece => piece.and_then(Result::ok),
            };
            for (location, at) in together {
                let found = piece.as_ref().and_then(|piece| self.find(piece, *location, is_cached));
                match found.map_or_else(|| self.read(*location, disk), Ok) {
                    Err(damage) if damage.is_not_ready() => not_ready = Some(damage),
                    record => records[*at] = Some(record?),
                }
            }
        }
        not_ready.map_or(Ok(()), Err)?;
        Ok(records.into_iter().map(|record| record.expect("each was read")).collect())
    }

    /// If a read was not ready, tries the records that its caller would get next. It would
    /// otherwise need an attempt for each of them, and repeat its work so far in each.
    pub(crate) fn read_ahead(
        &self,
        damage: &Damage,
        next: impl Iterator<Item = Location>,
        disk: &dyn Disk,
    ) {
        if !damage.is_not_ready() {
            return;
        }
        let mut bytes = 0;
        for location in next {
            let _ = self.get(location, disk);
            bytes += location.size_bound();
            if bytes >= READ_AHEAD_BYTES {
                return;
            }
        }
    }

    /// Reads from the first of these records to the last one.
    fn read_together(
        &self,
        records: &[(Location, usize)],
        disk: &dyn Disk,
    ) -> Result<ReadBuffer, Defect> {
        let (first, _) = &records[0];
        let (last, _) = &records[records.len() - 1];
        let dir = &self.storage.as_ref().expect("a log with written records has a directory").dir;
        let file = self.segment(first.slot()).data_file(dir);
        let len = end(*last) - u64::from(first.offset());
        let bytes = disk.read(file, first.offset().into(), len as usize)?;
        let wanted: u64 = records.iter().map(|(location, _)| location.size_bound()).sum();
        Ok(ReadBuffer { begin: first.offset(), bytes, is_sparse: 2 * wanted < len })
    }

    /// Decodes the record at a location from `piece`, if it is intact.
    fn find(&self, piece: &ReadBuffer, location: Location, is_cached: bool) -> Option<Record> {
        let (segment, offset) = (self.segment(location.slot()), location.offset());
        let body = piece.body(segment, offset).ok()?;
        let body = if piece.is_sparse { Bytes::copy_from_slice(&body) } else { body };
        if is_cached {
            self.decode_and_cache(segment, offset, &body).ok()
        } else {
            Record::decode_body(&body)
        }
    }
}

/// A part of a segment's data.
struct ReadBuffer {
    /// The offset of `bytes` in the data file.
    begin: u32,
    bytes: Bytes,
    /// Whether the buffer is mostly gaps. Records are then copied, so that they do not keep it
    /// alive.
    is_sparse: bool,
}

impl ReadBuffer {
    fn body(&self, segment: &Segment, offset: u32) -> Result<Bytes, Defect> {
        let within = (offset - self.begin) as usize;
        let frame = self.bytes.slice(within.min(self.bytes.len())..);
        let header = FrameHeader::decode(&frame, segment.info.seed(), offset);
        body_of(header.ok_or(Defect::Header)?, &frame)
    }
}

/// How many of the first records share one read. `records` are sorted by location.
fn close_together(records: &[(Location, usize)]) -> usize {
    let (first, _) = records[0];
    let follows = |pair: &&[(Location, usize)]| {
        let [(before, _), (next, _)] = pair else { unreachable!("they come in pairs") };
        next.slot() == first.slot()
            && u64::from(next.offset()) <= end(*before) + MAX_GAP_BYTES
            && end(*next) - u64::from(first.offset()) <= READ_BYTES
    };
    1 + records.windows(2).take_while(follows).count()
}

/// An upper bound of a record's end offset.
fn end(location: Location) -> u64 {
    u64::from(location.offset()) + location.size_bound()
}

//! Reads a segment frame by frame, and gathers evidence where the frames end.
//!
//! Owns the evidence of tears: which sectors were not written. The [recovery
//! table](crate::torn_tail_or_damage) decides what that means. Never changes anything.

use std::ops::Range;

use bytes::Bytes;

use crate::disk::{DiskError, DiskPath, ReadDisk, SECTOR_BYTES};
use crate::error::Corruption;
use crate::record::seal::{self, LocatedSeal, LogPosition};
use crate::record::{self, LENGTH_BYTES, Record, RecordType};
use crate::segment::SegmentName;
use crate::torn_tail_or_damage::Tear;

/// The default size of a read. Each entry that was read keeps its chunk in memory.
const CHUNK_BYTES: u64 = 256 << 10;

/// A segment's file.
pub(crate) struct Reader<'a> {
    disk: &'a dyn ReadDisk,
    file: &'a DiskPath,
    /// The segment's sequence number.
    sequence: u64,
    /// The file's length.
    len: u64,
    /// The offset from which the file is all zeros.
    data_end: u64,
    /// The size of a read.
    pub(crate) chunk_bytes: u64,
    /// Whether a bad sector reads as damaged bytes. Otherwise it is an error.
    pub(crate) passes_bad_sectors: bool,
    /// The bytes that were read last, and their offset.
    chunk: Bytes,
    chunk_at: u64,
}

/// The content at one offset of a segment.
pub(crate) enum Frame {
    /// A record whose checksum is right.
    Record {
        kind: RecordType,
        record: Record,
        /// The range of the whole frame in the reader's [chunk](Reader::chunk).
        frame: Range<usize>,
    },
    /// No frame begins here: the length is zero, or the file ends.
    End,
    /// The bytes are not a valid frame.
    Bad(Corruption),
}

impl<'a> Reader<'a> {
    pub(crate) fn open(
        disk: &'a dyn ReadDisk,
        file: &'a DiskPath,
        name: SegmentName,
    ) -> Result<Reader<'a>, DiskError> {
        Ok(Reader {
            disk,
            file,
            sequence: name.sequence,
            len: disk.len(file)?,
            data_end: disk.data_end(file)?,
            chunk_bytes: CHUNK_BYTES,
            passes_bad_sectors: true,
            chunk: Bytes::new(),
            chunk_at: 0,
        })
    }

    /// Up to `len` bytes at `at`, fewer only where the file ends.
    pub(crate) fn bytes(&mut self, at: u64, len: u64) -> Result<&[u8], DiskError> {
        let range = self.load(at, len)?;
        Ok(&self.chunk[range])
    }

    /// Reads these bytes unless the chunk has them, and returns their range in the chunk.
    fn load(&mut self, at: u64, len: u64) -> Result<Range<usize>, DiskError> {
        let len = len.min(self.len.saturating_sub(at));
        let held = self.chunk_at + self.chunk.len() as u64;
        if at < self.chunk_at || at + len > held {
            let ahead = self.data_end.saturating_sub(at).min(self.chunk_bytes);
            self.chunk = self.read(at, len.max(ahead))?;
            self.chunk_at = at;
        }
        let start = (at - self.chunk_at) as usize;
        let end = self.chunk.len().min(start + len as usize);
        Ok(start..end)
    }

    /// The part of the file that was read last.
    pub(crate) fn chunk(&self) -> &Bytes {
        &self.chunk
    }

    /// The file's length.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Reads the frame at `at`, where the checksum chain has the value `chain`. If that is unknown,
    /// as at the start of a log, the frame's checksum is trusted.
    pub(crate) fn frame(&mut self, at: u64, chain: Option<u32>) -> Result<Frame, DiskError> {
        let field = self.bytes(at, LENGTH_BYTES as u64)?;
        let Some(field) = field.first_chunk().map(|field| u64::from_le_bytes(*field)) else {
            return Ok(match field.iter().all(|byte| *byte == 0) {
                true => Frame::End,
                false => Frame::Bad(Corruption::Truncated { len: 0 }),
            });
        };
        if field == 0 {
            return Ok(Frame::End);
        }
        let Some(len) = record::record_len(field) else {
            return Ok(Frame::Bad(Corruption::Length { field }));
        };
        let frame_len = record::frame_len(len);
        if self.len - at < frame_len as u64 {
            return Ok(Frame::Bad(Corruption::Truncated { len: len as u64 }));
        }
        let range = self.load(at, frame_len as u64)?;
        // The log cuts a segment when it moves on, perhaps after a scrub has asked for its length.
        if range.len() < frame_len {
            return Ok(Frame::Bad(Corruption::Truncated { len: len as u64 }));
        }
        let (bytes, padding) = self.chunk[range.clone()][LENGTH_BYTES..].split_at(len);
        let Some(record) = record::parse(bytes).filter(|record| record.len == len) else {
            return Ok(Frame::Bad(Corruption::Record));
        };
        let computed = chain.map_or(record.crc, |chain| record.checksum(chain, bytes));
        if computed != record.crc {
            return Ok(Frame::Bad(Corruption::Checksum { stored: record.crc, computed }));
        }
        if padding.iter().any(|byte| *byte != 0) {
            return Ok(Frame::Bad(Corruption::Padding));
        }
        Ok(match RecordType::from_number(record.kind) {
            None => Frame::Bad(Corruption::UnknownType(record.kind)),
            Some(kind) => Frame::Record { kind, record, frame: range },
        })
    }

    /// Whether an interrupted write that began at `start` explains why there is no valid frame at
    /// `at`, where the chain has the value `chain`. From `limit` on, if there is one, everything is
    /// intact. `is_cut`: the file ends within that frame, and an interrupted write may leave that.
    pub(crate) fn tear(
        &self,
        start: u64,
        at: u64,
        chain: Option<u32>,
        limit: Option<u64>,
        is_cut: bool,
    ) -> Result<Tear, DiskError> {
        let data = self.data()?;
        let position = at as usize;
        let field = length_field(&data, position);
        if let Some(record) = self.intact_record(&data, position, chain) {
            // A lost sector can erase the length field of an intact record only if the sector ends
            // between the two.
            let lost = field == 0 && (at + LENGTH_BYTES as u64).is_multiple_of(SECTOR_BYTES);
            if record::record_len(field) != Some(record) && !lost {
                return Ok(Tear::RuledOut);
            }
        }
        // A lone set bit is not a frame, but a flip in unwritten space. (It could also be a length
        // field at the end of a sector; then the rest of that write was lost.)
        if limit.is_none() && is_one_bit(data.get(start as usize..).unwrap_or_default()) {
            return Ok(Tear::Explains);
        }
        // A wrong length may reach into unwritten space, or beyond the file.
        if has_damaged_head(&data, start, position) {
            return Ok(Tear::RuledOut);
        }
        let frame_len = record::record_len(field).map_or(LENGTH_BYTES, record::frame_len);
        let end = at.saturating_add(frame_len as u64).min(limit.unwrap_or(u64::MAX).max(at));
        Ok(match is_cut || has_lost_sector(&data, start, at..end) {
            true => Tear::Explains,
            false => Tear::RuledOut,
        })
    }

    /// The first valid seal at or after `from`.
    pub(crate) fn find_seal(&self, from: u64) -> Result<Option<LocatedSeal>, DiskError> {
        Ok(seal::find(&self.data()?, self.sequence, from))
    }

    /// The length of the frame at `at`, if its length field is plausible.
    pub(crate) fn frame_len(&mut self, at: u64) -> Result<Option<usize>, DiskError> {
        let field = self.bytes(at, LENGTH_BYTES as u64)?;
        let field = field.first_chunk().map(|field| u64::from_le_bytes(*field));
        let len = field.and_then(record::record_len).map(record::frame_len);
        Ok(len.filter(|len| at + *len as u64 <= self.len))
    }

    /// The offset after the last non-zero byte, but at least `at`.
    pub(crate) fn end_of_data(&self, at: u64) -> Result<u64, DiskError> {
        let data = self.data()?;
        let zeros = data.iter().rev().take_while(|byte| **byte == 0).count();
        Ok(((data.len() - zeros) as u64).max(at))
    }

    fn data(&self) -> Result<Bytes, DiskError> {
        self.read(0, self.data_end)
    }

    fn read(&self, at: u64, len: u64) -> Result<Bytes, DiskError> {
        match self.passes_bad_sectors {
            true => quorate_vfs::read_past_bad_sectors(self.disk, self.file, at, len as usize),
            false => self.disk.read(self.file, at, len as usize),
        }
    }

    /// The size of the record after the length field at `at`, if its checksum is right. Ignores the
    /// field's value.
    fn intact_record(&self, data: &[u8], at: usize, chain: Option<u32>) -> Option<usize> {
        let bytes = data.get(at + LENGTH_BYTES..)?;
        let record = record::parse(bytes)?;
        let kind = RecordType::from_number(record.kind)?;
        // A checksum record's CRC does not cover its data, so half a seal would pass it.
        let position = LogPosition { sequence: self.sequence, offset: at as u64 };
        let whole = kind != RecordType::Checksum || seal::read(&record, bytes, position).is_some();
        (whole && record.checksum(chain?, bytes) == record.crc).then_some(record.len)
    }

    /// Whether only zeros follow.
    pub(crate) fn zero_from(&self, at: u64) -> Result<bool, DiskError> {
        let mut at = at;
        while at < self.data_end {
            let len = (self.data_end - at).min(CHUNK_BYTES);
            let chunk = self.read(at, len)?;
            // Where the file system reports no holes, this reads the whole preallocated space.
            // Without an early exit, the compiler compares many bytes at once.
            if chunk.iter().fold(0, |bits, byte| bits | byte) != 0 {
                return Ok(false);
            }
            at += len;
        }
        Ok(true)
    }
}

/// The length field at `at`, padded with zeros past the end of `data`.
fn length_field(data: &[u8], at: usize) -> u64 {
    let mut field = [0; LENGTH_BYTES];
    let held = data.get(at..).unwrap_or_default();
    let held = &held[..held.len().min(LENGTH_BYTES)];
    field[..held.len()].copy_from_slice(held);
    u64::from_le_bytes(field)
}

/// Whether the frame at `at` begins as no writer begins one, though those bytes were written. A
/// frame has its length twice: in the length field, and in the head of its record.
fn has_damaged_head(data: &[u8], start: u64, at: usize) -> bool {
    let end = at + LENGTH_BYTES + record::MAX_HEAD_BYTES;
    // A write that fails can stop at any byte.
    let has_later_bytes = data.iter().skip(end).any(|byte| *byte != 0);
    if !has_later_bytes || has_lost_sector(data, start, at as u64..end as u64) {
        return false;
    }
    let Some(len) = record::record_len(length_field(data, at)) else { return true };
    let head = &data[at + LENGTH_BYTES..][..len.min(record::MAX_HEAD_BYTES)];
    record::parse_head(head).is_none_or(|record| record.len != len)
}

/// Whether exactly one bit is set.
fn is_one_bit(data: &[u8]) -> bool {
    let mut set = data.iter().filter(|byte| **byte != 0);
    set.next().is_some_and(|byte| byte.is_power_of_two()) && set.next().is_none()
}

/// Whether a sector that `bytes` touch is zero from `start` on, where the write began: it was not
/// written, or the data is zero there.
fn has_lost_sector(data: &[u8], start: u64, bytes: Range<u64>) -> bool {
    let held = |offset: u64| data.len().min(offset as usize);
    let mut sectors = bytes.start / SECTOR_BYTES..bytes.end.div_ceil(SECTOR_BYTES);
    !bytes.is_empty()
        && sectors.any(|sector| {
            let written = held(start.max(sector * SECTOR_BYTES))..held((sector + 1) * SECTOR_BYTES);
            data[written].iter().all(|byte| *byte == 0)
        })
}

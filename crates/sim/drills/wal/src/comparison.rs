//! Compares a segment's file with what was written to it.
//!
//! The log's readers have to find damage by checksums. The drill has the original.

use std::ops::Range;

use crc32c::crc32c_append;
use prost::Message as _;
use quorate_proto::walpb::Record;
use quorate_vfs::{MemDisk, ReadDisk};
use quorate_wal::inspect::ItemKind;

use super::files::{Files, FrameBoundary};
use super::format::{self, SECTOR, Segment, TYPE_AT, WORD, is_zero};

pub(super) struct Compared<'a> {
    pub(super) segment: &'a Segment,
    /// The file's length, or `None` if it is missing.
    pub(super) len: Option<usize>,
    /// The frames that differ, in order.
    pub(super) changed: Vec<usize>,
    /// The batches of those frames, each with its seal if it has one.
    pub(super) changed_batches: Vec<Range<usize>>,
    /// How many bits are set after the frames.
    pub(super) stray_bits: u32,
    /// The file's content, with zeros for what it has lost.
    held: Vec<u8>,
}

pub(super) fn compare<'a>(files: &'a Files, disk: &MemDisk) -> Vec<Compared<'a>> {
    files.segments.iter().map(|segment| Compared::of(segment, disk)).collect()
}

impl<'a> Compared<'a> {
    fn of(segment: &'a Segment, disk: &MemDisk) -> Compared<'a> {
        let Segment { file, bytes, frames, .. } = segment;
        let data = disk.data_end(file).and_then(|end| disk.read(file, 0, end as usize));
        let data = data.unwrap_or_default();
        let mut held = vec![0; data.len().max(bytes.len()).next_multiple_of(SECTOR)];
        held[..data.len()].copy_from_slice(&data);
        let stray = held[bytes.len()..].chunks(SECTOR).filter(|it| !is_zero(it)).take(2);
        let mut compared = Compared {
            segment,
            len: disk.len(file).ok().map(|len| len as usize),
            changed: Vec::new(),
            changed_batches: Vec::new(),
            stray_bits: stray.flatten().map(|byte| byte.count_ones()).sum(),
            held,
        };
        if !compared.is_unchanged(0..bytes.len()) {
            compared.changed = (0..frames.len()).filter(|it| !compared.is_intact(*it)).collect();
        }
        for &frame in &compared.changed {
            if !compared.is_in_changed_batch(frame) {
                let end = segment.seal_of(frame).map_or(frames.len(), |seal| seal + 1);
                compared.changed_batches.push(segment.batch_of(frame)..end);
            }
        }
        compared
    }

    pub(super) fn boundary(&self, frame: usize) -> FrameBoundary {
        FrameBoundary { sequence: self.segment.sequence, frame }
    }

    pub(super) fn bytes_of(&self, frames: &Range<usize>) -> Range<usize> {
        self.segment.offset(frames.start)..self.segment.offset(frames.end)
    }

    pub(super) fn is_whole(&self) -> bool {
        self.changed.is_empty() && self.stray_bits == 0
    }

    fn is_unchanged(&self, bytes: Range<usize>) -> bool {
        Some(bytes.end) <= self.len && self.held[bytes.clone()] == self.segment.bytes[bytes]
    }

    pub(super) fn is_intact(&self, frame: usize) -> bool {
        self.segment.frames.get(frame).is_some_and(|frame| self.is_unchanged(frame.at..frame.end))
    }

    /// A seal's padding does not matter, since it says nothing.
    pub(super) fn is_intact_seal(&self, frame: usize) -> bool {
        let frame = &self.segment.frames[frame];
        frame.is_seal()
            && Some(frame.end) <= self.len
            && self.is_unchanged(frame.at..frame.padding_at)
    }

    pub(super) fn is_in_changed_batch(&self, frame: usize) -> bool {
        self.changed_batches.iter().any(|batch| batch.contains(&frame))
    }

    /// Whether a frame's whole batch is intact, and has a seal that says so.
    pub(super) fn is_vouched_for(&self, frame: usize) -> bool {
        !self.is_in_changed_batch(frame) && self.segment.seal_of(frame).is_some()
    }

    /// The bytes of some frames that differ: as they are, and as they were written.
    fn differences(&self, frames: &Range<usize>) -> impl Iterator<Item = (&u8, &u8)> {
        let [held, written] =
            [&self.held, &self.segment.bytes].map(|it| it[self.bytes_of(frames)].chunks(64));
        let chunks = held.zip(written).filter(|(held, written)| held != written);
        chunks.flat_map(|(held, written)| held.iter().zip(written)).filter(|it| it.0 != it.1)
    }

    /// How many bits of some frames differ. `None` if that is more than a few bytes.
    pub(super) fn flipped_bits(&self, frames: &Range<usize>) -> Option<u32> {
        let mut bytes = self.differences(frames).map(|(held, written)| held ^ written);
        let bits = bytes.by_ref().take(WORD).map(u8::count_ones).sum();
        (Some(self.bytes_of(frames).end) <= self.len && bytes.next().is_none()).then_some(bits)
    }

    pub(super) fn is_seal_with_one_flip(&self, frame: usize) -> bool {
        self.segment.frames[frame].is_seal() && self.flipped_bits(&(frame..frame + 1)) == Some(1)
    }

    /// Whether a record has just become one of another type. Only its seal covers the type.
    pub(super) fn has_only_other_type(&self, frame: usize) -> bool {
        let format::Frame { at, end, .. } = self.segment.frames[frame];
        (format::METADATA..=format::SNAPSHOT).contains(&self.held[at + TYPE_AT])
            && self.is_unchanged(at..at + TYPE_AT)
            && self.is_unchanged(at + TYPE_AT + 1..end)
    }

    /// Whether the search for one flipped bit may, very rarely, go wrong. CRC-32C keeps the parity,
    /// so that takes an odd number of them.
    pub(super) fn may_pass_for_one_flip(&self) -> bool {
        let records = self.changed_batches.iter().map(|batch| batch.start..batch.end - 1);
        records
            .map(|it| self.flipped_bits(&it))
            .any(|it| it.is_none_or(|bits| bits > 1 && bits % 2 == 1))
    }

    /// Whether the file looks as if its writer had stopped between two frames. That writer may be
    /// etcd, which puts the next record where a seal would be.
    pub(super) fn is_cut_cleanly(&self) -> bool {
        let first = self.changed.first().filter(|frame| **frame >= format::HEADER_FRAMES);
        first.is_some_and(|&frame| {
            if self.segment.frames[frame].is_seal() {
                self.missing_records(frame).is_some()
            } else {
                is_zero(&self.held[self.segment.offset(frame)..])
            }
        })
    }

    /// Whether the file has all its records, and from some frame on no seals, as if etcd had gone on.
    pub(super) fn lacks_only_seals(&self) -> bool {
        self.changed.first().is_some_and(|&frame| self.missing_records(frame) == Some(0))
    }

    /// How many of its last records the file lacks. `None` unless, from this frame on, it has only
    /// the records before those, without their seals.
    fn missing_records(&self, frame: usize) -> Option<usize> {
        let records = self.segment.frames[frame..].iter().filter(|it| !it.is_seal());
        let mut records = records.map(|it| &self.segment.bytes[it.at..it.end]).peekable();
        let mut rest = &self.held[self.segment.offset(frame)..];
        while let Some(record) = records.next_if(|it| rest.starts_with(it)) {
            rest = &rest[record.len()..];
        }
        is_zero(rest).then(|| records.count())
    }

    /// Whether a seal's batch has more sectors of zeros than it was written with.
    pub(super) fn has_lost_sectors(&self, seal: usize) -> bool {
        let zero_sectors = |bytes| format::zero_sectors(bytes, self.segment.batch_before(seal));
        zero_sectors(&self.held) > zero_sectors(&self.segment.bytes)
    }

    /// Whether a changed frame can be mistaken for an unfinished write: a part of it is missing or
    /// zero, or nothing tells where it ends.
    pub(super) fn may_look_torn(&self, frame: usize) -> bool {
        let format::Frame { at, padding_at, end, .. } = self.segment.frames[frame];
        let is_lost = |sector| is_zero(&self.held[at.max(sector * SECTOR)..(sector + 1) * SECTOR]);
        let has_record = frame > 0 && self.is_unchanged(at + WORD..padding_at);
        // A record's first two words tell its length too, if the write has visibly gone past them.
        let head = at + WORD..at + 3 * WORD;
        let has_head =
            head.end <= end && !is_zero(&self.held[head.end..]) && self.is_unchanged(head);
        self.len < Some(end)
            || (at / SECTOR..end.div_ceil(SECTOR)).any(is_lost)
            || is_zero(&self.held[at + WORD..])
            || !has_record && !has_head && !self.has_its_length(frame)
    }

    pub(super) fn has_its_length(&self, frame: usize) -> bool {
        let at = self.segment.offset(frame);
        self.is_unchanged(at..at + WORD)
    }

    /// Whether changes to the chain's first value and to the metadata cancel in its checksum.
    pub(super) fn has_other_valid_metadata(&self) -> bool {
        let frames = &self.segment.frames;
        let held = |it: &format::Frame| Record::decode(&self.held[it.at + WORD..it.padding_at]);
        let (Ok(chain), Ok(metadata)) = (held(&frames[0]), held(&frames[1])) else { return false };
        metadata.data.is_some_and(|data| {
            crc32c_append(chain.crc, &data) == metadata.crc
                && ItemKind::Metadata(data) != frames[1].item
        })
    }

    /// Whether a frame may pass for another. etcd's checksum leaves out a record's type, and does
    /// not confirm the value that a chain begins with. Only a seal covers those.
    pub(super) fn may_deceive(&self) -> bool {
        self.changed_batches.iter().any(|batch| {
            let Some(&frame) = self.changed.iter().find(|it| batch.contains(it)) else {
                return false;
            };
            let at = self.segment.offset(frame) + TYPE_AT;
            let is_type = (format::METADATA..=format::SNAPSHOT).contains(&self.held[at]);
            let seal = batch.end - 1;
            is_type
                && (frame < format::HEADER_FRAMES || self.held[at] != self.segment.bytes[at])
                && !self.segment.frames[frame].is_seal()
                && (!self.is_intact_seal(seal) || self.has_lost_sectors(seal))
        })
    }
}

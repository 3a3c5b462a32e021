//! Compares a segment's file with what was written to it.
//!
//! The log's readers have to find damage by checksums. The drill has the original, so it verifies no
//! checksum and parses no record.

use std::ops::Range;
use std::rc::Rc;

use quorate_vfs::{MemDisk, ReadDisk};
use quorate_wal::Corruption;

use super::format::{self, HEADER_FRAMES, SECTOR, Segment, TYPE_AT, WORD, is_zero, length_field};

/// A record has at least a type and a checksum, each with its key.
const MIN_RECORD_BYTES: usize = 4;

#[derive(Clone)]
pub(super) struct Compared {
    pub(super) segment: Rc<Segment>,
    /// The file's length.
    pub(super) len: usize,
    /// The offset after the last byte that is not zero.
    pub(super) data_end: usize,
    /// The file's content, with zeros up to at least one word after the frames.
    held: Vec<u8>,
}

impl Compared {
    /// `None` if the file is missing.
    pub(super) fn of(segment: &Rc<Segment>, disk: &MemDisk) -> Option<Compared> {
        let file = &segment.file;
        let len = disk.len(file).ok()? as usize;
        let mut held = Vec::from(disk.read(file, 0, disk.data_end(file).ok()? as usize).ok()?);
        let data_end = held.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        held.resize(held.len().max(segment.bytes.len() + WORD).next_multiple_of(SECTOR), 0);
        Some(Compared { segment: segment.clone(), len, data_end, held })
    }

    pub(super) fn is_unchanged(&self, bytes: Range<usize>) -> bool {
        bytes.end <= self.len && self.held[bytes.clone()] == self.segment.bytes[bytes]
    }

    pub(super) fn is_intact(&self, frame: usize) -> bool {
        self.segment.frames.get(frame).is_some_and(|frame| self.is_unchanged(frame.at..frame.end))
    }

    pub(super) fn changed_bits(&self, bytes: Range<usize>) -> u32 {
        bytes.map(|at| (self.held[at] ^ self.segment.bytes[at]).count_ones()).sum()
    }

    /// The offset of the changed bit, if there is just one.
    pub(super) fn single_flip(&self, bytes: Range<usize>) -> Option<usize> {
        if bytes.end > self.len || self.is_unchanged(bytes.clone()) {
            return None;
        }
        let at = bytes.clone().find(|at| self.held[*at] != self.segment.bytes[*at])?;
        (self.changed_bits(at..at + 1) == 1 && self.is_unchanged(at + 1..bytes.end)).then_some(at)
    }

    pub(super) fn flip_in_seal(&self, frame: usize) -> Option<usize> {
        let seal = self.segment.frames.get(frame).filter(|frame| frame.seal().is_some())?;
        self.single_flip(seal.at..seal.end)
    }

    pub(super) fn correct(&mut self, at: usize) {
        self.held[at] = self.segment.bytes[at];
    }

    /// The first frame from `from` on that cannot be read, or else the unwritten rest.
    pub(super) fn next_stop(&self, from: usize) -> usize {
        let is_read = |frame: &usize| self.is_intact(*frame) || self.flip_in_seal(*frame).is_some();
        from + (from..).take_while(is_read).count()
    }

    /// The first seal from a frame on that can be trusted without its batch.
    pub(super) fn next_seal(&self, from: usize) -> Option<usize> {
        (from..self.segment.frames.len()).find(|frame| {
            let it = &self.segment.frames[*frame];
            it.seal().is_some() && it.end <= self.len && self.is_unchanged(it.at..it.padding_at)
        })
    }

    /// Where reading goes on after `stop`: with the seal's batch if all of that lies ahead and is
    /// intact, or else after the seal.
    pub(super) fn resumption(&self, stop: usize, seal: usize) -> usize {
        let batch = self.segment.batch_of(seal);
        let is_usable = batch >= stop && self.is_unchanged(self.segment.batch_before(seal));
        if is_usable { batch } else { seal + 1 }
    }

    pub(super) fn is_zero_from(&self, frame: usize) -> bool {
        self.data_end <= self.segment.offset(frame)
    }

    /// Whether the file looks like a whole segment that ends before this frame.
    pub(super) fn ends_at(&self, frame: usize) -> bool {
        frame >= HEADER_FRAMES && self.is_zero_from(frame)
    }

    /// Whether all changes from a frame on have left zeros.
    pub(super) fn is_only_erased_from(&self, frame: usize) -> bool {
        let is_erased = |at| self.held[at] == 0 || self.segment.bytes.get(at) == self.held.get(at);
        (self.segment.offset(frame)..self.data_end).all(is_erased)
    }

    pub(super) fn has_lost_sectors(&self, seal: usize) -> bool {
        let zero_sectors = |bytes| format::zero_sectors(bytes, self.segment.batch_before(seal));
        zero_sectors(&self.held) > zero_sectors(&self.segment.bytes)
    }

    /// Whether only a later frame may reveal this one's change. etcd's checksum leaves out a
    /// record's type, and nothing confirms the value that an unknown chain begins with.
    pub(super) fn may_pass(&self, frame: usize, knows_chain: bool) -> bool {
        let Some(written) = self.segment.frames.get(frame) else { return false };
        let at = written.at + TYPE_AT;
        let has_its_type = self.held[at] == self.segment.bytes[at];
        if has_its_type {
            return frame == 0 && !knows_chain && !self.is_unchanged(at..written.end)
                || self.is_copy_of_first(frame);
        }
        let types = [format::METADATA, format::ENTRY, format::STATE, format::SNAPSHOT];
        types.contains(&self.held[at])
    }

    /// Whether the second frame is now the first one with another type. That has no data, so its
    /// checksum is right there too.
    fn is_copy_of_first(&self, frame: usize) -> bool {
        let first = &self.segment.bytes[..self.segment.frames[0].end];
        let mut pairs = first.iter().zip(&self.held[first.len()..]).enumerate();
        frame == 1 && pairs.all(|(at, (written, held))| at == TYPE_AT || written == held)
    }

    /// What is wrong with a frame, as [`coarse`] puts it.
    pub(super) fn finding(&self, frame: usize) -> Corruption {
        let at = self.segment.offset(frame);
        match (self.field(at), self.claimed_record_bytes(at)) {
            (0, _) if frame < HEADER_FRAMES => Corruption::NoHeader,
            (1.., _) if at + WORD > self.len => Corruption::Truncated { len: 0 },
            (field, None) => Corruption::Length { field },
            (_, Some(len)) if self.claimed_end(at) > self.len => {
                Corruption::Truncated { len: len as u64 }
            }
            _ => Corruption::Record,
        }
    }

    /// Whether an interrupted write could have left the frame like this, or a single bit has
    /// flipped in unwritten space. `seal` is its batch's, if that is left.
    pub(super) fn looks_torn(&self, frame: usize, seal: Option<usize>) -> bool {
        let at = self.segment.offset(frame);
        let is_lost = |sector: usize| {
            self.held.get(at.max(sector * SECTOR)..(sector + 1) * SECTOR).is_none_or(is_zero)
        };
        let only_length_changed = self.segment.frames.get(frame).is_some_and(|written| {
            self.is_unchanged(at + WORD..written.padding_at) && !self.is_unchanged(at..at + WORD)
        });
        if frame > 0 && only_length_changed && !is_lost(at / SECTOR) {
            return false;
        }
        let end = self.claimed_end(at).min(seal.map_or(usize::MAX, |it| self.segment.offset(it)));
        end > self.len
            || at < end && (at / SECTOR..end.div_ceil(SECTOR)).any(is_lost)
            || self.held[at..].iter().map(|byte| byte.count_ones()).sum::<u32>() == 1
    }

    fn field(&self, at: usize) -> u64 {
        u64::from_le_bytes(*self.held[at..].first_chunk().expect("a word follows the frames"))
    }

    fn claimed_record_bytes(&self, at: usize) -> Option<usize> {
        let len = (self.field(at) & (u64::MAX >> 8)) as usize;
        (len >= MIN_RECORD_BYTES && length_field(len) == self.field(at)).then_some(len)
    }

    fn claimed_end(&self, at: usize) -> usize {
        at + WORD + self.claimed_record_bytes(at).unwrap_or(0).next_multiple_of(WORD)
    }
}

/// Takes all findings within a frame for the same, since they depend on the order of a reader's
/// checks.
pub(super) fn coarse(found: Corruption) -> Corruption {
    match found {
        Corruption::Checksum { stored, computed } if stored != computed => Corruption::Record,
        Corruption::Header { expected, found } if expected != found => Corruption::Record,
        Corruption::Padding | Corruption::UnknownType(_) | Corruption::Seal { .. } => {
            Corruption::Record
        }
        other => other,
    }
}

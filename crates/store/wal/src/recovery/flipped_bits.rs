//! Corrects single flipped bits where no peer can replace the damaged part: in the log of a
//! single-member cluster, and in the first header of any log, which has the metadata.
//!
//! Owns the search for such bits. A member with peers gets the lost entries from them, which is
//! certain. A single member has only the corrected bytes, which are wrong with the small
//! probability that the module [`bit_flip`] states.
//!
//! # Limits
//! If the witness and all headers are damaged, two flipped bits that cancel in a checksum can
//! change the ids in the metadata. The server takes its ids from there, so nothing tells it that
//! they are wrong.

use std::ops::Range;

use bytes::Bytes;

use crate::bit_flip;
use crate::disk::{DiskPath, DiskView, ReadDisk};
use crate::error::{Damage, WalError};
use crate::record::seal::{self, Batch, LogPosition};
use crate::recovery::{Contents, FlippedBit, read_as_it_is, segment_names};
use crate::segment::SegmentName;
use crate::writer::Wal;

/// An upper bound for a header that we write, with its seal.
const MAX_HEADER_BYTES: u64 = 8 << 10;

impl Wal {
    /// Reads a log as [`read`](Wal::read) does, and corrects a damaged batch if it differs from
    /// what its seal says in a single bit: [`Contents::flipped`] has each. Only for a single-member
    /// cluster.
    ///
    /// # Errors
    /// Those of [`read`](Wal::read).
    pub fn read_alone(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Contents, WalError> {
        let mut flipped = Vec::new();
        loop {
            let seen = Corrected { disk, flipped: &flipped };
            let mut contents = Wal::read(&seen, dir)?;
            let found = contents.damage.iter().find_map(|damage| flipped_in(damage, &seen));
            let Some(bit) = found else {
                contents.flipped.append(&mut flipped);
                return Ok(contents);
            };
            flipped.push(bit);
        }
    }
}

/// Reads a log whose first header is damaged in a single bit. `None` if it is damaged in more.
pub(super) fn read_past_header(disk: &dyn ReadDisk, dir: &DiskPath) -> Option<Contents> {
    let first = segment_names(disk, dir).ok()?.first()?.path(dir);
    let bit = flipped_in_batch(&first, 0..MAX_HEADER_BYTES, disk)?;
    let seen = Corrected { disk, flipped: std::slice::from_ref(&bit) };
    let mut contents = read_as_it_is(&seen, dir).ok()?;
    contents.flipped.insert(0, bit);
    Some(contents)
}

fn flipped_in(damage: &Damage, disk: &dyn ReadDisk) -> Option<FlippedBit> {
    flipped_in_batch(&damage.segment, damage.start..damage.end, disk)
}

/// Finds the single bit in which a batch differs from its seal's checksum. `range` begins with the
/// batch and includes the seal.
fn flipped_in_batch(
    segment: &DiskPath,
    range: Range<u64>,
    disk: &dyn ReadDisk,
) -> Option<FlippedBit> {
    let segment = segment.clone();
    let sequence = SegmentName::parse(segment.name())?.sequence;
    let bytes = disk.read(&segment, 0, range.end as usize).ok()?;
    let found = seal::find(&bytes, sequence, range.start)?;
    if found.start != range.start || found.is_intact {
        return None;
    }
    let batch = &bytes[found.start as usize..found.at as usize];
    let read = Batch::of(LogPosition { sequence, offset: found.start }, batch);
    let (byte, mask) = bit_flip::find(batch.len(), read.checksum ^ found.seal.checksum)?;
    Some(FlippedBit { segment, offset: found.start + byte as u64, was: batch[byte] ^ mask })
}

/// A disk with some bits corrected.
struct Corrected<'a> {
    disk: &'a dyn ReadDisk,
    flipped: &'a [FlippedBit],
}

impl DiskView for Corrected<'_> {
    fn source(&self) -> &dyn ReadDisk {
        self.disk
    }

    fn shown(&self, file: &DiskPath, offset: u64, bytes: Bytes) -> Bytes {
        let is_here = |bit: &&FlippedBit| {
            bit.segment == *file && (offset..offset + bytes.len() as u64).contains(&bit.offset)
        };
        let mut flipped = self.flipped.iter().filter(is_here).peekable();
        if flipped.peek().is_none() {
            return bytes;
        }
        let mut right = bytes.to_vec();
        flipped.for_each(|bit| right[(bit.offset - offset) as usize] = bit.was);
        Bytes::from(right)
    }
}

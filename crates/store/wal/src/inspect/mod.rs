//! Shows a log record by record, for people and tools.
//!
//! Reads every segment past all damage: unreadable bytes are shown as such, and reading continues
//! at the next seal. Never decides which records count: [`Wal::read`] does. Changes nothing.

mod entry_search;

use std::ops::ControlFlow;

use bytes::Bytes;
use prost::Message;
use quorate_proto::raftpb::{Entry, HardState};
use quorate_proto::walpb;

pub use self::entry_search::EntrySearch;
use crate::batch_reader::{HEADER, Item, Resume, Scan};
use crate::disk::{DiskError, DiskPath, ReadDisk};
use crate::error::{Corruption, WalError};
use crate::record::RecordType;
use crate::segment::{self, SegmentName};
use crate::writer::Wal;

/// A segment's file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Segment {
    /// The file.
    pub file: DiskPath,
    /// Its number in the log.
    pub sequence: u64,
    /// The index of the first entry that may be in it.
    pub first_index: u64,
    /// The file's length in bytes.
    pub bytes: u64,
}

/// An item of a segment, with its offset.
#[derive(Debug, Clone, PartialEq)]
pub struct SegmentItem {
    /// The byte offset in the file.
    pub offset: u64,
    /// The kind and contents.
    pub what: ItemKind,
}

/// The kind and contents of a [`SegmentItem`].
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum ItemKind {
    /// The value of the checksum chain, with which each segment begins.
    Chain(u32),
    /// The metadata that identifies the log's owner.
    Metadata(Bytes),
    /// An entry.
    Entry(Entry),
    /// A hard state.
    HardState(HardState),
    /// A snapshot record.
    Snapshot(walpb::Snapshot),
    /// A record whose checksum is right, but whose data is not what its type says.
    Undecodable(Corruption),
    /// The end of a batch that is intact.
    Seal(Seal),
    /// The preceding seal had a flipped bit, and was shown corrected.
    FlippedBit,
    /// The intact seal of a damaged batch.
    SealOfDamaged(Seal),
    /// Bytes that cannot be read, up to `end`.
    Unreadable {
        /// Where reading continues, in bytes; the end of the file if it does not.
        end: u64,
        /// The first corruption in these bytes.
        found: Corruption,
    },
    /// The end of the frames: only zeros follow.
    End,
}

/// The contents of a seal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seal {
    /// Bytes of the batch that it ends.
    pub batch_bytes: u32,
    /// The number of sectors that the batch itself fills with zeros, and that are thus not lost
    /// writes.
    pub zero_sectors: u32,
    /// The state of the log after the batch.
    pub statement: Statement,
}

/// The state of a log after a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Statement {
    /// The hard state.
    pub hard_state: HardState,
    /// The index of the last entry; for an empty log, the index before its start.
    pub last_index: u64,
    /// Up to which index entries are [in doubt](crate::Recovered::doubtful_up_to); 0 if none is.
    pub doubtful_up_to: u64,
    /// Whether the log begins with this batch, which replaces damaged segments.
    pub begins_log: bool,
}

/// A log's segments in order, and the files that were set aside from it.
///
/// # Errors
/// [`WalError::NoLog`] if the directory has no segment. [`WalError::Disk`] if the disk fails.
pub fn segments(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
) -> Result<(Vec<Segment>, Vec<DiskPath>), WalError> {
    if !Wal::exists(disk, dir)? {
        return Err(WalError::NoLog { dir: dir.clone() });
    }
    let (mut segments, mut aside) = (Vec::new(), Vec::new());
    for file in disk.list(dir)? {
        if let Some(SegmentName { sequence, first_index }) = SegmentName::parse(file.name()) {
            let bytes = disk.len(&file)?;
            segments.push(Segment { file, sequence, first_index, bytes });
        } else if file.name().ends_with(segment::DAMAGED_SUFFIX) {
            aside.push(file);
        }
    }
    segments.sort_unstable_by_key(|segment| segment.sequence);
    Ok((segments, aside))
}

/// Calls `show` for each item of a segment, in order. `chain` is the checksum chain's value at the
/// end of the previous segment, and reveals a segment that does not continue it. Returns the
/// chain's value at the end, if known.
///
/// # Errors
/// [`WalError::Disk`] if the disk fails.
pub fn segment(
    disk: &dyn ReadDisk,
    segment: &Segment,
    chain: Option<u32>,
    show: impl FnMut(SegmentItem),
) -> Result<Option<u32>, WalError> {
    segment_until(disk, segment, chain, show, || false)
}

/// Like [`segment`], but reads no further once `is_done` says so.
///
/// # Errors
/// [`WalError::Disk`] if the disk fails.
#[doc(hidden)]
pub fn segment_until(
    disk: &dyn ReadDisk,
    segment: &Segment,
    chain: Option<u32>,
    mut show: impl FnMut(SegmentItem),
    is_done: impl Fn() -> bool,
) -> Result<Option<u32>, WalError> {
    let name = SegmentName { sequence: segment.sequence, first_index: segment.first_index };
    let mut scan = Scan::open(disk, &segment.file, name, chain)?;
    while !is_done() {
        if let ControlFlow::Break(chain) = show_next(&mut scan, &mut show)? {
            return Ok(chain);
        }
    }
    Ok(None)
}

/// Shows the next record, seal or stretch of damage. Breaks at the segment's end, with the chain's
/// value there if that is known.
fn show_next(
    scan: &mut Scan<'_>,
    show: &mut impl FnMut(SegmentItem),
) -> Result<ControlFlow<Option<u32>>, DiskError> {
    let offset = scan.at;
    let bad = match scan.next()? {
        Item::Record { kind, data, .. } => {
            let chain = scan.chain.unwrap_or_default();
            show(SegmentItem { offset, what: decode(kind, scan.data(data), chain) });
            return Ok(ControlFlow::Continue(()));
        }
        Item::Seal(seal) => {
            show(SegmentItem { offset, what: ItemKind::Seal(public_seal(&seal)) });
            for (offset, _) in scan.flipped.drain(..) {
                show(SegmentItem { offset, what: ItemKind::FlippedBit });
            }
            return Ok(ControlFlow::Continue(()));
        }
        Item::Stop(bad) => bad,
    };
    let header = scan.header < HEADER.len();
    if bad.is_none() && scan.reader.zero_from(offset)? && !header {
        show(SegmentItem { offset, what: ItemKind::End });
        return Ok(ControlFlow::Break(scan.chain));
    }
    let found = bad.unwrap_or(match header {
        true => Corruption::NoHeader,
        false => Corruption::Length { field: 0 },
    });
    let Some(next) = scan.find_seal(offset)? else {
        let end = scan.reader.end_of_data(offset)?;
        show(SegmentItem { offset, what: ItemKind::Unreadable { end, found } });
        return Ok(ControlFlow::Break(None));
    };
    let ahead = next.start > offset || (next.start == offset && scan.chain.is_some());
    let resume = Resume::from(&next, ahead);
    let end = if resume.chain.is_some() { next.at } else { next.start };
    if end > offset || resume.chain.is_none() {
        show(SegmentItem { offset, what: ItemKind::Unreadable { end, found } });
    }
    if resume.chain.is_some() {
        let what = ItemKind::SealOfDamaged(public_seal(&next.seal));
        show(SegmentItem { offset: next.at, what });
    }
    scan.resume(&resume);
    Ok(ControlFlow::Continue(()))
}

fn public_seal(seal: &crate::record::seal::Seal) -> Seal {
    let crate::record::seal::Seal { batch_len: batch_bytes, zero_sectors, statement, .. } = *seal;
    let statement = Statement {
        hard_state: statement.hard_state,
        last_index: statement.last_index,
        doubtful_up_to: statement.doubtful_up_to,
        begins_log: statement.begins_log,
    };
    Seal { batch_bytes, zero_sectors, statement }
}

fn decode(kind: RecordType, data: Bytes, chain: u32) -> ItemKind {
    fn decoded<M: Message + Default>(
        data: Bytes,
        expected: &'static str,
        what: impl FnOnce(M) -> ItemKind,
    ) -> ItemKind {
        M::decode(data).map_or_else(
            |error| {
                ItemKind::Undecodable(Corruption::Content { expected, message: error.to_string() })
            },
            what,
        )
    }
    match kind {
        RecordType::Checksum => ItemKind::Chain(chain),
        RecordType::Metadata => ItemKind::Metadata(data),
        RecordType::Entry => decoded(data, "an entry", ItemKind::Entry),
        RecordType::State => decoded(data, "a hard state", ItemKind::HardState),
        RecordType::Snapshot => decoded(data, "a snapshot", ItemKind::Snapshot),
    }
}

#[cfg(test)]
mod tests;

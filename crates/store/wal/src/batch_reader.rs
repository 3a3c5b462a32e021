//! Reads a segment batch by batch, up to where its frames end.
//!
//! Owns where batches begin and end, and whether a seal is that of its batch. The
//! [replay](crate::replay) decides which records count, and the [recovery
//! table](crate::torn_tail_or_damage) what it means that the frames end.

use std::ops::Range;

use bytes::Bytes;

use crate::disk::{DiskError, DiskPath, ReadDisk};
use crate::error::Corruption;
use crate::frame_reader::{Frame, Reader};
use crate::record::seal::{self, Batch, LocatedSeal, Seal};
use crate::record::{LENGTH_BYTES, RecordType};
use crate::segment::SegmentName;

/// A segment that is being read.
pub(crate) struct Scan<'a> {
    pub(crate) reader: Reader<'a>,
    sequence: u64,
    /// Where the next frame begins.
    pub(crate) at: u64,
    /// The chain's value there; `None` if it is not known.
    pub(crate) chain: Option<u32>,
    /// The part of the batch that was read.
    pub(crate) batch: Batch,
    /// The batch before that one, without its seal, if this scan has read it.
    pub(crate) sealed: Option<Batch>,
    /// The chain's value where `batch` begins.
    pub(crate) chain_before_batch: Option<u32>,
    /// How many records of the header were read.
    pub(crate) header: usize,
    /// The corrected bit flips in seals: the offset in the segment, and the original byte.
    pub(crate) flipped: Vec<(u64, u8)>,
}

/// How far a segment was read, so that a later scan can continue there.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cursor {
    at: u64,
    chain: Option<u32>,
    batch: Batch,
    header: usize,
}

/// The next item of a segment.
pub(crate) enum Item {
    /// A record whose checksum is right. It counts once its batch's seal does. [`Scan::data`] gives
    /// its data, which a scrubber does not need.
    Record { at: u64, kind: RecordType, data: Range<usize> },
    /// The seal of all records since the one before.
    Seal(Seal),
    /// There is no frame, or a wrong one. The scan stops here.
    Stop(Option<Corruption>),
}

/// Where reading continues after damage.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Resume {
    /// The byte offset of an intact batch, or of the end of a seal.
    pub(crate) at: u64,
    /// The chain's value there; none in front of a batch, which its seal vouches for.
    pub(crate) chain: Option<u32>,
}

impl Resume {
    /// Resumes at the seal's batch if that is intact and `ahead` of the failed read, otherwise
    /// after the seal.
    pub(crate) fn from(found: &LocatedSeal, ahead: bool) -> Resume {
        match found.is_intact && ahead {
            true => Resume { at: found.start, chain: None },
            false => Resume { at: found.end, chain: Some(found.chain) },
        }
    }
}

/// The records that each segment begins with.
pub(crate) const HEADER: [RecordType; 2] = [RecordType::Checksum, RecordType::Metadata];

impl<'a> Scan<'a> {
    /// Opens a segment at its start, where the chain has the value `chain`; `None` for the first
    /// segment that is read.
    pub(crate) fn open(
        disk: &'a dyn ReadDisk,
        file: &'a DiskPath,
        name: SegmentName,
        chain: Option<u32>,
    ) -> Result<Scan<'a>, DiskError> {
        let sequence = name.sequence;
        Ok(Scan {
            reader: Reader::open(disk, file, name)?,
            sequence,
            at: 0,
            chain,
            batch: Batch::beginning_at(seal::LogPosition { sequence, offset: 0 }),
            sealed: None,
            chain_before_batch: chain,
            header: 0,
            flipped: Vec::new(),
        })
    }

    /// The position of the scan.
    pub(crate) fn cursor(&self) -> Cursor {
        let Scan { at, chain, batch, header, .. } = *self;
        Cursor { at, chain, batch, header }
    }

    /// Continues where an earlier scan of the same segment has stopped.
    pub(crate) fn continue_at(&mut self, cursor: Cursor) {
        (self.at, self.chain) = (cursor.at, cursor.chain);
        (self.batch, self.header) = (cursor.batch, cursor.header);
    }

    /// Continues after damage.
    pub(crate) fn resume(&mut self, resume: &Resume) {
        (self.at, self.chain) = (resume.at, resume.chain);
        self.begin_batch();
        self.header = match self.at {
            0 => 0,
            _ => HEADER.len(),
        };
    }

    pub(crate) fn next(&mut self) -> Result<Item, DiskError> {
        let at = self.at;
        let (kind, record, within) = match self.reader.frame(at, self.chain)? {
            Frame::Record { kind, record, frame } => (kind, record, frame),
            Frame::End => return Ok(Item::Stop(None)),
            Frame::Bad(found) => return self.correct_seal_or_stop(found),
        };
        if let Some(expected) = HEADER.get(self.header).filter(|expected| **expected != kind) {
            let found = Corruption::Header { expected: *expected as u64, found: kind as u64 };
            return Ok(Item::Stop(Some(found)));
        }
        let frame = &self.reader.chunk()[within.clone()];
        let body = &frame[LENGTH_BYTES..];
        let frame_len = frame.len() as u64;
        if kind == RecordType::Checksum && record.data.is_some() {
            let position = seal::LogPosition { sequence: self.sequence, offset: at };
            let seal = seal::read(&record, body, position).filter(|seal| self.is_sealed_by(seal));
            let Some(seal) = seal else {
                let start = self.batch.start.offset;
                return self.correct_seal_or_stop(Corruption::Seal { start });
            };
            return Ok(self.pass_seal(seal::FramedSeal {
                seal,
                chain: record.crc,
                len: frame.len(),
            }));
        }
        self.header += 1;
        self.at += frame_len;
        self.chain = Some(record.crc);
        self.batch.extend(frame);
        let (begin, data) = (within.start + LENGTH_BYTES, record.data.unwrap_or_default());
        Ok(Item::Record { at, kind, data: begin + data.start..begin + data.end })
    }

    /// The first valid seal at or after `from` that can end the present batch or a later one.
    ///
    /// If the sync fails that erases a torn batch, its seal may come back after a loss of power.
    /// Newer batches have taken that batch's place, and the seal would undo their votes.
    pub(crate) fn find_seal(&self, mut from: u64) -> Result<Option<LocatedSeal>, DiskError> {
        loop {
            match self.reader.find_seal(from)? {
                Some(stale) if stale.start < self.batch.start.offset => from = stale.end,
                found => return Ok(found),
            }
        }
    }

    /// The data of the record that was read last.
    pub(crate) fn data(&self, data: Range<usize>) -> Bytes {
        self.reader.chunk().slice(data)
    }

    fn pass_seal(&mut self, framed: seal::FramedSeal) -> Item {
        self.at += framed.len as u64;
        self.chain = Some(framed.chain);
        self.sealed = Some(self.batch);
        self.begin_batch();
        Item::Seal(framed.seal)
    }

    /// A bad frame may be the batch's seal with one flipped bit. The correction is certain if the
    /// result matches both the batch and the chain.
    fn correct_seal_or_stop(&mut self, found: Corruption) -> Result<Item, DiskError> {
        let position = seal::LogPosition { sequence: self.sequence, offset: self.at };
        let bytes = self.reader.bytes(self.at, seal::MAX_FRAME_BYTES as u64)?;
        let corrected = seal::correct_bit_flip(bytes, position);
        let fits = |(framed, _): &(seal::FramedSeal, seal::Flip)| {
            self.batch.len > 0
                && self.is_sealed_by(&framed.seal)
                && self.chain == Some(framed.chain)
        };
        let Some((framed, flip)) = corrected.filter(fits) else {
            return Ok(Item::Stop(Some(found)));
        };
        self.flipped.push((self.at + flip.byte as u64, flip.was));
        Ok(self.pass_seal(framed))
    }

    fn is_sealed_by(&self, seal: &Seal) -> bool {
        u64::from(seal.batch_len) == self.batch.len && seal.checksum == self.batch.checksum
    }

    fn begin_batch(&mut self) {
        self.chain_before_batch = self.chain;
        self.batch =
            Batch::beginning_at(seal::LogPosition { sequence: self.sequence, offset: self.at });
    }
}

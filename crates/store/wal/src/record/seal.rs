//! The seal that ends each batch: it describes the batch, and the state of the log after it.
//!
//! ```text
//! 0      4           8       12         16     24     32      40     48         56      57      61
//! ├──────┼───────────┼───────┼──────────┼──────┼──────┼───────┼──────┼──────────┼───────┼───────┤
//! │ seal │ batch len │ zeros │ checksum │ term │ vote │ commit│ last │ doubtful │ begins│ check │
//! └──────┴───────────┴───────┴──────────┴──────┴──────┴───────┴──────┴──────────┴───────┴───────┘
//! ```
//!
//! All numbers are little-endian. `checksum` is over the batch's frames, `check` over the seal
//! itself: so a seal can be trusted even if its batch is damaged. Both cover the position, so that
//! a copy of a log, stored as a client's value in this one, does not pass for a batch.
//!
//! `zeros` is the number of sectors that the batch itself fills with zeros: a value may well have
//! some. If more sectors are zero, the others were lost in writing; if not, the batch was written
//! as a whole.
//!
//! Nothing after the last batch confirms its seal. But a seal is short, and its own check is a
//! CRC: no two single bits change that check alike. So the changed check tells which bit has
//! flipped, and the seal can be [corrected](correct_bit_flip).

use bytes::BytesMut;
use quorate_proto::raftpb::HardState;

use super::{LENGTH_BYTES, Record, RecordType, frame_len, parse, record_len};
use crate::disk::SECTOR_BYTES;

const MAGIC: &[u8; 4] = b"seal";
/// The offset of the statement, after the fields that describe the batch.
const STATEMENT_AT: usize = 16;
const STATEMENT_BYTES: usize = 5 * 8 + 1;
/// The bytes that the seal's own check covers. The check follows them.
const SEALED_BYTES: usize = STATEMENT_AT + STATEMENT_BYTES;
const DATA_BYTES: usize = SEALED_BYTES + 4;
/// Type, checksum, key and length of the data, and the data: with the longest checksum.
const MAX_RECORD_BYTES: usize = 2 + 1 + 5 + 1 + 1 + DATA_BYTES;
/// Bytes of the longest seal with its length field and padding.
pub(crate) const MAX_FRAME_BYTES: usize =
    LENGTH_BYTES + MAX_RECORD_BYTES.next_multiple_of(LENGTH_BYTES);

/// The state of the log after a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Statement {
    pub(crate) hard_state: HardState,
    /// The index of the last entry; for an empty log, the index before its start.
    pub(crate) last_index: u64,
    /// The highest index that was perhaps acknowledged before the log was damaged; 0 if nothing
    /// is in doubt.
    pub(crate) doubtful_up_to: u64,
    /// Whether the log begins with this batch. Earlier segments then belong to a damaged log that
    /// this one replaces.
    pub(crate) begins_log: bool,
}

impl Statement {
    fn encode(&self) -> [u8; STATEMENT_BYTES] {
        let HardState { term, vote, commit } = self.hard_state;
        let numbers = [term, vote, commit, self.last_index, self.doubtful_up_to];
        let mut bytes = [0; STATEMENT_BYTES];
        for (field, number) in bytes.chunks_exact_mut(8).zip(numbers) {
            field.copy_from_slice(&number.to_le_bytes());
        }
        bytes[STATEMENT_BYTES - 1] = u8::from(self.begins_log);
        bytes
    }

    /// Returns `None` if the flag in the last byte is invalid.
    fn decode(bytes: &[u8; STATEMENT_BYTES]) -> Option<Statement> {
        let (numbers, begins_log) = bytes.as_chunks::<8>();
        let number = |at: usize| u64::from_le_bytes(numbers[at]);
        Some(Statement {
            hard_state: HardState { term: number(0), vote: number(1), commit: number(2) },
            last_index: number(3),
            doubtful_up_to: number(4),
            begins_log: match begins_log {
                [0] => false,
                [1] => true,
                _ => return None,
            },
        })
    }
}

/// A seal as it was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Seal {
    /// Bytes of the batch, which end where the seal begins.
    pub(crate) batch_len: u32,
    /// As in [`Batch::zero_sectors`].
    pub(crate) zero_sectors: u32,
    /// As in [`Batch::checksum`].
    pub(crate) checksum: u32,
    pub(crate) statement: Statement,
}

/// A byte position in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogPosition {
    /// The segment's sequence number.
    pub(crate) sequence: u64,
    /// The byte offset in the segment.
    pub(crate) offset: u64,
}

impl LogPosition {
    const BYTES: usize = 16;

    fn to_bytes(self) -> [u8; LogPosition::BYTES] {
        (u128::from(self.offset) << 64 | u128::from(self.sequence)).to_le_bytes()
    }
}

/// The seal's own checksum, over its position `at`, the chain's value and its data.
fn own_check(at: LogPosition, chain: u32, data: &[u8]) -> u32 {
    // One call for all three, since the fixed cost dominates for short data.
    let mut checked = [0; LogPosition::BYTES + 4 + SEALED_BYTES];
    checked[..LogPosition::BYTES].copy_from_slice(&at.to_bytes());
    checked[LogPosition::BYTES..][..4].copy_from_slice(&chain.to_le_bytes());
    checked[LogPosition::BYTES + 4..].copy_from_slice(data);
    crc32c::crc32c(&checked)
}

/// The running summary of a batch, from which its seal is made.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Batch {
    /// The position of the first frame.
    pub(crate) start: LogPosition,
    /// The length in bytes.
    pub(crate) len: u64,
    /// Covers the position and the raw bytes of the frames.
    pub(crate) checksum: u32,
    /// The number of sectors in which the batch's bytes are all zero. The sector in which the seal
    /// begins does not count: the seal proves that it was written.
    pub(crate) zero_sectors: u32,
    /// Whether the batch is zero so far in the sector in which it ends.
    ends_in_zeros: bool,
}

impl Batch {
    /// An empty batch.
    pub(crate) fn beginning_at(start: LogPosition) -> Batch {
        Batch {
            start,
            len: 0,
            checksum: crc32c::crc32c(&start.to_bytes()),
            zero_sectors: 0,
            ends_in_zeros: true,
        }
    }

    pub(crate) fn of(start: LogPosition, frames: &[u8]) -> Batch {
        let mut batch = Batch::beginning_at(start);
        batch.extend(frames);
        batch
    }

    /// Adds frames to the batch.
    pub(crate) fn extend(&mut self, frames: &[u8]) {
        self.checksum = crc32c::crc32c_append(self.checksum, frames);
        let mut rest = frames;
        while !rest.is_empty() {
            let sector_left = SECTOR_BYTES - (self.start.offset + self.len) % SECTOR_BYTES;
            let (part, after) = rest.split_at(rest.len().min(sector_left as usize));
            self.ends_in_zeros = self.ends_in_zeros && part.iter().all(|byte| *byte == 0);
            if part.len() as u64 == sector_left {
                self.zero_sectors += u32::from(self.ends_in_zeros);
                self.ends_in_zeros = true;
            }
            self.len += part.len() as u64;
            rest = after;
        }
    }
}

/// Appends the seal of `batch`. `chain` is the chain's value after the batch's records.
pub(crate) fn put(buffer: &mut BytesMut, chain: u32, batch: Batch, statement: &Statement) {
    let batch_len = u32::try_from(batch.len).expect("a batch is far below 4 GiB");
    let at = LogPosition { offset: batch.start.offset + batch.len, ..batch.start };
    let mut data = [0; DATA_BYTES];
    let (sealed, check) = data.split_at_mut(SEALED_BYTES);
    let (of_batch, of_log) = sealed.split_at_mut(STATEMENT_AT);
    let numbers = [batch_len, batch.zero_sectors, batch.checksum].map(u32::to_le_bytes);
    of_batch[..4].copy_from_slice(MAGIC);
    of_batch[4..].copy_from_slice(numbers.as_flattened());
    of_log.copy_from_slice(&statement.encode());
    check.copy_from_slice(&own_check(at, chain, sealed).to_le_bytes());
    super::put_frame(buffer, RecordType::Checksum, chain, &data, &[]);
}

/// Decodes the checksum record at `at` as a seal; `None` if it is not a valid one.
pub(crate) fn read(record: &Record, bytes: &[u8], at: LogPosition) -> Option<Seal> {
    let data: &[u8; DATA_BYTES] = bytes[record.data.clone()?].try_into().ok()?;
    let (sealed, check) = data.split_at(SEALED_BYTES);
    if check != own_check(at, record.crc, sealed).to_le_bytes() {
        return None;
    }
    let (of_batch, of_log) = sealed.split_first_chunk::<STATEMENT_AT>()?;
    let (numbers, _) = of_batch.strip_prefix(MAGIC)?.as_chunks::<4>();
    let number = |at: usize| u32::from_le_bytes(numbers[at]);
    Some(Seal {
        batch_len: number(0),
        zero_sectors: number(1),
        checksum: number(2),
        statement: Statement::decode(of_log.first_chunk()?)?,
    })
}

/// A seal with its frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FramedSeal {
    pub(crate) seal: Seal,
    /// The chain's value at the seal.
    pub(crate) chain: u32,
    /// Bytes of the frame.
    pub(crate) len: usize,
}

/// Parses a valid seal from the start of `bytes`, which lie at position `at`.
fn framed(bytes: &[u8], at: LogPosition) -> Option<FramedSeal> {
    let field = u64::from_le_bytes(*bytes.first_chunk()?);
    let record_len = record_len(field).filter(|len| *len <= MAX_RECORD_BYTES)?;
    let len = frame_len(record_len);
    let body = bytes.get(LENGTH_BYTES..len)?;
    let record = parse(&body[..record_len]).filter(|record| record.len == record_len)?;
    if record.kind != RecordType::Checksum as u64 {
        return None;
    }
    let (seal, chain) = (read(&record, body, at)?, record.crc);
    Some(FramedSeal { seal, chain, len })
}

/// A flipped bit: its byte, and that byte's original value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Flip {
    /// The offset in the examined bytes.
    pub(crate) byte: usize,
    pub(crate) was: u8,
}

/// Parses a seal with one flipped bit from the start of `bytes`, which lie at position `at`.
pub(crate) fn correct_bit_flip(bytes: &[u8], at: LogPosition) -> Option<(FramedSeal, Flip)> {
    let mut frame = bytes[..bytes.len().min(MAX_FRAME_BYTES)].to_vec();
    (0..frame.len() * 8).find_map(|bit| {
        let (byte, mask) = (bit / 8, 1 << (bit % 8));
        frame[byte] ^= mask;
        let is_all = |framed: &FramedSeal| byte < framed.len && is_padded(&frame[..framed.len]);
        let framed = framed(&frame, at).filter(is_all);
        let was = frame[byte];
        frame[byte] ^= mask;
        framed.map(|framed| (framed, Flip { byte, was }))
    })
}

/// Whether a frame's padding is zero.
fn is_padded(frame: &[u8]) -> bool {
    let record = frame.first_chunk().and_then(|field| record_len(u64::from_le_bytes(*field)));
    record.is_some_and(|len| frame[LENGTH_BYTES + len..].iter().all(|byte| *byte == 0))
}

/// A seal that [`find`] has located.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LocatedSeal {
    pub(crate) seal: Seal,
    /// Where its batch begins in the segment, in bytes.
    pub(crate) start: u64,
    /// Where its frame begins, and ends.
    pub(crate) at: u64,
    pub(crate) end: u64,
    /// The chain's value at the seal.
    pub(crate) chain: u32,
    /// Whether the batch matches the seal's checksum.
    pub(crate) is_intact: bool,
    /// Whether more sectors of its batch are zero than were when it was sealed.
    pub(crate) lacks_sectors: bool,
}

/// The first valid seal at or after `from` in a segment's `bytes`.
pub(crate) fn find(bytes: &[u8], sequence: u64, from: u64) -> Option<LocatedSeal> {
    let from = (from as usize).next_multiple_of(LENGTH_BYTES);
    (from..bytes.len()).step_by(LENGTH_BYTES).find_map(|at| {
        let FramedSeal { seal, chain, len } =
            framed(&bytes[at..], LogPosition { sequence, offset: at as u64 })?;
        let start = at.checked_sub(seal.batch_len as usize)?;
        let position = LogPosition { sequence, offset: start as u64 };
        let batch = Batch::of(position, &bytes[start..at]);
        Some(LocatedSeal {
            seal,
            start: start as u64,
            at: at as u64,
            end: (at + len) as u64,
            chain,
            is_intact: batch.checksum == seal.checksum,
            lacks_sectors: batch.zero_sectors > seal.zero_sectors,
        })
    })
}

//! A second writer of the log's released format, which remembers where each frame lies.
//!
//! It encodes records with the generated protobuf code, where the log encodes them by hand.

use std::ops::Range;
use std::sync::LazyLock;

use crc32c::{crc32c, crc32c_append};
use prost::Message as _;
use quorate_proto::raftpb::HardState;
use quorate_proto::walpb;
use quorate_vfs::{DiskPath, SECTOR_BYTES};
use quorate_wal::inspect::{ItemKind, Seal, Statement};

pub(super) static DIR: LazyLock<DiskPath> = LazyLock::new(|| DiskPath::root().join("wal"));

pub(super) const SECTOR: usize = SECTOR_BYTES as usize;
/// The size of a length field, and the alignment of frames.
pub(super) const WORD: usize = 8;
/// The offset of a record's type in its frame.
pub(super) const TYPE_AT: usize = WORD + 1;
/// Each segment begins with the chain's value and the metadata.
pub(super) const HEADER_FRAMES: usize = 2;
pub(super) const SEAL_FRAME_BYTES: usize = 80;

// etcd's types of records.
pub(super) const METADATA: u8 = 1;
pub(super) const ENTRY: u8 = 2;
pub(super) const STATE: u8 = 3;
const CHECKSUM: u8 = 4;
pub(super) const SNAPSHOT: u8 = 5;

#[derive(Clone)]
pub(super) struct Frame {
    pub(super) at: usize,
    pub(super) padding_at: usize,
    pub(super) end: usize,
    /// The value of the checksum chain after it.
    chain: u32,
    pub(super) item: ItemKind,
}

impl Frame {
    pub(super) fn seal(&self) -> Option<Seal> {
        if let ItemKind::Seal(seal) = self.item { Some(seal) } else { None }
    }
}

/// A segment as it should be on the disk. Frames go by their numbers, and the number after the last
/// stands for the unwritten rest.
#[derive(Clone)]
pub(super) struct Segment {
    pub(super) file: DiskPath,
    pub(super) sequence: u64,
    pub(super) first_index: u64,
    /// The file's length. Zeros follow `bytes`.
    pub(super) len: usize,
    pub(super) bytes: Vec<u8>,
    pub(super) frames: Vec<Frame>,
    first_chain: u32,
}

impl Segment {
    pub(super) fn new(sequence: u64, first_index: u64, len: usize, chain: u32) -> Segment {
        let mut segment = Segment {
            file: DIR.join(&format!("{sequence:016x}-{first_index:016x}.wal")),
            sequence,
            first_index,
            len,
            bytes: Vec::new(),
            frames: Vec::new(),
            first_chain: chain,
        };
        segment.push_record(CHECKSUM, None, ItemKind::Chain(chain));
        segment
    }

    pub(super) fn push(&mut self, item: ItemKind) {
        let (kind, data) = match &item {
            ItemKind::Metadata(metadata) => (METADATA, metadata.to_vec()),
            ItemKind::Entry(entry) => (ENTRY, entry.encode_to_vec()),
            ItemKind::HardState(state) => (STATE, state.encode_to_vec()),
            ItemKind::Snapshot(snapshot) => (SNAPSHOT, snapshot.encode_to_vec()),
            _ => unreachable!("only records with data are pushed"),
        };
        self.push_record(kind, Some(data), item);
    }

    /// Ends the batch, if it has a frame.
    pub(super) fn seal(&mut self, statement: Statement) {
        let batch = self.unsealed();
        if batch.is_empty() {
            return;
        }
        let position = |at: usize| [self.sequence, at as u64].map(u64::to_le_bytes).concat();
        let batch_bytes = batch.len() as u32;
        let zero_sectors = zero_sectors(&self.bytes, batch.clone());
        let checksum = crc32c_append(crc32c(&position(batch.start)), &self.bytes[batch.clone()]);
        let HardState { term, vote, commit } = statement.hard_state;
        let numbers = [term, vote, commit, statement.last_index, statement.doubtful_up_to];
        let mut data = b"seal".to_vec();
        data.extend([batch_bytes, zero_sectors, checksum].map(u32::to_le_bytes).concat());
        data.extend(numbers.map(u64::to_le_bytes).concat());
        data.push(statement.begins_log.into());
        let checked = [&position(batch.end)[..], &self.chain().to_le_bytes(), &data].concat();
        data.extend(crc32c(&checked).to_le_bytes());
        let seal = Seal { batch_bytes, zero_sectors, statement };
        self.push_record(CHECKSUM, Some(data), ItemKind::Seal(seal));
    }

    pub(super) fn push_record(&mut self, kind: u8, data: Option<Vec<u8>>, item: ItemKind) {
        let chained = data.as_deref().filter(|_| kind != CHECKSUM).unwrap_or_default();
        let chain = crc32c_append(self.chain(), chained);
        let record = walpb::Record { r#type: kind.into(), crc: chain, data: data.map(Into::into) };
        let at = self.bytes.len();
        self.bytes.extend(length_field(record.encoded_len()).to_le_bytes());
        self.bytes.extend(record.encode_to_vec());
        let padding_at = self.bytes.len();
        let end = padding_at.next_multiple_of(WORD);
        self.bytes.resize(end, 0);
        self.len = self.len.max(end);
        self.frames.push(Frame { at, padding_at, end, chain, item });
    }

    pub(super) fn truncate(&mut self, frames: usize) {
        self.bytes.truncate(self.offset(frames));
        self.frames.truncate(frames);
    }

    pub(super) fn offset(&self, frame: usize) -> usize {
        self.frames.get(frame).map_or(self.bytes.len(), |frame| frame.at)
    }

    pub(super) fn chain_before(&self, frame: usize) -> u32 {
        self.frames[..frame].last().map_or(self.first_chain, |frame| frame.chain)
    }

    pub(super) fn chain(&self) -> u32 {
        self.chain_before(self.frames.len())
    }

    /// The first frame of the batch that a frame belongs to.
    pub(super) fn batch_of(&self, frame: usize) -> usize {
        self.frames[..frame].iter().rposition(|it| it.seal().is_some()).map_or(0, |seal| seal + 1)
    }

    /// The bytes of a frame's batch that come before it.
    pub(super) fn batch_before(&self, frame: usize) -> Range<usize> {
        self.offset(self.batch_of(frame))..self.offset(frame)
    }

    pub(super) fn unsealed(&self) -> Range<usize> {
        self.batch_before(self.frames.len())
    }
}

pub(super) fn length_field(record_bytes: usize) -> u64 {
    let mut field = (record_bytes as u64).to_le_bytes();
    let padding = record_bytes.next_multiple_of(WORD) - record_bytes;
    if padding > 0 {
        field[WORD - 1] = 0x80 + padding as u8;
    }
    u64::from_le_bytes(field)
}

/// Counts the sectors that end within a batch, and in which it has only zeros.
pub(super) fn zero_sectors(bytes: &[u8], batch: Range<usize>) -> u32 {
    let part = |sector: usize| batch.start.max(sector * SECTOR)..(sector + 1) * SECTOR;
    let sectors = batch.start / SECTOR..batch.end / SECTOR;
    sectors.filter(|sector| is_zero(&bytes[part(*sector)])).count() as u32
}

pub(super) fn is_zero(bytes: &[u8]) -> bool {
    bytes.chunks(SECTOR).all(|chunk| *chunk == [0; SECTOR][..chunk.len()])
}

//! A second reader and writer of the log's released format, which remember where each frame lies.
//!
//! They use the generated protobuf code, where the log encodes and parses records by hand.

use std::ops::Range;
use std::sync::LazyLock;

use bytes::Bytes;
use crc32c::{crc32c, crc32c_append};
use prost::Message;
use quorate_proto::raftpb::HardState;
use quorate_proto::walpb;
use quorate_vfs::{DiskPath, SECTOR_BYTES};
use quorate_wal::inspect::{ItemKind, Seal, Statement};

use super::log_state::LogState;

/// The directory of the log in all tests.
pub static DIR: LazyLock<DiskPath> = LazyLock::new(|| DiskPath::root().join("wal"));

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
    pub(super) item: ItemKind,
}

impl Frame {
    pub(super) fn is_seal(&self) -> bool {
        matches!(self.item, ItemKind::Seal(_))
    }
}

/// An intact segment. Frames go by their numbers, and the number after the last stands for the
/// unwritten rest.
#[derive(Clone)]
pub(super) struct Segment {
    pub(super) file: DiskPath,
    pub(super) sequence: u64,
    pub(super) first_index: u64,
    pub(super) bytes: Vec<u8>,
    pub(super) frames: Vec<Frame>,
    /// The value of the checksum chain after the frames.
    pub(super) chain: u32,
    /// The log before the first frame.
    pub(super) before: LogState,
    /// The log after the last frame.
    pub(super) after: LogState,
}

impl Segment {
    pub(super) fn new(sequence: u64, first_index: u64, before: LogState) -> Segment {
        Segment {
            file: DIR.join(&format!("{sequence:016x}-{first_index:016x}.wal")),
            sequence,
            first_index,
            bytes: Vec::new(),
            frames: Vec::new(),
            chain: 0,
            after: before.clone(),
            before,
        }
    }

    /// Adds the next frame of a file's content. `None` if writing it again gives other bytes.
    pub(super) fn read_frame(&mut self, content: &Bytes) -> Option<()> {
        let at = self.bytes.len();
        let len = u32::from_le_bytes(*content[at..].first_chunk()?) as usize;
        let encoded = content.slice_ref(content.get(at + WORD..at + WORD + len)?);
        let record = walpb::Record::decode(encoded).ok()?;
        match (record.r#type as u8, record.data) {
            (CHECKSUM, None) => {
                self.push(ItemKind::Chain(if at == 0 { record.crc } else { self.chain }));
            }
            (CHECKSUM, Some(data)) => self.seal(decode_statement(&data)?),
            (kind, data) => self.push_record(kind, data.clone(), decode(kind, data?)?),
        }
        content[at..].starts_with(&self.bytes[at..]).then_some(())
    }

    pub(super) fn push(&mut self, item: ItemKind) {
        let (kind, data) = match &item {
            ItemKind::Chain(chain) => {
                self.chain = *chain;
                return self.push_record(CHECKSUM, None, item);
            }
            ItemKind::Metadata(metadata) => (METADATA, metadata.to_vec()),
            ItemKind::Entry(entry) => (ENTRY, entry.encode_to_vec()),
            ItemKind::HardState(state) => (STATE, state.encode_to_vec()),
            ItemKind::Snapshot(snapshot) => (SNAPSHOT, snapshot.encode_to_vec()),
            _ => unreachable!("this is no record of etcd's"),
        };
        self.push_record(kind, Some(data.into()), item);
    }

    /// Ends the batch.
    pub(super) fn seal(&mut self, statement: Statement) {
        let batch = self.batch_before(self.frames.len());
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
        let checked = [&position(batch.end)[..], &self.chain.to_le_bytes(), &data].concat();
        data.extend(crc32c(&checked).to_le_bytes());
        let seal = Seal { batch_bytes, zero_sectors, statement };
        self.push_record(CHECKSUM, Some(data.into()), ItemKind::Seal(seal));
    }

    pub(super) fn push_record(&mut self, kind: u8, data: Option<Bytes>, item: ItemKind) {
        let chained = data.as_deref().filter(|_| kind != CHECKSUM).unwrap_or_default();
        self.chain = crc32c_append(self.chain, chained);
        let record = walpb::Record { r#type: kind.into(), crc: self.chain, data };
        let at = self.bytes.len();
        self.bytes.extend(length_field(record.encoded_len()).to_le_bytes());
        self.bytes.extend(record.encode_to_vec());
        let padding_at = self.bytes.len();
        let end = padding_at.next_multiple_of(WORD);
        self.bytes.resize(end, 0);
        self.after.apply(&item);
        self.frames.push(Frame { at, padding_at, end, item });
    }

    pub(super) fn offset(&self, frame: usize) -> usize {
        self.frames.get(frame).map_or(self.bytes.len(), |frame| frame.at)
    }

    /// The first frame of the batch that a frame belongs to.
    pub(super) fn batch_of(&self, frame: usize) -> usize {
        self.frames[..frame].iter().rposition(Frame::is_seal).map_or(0, |seal| seal + 1)
    }

    /// The bytes of a frame's batch that come before it.
    pub(super) fn batch_before(&self, frame: usize) -> Range<usize> {
        self.offset(self.batch_of(frame))..self.offset(frame)
    }

    /// The seal of the batch that a frame belongs to.
    pub(super) fn seal_of(&self, frame: usize) -> Option<usize> {
        Some(frame + self.frames[frame..].iter().position(Frame::is_seal)?)
    }
}

fn decode(kind: u8, data: Bytes) -> Option<ItemKind> {
    match kind {
        METADATA => Some(ItemKind::Metadata(data)),
        ENTRY => Message::decode(data).ok().map(ItemKind::Entry),
        STATE => Message::decode(data).ok().map(ItemKind::HardState),
        SNAPSHOT => Message::decode(data).ok().map(ItemKind::Snapshot),
        _ => None,
    }
}

fn decode_statement(seal: &[u8]) -> Option<Statement> {
    let (words, rest) = seal.as_chunks::<WORD>();
    let [_, _, term, vote, commit, last_index, doubtful_up_to] =
        words.first_chunk()?.map(u64::from_le_bytes);
    let hard_state = HardState { term, vote, commit };
    Some(Statement { hard_state, last_index, doubtful_up_to, begins_log: *rest.first()? == 1 })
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

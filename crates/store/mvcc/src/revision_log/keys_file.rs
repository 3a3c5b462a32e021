//! The keys file of a segment: its records without their values.
//!
//! Owns the encoding. A store opens from these files alone. They also identify a damaged record:
//! its key, its revision, and the checksum that verifies a peer's copy.
//!
//! ```text
//! block    checksum u32 · length of the content u32 · content
//! content  offset of the first of these records in the data · entries
//! entry    kind u8 · revision, less that of the entry before · sub revision · length of the key
//!          revision less creation
//!          a put only: version · lease, zigzag · length of the value
//!          checksum of the record's body u32 · key
//! ```
//!
//! Numbers without a width are varints (LEB128). The data file has no gaps, so an entry's offset
//! follows from the lengths of the earlier ones. A block's checksum also covers the segment's
//! [seed](ChecksumSeed) and the block's own offset.

use bytes::{Buf, BufMut, Bytes};
use prost::encoding::{decode_varint, encode_varint};
use quorate_vfs::{Disk, DiskPath};

use super::damage::Defect;
use super::record::{HEADER_BYTES, Record};
use super::segment::{ChecksumSeed, Extent, SegmentInfo};
use crate::response::KeyValue;
use crate::revision::{ChangeRevision, LeaseId, Revision};

/// A block ends once its content reaches this size.
const BLOCK_BYTES: usize = 16 << 10;
const BLOCK_HEADER_BYTES: usize = 8;
/// The size of one disk read.
const READ_BYTES: usize = 256 << 10;

const PUT: u8 = 0;
const TOMBSTONE: u8 = 1;

/// An entry of a keys file: a record without its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeysEntry {
    /// The record without its value.
    pub(crate) record: Record,
    /// The offset of the frame in the data file.
    pub(crate) offset: u32,
    /// The length of the frame in bytes.
    pub(crate) frame_len: u32,
    /// CRC-32C of its body.
    pub(crate) body_crc: u32,
}

impl KeysEntry {
    /// Where the next record's frame begins.
    pub(crate) fn end(&self) -> u32 {
        self.offset + self.frame_len
    }

    /// The length of the record's body, in bytes.
    pub(crate) fn body_len(&self) -> u32 {
        self.frame_len - HEADER_BYTES as u32
    }

    /// The length of the value that the record has on the disk.
    pub(crate) fn value_len(&self) -> usize {
        self.body_len() as usize - self.record.body_len_with(0)
    }
}

/// Verifies a keys file against the segment's info. The error has the offset of the damage.
pub(crate) fn check_keys(
    dir: &DiskPath,
    info: &SegmentInfo,
    disk: &dyn Disk,
) -> Result<(), (u64, Defect)> {
    let mut reader = KeysReader::new(dir, info);
    loop {
        let at = reader.extent().len;
        if reader.next_block(disk).map_err(|what| (at, what))?.is_empty() {
            break;
        }
    }
    // Intact blocks may still belong to different versions of the file.
    if reader.extent() == info.keys { Ok(()) } else { Err((0, Defect::Foreign)) }
}

/// The fields that an entry encodes.
struct EntryFields<'a> {
    record: &'a Record,
    value_len: usize,
    body_crc: u32,
}

/// Encodes a keys file, block by block.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeysWriter {
    /// The content of the block that is not full yet.
    content: Vec<u8>,
    previous: i64,
}

impl KeysWriter {
    /// Adds an entry for a record, and appends the block to `out` once it is full. The caller
    /// appends `out` to the file.
    pub(crate) fn add(
        &mut self,
        record: &Record,
        (offset, body_crc): (u32, u32),
        segment: &mut SegmentInfo,
        out: &mut Vec<u8>,
    ) {
        let entry = EntryFields { record, value_len: record.kv.value.len(), body_crc };
        self.put(&entry, offset, segment, out);
    }

    /// Adds an entry of another segment, whose record is copied to an offset of this one.
    pub(crate) fn add_entry(
        &mut self,
        entry: &KeysEntry,
        offset: u32,
        segment: &mut SegmentInfo,
        out: &mut Vec<u8>,
    ) {
        let value_len = entry.value_len();
        let fields = EntryFields { record: &entry.record, value_len, body_crc: entry.body_crc };
        self.put(&fields, offset, segment, out);
    }

    fn put(
        &mut self,
        fields: &EntryFields<'_>,
        offset: u32,
        segment: &mut SegmentInfo,
        out: &mut Vec<u8>,
    ) {
        let EntryFields { record, value_len, body_crc } = *fields;
        if self.content.is_empty() {
            encode_varint(u64::from(offset), &mut self.content);
            self.previous = 0;
        }
        let Record { revision, is_tombstone, ref kv } = *record;
        let content = &mut self.content;
        content.put_u8(if is_tombstone { TOMBSTONE } else { PUT });
        encode_varint((revision.main.0 - self.previous) as u64, content);
        self.previous = revision.main.0;
        encode_varint(u64::from(revision.sub), content);
        encode_varint(kv.key.len() as u64, content);
        encode_varint((revision.main.0 - kv.create_revision.0) as u64, content);
        if !is_tombstone {
            encode_varint(kv.version as u64, content);
            let lease = LeaseId::to_wire(kv.lease);
            encode_varint((lease << 1 ^ lease >> 63) as u64, content);
            encode_varint(value_len as u64, content);
        }
        content.put_u32_le(body_crc);
        content.put_slice(&kv.key);
        if content.len() >= BLOCK_BYTES {
            self.flush(segment, out);
        }
    }

    /// Ends the current block, and appends it to `out`.
    pub(crate) fn flush(&mut self, segment: &mut SegmentInfo, out: &mut Vec<u8>) {
        if self.content.is_empty() {
            return;
        }
        let begin = out.len();
        let crc = block_checksum(segment.seed(), segment.keys.len, &self.content);
        out.put_u32_le(crc);
        out.put_u32_le(self.content.len() as u32);
        out.put_slice(&self.content);
        self.content.clear();
        segment.keys.append(&out[begin..]);
    }

    /// The entries that are in no block of the file yet.
    pub(crate) fn unwritten(&self) -> Vec<KeysEntry> {
        let content = Bytes::copy_from_slice(&self.content);
        decode(content).expect("what was just encoded can be decoded")
    }
}

/// Reads the keys file of a segment, block by block.
#[derive(Clone, Debug)]
pub(crate) struct KeysReader {
    file: DiskPath,
    seed: ChecksumSeed,
    /// The valid length of the file.
    len: u64,
    /// The extent of the decoded blocks.
    read: Extent,
    /// Bytes that were read from the disk and not decoded yet.
    buffer: Bytes,
    /// The offset of the next record in the data file.
    offset: u32,
}

impl KeysReader {
    pub(crate) fn new(dir: &DiskPath, segment: &SegmentInfo) -> KeysReader {
        KeysReader {
            file: segment.id.keys_file(dir),
            seed: segment.seed(),
            len: segment.keys.len,
            read: Extent::default(),
            buffer: Bytes::new(),
            offset: 0,
        }
    }

    /// The part that was read so far.
    pub(crate) fn extent(&self) -> Extent {
        self.read
    }

    /// Lets the next block come from the disk again, after it has failed.
    pub(crate) fn discard_buffer(&mut self) {
        self.buffer = Bytes::new();
    }

    /// The entries of the next block; none at the end of the file.
    ///
    /// # Errors
    /// If the block cannot be read, or is not the one that was written there.
    pub(crate) fn next_block(&mut self, disk: &dyn Disk) -> Result<Vec<KeysEntry>, Defect> {
        if self.read.len == self.len {
            return Ok(Vec::new());
        }
        self.fill(BLOCK_HEADER_BYTES, disk)?;
        let mut header = &self.buffer[..BLOCK_HEADER_BYTES];
        let (stored, content_len) = (header.get_u32_le(), header.get_u32_le() as usize);
        let left = self.len - self.read.len - BLOCK_HEADER_BYTES as u64;
        if content_len as u64 > left {
            return Err(Defect::Header);
        }
        self.fill(BLOCK_HEADER_BYTES + content_len, disk)?;
        let block = self.buffer.split_to(BLOCK_HEADER_BYTES + content_len);
        let content = block.slice(BLOCK_HEADER_BYTES..);
        if block_checksum(self.seed, self.read.len, &content) != stored {
            return Err(Defect::Body);
        }
        let entries = decode(content).ok_or(Defect::Undecodable)?;
        match (entries.first(), entries.last()) {
            (Some(first), Some(last)) if first.offset == self.offset => self.offset = last.end(),
            _ => return Err(Defect::Undecodable),
        }
        self.read.append(&block);
        Ok(entries)
    }

    fn fill(&mut self, wanted: usize, disk: &dyn Disk) -> Result<(), Defect> {
        if self.buffer.len() >= wanted {
            return Ok(());
        }
        let left = self.len - self.read.len;
        let len = wanted.max(READ_BYTES).min(left as usize);
        let bytes = quorate_vfs::read_ahead(disk, &self.file, self.read.len, wanted, len)?;
        if bytes.len() < wanted {
            return Err(Defect::Missing);
        }
        self.buffer = bytes;
        Ok(())
    }
}

fn block_checksum(seed: ChecksumSeed, at: u64, content: &[u8]) -> u32 {
    let mut position = [0; 12];
    position[..8].copy_from_slice(&at.to_le_bytes());
    position[8..].copy_from_slice(&(content.len() as u32).to_le_bytes());
    let crc = crc32c::crc32c_append(crc32c::crc32c(&seed.to_bytes()), &position);
    crc32c::crc32c_append(crc, content)
}

fn decode(mut content: Bytes) -> Option<Vec<KeysEntry>> {
    let mut entries = Vec::new();
    if content.is_empty() {
        return Some(entries);
    }
    let mut offset = u32::try_from(decode_varint(&mut content).ok()?).ok()?;
    let mut previous = 0_i64;
    while content.has_remaining() {
        let entry = decode_entry(&mut content, previous, offset)?;
        previous = entry.record.revision.main.0;
        offset = offset.checked_add(entry.frame_len)?;
        entries.push(entry);
    }
    Some(entries)
}

fn decode_entry(content: &mut Bytes, previous: i64, offset: u32) -> Option<KeysEntry> {
    let is_tombstone = match content.try_get_u8().ok()? {
        PUT => false,
        TOMBSTONE => true,
        _ => return None,
    };
    let main = Revision(previous.checked_add(decode_varint(content).ok()? as i64)?);
    let revision = ChangeRevision { main, sub: u32::try_from(decode_varint(content).ok()?).ok()? };
    let key_len = usize::try_from(decode_varint(content).ok()?).ok()?;
    let create_revision = Revision(main.0.checked_sub(decode_varint(content).ok()? as i64)?);
    let mut kv = KeyValue { create_revision, mod_revision: main, ..KeyValue::default() };
    let mut value_len = 0;
    if !is_tombstone {
        kv.version = decode_varint(content).ok()? as i64;
        let lease = decode_varint(content).ok()?;
        kv.lease = LeaseId::from_wire((lease >> 1) as i64 ^ -((lease & 1) as i64));
        value_len = usize::try_from(decode_varint(content).ok()?).ok()?;
    }
    let body_crc = content.try_get_u32_le().ok()?;
    if key_len > content.len() {
        return None;
    }
    kv.key = content.split_to(key_len);
    let record = Record { revision, is_tombstone, kv };
    let frame_len = record.body_len_with(value_len).checked_add(HEADER_BYTES)?;
    Some(KeysEntry { record, offset, frame_len: u32::try_from(frame_len).ok()?, body_crc })
}

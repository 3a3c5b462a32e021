//! A second writer of the store's released formats, after their descriptions.
//!
//! A store's files have to equal what it writes. It also makes what no store would write: wrong
//! contents under right checksums.

use bytes::{Buf, BufMut, Bytes};
use crc32c::{crc32c, crc32c_append};
use quorate_mvcc::{Change, Extent, LeaseId, Manifest};

pub(super) const BLOCK_HEADER_BYTES: usize = 8;
/// The offset of the kind in a record's body. The length of the key follows it.
pub(super) const KIND_OFFSET: usize = 12;
pub(super) const MANIFEST_HEADER_BYTES: usize = 16;
pub(super) const MANIFEST_VERSION: u32 = 2;

/// A revision and a sub revision.
pub(super) type Position = (i64, u32);

pub(super) fn position(change: &Change) -> Position {
    (change.kv.mod_revision.0, change.sub)
}

pub(super) fn extent(bytes: &[u8]) -> Extent {
    Extent { len: bytes.len() as u64, crc: crc32c(bytes) }
}

#[derive(Clone, Debug)]
pub(super) struct ManifestFields {
    pub(super) current: i64,
    pub(super) compacted: i64,
    digest: u64,
    beside: Bytes,
    pub(super) leases: Bytes,
    pub(super) segments: Vec<SegmentFields>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct SegmentFields {
    pub(super) id: u64,
    pub(super) records: u64,
    pub(super) first: Position,
    pub(super) last: Position,
    cleaned: i64,
    pub(super) data: Extent,
    pub(super) keys: Extent,
}

impl ManifestFields {
    /// Takes the fields from the manifest's bytes, since some of them are private.
    pub(super) fn of(manifest: &Manifest) -> ManifestFields {
        let bytes = &mut manifest.encode().split_off(MANIFEST_HEADER_BYTES);
        let section = |bytes: &mut Bytes| {
            let len = bytes.get_u32_le();
            bytes.split_to(len as usize)
        };
        ManifestFields {
            current: bytes.get_i64_le(),
            compacted: bytes.get_i64_le(),
            digest: bytes.get_u64_le(),
            beside: section(bytes),
            leases: section(bytes),
            segments: (0..bytes.get_u32_le()).map(|_| SegmentFields::parse(bytes)).collect(),
        }
    }

    /// The bytes between the header and the checksum.
    pub(super) fn content(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.put_i64_le(self.current);
        bytes.put_i64_le(self.compacted);
        bytes.put_u64_le(self.digest);
        for section in [&self.beside, &self.leases] {
            bytes.put_u32_le(section.len() as u32);
            bytes.put_slice(section);
        }
        bytes.put_u32_le(self.segments.len() as u32);
        for segment in &self.segments {
            bytes.put_u64_le(segment.id);
            bytes.put_u64_le(segment.records);
            put_position(segment.first, &mut bytes);
            put_position(segment.last, &mut bytes);
            bytes.put_i64_le(segment.cleaned);
            for file in [segment.data, segment.keys] {
                bytes.put_u64_le(file.len);
                bytes.put_u32_le(file.crc);
            }
        }
        bytes
    }
}

/// Puts a manifest's header and checksum around any content.
pub(super) fn manifest_bytes(content: &[u8]) -> Vec<u8> {
    let mut bytes = b"qr-manif".to_vec();
    bytes.put_u32_le(MANIFEST_VERSION);
    bytes.put_u32_le((MANIFEST_HEADER_BYTES + content.len() + size_of::<u32>()) as u32);
    bytes.put_slice(content);
    bytes.put_u32_le(crc32c(&bytes));
    bytes
}

impl SegmentFields {
    fn parse(bytes: &mut Bytes) -> SegmentFields {
        SegmentFields {
            id: bytes.get_u64_le(),
            records: bytes.get_u64_le(),
            first: (bytes.get_i64_le(), bytes.get_u32_le()),
            last: (bytes.get_i64_le(), bytes.get_u32_le()),
            cleaned: bytes.get_i64_le(),
            data: Extent { len: bytes.get_u64_le(), crc: bytes.get_u32_le() },
            keys: Extent { len: bytes.get_u64_le(), crc: bytes.get_u32_le() },
        }
    }

    /// A record's frame at an offset of this segment's data file.
    pub(super) fn frame(&self, offset: usize, body: &[u8]) -> Vec<u8> {
        let fields = [offset as u32, crc32c(body), body.len() as u32].map(u32::to_le_bytes);
        let checksum = crc32c_append(self.seed(), fields.as_flattened());
        [&checksum.to_le_bytes(), fields[1..].as_flattened(), body].concat()
    }

    /// A block at an offset of this segment's keys file.
    pub(super) fn block(&self, offset: usize, content: &[u8]) -> Vec<u8> {
        let len = (content.len() as u32).to_le_bytes();
        let covered = [&(offset as u64).to_le_bytes(), &len[..], content];
        let checksum = covered.into_iter().fold(self.seed(), crc32c_append);
        [&checksum.to_le_bytes(), &len, content].concat()
    }

    fn seed(&self) -> u32 {
        let mut bytes = Vec::new();
        put_position(self.first, &mut bytes);
        bytes.put_i64_le(self.cleaned);
        crc32c(&bytes)
    }
}

pub(super) fn body(change: &Change) -> Vec<u8> {
    let kv = &change.kv;
    let mut bytes = Vec::with_capacity(64 + kv.key.len() + kv.value.len());
    put_position(position(change), &mut bytes);
    bytes.put_u8(change.is_deletion.into());
    bytes.put_u32_le(kv.key.len() as u32);
    bytes.put_i64_le(kv.create_revision.0);
    if !change.is_deletion {
        bytes.put_i64_le(kv.version);
        bytes.put_i64_le(LeaseId::to_wire(kv.lease));
    }
    bytes.put_slice(&kv.key);
    bytes.put_slice(&kv.value);
    bytes
}

/// The content of a block of a keys file.
pub(super) struct BlockContent {
    pub(super) bytes: Vec<u8>,
    last_revision: i64,
}

impl BlockContent {
    /// `offset` is that of the block's first record in the data file.
    pub(super) fn new(offset: usize) -> BlockContent {
        let mut content = BlockContent { bytes: Vec::new(), last_revision: 0 };
        content.put_varints(&[offset as i64]);
        content
    }

    pub(super) fn add(&mut self, change: &Change) {
        let kv = &change.kv;
        let revision = kv.mod_revision.0;
        self.bytes.put_u8(change.is_deletion.into());
        self.put_varints(&[revision - self.last_revision, change.sub.into()]);
        self.put_varints(&[kv.key.len() as i64, revision - kv.create_revision.0]);
        if !change.is_deletion {
            let lease = LeaseId::to_wire(kv.lease);
            let zigzag = if lease < 0 { !(lease << 1) } else { lease << 1 };
            self.put_varints(&[kv.version, zigzag, kv.value.len() as i64]);
        }
        self.bytes.put_u32_le(crc32c(&body(change)));
        self.bytes.put_slice(&kv.key);
        self.last_revision = revision;
    }

    fn put_varints(&mut self, numbers: &[i64]) {
        for number in numbers {
            prost::encoding::encode_varint(*number as u64, &mut self.bytes);
        }
    }
}

fn put_position((revision, sub): Position, bytes: &mut Vec<u8>) {
    bytes.put_i64_le(revision);
    bytes.put_u32_le(sub);
}

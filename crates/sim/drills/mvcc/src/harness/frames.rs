//! Finds the records in the bytes of a data file, by the documented format.

use bytes::{Buf, Bytes};
use quorate_mvcc::{Change, ChangeEvent, EventKind, KeyValue, LeaseId, Revision};

/// The header ends with the length of the body.
pub(crate) const FRAME_HEADER_BYTES: usize = 12;
/// Where the key begins in the body of a put, and in that of a tombstone.
const PUT_KEY_OFFSET: usize = 41;
const TOMBSTONE_KEY_OFFSET: usize = 25;

#[derive(Clone, Debug)]
pub struct Frame {
    pub offset: u64,
    pub len: u64,
    pub revision: Revision,
    pub is_tombstone: bool,
    pub key: Bytes,
    /// Empty for a tombstone.
    pub value: Bytes,
}

impl Frame {
    pub fn end(&self) -> u64 {
        self.offset + self.len
    }

    pub fn holds(&self, kv: &KeyValue) -> bool {
        self.revision == kv.mod_revision && self.key == kv.key
    }
}

/// The whole frames in intact bytes that begin with one.
pub fn frames(bytes: &Bytes) -> Vec<Frame> {
    std::iter::successors(frame_at(bytes, 0), |last| frame_at(bytes, last.end() as usize)).collect()
}

fn frame_at(bytes: &Bytes, offset: usize) -> Option<Frame> {
    let start = offset + FRAME_HEADER_BYTES;
    let body = bytes.get(start..start + length_before(bytes, start)?)?;
    let Change { is_deletion, kv, .. } = parse_body(bytes.slice_ref(body))?;
    Some(Frame {
        offset: offset as u64,
        len: (FRAME_HEADER_BYTES + body.len()) as u64,
        revision: kv.mod_revision,
        is_tombstone: is_deletion,
        key: kv.key,
        value: kv.value,
    })
}

/// The length with which the header of a frame or a block ends.
pub(crate) fn length_before(bytes: &[u8], header_end: usize) -> Option<usize> {
    Some(u32::from_le_bytes(*bytes.get(..header_end)?.last_chunk()?) as usize)
}

/// `None` if the body ends too early.
pub(crate) fn parse_body(mut bytes: Bytes) -> Option<Change> {
    let mod_revision = Revision(bytes.try_get_i64_le().ok()?);
    let sub = bytes.try_get_u32_le().ok()?;
    let is_deletion = bytes.try_get_u8().ok()? == 1;
    let key_len = bytes.try_get_u32_le().ok()? as usize;
    let create_revision = Revision(bytes.try_get_i64_le().ok()?);
    let mut kv = KeyValue { mod_revision, create_revision, ..KeyValue::default() };
    if !is_deletion {
        kv.version = bytes.try_get_i64_le().ok()?;
        kv.lease = LeaseId::from_wire(bytes.try_get_i64_le().ok()?);
    }
    kv.key = bytes.slice_ref(bytes.get(..key_len)?);
    kv.value = bytes.slice(key_len..);
    Some(Change { sub, is_deletion, kv })
}

/// The size of a change in a data file.
pub(crate) fn frame_bytes(event: &ChangeEvent) -> u64 {
    match event.kind {
        EventKind::Put => put_bytes(&event.kv),
        EventKind::Delete => {
            (FRAME_HEADER_BYTES + TOMBSTONE_KEY_OFFSET + event.kv.key.len()) as u64
        }
    }
}

pub(crate) fn put_bytes(kv: &KeyValue) -> u64 {
    (FRAME_HEADER_BYTES + PUT_KEY_OFFSET + kv.key.len() + kv.value.len()) as u64
}

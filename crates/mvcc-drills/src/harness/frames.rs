//! Finds the records in the bytes of a data file, by the documented format.

use bytes::{Buf, Bytes};
use quorate_mvcc::{Event, EventKind, KeyValue, Revision};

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
    let (header, rest) = bytes[offset..].split_at_checked(FRAME_HEADER_BYTES)?;
    let body = rest.get(..header.get(8..)?.get_u32_le() as usize)?;
    let mut fields = body.get(..TOMBSTONE_KEY_OFFSET)?;
    let revision = Revision(fields.get_i64_le());
    let _sub_revision = fields.get_u32_le();
    let key_offset = if fields.get_u8() == 0 { PUT_KEY_OFFSET } else { TOMBSTONE_KEY_OFFSET };
    let (key, value) = body.get(key_offset..)?.split_at_checked(fields.get_u32_le() as usize)?;
    Some(Frame {
        offset: offset as u64,
        len: (FRAME_HEADER_BYTES + body.len()) as u64,
        revision,
        is_tombstone: key_offset == TOMBSTONE_KEY_OFFSET,
        key: bytes.slice_ref(key),
        value: bytes.slice_ref(value),
    })
}

/// The size of a change in a data file.
pub(crate) fn frame_bytes(event: &Event) -> u64 {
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

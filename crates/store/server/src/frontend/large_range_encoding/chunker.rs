//! Puts keys into the gaps of an envelope, a chunk of the message at a time.

use quorate_proto::mvccpb::KeyValue;

use super::{Envelope, Format};
use crate::api::large_range::CHUNK_BYTES;

/// Extra capacity for the last key of a chunk, which avoids a reallocation.
pub(super) const SPARE_BYTES: usize = CHUNK_BYTES / 4;

pub(super) struct Chunker {
    format: Format,
    envelope: std::vec::IntoIter<Vec<u8>>,
    /// The gap of the last key.
    gap: Option<usize>,
    chunk: Vec<u8>,
}

impl Chunker {
    pub(super) fn new(format: Format, envelope: Envelope) -> Chunker {
        Chunker { format, envelope: envelope.into_iter(), gap: None, chunk: Vec::new() }
    }

    /// Adds a key as the field of this number. Returns the chunk if that has filled it.
    pub(super) fn add(&mut self, gap: usize, field: u32, kv: &KeyValue) -> Option<Vec<u8>> {
        if self.chunk.is_empty() {
            self.chunk.reserve(CHUNK_BYTES + SPARE_BYTES);
        }
        if self.gap.replace(gap) == Some(gap) {
            self.chunk.extend_from_slice(self.format.separator);
        } else {
            self.add_envelope();
        }
        (self.format.key_value)(field, kv, &mut self.chunk);
        (self.chunk.len() >= CHUNK_BYTES).then(|| std::mem::take(&mut self.chunk))
    }

    /// The last chunk, which may be empty.
    pub(super) fn finish(mut self) -> Vec<u8> {
        self.add_envelope();
        self.chunk
    }

    fn add_envelope(&mut self) {
        self.chunk.extend(self.envelope.next().expect("an answer has the keys that were measured"));
    }
}

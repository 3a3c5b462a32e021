//! The messages of a WebSocket (RFC 6455). A client masks its own, so they are no text on the wire.

use flate2::{Decompress, FlushDecompress, Status};
use quorate_trace::capture::Side;

use crate::conversation::Conversation;
use crate::reader::Reader;
use crate::unknown;

const FINAL: u8 = 0x80;
const COMPRESSED: u8 = 0x40;
/// Pings and closes have this bit in their opcode.
const CONTROL: u8 = 0x08;
const MASKED: u8 = 0x80;
/// A sender omits this end of each compressed message (RFC 7692, section 7.2.1).
const EMPTY_BLOCK: &[u8] = &[0, 0, 0xff, 0xff];
const MAX_INFLATED_BYTES: usize = 1 << 20;

#[derive(Default)]
struct Frame {
    flags: u8,
    payload: Vec<u8>,
}

pub(super) fn decode(conversation: &mut Conversation<'_>) {
    for side in [Side::Client, Side::Server] {
        let mut inflater = Inflater::new();
        let mut joined = Frame::default();
        while let Some(frame) = conversation.stream(side).read(frame) {
            if frame.flags & CONTROL != 0 {
                continue;
            }
            joined.flags |= frame.flags;
            joined.payload.extend(frame.payload);
            if joined.flags & FINAL != 0 {
                let Frame { flags, payload } = std::mem::take(&mut joined);
                let plain = if flags & COMPRESSED == 0 {
                    Some(&payload[..])
                } else {
                    inflater.inflate(&payload)
                };
                let len = plain.unwrap_or(&payload).len();
                let steps = conversation.stream(side).steps();
                conversation
                    .add_one_way(side, unknown::describe(plain.unwrap_or_default(), len, steps));
            }
        }
    }
}

/// Decompresses the messages of one side.
struct Inflater {
    /// A message may refer to earlier ones, so none is read after one that could not be.
    stream: Option<Decompress>,
    buffer: Vec<u8>,
}

impl Inflater {
    fn new() -> Inflater {
        Inflater { stream: Some(Decompress::new(false)), buffer: Vec::new() }
    }

    fn inflate(&mut self, payload: &[u8]) -> Option<&[u8]> {
        let mut stream = self.stream.take()?;
        self.buffer.resize(MAX_INFLATED_BYTES, 0);
        let before = stream.total_out();
        let input = [payload, EMPTY_BLOCK].concat();
        let status = stream.decompress(&input, &mut self.buffer, FlushDecompress::Sync).ok()?;
        let len = (stream.total_out() - before) as usize;
        if len == MAX_INFLATED_BYTES {
            return None;
        }
        self.stream = (status != Status::StreamEnd).then_some(stream);
        Some(&self.buffer[..len])
    }
}

fn frame(reader: &mut Reader<'_>) -> Option<Frame> {
    let flags = reader.byte()?;
    let size = reader.byte()?;
    let len = match size & !MASKED {
        126 => reader.big_endian(2)? as usize,
        127 => reader.big_endian(8)? as usize,
        len => len.into(),
    };
    let mask = if size & MASKED == 0 { &[0] } else { reader.take(4)? };
    let bytes = reader.take(len)?.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask);
    Some(Frame { flags, payload: bytes.collect() })
}

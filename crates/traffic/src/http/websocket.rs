//! The messages of a WebSocket (RFC 6455). A client masks its own, so they are no text on the wire.

use quorate_page::trace::capture::Side;

use crate::conversation::Conversation;
use crate::reader::Reader;
use crate::text::MAX_SHOWN_BYTES;
use crate::unknown;

const FINAL: u8 = 0x80;
const COMPRESSED: u8 = 0x40;
/// Pings and closes have this bit in their opcode.
const CONTROL: u8 = 0x08;
const MASKED: u8 = 0x80;

#[derive(Default)]
struct Frame {
    flags: u8,
    beginning: Vec<u8>,
    len: usize,
}

pub(super) fn decode(conversation: &mut Conversation<'_>) {
    for side in [Side::Client, Side::Server] {
        let mut joined = Frame::default();
        while let Some(frame) = conversation.stream(side).read(frame) {
            if frame.flags & CONTROL != 0 {
                continue;
            }
            joined.flags |= frame.flags;
            joined.len += frame.len;
            if joined.flags & COMPRESSED == 0 {
                joined.beginning.extend(frame.beginning);
            }
            if joined.flags & FINAL != 0 {
                let Frame { beginning, len, .. } = std::mem::take(&mut joined);
                let steps = conversation.stream(side).steps();
                conversation.add_one_way(side, unknown::describe(&beginning, len, steps));
            }
        }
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
    Some(Frame { flags, beginning: bytes.take(MAX_SHOWN_BYTES).collect(), len })
}

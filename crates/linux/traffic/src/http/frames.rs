//! Sorts the frames that one side of HTTP/2 has sent by their streams (RFC 9113, section 6).

use std::collections::BTreeMap;

use quorate_trace::capture::Side;

use super::headers::Headers;
use super::hpack::{self, HeaderTable};
use crate::conversation::{Conversation, Message, Steps};
use crate::reader::Reader;
use crate::text;

pub(crate) const FRAME_HEADER_BYTES: usize = 9;

pub(crate) const DATA: u8 = 0;
pub(crate) const HEADERS: u8 = 1;
pub(crate) const RST_STREAM: u8 = 3;
pub(crate) const SETTINGS: u8 = 4;
pub(crate) const PUSH_PROMISE: u8 = 5;
const GOAWAY: u8 = 7;
pub(crate) const WINDOW_UPDATE: u8 = 8;
pub(crate) const CONTINUATION: u8 = 9;
/// `PRIORITY_UPDATE` of RFC 9218. A higher type most likely means that the bytes are no frame.
const LAST_KNOWN_TYPE: u8 = 0x10;

pub(crate) const END_STREAM: u8 = 0x1;
pub(crate) const END_HEADERS: u8 = 0x4;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;

const ERRORS: &[&str] = &[
    "NO_ERROR",
    "PROTOCOL_ERROR",
    "INTERNAL_ERROR",
    "FLOW_CONTROL_ERROR",
    "SETTINGS_TIMEOUT",
    "STREAM_CLOSED",
    "FRAME_SIZE_ERROR",
    "REFUSED_STREAM",
    "CANCEL",
    "COMPRESSION_ERROR",
    "CONNECT_ERROR",
    "ENHANCE_YOUR_CALM",
    "INADEQUATE_SECURITY",
    "HTTP_1_1_REQUIRED",
];

/// What one side has sent on one stream.
#[derive(Default)]
pub(super) struct HalfStream<'a> {
    /// With the trailers.
    pub(super) headers: Headers,
    pub(super) began: Option<Steps>,
    pub(super) data: Vec<(&'a [u8], Steps)>,
    pub(super) ended: Option<Steps>,
    pub(super) reset: Option<Message>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct FrameHeader {
    /// That of the payload with its padding.
    pub(crate) len: usize,
    pub(crate) kind: u8,
    pub(crate) flags: u8,
    pub(crate) stream: u64,
}

pub(crate) struct Frame<'a> {
    pub(crate) header: FrameHeader,
    payload: &'a [u8],
}

pub(super) fn read_streams<'a>(
    conversation: &mut Conversation<'a>,
    side: Side,
) -> BTreeMap<u64, HalfStream<'a>> {
    let mut table = HeaderTable::default();
    let mut streams = BTreeMap::<u64, HalfStream<'a>>::new();
    while let Some((frame, headers)) =
        conversation.stream(side).read(|reader| frame_with_headers(reader, &mut table))
    {
        let steps = conversation.stream(side).steps();
        let half = streams.entry(frame.header.stream).or_default();
        match (frame.header.kind, frame.payload) {
            (DATA, [_, ..]) => half.data.push((frame.payload, steps)),
            (HEADERS, _) => {
                half.headers.0.extend(headers.0);
                half.began.get_or_insert(steps);
            }
            (RST_STREAM, [.., code]) => {
                half.reset.get_or_insert(steps.message(format!("RST_STREAM {}", error(*code))));
            }
            (GOAWAY, [_, _, _, _, 0, 0, 0, code @ 1..=u8::MAX, reason @ ..]) => {
                let text = format!("GOAWAY {} {}", error(*code), text::payload(reason));
                conversation.add_last_read(side, text);
            }
            _ => {}
        }
        if frame.header.ends_stream() {
            half.ended = Some(steps);
        }
    }
    streams
}

fn error(code: u8) -> String {
    ERRORS.get(usize::from(code)).map_or(code.to_string(), |name| (*name).to_owned())
}

pub(crate) fn frame_with_headers<'a>(
    reader: &mut Reader<'a>,
    table: &mut HeaderTable,
) -> Option<(Frame<'a>, Headers)> {
    let first = frame(reader)?;
    let block_start = match first.header.kind {
        HEADERS if first.header.flags & PRIORITY != 0 => 5,
        HEADERS => 0,
        PUSH_PROMISE => 4,
        _ => return Some((first, Headers::default())),
    };
    let mut block = first.payload.get(block_start..)?.to_vec();
    let mut flags = first.header.flags;
    while flags & END_HEADERS == 0 {
        let next = frame(reader).filter(|next| next.header.kind == CONTINUATION)?;
        block.extend(next.payload);
        flags = next.header.flags;
    }
    Some((first, hpack::decode(table, &block)?))
}

fn frame<'a>(reader: &mut Reader<'a>) -> Option<Frame<'a>> {
    let header = frame_header(reader).filter(|header| header.kind <= LAST_KNOWN_TYPE)?;
    let mut payload = reader.take(header.len)?;
    if matches!(header.kind, DATA | HEADERS | PUSH_PROMISE) && header.flags & PADDED != 0 {
        let (padding, padded) = payload.split_first()?;
        payload = &padded[..padded.len().checked_sub(usize::from(*padding))?];
    }
    Some(Frame { header, payload })
}

pub(crate) fn frame_header(reader: &mut Reader<'_>) -> Option<FrameHeader> {
    Some(FrameHeader {
        len: reader.big_endian(3)? as usize,
        kind: reader.byte()?,
        flags: reader.byte()?,
        stream: reader.big_endian(4)?,
    })
}

impl FrameHeader {
    pub(crate) fn ends_stream(self) -> bool {
        matches!(self.kind, DATA | HEADERS) && self.flags & END_STREAM != 0
    }
}

impl HalfStream<'_> {
    pub(super) fn body(&self) -> Vec<u8> {
        Vec::from_iter(self.data.iter().map(|(bytes, _)| *bytes)).concat()
    }
}

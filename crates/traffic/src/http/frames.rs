//! Sorts the frames that one side of HTTP/2 has sent by their streams (RFC 9113, section 6).

use std::collections::BTreeMap;

use httlib_hpack::table::Table;
use quorate_page::trace::capture::Side;

use super::headers::Headers;
use super::hpack;
use crate::conversation::{Conversation, Message, Steps};
use crate::reader::Reader;
use crate::text;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const PUSH_PROMISE: u8 = 5;
const GOAWAY: u8 = 7;
const CONTINUATION: u8 = 9;
/// `PRIORITY_UPDATE` of RFC 9218. A higher type most likely means that the bytes are no frame.
const LAST_KNOWN_TYPE: u8 = 0x10;

const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;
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

struct Frame<'a> {
    kind: u8,
    flags: u8,
    stream: u64,
    payload: &'a [u8],
}

pub(super) fn read_streams<'a>(
    conversation: &mut Conversation<'a>,
    side: Side,
) -> BTreeMap<u64, HalfStream<'a>> {
    let mut table = Table::default();
    let mut streams = BTreeMap::<u64, HalfStream<'a>>::new();
    while let Some((frame, headers)) =
        conversation.stream(side).read(|reader| frame_with_headers(reader, &mut table))
    {
        let steps = conversation.stream(side).steps();
        let half = streams.entry(frame.stream).or_default();
        match (frame.kind, frame.payload) {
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
        if matches!(frame.kind, DATA | HEADERS) && frame.flags & END_STREAM != 0 {
            half.ended = Some(steps);
        }
    }
    streams
}

fn error(code: u8) -> String {
    ERRORS.get(usize::from(code)).map_or(code.to_string(), |name| (*name).to_owned())
}

fn frame_with_headers<'a>(
    reader: &mut Reader<'a>,
    table: &mut Table<'_>,
) -> Option<(Frame<'a>, Headers)> {
    let first = frame(reader)?;
    let block_start = match first.kind {
        HEADERS if first.flags & PRIORITY != 0 => 5,
        HEADERS => 0,
        PUSH_PROMISE => 4,
        _ => return Some((first, Headers::default())),
    };
    let mut block = first.payload.get(block_start..)?.to_vec();
    let mut flags = first.flags;
    while flags & END_HEADERS == 0 {
        let next = frame(reader).filter(|next| next.kind == CONTINUATION)?;
        block.extend(next.payload);
        flags = next.flags;
    }
    Some((first, hpack::decode(table, &block)?))
}

fn frame<'a>(reader: &mut Reader<'a>) -> Option<Frame<'a>> {
    let len = reader.big_endian(3)?;
    let kind = reader.byte().filter(|kind| *kind <= LAST_KNOWN_TYPE)?;
    let flags = reader.byte()?;
    let stream = reader.big_endian(4)?;
    let mut payload = reader.take(len as usize)?;
    if matches!(kind, DATA | HEADERS | PUSH_PROMISE) && flags & PADDED != 0 {
        let (padding, padded) = payload.split_first()?;
        payload = &padded[..padded.len().checked_sub(usize::from(*padding))?];
    }
    Some(Frame { kind, flags, stream, payload })
}

impl HalfStream<'_> {
    pub(super) fn body(&self) -> Vec<u8> {
        Vec::from_iter(self.data.iter().map(|(bytes, _)| *bytes)).concat()
    }
}

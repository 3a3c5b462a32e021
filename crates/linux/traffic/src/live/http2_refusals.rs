//! Takes streams out of a connection of HTTP/2, and answers them, while the other streams go on.
//!
//! A client may skip the numbers of streams, so the server misses nothing. But the two ends share
//! other state:
//!
//! - The headers of a refused request have changed the client's table of HPACK, and not the
//!   server's. So all later headers are passed on as literals, which need no table.
//! - A refusal consists of literals too, so the tables of the other direction stay equal.
//! - The data of a refused request has used up some of the connection's window. The server will
//!   never give that back, so it is done here.

use std::collections::BTreeSet;
use std::mem::take;

use super::boundaries::Refusal;
use super::protocol::{MAX_ENTRIES, Output};
use crate::http::frames::{
    CONTINUATION, DATA, END_HEADERS, END_STREAM, FRAME_HEADER_BYTES, FrameHeader, HEADERS,
    RST_STREAM, SETTINGS, WINDOW_UPDATE,
};
use crate::http::headers::Headers;
use crate::http::hpack::{self, INITIAL_TABLE_BYTES};

/// Every peer has to accept a frame of this size (RFC 9113, section 4.2).
const MAX_PAYLOAD_BYTES: usize = 16 << 10;
const SETTING_BYTES: usize = 6;
const SETTINGS_HEADER_TABLE_SIZE: u8 = 1;
const NO_ERROR: [u8; 4] = [0; 4];

#[derive(Clone, Debug, Default)]
pub(super) struct Refusals {
    /// The latest ones that were refused.
    streams: BTreeSet<u64>,
    unsent: Vec<Unsent>,
    dropped_data_bytes: u32,
    /// The server's settings have to be the first frame that the client gets.
    has_server_preface: bool,
    /// A client that has asked for a smaller table expects the next headers to confirm that.
    unconfirmed_table_bytes: Option<u32>,
}

#[derive(Clone, Debug)]
struct Unsent {
    request: FrameHeader,
    fields: &'static [(&'static str, &'static str)],
}

impl Refusals {
    /// From then on, the server gets only what is relayed here.
    pub(super) fn has_any(&self) -> bool {
        !self.streams.is_empty()
    }

    pub(super) fn has_space(&self) -> bool {
        self.unsent.len() < MAX_ENTRIES
    }

    pub(super) fn refuse(&mut self, request: FrameHeader, headers: &Headers, refusal: Refusal) {
        self.unsent.push(Unsent { request, fields: fields(refusal, headers.is_grpc()) });
        self.streams.insert(request.stream);
        if self.streams.len() > MAX_ENTRIES {
            self.streams.pop_first();
        }
    }

    pub(super) fn relay_headers(
        &self,
        first: FrameHeader,
        headers: &Headers,
        output: &mut Output<'_>,
    ) {
        if self.has_any() && !self.streams.contains(&first.stream) {
            // An empty table meets any limit that the server may have set.
            let block = hpack::encode_literals(Some(0), &headers.0);
            let frames = header_frames(first.flags & END_STREAM, first.stream, &block);
            output.relayed.bytes.extend(frames);
        }
    }

    /// Takes each frame of the client that has no headers.
    pub(super) fn relay_frame(
        &mut self,
        header: FrameHeader,
        frame: &[u8],
        output: &mut Output<'_>,
    ) {
        if header.kind == SETTINGS {
            self.note_settings(&frame[FRAME_HEADER_BYTES..]);
        }
        let is_refused = self.streams.contains(&header.stream);
        if is_refused && header.kind == DATA {
            self.dropped_data_bytes = self.dropped_data_bytes.saturating_add(header.len as u32);
        } else if !is_refused && self.has_any() {
            output.relayed.bytes.extend_from_slice(frame);
        }
    }

    pub(super) fn note_server_frame(&mut self, header: FrameHeader) {
        self.has_server_preface = true;
        if header.kind == HEADERS {
            self.unconfirmed_table_bytes = None;
        }
    }

    /// May be called only where the server could begin any frame.
    pub(super) fn send(&mut self, output: &mut Output<'_>) {
        if !self.has_server_preface {
            return;
        }
        for Unsent { request, fields } in take(&mut self.unsent) {
            let block = hpack::encode_literals(self.unconfirmed_table_bytes, fields);
            output.send_to_client(&header_frames(END_STREAM, request.stream, &block));
            if !request.ends_stream() {
                // This asks the client to keep the rest of its request (RFC 9113, section 8.1).
                output.send_to_client(&frame(RST_STREAM, 0, request.stream, &NO_ERROR));
            }
        }
        if let bytes @ 1.. = take(&mut self.dropped_data_bytes) {
            output.send_to_client(&frame(WINDOW_UPDATE, 0, 0, &bytes.to_be_bytes()));
        }
    }

    fn note_settings(&mut self, payload: &[u8]) {
        for setting in payload.as_chunks::<SETTING_BYTES>().0 {
            if let [0, SETTINGS_HEADER_TABLE_SIZE, value @ ..] = *setting {
                let bytes = u32::from_be_bytes(value);
                self.unconfirmed_table_bytes = (bytes < INITIAL_TABLE_BYTES).then_some(bytes);
            }
        }
    }
}

fn fields(refusal: Refusal, is_grpc: bool) -> &'static [(&'static str, &'static str)] {
    const OK: (&str, &str) = (":status", "200");
    const GRPC: (&str, &str) = ("content-type", "application/grpc");
    match (refusal, is_grpc) {
        (Refusal::Unavailable, false) => &[(":status", "503")],
        (Refusal::TooManyRequests, false) => &[(":status", "429"), ("retry-after", "1")],
        (Refusal::Unavailable, true) => {
            &[OK, GRPC, ("grpc-status", "14"), ("grpc-message", "unavailable")]
        }
        (Refusal::TooManyRequests, true) => {
            &[OK, GRPC, ("grpc-status", "8"), ("grpc-message", "too many requests")]
        }
    }
}

fn header_frames(mut flags: u8, stream: u64, block: &[u8]) -> Vec<u8> {
    let mut frames = Vec::new();
    let mut parts = block.chunks(MAX_PAYLOAD_BYTES);
    while let Some(part) = parts.next() {
        let kind = if frames.is_empty() { HEADERS } else { CONTINUATION };
        let end = if parts.len() == 0 { END_HEADERS } else { 0 };
        frames.extend(frame(kind, take(&mut flags) | end, stream, part));
    }
    frames
}

fn frame(kind: u8, flags: u8, stream: u64, payload: &[u8]) -> Vec<u8> {
    let len = (payload.len() as u32).to_be_bytes();
    [&len[1..], &[kind, flags], &(stream as u32).to_be_bytes(), payload].concat()
}

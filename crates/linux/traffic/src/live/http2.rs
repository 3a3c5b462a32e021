//! Follows the streams of HTTP/2 and gRPC.

use std::collections::BTreeMap;
use std::mem::take;

use quorate_trace::capture::Side;

use super::boundaries::Request;
use super::http2_refusals::Refusals;
use super::protocol::{Answer, MAX_ENTRIES, Output, Protocol};
use super::shapes;
use super::statuses::Status;
use super::units::{MAX_KEPT_BYTES, Unit};
use crate::http::frames::{
    CONTINUATION, DATA, END_HEADERS, FRAME_HEADER_BYTES, FrameHeader, HEADERS, PUSH_PROMISE,
    RST_STREAM, SETTINGS, frame_header, frame_with_headers,
};
use crate::http::headers::Headers;
use crate::http::hpack::{HeaderTable, MAX_HEADER_BYTES};
use crate::http::http2::{PREFACE, begins};
use crate::reader::Reader;

#[derive(Clone, Debug, Default)]
pub(super) struct Http2 {
    has_preface: bool,
    /// That of the client's headers.
    table: HeaderTable,
    /// The client's frames of a header block that has not ended.
    header_frames: Vec<u8>,
    /// The first frame of such a block of the server.
    server_headers: Option<FrameHeader>,
    server_blocks: ServerBlocks,
    last_stream: u64,
    unfinished: BTreeMap<u64, Request>,
    awaited: BTreeMap<u64, Answer>,
    refusals: Refusals,
}

/// Decodes the server's headers. Only statuses depend on them, so the connection is still followed
/// if that fails.
#[derive(Clone, Debug, Default)]
struct ServerBlocks {
    table: HeaderTable,
    /// Those of a block that has not ended.
    frames: Vec<u8>,
    has_failed: bool,
}

impl Protocol for Http2 {
    fn next_unit(&self, from: Side) -> Unit {
        if from == Side::Client && !self.has_preface {
            return Unit::Bytes(PREFACE.len());
        }
        Unit::Message {
            header_bytes: FRAME_HEADER_BYTES,
            len: |header| Some(FRAME_HEADER_BYTES + frame_header(&mut Reader::new(header))?.len),
            // A withheld frame has to be passed on whole. The format allows 16 MiB.
            max_kept_bytes: if from == Side::Client { usize::MAX } else { MAX_KEPT_BYTES },
        }
    }

    fn handle_client(&mut self, frame: &[u8], output: &mut Output<'_>) -> Option<()> {
        if !self.has_preface {
            self.has_preface = true;
            return begins(frame).then_some(());
        }
        let header = frame_header(&mut Reader::new(frame))?;
        if header.kind == HEADERS || !self.header_frames.is_empty() {
            self.collect_headers(header, frame, output)?;
        } else {
            self.refusals.relay_frame(header, frame, output);
            self.end_request_at(header, output);
        }
        self.send_due_refusals(output);
        Some(())
    }

    fn handle_server(&mut self, frame: &[u8], output: &mut Output<'_>) -> Option<()> {
        let header = frame_header(&mut Reader::new(frame))?;
        self.refusals.note_server_frame(header);
        if matches!(header.kind, HEADERS | DATA | RST_STREAM)
            && let Some(answer) = self.awaited.get_mut(&header.stream)
        {
            output.start_message();
            output.begin_answer(answer);
        }
        let first = self.server_headers.take().unwrap_or(header);
        let has_headers = matches!(header.kind, HEADERS | PUSH_PROMISE | CONTINUATION);
        let status = if has_headers {
            let headers = self.server_blocks.add(header, frame).filter(|_| first.kind == HEADERS);
            headers.as_ref().and_then(Status::of_http)
        } else {
            // A stream of gRPC may never get to its status, so its first message stands for that.
            let is_message = header.kind == DATA && header.len > 0;
            (is_message && !self.server_blocks.has_failed).then_some(Status::Success)
        };
        if let Some((answer, status)) = self.awaited.get_mut(&first.stream).zip(status) {
            output.note_status(answer, status);
        }
        if has_headers && header.flags & END_HEADERS == 0 {
            self.server_headers = Some(first);
        } else if first.ends_stream() || first.kind == RST_STREAM {
            output.end_answer(self.forget(first.stream).unwrap_or_default());
        }
        self.send_due_refusals(output);
        Some(())
    }

    fn withholds(&self) -> bool {
        self.refusals.has_any()
    }
}

impl ServerBlocks {
    /// Returns the headers of the block that this frame ends.
    fn add(&mut self, header: FrameHeader, frame: &[u8]) -> Option<Headers> {
        self.has_failed |= self.frames.len() > MAX_HEADER_BYTES;
        if self.has_failed {
            return None;
        }
        self.frames.extend_from_slice(frame);
        if header.flags & END_HEADERS == 0 {
            return None;
        }
        let frames = take(&mut self.frames);
        let decoded = frame_with_headers(&mut Reader::new(&frames), &mut self.table);
        self.has_failed = decoded.is_none();
        decoded.map(|(_, headers)| headers)
    }
}

impl Http2 {
    /// A server of gRPC sends its settings without waiting for the client.
    pub(super) fn is_server_preface(first_write: &[u8]) -> bool {
        let header = frame_header(&mut Reader::new(first_write));
        matches!(header, Some(FrameHeader { kind: SETTINGS, flags: 0, stream: 0, .. }))
    }

    /// Stream 1 answers the request of HTTP/1 that has switched to this version.
    pub(super) fn after_upgrade(answer: Answer) -> Http2 {
        Http2 { last_stream: 1, awaited: [(1, answer)].into(), ..Http2::default() }
    }

    fn collect_headers(
        &mut self,
        header: FrameHeader,
        frame: &[u8],
        output: &mut Output<'_>,
    ) -> Option<()> {
        if self.header_frames.is_empty() || self.withholds() {
            output.start_message();
        }
        self.header_frames.extend_from_slice(frame);
        if self.header_frames.len() > MAX_HEADER_BYTES {
            return None;
        }
        if header.flags & END_HEADERS == 0 { Some(()) } else { self.handle_headers(output) }
    }

    fn handle_headers(&mut self, output: &mut Output<'_>) -> Option<()> {
        let frames = take(&mut self.header_frames);
        let (first, headers) = frame_with_headers(&mut Reader::new(&frames), &mut self.table)?;
        let header = first.header;
        // The headers of an earlier stream are its trailers.
        if header.stream > self.last_stream {
            self.last_stream = header.stream;
            match output.begin_or_refuse(shapes::of_http(&headers), self.refusals.has_space()) {
                Ok(request) if self.awaited.len() < MAX_ENTRIES => {
                    self.unfinished.insert(header.stream, request.clone());
                    self.awaited.insert(header.stream, Answer::to(Some(request)));
                }
                Ok(_) => {}
                Err(refusal) => self.refusals.refuse(header, &headers, refusal),
            }
        }
        self.refusals.relay_headers(header, &headers, output);
        self.end_request_at(header, output);
        Some(())
    }

    fn end_request_at(&mut self, header: FrameHeader, output: &mut Output<'_>) {
        if header.ends_stream() {
            output.end_request(self.unfinished.remove(&header.stream));
        } else if header.kind == RST_STREAM {
            self.forget(header.stream);
        }
    }

    fn forget(&mut self, stream: u64) -> Option<Answer> {
        self.unfinished.remove(&stream);
        self.awaited.remove(&stream)
    }

    fn send_due_refusals(&mut self, output: &mut Output<'_>) {
        if output.is_server_between_units && self.server_headers.is_none() {
            self.refusals.send(output);
        }
    }
}

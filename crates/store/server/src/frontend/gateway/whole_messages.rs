//! Holds the bytes of a WebSocket back until a message is whole, within the limits of a message and
//! the budget of uploads.
//!
//! A ping between the fragments of a message waits for the last of them.

use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::time::{Sleep, sleep};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::OpCode;
use tonic::Status;

use super::requests::too_large;
use crate::frontend::message_limits::MessageLimits;
use crate::frontend::upload_budget::Upload;

/// The reading half of a WebSocket. A refusal is an error with a [`Status`] in it.
pub(super) struct WholeMessages<R> {
    reader: R,
    limits: MessageLimits,
    frames: FrameBoundaries,
    /// Whole messages that the library has not read yet.
    whole: Bytes,
    upload: Upload,
    /// Runs while a message is incomplete.
    timer: Option<Pin<Box<Sleep>>>,
}

/// Finds the ends of messages in the pieces of a WebSocket.
#[derive(Default)]
struct FrameBoundaries {
    /// The bytes of a frame's header, while it is incomplete.
    header: Vec<u8>,
    /// The bytes that the current frame's payload still lacks.
    missing: u64,
    /// The size of the current message up to the end of the current frame, with the headers of all
    /// frames but the first: empty frames must not make a message endless.
    message_bytes: u64,
    /// Whether a further fragment has to follow.
    is_fragmented: bool,
}

impl<R> WholeMessages<R> {
    pub(super) fn new(reader: R, limits: MessageLimits, upload: Upload) -> WholeMessages<R> {
        let frames = FrameBoundaries::default();
        WholeMessages { reader, limits, frames, whole: Bytes::new(), upload, timer: None }
    }

    pub(super) fn into_inner(self) -> R {
        self.reader
    }

    fn accept(&mut self, piece: &[u8]) -> Result<(), Status> {
        let end = self.frames.last_end(piece, self.limits.max_bytes)?;
        if end > 0 {
            self.whole = self.upload.finish(Bytes::copy_from_slice(&piece[..end]))?;
            self.timer = None;
        }
        Ok(self.upload.push(&piece[end..])?)
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for WholeMessages<R> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        while this.whole.is_empty() {
            let mut piece = ReadBuf::new(into.initialize_unfilled());
            if Pin::new(&mut this.reader).poll_read(context, &mut piece)?.is_pending() {
                if this.upload.len() == 0 {
                    return Poll::Pending;
                }
                let timer = this.timer.get_or_insert_with(|| Box::pin(sleep(this.limits.timeout)));
                ready!(timer.as_mut().poll(context));
                return Poll::Ready(Err(io::Error::other(this.limits.too_slow())));
            }
            if piece.filled().is_empty() {
                return Poll::Ready(Ok(()));
            }
            this.accept(piece.filled()).map_err(io::Error::other)?;
        }
        let length = this.whole.len().min(into.remaining());
        into.put_slice(&this.whole[..length]);
        this.whole.advance(length);
        if this.whole.is_empty() {
            this.whole = Bytes::new();
        }
        Poll::Ready(Ok(()))
    }
}

impl FrameBoundaries {
    /// Consumes a piece. Returns the end of the last message in it, or 0 if it ends none.
    fn last_end(&mut self, piece: &[u8], max_bytes: usize) -> Result<usize, Status> {
        let mut end = 0;
        let mut passed = 0;
        while let Some(byte) = piece.get(passed) {
            if self.missing > 0 {
                let payload = self.missing.min((piece.len() - passed) as u64);
                self.missing -= payload;
                passed += payload as usize;
            } else {
                self.add_to_header(*byte)?;
                passed += 1;
            }
            if self.message_bytes > max_bytes as u64 {
                return Err(too_large(max_bytes));
            }
            if self.header.is_empty() && self.missing == 0 && !self.is_fragmented {
                self.message_bytes = 0;
                end = passed;
            }
        }
        Ok(end)
    }

    fn add_to_header(&mut self, byte: u8) -> Result<(), Status> {
        self.header.push(byte);
        self.message_bytes += u64::from(self.is_fragmented);
        let parsed = FrameHeader::parse(&mut Cursor::new(&self.header))
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let Some((header, length)) = parsed else { return Ok(()) };
        self.header.clear();
        self.missing = length;
        self.message_bytes = self.message_bytes.saturating_add(length);
        if matches!(header.opcode, OpCode::Data(_)) {
            self.is_fragmented = !header.is_final;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tonic::Code;

    use super::*;
    use crate::frontend::upload_budget::UploadBudget;

    /// A text, a ping, and a text in two fragments with a ping between them.
    const MESSAGES: [&[u8]; 3] = [b"\x81\x02ab", b"\x89\0", b"\x01\x01c\x89\0\x80\x01d"];

    #[test]
    fn messages_are_told_apart_however_they_are_cut() {
        let bytes = MESSAGES.concat();
        for cut in 0..=bytes.len() {
            let mut frames = FrameBoundaries::default();
            let (first, second) = bytes.split_at(cut);
            let expected = [0, 4, 6, bytes.len()].into_iter().rfind(|end| *end <= cut);
            assert_eq!(frames.last_end(first, 9).ok(), expected);
            assert_eq!(frames.last_end(second, 9).ok(), Some(second.len()));
        }
    }

    #[tokio::test]
    async fn a_message_that_is_too_large_endless_or_late_is_refused() {
        let limits = MessageLimits { max_bytes: 9, timeout: Duration::from_millis(10) };
        for (sent, expected) in [
            (&b"\x81\x0a"[..], Code::ResourceExhausted),
            (b"\x01\0\0\0\0\0\0\0\0\0\0\0", Code::ResourceExhausted),
            (b"\x81\x09abc", Code::DeadlineExceeded),
        ] {
            let (mut client, socket) = tokio::io::duplex(64);
            client.write_all(sent).await.expect("there is space");
            let mut messages = WholeMessages::new(socket, limits, UploadBudget::new(0, 9).begin());
            let error = messages.read_u8().await.expect_err("no byte is passed on");
            assert_eq!(error.downcast::<Status>().expect("it is a refusal").code(), expected);
        }
    }
}

//! Limits the messages of a gRPC request: their size before and after decompression, the time that
//! each takes to arrive, and their number if the method takes only one. Services get only whole
//! messages.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Frame};
use tokio::time::{Sleep, sleep};
use tonic::Status;
use tonic::codegen::StdError;

use super::compression::{COMPRESSED_FLAG, decompress};
use super::upload_budget::Upload;
use crate::metrics::Method;
use crate::net::codec::PREFIX_BYTES;

/// How long a client may take to send one message.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// The limits for one message of a client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MessageLimits {
    pub(super) max_bytes: usize,
    pub(super) timeout: Duration,
}

impl MessageLimits {
    pub(super) fn new(max_bytes: usize) -> MessageLimits {
        MessageLimits { max_bytes, timeout: MESSAGE_TIMEOUT }
    }

    pub(super) fn too_slow(self) -> Status {
        let timeout = self.timeout;
        Status::deadline_exceeded(format!("the request has not arrived in full within {timeout:?}"))
    }
}

/// Finds the ends of messages in the pieces of a gRPC stream.
#[derive(Debug, Default)]
pub(super) struct MessageBoundaries {
    prefix: [u8; PREFIX_BYTES],
    /// The number of bytes consumed of the current message, including its prefix.
    passed: usize,
}

impl MessageBoundaries {
    /// How many messages end in the next piece.
    pub(super) fn count_ends(&mut self, mut chunk: &[u8]) -> u64 {
        let mut ends = 0;
        while let Some(end) = self.pass(chunk) {
            (ends, chunk) = (ends + 1, &chunk[end..]);
        }
        ends
    }

    /// Consumes `chunk` up to the end of the current message. Returns the offset of that end, if it
    /// is in the piece.
    fn pass(&mut self, chunk: &[u8]) -> Option<usize> {
        if let Some(missing) = self.prefix.get_mut(self.passed..) {
            missing.iter_mut().zip(chunk).for_each(|(missing, byte)| *missing = *byte);
        }
        let before = self.passed;
        self.passed += chunk.len();
        let whole = PREFIX_BYTES.saturating_add(self.length());
        (self.passed >= whole).then(|| {
            self.passed = 0;
            whole - before
        })
    }

    /// The length in the latest prefix; valid only if that prefix is complete.
    fn length(&self) -> usize {
        let [_, length @ ..] = self.prefix;
        u32::from_be_bytes(length) as usize
    }
}

type NextFrame = Option<Result<Frame<Bytes>, Status>>;

/// The body of a gRPC request, decompressed and within its limits.
pub(super) struct LimitedMessages<B> {
    /// `None` after an error, or after the only message.
    body: Option<B>,
    limits: MessageLimits,
    boundaries: MessageBoundaries,
    upload: Upload,
    /// Whether the request ends with its first message. As in etcd, the client need not end it.
    takes_one: bool,
    /// The method whose metrics count the messages of a stream.
    counted_in: Option<Arc<Method>>,
    /// Runs while a message is incomplete, or the message of a unary call is missing.
    timer: Option<Pin<Box<Sleep>>>,
    /// If the request is in gzip, the messages that are not decompressed yet.
    compressed: Option<Bytes>,
    peeked: Option<NextFrame>,
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> LimitedMessages<B> {
    /// A stream of messages. The client may pause between them as long as it likes.
    pub(super) fn all(
        body: B,
        limits: MessageLimits,
        upload: Upload,
        counted_in: Option<Arc<Method>>,
    ) -> LimitedMessages<B> {
        LimitedMessages {
            body: Some(body),
            limits,
            boundaries: MessageBoundaries::default(),
            upload,
            takes_one: false,
            counted_in,
            timer: None,
            compressed: None,
            peeked: None,
        }
    }

    /// A body that ends after its first message.
    pub(super) fn first(body: B, limits: MessageLimits, upload: Upload) -> LimitedMessages<B> {
        LimitedMessages { takes_one: true, ..LimitedMessages::all(body, limits, upload, None) }
    }

    /// Says whether the client may compress its messages.
    pub(super) fn in_gzip(self, is_gzip: bool) -> LimitedMessages<B> {
        LimitedMessages { compressed: is_gzip.then(Bytes::new), ..self }
    }

    /// Waits for the only message; `None` if there is no such message. It stays in the body, and so
    /// does an error.
    pub(super) fn poll_peek(&mut self, context: &mut Context<'_>) -> Poll<Option<Bytes>> {
        if self.peeked.is_none() {
            self.peeked = Some(ready!(self.poll_plain(context)));
        }
        let Some(Some(Ok(frame))) = &self.peeked else { return Poll::Ready(None) };
        Poll::Ready(frame.data_ref().map(|message| message.slice(PREFIX_BYTES..)))
    }

    /// The only message, if it has arrived already.
    pub(super) fn peek(&mut self) -> Option<Bytes> {
        match self.poll_peek(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(message) => message,
            Poll::Pending => None,
        }
    }

    /// Decompresses one message at a time, since a small chunk may hold many large ones.
    fn poll_plain(&mut self, context: &mut Context<'_>) -> Poll<NextFrame> {
        let plain = loop {
            let Some(compressed) = &mut self.compressed else { return self.poll_whole(context) };
            if let Some(end) = MessageBoundaries::default().pass(compressed) {
                break decompress(compressed.split_to(end), self.limits.max_bytes);
            }
            match ready!(self.poll_whole(context)) {
                Some(Ok(frame)) if frame.is_data() => self.compressed = frame.into_data().ok(),
                other => return Poll::Ready(other),
            }
        };
        if plain.is_err() {
            self.body = None;
            self.compressed = None;
        }
        Poll::Ready(Some(plain.map(Frame::data)))
    }

    /// The next messages that have arrived in full.
    fn poll_whole(&mut self, context: &mut Context<'_>) -> Poll<NextFrame> {
        let refusal = loop {
            let Some(body) = &mut self.body else { return Poll::Ready(None) };
            let has_begun = self.boundaries.passed > 0;
            match Pin::new(body).poll_frame(context) {
                Poll::Ready(Some(Ok(frame))) => match frame.into_data().map(|it| self.accept(it)) {
                    Ok(Ok(None)) => {}
                    Ok(Ok(Some(whole))) => return Poll::Ready(Some(Ok(Frame::data(whole)))),
                    Ok(Err(refusal)) => break refusal,
                    Err(_) if has_begun => break Status::internal("unexpected EOF"),
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                Poll::Ready(None) if has_begun => break Status::internal("unexpected EOF"),
                Poll::Ready(None) => return Poll::Ready(None),
                Poll::Ready(Some(Err(error))) => break Status::from_error(error.into()),
                Poll::Pending if !self.takes_one && !has_begun => return Poll::Pending,
                Poll::Pending => {
                    let timeout = self.limits.timeout;
                    let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(timeout)));
                    ready!(timer.as_mut().poll(context));
                    break self.limits.too_slow();
                }
            }
        };
        self.body = None;
        Poll::Ready(Some(Err(refusal)))
    }

    /// Returns the messages that a piece completes, and keeps the beginning of the next one.
    fn accept(&mut self, mut piece: Bytes) -> Result<Option<Bytes>, Status> {
        let end = self.check(&piece)?;
        let whole = (end > 0).then(|| self.upload.finish(piece.split_to(end))).transpose()?;
        if self.body.is_some() {
            self.upload.push(&piece)?;
        }
        Ok(whole)
    }

    /// Checks each prefix. Returns the end of the last message that the service gets, or 0 if the
    /// piece ends none.
    fn check(&mut self, piece: &[u8]) -> Result<usize, Status> {
        let mut checked = 0;
        loop {
            let end = self.boundaries.pass(&piece[checked..]);
            if end.is_some() || self.boundaries.passed >= PREFIX_BYTES {
                self.check_prefix()?;
            }
            let Some(end) = end else { return Ok(checked) };
            checked += end;
            self.timer = None;
            if self.takes_one {
                self.body = None;
                return Ok(checked);
            }
            self.counted_in.iter().for_each(|method| method.received());
        }
    }

    /// The refusals have etcd's texts.
    fn check_prefix(&self) -> Result<(), Status> {
        let (length, max) = (self.boundaries.length(), self.limits.max_bytes);
        if length > max {
            let what = format!("grpc: received message larger than max ({length} vs. {max})");
            return Err(Status::resource_exhausted(what));
        }
        match self.boundaries.prefix[0] {
            0 => Ok(()),
            COMPRESSED_FLAG if self.compressed.is_some() => Ok(()),
            COMPRESSED_FLAG => {
                Err(Status::internal("grpc: compressed flag set with identity or empty encoding"))
            }
            flag => {
                Err(Status::internal(format!("grpc: received unexpected payload format {flag}")))
            }
        }
    }
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> Body for LimitedMessages<B> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<NextFrame> {
        match self.peeked.take() {
            Some(chunk) => Poll::Ready(chunk),
            None => self.poll_plain(context),
        }
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::{BodyExt as _, StreamBody};
    use tokio_stream::StreamExt as _;
    use tonic::Code;

    use super::*;
    use crate::frontend::compression::gzip;
    use crate::frontend::upload_budget::UploadBudget;

    const LIMITS: MessageLimits =
        MessageLimits { max_bytes: 3, timeout: Duration::from_millis(10) };
    /// Messages of 2, 0 and 3 bytes.
    const THREE: &[u8] = b"\0\0\0\0\x02ab\0\0\0\0\0\0\0\0\0\x03cde";

    fn upload() -> Upload {
        UploadBudget::new(1 << 10, 0).begin()
    }

    /// A body that sends `bytes` in pieces of `size`, and then stalls.
    fn open(bytes: &'static [u8], size: usize) -> impl Body<Data = Bytes, Error = Status> + Unpin {
        let frames = bytes.chunks(size).map(|chunk| Ok(Frame::data(Bytes::from_static(chunk))));
        StreamBody::new(tokio_stream::iter(frames).chain(tokio_stream::pending()))
    }

    async fn read(body: impl Body<Error = Status>) -> Result<Bytes, Code> {
        body.collect().await.map(|all| all.to_bytes()).map_err(|status| status.code())
    }

    #[tokio::test]
    async fn messages_are_told_apart_however_they_are_cut() {
        for size in 1..=THREE.len() {
            let mut boundaries = MessageBoundaries::default();
            assert_eq!(
                THREE.chunks(size).map(|chunk| boundaries.count_ends(chunk)).sum::<u64>(),
                3
            );
            let mut first = LimitedMessages::first(open(THREE, size), LIMITS, upload());
            assert_eq!(first.peek().as_deref(), Some(&b"ab"[..]), "{size}");
            assert_eq!(read(first).await.as_deref(), Ok(&THREE[..7]), "{size}");
        }
    }

    #[tokio::test]
    async fn compressed_messages_come_out_plain_however_they_are_cut() {
        let compressed = |plain: &[u8]| {
            let packed = gzip(plain);
            [&[COMPRESSED_FLAG][..], &(packed.len() as u32).to_be_bytes(), &packed].concat()
        };
        let sent = [compressed(b"ab"), vec![0; PREFIX_BYTES], compressed(b"cde")].concat();
        let received = async |bytes: &[u8], size| {
            let frames = bytes.chunks(size).map(Bytes::copy_from_slice).map(Frame::data);
            let body = StreamBody::new(tokio_stream::iter(frames.map(Ok::<_, Status>)));
            read(LimitedMessages::all(body, MessageLimits::new(50), upload(), None).in_gzip(true))
                .await
        };
        for size in 1..=sent.len() {
            assert_eq!(received(&sent, size).await.as_deref(), Ok(THREE), "{size}");
            assert_eq!(received(&sent[..sent.len() - 1], size).await, Err(Code::Internal));
        }
        assert!(received(&compressed(&[0; 50]), 9).await.is_ok());
        assert_eq!(received(&compressed(&[0; 51]), 9).await, Err(Code::ResourceExhausted));
    }

    #[tokio::test]
    async fn a_large_message_is_refused_by_its_prefix() {
        for size in 1..=10 {
            let second_is_large = open(b"\0\0\0\0\0\0\0\0\0\x04", size);
            let all = LimitedMessages::all(second_is_large, LIMITS, upload(), None);
            assert_eq!(read(all).await, Err(Code::ResourceExhausted));
        }
    }

    #[tokio::test]
    async fn a_message_that_is_due_has_a_time_limit_and_a_pause_in_a_stream_has_none() {
        for due in [&b""[..], &THREE[..3], &THREE[..6]] {
            assert_eq!(
                read(LimitedMessages::first(open(due, 1), LIMITS, upload())).await,
                Err(Code::DeadlineExceeded)
            );
        }
        let begun = LimitedMessages::all(open(&THREE[..8], 1), LIMITS, upload(), None);
        assert_eq!(read(begun).await, Err(Code::DeadlineExceeded));
        let paused = read(LimitedMessages::all(open(THREE, 1), LIMITS, upload(), None));
        assert!(tokio::time::timeout(10 * LIMITS.timeout, paused).await.is_err());
    }
}

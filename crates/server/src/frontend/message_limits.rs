//! Limits the messages of a gRPC request: their size before and after decompression, the time that
//! each takes to arrive, and their number if the method takes only one.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hyper::body::{Body, Frame};
use tokio::time::{Sleep, sleep};
use tonic::Status;
use tonic::codegen::StdError;

use super::compression::{COMPRESSED_FLAG, decompress};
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
    /// Whether the request ends with its first message. As in etcd, the client need not end it.
    takes_one: bool,
    /// The method whose metrics count the messages of a stream.
    counted_in: Option<Arc<Method>>,
    /// Runs while a message is incomplete, or the message of a unary call is missing.
    timer: Option<Pin<Box<Sleep>>>,
    /// If the request is in gzip, the bytes that are not decompressed yet.
    compressed: Option<BytesMut>,
    peeked: Option<NextFrame>,
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> LimitedMessages<B> {
    /// A stream of messages. The client may pause between them as long as it likes.
    pub(super) fn all(
        body: B,
        limits: MessageLimits,
        counted_in: Option<Arc<Method>>,
    ) -> LimitedMessages<B> {
        LimitedMessages {
            body: Some(body),
            limits,
            boundaries: MessageBoundaries::default(),
            takes_one: false,
            counted_in,
            timer: None,
            compressed: None,
            peeked: None,
        }
    }

    /// A body that ends after its first message.
    pub(super) fn first(body: B, limits: MessageLimits) -> LimitedMessages<B> {
        LimitedMessages { takes_one: true, ..LimitedMessages::all(body, limits, None) }
    }

    /// Says whether the client may compress its messages.
    pub(super) fn in_gzip(self, is_gzip: bool) -> LimitedMessages<B> {
        LimitedMessages { compressed: is_gzip.then(BytesMut::new), ..self }
    }

    /// The only message, if it has arrived in one piece. It stays in the body.
    pub(super) fn peek(&mut self) -> Option<Bytes> {
        let Poll::Ready(chunk) = self.poll_plain(&mut Context::from_waker(Waker::noop())) else {
            return None;
        };
        let bytes = self.peeked.insert(chunk).as_ref()?.as_ref().ok()?.data_ref()?;
        self.body.is_none().then(|| bytes.slice(PREFIX_BYTES..))
    }

    /// Decompresses one message at a time, since a small chunk may hold many large ones.
    fn poll_plain(&mut self, context: &mut Context<'_>) -> Poll<NextFrame> {
        let plain = loop {
            let Some(compressed) = &mut self.compressed else { return self.poll_chunk(context) };
            if let Some(end) = MessageBoundaries::default().pass(compressed) {
                break decompress(compressed.split_to(end).freeze(), self.limits.max_bytes);
            }
            let has_begun = !compressed.is_empty();
            match ready!(self.poll_chunk(context)) {
                Some(Ok(frame)) if frame.is_data() => {
                    let data = frame.data_ref().expect("it is data");
                    self.compressed.get_or_insert_default().extend_from_slice(data);
                }
                Some(Ok(_)) | None if has_begun => break Err(Status::internal("unexpected EOF")),
                other => return Poll::Ready(other),
            }
        };
        if plain.is_err() {
            self.body = None;
            self.compressed = None;
        }
        Poll::Ready(Some(plain.map(Frame::data)))
    }

    fn poll_chunk(&mut self, context: &mut Context<'_>) -> Poll<NextFrame> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let chunk = match Pin::new(body).poll_frame(context) {
            Poll::Ready(None) => return Poll::Ready(None),
            Poll::Ready(Some(Ok(frame))) => match frame.into_data() {
                Ok(data) => self.check(data).map(Frame::data),
                Err(trailers) => Ok(trailers),
            },
            Poll::Ready(Some(Err(error))) => Err(Status::from_error(error.into())),
            Poll::Pending if !self.takes_one && self.boundaries.passed == 0 => {
                return Poll::Pending;
            }
            Poll::Pending => {
                let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(self.limits.timeout)));
                ready!(timer.as_mut().poll(context));
                Err(self.limits.too_slow())
            }
        };
        if chunk.is_err() {
            self.body = None;
        }
        Poll::Ready(Some(chunk))
    }

    /// Checks each prefix, and returns the part of `data` that the service gets.
    fn check(&mut self, mut data: Bytes) -> Result<Bytes, Status> {
        let mut checked = 0;
        loop {
            let end = self.boundaries.pass(&data[checked..]);
            if end.is_some() || self.boundaries.passed >= PREFIX_BYTES {
                self.check_prefix()?;
            }
            let Some(end) = end else { return Ok(data) };
            checked += end;
            self.timer = None;
            if self.takes_one {
                self.body = None;
                data.truncate(checked);
                return Ok(data);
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

    const LIMITS: MessageLimits =
        MessageLimits { max_bytes: 3, timeout: Duration::from_millis(10) };
    /// Messages of 2, 0 and 3 bytes.
    const THREE: &[u8] = b"\0\0\0\0\x02ab\0\0\0\0\0\0\0\0\0\x03cde";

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
            let mut first = LimitedMessages::first(open(THREE, size), LIMITS);
            assert_eq!(first.peek().as_deref(), (size >= 7).then_some(&b"ab"[..]), "{size}");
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
            read(LimitedMessages::all(body, MessageLimits::new(50), None).in_gzip(true)).await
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
            let all = LimitedMessages::all(second_is_large, LIMITS, None);
            assert_eq!(read(all).await, Err(Code::ResourceExhausted));
        }
    }

    #[tokio::test]
    async fn a_message_that_is_due_has_a_time_limit_and_a_pause_in_a_stream_has_none() {
        for due in [&b""[..], &THREE[..3], &THREE[..6]] {
            assert_eq!(
                read(LimitedMessages::first(open(due, 1), LIMITS)).await,
                Err(Code::DeadlineExceeded)
            );
        }
        let begun = LimitedMessages::all(open(&THREE[..8], 1), LIMITS, None);
        assert_eq!(read(begun).await, Err(Code::DeadlineExceeded));
        let paused = read(LimitedMessages::all(open(THREE, 1), LIMITS, None));
        assert!(tokio::time::timeout(10 * LIMITS.timeout, paused).await.is_err());
    }
}

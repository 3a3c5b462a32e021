//! A socket that buffers small writes, and flushes them when its task has nothing more to do.
//!
//! The HTTP/2 library writes the header and the payload of a larger response separately, and
//! flushes after every message of a kilobyte or more. Without the buffer, a dozen watchers on one
//! connection would cost two dozen system calls instead of one.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::mutex::lock;

/// A write that would grow the buffer beyond this goes to the socket without a copy.
const MAX_BUFFERED_BYTES: usize = 64 << 10;
/// A buffer for more than this gets its full size at once, and begins this far into its allocation.
/// Large allocations begin at a page, and HTTP/2 and TLS put a few bytes before each payload. So
/// each copy would end up a few bytes further into a page than it came from, which is 20 times
/// slower on AMD's Zen 3.
const HALF_PAGE_BYTES: usize = 2 << 10;

/// A shared handle: the HTTP/2 library writes through one, and its task flushes through another.
#[derive(Debug)]
pub(crate) struct BufferedSocket<C>(Arc<Mutex<Inner<C>>>);

impl<C: AsyncWrite + Unpin> BufferedSocket<C> {
    pub(crate) fn new(connection: C) -> BufferedSocket<C> {
        BufferedSocket(Arc::new(Mutex::new(Inner { connection, buffer: BytesMut::new() })))
    }

    pub(crate) fn share(&self) -> BufferedSocket<C> {
        BufferedSocket(Arc::clone(&self.0))
    }

    /// Polls the work that writes to the connection, and flushes each time. It ends when the work
    /// has ended and its last bytes have left, or if the connection fails.
    pub(crate) async fn drive(&self, work: impl Future) {
        let (mut work, mut is_done) = (std::pin::pin!(work), false);
        std::future::poll_fn(|context| {
            is_done = is_done || work.as_mut().poll(context).is_ready();
            // The library considers buffered bytes as sent, and may close a slow client's
            // connection as idle. So the flush has to outlast `work`.
            match Pin::new(&mut *self.lock()).poll_flush(context) {
                Poll::Ready(Ok(())) if !is_done => Poll::Pending,
                flushed => flushed.map(drop),
            }
        })
        .await;
    }
}

impl<C> BufferedSocket<C> {
    fn lock(&self) -> MutexGuard<'_, Inner<C>> {
        lock(&self.0)
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for BufferedSocket<C> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.lock().connection).poll_read(context, into)
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for BufferedSocket<C> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.lock()).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_shutdown(context)
    }
}

/// The connection itself, and the bytes that wait for its next flush.
#[derive(Debug)]
struct Inner<C> {
    connection: C,
    /// Freed at each flush, so that idle connections hold no buffer.
    buffer: BytesMut,
}

impl<C: AsyncWrite + Unpin> Inner<C> {
    fn poll_release(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.buffer.is_empty() {
            match ready!(Pin::new(&mut self.connection).poll_write(context, &self.buffer))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.buffer.advance(written),
            }
        }
        self.buffer = BytesMut::new();
        Poll::Ready(Ok(()))
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for Inner<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Inner { connection, buffer } = &mut *self;
        let len = buffer.len() + bytes.len();
        if len <= MAX_BUFFERED_BYTES {
            if len > buffer.capacity().max(HALF_PAGE_BYTES) {
                let mut larger = BytesMut::with_capacity(HALF_PAGE_BYTES + MAX_BUFFERED_BYTES);
                larger.resize(HALF_PAGE_BYTES, 0);
                larger.extend_from_slice(buffer);
                larger.advance(HALF_PAGE_BYTES);
                *buffer = larger;
            }
            buffer.extend_from_slice(bytes);
            return Poll::Ready(Ok(bytes.len()));
        }
        loop {
            let both = [IoSlice::new(buffer), IoSlice::new(bytes)];
            match ready!(Pin::new(&mut *connection).poll_write_vectored(context, &both))? {
                0 => return Poll::Ready(Ok(0)),
                written if written <= buffer.len() => buffer.advance(written),
                written => {
                    let from_buffer = std::mem::take(buffer).len();
                    return Poll::Ready(Ok(written - from_buffer));
                }
            }
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_release(context))?;
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_release(context))?;
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn bytes_leave_when_the_work_waits_and_when_it_shuts_down_even_if_the_reader_is_slow() {
        let (near, mut far) = tokio::io::duplex(4);
        let buffered = BufferedSocket::new(near);
        let mut socket = buffered.share();
        let work = async {
            for word in [b"ping", b"ping"] {
                socket.write_all(word).await.expect("it is held");
                // A real flush would wait here, since nobody reads yet.
                let context = &mut Context::from_waker(std::task::Waker::noop());
                assert!(Pin::new(&mut socket).poll_flush(context).is_ready());
            }
            assert_eq!(socket.read_u8().await.expect("the other side answers"), b'!');
            socket.write_all(b"good bye").await.expect("it is held");
            socket.shutdown().await.expect("the other side reads");
        };
        let other_side = async {
            let mut read = [0; 8];
            far.read_exact(&mut read).await.expect("the work waits");
            assert_eq!(&read, b"pingping");
            far.write_u8(b'!').await.expect("there is space");
            far.read_exact(&mut read).await.expect("the work has ended");
            assert_eq!(&read, b"good bye");
        };
        tokio::join!(buffered.drive(work), other_side);
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_last_bytes_of_work_that_ends_without_a_shutdown() {
        let (near, mut far) = tokio::io::duplex(4);
        let server = async {
            let buffered = BufferedSocket::new(near);
            buffered.drive(buffered.share().write_all(b"a long answer")).await;
        };
        let mut read = Vec::new();
        let (_, all) = tokio::join!(server, far.read_to_end(&mut read));
        all.expect("the connection ends");
        assert_eq!(read, b"a long answer");
    }

    #[tokio::test]
    async fn small_writes_wait_for_the_flush_and_large_ones_take_them_along() {
        let (near, mut far) = tokio::io::duplex(MAX_BUFFERED_BYTES);
        let mut inner = Inner { connection: near, buffer: BytesMut::new() };
        inner.write_all(b"head").await.expect("it is held");
        inner.write_all(b"more").await.expect("it is held");
        assert_eq!(inner.buffer, b"headmore"[..]);
        inner.flush().await.expect("there is space");
        let mut read = [0; 8];
        far.read_exact(&mut read).await.expect("it was flushed");
        assert_eq!(&read, b"headmore");

        // The socket accepts this write in several pieces.
        let large: Vec<u8> = (0..3 * MAX_BUFFERED_BYTES).map(|at| at as u8).collect();
        let write = async {
            inner.write_all(b"head").await.expect("it is held");
            inner.write_all(&large).await.expect("it is read");
            inner.flush().await.expect("it is read");
            drop(inner);
        };
        let mut read = Vec::new();
        let (_, all) = tokio::join!(write, far.read_to_end(&mut read));
        assert_eq!(all.expect("it is written"), 4 + large.len());
        assert_eq!((&read[..4], &read[4..]), (&b"head"[..], &large[..]));
    }
}

//! A connection that is flushed when its task has nothing more to do, and not before.
//!
//! The HTTP/2 library flushes behind every message of a kilobyte or more. So a dozen watchers on one
//! connection would cost a dozen system calls for what fits into one.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The library has one of these, and the task that drives the library another.
#[derive(Debug)]
pub(crate) struct Corked<C>(Arc<Mutex<C>>);

impl<C: AsyncWrite + Unpin> Corked<C> {
    pub(crate) fn new(connection: C) -> Corked<C> {
        Corked(Arc::new(Mutex::new(connection)))
    }

    pub(crate) fn share(&self) -> Corked<C> {
        Corked(Arc::clone(&self.0))
    }

    /// Polls the work that writes to the connection, and flushes each time. It ends when the work has ended and
    /// its last bytes have left, or if the connection fails.
    pub(crate) async fn drive(&self, work: impl Future) {
        let (mut work, mut is_done) = (std::pin::pin!(work), false);
        std::future::poll_fn(|context| {
            is_done = is_done || work.as_mut().poll(context).is_ready();
            // The library takes its answer for sent, and may give up a slow client as idle.
            match Pin::new(&mut *self.lock()).poll_flush(context) {
                Poll::Ready(Ok(())) if !is_done => Poll::Pending,
                flushed => flushed.map(drop),
            }
        })
        .await;
    }
}

impl<C> Corked<C> {
    fn lock(&self) -> MutexGuard<'_, C> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for Corked<C> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_read(context, into)
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for Corked<C> {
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

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::gathered::Gathered;

    #[tokio::test]
    async fn bytes_leave_when_the_work_waits_and_when_it_shuts_down_even_if_the_reader_is_slow() {
        let (near, mut far) = tokio::io::duplex(4);
        let corked = Corked::new(Gathered::new(near));
        let mut socket = corked.share();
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
            far.write_u8(b'!').await.expect("there is room");
            far.read_exact(&mut read).await.expect("the work has ended");
            assert_eq!(&read, b"good bye");
        };
        tokio::join!(corked.drive(work), other_side);
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_last_bytes_of_work_that_ends_without_a_shutdown() {
        let (near, mut far) = tokio::io::duplex(4);
        let server = async {
            let corked = Corked::new(Gathered::new(near));
            corked.drive(corked.share().write_all(b"a long answer")).await;
        };
        let mut read = Vec::new();
        let (_, all) = tokio::join!(server, far.read_to_end(&mut read));
        all.expect("the connection ends");
        assert_eq!(read, b"a long answer");
    }
}

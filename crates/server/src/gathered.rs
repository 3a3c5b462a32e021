//! A connection that gathers small writes until they are flushed.
//!
//! The HTTP/2 library gives every answer of 256 bytes or more a write of its own if a connection takes
//! several buffers at once. If not, it puts answers together up to a kilobyte each, but writes the
//! head and the content of a larger one separately. Here both leave together.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// More bytes than these are not copied.
const MOST: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct Gathered<C> {
    connection: C,
    /// Nothing, unless a flush is due: idle connections need no memory for it.
    held: BytesMut,
}

impl<C> Gathered<C> {
    pub(crate) fn new(connection: C) -> Gathered<C> {
        Gathered { connection, held: BytesMut::new() }
    }
}

impl<C: AsyncWrite + Unpin> Gathered<C> {
    fn poll_release(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.held.is_empty() {
            match ready!(Pin::new(&mut self.connection).poll_write(context, &self.held))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.held.advance(written),
            }
        }
        self.held = BytesMut::new();
        Poll::Ready(Ok(()))
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for Gathered<C> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_read(context, into)
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for Gathered<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Gathered { connection, held } = &mut *self;
        if held.len() + bytes.len() <= MOST {
            held.extend_from_slice(bytes);
            return Poll::Ready(Ok(bytes.len()));
        }
        loop {
            let both = [IoSlice::new(held), IoSlice::new(bytes)];
            match ready!(Pin::new(&mut *connection).poll_write_vectored(context, &both))? {
                0 => return Poll::Ready(Ok(0)),
                written if written <= held.len() => held.advance(written),
                written => {
                    let of_held = std::mem::take(held).len();
                    return Poll::Ready(Ok(written - of_held));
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
    async fn small_writes_wait_for_the_flush_and_large_ones_take_them_along() {
        let (near, mut far) = tokio::io::duplex(MOST);
        let mut gathered = Gathered::new(near);
        gathered.write_all(b"head").await.expect("it is held");
        gathered.write_all(b"more").await.expect("it is held");
        assert_eq!(gathered.held, b"headmore"[..]);
        gathered.flush().await.expect("there is room");
        let mut read = [0; 8];
        far.read_exact(&mut read).await.expect("it was flushed");
        assert_eq!(&read, b"headmore");

        // The connection takes it in several pieces.
        let large: Vec<u8> = (0..3 * MOST).map(|at| at as u8).collect();
        let write = async {
            gathered.write_all(b"head").await.expect("it is held");
            gathered.write_all(&large).await.expect("it is read");
            gathered.flush().await.expect("it is read");
            drop(gathered);
        };
        let mut read = Vec::new();
        let (_, all) = tokio::join!(write, far.read_to_end(&mut read));
        assert_eq!(all.expect("it is written"), 4 + large.len());
        assert_eq!((&read[..4], &read[4..]), (&b"head"[..], &large[..]));
    }
}

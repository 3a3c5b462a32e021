//! A socket that holds a permit of the connection limit, and counts its bytes for the metrics
//! and for its account.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

use super::connection_limits::Permit;
use crate::member_channel::Account;
use crate::metrics::Traffic;
use crate::net::Socket;

pub(super) struct CountedSocket {
    connection: Box<dyn Socket>,
    /// The first bytes, which have been peeked at, and are yet to be read.
    peeked: Vec<u8>,
    traffic: Traffic,
    pub(super) account: Option<Arc<Account>>,
    _permit: Permit,
}

impl CountedSocket {
    pub(super) fn new(
        connection: Box<dyn Socket>,
        permit: Permit,
        traffic: Traffic,
    ) -> CountedSocket {
        CountedSocket { connection, peeked: Vec::new(), traffic, account: None, _permit: permit }
    }

    fn add_sent(&self, bytes: usize) {
        self.traffic.add_sent(bytes);
        self.account.iter().for_each(|account| account.add_sent(bytes));
    }

    /// Waits for more bytes, and returns all that have arrived, without consuming them.
    pub(super) async fn peek_further(&mut self) -> io::Result<&[u8]> {
        self.peeked.reserve(1 << 10);
        match self.connection.read_buf(&mut self.peeked).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(&self.peeked),
        }
    }
}

impl AsyncRead for CountedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        if self.peeked.is_empty() {
            ready!(Pin::new(&mut self.connection).poll_read(context, into))?;
        } else {
            let (read, rest) = self.peeked.split_at(self.peeked.len().min(into.remaining()));
            into.put_slice(read);
            self.peeked = rest.to_vec();
        }
        self.traffic.add_received(into.filled().len() - before);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for CountedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.connection).poll_write(context, bytes))?;
        self.add_sent(written);
        Poll::Ready(Ok(written))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.connection).poll_write_vectored(context, parts))?;
        self.add_sent(written);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}

//! madsim's TCP, corrected where it differs from the real one.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

pub use madsim::net::{TcpListener, lookup_host};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
pub use tokio::net::UnixStream;

/// A connection. Each write is a packet, which waits while its link is cut.
#[derive(Debug)]
pub struct TcpStream(pub madsim::net::TcpStream);

impl TcpStream {
    /// Connects to an address in the simulation.
    ///
    /// # Errors
    /// If nothing listens there, or the packet is lost.
    pub async fn connect(address: impl madsim::net::ToSocketAddrs) -> io::Result<TcpStream> {
        madsim::net::TcpStream::connect(address).await.map(TcpStream)
    }

    /// No write is ever delayed.
    ///
    /// # Errors
    /// Never.
    pub fn set_nodelay(&self, nodelay: bool) -> io::Result<()> {
        self.0.set_nodelay(nodelay)
    }
}

impl AsyncRead for TcpStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

/// madsim sends a packet for each flush, even an empty one, and for nothing else.
impl AsyncWrite for TcpStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.0).poll_write(context, bytes))?;
        Pin::new(&mut self.0).poll_flush(context).map_ok(|()| written)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// The other side would see the end at once, even through a partition. Behind an empty packet the
/// end waits for the link, as a FIN does.
impl Drop for TcpStream {
    fn drop(&mut self) {
        // The other side may be gone.
        let _ = Pin::new(&mut self.0).poll_flush(&mut Context::from_waker(Waker::noop()));
    }
}

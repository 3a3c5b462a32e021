//! `tokio::net` in the simulated network.
//!
//! madsim's streams buffer writes until they are flushed. A real socket sends at once, and programs
//! rely on that, so these streams flush after every write.

use std::io;
use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

pub use madsim::net::*;
use madsim_tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A connection, as `tokio::net::TcpStream`.
#[derive(Debug)]
pub struct TcpStream(madsim::net::TcpStream);

/// A socket that accepts connections, as `tokio::net::TcpListener`.
#[derive(Debug)]
pub struct TcpListener(madsim::net::TcpListener);

impl TcpStream {
    /// Connects to an address in the simulation.
    pub async fn connect<A: ToSocketAddrs>(address: A) -> io::Result<TcpStream> {
        madsim::net::TcpStream::connect(address).await.map(TcpStream)
    }
}

impl TcpListener {
    /// Listens at an address of the simulated machine.
    pub async fn bind<A: ToSocketAddrs>(address: A) -> io::Result<TcpListener> {
        madsim::net::TcpListener::bind(address).await.map(TcpListener)
    }

    /// Waits for a connection, and returns it with the other side's address.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        self.0.accept().await.map(|(stream, peer)| (TcpStream(stream), peer))
    }

    /// The address at which it listens.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

impl Deref for TcpStream {
    type Target = madsim::net::TcpStream;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for TcpStream {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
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

impl AsyncWrite for TcpStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.0).poll_write(context, bytes))?;
        // madsim's flush never waits.
        Pin::new(&mut self.0).poll_flush(context).map_ok(|()| written)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

//! Listening TCP and Unix sockets, and their accepted connections.

use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UnixListener, UnixStream};

use super::peer_threads::MovableSocket;
use crate::error::StartError;
use crate::net::Socket;
use crate::options::SocketAddress;

/// After this long without traffic, the system checks that the other machine is still there.
const TCP_KEEPALIVE: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) enum ListeningSocket {
    Tcp(TcpListener),
    Unix(UnixListener, PathBuf),
}

/// A connection that is not registered with a runtime yet.
#[derive(Debug)]
pub(super) enum AcceptedSocket {
    Tcp(std::net::TcpStream, SocketAddr),
    Unix(std::os::unix::net::UnixStream),
}

impl ListeningSocket {
    pub(super) async fn bind(
        address: &SocketAddress,
        reuse_port: bool,
        backlog: u32,
    ) -> Result<ListeningSocket, StartError> {
        match address {
            &SocketAddress::Tcp(address) => bind_tcp(address, reuse_port, backlog)
                .map(ListeningSocket::Tcp)
                .map_err(|source| StartError::Listen { address, source }),
            SocketAddress::Unix(path) => match bind_unix(path).await {
                Ok(listener) => Ok(ListeningSocket::Unix(listener, path.clone())),
                Err(source) => Err(StartError::ListenUnix { path: path.clone(), source }),
            },
        }
    }

    /// The address with its real port, unless this is a Unix socket.
    pub(super) fn address(&self) -> Option<SocketAddr> {
        match self {
            ListeningSocket::Tcp(listener) => listener.local_addr().ok(),
            ListeningSocket::Unix(..) => None,
        }
    }

    pub(super) async fn accept(&self) -> io::Result<AcceptedSocket> {
        match self {
            ListeningSocket::Tcp(listener) => {
                let (stream, from) = listener.accept().await?;
                let from = SocketAddr::new(from.ip().to_canonical(), from.port());
                // These fail only if the connection has ended, which its first read will show.
                let _ = stream.set_nodelay(true);
                let keepalive = TcpKeepalive::new().with_time(TCP_KEEPALIVE);
                let _ = SockRef::from(&stream).set_tcp_keepalive(&keepalive);
                Ok(AcceptedSocket::Tcp(stream.into_std()?, from))
            }
            ListeningSocket::Unix(listener, _) => {
                Ok(AcceptedSocket::Unix(listener.accept().await?.0.into_std()?))
            }
        }
    }
}

impl Drop for ListeningSocket {
    fn drop(&mut self) {
        if let ListeningSocket::Unix(_, path) = self {
            // The next start removes the file if this fails.
            let _ = std::fs::remove_file(path);
        }
    }
}

fn bind_tcp(address: SocketAddr, reuse_port: bool, backlog: u32) -> io::Result<TcpListener> {
    let (socket, address) = match address.ip().is_unspecified().then(dual_stack) {
        Some(Ok(socket)) => (socket, SocketAddr::from((Ipv6Addr::UNSPECIFIED, address.port()))),
        _ if address.is_ipv4() => (TcpSocket::new_v4()?, address),
        _ => (TcpSocket::new_v6()?, address),
    };
    socket.set_reuseaddr(true)?;
    if reuse_port {
        socket.set_reuseport(true)?;
    }
    socket.bind(address)?;
    socket.listen(backlog)
}

/// A socket for both IPv4 and IPv6, if the system has one. As in etcd, a wildcard stands for both.
fn dual_stack() -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v6()?;
    SockRef::from(&socket).set_only_v6(false)?;
    Ok(socket)
}

/// Replaces the socket that a killed process has left, but no other file, and no socket in use.
async fn bind_unix(path: &Path) -> io::Result<UnixListener> {
    let is_socket = std::fs::symlink_metadata(path).is_ok_and(|it| it.file_type().is_socket());
    let is_refused = |error: io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
    if is_socket && UnixStream::connect(path).await.is_err_and(is_refused) {
        std::fs::remove_file(path)?;
    }
    UnixListener::bind(path)
}

impl AcceptedSocket {
    /// The address of the other side, unless this is a Unix socket.
    pub(super) fn remote_address(&self) -> Option<SocketAddr> {
        match self {
            AcceptedSocket::Tcp(_, from) => Some(*from),
            AcceptedSocket::Unix(_) => None,
        }
    }

    /// Registers the connection with the current runtime.
    pub(super) fn into_socket(self) -> io::Result<Box<dyn Socket>> {
        Ok(match self {
            AcceptedSocket::Tcp(stream, _) => Box::new(TcpStream::from_std(stream)?),
            AcceptedSocket::Unix(stream) => Box::new(UnixStream::from_std(stream)?),
        })
    }

    /// Like [`AcceptedSocket::into_socket`], for a connection that may move to another runtime.
    pub(super) fn into_movable_socket(self) -> io::Result<Box<dyn Socket>> {
        Ok(match self {
            AcceptedSocket::Tcp(stream, _) => {
                let register_here = |stream: TcpStream| TcpStream::from_std(stream.into_std()?);
                Box::new(MovableSocket::new(TcpStream::from_std(stream)?, register_here))
            }
            AcceptedSocket::Unix(stream) => {
                let register_here = |stream: UnixStream| UnixStream::from_std(stream.into_std()?);
                Box::new(MovableSocket::new(UnixStream::from_std(stream)?, register_here))
            }
        })
    }
}

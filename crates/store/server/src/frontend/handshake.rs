//! Opens a connection: detects TLS, identifies the caller, and detects the HTTP version. One
//! timeout covers all of that, so that a silent connection cannot hold its permit for long.

use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;
use tokio_rustls::rustls::server::Acceptor;
use tokio_rustls::{Accept, LazyConfigAcceptor};

use super::connection_limits::Permit;
use super::counted_socket::CountedSocket;
use super::listening_socket::AcceptedSocket;
use super::port_state::Port;
use crate::net::Socket;
use crate::net::caller_identity::CertificateUser;
use crate::net::tls::{self, x509::Certificate};

/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 0x16;
/// The first bytes of HTTP/2.
pub(super) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The length of the header of a frame of HTTP/2.
pub(super) const FRAME_HEADER_BYTES: usize = 9;
/// The handshake buffers at most about this much of the first request's head.
const MAX_PEEKED_BYTES: usize = 8 << 10;

/// A connection that is ready for HTTP.
pub(super) struct OpenConnection {
    pub(super) socket: CountedSocket,
    pub(super) from: Option<SocketAddr>,
    pub(super) user: CertificateUser,
    pub(super) is_tls: bool,
    pub(super) is_http2: bool,
    pub(super) is_beyond_limit: bool,
}

/// Returns `None` if the other side has closed the connection, as a port probe does.
///
/// # Errors
/// The reason why the connection is refused.
pub(super) async fn open(
    accepted: AcceptedSocket,
    permit: Permit,
    port: &Port,
) -> Result<Option<OpenConnection>, String> {
    let limit = port.connections.handshake_timeout;
    match timeout(limit, handshake(accepted, permit, port)).await {
        Ok(Ok(opened)) => Ok(Some(opened)),
        Ok(Err(error)) => match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => Ok(None),
            _ => Err(tls::reason(&error)),
        },
        Err(_) => Err(format!("it has not finished its handshake within {limit:?}")),
    }
}

async fn handshake(
    accepted: AcceptedSocket,
    permit: Permit,
    port: &Port,
) -> io::Result<OpenConnection> {
    let (from, is_beyond_limit) = (accepted.remote_address(), permit.is_refused);
    let mut socket = match port.peer_threads {
        Some(_) => accepted.into_movable_socket()?,
        None => accepted.into_socket()?,
    };
    let is_tls = if let [url] = &port.urls[..] {
        url.is_tls()
    } else {
        // Larger reads bypass this buffer.
        let mut peeked = BufReader::with_capacity(1, socket);
        let is_tls = unless_evicted(port, peeked.fill_buf()).await? == [TLS_HANDSHAKE];
        socket = Box::new(peeked);
        is_tls
    };
    let (socket, user) = if is_tls {
        let signed = sign(socket, port).await?;
        unless_evicted(port, identify(signed, from, port)).await?
    } else {
        (socket, CertificateUser::default())
    };
    let mut socket = CountedSocket::new(socket, permit, port.traffic.clone());
    let detect_version = async {
        loop {
            if let Some(is_http2) = is_http2(socket.peek_further().await?) {
                return Ok(is_http2);
            }
        }
    };
    let is_http2 = unless_evicted(port, detect_version).await?;
    Ok(OpenConnection { socket, from, user, is_tls, is_http2, is_beyond_limit })
}

/// Runs a stage in which the caller has to act. It is not evicted while it waits for us.
async fn unless_evicted<T>(
    port: &Port,
    stage: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    tokio::select! {
        done = stage => done,
        () = port.limit.evicted() => Err(io::Error::other("evicted while idle in its handshake")),
    }
}

/// Reads the caller's first message of TLS, and signs the answer.
async fn sign(socket: Box<dyn Socket>, port: &Port) -> io::Result<Accept<Box<dyn Socket>>> {
    let hello = unless_evicted(port, LazyConfigAcceptor::new(Acceptor::default(), socket)).await?;
    let _turn = match &port.peer_threads {
        Some(threads) => Some(threads.turn_to_sign().await),
        None => None,
    };
    Ok(hello.into_stream(port.certificates.server()))
}

async fn identify(
    signed: Accept<Box<dyn Socket>>,
    from: Option<SocketAddr>,
    port: &Port,
) -> io::Result<(Box<dyn Socket>, CertificateUser)> {
    let socket = signed.await?;
    let Some(presented) = socket.get_ref().1.peer_certificates().and_then(<[_]>::first).cloned()
    else {
        return Ok((Box::new(socket), CertificateUser::default()));
    };
    let presented = Certificate::parse(&presented).map_err(io::Error::other)?;
    if let Some(from) = from.filter(|_| port.checks_address) {
        let checked = port.certificates.peer_addresses.check(&presented, from.ip()).await;
        checked.map_err(io::Error::other)?;
    }
    let name = presented.common_name().filter(|_| port.access.logs_in_by_certificate);
    let user = name.map_or_else(CertificateUser::default, CertificateUser::named);
    Ok((port.certificates.until_revoked(socket.into()), user))
}

/// Detects the HTTP version from a connection's first bytes; `None` until the first frame has
/// begun, or the head of the first request has ended.
fn is_http2(first: &[u8]) -> Option<bool> {
    if first.starts_with(PREFACE) || PREFACE.starts_with(first) {
        return (first.len() >= PREFACE.len() + FRAME_HEADER_BYTES).then_some(true);
    }
    let has_empty_line = |end: &[u8]| first.windows(end.len()).any(|bytes| bytes == end);
    // The library answers garbage with an error.
    let is_garbage = !first[0].is_ascii_alphabetic() || first.len() >= MAX_PEEKED_BYTES;
    (is_garbage || has_empty_line(b"\n\r\n") || has_empty_line(b"\n\n")).then_some(false)
}

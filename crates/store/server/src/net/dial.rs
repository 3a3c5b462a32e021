//! Connects to other members.
//!
//! Each stage has its own timeout, so that members connect despite a slow resolver or handshake,
//! while an address that does not answer is retried soon.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream, lookup_host};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::transport::{self, Channel, Endpoint};

use super::tls::{self, Certificates};
use crate::options::Url;

const RESOLVE_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for each address of a host: etcd's default.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The same as etcd's.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection with or without TLS.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

/// Connects to the endpoint, with or without TLS as its URL says.
pub(crate) async fn dial(
    endpoint: Endpoint,
    url: &Url,
    certificates: Option<&Arc<Certificates>>,
) -> Result<Channel, transport::Error> {
    let (url, certificates) = (url.clone(), certificates.cloned());
    let connector = tower::service_fn(move |_| {
        let (url, certificates) = (url.clone(), certificates.clone());
        async move { connect(&url, certificates.as_deref()).await.map(TokioIo::new) }
    });
    endpoint.executor(Executor).connect_with_connector(connector).await
}

/// Starts a connection's tasks with our `tokio`, which is not tonic's in madsim's simulation.
struct Executor;

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        tokio::spawn(task);
    }
}

async fn connect(url: &Url, certificates: Option<&Certificates>) -> io::Result<Box<dyn Socket>> {
    // A certificate has an IPv4 address as such, not mapped to IPv6.
    let host = url.ip().map_or_else(|| url.host().to_owned(), |ip| ip.to_string());
    let socket: Box<dyn Socket> = match url.path() {
        Some(path) => Box::new(UnixStream::connect(path).await?),
        None => {
            let local = certificates.and_then(|it| it.peer_addresses.local);
            Box::new(connect_to_host(&host, url.port().unwrap_or_default(), local).await?)
        }
    };
    if !url.is_tls() {
        return Ok(socket);
    }
    let certificates = certificates.ok_or_else(|| io::Error::other("TLS is not set up"))?;
    certificates.peer_addresses.add_dialled(&host);
    let name = ServerName::try_from(host).map_err(io::Error::other)?;
    let handshake = TlsConnector::from(certificates.client()).connect(name, socket);
    match within(HANDSHAKE_TIMEOUT, "the TLS handshake", handshake).await {
        Ok(socket) => Ok(certificates.until_revoked(socket.into())),
        Err(error) => Err(io::Error::other(tls::reason(&error))),
    }
}

async fn connect_to_host(host: &str, port: u16, local: Option<IpAddr>) -> io::Result<TcpStream> {
    let mut failure = io::Error::other(format!("{host} has no address"));
    for address in within(RESOLVE_TIMEOUT, "resolving the name", lookup_host((host, port))).await? {
        match within(CONNECT_TIMEOUT, "connecting", connect_to(address, local)).await {
            Ok(socket) => return Ok(socket),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

#[cfg(madsim)]
async fn connect_to(address: SocketAddr, _local: Option<IpAddr>) -> io::Result<TcpStream> {
    TcpStream::connect(address).await
}

#[cfg(not(madsim))]
async fn connect_to(address: SocketAddr, local: Option<IpAddr>) -> io::Result<TcpStream> {
    use tokio::net::TcpSocket;

    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if let Some(local) = local.filter(|local| local.is_ipv4() == address.is_ipv4()) {
        socket.bind(SocketAddr::new(local, 0))?;
    }
    socket.set_nodelay(true)?;
    socket.connect(address).await
}

async fn within<T>(
    limit: Duration,
    what: &str,
    step: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, format!("{what} takes over {limit:?}"));
    tokio::time::timeout(limit, step).await.map_err(late)?
}

//! Listens at addresses, and serves a router there.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tokio_stream::wrappers::{ReceiverStream, UnboundedReceiverStream};
use tokio_stream::{Stream, StreamExt};
use tonic::transport::server::Router;
use tonic::transport::server::{Connected, TcpIncoming};

use super::connection;
use super::counted::Counted;
use super::login::Peer;
use super::router::ClientRouter;
use super::tls::Certificates;
use crate::driver::turns::ConnectionId;
use crate::metrics::Traffic;
use crate::options::Url;

const TCP_KEEPALIVE: Duration = Duration::from_secs(30);

/// Streams whose connection is not known share the number 0.
static NEXT_CONNECTION: AtomicU64 = AtomicU64::new(1);

/// A socket that listens at an address.
#[derive(Debug)]
pub(crate) struct Listener {
    listener: tokio::net::TcpListener,
    /// The certificates, if the address uses TLS.
    certificates: Option<Arc<Certificates>>,
    /// The counter for the bytes of its connections.
    traffic: Traffic,
    address: SocketAddr,
}

/// How many connections may wait after their TLS handshake.
const SHAKEN: usize = 64;
/// The pause after a connection that could not be accepted.
const BETWEEN_ACCEPTS: Duration = Duration::from_millis(5);
/// How long a handshake may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

impl Listener {
    pub(crate) async fn bind(
        address: SocketAddr,
        certificates: Option<Arc<Certificates>>,
    ) -> io::Result<Listener> {
        let listener = tokio::net::TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        Ok(Listener { listener, certificates, traffic: Traffic::default(), address })
    }

    /// Sets the counter for the bytes of its connections.
    pub(crate) fn counted_in(self, traffic: Traffic) -> Listener {
        Listener { traffic, ..self }
    }

    /// Serves until `stop` is set, and then until the current requests are done.
    pub(crate) async fn serve(
        self,
        router: Router,
        stop: watch::Receiver<bool>,
    ) -> Result<(), tonic::transport::Error> {
        let connections = connections(tuned(self.listener), self.certificates, self.traffic);
        router.serve_with_incoming_shutdown(connections, stopped(stop)).await
    }

    /// Shares out its connections to several threads in turns, until `stop` is set.
    pub(crate) fn share_out(self, among: usize, mut stop: watch::Receiver<bool>) -> Vec<Share> {
        let Listener { listener, certificates, traffic, .. } = self;
        let (givers, takers): (Vec<_>, Vec<_>) =
            (0..among).map(|_| mpsc::unbounded_channel()).unzip();
        tokio::spawn(async move {
            let mut incoming = tuned(listener);
            for giver in givers.iter().cycle() {
                let connection = tokio::select! {
                    _ = stop.wait_for(|stop| *stop) => None,
                    connection = next(&mut incoming) => connection,
                };
                let Some(connection) = connection else { return };
                // The thread has ended, or the connection has.
                let _ = connection.into_std().map(|connection| giver.send(connection));
            }
        });
        let share = |connections| Share {
            connections,
            certificates: certificates.clone(),
            traffic: traffic.clone(),
        };
        takers.into_iter().map(share).collect()
    }

    pub(crate) fn url(&self) -> Url {
        Url::of(self.address).with_tls(self.certificates.is_some())
    }
}

/// The connections of a listener that one thread serves.
pub(crate) struct Share {
    connections: mpsc::UnboundedReceiver<std::net::TcpStream>,
    certificates: Option<Arc<Certificates>>,
    traffic: Traffic,
}

impl Share {
    /// Serves until `stop` is set, and then until the current requests are done.
    pub(crate) async fn serve(self, front: Arc<ClientRouter>, stop: watch::Receiver<bool>) {
        let incoming = UnboundedReceiverStream::new(self.connections).map(TcpStream::from_std);
        let mut connections = connections(incoming, self.certificates, self.traffic);
        let mut open = JoinSet::new();
        loop {
            let taken = tokio::select! {
                () = stopped(stop.clone()) => break,
                Some(_) = open.join_next() => continue,
                taken = connections.next() => taken,
            };
            let Some(taken) = taken else { break };
            if let Ok(socket) = taken {
                let client =
                    (ConnectionId(NEXT_CONNECTION.fetch_add(1, Relaxed)), socket.connect_info());
                open.spawn(connection::serve(socket, client, front.clone(), stopped(stop.clone())));
            }
        }
        while open.join_next().await.is_some() {}
    }
}

fn tuned(listener: tokio::net::TcpListener) -> TcpIncoming {
    let incoming = TcpIncoming::from(listener);
    incoming.with_nodelay(Some(true)).with_keepalive(Some(TCP_KEEPALIVE))
}

/// The next connection that can be accepted, unless there will be none any more.
async fn next(
    incoming: &mut (impl Stream<Item = io::Result<TcpStream>> + Unpin),
) -> Option<TcpStream> {
    loop {
        if let Ok(connection) = incoming.next().await? {
            return Some(connection);
        }
        // This happens with too many open files, for instance, and would happen again at once.
        tokio::time::sleep(BETWEEN_ACCEPTS).await;
    }
}

/// A connection with or without TLS.
trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

type Connection = Counted<Box<dyn Socket>>;

/// The connections as the HTTP server takes them.
fn connections(
    incoming: impl Stream<Item = io::Result<TcpStream>> + Send + Unpin + 'static,
    certificates: Option<Arc<Certificates>>,
    traffic: Traffic,
) -> Pin<Box<dyn Stream<Item = io::Result<Connection>> + Send>> {
    let connection =
        move |socket: Box<dyn Socket>, peer| Counted::new(socket, peer, traffic.clone());
    let Some(certificates) = certificates else {
        return Box::pin(
            incoming.map(move |taken| {
                taken.map(|socket| connection(Box::new(socket), Peer::default()))
            }),
        );
    };
    Box::pin(encrypted(incoming, certificates).map(move |taken| {
        taken.map(|socket| {
            let shown = socket.get_ref().1.peer_certificates().and_then(<[_]>::first);
            let peer = shown.map_or_else(Peer::default, |shown| Peer::of(shown));
            connection(Box::new(socket), peer)
        })
    }))
}

/// The connections whose TLS handshake is done. Handshakes run concurrently, and a failed one only
/// concerns its client.
fn encrypted(
    mut incoming: impl Stream<Item = io::Result<TcpStream>> + Send + Unpin + 'static,
    certificates: Arc<Certificates>,
) -> ReceiverStream<io::Result<TlsStream<TcpStream>>> {
    let (shaken, connections) = mpsc::channel(SHAKEN);
    tokio::spawn(async move {
        while let Some(connection) = tokio::select! {
            connection = next(&mut incoming) => connection,
            () = shaken.closed() => None,
        } {
            let (shaken, acceptor) = (shaken.clone(), TlsAcceptor::from(certificates.server()));
            tokio::spawn(async move {
                let shaking = tokio::time::timeout(HANDSHAKE_TIMEOUT, acceptor.accept(connection));
                if let Ok(Ok(connection)) = shaking.await {
                    // The server has stopped.
                    let _ = shaken.send(Ok(connection)).await;
                }
            });
        }
    });
    ReceiverStream::new(connections)
}

async fn stopped(mut stop: watch::Receiver<bool>) {
    // If the sender is gone, the server stops as well.
    let _ = stop.wait_for(|stop| *stop).await;
}

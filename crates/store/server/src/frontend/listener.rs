//! Listens at the member's addresses, and hands each connection to a thread.

use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::connection;
use super::connection_limits::{self, Permit};
use super::handler_trait::Handler;
use super::handshake;
use super::listening_socket::{AcceptedSocket, ListeningSocket};
use super::peer_threads::{PeerConnection, PeerThreads};
use super::port_access::PortAccess;
use super::port_state::Port;
use super::rejection_log::RejectionLog;
use crate::error::StartError;
use crate::member_channel::Accounts;
use crate::metrics::Traffic;
use crate::net::tls::Certificates;
use crate::options::{SocketAddress, Url};
use crate::peer::Admission;
use crate::settings::{ListenAddress, PortKind, Settings};

/// How many connections may wait to be accepted. The system may allow fewer.
const BACKLOG: u32 = 4_096;
/// The same at the peer port, where a member's turn has to come before its handshake times out.
const PEER_BACKLOG: u32 = 256;
/// The pause after a connection that could not be accepted.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(5);
/// How long a connection stays open after the member has stopped, for its last answers.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a connection beyond the limit stays open for its error response.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// All sockets at which a server listens.
pub(crate) struct Listeners {
    pub(crate) clients: Vec<Listener>,
    pub(crate) peers: Vec<Listener>,
    pub(crate) metrics: Vec<Listener>,
    /// The certificates with which the member dials its peers.
    pub(crate) certificates: Option<Arc<Certificates>>,
}

/// A socket that listens at an address.
pub(crate) struct Listener {
    socket: ListeningSocket,
    port: Port,
}

impl Listeners {
    pub(crate) async fn bind(
        settings: &Settings,
        addresses: &[ListenAddress],
    ) -> Result<Listeners, StartError> {
        let ips = |of_peers: bool| -> Vec<IpAddr> {
            let own = addresses.iter().filter(|it| (it.serves == PortKind::Peers) == of_peers);
            let ips = own.filter_map(|address| match address.socket {
                SocketAddress::Tcp(address) => Some(address.ip()),
                SocketAddress::Unix(_) => None,
            });
            ips.collect()
        };
        let of_clients = Certificates::open(settings.client_tls(), &ips(false), None)?;
        let of_peers =
            Certificates::open(settings.peer_tls(), &ips(true), settings.peer_local_address)?;
        let limits = connection_limits::of_process(settings.connections.max_client_connections)
            .map(Arc::new);
        let refusals = ["client", "peer", "metrics"].map(RejectionLog::new).map(Arc::new);
        let mut listeners = [Vec::new(), Vec::new(), Vec::new()];
        for ListenAddress { socket, urls, serves } in addresses {
            let (kind, certificates) = match serves {
                PortKind::GrpcAndHttp | PortKind::Grpc | PortKind::Http => (0, &of_clients),
                PortKind::Peers => (1, &of_peers),
                PortKind::Metrics => (2, &of_clients),
            };
            let backlog = if *serves == PortKind::Peers { PEER_BACKLOG } else { BACKLOG };
            let socket =
                ListeningSocket::bind(socket, settings.connections.reuse_port, backlog).await?;
            let bound = |url: &Url| match socket.address() {
                // A wildcard stays as it was written, whichever kind of socket serves it.
                Some(bound) => Url::of((url.ip().unwrap_or(bound.ip()), bound.port()).into())
                    .with_tls(url.is_tls()),
                None => url.clone(),
            };
            let port = Port {
                urls: urls.iter().map(bound).collect(),
                access: PortAccess::new(*serves, settings),
                connections: settings.connections.clone(),
                certificates: Arc::clone(certificates),
                checks_address: *serves == PortKind::Peers
                    && !settings.peer_skip_client_san_verification,
                traffic: Traffic::default(),
                limit: Arc::clone(&limits[kind]),
                refusals: Arc::clone(&refusals[kind]),
                accounts: None,
                peer_threads: None,
            };
            listeners[kind].push(Listener { socket, port });
        }
        let [clients, peers, metrics] = listeners;
        Ok(Listeners { clients, peers, metrics, certificates: Some(of_peers) })
    }
}

impl Listener {
    /// The listener's URLs; none for a port of `--listen-client-http-urls`.
    pub(crate) fn urls(&self) -> Vec<Url> {
        if self.port.access.serves == PortKind::Http { Vec::new() } else { self.port.urls.clone() }
    }

    /// Sets the counter for the bytes of its connections.
    pub(super) fn counted_in(mut self, traffic: Traffic) -> Listener {
        self.port.traffic = traffic;
        self
    }

    /// Makes this a listener for clients.
    pub(super) fn charged_to(mut self, accounts: Arc<Accounts>) -> Listener {
        self.port.accounts = Some(accounts);
        self
    }

    /// Makes this a listener for peers.
    pub(super) fn with_threads(mut self, threads: Arc<PeerThreads>) -> Listener {
        self.port.peer_threads = Some(threads);
        self
    }

    /// Accepts in the current runtime. The future serves the connections until `stop` is set, and
    /// then until the current requests are done.
    pub(super) fn serve(
        self,
        handler: Arc<dyn Handler>,
        stop: &watch::Receiver<bool>,
    ) -> impl Future<Output = Result<(), tonic::transport::Error>> + use<> {
        let mut queues = self.distribute(1, stop.clone());
        let serving = queues.remove(0).serve(handler, stop.clone());
        async {
            serving.await;
            Ok(())
        }
    }

    /// Accepts connections until `stop` is set, and distributes them round-robin to `among` queues.
    pub(super) fn distribute(
        self,
        among: usize,
        stop: watch::Receiver<bool>,
    ) -> Vec<ConnectionQueue> {
        let (socket, port) = (self.socket, Arc::new(self.port));
        // The limit of connections bounds these queues.
        let (senders, receivers): (Vec<_>, Vec<_>) =
            (0..among).map(|_| mpsc::unbounded_channel()).unzip();
        let queue = |connections| ConnectionQueue { connections, port: Arc::clone(&port) };
        let queues = receivers.into_iter().map(queue).collect();
        tokio::spawn(async move {
            for sender in senders.iter().cycle() {
                tokio::select! {
                    () = stopped(stop.clone()) => break,
                    // The thread may have ended.
                    admitted = port.next(&socket) => drop(sender.send(admitted)),
                }
            }
            // The queues end when their senders are dropped. By then the address has to be free.
            drop(socket);
        });
        queues
    }
}

impl Port {
    async fn next(&self, socket: &ListeningSocket) -> (AcceptedSocket, Permit) {
        loop {
            match socket.accept().await {
                // A member that was refused would compete with the strangers anew at each attempt.
                // In the system's queue its turn comes.
                Ok(accepted) if self.peer_threads.is_some() => {
                    return (accepted, self.limit.wait().await);
                }
                Ok(accepted) => match self.admit(accepted.remote_address()).await {
                    Some(permit) => return (accepted, permit),
                    None => self.refusals.add(accepted.remote_address(), &self.too_many()),
                },
                // An error such as too many open files would recur at once.
                Err(_) => sleep(ACCEPT_RETRY_DELAY).await,
            }
        }
    }

    /// At the limit, an idle connection makes way if there is one.
    async fn admit(&self, from: Option<SocketAddr>) -> Option<Permit> {
        if self.limit.is_full()
            && let Some(accounts) = &self.accounts
            && accounts.evict_idle(from.map(|from| from.ip()))
            && let Some(permit) = self.limit.next_free().await
        {
            return Some(permit);
        }
        self.limit.admit()
    }

    /// Serves one connection, from its first byte to its end.
    async fn serve(
        self: Arc<Port>,
        (accepted, permit): (AcceptedSocket, Permit),
        handler: Arc<dyn Handler>,
        stop: watch::Receiver<bool>,
    ) {
        let from = accepted.remote_address();
        let permit = self.limit.reconsider(permit).await;
        let is_refused = permit.is_refused;
        let serving = pin!(Arc::clone(&self).open_and_serve((accepted, permit), handler, stop));
        if is_refused {
            self.refusals.add(from, &self.too_many());
            let _ = timeout(REFUSAL_TIMEOUT, serving).await;
        } else {
            serving.await;
        }
    }

    async fn open_and_serve(
        self: Arc<Port>,
        (accepted, permit): (AcceptedSocket, Permit),
        handler: Arc<dyn Handler>,
        stop: watch::Receiver<bool>,
    ) {
        let from = accepted.remote_address();
        let opened = tokio::select! {
            // Boxed, so that an open connection does not keep the memory of its handshake.
            opened = Box::pin(handshake::open(accepted, permit, &self)) => opened,
            () = stopped(stop.clone()) => return,
        };
        let opened = match opened {
            Ok(Some(opened)) => opened,
            Ok(None) => return,
            Err(why) => return self.refusals.add(from, &why),
        };
        let Some(threads) = self.peer_threads.clone() else {
            return connection::serve(opened, self, handler, None, stopped(stop)).await;
        };
        let peer = PeerConnection { threads, admission: Admission::default() };
        let serving = connection::serve(
            opened,
            Arc::clone(&self),
            handler,
            Some(peer.clone()),
            stopped(stop),
        );
        if !peer.run(Box::pin(serving), self.limit.evicted()).await {
            self.refusals.add(from, "evicted, as it has not greeted as a member");
        }
    }
}

/// The connections of a listener that one thread serves.
pub(super) struct ConnectionQueue {
    connections: mpsc::UnboundedReceiver<(AcceptedSocket, Permit)>,
    port: Arc<Port>,
}

impl ConnectionQueue {
    /// Serves until `stop` is set, and then until the current requests are done.
    pub(super) async fn serve(mut self, handler: Arc<dyn Handler>, stop: watch::Receiver<bool>) {
        let mut open = JoinSet::new();
        loop {
            let admitted = tokio::select! {
                Some(_) = open.join_next() => continue,
                admitted = self.connections.recv() => admitted,
            };
            let Some(admitted) = admitted else { break };
            open.spawn(Arc::clone(&self.port).serve(admitted, handler.clone(), stop.clone()));
        }
        // A client that does not answer must not keep the member from stopping.
        let _ = timeout(LINGER_TIMEOUT, async { while open.join_next().await.is_some() {} }).await;
        open.shutdown().await;
    }
}

async fn stopped(mut stop: watch::Receiver<bool>) {
    // If the sender is gone, the server stops as well.
    let _ = stop.wait_for(|stop| *stop).await;
}

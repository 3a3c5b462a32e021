//! Takes the place of `net/` in madsim's simulation, which has one thread, a clock of its own, and
//! a network that passes messages without encoding them. There is no TLS, no plain HTTP and no
//! signed token.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use quorate_auth::AuthRevision;
use quorate_member::Time;
use tokio::sync::watch;
use tonic::Status;
use tonic::metadata::MetadataMap;
use tonic::transport::server::Router;
use tonic::transport::{self, Channel, Endpoint, Server};

use self::stubs::etcdserverpb::auth_server::AuthServer;
use self::stubs::etcdserverpb::cluster_server::ClusterServer;
use self::stubs::etcdserverpb::kv_server::KvServer;
use self::stubs::etcdserverpb::lease_server::LeaseServer;
use self::stubs::etcdserverpb::maintenance_server::MaintenanceServer;
use self::stubs::etcdserverpb::watch_server::WatchServer;
use self::stubs::quoratepb::peer_server::PeerServer;
use crate::api::Services;
use crate::api::lease::LeaseService;
use crate::api::members::ClusterService;
use crate::api::watch::WatchService;
use crate::options::{LoginTokens, SocketAddress, Url};
use crate::peer::PeerService;
use crate::server::{Serving, StartError};
use crate::settings::{ListenAddress, Serves, Settings};
use crate::threads::{self, Thread};

#[allow(missing_docs, unreachable_pub, clippy::all, reason = "generated")]
pub(crate) mod stubs {
    pub(crate) mod etcdserverpb {
        include!("stubs/madsim/etcdserverpb.rs");
    }

    pub(crate) mod quoratepb {
        include!("stubs/madsim/quoratepb.rs");
    }
}

/// An address. The simulated network binds and serves at once.
#[derive(Debug)]
pub(crate) struct Listener(SocketAddr);

pub(crate) struct Listeners {
    pub(crate) clients: Vec<Listener>,
    pub(crate) peers: Vec<Listener>,
    pub(crate) metrics: Vec<Listener>,
    pub(crate) certificates: Option<Arc<Certificates>>,
}

impl Listeners {
    pub(crate) async fn bind(
        _: &Settings,
        addresses: &[ListenAddress],
    ) -> Result<Listeners, StartError> {
        let those = |serves| {
            let those = addresses.iter().filter(|address| address.serves == serves);
            those
                .map(|address| match address.socket {
                    SocketAddress::Tcp(address) => Listener(address),
                    SocketAddress::Unix(_) => panic!("the simulation has no Unix sockets"),
                })
                .collect()
        };
        let (clients, peers) = (those(Serves::GrpcAndHttp), those(Serves::Peers));
        Ok(Listeners { clients, peers, metrics: Vec::new(), certificates: None })
    }
}

impl Listener {
    pub(crate) fn urls(&self) -> Vec<Url> {
        vec![Url::of(self.0)]
    }

    async fn serve(
        self,
        router: Router,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), transport::Error> {
        // If the sender is gone, the server stops as well.
        let stopped = async move { drop(stop.wait_for(|stop| *stop).await) };
        router.serve_with_shutdown(self.0, stopped).await
    }
}

pub(crate) async fn dial(
    endpoint: Endpoint,
    _: &Url,
    _: Option<&Arc<Certificates>>,
) -> Result<Channel, transport::Error> {
    endpoint.connect_timeout(Duration::from_secs(1)).connect().await
}

pub(crate) fn serve_peers(
    listeners: Vec<Listener>,
    service: PeerService,
    _max_frame: usize,
    thread: &Spawner,
    stop: &watch::Receiver<bool>,
) -> Vec<Serving> {
    let serve = |listener: Listener| {
        let router = Server::builder().add_service(PeerServer::new(service.clone()));
        thread.spawn(listener.serve(router, stop.clone()))
    };
    listeners.into_iter().map(serve).collect()
}

impl Services {
    /// Serves clients. The simulation has one thread, and no limits for messages.
    pub(crate) fn serve(
        &self,
        listeners: Vec<Listener>,
        stop: &watch::Receiver<bool>,
    ) -> io::Result<Vec<Serving>> {
        let serve = |listener: Listener| {
            let router = Server::builder()
                .add_service(KvServer::new(self.kv()))
                .add_service(WatchServer::new(WatchService(self.api.clone())))
                .add_service(LeaseServer::new(LeaseService(self.api.clone())))
                .add_service(MaintenanceServer::new(self.maintenance()))
                .add_service(AuthServer::new(self.auth()))
                .add_service(ClusterServer::new(ClusterService(self.api.clone())));
            threads::spawn_task(listener.serve(router, stop.clone()))
        };
        Ok(listeners.into_iter().map(serve).collect())
    }

    pub(crate) fn serve_metrics(
        &self,
        _: Vec<Listener>,
        _: &watch::Receiver<bool>,
    ) -> Vec<Serving> {
        Vec::new()
    }
}

#[derive(Debug)]
pub(crate) enum Certificates {}

/// No error can occur.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {}

pub(crate) enum Signer {}

/// No error can occur.
#[derive(Debug, thiserror::Error)]
pub enum LoginError {}

impl Signer {
    pub(crate) fn open(_: &LoginTokens) -> Result<Option<Signer>, LoginError> {
        Ok(None)
    }

    pub(crate) fn sign(&self, _: &str, _: AuthRevision) -> Result<String, Status> {
        match *self {}
    }
}

pub(crate) fn statement(_: &MetadataMap) -> Option<String> {
    None
}

/// Starts a task instead of a thread.
pub(crate) fn spawn<F>(_name: &str, future: F) -> io::Result<Thread<F::Output>>
where
    F: Future<Output: Send> + Send + 'static,
{
    Ok(threads::spawn_task(future))
}

/// Does the work at once. The clock stands still meanwhile.
pub(crate) async fn spawn_blocking<T>(work: impl FnOnce() -> T) -> io::Result<T> {
    Ok(work())
}

#[derive(Clone, Debug)]
pub(crate) struct Spawner;

impl Spawner {
    pub(crate) fn start(_name: &str) -> io::Result<Spawner> {
        Ok(Spawner)
    }

    pub(crate) fn spawn<F>(&self, task: F) -> Thread<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        threads::spawn_task(task)
    }
}

/// The simulation's clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock(tokio::time::Instant);

impl Clock {
    pub(crate) fn start() -> Clock {
        Clock(tokio::time::Instant::now())
    }

    pub(crate) fn now(self) -> Time {
        let passed = tokio::time::Instant::now().duration_since(self.0);
        Time(u64::try_from(passed.as_nanos()).expect("no process runs for 584 years"))
    }
}

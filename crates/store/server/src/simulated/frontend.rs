//! Replaces `frontend` in madsim's simulation. It serves gRPC only, without limits.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::watch;
use tonic::transport::server::Router;
use tonic::transport::{self, Server};

use crate::api::Services;
use crate::api::cluster::ClusterService;
use crate::api::lease::LeaseService;
use crate::api::watch::WatchService;
use crate::error::StartError;
use crate::join_handle::{self, Serving};
use crate::net::stubs::etcdserverpb::auth_server::AuthServer;
use crate::net::stubs::etcdserverpb::cluster_server::ClusterServer;
use crate::net::stubs::etcdserverpb::kv_server::KvServer;
use crate::net::stubs::etcdserverpb::lease_server::LeaseServer;
use crate::net::stubs::etcdserverpb::maintenance_server::MaintenanceServer;
use crate::net::stubs::etcdserverpb::watch_server::WatchServer;
use crate::net::stubs::quoratepb::peer_server::PeerServer;
use crate::net::{Certificates, Spawner};
use crate::options::{SocketAddress, Url};
use crate::peer::PeerService;
use crate::settings::{ListenAddress, PortKind, Settings};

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
        let (clients, peers) = (those(PortKind::GrpcAndHttp), those(PortKind::Peers));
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

pub(crate) fn serve_peers(
    listeners: Vec<Listener>,
    service: PeerService,
    _max_frame: usize,
    thread: &Spawner,
    stop: &watch::Receiver<bool>,
) -> io::Result<Vec<Serving>> {
    let serve = |listener: Listener| {
        let router = Server::builder().add_service(PeerServer::new(service.clone()));
        thread.spawn(listener.serve(router, stop.clone()))
    };
    Ok(listeners.into_iter().map(serve).collect())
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
            join_handle::spawn_task(listener.serve(router, stop.clone()))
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

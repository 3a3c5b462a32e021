//! Serves clients on each address at which the member listens for them.

use std::io;
#[cfg(not(madsim))]
use std::num::NonZeroUsize;
use std::path::PathBuf;
#[cfg(not(madsim))]
use std::sync::Arc;

use tokio::sync::watch;
#[cfg(not(madsim))]
use tonic::codec::CompressionEncoding;
#[cfg(not(madsim))]
use tonic::service::Routes;
#[cfg(madsim)]
use tonic::transport::Server;
#[cfg(not(madsim))]
use tonic_reflection::server::v1::{ServerReflection, ServerReflectionServer};

use super::Serving;
use crate::api::Api;
use crate::api::auth::AuthService;
#[cfg(not(madsim))]
use crate::api::elections::ElectionService;
#[cfg(not(madsim))]
use crate::api::health::HealthService;
use crate::api::kv::KvService;
use crate::api::lease::LeaseService;
#[cfg(not(madsim))]
use crate::api::locks::LockService;
use crate::api::maintenance::MaintenanceService;
use crate::api::members::ClusterService;
use crate::api::watch::WatchService;
#[cfg(not(madsim))]
use crate::direct::Direct;
#[cfg(not(madsim))]
use crate::front::Front;
#[cfg(not(madsim))]
use crate::http;
#[cfg(not(madsim))]
use crate::login::Signer;
use crate::metrics::Metrics;
use crate::stubs::etcdserverpb::auth_server::AuthServer;
use crate::stubs::etcdserverpb::cluster_server::ClusterServer;
use crate::stubs::etcdserverpb::kv_server::KvServer;
use crate::stubs::etcdserverpb::lease_server::LeaseServer;
use crate::stubs::etcdserverpb::maintenance_server::MaintenanceServer;
use crate::stubs::etcdserverpb::watch_server::WatchServer;
#[cfg(not(madsim))]
use crate::stubs::health::health_server::HealthServer;
#[cfg(not(madsim))]
use crate::stubs::v3electionpb::election_server::ElectionServer;
#[cfg(not(madsim))]
use crate::stubs::v3lockpb::lock_server::LockServer;
use crate::threads;
use crate::transport::Listener;
#[cfg(not(madsim))]
use crate::transport::Share;

/// Everything that the services for clients need.
#[derive(Clone)]
pub(super) struct Services {
    pub(super) api: Api,
    pub(super) metrics: Metrics,
    #[cfg(not(madsim))]
    pub(super) signer: Option<Arc<Signer>>,
    /// Whether clients show certificates.
    #[cfg(not(madsim))]
    pub(super) knows_clients: bool,
    pub(super) data_dir: PathBuf,
    pub(super) quota_bytes: Option<u64>,
    pub(super) max_message: usize,
    pub(super) max_operations: usize,
}

/// How many threads serve clients: one core is left to the member, which has enough to do when eight
/// threads bring it requests.
#[cfg(not(madsim))]
fn threads() -> usize {
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    cores.saturating_sub(1).clamp(1, 8)
}

impl Services {
    /// Serves clients on several threads. A connection stays on its thread, and so do its requests:
    /// many answers leave in one write, and no other thread has to be woken.
    ///
    /// # Errors
    /// If the operating system refuses a thread.
    #[cfg(not(madsim))]
    pub(super) fn serve(
        &self,
        listeners: Vec<Listener>,
        stop: &watch::Receiver<bool>,
    ) -> io::Result<Vec<Serving>> {
        let mut shares: Vec<Vec<Share>> = (0..threads()).map(|_| Vec::new()).collect();
        for listener in listeners {
            let listener = listener.counted_in(self.metrics.of_clients());
            let shared = listener.share_out(shares.len(), stop.clone());
            shares.iter_mut().zip(shared).for_each(|(shares, share)| shares.push(share));
        }
        let serve = |shares: Vec<Share>| {
            let (services, stop) = (self.clone(), stop.clone());
            threads::spawn_with_sockets("clients", async move {
                let front = Services { api: services.api.for_this_thread(), ..services }.front();
                let front = Arc::new(front);
                let serve =
                    |share: Share| threads::spawn_task(share.serve(front.clone(), stop.clone()));
                let mut serving: Vec<_> = shares.into_iter().map(serve).collect();
                for share in &mut serving {
                    share.ended().await.expect("a server of connections does not panic");
                }
                Ok(())
            })
        };
        shares.into_iter().map(serve).collect()
    }

    /// Serves clients. The simulation has one thread, and no limits for messages.
    #[cfg(madsim)]
    pub(super) fn serve(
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

    #[cfg(not(madsim))]
    fn front(&self) -> Front {
        let api = &self.api;
        let gzip = CompressionEncoding::Gzip;
        let kv = KvServer::new(self.kv())
            .max_decoding_message_size(self.max_message)
            .max_encoding_message_size(usize::MAX)
            .accept_compressed(gzip);
        let watch = WatchServer::new(WatchService(api.clone()))
            .max_encoding_message_size(usize::MAX)
            .accept_compressed(gzip);
        let lease = LeaseServer::new(LeaseService(api.clone()))
            .max_encoding_message_size(usize::MAX)
            .accept_compressed(gzip);
        let cluster = ClusterServer::new(ClusterService(api.clone()));
        let services = Routes::new(kv.clone())
            .add_service(watch.clone())
            .add_service(lease)
            .add_service(MaintenanceServer::new(self.maintenance()).accept_compressed(gzip))
            .add_service(AuthServer::new(self.auth()).accept_compressed(gzip))
            .add_service(cluster.accept_compressed(gzip))
            .add_service(LockServer::new(LockService(api.clone())))
            .add_service(ElectionServer::new(ElectionService(api.clone())))
            .add_service(HealthServer::new(HealthService(api.clone())))
            .add_service(described());
        let about = (api.clone(), self.metrics.clone());
        let logins = (self.knows_clients, self.signer.clone());
        let direct = Direct { service: self.kv(), server: kv, max_message: self.max_message };
        let frequent = (!http::identifies(&logins)).then_some((direct, watch));
        let routes = http::with_plain_http(services, about, logins, self.quota_bytes);
        Front { routes, frequent, metrics: self.metrics.clone() }
    }

    fn kv(&self) -> KvService {
        KvService { api: self.api.clone(), max_operations: self.max_operations }
    }

    fn auth(&self) -> AuthService {
        AuthService {
            api: self.api.clone(),
            #[cfg(not(madsim))]
            signer: self.signer.clone(),
        }
    }

    fn maintenance(&self) -> MaintenanceService {
        let (quota_bytes, data_dir) = (self.quota_bytes, self.data_dir.clone());
        MaintenanceService { api: self.api.clone(), quota_bytes, data_dir }
    }

    /// Serves only health checks and metrics.
    #[cfg(not(madsim))]
    pub(super) fn serve_metrics(
        &self,
        listeners: Vec<Listener>,
        stop: &watch::Receiver<bool>,
    ) -> impl Iterator<Item = Serving> {
        let about = (self.api.clone(), self.metrics.clone());
        let routes = http::metrics_only(about, self.quota_bytes);
        let front = Arc::new(Front { routes, frequent: None, metrics: self.metrics.clone() });
        let shares = listeners.into_iter().flat_map(|listener| listener.share_out(1, stop.clone()));
        shares.map(move |share| {
            let serving = share.serve(front.clone(), stop.clone());
            threads::spawn_task(async {
                serving.await;
                Ok(())
            })
        })
    }

    /// The simulation has no plain HTTP.
    #[cfg(madsim)]
    pub(super) fn serve_metrics(
        &self,
        _: Vec<Listener>,
        _: &watch::Receiver<bool>,
    ) -> Vec<Serving> {
        Vec::new()
    }
}

/// Describes the services to tools such as grpcurl.
#[cfg(not(madsim))]
fn described() -> ServerReflectionServer<impl ServerReflection> {
    let builder = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(quorate_proto::SERVICES);
    builder.build_v1().expect("the description was written with the code")
}

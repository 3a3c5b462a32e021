//! Serves clients and peers on each address at which the member listens for them.

use std::io;
use std::num::NonZeroUsize;
use std::sync::Arc;

use hyper::Request;
use hyper::body::Incoming;
use tokio::sync::{Semaphore, watch};
use tonic::codegen::Service as _;
use tonic::service::Routes;
use tonic_reflection::server::v1::{ServerReflection, ServerReflectionServer};

use super::cors::Cors;
use super::gateway::Gateway;
use super::grpc::Grpc;
use super::handler_trait::{Client, Handler, ResponseFuture};
use super::http::Http;
use super::kv_fast_path::KvFastPath;
use super::listener::ConnectionQueue;
use super::listener::Listener;
use super::message_limits::MessageLimits;
use super::peer_threads::PeerThreads;
use super::router::ClientRouter;
use super::upload_budget::UploadBudget;
use crate::api::Services;
use crate::api::cluster::ClusterService;
use crate::api::concurrency::elections::ElectionService;
use crate::api::concurrency::locks::LockService;
use crate::api::health::HealthService;
use crate::api::lease::LeaseService;
use crate::api::watch::WatchService;
use crate::join_handle::{self, Serving};
use crate::net::Spawner;
use crate::net::stubs::etcdserverpb::auth_server::AuthServer;
use crate::net::stubs::etcdserverpb::cluster_server::ClusterServer;
use crate::net::stubs::etcdserverpb::kv_server::KvServer;
use crate::net::stubs::etcdserverpb::lease_server::LeaseServer;
use crate::net::stubs::etcdserverpb::maintenance_server::MaintenanceServer;
use crate::net::stubs::etcdserverpb::watch_server::WatchServer;
use crate::net::stubs::health::health_server::HealthServer;
use crate::net::stubs::quoratepb::peer_server::PeerServer;
use crate::net::stubs::v3electionpb::election_server::ElectionServer;
use crate::net::stubs::v3lockpb::lock_server::LockServer;
use crate::peer::PeerService;

/// How many threads serve clients. One core is left to the member, which eight such threads
/// saturate.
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
    pub(crate) fn serve(
        &self,
        listeners: Vec<Listener>,
        stop: &watch::Receiver<bool>,
    ) -> io::Result<Vec<Serving>> {
        let mut queues: Vec<Vec<ConnectionQueue>> = (0..threads()).map(|_| Vec::new()).collect();
        for listener in listeners {
            let listener = listener
                .counted_in(self.metrics.of_clients())
                .charged_to(Arc::clone(&self.accounts));
            let shared = listener.distribute(queues.len(), stop.clone());
            queues.iter_mut().zip(shared).for_each(|(queues, queue)| queues.push(queue));
        }
        let max_calls = (self.max_concurrent_streams as usize).min(Semaphore::MAX_PERMITS);
        let gateway_calls = Arc::new(Semaphore::new(max_calls));
        let uploads = UploadBudget::new(self.upload_memory_bytes, self.max_message_bytes);
        let serve = |queues: Vec<ConnectionQueue>| {
            let uploads = Arc::clone(&uploads);
            let (services, stop, calls) = (self.clone(), stop.clone(), Arc::clone(&gateway_calls));
            crate::net::spawn_with_sockets("clients", async move {
                let services = Services { api: services.api.for_this_thread(), ..services };
                let router = Arc::new(services.router(calls, uploads));
                let serve = |queue: ConnectionQueue| {
                    join_handle::spawn_task(queue.serve(router.clone(), stop.clone()))
                };
                let mut serving: Vec<_> = queues.into_iter().map(serve).collect();
                for queue in &mut serving {
                    queue.ended().await.expect("a server of connections does not panic");
                }
                Ok(())
            })
        };
        queues.into_iter().map(serve).collect()
    }

    fn router(&self, gateway_calls: Arc<Semaphore>, uploads: Arc<UploadBudget>) -> ClientRouter {
        let api = &self.api;
        // `MessageLimits` limits the requests of all services, so tonic's own limit is lifted.
        macro_rules! unlimited {
            ($server:expr) => {
                $server.max_decoding_message_size(usize::MAX)
            };
        }
        let kv = unlimited!(KvServer::new(self.kv()));
        let watch = unlimited!(WatchServer::new(WatchService(api.clone())));
        let services = Routes::new(unlimited!(LeaseServer::new(LeaseService(api.clone()))))
            .add_service(unlimited!(MaintenanceServer::new(self.maintenance())))
            .add_service(unlimited!(AuthServer::new(self.auth())))
            .add_service(unlimited!(ClusterServer::new(ClusterService(api.clone()))))
            .add_service(unlimited!(LockServer::new(LockService(api.clone()))))
            .add_service(unlimited!(ElectionServer::new(ElectionService(api.clone()))))
            .add_service(unlimited!(HealthServer::new(HealthService(api.clone()))))
            .add_service(unlimited!(reflection_service()));
        let grpc = Arc::new(Grpc {
            routes: services.prepare(),
            kv: KvFastPath {
                service: Arc::new(self.kv()),
                max_message_bytes: self.max_message_bytes,
                server: kv,
            },
            watch,
            signer: self.signer.clone(),
            limits: MessageLimits::new(self.max_message_bytes),
            uploads,
            lists: api.lists(),
            metrics: self.metrics.clone(),
            slow_requests: Arc::clone(&self.slow_requests),
        });
        let gateway = Gateway { grpc: Arc::clone(&grpc), calls: gateway_calls };
        ClientRouter { http: self.http(Some(gateway)), grpc: Some(grpc) }
    }

    fn http(&self, gateway: Option<Gateway>) -> Arc<Http> {
        Arc::new(Http {
            api: self.api.clone(),
            metrics: self.metrics.clone(),
            quota_bytes: self.quota_bytes,
            gateway,
            cors: Cors(self.cors.clone()),
        })
    }

    /// Serves only health checks and metrics.
    pub(crate) fn serve_metrics(
        &self,
        listeners: Vec<Listener>,
        stop: &watch::Receiver<bool>,
    ) -> impl Iterator<Item = Serving> {
        let router = Arc::new(ClientRouter { grpc: None, http: self.http(None) });
        listeners
            .into_iter()
            .map(move |listener| join_handle::spawn_task(listener.serve(router.clone(), stop)))
    }
}

/// Serves the other members, whose messages may have `max_frame` bytes. `thread` is the
/// member's.
pub(crate) fn serve_peers(
    listeners: Vec<Listener>,
    service: PeerService,
    max_frame: usize,
    thread: &Spawner,
    stop: &watch::Receiver<bool>,
) -> io::Result<Vec<Serving>> {
    let peers = Arc::new(PeerServer::new(service).max_decoding_message_size(max_frame));
    let threads = Arc::new(PeerThreads::start(thread)?);
    let serve = |listener: Listener| {
        threads.strangers.spawn(listener.with_threads(threads.clone()).serve(peers.clone(), stop))
    };
    Ok(listeners.into_iter().map(serve).collect())
}

impl Handler for PeerServer<PeerService> {
    fn answer(&self, request: Request<Incoming>, _: &Client) -> ResponseFuture {
        self.clone().call(request)
    }
}

/// gRPC reflection, for tools such as grpcurl.
fn reflection_service() -> ServerReflectionServer<impl ServerReflection> {
    let builder = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(quorate_proto::SERVICES);
    builder.build_v1().expect("the description was written with the code")
}

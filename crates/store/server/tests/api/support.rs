//! Starts servers for tests, each in a folder that disappears with the test.

use std::future::Future;
use std::net::TcpListener;
use std::path::Path;
use std::pin::Pin;
use std::time::Duration;

use quorate_proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest,
    PutResponse, RangeRequest, RangeResponse, TxnRequest, TxnResponse,
};
use quorate_server::client::{self, KvClient, LeaseClient, MaintenanceClient, WatchClient};
use quorate_server::{
    Faults, InitialCluster, Options, RunError, Server, Settings, StartError, Timing, Url,
};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

/// The time limit for anything that should happen soon.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// A server that runs until it is stopped.
pub(crate) struct Running {
    pub(crate) member_id: u64,
    pub(crate) cluster_id: u64,
    pub(crate) client_url: Url,
    pub(crate) faults: Faults,
    ready: Pin<Box<dyn Future<Output = ()> + Send>>,
    stop: oneshot::Sender<()>,
    ended: JoinHandle<Result<(), RunError>>,
}

impl Running {
    pub(crate) async fn start(options: &Options) -> Running {
        Running::start_with(&Settings::new(options.clone())).await
    }

    pub(crate) async fn start_with(settings: &Settings) -> Running {
        let begun = tokio::time::Instant::now();
        let server = loop {
            match Server::start_with(settings).await {
                Ok(server) => break server,
                // The system may have given the port to another connection for a moment.
                Err(StartError::Listen { .. }) if begun.elapsed() < TEST_TIMEOUT => {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
                Err(error) => panic!("it does not start: {error}"),
            }
        };
        let about = server.about().clone();
        let faults = server.faults().clone();
        let ready = Box::pin(server.ready());
        let (stop, stopped) = oneshot::channel();
        let ended = tokio::spawn(server.run(async {
            let _ = stopped.await;
        }));
        Running {
            member_id: about.member_id,
            cluster_id: about.cluster_id,
            client_url: about.client_urls[0].clone(),
            faults,
            ready,
            stop,
            ended,
        }
    }

    /// Waits until the server serves clients. A single member of a larger cluster never does.
    pub(crate) async fn is_ready(&mut self) {
        tokio::time::timeout(TEST_TIMEOUT, &mut self.ready).await.expect("it is ready in time");
    }

    pub(crate) fn client(&self) -> Client {
        let url = self.client_url.to_string();
        let channel = client::connect(&url, TEST_TIMEOUT).expect("the URL is fine");
        Client::new(channel)
    }

    /// Waits until the server ends by itself.
    pub(crate) async fn ended(self) -> Result<(), RunError> {
        let Running { stop, ended, .. } = self;
        let result = ended.await.expect("it does not panic");
        drop(stop);
        result
    }

    pub(crate) async fn stop(self) {
        self.stop.send(()).expect("it runs");
        self.ended.await.expect("it does not panic").expect("nothing failed");
    }
}

/// A client of one server. It returns answers without their metadata.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) kv: KvClient<Channel>,
    pub(crate) maintenance: MaintenanceClient<Channel>,
    pub(crate) watch: WatchClient<Channel>,
    pub(crate) lease: LeaseClient<Channel>,
}

impl Client {
    pub(crate) fn new(channel: Channel) -> Client {
        Client {
            kv: KvClient::new(channel.clone()),
            maintenance: MaintenanceClient::new(channel.clone()),
            watch: WatchClient::new(channel.clone()),
            lease: LeaseClient::new(channel),
        }
    }

    pub(crate) async fn put(&mut self, put: PutRequest) -> Result<PutResponse, Status> {
        self.kv.put(put).await.map(Response::into_inner)
    }

    pub(crate) async fn range(&mut self, range: RangeRequest) -> Result<RangeResponse, Status> {
        self.kv.range(range).await.map(Response::into_inner)
    }

    /// Reads a range, with metadata beside the request.
    pub(crate) async fn range_with(
        &mut self,
        range: Request<RangeRequest>,
    ) -> Result<RangeResponse, Status> {
        self.kv.range(range).await.map(Response::into_inner)
    }

    pub(crate) async fn delete(
        &mut self,
        delete: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Status> {
        self.kv.delete_range(delete).await.map(Response::into_inner)
    }

    pub(crate) async fn txn(&mut self, txn: TxnRequest) -> Result<TxnResponse, Status> {
        self.kv.txn(txn).await.map(Response::into_inner)
    }

    pub(crate) async fn compact(&mut self, revision: i64) -> Result<CompactionResponse, Status> {
        let request = CompactionRequest { revision, physical: false };
        self.kv.compact(request).await.map(Response::into_inner)
    }
}

/// A put of a key.
pub(crate) fn put(key: &str, value: impl Into<Vec<u8>>) -> PutRequest {
    let value = value.into().into();
    PutRequest { key: key.to_owned().into(), value, ..PutRequest::default() }
}

/// A read of one key.
pub(crate) fn get(key: &str) -> RangeRequest {
    RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() }
}

/// A read of the keys from one on, up to another that is left out.
pub(crate) fn range(key: &str, end: &str) -> RangeRequest {
    RangeRequest { range_end: end.to_owned().into(), ..get(key) }
}

/// A read of everything.
pub(crate) fn all() -> RangeRequest {
    range("\0", "\0")
}

pub(crate) fn any_port() -> Url {
    "http://127.0.0.1:0".parse().expect("a URL")
}

/// The options of a single member that listens at free ports.
pub(crate) fn alone(folder: &Path) -> Options {
    let cluster = InitialCluster::alone("default", &[any_port()]);
    Options {
        initial_cluster_token: "test".to_owned(),
        timing: timing(),
        ..Options::founding("default", folder.join("data"), any_port(), any_port(), cluster)
    }
}

/// Short timeouts make tests fast: an election takes tenths of a second.
pub(crate) fn timing() -> Timing {
    Timing {
        heartbeat_interval: Duration::from_millis(40),
        election_timeout: Duration::from_millis(300),
    }
}

/// Addresses that were free a moment ago.
pub(crate) fn free_urls(count: usize) -> Vec<Url> {
    let listeners: Vec<_> = (0..count)
        .map(|_| TcpListener::bind("127.0.0.1:0").expect("loopback has free ports"))
        .collect();
    listeners.iter().map(|listener| Url::of(listener.local_addr().expect("it is bound"))).collect()
}

/// Repeats an attempt while the cluster has no leader, or has just lost it, whether the outcome was
/// a refusal or unknown.
pub(crate) async fn until_ok<T, F>(mut attempt: impl FnMut() -> F) -> T
where
    F: Future<Output = Result<T, Status>>,
{
    let begun = tokio::time::Instant::now();
    loop {
        match attempt().await {
            Ok(answer) => return answer,
            Err(status) => assert!(begun.elapsed() < TEST_TIMEOUT, "still {status}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Code and text of a refusal.
pub(crate) fn refusal<T>(result: Result<T, Status>) -> (Code, String) {
    match result {
        Err(status) => (status.code(), status.message().to_owned()),
        Ok(_) => panic!("it was not refused"),
    }
}

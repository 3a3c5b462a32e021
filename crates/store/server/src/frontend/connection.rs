//! Serves HTTP/2 or HTTP/1.1 on one connection.
//!
//! tonic's own server would copy and wrap the services anew for each request, so hyper calls them
//! directly.
//!
//! # Limits
//! A stream's window is fixed, while etcd widens its own. So a put of 1.5 MiB takes about seven
//! round trips where etcd needs one or two, and a client that sends a burst of small messages has
//! to wait.

use std::convert::Infallible;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::{http1, http2};
use hyper::service::Service;
use hyper::{Request, Response, StatusCode, Version};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::sync::oneshot;
use tonic::Code;
use tonic::body::Body;

use super::authority_header::ValidAuthority;
use super::buffered_socket::BufferedSocket;
use super::charged_body::ChargedBody;
use super::handler_trait::{Client, ClientConnection, Handler, ResponseFuture, Upgrade};
use super::handshake::OpenConnection;
use super::peer_threads::{Executor, PeerConnection};
use super::port_access;
use super::port_state::Port;
use super::short_reads::ShortReads;
use super::upload_budget::MAX_PAUSED_STREAMS;
use crate::member_channel::{Account, CallAccount, ConnectionId};
use crate::peer::Admission;
use crate::settings::PortKind;

/// How many requests a client may cancel at once before the connection counts as an attack. etcd
/// has no limit. A client that gives up a burst of requests reaches h2's own limit of 20, and would
/// lose all its other requests with the connection.
const MAX_PENDING_RESETS: usize = 10_000;
/// The size of all headers of a request, which are a call's metadata.
const MAX_HEADER_BYTES: u32 = 256 << 10;
/// How many bytes a client may send on one stream before the first ones are read. A put of the
/// largest size takes about seven round trips with it.
const CLIENT_STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// h2 charges up to 256 bytes for each small frame that is not read yet, and ends the connection once
/// that exceeds half of this window. With this ratio the windows of all paused streams are full before
/// that, even if each frame has one byte, so that a burst of small messages only makes its client
/// wait. The window itself never fills, since all other streams are read at once.
const CLIENT_CONNECTION_WINDOW_BYTES: u32 =
    2 * 256 * CLIENT_STREAM_WINDOW_BYTES * MAX_PAUSED_STREAMS;
/// How many calls a connection for peers or metrics may have under way. A peer needs two.
const MAX_OTHER_STREAMS: u32 = 64;
/// How many bytes a peer may send before the first ones are processed: a full append, so that a
/// message does not take a round trip for each 64 KiB.
const PEER_WINDOW_BYTES: u32 = 4 << 20;
/// A silent peer gets a ping after this long, and has as long to answer. On a slow link the answer
/// waits behind a whole window.
const PEER_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(60);

/// Streams whose connection is not known share the number 0.
static NEXT_CONNECTION: AtomicU64 = AtomicU64::new(1);

/// Takes the requests of one connection.
struct ConnectionService {
    port: Arc<Port>,
    handler: Arc<dyn Handler>,
    client: Client,
    is_tls: bool,
    is_beyond_limit: bool,
    admission: Option<Admission>,
    account: Option<Arc<Account>>,
    /// Set by the first request.
    is_used: Arc<AtomicBool>,
}

impl Service<Request<Incoming>> for ConnectionService {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = ResponseFuture;

    fn call(&self, mut request: Request<Incoming>) -> ResponseFuture {
        self.is_used.store(true, Relaxed);
        if let Some(admission) = &self.admission {
            request.extensions_mut().insert(admission.clone());
        }
        let refusal = match self.is_beyond_limit {
            true => Some(unavailable(&request, &self.port.too_many())),
            false => self.port.access.refusal(&request, self.is_tls),
        };
        match (refusal, &self.account) {
            (Some(refusal), _) => Box::pin(async { Ok(refusal) }),
            (None, Some(account)) => self.answer_on_account(request, account.begin_call()),
            (None, None) => self.handler.answer(request, &self.client),
        }
    }
}

impl ConnectionService {
    fn answer_on_account(&self, request: Request<Incoming>, call: CallAccount) -> ResponseFuture {
        let mut client = self.client.clone();
        client.connection.call = Some(call.clone());
        let answer = self.handler.answer(request, &client);
        Box::pin(async { Ok(answer.await?.map(|body| Body::new(ChargedBody { body, call }))) })
    }
}

/// A refusal that makes a client try another member.
fn unavailable(request: &Request<Incoming>, why: &str) -> Response<Body> {
    let mut refusal =
        port_access::refuse(request, (StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable), why);
    if request.version() != Version::HTTP_2 {
        refusal.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    refusal
}

/// Serves until the client is gone or evicted, or until `stopped` resolves and the current requests
/// are done.
pub(super) async fn serve(
    mut opened: OpenConnection,
    port: Arc<Port>,
    handler: Arc<dyn Handler>,
    peer: Option<PeerConnection>,
    stopped: impl Future<Output = ()>,
) {
    let from = opened.from;
    let accounts = port.accounts.as_ref().filter(|_| !opened.is_beyond_limit);
    let id = ConnectionId(NEXT_CONNECTION.fetch_add(1, Relaxed));
    let account = accounts.map(|accounts| accounts.open(id, from.map(|from| from.ip())));
    opened.socket.account = account.as_ref().map(|account| Arc::clone(&account.0));
    let evicted = async { Some(account.as_ref()?.0.evicted().await) };
    tokio::select! {
        biased;
        () = serve_http(opened, Arc::clone(&port), handler, peer, stopped) => {}
        Some(reason) = evicted => port.refusals.add(from, reason),
    }
}

async fn serve_http(
    OpenConnection { socket, from, user, is_tls, is_http2, is_beyond_limit }: OpenConnection,
    port: Arc<Port>,
    handler: Arc<dyn Handler>,
    peer: Option<PeerConnection>,
    stopped: impl Future<Output = ()>,
) {
    let connection = ClientConnection::new(from);
    let client = Client { connection, user, upgrade: Upgrade::default() };
    let (upgrade, is_used) = (client.upgrade.clone(), Arc::new(AtomicBool::new(false)));
    let service = ConnectionService {
        port: Arc::clone(&port),
        handler,
        client,
        is_tls,
        is_beyond_limit,
        admission: peer.as_ref().map(|peer| peer.admission.clone()),
        account: socket.account.clone(),
        is_used: Arc::clone(&is_used),
    };
    let stopped = async {
        stopped.await;
        is_used.load(Relaxed)
    };
    let idle_timeout = port.connections.keepalive_interval;
    if !is_http2 {
        let mut builder = http1::Builder::new();
        // This timeout also runs while the connection is idle.
        builder.timer(TokioTimer::new()).header_read_timeout(idle_timeout);
        // Otherwise hyper may copy a whole answer into a buffer for which nobody is charged.
        builder.writev(true);
        // Peers speak HTTP/2, so this caller is none, and must not keep a connection slot of the
        // peer port.
        builder.keep_alive(port.access.serves != PortKind::Peers);
        let socket = TokioIo::new(ShortReads(socket));
        let connection = builder.serve_connection(socket, service).with_upgrades();
        until_closed(connection, stopped, |it| it.graceful_shutdown()).await;
        return upgrade.serve().await;
    }
    let socket = BufferedSocket::new(socket);
    let halves = tokio::io::join(ValidAuthority::new(socket.share()), socket.share());
    let connection =
        http2_builder(&port, Executor(peer)).serve_connection(TokioIo::new(halves), service);
    let (working, ended) = oneshot::channel::<()>();
    let work = async {
        until_closed(connection, stopped, |it| it.graceful_shutdown()).await;
        drop(working);
    };
    let last_bytes_unread = async {
        let _ = ended.await;
        tokio::time::sleep(idle_timeout).await;
    };
    tokio::select! {
        biased;
        () = socket.drive(work) => {}
        () = last_bytes_unread => {}
    }
}

fn http2_builder(port: &Port, executor: Executor) -> http2::Builder<Executor> {
    let mut builder = http2::Builder::new(executor);
    builder
        .timer(TokioTimer::new())
        // Only plain HTTP responses get a date, which `http.rs` adds.
        .auto_date_header(false)
        .max_header_list_size(MAX_HEADER_BYTES)
        .max_concurrent_streams(port.connections.max_concurrent_streams)
        .max_local_error_reset_streams(None)
        .max_pending_accept_reset_streams(MAX_PENDING_RESETS)
        .keep_alive_interval(port.connections.keepalive_interval)
        .keep_alive_timeout(port.connections.keepalive_timeout);
    match port.access.serves {
        PortKind::GrpcAndHttp | PortKind::Grpc | PortKind::Http => builder
            .initial_stream_window_size(CLIENT_STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CLIENT_CONNECTION_WINDOW_BYTES),
        PortKind::Metrics => builder.max_concurrent_streams(MAX_OTHER_STREAMS),
        PortKind::Peers => builder
            .max_concurrent_streams(MAX_OTHER_STREAMS)
            .initial_stream_window_size(PEER_WINDOW_BYTES)
            .initial_connection_window_size(PEER_WINDOW_BYTES)
            .keep_alive_interval(PEER_KEEPALIVE_INTERVAL)
            .keep_alive_timeout(PEER_KEEPALIVE_INTERVAL),
    };
    builder
}

/// Runs a connection to its end. `stopped` yields whether the connection has had a request. If not,
/// it closes at once, without a graceful shutdown.
async fn until_closed<C: Future>(
    connection: C,
    stopped: impl Future<Output = bool>,
    shut_down: impl FnOnce(Pin<&mut C>),
) {
    let mut connection = pin!(connection);
    // An error concerns this client alone.
    let is_used = tokio::select! {
        biased;
        _ = &mut connection => return,
        is_used = stopped => is_used,
    };
    if is_used {
        shut_down(connection.as_mut());
        connection.await;
    }
}

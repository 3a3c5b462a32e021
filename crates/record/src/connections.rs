//! Connections to the members: dialling, logging in, calls and streams.
//!
//! Nothing here sends a request twice or dials in the background, so a request that fails before it is
//! sent certainly had no effect.

use std::io;
use std::net::ToSocketAddrs as _;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::http::uri::PathAndQuery;
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use quorate_proto::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::metadata::AsciiMetadataValue;
use tonic::{Request, Streaming};

use crate::codec::BytesCodec;
use crate::error::Error;
use crate::failure::{Failure, FailureKind};
use crate::settings::Access;
use crate::tls;

/// An encoded request, and the method that takes it.
pub(crate) struct Call {
    pub(crate) method: &'static str,
    pub(crate) message: Vec<u8>,
}

/// What all connections of a process to a cluster have in common.
pub(crate) struct Cluster {
    pub(crate) access: Access,
    tls: Option<TlsConnector>,
    /// The token that each member gave; a login costs a member the hash of a password.
    tokens: Mutex<Vec<Option<AsciiMetadataValue>>>,
}

impl Cluster {
    pub(crate) fn new(access: Access) -> Result<Arc<Self>, Error> {
        let needs_tls = access.endpoints.iter().any(|endpoint| access.uses_tls(endpoint));
        let tls = needs_tls.then(|| tls::connector(&access)).transpose()?;
        let tokens = Mutex::new(vec![None; access.endpoints.len()]);
        Ok(Arc::new(Self { access, tls, tokens }))
    }

    pub(crate) fn members(&self) -> usize {
        self.access.endpoints.len()
    }

    fn token(&self, member: usize) -> Option<AsciiMetadataValue> {
        self.tokens.lock().expect("nobody panics while holding it")[member].clone()
    }

    fn set_token(&self, member: usize, token: Option<AsciiMetadataValue>) {
        self.tokens.lock().expect("nobody panics while holding it")[member] = token;
    }
}

/// One task's connections, at most one to each member.
pub(crate) struct Connections {
    cluster: Arc<Cluster>,
    open: Vec<Option<SendRequest<Body>>>,
    /// Whether a member without a leader is to refuse requests at once (etcd's `WithRequireLeader`).
    pub(crate) requires_leader: bool,
    /// How many bytes a member may send on a stream before the client has read them.
    pub(crate) window_bytes: Option<u32>,
}

impl Connections {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Self {
        let (cluster, open) = (Arc::clone(cluster), vec![None; cluster.members()]);
        Self { cluster, open, requires_leader: false, window_bytes: None }
    }

    /// Sends a request once, and returns the encoded answer.
    pub(crate) async fn call(&mut self, member: usize, call: Call) -> Result<Bytes, Failure> {
        self.prepare(member).await?;
        self.call_prepared(member, call).await
    }

    /// Opens a stream of watches. `requests` has to hold a first request: etcd answers no sooner.
    pub(crate) async fn watch(
        &mut self,
        member: usize,
        requests: UnboundedReceiver<Vec<u8>>,
    ) -> Result<Streaming<Bytes>, Failure> {
        self.prepare(member).await?;
        self.send(member, "/etcdserverpb.Watch/Watch", requests, async |stream| Ok(stream)).await
    }

    /// Draws the consequences of a failure: the next request dials, or logs in, anew.
    pub(crate) fn recover(&mut self, member: usize, failure: &Failure) {
        match failure.kind {
            FailureKind::Disconnected => self.open[member] = None,
            FailureKind::Denied => self.cluster.set_token(member, None),
            _ => {}
        }
    }

    /// Makes sure that there is a connection, and a token if the client has a user.
    async fn prepare(&mut self, member: usize) -> Result<(), Failure> {
        if self.open[member].as_ref().is_none_or(SendRequest::is_closed) {
            let dialled = self.within_timeout(dial(&self.cluster, member, self.window_bytes)).await;
            self.open[member] = Some(dialled.map_err(Failure::before_sending)?);
        }
        let Some(user) = &self.cluster.access.user else { return Ok(()) };
        if self.cluster.token(member).is_some() {
            return Ok(());
        }
        let login =
            AuthenticateRequest { name: user.name.clone(), password: user.password.clone() };
        let call =
            Call { method: "/etcdserverpb.Auth/Authenticate", message: login.encode_to_vec() };
        let token = match self.call_prepared(member, call).await {
            Ok(answer) => AuthenticateResponse::decode(answer).unwrap_or_default().token,
            // Authentication is not enabled.
            Err(failure) if failure.kind == FailureKind::Refused => String::new(),
            Err(failure) => return Err(failure.before_sending()),
        };
        self.cluster.set_token(member, token.parse().ok());
        Ok(())
    }

    async fn call_prepared(&mut self, member: usize, call: Call) -> Result<Bytes, Failure> {
        // On the wire a call is a stream of one message in each direction.
        let (sender, requests) = tokio::sync::mpsc::unbounded_channel();
        sender.send(call.message).expect("the receiver is here");
        drop(sender);
        self.send(member, call.method, requests, async |mut stream| {
            let answer = stream.message().await?;
            stream.trailers().await?;
            answer.ok_or_else(|| Failure::disconnected("the call ended without an answer"))
        })
        .await
    }

    /// Starts a call, and lets `read` take from its responses within the timeout.
    async fn send<T>(
        &mut self,
        member: usize,
        method: &'static str,
        requests: UnboundedReceiver<Vec<u8>>,
        read: impl AsyncFnOnce(Streaming<Bytes>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let access = &self.cluster.access;
        let endpoint = &access.endpoints[member];
        let scheme = if access.uses_tls(endpoint) { "https" } else { "http" };
        let origin = format!("{scheme}://{endpoint}").parse().expect("it was parsed from a URI");
        let mut sender = self.open[member].clone().expect("the connection was prepared");
        let service = tower::service_fn(move |request| sender.send_request(request));
        let mut grpc = Grpc::with_origin(service, origin).max_decoding_message_size(usize::MAX);

        let mut request = Request::new(UnboundedReceiverStream::new(requests));
        if let Some(token) = self.cluster.token(member).filter(|token| !token.is_empty()) {
            request.metadata_mut().insert("token", token);
        }
        if self.requires_leader {
            request.metadata_mut().insert("hasleader", AsciiMetadataValue::from_static("true"));
        }
        let response = grpc.streaming(request, PathAndQuery::from_static(method), BytesCodec);
        let outcome = self.within_timeout(async { read(response.await?.into_inner()).await }).await;
        outcome.inspect_err(|failure| self.recover(member, failure))
    }

    async fn within_timeout<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let limit = self.cluster.access.timeout;
        let timed_out = |_| Err(Failure::disconnected(format!("no answer within {limit:?}")));
        timeout(limit, work).await.unwrap_or_else(timed_out)
    }
}

async fn dial(
    cluster: &Cluster,
    member: usize,
    window_bytes: Option<u32>,
) -> Result<SendRequest<Body>, Failure> {
    let broken = |error: io::Error| Failure::disconnected(error.to_string());
    let endpoint = &cluster.access.endpoints[member];
    // tokio would start a thread to resolve a name.
    let addresses: Vec<_> = endpoint.address().to_socket_addrs().map_err(broken)?.collect();
    let socket = TcpStream::connect(&addresses[..]).await.map_err(broken)?;
    socket.set_nodelay(true).map_err(broken)?;
    match cluster.tls.as_ref().filter(|_| cluster.access.uses_tls(endpoint)) {
        None => handshake(Box::new(socket), window_bytes).await,
        Some(tls) => {
            let name = ServerName::try_from(endpoint.address().0.to_owned());
            let name = name.map_err(|error| Failure::of_transport(&error))?;
            handshake(Box::new(tls.connect(name, socket).await.map_err(broken)?), window_bytes)
                .await
        }
    }
}

/// A socket, with or without TLS.
trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

async fn handshake(
    socket: Box<dyn Socket>,
    window_bytes: Option<u32>,
) -> Result<SendRequest<Body>, Failure> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.initial_stream_window_size(window_bytes);
    let done = builder.handshake(TokioIo::new(socket)).await;
    let (sender, connection) = done.map_err(|error| Failure::of_transport(&error))?;
    // It ends with the last sender and the last stream.
    tokio::spawn(connection);
    Ok(sender)
}

//! Connections to the members: dialling, logging in, and the timeout of calls.
//!
//! Nothing here sends a request twice or dials in the background, so a request that fails before it
//! is sent certainly had no effect.

use std::io;
use std::net::ToSocketAddrs as _;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use quorate_proto::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::error::Error;
use crate::error_classification::{Failure, FailureKind};
use crate::grpc::{Connection, Stream};
use crate::settings::Access;
use crate::tls;

const DEFAULT_WINDOW_BYTES: u32 = 2 << 20;

/// An encoded request, and the method that takes it.
pub(crate) struct Call {
    pub(crate) method: &'static str,
    pub(crate) message: Vec<u8>,
}

/// The settings and tokens that all connections of a process share.
pub(crate) struct Cluster {
    pub(crate) access: Access,
    tls: Option<TlsConnector>,
    /// Each member's token, cached because a login costs a password hash. A token is empty if
    /// authentication is not enabled.
    tokens: Mutex<Vec<Option<String>>>,
}

impl Cluster {
    pub(crate) fn new(access: Access) -> Result<Arc<Self>, Error> {
        let needs_tls = access.endpoints.iter().any(|endpoint| access.uses_tls(endpoint));
        let tls = needs_tls.then(|| tls::connector(&access)).transpose()?;
        let tokens = Mutex::new(vec![None; access.endpoints.len()]);
        Ok(Arc::new(Self { access, tls, tokens }))
    }

    /// The same cluster for a task that has its own timeout, and logs in by itself.
    pub(crate) fn with_timeout(&self, timeout: Duration) -> Arc<Self> {
        Arc::new(Self {
            access: Access { timeout, ..self.access.clone() },
            tls: self.tls.clone(),
            tokens: Mutex::new(vec![None; self.members()]),
        })
    }

    pub(crate) fn members(&self) -> usize {
        self.access.endpoints.len()
    }

    fn token(&self, member: usize) -> Option<String> {
        self.tokens.lock().expect("the lock is not poisoned")[member].clone()
    }

    fn set_token(&self, member: usize, token: Option<String>) {
        self.tokens.lock().expect("the lock is not poisoned")[member] = token;
    }

    async fn dial(&self, member: usize, window_bytes: u32) -> Result<Connection, Failure> {
        let broken = |error: io::Error| Failure::disconnected(error.to_string());
        let endpoint = &self.access.endpoints[member];
        // tokio would start a thread to resolve a name.
        let addresses: Vec<_> = endpoint.address().to_socket_addrs().map_err(broken)?.collect();
        let socket = TcpStream::connect(&addresses[..]).await.map_err(broken)?;
        socket.set_nodelay(true).map_err(broken)?;
        let Some(tls) = self.tls.as_ref().filter(|_| self.access.uses_tls(endpoint)) else {
            return Connection::new(Box::new(socket), window_bytes).await;
        };
        let name = ServerName::try_from(endpoint.address().0.to_owned());
        let name = name.map_err(|error| Failure::of_transport(&error))?;
        let socket = tls.connect(name, socket).await.map_err(broken)?;
        Connection::new(Box::new(socket), window_bytes).await
    }

    async fn within_timeout<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let limit = self.access.timeout;
        let timed_out = |_| Err(Failure::disconnected(format!("no answer within {limit:?}")));
        timeout(limit, work).await.unwrap_or_else(timed_out)
    }
}

/// One task's connections, at most one to each member.
pub(crate) struct Connections {
    cluster: Arc<Cluster>,
    open: Vec<Option<Connection>>,
    /// Whether a member without a leader is to refuse requests at once (etcd's
    /// `WithRequireLeader`).
    pub(crate) requires_leader: bool,
    /// How many bytes a member may send on a stream before the client has read them.
    pub(crate) window_bytes: u32,
}

impl Connections {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Self {
        Self {
            cluster: Arc::clone(cluster),
            open: (0..cluster.members()).map(|_| None).collect(),
            requires_leader: false,
            window_bytes: DEFAULT_WINDOW_BYTES,
        }
    }

    /// Sends a request once, and returns the encoded answer.
    pub(crate) async fn call(&mut self, member: usize, call: Call) -> Result<Bytes, Failure> {
        let mut stream = self.stream(member, call.method).await?;
        stream.send(&call.message, true);
        let answer = self.cluster.within_timeout(stream.answer()).await;
        answer.inspect_err(|failure| self.recover(member, failure))
    }

    /// Starts a call, after dialling and logging in where that is needed.
    pub(crate) async fn stream(&mut self, member: usize, method: &str) -> Result<Stream, Failure> {
        let cluster = Arc::clone(&self.cluster);
        let started = cluster.within_timeout(async {
            self.log_in(member).await?;
            self.start(member, method).await
        });
        let stream = started.await.inspect_err(|failure| self.recover(member, failure));
        stream.map_err(Failure::before_sending)
    }

    /// Drops the connection or the token after a failure, so that the next request dials or logs in
    /// again.
    pub(crate) fn recover(&mut self, member: usize, failure: &Failure) {
        match failure.kind {
            FailureKind::Disconnected => self.open[member] = None,
            FailureKind::Denied => self.cluster.set_token(member, None),
            _ => {}
        }
    }

    async fn log_in(&mut self, member: usize) -> Result<(), Failure> {
        let user = self.cluster.access.user.as_ref();
        let Some(user) = user.filter(|_| self.cluster.token(member).is_none()) else {
            return Ok(());
        };
        let login =
            AuthenticateRequest { name: user.name.clone(), password: user.password.clone() };
        let mut stream = self.start(member, "/etcdserverpb.Auth/Authenticate").await?;
        stream.send(&login.encode_to_vec(), true);
        let token = match stream.answer().await {
            Ok(answer) => AuthenticateResponse::decode(answer).unwrap_or_default().token,
            // Authentication is not enabled.
            Err(failure) if failure.kind == FailureKind::Refused => String::new(),
            Err(failure) => return Err(failure),
        };
        self.cluster.set_token(member, Some(token));
        Ok(())
    }

    async fn start(&mut self, member: usize, method: &str) -> Result<Stream, Failure> {
        let connection = match &mut self.open[member] {
            Some(connection) if !connection.is_closed() => connection,
            slot => slot.insert(self.cluster.dial(member, self.window_bytes).await?),
        };
        let endpoint = &self.cluster.access.endpoints[member];
        let scheme = if self.cluster.access.uses_tls(endpoint) { "https" } else { "http" };
        let mut request = http::Request::post(format!("{scheme}://{endpoint}{method}"));
        if let Some(token) = self.cluster.token(member).filter(|token| !token.is_empty()) {
            request = request.header("token", token);
        }
        if self.requires_leader {
            request = request.header("hasleader", "true");
        }
        connection.start(request).await
    }
}

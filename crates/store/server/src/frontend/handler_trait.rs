//! The interface between a connection and the code that handles its requests.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::{Request, Response};
use tonic::body::Body;

use crate::member_channel::CallAccount;
use crate::mutex::lock;
use crate::net::caller_identity::CertificateUser;

/// Answers the requests at a port.
pub(super) trait Handler: Send + Sync {
    fn answer(&self, request: Request<Incoming>, client: &Client) -> ResponseFuture;
}

/// Resolves once the head of the response is ready.
pub(crate) type ResponseFuture = BoxFuture<'static, Result<Response<Body>, Infallible>>;

/// The connection on which a request has come.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) connection: ClientConnection,
    pub(crate) user: CertificateUser,
    pub(crate) upgrade: Upgrade,
}

/// The connection over which a call has come.
#[derive(Clone)]
pub(crate) struct ClientConnection {
    /// `None` at the ports for peers and metrics.
    pub(super) call: Option<CallAccount>,
    /// The client's address. It is formatted once, since each call carries it.
    pub(super) remote: Bytes,
}

impl ClientConnection {
    pub(super) fn new(from: Option<SocketAddr>) -> ClientConnection {
        let address = from.map_or_else(|| "a Unix socket".to_owned(), |from| from.to_string());
        ClientConnection { call: None, remote: address.into() }
    }
}

/// The future that serves a connection after its upgrade to a WebSocket. The connection's own task
/// runs it, so that the connection is flushed and counted as before.
#[derive(Clone, Default)]
pub(crate) struct Upgrade(Arc<Mutex<Option<BoxFuture<'static, ()>>>>);

impl Upgrade {
    pub(super) fn set(&self, work: BoxFuture<'static, ()>) {
        *lock(&self.0) = Some(work);
    }

    /// Serves the WebSocket, if a request has asked for one. Call it after the HTTP connection has
    /// ended.
    pub(crate) async fn serve(&self) {
        let work = lock(&self.0).take();
        if let Some(work) = work {
            work.await;
        }
    }
}

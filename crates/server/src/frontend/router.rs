//! Routes a request to gRPC or to plain HTTP.

use std::convert::Infallible;
use std::sync::Arc;

use hyper::body::Incoming;
use hyper::{Request, Response};
use tonic::body::Body;
use tonic::codegen::BoxFuture;

use super::gateway::Upgrade;
use super::grpc::{self, Grpc};
use super::http::Http;
use crate::channel::ConnectionId;
use crate::net::caller_identity::CertificateUser;

/// Resolves once the head of the response is ready.
pub(crate) type ResponseFuture = BoxFuture<Response<Body>, Infallible>;

/// All services of an address.
pub(crate) struct ClientRouter {
    /// The gRPC services, if the address has them.
    pub(crate) grpc: Option<Arc<Grpc>>,
    pub(crate) http: Arc<Http>,
}

/// The connection on which a request has come.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) connection: ConnectionId,
    pub(crate) user: CertificateUser,
    pub(crate) upgrade: Upgrade,
}

impl ClientRouter {
    pub(crate) fn answer(&self, request: Request<Incoming>, client: &Client) -> ResponseFuture {
        match &self.grpc {
            Some(services) if grpc::is_grpc(&request) => services.answer(request, client),
            _ => {
                let (http, client) = (Arc::clone(&self.http), client.clone());
                Box::pin(async move { Ok(http.answer(request, &client).await.map(Body::new)) })
            }
        }
    }
}

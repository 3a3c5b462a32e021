//! Routes a request to gRPC or to plain HTTP.

use std::sync::Arc;

use hyper::Request;
use hyper::body::Incoming;
use tonic::body::Body;

use super::grpc::{self, Grpc};
use super::handler_trait::{Client, Handler, ResponseFuture};
use super::http::Http;

/// All services of an address.
pub(crate) struct ClientRouter {
    /// The gRPC services, if the address has them.
    pub(crate) grpc: Option<Arc<Grpc>>,
    pub(crate) http: Arc<Http>,
}

impl Handler for ClientRouter {
    fn answer(&self, request: Request<Incoming>, client: &Client) -> ResponseFuture {
        match &self.grpc {
            Some(services) if grpc::is_grpc(&request) => services.answer(request, client),
            _ => {
                let (http, client) = (Arc::clone(&self.http), client.clone());
                Box::pin(async move { Ok(http.answer(request, &client).await.map(Body::new)) })
            }
        }
    }
}

//! Takes the frequent requests straight to their services.
//!
//! The router costs a request as much as its service does. So requests for keys and watches pass it
//! by, and everything else goes through it.

use std::convert::Infallible;

use hyper::body::Incoming;
use tonic::body::Body;
use tonic::codegen::http::header::DATE;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service};
use tonic::service::Routes;

use super::deadline;
use super::direct::Direct;
use super::http;
use super::login::Peer;
use super::stubs::etcdserverpb::kv_server;
use super::stubs::etcdserverpb::watch_server::{self, WatchServer};
use crate::api::watch::WatchService;
use crate::driver::turns::ConnectionId;
use crate::metrics::Metrics;

/// All services of an address.
pub(crate) struct ClientRouter {
    pub(crate) routes: Routes,
    /// The services for keys and watches, unless callers are identified on the way to them.
    pub(crate) frequent: Option<(Direct, WatchServer<WatchService>)>,
    pub(crate) metrics: Metrics,
}

impl ClientRouter {
    /// Answers a request that came on this connection, from this peer.
    pub(crate) fn answer(
        &self,
        request: Request<Incoming>,
        client: (ConnectionId, &Peer),
    ) -> BoxFuture<Response<Body>, Infallible> {
        deadline::within(deadline::timeout(request.headers()), self.route(request, client))
    }

    fn route(
        &self,
        mut request: Request<Incoming>,
        (connection, peer): (ConnectionId, &Peer),
    ) -> BoxFuture<Response<Body>, Infallible> {
        if let Some((kv, watch)) = &self.frequent
            && let Some(method) = self.metrics.of_method(request.uri().path())
        {
            if method.is_of(kv_server::SERVICE_NAME) && !method.is_stream() {
                return kv.answer(method, request);
            }
            if method.is_of(watch_server::SERVICE_NAME) {
                request.extensions_mut().insert(connection);
                return Box::pin(http::count_stream(method, watch.clone().call(request)));
            }
        }
        request.extensions_mut().insert(connection);
        request.extensions_mut().insert(peer.clone());
        let answer = self.routes.clone().call(request);
        Box::pin(async { answer.await.map(dated) })
    }
}

/// Answers of plain HTTP have a date. Those of gRPC have none, as in etcd.
fn dated(mut response: Response<Body>) -> Response<Body> {
    if !http::is_grpc(response.headers()) {
        #[expect(
            clippy::disallowed_methods,
            clippy::disallowed_types,
            reason = "it is the real date"
        )]
        let now = httpdate::fmt_http_date(std::time::SystemTime::now());
        response.headers_mut().insert(DATE, now.parse().expect("a date can stand in a header"));
    }
    response
}

//! Speaks HTTP/2 and HTTP/1.1 on one client's connection, with etcd's limits.
//!
//! tonic's own server would copy and wrap the services anew for each request, so hyper calls them directly.

use std::sync::Arc;
use std::time::Duration;

use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use tokio::io::{AsyncRead, AsyncWrite};

use super::buffered::Buffered;
use super::gateway::Upgrade;
use super::login::Peer;
use super::router::{Client, ClientRouter};
use crate::driver::turns::ConnectionId;

/// How many requests a client may cancel at once before the connection counts as an attack. etcd
/// has no limit. A client that gives up a burst of requests reaches h2's own limit of 20, and would
/// lose all its other requests with the connection.
const CANCELLED_AT_ONCE: usize = 10_000;
/// An idle connection is checked after the first time, and closed if it does not answer within the
/// second: etcd's times.
const QUIET: (Duration, Duration) = (Duration::from_secs(2 * 60 * 60), Duration::from_secs(20));

/// Serves until the client is gone, or until `stopped` has come and the current requests are done.
pub(crate) async fn serve(
    socket: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    (id, peer): (ConnectionId, Peer),
    front: Arc<ClientRouter>,
    stopped: impl Future<Output = ()>,
) {
    let upgrade = Upgrade::default();
    let client = Client { connection: id, peer, upgrade: upgrade.clone() };
    let service = service_fn(move |request| front.answer(request, &client));
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new());
    builder
        .http2()
        .timer(TokioTimer::new())
        // The front adds it where it belongs.
        .auto_date_header(false)
        .max_concurrent_streams(None)
        .max_local_error_reset_streams(None)
        .max_pending_accept_reset_streams(CANCELLED_AT_ONCE)
        .keep_alive_interval(QUIET.0)
        .keep_alive_timeout(QUIET.1);
    let socket = Buffered::new(socket);
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(socket.share()), service);
    let work = async {
        let mut connection = std::pin::pin!(connection);
        // An error concerns this client alone.
        tokio::select! {
            biased;
            _ = &mut connection => return upgrade.serve().await,
            () = stopped => connection.as_mut().graceful_shutdown(),
        }
        let _ = connection.await;
    };
    socket.drive(work).await;
}

//! Accepts connections, and takes their requests to the services.
//!
//! A request passes [`listener`], [`handshake`], [`connection`], [`port_access`] and [`router`]. A
//! gRPC call goes on to [`grpc`], and from there to [`kv_fast_path`] or to tonic's
//! [services](serve_clients_and_peers). Any other request goes to [`http`], which has the JSON
//! [`gateway`] and the [`health_probes`]. A connection at the peer port also passes
//! [`peer_threads`]. A client's message that arrives in pieces waits in the [`upload_budget`], and so
//! do the requests of a stream that [`read_ahead`] has taken for a busy service. A response leaves
//! as a [`charged_body`].

mod authority_header;
mod buffered_socket;
mod charged_body;
mod compression;
mod connection;
mod connection_limits;
mod cors;
mod counted_socket;
mod gateway;
mod grpc;
mod grpc_deadline;
mod handler_trait;
mod handshake;
mod health_probes;
mod http;
mod kv_fast_path;
mod large_range_encoding;
mod listener;
#[cfg_attr(madsim, path = "../simulated/listening_socket.rs")]
mod listening_socket;
mod message_limits;
mod peer_threads;
mod port_access;
mod port_state;
mod read_ahead;
mod rejection_log;
mod router;
mod serve_clients_and_peers;
mod short_reads;
mod upload_budget;

pub(crate) use connection_limits::raise_file_limit;
pub(crate) use listener::{Listener, Listeners};
pub(crate) use serve_clients_and_peers::serve_peers;

//! HTTP in both versions, and the protocols on top of it.

mod frames;
mod grpc;
mod headers;
mod hpack;
pub(crate) mod http1;
pub(crate) mod http2;
mod protobuf;
mod websocket;

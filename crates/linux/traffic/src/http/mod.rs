//! HTTP in both versions, and the protocols on top of it.

pub(crate) mod frames;
pub(crate) mod grpc;
pub(crate) mod headers;
pub(crate) mod hpack;
pub(crate) mod http1;
pub(crate) mod http2;
mod protobuf;
mod websocket;

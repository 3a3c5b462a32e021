//! Follows a connection while it runs, so that a fault can wait for a request.
//!
//! A report has both streams whole, and reads an answer right after its request. Here the bytes come
//! in any pieces and are not kept. So each protocol has a state machine, which names the next unit of
//! a stream, and hands that to the parsers that reports use.

pub(crate) mod boundaries;
pub(crate) mod connection;
mod http1;
mod http2;
mod http2_refusals;
mod mysql;
mod postgres;
mod protocol;
mod redis;
pub(crate) mod shapes;
mod sql_shapes;
pub(crate) mod statuses;
mod turns;
mod units;

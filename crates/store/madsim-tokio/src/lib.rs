//! tokio, with [madsim]'s tasks, time and TCP. With `--cfg madsim` the server and its clients use
//! this crate under the name `tokio`. Without that it is empty.
//!
//! madsim's own replacements of tokio and tonic leave out hyper, and so all that the server does
//! with HTTP/2: encoding, flow control, pings, and the end of a call that its client gives up. Here
//! those libraries stay as they are, and only the tasks and sockets that we hand them are simulated.
//!
//! [madsim]: https://github.com/madsim-rs/madsim

#![cfg(madsim)]
#![expect(clippy::disallowed_types, reason = "madsim simulates the standard library's clock")]
#![expect(clippy::disallowed_methods, reason = "madsim simulates the standard library's clock")]

pub mod net;
pub mod task;
pub mod time;

pub use madsim::task::spawn;
pub use tokio::{io, join, pin, runtime, select, signal, sync};

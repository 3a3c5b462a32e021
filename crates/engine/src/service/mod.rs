//! Fuzzes a replicated store of which you write only the [`Server`]. The module supplies clients,
//! synchronous files, and connection events.
//!
//! ```
//! use quorate_engine::fuzz::Fuzz;
//! use quorate_engine::history::{Op, RegisterOp};
//! use quorate_engine::service::{Context, Event, Server};
//! use quorate_engine::workload::{Store, Workload};
//!
//! /// A single server, with all operations so far on its disk.
//! struct Single(Store);
//!
//! fn boot(context: &mut Context<()>) -> Single {
//!     let log: Vec<RegisterOp> = context.files().load_records("log");
//!     Single(log.into_iter().collect())
//! }
//!
//! impl Server for Single {
//!     type Message = ();
//!
//!     fn handle(&mut self, event: Event<()>, context: &mut Context<()>) {
//!         if let Event::Request(request, Op::Register(op)) = event {
//!             context.files().append_record("log", &op);
//!             context.reply(request, self.0.apply(op));
//!         }
//!     }
//! }
//!
//! assert!(Fuzz::of_servers(boot, Workload::register()).servers(1).find(1, 3).is_none());
//! ```
//!
//! A server's code runs at once, and its effects happen in its order. A disk operation takes time,
//! so what the server sends after it leaves only when it is done, and the server handles nothing
//! else meanwhile. If the operation fails, the process ends there, as after an `unwrap`, and starts
//! again.

mod blocking_file_api;
mod client;
mod server_context;
mod system_adapter;

use std::fmt::Debug;

use quorate_history::Op;

pub use self::blocking_file_api::Files;
pub use self::server_context::{Context, Request};
pub use self::system_adapter::{Packet, Process, Service};
use crate::NodeId;

/// One server of a replicated store. It is dropped at a crash.
///
/// As with a [`System`](crate::System), all that it does must follow from its events and its
/// [`Context`].
pub trait Server {
    /// The messages that servers send each other.
    type Message: Clone + Debug;

    /// Reacts to one event.
    fn handle(&mut self, event: Event<Self::Message>, context: &mut Context<Self::Message>);

    /// The server's state for the trace. If it is an object, an explanation follows its fields.
    fn describe(&self) -> serde_json::Value {
        serde_json::Value::Null
    }
}

/// Something that a [`Server`] has to handle.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Event<M> {
    /// A client asks for an operation, and waits for a [reply](Context::reply).
    Request(Request, Op),
    /// A message from another server.
    Message(NodeId, M),
    /// The [timer](Context::set_timer) of this name is due.
    Timer(&'static str),
    /// A connection to this server is up, for the first time since the start or again.
    Connected(NodeId),
    /// The connection to this server is broken. Messages may be lost until it is back.
    Disconnected(NodeId),
}

#[cfg(test)]
mod tests;

//! Nodes that speak Maelstrom's protocol, which a cluster file asks for by `[maelstrom]`.
//! `docs/guides/maelstrom.md` has the user's view.
//!
//! The clients need no machines. `protocol` has them as plain data, with their verdict, and
//! `network` connects them to a run.

mod clients;
mod errors;
mod figures;
mod front_end;
mod message;
mod nemesis;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod network;
mod node_setup;
mod protocol;
mod services;
mod settings;
mod topology;
mod unanswered;

use std::collections::VecDeque;

use quorate_engine::Nanos;
use serde_json::{Map, Value};

use self::clients::Timer;
use self::message::Message;
pub(crate) use self::settings::{MaelstromPlan, MaelstromSpec};

/// What the network has to do next.
#[derive(Clone, Debug)]
pub(crate) enum Effect {
    Send(Message),
    Wake(Nanos, Timer),
    /// A client begins or ends the operation with this id.
    Record {
        client: u32,
        id: u64,
        event: Map<String, Value>,
    },
    /// This node has answered its first messages.
    Ready(u32),
    /// The clients have got the answers of the recovery, or their last ones.
    Done,
}

type Effects = VecDeque<Effect>;

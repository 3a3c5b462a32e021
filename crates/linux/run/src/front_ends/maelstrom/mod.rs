//! Nodes that speak Maelstrom's protocol, which a cluster file asks for by `[maelstrom]`.
//! `docs/guides/maelstrom.md` has the user's view.
//!
//! The clients need no machines. `protocol` has them as plain data, with their verdict, and
//! `network` connects them to a run.
//!
//! # Smaller differences from Maelstrom
//!
//! The guide has the checks that are stricter here. In those cases Maelstrom takes a malformed
//! reply for an unknown outcome, as its clients for counters and `g-set` do with every error, and
//! its partitions go by a message's `src`. The other differences are:
//!
//! - A node has 60 seconds to answer `init`, instead of 10.
//! - An `echo` has to succeed, but may go unanswered under faults other than partitions, or as far
//!   as `--availability` allows.
//! - The requests that clients repeat after the faults are in the history, but not in the
//!   statistics. A late reply counts as an answer to them.
//! - `seq-kv` serves reads that are up to 31 changes old.
//! - `lww-kv` ignores `create_if_not_exists`. Its two replicas converge, while Maelstrom's stay
//!   apart.
//! - A service answers an unknown request with error 10, where Maelstrom stays silent.
//! - A message between servers takes at least 1 ms.
//! - Nodes are always named `n0`, `n1` and so on, and a client keeps its name after a timeout.
//! - A `kafka` consumer starts a log at its committed offset. Maelstrom's client asks for that
//!   offset, but starts at 0. Neither checks the offset's value.
//! - `--log-stderr`, `--log-net-send` and `--log-net-recv` print the logs of one run, after the
//!   campaign.
//!
//! As in Maelstrom, a request times out after 5 seconds, or in `lin-kv` after one second or ten
//! times the latency. Sets, counters and logs get their final reads 10 seconds after the faults.
//!
//! Nodes get neither stalls nor a guided search, which would distort the figures for latency and
//! messages.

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

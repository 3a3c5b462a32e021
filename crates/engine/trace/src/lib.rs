//! The trace of a run as typed events; `trace.jsonl` has one event per line.
//!
//! Anything that runs nodes can make a trace, and gets explanations and pages for it:
//!
//! ```
//! use quorate_trace::{DiskAction, DiskOperation, Kind, SendOutcome, Sent, TraceEvent};
//!
//! let mut asks = TraceEvent::of_node(1_000, 0, 1, Kind::Run);
//! asks.sent.push(Sent::new(0, 0, SendOutcome::Sent, "SET x 1"));
//! let mut writes = TraceEvent::of_node(2_000, 1, 0, Kind::message(1, 0));
//! writes.disk.push(DiskOperation::write("appendonly.aof", 0, 27));
//! writes.disk.push(DiskOperation::new(DiskAction::Sync, "appendonly.aof"));
//! let lines = quorate_trace::to_lines(&[asks, writes]);
//! assert_eq!(lines[1]["disk"][1]["action"], "sync");
//! ```

#[doc(hidden)]
pub mod capture;
mod disk_words;
mod entity;
mod excerpt;
mod exchange;
mod log_line;
#[doc(hidden)]
pub mod replica;

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

#[doc(hidden)]
pub use crate::entity::{Annotation, Entity};
pub use crate::excerpt::excerpt;
#[doc(hidden)]
pub use crate::exchange::{Answer, Exchange};
#[doc(hidden)]
pub use crate::log_line::{is_informative, log_message, tells_of_trouble};

/// A step of a node, or an event of the world between steps.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TraceEvent {
    /// Nanoseconds since the run began, on the clock of the clients' history.
    #[serde(default)]
    pub time: u64,
    /// The step's number; the numbers of a trace ascend.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<u64>,
    /// The node that takes the step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<u32>,
    /// The kind of the event.
    #[serde(flatten)]
    pub kind: Kind,
    /// The step that armed this timer, or submitted these disk operations. A message needs none:
    /// its link and its number lead to the step that sent it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<u64>,
    /// Why the process did not start or has stopped, or how its disk failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The state of the process after the step. Explanations track each field of an object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<Value>,
    /// What the step of a Raft member adds to the picture of its cluster.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<Box<replica::MemberRecord>>,
    /// The messages that the step sent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sent: Vec<Sent>,
    /// The requests that the step's packets completed.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exchanges: Vec<Exchange>,
    /// The disk operations that the step submitted, and earlier ones that a fault struck in it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disk: Vec<DiskOperation>,
    /// The lines that the process printed in the step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<Output>,
    /// The system's own description of the step. An explanation quotes it after the node's name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<Value>,
    /// What the notes that quorate has written are about. Other notes are searched for names.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub annotations: Vec<Annotation>,
    /// The marks that the step reached.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub marks: Vec<String>,
    /// In the last event of a run that has failed, what the failure is about.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failure: Vec<Entity>,
    /// In the first event, the names of the nodes by their numbers. A node may take steps, or be
    /// struck by a fault, before a [`Kind::Boot`] names it.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
}

/// The name of a node that has not been named by its start.
#[doc(hidden)]
pub fn name_of(events: &[TraceEvent], node: u32) -> String {
    let listed = events.first().and_then(|first| first.names.get(node as usize));
    listed.cloned().unwrap_or_else(|| format!("n{node}"))
}

/// The kind of an event. Those from `Dropped` on belong to the world, the others to a node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Kind {
    /// The process starts.
    Boot {
        /// The number of this start, from 1.
        #[serde(default)]
        incarnation: u32,
        /// The node's name, if it is not `n` and its number.
        #[serde(skip_serializing_if = "Option::is_none")]
        name: Option<String>,
    },
    /// The process handles a message.
    Message {
        /// The sender.
        from: u32,
        /// The message's [sequence number](Sent::number).
        #[serde(default)]
        number: u64,
        /// The message's contents; null if only the sender's step has them.
        #[serde(default, skip_serializing_if = "Value::is_null")]
        message: Value,
    },
    /// The process handles a timer.
    Timer {
        /// The timer's number.
        #[serde(default)]
        timer: u32,
        /// The timer's name.
        #[serde(skip_serializing_if = "Option::is_none")]
        name: Option<String>,
    },
    /// The process learns that its disk has finished a batch of operations.
    Disk {
        /// The batch's token.
        #[serde(default)]
        token: u64,
    },
    /// A client invokes or completes an operation. Other steps at the time of an operation's event
    /// count for it as well.
    Operation {
        /// The operation's id in the history.
        id: u64,
    },
    /// The process continues without a new input.
    #[default]
    Run,
    /// The process is killed; the operating system keeps running.
    Crash,
    /// The node's machine loses power.
    PowerLoss,
    /// The node's machine is replaced by one with an empty disk.
    Replaced,
    /// The process stops by itself.
    Halt,
    /// Durable data on the node's disk is destroyed; the process is not notified.
    Damage {
        /// The kind of the files.
        #[serde(default)]
        files: String,
    },
    /// A message in flight is dropped.
    Dropped {
        /// `message_to_down_node` or `message_blocked`.
        why: String,
        /// The sender.
        from: u32,
        /// The receiver.
        to: u32,
        /// The message's [sequence number](Sent::number).
        number: u64,
    },
    /// A fault begins.
    Fault {
        /// The fault as in a repro file. Its fields `node`, `nodes`, `from`, `to` and `groups` say
        /// which nodes it strikes.
        #[serde(default, skip_serializing_if = "Value::is_null")]
        fault: Value,
        /// The fault in words.
        #[serde(default)]
        text: String,
    },
    /// Ends the earliest active fault that has this text.
    #[serde(rename = "fault over")]
    FaultOver {
        /// The same as in [`Kind::Fault`].
        #[serde(default, skip_serializing_if = "Value::is_null")]
        fault: Value,
        /// The same as in [`Kind::Fault`].
        #[serde(default)]
        text: String,
    },
    /// All faults at these nodes end.
    Healed {
        /// The nodes.
        #[serde(default)]
        nodes: Vec<u32>,
    },
    /// A remark about the run.
    Note {
        /// The remark.
        #[serde(default)]
        text: String,
    },
    /// An event that a later version has written.
    #[serde(other)]
    Unknown,
}

/// A message that a step has sent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Sent {
    /// The receiver.
    pub to: u32,
    /// The sequence number among all messages from this sender to this receiver, across restarts.
    #[serde(default)]
    pub number: u64,
    /// What the network does with the message.
    #[serde(default)]
    pub fate: SendOutcome,
    /// The message's contents.
    #[serde(default)]
    pub message: Value,
    /// A description of the message, which explanations prefer to the fields of `message`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// What the message is about, if quorate has written its text.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub about: Vec<Entity>,
    /// Whether this is a packet of TCP or UDP. What it means is in [`TraceEvent::exchanges`].
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_packet: bool,
}

/// What the network does with a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SendOutcome {
    /// The message is in flight, and may still be [dropped](Kind::Dropped).
    #[default]
    Sent,
    /// Later messages overtake the message.
    #[serde(rename = "held back")]
    HeldBack,
    /// The message arrives twice.
    Duplicated,
    /// The message arrives once more, much later.
    #[serde(rename = "replayed later")]
    ReplayedLater,
    /// The network loses the message at random.
    Lost,
    /// A fault blocks the message's link.
    Blocked,
}

/// An operation on a node's disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DiskOperation {
    /// The kind of the operation.
    pub action: DiskAction,
    /// The file or directory; for a rename, the old name.
    pub path: String,
    /// The new name of a rename.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Where a write begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offset: Option<u64>,
    /// The length of a write, or the file's new length.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// What a fault did to the operation. An explanation finds the step that submitted it by its
    /// action, path and byte range.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fate: Option<DiskOutcome>,
    /// The error of an operation that has failed, such as `ENOSPC`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The length that was asked for, if a fault has cut the write short.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requested: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
}

/// The kinds of disk operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DiskAction {
    /// Creates a file or a directory.
    Create,
    /// Writes to a file.
    Write,
    /// Extends or truncates a file.
    SetLen,
    /// Makes a file's contents durable.
    Sync,
    /// Makes the names in a directory durable.
    SyncDir,
    /// Gives a file another name.
    Rename,
    /// Removes a file.
    Remove,
    /// Reads from a file. Only a read that fails is traced, and one from the beginning of a file that
    /// the run has made.
    Read,
}

/// What a fault did to a disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DiskOutcome {
    /// The disk reported an error.
    Failed,
    /// The operation never ran: the process died, or an earlier operation failed.
    Cancelled,
    /// The operation ran but was not synced, and a power loss undid it.
    Lost,
    /// These bytes changed on the medium.
    Damaged,
}

/// A line that a process printed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Output {
    /// On standard output.
    Stdout(String),
    /// On standard error.
    Stderr(String),
}

impl TraceEvent {
    /// The same event, without room for more. A list has room for four, and mostly holds one.
    #[doc(hidden)]
    #[must_use]
    pub fn compacted(mut self) -> TraceEvent {
        self.sent.shrink_to_fit();
        self.exchanges.shrink_to_fit();
        self.disk.shrink_to_fit();
        self.output.shrink_to_fit();
        self
    }

    /// A step of a node.
    #[must_use]
    pub fn of_node(time: u64, step: u64, node: u32, kind: Kind) -> TraceEvent {
        TraceEvent { step: Some(step), node: Some(node), ..TraceEvent::of_world(time, kind) }
    }

    /// An event that belongs to no node.
    #[must_use]
    pub fn of_world(time: u64, kind: Kind) -> TraceEvent {
        TraceEvent { time, kind, ..TraceEvent::default() }
    }

    /// Adds a note of quorate's own, with what it is about. Returns its annotation.
    #[doc(hidden)]
    pub fn note(&mut self, text: String, about: Vec<Entity>) -> &mut Annotation {
        self.annotations.push(Annotation { note: self.notes.len(), about, short: None });
        self.notes.push(text.into());
        self.annotations.last_mut().expect("it was just added")
    }

    /// A field of the process's state; null if there is none.
    #[must_use]
    pub fn field(&self, name: &str) -> &Value {
        self.state.as_ref().map_or(&Value::Null, |state| &state[name])
    }
}

impl Kind {
    /// The arrival of a message whose contents the sender's step has.
    #[must_use]
    pub const fn message(from: u32, number: u64) -> Kind {
        Kind::Message { from, number, message: Value::Null }
    }

    /// Whether the process is gone after this step.
    #[must_use]
    pub const fn ends_process(&self) -> bool {
        matches!(self, Kind::Crash | Kind::PowerLoss | Kind::Replaced | Kind::Halt)
    }
}

impl Sent {
    /// A message, whose contents are a short text or any JSON.
    #[must_use]
    pub fn new(to: u32, number: u64, fate: SendOutcome, message: impl Into<Value>) -> Sent {
        let message = message.into();
        Sent { to, number, fate, message, text: None, about: Vec::new(), is_packet: false }
    }
}

impl DiskOperation {
    /// An operation that needs no more than a path.
    #[must_use]
    pub fn new(action: DiskAction, path: impl fmt::Display) -> DiskOperation {
        let path = path.to_string();
        DiskOperation {
            action,
            path,
            to: None,
            offset: None,
            bytes: None,
            fate: None,
            error: None,
            requested: None,
            text: None,
        }
    }

    /// A write.
    #[must_use]
    pub fn write(path: impl fmt::Display, offset: u64, bytes: u64) -> DiskOperation {
        let write = DiskOperation::new(DiskAction::Write, path);
        DiskOperation { offset: Some(offset), bytes: Some(bytes), ..write }
    }

    /// A change of a file's length.
    #[must_use]
    pub fn set_len(path: impl fmt::Display, bytes: u64) -> DiskOperation {
        DiskOperation { bytes: Some(bytes), ..DiskOperation::new(DiskAction::SetLen, path) }
    }

    /// A rename.
    #[must_use]
    pub fn rename(from: impl fmt::Display, to: impl fmt::Display) -> DiskOperation {
        DiskOperation { to: Some(to.to_string()), ..DiskOperation::new(DiskAction::Rename, from) }
    }

    /// What a program has asked to write, in one line and without credentials.
    #[doc(hidden)]
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        self.text.as_deref()
    }

    /// Sets the [text](DiskOperation::text) of a write.
    #[doc(hidden)]
    pub fn set_text(&mut self, text: String) {
        self.text = Some(text);
    }

    #[doc(hidden)]
    pub fn without_text(&self) -> DiskOperation {
        DiskOperation { text: None, ..self.clone() }
    }

    /// The same operation, struck by a fault.
    #[must_use]
    pub fn with_outcome(self, fate: DiskOutcome) -> DiskOperation {
        DiskOperation { fate: Some(fate), ..self }
    }
}

impl Output {
    /// The line, without its line break.
    #[must_use]
    pub fn text(&self) -> &str {
        let (Output::Stdout(text) | Output::Stderr(text)) = self;
        text
    }
}

/// The events as lines of `trace.jsonl`.
#[must_use]
pub fn to_lines(events: &[TraceEvent]) -> Vec<Value> {
    events.iter().map(|event| serde_json::to_value(event).expect("an event is data")).collect()
}

/// Parses lines of `trace.jsonl`, and skips those that are not events.
#[must_use]
pub fn from_lines(lines: &[Value]) -> Vec<TraceEvent> {
    lines.iter().filter_map(|line| TraceEvent::deserialize(line).ok()).collect()
}

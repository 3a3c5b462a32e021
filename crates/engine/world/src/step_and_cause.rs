//! One step of a simulated world, and its cause.

use std::fmt;

use crate::fault::FileKind;
use crate::ids::{NodeId, TimerId};
use crate::time::WorldTime;

/// One step of the world: something happened to one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// The number of steps before it.
    pub index: u64,
    /// When it happened.
    pub time: WorldTime,
    /// The node to which it happened.
    pub node: NodeId,
    /// What happened.
    pub cause: Cause,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "step {} at {}: {} {}", self.index, self.time, self.node, self.cause)
    }
}

/// What happened in a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The process started.
    Boot {
        /// The number of this start, from 1.
        incarnation: u32,
    },
    /// The process handled a message.
    Message {
        /// The sender.
        from: NodeId,
        /// The number of the message on its link, from 0; copies share it.
        number: u64,
    },
    /// The process handled a timer.
    Timer(TimerId),
    /// The process handled a completion of its disk.
    Disk {
        /// The batch's token.
        token: u64,
    },
    /// The process was killed; the operating system lives on.
    Crash,
    /// The node's machine lost power.
    PowerLoss,
    /// The node's machine was replaced by another one with an empty disk.
    Replaced,
    /// The process stopped by itself, because its disk had failed.
    Halt,
    /// Durable data in files of this kind on its disk was destroyed; the process is not notified.
    Damage(FileKind),
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Boot { incarnation } => write!(f, "boots (incarnation {incarnation})"),
            Cause::Message { from, number } => write!(f, "handles message {number} from {from}"),
            Cause::Timer(timer) => write!(f, "handles timer {}", timer.0),
            Cause::Disk { token } => write!(f, "handles completion {token} of its disk"),
            Cause::Crash => write!(f, "crashes"),
            Cause::PowerLoss => write!(f, "loses power"),
            Cause::Replaced => write!(f, "gets another machine"),
            Cause::Halt => write!(f, "stops because of its disk"),
            Cause::Damage(files) => write!(f, "has its {files} damaged"),
        }
    }
}

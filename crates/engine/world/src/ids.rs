//! The ids of nodes and timers.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A node of the world: a machine with one process. The first is 0, the others follow densely.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct NodeId(pub u32);

impl NodeId {
    /// The node's index in tables.
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// One of a process's timers. The numbers are the process's own and should be small: each node has
/// a table as long as the largest of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimerId(pub u32);

impl TimerId {
    /// The largest number that a timer may have.
    pub const MAX: TimerId = TimerId(0xffff);
}

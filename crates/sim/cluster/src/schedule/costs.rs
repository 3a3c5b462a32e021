//! What makes messages and writes take time by their way, their number and their size.

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

use super::MAX_DELAY;

/// The regions of the members. Clients are beside the member that they ask.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Regions {
    /// The number of each member's region, from n0 on. A shorter list is repeated.
    pub members: Vec<u32>,
    /// What a message from each region to each other one takes longer.
    #[serde(rename = "delays_ns")]
    pub delays: Vec<Vec<Nanos>>,
}

/// The time that a member needs for its messages and its writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Costs {
    /// For each message that it sends or receives. It handles one at a time.
    #[serde(rename = "message_ns")]
    pub message: Nanos,
    /// The bytes of entries and snapshots that it can send in a second, to all peers together.
    pub network_bytes: u64,
    /// The bytes that each queue of its disk can write in a second.
    pub disk_bytes: u64,
}

impl Regions {
    /// What a message between two members takes longer.
    pub(crate) fn delay(&self, from: NodeId, to: NodeId) -> Nanos {
        let region = |node: NodeId| self.members[node.index() % self.members.len()] as usize;
        self.delays[region(from)][region(to)]
    }

    pub(super) fn longest_delay(&self) -> Nanos {
        self.delays.iter().flatten().copied().max().unwrap_or_default()
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let count = self.delays.len();
        if self.members.is_empty()
            || self.members.iter().any(|region| *region as usize >= count)
            || self.delays.iter().any(|row| row.len() != count)
        {
            return Err(
                "regions.delays_ns lacks a region: give a row and a column for each number \
                        in regions.members, from 0 on"
                    .into(),
            );
        }
        if self.longest_delay() > MAX_DELAY {
            return Err(format!("regions.delays_ns is too long: give at most {MAX_DELAY}"));
        }
        Ok(())
    }
}

impl Costs {
    pub(crate) fn of_sending(self, bytes: usize) -> Nanos {
        time_for(bytes, self.network_bytes)
    }

    pub(crate) fn of_writing(self, bytes: usize) -> Nanos {
        time_for(bytes, self.disk_bytes)
    }

    pub(super) fn check(self) -> Result<(), String> {
        if self.network_bytes == 0 || self.disk_bytes == 0 || self.message > MAX_DELAY {
            return Err(format!(
                "these costs let nothing through: give at least 1 byte, and at most {MAX_DELAY}"
            ));
        }
        Ok(())
    }
}

fn time_for(bytes: usize, per_second: u64) -> Nanos {
    Nanos::from_nanos((bytes as u64).saturating_mul(1_000_000_000) / per_second)
}

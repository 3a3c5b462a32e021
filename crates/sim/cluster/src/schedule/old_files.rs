//! Starts of members from files other than those that they have left.

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

use super::is_default;

/// Once the cluster has recovered, some members miss a few writes. Then others, which have
/// acknowledged those, start from old copies of their disks. The leader keeps running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rollback {
    /// When the copies are made. If a disk is damaged then, or the group changes later, its copy is
    /// made just before those writes.
    #[serde(rename = "copied_at_ns")]
    pub copied_at: Nanos,
    /// Whether the disks are empty instead.
    #[serde(default, skip_serializing_if = "is_default")]
    pub empty: bool,
    /// The first member to be rolled back, unless it leads. The next ones follow it.
    pub first: NodeId,
    /// How many are rolled back, at most.
    pub victims: u32,
    /// How many miss the writes, at most.
    pub laggards: u32,
    /// For how long both are down together. The leader may step down meanwhile.
    #[serde(rename = "down_for_ns")]
    pub down_for: Nanos,
}

impl Rollback {
    /// The rollback as a line of a report.
    pub(crate) fn describe(&self) -> String {
        let Rollback { copied_at, victims, laggards, .. } = self;
        let disks = match self.empty {
            true => "empty disks".to_owned(),
            false => format!("copies of their disks from {copied_at}"),
        };
        format!(
            "at the end, followers (up to {victims}) start from {disks}, beside others (up to \
             {laggards}) that have missed writes"
        )
    }
}

/// A start at which a member finds its files as an earlier release would have left them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Upgrade {
    /// The member.
    pub node: NodeId,
    /// It is the first start from this time on at which the disk is sound, and the log durable.
    #[serde(rename = "after_ns")]
    pub after: Nanos,
    /// The release.
    pub from: Release,
}

impl Upgrade {
    /// The upgrade as a line of a report.
    pub(crate) fn describe(&self) -> String {
        let release = match self.from {
            Release::V0_6 => "0.6.0",
            Release::V0_7 => "0.7.0",
        };
        format!("from {} on, {} starts once from files of {release}", self.after, self.node)
    }
}

/// A release whose files differ from those of the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
pub enum Release {
    /// Its log has no witness either.
    #[serde(rename = "0.6.0")]
    V0_6,
    /// Its snapshots have no records of past terms.
    #[serde(rename = "0.7.0")]
    V0_7,
}

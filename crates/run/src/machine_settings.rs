//! Settings of the simulated machines that a cluster file or a plan gives.

use quorate_engine::Nanos;
use serde::{Deserialize, Serialize};

/// The effect of a power loss on the names and lengths of files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FileSystem {
    /// A name is durable once its directory is synced, and any other may be lost. A file may have
    /// its new length without the new data.
    #[default]
    Posix,
    /// What ext4 with its default options can lose. `journaled` is a deprecated name.
    #[serde(alias = "journaled")]
    Ext4,
    /// What XFS with its default options can lose.
    Xfs,
}

/// The user as whom all commands start, whoever runs quorate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum User {
    /// An ordinary user.
    #[default]
    Quorate,
    Root,
}

impl User {
    pub(crate) fn is_default(&self) -> bool {
        *self == User::default()
    }
}

/// Files are kept in memory, so this is far less than a real disk has.
pub(crate) fn default_disk_bytes() -> u64 {
    2 << 30
}

pub(crate) fn default_memory_bytes() -> u64 {
    4 << 30
}

/// An event that can trigger a fault, besides a line of output. Disk events count only in the data
/// directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    Write,
    /// A sync has begun.
    Sync,
    /// A sync has ended, and its caller has not gone on yet.
    Synced,
    Create,
    Rename,
    Remove,
    /// Bytes are on their way to another machine.
    Send,
    /// Bytes were read from the network.
    Receive,
}

impl Moment {
    pub(crate) const NAMES: [&str; 8] =
        ["write", "sync", "synced", "create", "rename", "remove", "send", "receive"];

    pub(crate) fn name(self) -> &'static str {
        Moment::NAMES[self as usize]
    }
}

/// How threads take turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Scheduling {
    /// The maximum number of steps that a thread takes in a row while another one could run.
    pub(crate) slice: u32,
    /// After how many of a million steps a thread stands still for a while, as on a busy machine.
    pub(crate) stall_ppm: u32,
    #[serde(rename = "longest_stall_ns")]
    pub(crate) longest_stall: Nanos,
    /// By how much a sleep of less than a millisecond is too long, while its process has nothing
    /// else to do.
    #[serde(rename = "slack_ns")]
    pub(crate) slack: Nanos,
    /// In how many of a million steps a thread loses its turn at one of its next readings of the
    /// clock.
    pub(crate) preempt_ppm: u32,
}

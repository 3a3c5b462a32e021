//! Settings of the simulated machines. Stored files hold them, so their serialised form has to stay.

use std::num::NonZeroU32;

use quorate_world::{Nanos, NodeId, WorldTime};
use serde::{Deserialize, Serialize};

use crate::places::LogRequest;

/// The effect of a power loss on the names and lengths of files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileSystem {
    /// A name is durable once its directory is synced, and any other may be lost. A file may have
    /// its new length without the new data.
    #[default]
    Posix,
    /// What ext4 with its default options can lose. Stored files may have the other name.
    #[serde(alias = "journaled")]
    Ext4,
    /// What XFS with its default options can lose.
    Xfs,
}

impl FileSystem {
    /// As in files and flags.
    pub fn name(self) -> &'static str {
        match self {
            FileSystem::Posix => "posix",
            FileSystem::Ext4 => "ext4",
            FileSystem::Xfs => "xfs",
        }
    }
}

/// The user as whom all commands start, whoever runs quorate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum User {
    /// An ordinary user.
    #[default]
    Quorate,
    Root,
}

impl User {
    pub fn is_default(&self) -> bool {
        *self == User::default()
    }
}

/// Files are kept in memory, so this is far less than a real disk has.
pub fn default_disk_bytes() -> u64 {
    2 << 30
}

pub fn default_memory_bytes() -> u64 {
    4 << 30
}

/// An event that can trigger a fault, besides a line of output. Disk events count only in the data
/// directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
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
    pub const NAMES: [&str; 8] =
        ["write", "sync", "synced", "create", "rename", "remove", "send", "receive"];

    pub fn name(self) -> &'static str {
        Moment::NAMES[self as usize]
    }

    /// Whether the moment of this name has a path.
    pub fn is_of_file(name: &str) -> bool {
        Moment::NAMES[..Moment::Send as usize].contains(&name)
    }
}

/// How threads take turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scheduling {
    /// The maximum number of steps that a thread takes in a row while another one could run.
    pub slice: u32,
    /// After how many of a million steps a thread stands still for a while, as on a busy machine.
    pub stall_ppm: u32,
    #[serde(rename = "longest_stall_ns")]
    pub longest_stall: Nanos,
    /// By how much a sleep of less than a millisecond is too long, while its process has nothing
    /// else to do.
    #[serde(rename = "slack_ns")]
    pub slack: Nanos,
    /// Whether timeouts end later still for a thread that keeps waking up just to wait again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delays_idle_threads: bool,
    /// Each sleep and each timeout ends late by up to this, and by no more than its own length.
    #[serde(rename = "lateness_ns", skip_serializing_if = "Option::is_none")]
    pub lateness: Option<Nanos>,
    /// In how many of a million steps a thread loses its turn at one of its next readings of the
    /// clock.
    pub preempt_ppm: u32,
    /// Whether the thread with the highest priority runs, and not a random one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_priorities: bool,
}

/// How a run draws its stalls at breakpoints.
#[derive(Clone, Default, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Preemption {
    #[serde(rename = "longest_stall_ns")]
    pub longest: Nanos,
    /// How long one sample of places lasts in a system that does little.
    #[serde(rename = "epoch_ns")]
    pub epoch: Nanos,
    /// Whether some samples consist of places at which threads have touched the same memory.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub learns: bool,
    /// These take the place of samples. All their stalls together then last for at most `longest`,
    /// and that time comes back within `epoch`.
    #[serde(rename = "rule", skip_serializing_if = "Option::is_none")]
    pub rules: Option<Vec<StallRule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purpose: Option<StallPurpose>,
    #[serde(skip)]
    pub log: Option<LogRequest>,
}

/// Why a campaign has given a test a single stall. The run does not depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StallPurpose {
    SimpleSchedule { number: u32, total: u32 },
    Margin,
}

/// How threads stall before one place. The fields that a [`Stall`] has too mean the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StallRule {
    pub program: String,
    pub offset: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call: Option<String>,
    pub skips: u32,
    /// Each of so many hits after the skipped ones stalls, with a chance of one in `one_in`.
    pub hits: u32,
    pub one_in: NonZeroU32,
    /// A stall lasts for between half of this and all of it.
    #[serde(rename = "longest_ns")]
    pub longest: Nanos,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub yields: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hands_over: bool,
}

/// The first thread of a machine that reaches a place, from a time on, stands still there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stall {
    #[serde(rename = "from_ns")]
    pub from: WorldTime,
    pub node: NodeId,
    /// The name of a program or library, and the offset of an instruction in that file. The thread
    /// stalls after it. Or else the file and the number of a place that a hook reports.
    pub program: String,
    pub offset: u32,
    /// The thread stalls before this system call instead, if that instruction leads to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call: Option<String>,
    /// The thread stalls before the instruction. Such a stall counts its `skips` by itself, while
    /// any other waits until the earlier ones of its place have struck.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before: bool,
    /// How often threads pass the place first.
    pub skips: u32,
    #[serde(rename = "lasts_ns")]
    pub lasts: Nanos,
    /// Whether it ends early once all other threads wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub yields: bool,
    /// Whether it ends the stalls of the machine's other threads.
    pub hands_over: bool,
    /// The place in words, for people.
    #[serde(default)]
    pub place: String,
    /// The function of the place, if it is known. Shrinking tries the stalls of one together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub function: Option<String>,
}

impl Stall {
    /// Its name among the kinds of faults.
    pub const KIND: &str = "stall";

    /// The rest of a sentence about the thread.
    pub fn action(&self, place: &str) -> String {
        let when = self.call.as_ref().map_or("in".to_owned(), |call| format!("before {call} in"));
        let others = if self.hands_over { ", and releases other stalled threads" } else { "" };
        let bound = if self.yields { "up to " } else { "" };
        format!("stalls for {bound}{} {when} {place}{others}", self.lasts)
    }

    /// The stall in words. `node` is the name of its node.
    pub fn describe(&self, node: &str) -> String {
        format!("a thread of {node} {}", self.action(&self.place))
    }
}

/// Threads that run in counted slices, since one of their kind has computed without end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ComputingThreads {
    pub program: String,
    /// Their name without its digits, or [`Self::FIRST`]. By default all of the program's are meant.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Each has this many native turns first, in which an interpreter can start at full speed.
    #[serde(default)]
    pub after_turns: u64,
    /// Whether they compute at a real processor's speed for their first seconds, which is costly.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_pace: bool,
}

impl ComputingThreads {
    /// Stands for the first thread of a process, from which the others inherit their names.
    pub const FIRST: &str = "(first)";
}

//! Faults as entries of a schedule.
//!
//! A fault is one entry with a start and mostly a duration, so removing the entry removes the whole
//! fault. This module defines, describes and validates faults; the world executes them.

mod words;

use std::fmt;

use quorate_vfs::DiskPath;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::clock::DriftPpm;
use crate::fault_and_event_counters::Count;
use crate::ids::NodeId;
use crate::network::Noise;
use crate::time::{Nanos, SignedNanos, WorldTime};

/// A fault of a process, the network, a clock or a disk.
///
/// Faults may overlap: a node is down while any fault holds it down, a link is blocked while any
/// fault blocks it, and delays, rates and drifts add up.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Fault {
    /// The process is killed and starts again later. What it wrote is in the operating system's
    /// cache and survives, synced or not.
    Crash {
        /// The node whose process is killed.
        node: NodeId,
        /// How long it stays down.
        #[serde(rename = "down_for_ns")]
        down_for: Nanos,
    },
    /// Machines lose power together: their processes die, and each unsynced sector is kept or lost
    /// at random.
    PowerLoss {
        /// The nodes whose machines lose power.
        nodes: Vec<NodeId>,
        /// How long they stay down.
        #[serde(rename = "down_for_ns")]
        down_for: Nanos,
    },
    /// The process stands still (SIGSTOP, a long garbage collection, a stalled virtual machine)
    /// while its clock runs on; its inputs wait and are handled one after the other at the end.
    Pause {
        /// The node whose process stands still.
        node: NodeId,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// Nodes of different groups cannot reach each other, in either direction. A node in no group
    /// still reaches everybody.
    Partition {
        /// The groups; no node may be in two.
        groups: Vec<Vec<NodeId>>,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// Messages in one direction are lost; the opposite direction works.
    OneWay {
        /// The senders whose messages are lost.
        from: Vec<NodeId>,
        /// The receivers that do not get them.
        to: Vec<NodeId>,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// Every message on one link takes longer.
    SlowLink {
        /// The link's sender.
        from: NodeId,
        /// The link's receiver.
        to: NodeId,
        /// By how much longer each message takes.
        #[serde(rename = "extra_ns")]
        extra: Nanos,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// The whole network has higher rates of loss and delay for a while.
    Noise {
        /// What is added to the network's own rates and delays.
        #[serde(default, skip_serializing_if = "Noise::is_none")]
        noise: Noise,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// A clock is set to another time. A jump forward fires the timers that it passes, as after a
    /// suspend. A jump back delays none, since timers count elapsed time.
    ClockJump {
        /// The node whose clock is set.
        node: NodeId,
        /// By how much; negative sets it back.
        #[serde(rename = "by_ns")]
        by: SignedNanos,
    },
    /// A clock runs faster or slower, on top of its own drift.
    ClockDrift {
        /// The node whose clock drifts.
        node: NodeId,
        /// By how much faster (slower when negative).
        ppm: DriftPpm,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// One of the next operations that change a disk fails (`EIO`) and is done in part: each sector
    /// that it touches is written or not. A process that stops because of it is started again.
    WriteError {
        /// The node whose disk fails.
        node: NodeId,
    },
    /// The next sync of a disk fails, and a random part of the unsynced data is lost, also from the
    /// page cache. A second sync would succeed and prove nothing.
    SyncError {
        /// The node whose disk fails.
        node: NodeId,
    },
    /// Nothing can be created, lengthened or written.
    DiskFull {
        /// The node whose disk is full.
        node: NodeId,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// Bits of durable data flip, whether the machine is up or not. It happens only where the
    /// [system](crate::System::exposed) says that nothing is lost for good.
    BitRot {
        /// The node whose disk rots.
        node: NodeId,
        /// The kind of files in which bits flip.
        files: FileKind,
        /// The number of bits, all in one file.
        bits: u32,
    },
    /// The next write to files of a kind lands elsewhere, in them or in others, and reports
    /// success. It happens only where the [system](crate::System::exposed) says that nothing is
    /// lost for good.
    MisdirectedWrite {
        /// The node whose write it is.
        node: NodeId,
        /// The kind of files to which the process writes.
        files: FileKind,
        /// The kind of files in which the write lands; the same kind if not given.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        into: Option<FileKind>,
    },
    /// The next read of files of a kind returns bytes from elsewhere in the file, once.
    MisdirectedRead {
        /// The node whose read it is.
        node: NodeId,
        /// The kind of files that the process reads.
        files: FileKind,
    },
    /// A disk takes a multiple of its usual time.
    SlowDisk {
        /// The node whose disk is slow.
        node: NodeId,
        /// How many times as long, at least two.
        factor: u32,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// Messages of one [kind](crate::System::message_kind) do not arrive, while all others do.
    /// Random loss mostly hits heartbeats; this fault is as likely to strike a message that is sent
    /// once in a run.
    Intercept {
        /// The kind of the messages.
        messages: String,
        /// The receivers that do not get them.
        to: Vec<NodeId>,
        /// Whether the messages arrive when the fault is over. Otherwise they are lost.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        holds: bool,
        /// The fault's duration.
        #[serde(rename = "for_ns")]
        lasts: Nanos,
    },
    /// The next read of files of a kind fails (`EIO`), once.
    FailedRead {
        /// The node whose read it is.
        node: NodeId,
        /// The kind of files that the process reads.
        files: FileKind,
    },
    /// A sector of durable data fails every read until all of it is written again. It happens only
    /// where the [system](crate::System::exposed) says that nothing is lost for good.
    BadSector {
        /// The node whose disk it is.
        node: NodeId,
        /// The kind of files that have the sector.
        files: FileKind,
    },
}

/// The purpose of files on a disk. The system says where they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum FileKind {
    /// The segments of a log.
    Log,
    /// The end of a log: its last records, which no later record confirms.
    LogEnd,
    /// The last seal of a log, which marks the log's end and vouches for it.
    LogSeal,
    /// The files of a store.
    Store,
    /// The files of snapshots.
    Snapshot,
}

impl fmt::Display for FileKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FileKind::Log => "log",
            FileKind::LogEnd => "end of the log",
            FileKind::LogSeal => "last seal of the log",
            FileKind::Store => "store",
            FileKind::Snapshot => "snapshots",
        })
    }
}

/// The longest delay that a fault may add to a message. Sums of such delays stay far from an
/// overflow.
const MAX_DELAY: Nanos = Nanos::from_secs(3_600);

/// The bits of a sector. Larger damage does not count as rot.
const MAX_ROTTEN_BITS: u32 = 4_096;
/// At the end of a log, more flipped bits could turn a sector into zeros, which recovery takes for
/// the end.
pub const MAX_ROTTEN_BITS_AT_LOG_END: u32 = 8;

/// A fault and when it begins, or begins to wait: one entry of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ScheduledFault {
    /// When the fault begins.
    #[serde(rename = "at_ns")]
    pub at: WorldTime,
    /// The moment for which the fault waits, from then on, before it strikes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<Trigger>,
    /// The fault itself.
    #[serde(flatten)]
    pub fault: Fault,
}

/// The moment for which a fault waits.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// The moment's name.
    pub moment: String,
    /// The fault strikes at this occurrence of the moment after its start, counted from 1.
    #[serde(default = "first", skip_serializing_if = "is_first")]
    pub times: u32,
}

fn first() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for a reference")]
fn is_first(times: &u32) -> bool {
    *times == first()
}

/// A part of a file that a fault may damage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exposed {
    /// The file.
    pub file: DiskPath,
    /// The range of its bytes.
    pub bytes: std::ops::Range<u64>,
}

/// Why a fault does not fit the world it was given to.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum FaultError {
    /// The fault names a node that does not exist.
    #[error("fault '{fault}': there is no node {node}; this world has n0 to n{}", nodes - 1)]
    UnknownNode {
        /// The fault.
        fault: ScheduledFault,
        /// The node that it names.
        node: NodeId,
        /// How many nodes there are.
        nodes: usize,
    },
    /// The fault begins before the world's current time.
    #[error("fault '{fault}' lies in the past: it is already {now}; schedule it at {now} or later")]
    InThePast {
        /// The fault.
        fault: ScheduledFault,
        /// The world's time.
        now: WorldTime,
    },
    /// The fault needs a disk, and the node has none.
    #[error("fault '{fault}': {node} has no disk; name a node that has one")]
    NoDisk {
        /// The fault.
        fault: ScheduledFault,
        /// The node without a disk.
        node: NodeId,
    },
    /// The fault's values are invalid in any world.
    #[error("fault '{fault}': {reason}")]
    Senseless {
        /// The fault.
        fault: ScheduledFault,
        /// What is wrong, and which value would be right.
        reason: &'static str,
    },
}

impl Fault {
    /// With this in place of a kind of messages, a [`Fault::Intercept`] holds back the completion
    /// of the disks' batches. A batch cannot be lost, so `holds` makes no difference.
    pub const DISK_BATCH: &str = "disk-batch";

    /// The name of the fault's kind, as in schedule files.
    pub fn kind(&self) -> &'static str {
        self.count().name()
    }

    /// What counts the fault once it has taken effect.
    pub(crate) fn count(&self) -> Count {
        match self {
            Fault::Crash { .. } => Count::Crash,
            Fault::PowerLoss { .. } => Count::PowerLoss,
            Fault::Pause { .. } => Count::Pause,
            Fault::Partition { .. } => Count::Partition,
            Fault::OneWay { .. } => Count::OneWay,
            Fault::SlowLink { .. } => Count::SlowLink,
            Fault::Noise { .. } => Count::Noise,
            Fault::ClockJump { .. } => Count::ClockJump,
            Fault::ClockDrift { .. } => Count::ClockDrift,
            Fault::WriteError { .. } => Count::WriteError,
            Fault::SyncError { .. } => Count::SyncError,
            Fault::DiskFull { .. } => Count::DiskFull,
            Fault::BitRot { .. } => Count::BitRot,
            Fault::MisdirectedWrite { .. } => Count::MisdirectedWrite,
            Fault::MisdirectedRead { .. } => Count::MisdirectedRead,
            Fault::FailedRead { .. } => Count::FailedRead,
            Fault::BadSector { .. } => Count::BadSector,
            Fault::SlowDisk { .. } => Count::SlowDisk,
            Fault::Intercept { .. } => Count::Intercept,
        }
    }

    /// The fault's duration; `None` for an instantaneous fault.
    pub fn duration(&self) -> Option<Nanos> {
        self.clone().duration_mut().copied()
    }

    /// Like [`Fault::duration`], but mutable.
    pub fn duration_mut(&mut self) -> Option<&mut Nanos> {
        match self {
            Fault::Crash { down_for, .. } | Fault::PowerLoss { down_for, .. } => Some(down_for),
            Fault::Pause { lasts, .. }
            | Fault::Partition { lasts, .. }
            | Fault::OneWay { lasts, .. }
            | Fault::SlowLink { lasts, .. }
            | Fault::Intercept { lasts, .. }
            | Fault::Noise { lasts, .. }
            | Fault::ClockDrift { lasts, .. }
            | Fault::DiskFull { lasts, .. }
            | Fault::SlowDisk { lasts, .. } => Some(lasts),
            Fault::ClockJump { .. }
            | Fault::WriteError { .. }
            | Fault::SyncError { .. }
            | Fault::BitRot { .. }
            | Fault::MisdirectedWrite { .. }
            | Fault::MisdirectedRead { .. }
            | Fault::FailedRead { .. }
            | Fault::BadSector { .. } => None,
        }
    }

    /// The node whose disk the fault strikes; `None` for other faults.
    pub fn disk(&self) -> Option<NodeId> {
        match self {
            Fault::WriteError { node }
            | Fault::SyncError { node }
            | Fault::DiskFull { node, .. }
            | Fault::BitRot { node, .. }
            | Fault::MisdirectedWrite { node, .. }
            | Fault::MisdirectedRead { node, .. }
            | Fault::FailedRead { node, .. }
            | Fault::BadSector { node, .. }
            | Fault::SlowDisk { node, .. } => Some(*node),
            _ => None,
        }
    }

    /// Whether the fault destroys durable data, which other members then have to restore.
    pub fn destroys(&self) -> bool {
        matches!(
            self,
            Fault::BitRot { .. } | Fault::BadSector { .. } | Fault::MisdirectedWrite { .. }
        )
    }

    /// Whether the fault can strike a cluster at rest: at once, and without waiting for a write.
    pub fn strikes_at_rest(&self) -> bool {
        matches!(
            self,
            Fault::Crash { .. }
                | Fault::PowerLoss { .. }
                | Fault::BitRot { .. }
                | Fault::BadSector { .. }
                | Fault::MisdirectedRead { .. }
        )
    }

    /// Whether the fault blocks messages from `from` to `to`.
    pub fn blocks(&self, from: NodeId, to: NodeId) -> bool {
        match self {
            Fault::Partition { groups, .. } => {
                let group_of = |node| groups.iter().position(|group| group.contains(&node));
                match (group_of(from), group_of(to)) {
                    (Some(sender), Some(receiver)) => sender != receiver,
                    _ => false,
                }
            }
            Fault::OneWay { from: senders, to: receivers, .. } => {
                from != to && senders.contains(&from) && receivers.contains(&to)
            }
            _ => false,
        }
    }

    /// The nodes that the fault names.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.clone().nodes_mut().into_iter().map(|node| *node).collect()
    }

    /// Swaps two nodes in the fault.
    pub fn exchange(&mut self, one: NodeId, other: NodeId) {
        for node in self.nodes_mut() {
            *node = match *node {
                node if node == one => other,
                node if node == other => one,
                node => node,
            };
        }
    }

    /// Like [`Fault::nodes`], but mutable.
    pub fn nodes_mut(&mut self) -> Vec<&mut NodeId> {
        match self {
            Fault::Crash { node, .. }
            | Fault::Pause { node, .. }
            | Fault::ClockJump { node, .. }
            | Fault::ClockDrift { node, .. }
            | Fault::WriteError { node }
            | Fault::SyncError { node }
            | Fault::DiskFull { node, .. }
            | Fault::BitRot { node, .. }
            | Fault::MisdirectedWrite { node, .. }
            | Fault::MisdirectedRead { node, .. }
            | Fault::FailedRead { node, .. }
            | Fault::BadSector { node, .. }
            | Fault::SlowDisk { node, .. } => vec![node],
            Fault::PowerLoss { nodes, .. } => nodes.iter_mut().collect(),
            Fault::Partition { groups, .. } => groups.iter_mut().flatten().collect(),
            Fault::OneWay { from, to, .. } => from.iter_mut().chain(to).collect(),
            Fault::SlowLink { from, to, .. } => vec![from, to],
            Fault::Intercept { to, .. } => to.iter_mut().collect(),
            Fault::Noise { .. } => Vec::new(),
        }
    }

    /// The fault in words, with the nodes that `name` names.
    #[doc(hidden)]
    pub fn describe(&self, name: &dyn Fn(NodeId) -> String) -> String {
        let list = |nodes: &[NodeId]| {
            let names = Vec::from_iter(nodes.iter().copied().map(name));
            names.join(if names.iter().any(|it| it.contains(' ')) { ", " } else { " " })
        };
        let action = match self {
            Fault::Crash { node, .. } => format!("crash {node}", node = name(*node)),
            Fault::PowerLoss { nodes, .. } => format!("cut the power of {}", list(nodes)),
            Fault::Pause { node, .. } => format!("pause {node}", node = name(*node)),
            Fault::Partition { groups, .. } => {
                let groups: Vec<String> = groups.iter().map(|group| list(group)).collect();
                format!("partition {}", groups.join(" | "))
            }
            Fault::OneWay { from, to, .. } => {
                format!("block messages from {} to {}", list(from), list(to))
            }
            Fault::SlowLink { from, to, extra, .. } => {
                format!(
                    "slow the link {from} to {to} by {extra}",
                    from = name(*from),
                    to = name(*to)
                )
            }
            Fault::Intercept { messages, to, holds, .. } => {
                let verb = if *holds { "hold back" } else { "lose" };
                format!("{verb} each {messages} to {}", list(to))
            }
            Fault::Noise { noise, .. } => format!("network noise ({noise})"),
            Fault::ClockJump { node, by } => {
                format!("set the clock of {node} by {by}", node = name(*node))
            }
            Fault::ClockDrift { node, ppm, .. } => {
                format!("let the clock of {node} drift by {:+} ppm", ppm.0, node = name(*node))
            }
            Fault::WriteError { node } => {
                format!("fail a write on the disk of {node}", node = name(*node))
            }
            Fault::SyncError { node } => {
                format!("fail a sync of the disk of {node}", node = name(*node))
            }
            Fault::DiskFull { node, .. } => format!("fill the disk of {node}", node = name(*node)),
            Fault::BitRot { node, files, bits } => {
                format!("flip {bits} bits in the {files} of {node}", node = name(*node))
            }
            Fault::MisdirectedWrite { node, files, into } => {
                let into = into.map(|into| format!(" into its {into}")).unwrap_or_default();
                format!("misdirect a write to the {files} of {node}{into}", node = name(*node))
            }
            Fault::MisdirectedRead { node, files } => {
                format!("misdirect a read of the {files} of {node}", node = name(*node))
            }
            Fault::FailedRead { node, files } => {
                format!("fail a read of the {files} of {node}", node = name(*node))
            }
            Fault::BadSector { node, files } => {
                format!("make a sector in the {files} of {node} unreadable", node = name(*node))
            }
            Fault::SlowDisk { node, factor, .. } => {
                format!("slow the disk of {node} {factor} times", node = name(*node))
            }
        };
        match self.duration() {
            Some(duration) => format!("{action} for {duration}"),
            None => action,
        }
    }

    /// Why the fault's values are invalid in any world, if they are.
    fn invalid_reason(&self) -> Option<&'static str> {
        match self {
            Fault::PowerLoss { nodes, .. } if has_duplicates(nodes) => {
                Some("a node is listed twice; list it once")
            }
            Fault::Partition { groups, .. } if has_duplicates(&groups.concat()) => {
                Some("a node is listed twice; each node belongs to one group at most")
            }
            Fault::ClockDrift { ppm, .. }
                if !(DriftPpm::SLOWEST..=DriftPpm::FASTEST).contains(ppm) =>
            {
                Some("the drift must lie between -500000 and 1000000 ppm")
            }
            Fault::SlowLink { extra: delay, .. }
            | Fault::Noise { noise: Noise { delay, .. }, .. }
                if *delay > MAX_DELAY =>
            {
                Some("the added delay exceeds an hour; give at most 3600000000000 ns")
            }
            Fault::SlowDisk { factor, .. } if *factor < 2 => {
                Some("a slow disk's factor must be at least 2")
            }
            Fault::BitRot { bits, .. } if !(1..=MAX_ROTTEN_BITS).contains(bits) => {
                Some("rot flips at least one bit, and at most 4096")
            }
            Fault::BitRot { files: FileKind::LogEnd, bits, .. }
                if *bits > MAX_ROTTEN_BITS_AT_LOG_END =>
            {
                Some("rot at the end of a log flips at most 8 bits")
            }
            Fault::BitRot { files: FileKind::LogSeal, bits, .. } if *bits > 1 => {
                Some("rot in the last seal of a log flips a single bit: no log survives more there")
            }
            Fault::MisdirectedWrite { files: FileKind::LogEnd | FileKind::LogSeal, .. }
            | Fault::MisdirectedWrite {
                into: Some(FileKind::LogEnd | FileKind::LogSeal), ..
            }
            | Fault::FailedRead { files: FileKind::LogEnd | FileKind::LogSeal, .. }
            | Fault::BadSector { files: FileKind::LogEnd | FileKind::LogSeal, .. }
            | Fault::MisdirectedRead { files: FileKind::LogEnd | FileKind::LogSeal, .. } => {
                Some("only rot can target the end of a log alone; name all of it: log")
            }
            _ => None,
        }
    }
}

impl ScheduledFault {
    /// Checks that the fault fits a world at `now` whose nodes have a disk as `has_disk` says.
    ///
    /// # Errors
    /// When it names an unknown node, needs a disk that is not there, lies in the past, or makes no
    /// sense by itself.
    pub fn check(&self, now: WorldTime, has_disk: &[bool]) -> Result<(), FaultError> {
        let fault = || self.clone();
        let nodes = has_disk.len();
        for node in self.fault.nodes() {
            if node.index() >= nodes {
                return Err(FaultError::UnknownNode { fault: fault(), node, nodes });
            }
            if self.fault.disk().is_some() && !has_disk[node.index()] {
                return Err(FaultError::NoDisk { fault: fault(), node });
            }
        }
        if self.on.as_ref().is_some_and(|trigger| trigger.times == 0) {
            let reason = "a trigger counts its moments from 1: give times from 1";
            return Err(FaultError::Senseless { fault: fault(), reason });
        }
        if self.at < now {
            return Err(FaultError::InThePast { fault: fault(), now });
        }
        match self.fault.invalid_reason() {
            Some(reason) => Err(FaultError::Senseless { fault: fault(), reason }),
            None => Ok(()),
        }
    }
}

fn has_duplicates(nodes: &[NodeId]) -> bool {
    let mut sorted = nodes.to_vec();
    sorted.sort_unstable();
    sorted.windows(2).any(|pair| pair[0] == pair[1])
}

#[cfg(test)]
mod tests;

//! The moments that can trigger faults: those at which a failure is most likely to show a bug.

use std::fmt;

use serde::Deserialize;

/// A recurring event at a member. Data that was handed to a disk is not durable yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// A member has given another member its vote.
    VoteGranted,
    /// A member has won an election.
    LeaderElected,
    /// Entries were appended to a member's log, and handed to its disk.
    EntryAppended,
    /// A leader has appended a joint configuration.
    JointEntered,
    /// A leader has begun to hand its leadership over.
    TransferBegun,
    /// A leader has to have its leadership confirmed before it answers a read.
    ReadPending,
    /// A leader has appended the revocation of a lease.
    LeaseEnding,
    /// A snapshot's file was handed to a member's disk.
    SnapshotWritten,
    /// A member has sent a chunk of a snapshot.
    SnapshotSent,
    /// A member has handed its disk the start of a new log segment.
    LogCut,
    /// A member has handed its disk a new store file.
    StoreWritten,
    /// A member has done a step of a compaction, and has more to do.
    CompactionStep,
    /// A leader has appended a change of the cluster's members.
    GroupChanged,
    /// A member has requested a chunk of a snapshot.
    SnapshotWanted,
    /// A member has installed a snapshot.
    SnapshotInstalled,
    /// A member has applied the entry that activates an alarm.
    AlarmRaised,
    /// A member has found that its disk is damaged.
    DamageFound,
}

impl Moment {
    /// All moments.
    pub const ALL: [Moment; 17] = [
        Moment::VoteGranted,
        Moment::LeaderElected,
        Moment::EntryAppended,
        Moment::JointEntered,
        Moment::TransferBegun,
        Moment::ReadPending,
        Moment::LeaseEnding,
        Moment::SnapshotWritten,
        Moment::SnapshotSent,
        Moment::LogCut,
        Moment::StoreWritten,
        Moment::CompactionStep,
        Moment::GroupChanged,
        Moment::SnapshotWanted,
        Moment::SnapshotInstalled,
        Moment::AlarmRaised,
        Moment::DamageFound,
    ];

    /// The name in scenarios and schedules.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Moment::VoteGranted => "vote-granted",
            Moment::LeaderElected => "leader-elected",
            Moment::EntryAppended => "entry-appended",
            Moment::JointEntered => "joint-entered",
            Moment::TransferBegun => "transfer-begun",
            Moment::ReadPending => "read-pending",
            Moment::LeaseEnding => "lease-ending",
            Moment::SnapshotWritten => "snapshot-written",
            Moment::SnapshotSent => "snapshot-sent",
            Moment::LogCut => "log-cut",
            Moment::StoreWritten => "store-written",
            Moment::CompactionStep => "compaction-step",
            Moment::GroupChanged => "group-changed",
            Moment::SnapshotWanted => "snapshot-wanted",
            Moment::SnapshotInstalled => "snapshot-installed",
            Moment::AlarmRaised => "alarm-raised",
            Moment::DamageFound => "damage-found",
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

//! The moments that faults may wait for: those in a member's life at which a failure is most likely to
//! show a bug.

use std::fmt;

use serde::Deserialize;

/// A moment that members come to again and again. Data that was handed to a disk is not on it yet.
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
    /// A leader has appended the end of a lease.
    LeaseEnding,
    /// A snapshot's file was handed to a member's disk.
    SnapshotWritten,
    /// A member has sent a part of a snapshot.
    SnapshotSent,
    /// The beginning of another segment of a log was handed to a member's disk.
    LogCut,
    /// Another file of a store was handed to a member's disk.
    StoreWritten,
    /// A member has done a step of a compaction, and has more to do.
    CompactionStep,
    /// A leader has appended a change of the cluster's members.
    GroupChanged,
    /// A member has asked for a part of a snapshot that is being sent to it.
    SnapshotWanted,
    /// A member has installed a snapshot.
    SnapshotInstalled,
    /// A member has applied the entry that activates an alarm.
    AlarmRaised,
    /// A member has found that its disk is damaged.
    DamageFound,
}

impl Moment {
    /// All of them.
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

    /// Its name, as scenarios and schedules write it.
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

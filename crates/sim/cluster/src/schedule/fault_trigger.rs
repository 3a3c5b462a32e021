//! The moments that can trigger faults: those at which a failure is most likely to show a bug.

use serde::Deserialize;

use super::syntax::named_enum;

named_enum! {
    /// A recurring event at a member. Data that was handed to a disk is not durable yet.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
    #[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
    #[serde(rename_all = "kebab-case")]
    pub enum Moment {
        /// A member has given another member its vote.
        VoteGranted => "vote-granted",
        /// A member has won an election.
        LeaderElected => "leader-elected",
        /// Entries were appended to a member's log, and handed to its disk.
        EntryAppended => "entry-appended",
        /// A leader has appended a joint configuration.
        JointEntered => "joint-entered",
        /// A leader has begun to hand its leadership over.
        TransferBegun => "transfer-begun",
        /// A leader has to have its leadership confirmed before it answers a read.
        ReadPending => "read-pending",
        /// A leader has appended the revocation of a lease.
        LeaseEnding => "lease-ending",
        /// A snapshot's file was handed to a member's disk.
        SnapshotWritten => "snapshot-written",
        /// A member has sent a chunk of a snapshot.
        SnapshotSent => "snapshot-sent",
        /// A member has handed its disk the start of a new log segment.
        LogCut => "log-cut",
        /// A member has handed its disk a new store file.
        StoreWritten => "store-written",
        /// A member has done a step of a compaction, and has more to do.
        CompactionStep => "compaction-step",
        /// A leader has appended a change of the cluster's members.
        GroupChanged => "group-changed",
        /// A member has requested a chunk of a snapshot.
        SnapshotWanted => "snapshot-wanted",
        /// A member has installed a snapshot.
        SnapshotInstalled => "snapshot-installed",
        /// A member has applied the entry that activates an alarm.
        AlarmRaised => "alarm-raised",
        /// A member has found that its disk is damaged.
        DamageFound => "damage-found",
    }
}

named_enum! {
    /// A role that faults can aim at. Each step of a member that serves in it is a moment of this name.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
    #[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
    #[serde(rename_all = "kebab-case")]
    pub enum Target {
        /// The member that leads.
        Leader => "leader",
        /// A voter that follows a leader.
        Follower => "follower",
    }
}

//! Counts the faults that took effect, their effects, and a run's volume.
//!
//! A fault that is scheduled but changes nothing is not counted: a test that needs faults has to
//! know which of them struck.

use std::collections::BTreeMap;

macro_rules! counts {
    ($($group:ident { $($(#[doc = $doc:literal])+ $variant:ident => $name:literal,)+ })+) => {
        /// Something that is counted.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Count {
            $($($(#[doc = $doc])+ $variant,)+)+
        }

        impl Count {
            /// All counts there are.
            pub const ALL: &[Self] = &[$($(Self::$variant,)+)+];

            /// The count's name, as in summaries.
            pub const fn name(self) -> &'static str {
                match self {
                    $($(Self::$variant => $name,)+)+
                }
            }

            const fn group(self) -> Group {
                match self {
                    $($(Self::$variant)|+ => Group::$group,)+
                }
            }
        }
    };
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Group {
    /// The faults of one kind, which any system can meet.
    WorldFaults,
    /// The faults of one kind, which only Linux programs can meet.
    ProgramFaults,
    /// What faults have led to.
    Effects,
    /// What faults and upgrades have led to, in Linux programs only.
    ProgramEffects,
    Volume,
}

counts! {
    WorldFaults {
        /// Faults: a running process was killed.
        Crash => "crash",
        /// Faults: machines lost power (once a fault, however many machines).
        PowerLoss => "power_loss",
        /// Faults: a paused process really let an input wait.
        Pause => "pause",
        /// Faults: a partition really blocked a message.
        Partition => "partition",
        /// Faults: a one-way block really blocked a message.
        OneWay => "one_way",
        /// Faults: a slow link really delayed a message.
        SlowLink => "slow_link",
        /// Faults: a window of noise really changed a message's delivery.
        Noise => "noise",
        /// Faults: a running process's clock jumped.
        ClockJump => "clock_jump",
        /// Faults: a running process's clock changed its rate.
        ClockDrift => "clock_drift",
        /// Faults: a slow disk really delayed a batch.
        SlowDisk => "slow_disk",
        /// Faults: an operation of a disk really failed.
        WriteError => "write_error",
        /// Faults: a sync really failed.
        SyncError => "sync_error",
        /// Faults: a full disk really refused something.
        DiskFull => "disk_full",
        /// Faults: bits of durable files really changed.
        BitRot => "bit_rot",
        /// Faults: a write really landed elsewhere.
        MisdirectedWrite => "misdirected_write",
        /// Faults: a read really gave something else.
        MisdirectedRead => "misdirected_read",
        /// Faults: a message of the chosen kind was really lost or held back.
        Intercept => "intercept",
        /// Faults: a read of an intact file really failed.
        FailedRead => "failed_read",
        /// Faults: a sector of a durable file really became unreadable.
        BadSector => "bad_sector",
    }
    ProgramFaults {
        /// Faults: a program was killed on a machine that stayed up.
        Kill => "kill",
        /// Faults: a node was told to stop, and to start again.
        Stop => "stop",
        /// Faults: a connection was reset.
        ConnectionReset => "connection_reset",
        /// Faults: a request was lost with its connection.
        LostRequest => "lost_request",
        /// Faults: an answer was lost with its connection.
        LostAnswer => "lost_answer",
        /// Faults: an answer was held back.
        LateAnswer => "late_answer",
        /// Faults: a request got the answer "unavailable".
        Unavailable => "unavailable",
        /// Faults: a request got the answer "too many requests".
        TooManyRequests => "too_many_requests",
        /// Faults: one interrupted a first start or a job. It is counted under its own kind too.
        InterruptedStart => "interrupted_start",
    }
    Effects {
        /// Effects: a moment came that a fault had waited for.
        FaultTriggered => "fault_triggered",
        /// Effects: a fault did not happen, since no other member could have made up for the damage.
        DamageSpared => "damage_spared",
        /// Effects: a process stopped because its disk had failed, and is started again.
        Halt => "halt",
        /// Effects: a process did not start because its disk failed, and is started again.
        StartFailed => "start_failed",
        /// Effects: a process refused what its disk holds.
        StartRefused => "start_refused",
        /// Effects: a machine was replaced by one with an empty disk.
        MachineReplaced => "machine_replaced",
        /// Effects: a process started again.
        Restart => "restart",
        /// Effects: the network lost a message at random.
        MessageLost => "message_lost",
        /// Effects: a blocked link swallowed a message, when it was sent or when it would have arrived.
        MessageBlocked => "message_blocked",
        /// Effects: a message came to a node whose process was down.
        MessageToDownNode => "message_to_down_node",
        /// Effects: a process handled a message after a later one of the same link.
        MessageReordered => "message_reordered",
        /// Effects: a process handled a second copy of a message.
        MessageDuplicated => "message_duplicated",
        /// Effects: a process handled a copy that came long after the message.
        MessageReplayed => "message_replayed",
        /// Effects: an operation that was submitted was never carried out, because of a crash.
        DiskOperationCut => "disk_operation_cut",
        /// Effects: a sector, length or name that was not synced is gone after a power loss.
        UnsyncedWriteLost => "unsynced_write_lost",
        /// Effects: after a power loss some sectors of a write are there, and some are not.
        TornWrite => "torn_write",
        /// Effects: after a power loss a name of a file is gone, there again, or another file's, since
        /// its directory was not synced.
        DirectoryEntryLost => "directory_entry_lost",
        /// Effects: a batch of disk operations failed.
        DiskFailure => "disk_failure",
    }
    ProgramEffects {
        /// Effects: a program's read of a disk failed.
        ReadError => "read_error",
        /// Effects: the run has a next version to upgrade to.
        UpgradePlanned => "upgrade_planned",
        /// Effects: the run's upgrade recreates its nodes.
        UpgradeByRecreate => "upgrade_by_recreate",
        /// Effects: an upgrade was completed.
        UpgradeDone => "upgrade_done",
        /// Effects: an upgrade was given up half way.
        UpgradeInterrupted => "upgrade_interrupted",
        /// Effects: a rollback was completed.
        RollbackDone => "rollback_done",
    }
    Volume {
        /// Volume: messages sent.
        Sent => "sent",
        /// Volume: messages handled, copies included.
        Handled => "handled",
        /// Volume: timers handled.
        Timer => "timer",
        /// Volume: disk batches completed.
        DiskBatch => "disk_batch",
    }
}

impl Count {
    /// Whether it counts the faults of one kind, and not their effects or the run's volume.
    #[doc(hidden)]
    pub fn is_kind_of_fault(self) -> bool {
        matches!(self.group(), Group::WorldFaults | Group::ProgramFaults)
    }

    /// Whether only the runs of Linux programs count it.
    #[doc(hidden)]
    pub fn is_of_programs(self) -> bool {
        matches!(self.group(), Group::ProgramFaults | Group::ProgramEffects)
    }

    /// The counts of the kinds of [`Fault`](crate::Fault).
    #[doc(hidden)]
    pub fn of_world_faults() -> impl Iterator<Item = Count> {
        Count::ALL.iter().copied().filter(|count| count.group() == Group::WorldFaults)
    }

    /// Whether it counts a fault or an effect of one, rather than the run's volume.
    pub fn is_fault(self) -> bool {
        self.group() != Group::Volume
    }
}

/// How often each [`Count`] happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counters {
    counts: [u64; Count::ALL.len()],
}

impl Default for Counters {
    fn default() -> Counters {
        Counters { counts: [0; Count::ALL.len()] }
    }
}

impl Counters {
    /// How often `count` happened.
    pub fn get(&self, count: Count) -> u64 {
        self.counts[count as usize]
    }

    /// Faults that took effect, and their effects, by name; those that never happened are left out.
    pub fn faults(&self) -> BTreeMap<&'static str, u64> {
        let happened = |count: &&Count| count.is_fault() && self.get(**count) > 0;
        Count::ALL.iter().filter(happened).map(|count| (count.name(), self.get(*count))).collect()
    }

    pub(crate) fn add(&mut self, count: Count, number: u64) {
        self.counts[count as usize] += number;
    }

    pub(crate) fn one(&mut self, count: Count) {
        self.add(count, 1);
    }
}

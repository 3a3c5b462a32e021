//! The kinds of faults. Each implements [`Kind`] beside its table `[faults.KIND]`, and has an entry
//! in the list below, from which all else follows.
//!
//! The comments on the entries and on the tables' fields become the reference pages on cluster files
//! and scenarios.

pub(super) mod clocks;
pub(super) mod defaults;
pub(super) mod disks;
pub(super) mod limits;
pub(super) mod mix;
pub(super) mod network;
pub(super) mod processes;

use serde::Deserialize;

use self::defaults::Scale;
use self::mix::Mix;
use crate::document::Misfit;
use crate::quantity::Within;
use crate::{Fault, Nanos, Stream, WorldTime};

/// All that the nemesis knows about one kind of faults.
trait Kind {
    /// Its table in a file, which has a `count`.
    type Table;

    /// Whether its faults may wait for a moment. Destructive faults may not, since they must be spaced
    /// out. Nor may faults whose sum at one node or link is bounded.
    const MAY_WAIT: bool;

    /// Its table in the default swarm, if that has the kind.
    fn usual(_: Scale) -> Option<Self::Table> {
        None
    }

    /// How long its faults last, and the pauses of a loop. These are checked, and some worlds
    /// shorten them.
    fn durations(_: &mut Self::Table) -> Durations<'_> {
        Vec::new()
    }

    /// Checks the table's other values.
    fn check(_: &Self::Table) -> Result<(), Misfit> {
        Ok(())
    }

    /// Adds one of the `count` faults to the mix. It may consist of several entries.
    fn draw(table: &Self::Table, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>);
}

/// Fields of a table, with their names.
type Durations<'a> = Vec<(&'static str, &'a mut Within<Nanos>)>;

macro_rules! kinds {
    ($(#[doc = $doc:literal] $field:ident: $module:ident::{$variant:ident, $table:ident};)+) => {
        /// `[faults]`: a table for each kind that may happen.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
        #[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
        #[serde(deny_unknown_fields, default)]
        #[non_exhaustive]
        pub struct FaultsSpec {
            $(#[doc = $doc] pub $field: Option<$module::$table>,)+
        }

        /// A kind of faults.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[non_exhaustive]
        pub enum FaultKind {
            $(#[doc = $doc] $variant,)+
        }

        impl FaultKind {
            /// The name of its table, and [of its faults](crate::Fault::kind).
            pub fn name(self) -> &'static str {
                match self {
                    $(FaultKind::$variant => stringify!($field),)+
                }
            }
        }

        impl FaultsSpec {
            /// Leaves a kind out.
            pub fn leave_out(&mut self, kind: FaultKind) {
                match kind {
                    $(FaultKind::$variant => self.$field = None,)+
                }
            }

            /// Takes over the tables that `other` has, and keeps its own for the other kinds.
            pub fn overlay(&mut self, other: &FaultsSpec) {
                $(self.$field = other.$field.clone().or(self.$field.take());)+
            }

            /// Each kind that may happen, and the number of its faults.
            pub(super) fn counts_mut(
                &mut self,
            ) -> impl Iterator<Item = (FaultKind, &mut Within<u32>)> {
                [$(self.$field.as_mut().map(|table| (FaultKind::$variant, &mut table.count)),)+]
                    .into_iter()
                    .flatten()
            }

            /// The tables of the default swarm.
            pub(super) fn usual(scale: Scale) -> FaultsSpec {
                FaultsSpec { $($field: $module::$variant::usual(scale),)+ }
            }

            /// The [durations](Kind::durations) of each kind that may happen.
            pub(super) fn durations_mut(
                &mut self,
            ) -> Vec<(FaultKind, &'static str, &mut Within<Nanos>)> {
                let mut all = Vec::new();
                $(for (field, time) in self.$field.iter_mut().flat_map($module::$variant::durations) {
                    all.push((FaultKind::$variant, field, time));
                })+
                all
            }

            /// Lets each kind [check](Kind::check) its table.
            pub(super) fn check_tables(&self) -> Result<(), Misfit> {
                $(self.$field.iter().try_for_each($module::$variant::check)?;)+
                Ok(())
            }

            /// [Draws](Kind::draw) one fault of a kind, unless that is left out.
            pub(super) fn draw(
                &self,
                kind: FaultKind,
                at: WorldTime,
                stream: &mut Stream,
                mix: &mut Mix<'_>,
            ) {
                match kind {
                    $(FaultKind::$variant => {
                        if let Some(table) = &self.$field {
                            $module::$variant::draw(table, at, stream, mix);
                        }
                    })+
                }
            }
        }

        /// See [`Kind::MAY_WAIT`].
        pub(super) fn may_wait(fault: &Fault) -> bool {
            match fault {
                $(Fault::$variant { .. } => $module::$variant::MAY_WAIT,)+
                _ => unreachable!("{} is missing in the list of kinds", fault.kind()),
            }
        }
    };
}

// A seed draws the kinds in this order.
kinds! {
    /// Kills a node's processes, and restarts them later. Unsynced writes survive.
    crash: processes::{Crash, DownSpec};
    /// Cuts a node's power. Unsynced data and file names survive or are lost at random.
    power_loss: processes::{PowerLoss, DownSpec};
    /// Freezes a node's processes while its clock keeps running.
    pause: processes::{Pause, PauseSpec};
    /// Splits the nodes into sides that cannot reach each other.
    partition: network::{Partition, PartitionSpec};
    /// Drops the messages in one direction only.
    one_way: network::{OneWay, OneWaySpec};
    /// Slows down one direction of one link.
    slow_link: network::{SlowLink, SlowLinkSpec};
    /// Degrades the whole network for a while.
    noise: network::{Noise, NoiseSpec};
    /// Sets a node's clock forward or back.
    clock_jump: clocks::{ClockJump, ClockJumpSpec};
    /// Makes a node's clock run faster or slower.
    clock_drift: clocks::{ClockDrift, ClockDriftSpec};
    /// Makes a node's disk several times slower.
    slow_disk: disks::{SlowDisk, SlowDiskSpec};
    /// Fails one of a disk's next writes partway through.
    write_error: disks::{WriteError, DiskErrorSpec};
    /// Fails a disk's next sync, and loses part of the data that it should have made durable.
    sync_error: disks::{SyncError, DiskErrorSpec};
    /// Fills a node's disk, so that nothing can be created or written.
    disk_full: disks::{DiskFull, DiskFullSpec};
    /// Flips bits in a file that is already durable.
    bit_rot: disks::{BitRot, BitRotSpec};
    /// Makes a write to the store or to a snapshot land in the wrong place.
    misdirected_write: disks::{MisdirectedWrite, MisdirectedSpec};
    /// Makes a read from the store or from a snapshot return bytes from the wrong place.
    misdirected_read: disks::{MisdirectedRead, MisdirectedSpec};
    /// Drops or delays the messages of one kind.
    intercept: network::{Intercept, InterceptSpec};
    /// Fails the next read of the log, the store or a snapshot. The file stays intact.
    failed_read: disks::{FailedRead, UnreadableSpec};
    /// Makes a sector of a durable file unreadable, until all of it is written again.
    bad_sector: disks::{BadSector, UnreadableSpec};
}

impl FaultKind {
    /// The kinds after which an operation of a disk returns an error.
    pub const DISK_FAILURES: &[FaultKind] =
        &[FaultKind::WriteError, FaultKind::SyncError, FaultKind::DiskFull];

    /// Whether its faults strike the links between servers, so that a single server has none.
    pub fn needs_two_servers(self) -> bool {
        matches!(self, FaultKind::Partition | FaultKind::OneWay | FaultKind::SlowLink)
    }
}

impl FaultsSpec {
    /// The kinds that may happen.
    pub fn kinds(&self) -> Vec<FaultKind> {
        self.counts().into_iter().map(|(kind, _)| kind).collect()
    }

    /// Each of them with the number of its faults.
    pub(super) fn counts(&self) -> Vec<(FaultKind, Within<u32>)> {
        self.clone().counts_mut().map(|(kind, count)| (kind, *count)).collect()
    }

    /// Makes the faults of a kind `weight` times as many. A weight of 0 leaves the kind out.
    pub fn weigh(&mut self, kind: FaultKind, weight: u32) {
        if weight == 0 {
            return self.leave_out(kind);
        }
        for (_, count) in self.counts_mut().filter(|(other, _)| *other == kind) {
            *count =
                Within::new(count.least.saturating_mul(weight), count.most.saturating_mul(weight));
        }
    }
}

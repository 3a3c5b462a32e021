//! The tables `[faults.KIND]`, with their defaults.

use serde::Deserialize;

use crate::quantity::{Choices, Ppm, Within, single};
use crate::{FileKind, Nanos};

macro_rules! kinds {
    ($(#[doc = $doc:literal] $field:ident, $variant:ident: $table:ty;)+) => {
        /// `[faults]`: a table for each kind that may happen.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
        #[serde(deny_unknown_fields, default)]
        #[non_exhaustive]
        pub struct FaultsSpec {
            $(#[doc = $doc] pub $field: Option<$table>,)+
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
        }
    };
}

kinds! {
    /// Processes are killed, and start again.
    crash, Crash: DownSpec;
    /// Machines lose power, and some of their unsynced data.
    power_loss, PowerLoss: DownSpec;
    /// Processes stand still.
    pause, Pause: PauseSpec;
    /// Groups of servers cannot reach each other.
    partition, Partition: PartitionSpec;
    /// Messages are lost in one direction.
    one_way, OneWay: OneWaySpec;
    /// One link is slow.
    slow_link, SlowLink: SlowLinkSpec;
    /// The whole network gets worse.
    noise, Noise: NoiseSpec;
    /// Clocks are set forward or back.
    clock_jump, ClockJump: ClockJumpSpec;
    /// Clocks run faster or slower.
    clock_drift, ClockDrift: ClockDriftSpec;
    /// Disks take many times as long.
    slow_disk, SlowDisk: SlowDiskSpec;
    /// Writes fail.
    write_error, WriteError: DiskErrorSpec;
    /// Syncs fail, and lose what they should have made durable.
    sync_error, SyncError: DiskErrorSpec;
    /// Disks are full.
    disk_full, DiskFull: DiskFullSpec;
    /// Bits of durable files flip.
    bit_rot, BitRot: BitRotSpec;
    /// Writes land elsewhere.
    misdirected_write, MisdirectedWrite: MisdirectedSpec;
    /// Reads return other bytes.
    misdirected_read, MisdirectedRead: MisdirectedSpec;
    /// Messages of one kind are lost or held back.
    intercept, Intercept: InterceptSpec;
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
        self.clone().counts_mut().map(|(kind, _)| kind).collect()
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

    /// The durations of the faults of each kind, and the times between those of a loop, by their
    /// path in the file.
    pub(super) fn durations_mut(
        &mut self,
    ) -> impl Iterator<Item = (&'static str, &mut Within<Nanos>)> {
        let (crash, power_loss) = (self.crash.as_mut(), self.power_loss.as_mut());
        let crash = crash
            .map(|kind| [("faults.crash.down", &mut kind.down), ("faults.crash.up", &mut kind.up)]);
        let power_loss = power_loss.map(|kind| {
            [("faults.power_loss.down", &mut kind.down), ("faults.power_loss.up", &mut kind.up)]
        });
        let others = [
            ("faults.pause.lasts", self.pause.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.partition.lasts", self.partition.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.one_way.lasts", self.one_way.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.slow_link.lasts", self.slow_link.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.noise.lasts", self.noise.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.clock_drift.lasts", self.clock_drift.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.slow_disk.lasts", self.slow_disk.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.disk_full.lasts", self.disk_full.as_mut().map(|kind| &mut kind.lasts)),
            ("faults.intercept.lasts", self.intercept.as_mut().map(|kind| &mut kind.lasts)),
        ];
        let others = others.into_iter().filter_map(|(path, lasts)| Some((path, lasts?)));
        crash.into_iter().chain(power_loss).flatten().chain(others)
    }
}

/// How many servers a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Extent {
    /// One server.
    One,
    /// Less than half of the servers, but at least one.
    Minority,
    /// More than half of the servers, but not all (of a cluster of one or two: all).
    Majority,
    /// All servers.
    All,
}

/// `[faults.crash]` and `[faults.power_loss]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DownSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// How long each server stays down.
    #[serde(alias = "lasts")]
    pub down: Within<Nanos>,
    /// How many servers each fault hits.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
    /// How often a server goes down, one time after the other.
    #[serde(default = "once")]
    pub times: Within<u32>,
    /// How long a server is up between two of these times.
    #[serde(default = "short_life")]
    pub up: Within<Nanos>,
    /// The share of crashes that lose the process's last messages to some of the other servers.
    #[serde(default, deserialize_with = "single")]
    pub half_sent: Ppm,
}

pub(super) fn one_server() -> Choices<Extent> {
    Choices::new(vec![Extent::One])
}

fn once() -> Within<u32> {
    Within::exactly(1)
}

fn short_life() -> Within<Nanos> {
    Within::new(Nanos::from_millis(10), Nanos::from_millis(500))
}

/// `[faults.pause]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PauseSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// How many servers each fault hits.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
}

/// How a partition divides the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PartitionShape {
    /// One server from all others.
    One,
    /// Less than half of the servers from the others.
    Minority,
    /// Each server on either side by chance.
    Halves,
    /// Every server from every other one.
    All,
    /// Two servers from each other; both still reach the others.
    Pair,
    /// Two sides that only one server between them still reaches.
    Bridge,
    /// Each server reaches its two neighbours only.
    Ring,
}

/// `[faults.partition]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PartitionSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// The shapes to choose from.
    #[serde(default = "all_partitions")]
    pub shapes: Choices<PartitionShape>,
    /// The share of partitions that divide the clients as well.
    #[serde(default = "often", deserialize_with = "single")]
    pub with_clients: Ppm,
}

pub(super) fn all_partitions() -> Choices<PartitionShape> {
    use PartitionShape::{All, Bridge, Halves, Minority, One, Pair, Ring};
    Choices::new(vec![One, One, Minority, Minority, Halves, Halves, All, Pair, Bridge, Ring])
}

fn often() -> Ppm {
    Ppm(300_000)
}

/// In which direction messages are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OneWayShape {
    /// One server is heard by nobody.
    Mute,
    /// One server hears nobody.
    Deaf,
    /// One server does not hear one other.
    Pair,
    /// One side does not hear the other.
    Halves,
}

/// `[faults.one_way]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct OneWaySpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// The shapes to choose from.
    #[serde(default = "all_directions")]
    pub shapes: Choices<OneWayShape>,
}

pub(super) fn all_directions() -> Choices<OneWayShape> {
    use OneWayShape::{Deaf, Halves, Mute, Pair};
    Choices::new(vec![Mute, Deaf, Pair, Halves])
}

/// `[faults.slow_link]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SlowLinkSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// How much longer each message takes.
    pub extra: Within<Nanos>,
    /// The share of slow links that are between a client and a server.
    #[serde(default, deserialize_with = "single")]
    pub with_clients: Ppm,
}

/// `[faults.intercept]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct InterceptSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// The kinds of messages to choose from; left out: all that the system has.
    pub messages: Option<Choices<String>>,
    /// The servers that do not get them.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
    /// The share of these faults that delay the messages instead of dropping them.
    #[serde(default = "often", deserialize_with = "single")]
    pub holds: Ppm,
}

/// `[faults.noise]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NoiseSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// The added share of messages that are lost.
    #[serde(default = "never")]
    pub loss: Within<Ppm>,
    /// The added share of messages that arrive twice.
    #[serde(default = "never")]
    pub duplicate: Within<Ppm>,
    /// The added share of messages that are held back.
    #[serde(default = "never")]
    pub reorder: Within<Ppm>,
    /// The added share of messages that come once more, long after.
    #[serde(default = "never")]
    pub replay: Within<Ppm>,
    /// The time that is added to each message.
    #[serde(default = "no_time")]
    pub delay: Within<Nanos>,
}

fn never() -> Within<Ppm> {
    Within::exactly(Ppm(0))
}

fn no_time() -> Within<Nanos> {
    Within::exactly(Nanos::ZERO)
}

/// `[faults.clock_jump]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ClockJumpSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// How far a clock jumps, in either direction.
    pub by: Within<Nanos>,
}

/// `[faults.clock_drift]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ClockDriftSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// By how much a clock runs faster or slower.
    pub drift: Within<Ppm>,
}

/// `[faults.slow_disk]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SlowDiskSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// How many times as long the disk takes.
    pub factor: Within<u32>,
}

/// `[faults.write_error]` and `[faults.sync_error]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DiskErrorSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
}

/// `[faults.disk_full]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DiskFullSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The duration of each fault.
    pub lasts: Within<Nanos>,
    /// How many servers each fault hits.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
}

/// `[faults.bit_rot]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct BitRotSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
    /// The kinds of files that may rot.
    pub files: Choices<FileKind>,
    /// How many bits flip.
    #[serde(default = "few_bits")]
    pub bits: Within<u32>,
}

fn few_bits() -> Within<u32> {
    Within::new(1, 3)
}

/// `[faults.misdirected_write]` and `[faults.misdirected_read]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct MisdirectedSpec {
    /// The number of these faults in a run.
    pub count: Within<u32>,
}

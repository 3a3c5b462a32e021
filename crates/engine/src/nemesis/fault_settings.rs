//! The tables `[faults.KIND]`, with their defaults.
//!
//! The comments on the fields become the reference pages on cluster files and scenarios.

use serde::Deserialize;

use crate::quantity::{Choices, Ppm, Within, single};
use crate::{FileKind, Nanos};

macro_rules! kinds {
    ($(#[doc = $doc:literal] $field:ident, $variant:ident: $table:ty;)+) => {
        /// `[faults]`: a table for each kind that may happen.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
        #[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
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
    /// Kills a node's processes, and restarts them later. Unsynced writes survive.
    crash, Crash: DownSpec;
    /// Cuts a node's power. Unsynced data and file names survive or are lost at random.
    power_loss, PowerLoss: DownSpec;
    /// Freezes a node's processes while its clock keeps running.
    pause, Pause: PauseSpec;
    /// Splits the nodes into sides that cannot reach each other.
    partition, Partition: PartitionSpec;
    /// Drops the messages in one direction only.
    one_way, OneWay: OneWaySpec;
    /// Slows down one direction of one link.
    slow_link, SlowLink: SlowLinkSpec;
    /// Degrades the whole network for a while.
    noise, Noise: NoiseSpec;
    /// Sets a node's clock forward or back.
    clock_jump, ClockJump: ClockJumpSpec;
    /// Makes a node's clock run faster or slower.
    clock_drift, ClockDrift: ClockDriftSpec;
    /// Makes a node's disk several times slower.
    slow_disk, SlowDisk: SlowDiskSpec;
    /// Fails one of a disk's next writes partway through.
    write_error, WriteError: DiskErrorSpec;
    /// Fails a disk's next sync, and loses part of the data that it should have made durable.
    sync_error, SyncError: DiskErrorSpec;
    /// Fills a node's disk, so that nothing can be created or written.
    disk_full, DiskFull: DiskFullSpec;
    /// Flips bits in a file that is already durable.
    bit_rot, BitRot: BitRotSpec;
    /// Makes a write to the store or to a snapshot land in the wrong place.
    misdirected_write, MisdirectedWrite: MisdirectedSpec;
    /// Makes a read from the store or from a snapshot return bytes from the wrong place.
    misdirected_read, MisdirectedRead: MisdirectedSpec;
    /// Drops or delays the messages of one kind.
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
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Extent {
    /// One node.
    One,
    /// Fewer than half of the nodes, but at least one.
    Minority,
    /// More than half of the nodes, but not all, unless there are only one or two.
    Majority,
    /// All nodes.
    All,
}

/// `[faults.crash]` and `[faults.power_loss]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DownSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each node stays down.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration", alias = "lasts")]
    #[cfg_attr(feature = "file-schemas", schemars(extend("x-alias" = "lasts")))]
    pub down: Within<Nanos>,
    /// How many nodes each fault affects.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
    /// How many times in a row the node goes down. Raise it for a crash loop, which interrupts the
    /// node's own recovery.
    ///
    /// Default: `1`.
    #[serde(default = "once")]
    pub times: Within<u32>,
    /// How long the node stays up between two crashes of a loop.
    ///
    /// Default: `"10ms..500ms"`.
    #[serde(default = "short_life")]
    pub up: Within<Nanos>,
    /// The share of these faults in which the node's last messages reach only some of the other
    /// nodes. Use it to test a broadcast that is cut short.
    ///
    /// Default: `"0%"`.
    #[serde(default, deserialize_with = "single")]
    pub half_sent: Ppm,
}

fn few() -> Within<u32> {
    Within::new(1, 3)
}

/// Some faults end before a usual timeout of half a second or one, and most outlast it.
fn usual_duration() -> Within<Nanos> {
    Within::new(Nanos::from_millis(100), Nanos::from_secs(3))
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
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PauseSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// How many nodes each fault affects.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
}

/// How a partition divides the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PartitionShape {
    /// One node is cut off from all others.
    One,
    /// Fewer than half of the nodes are cut off from the rest.
    Minority,
    /// Each node lands on one of two sides at random.
    Halves,
    /// Every node is cut off from every other.
    All,
    /// Two nodes cannot reach each other, but both reach the rest.
    Pair,
    /// There are two sides, and one node that reaches both.
    Bridge,
    /// Each node reaches only its two neighbours.
    Ring,
}

/// `[faults.partition]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PartitionSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// How the nodes are divided.
    ///
    /// Default: `["one", "one", "minority", "minority", "halves", "halves", "all", "pair",
    /// "bridge", "ring"]`.
    #[serde(default = "all_partitions")]
    pub shapes: Choices<PartitionShape>,
    /// The share of partitions that divide the clients too. In the others, clients reach both
    /// sides, and so can observe a stale node.
    ///
    /// Default: `"30%"`.
    #[serde(default = "often", deserialize_with = "single")]
    pub with_clients: Ppm,
}

pub(super) fn all_partitions() -> Choices<PartitionShape> {
    use PartitionShape::{All, Bridge, Halves, Minority, One, Pair, Ring};
    Choices::new(vec![One, One, Minority, Minority, Halves, Halves, All, Pair, Bridge, Ring])
}

pub(super) fn often() -> Ppm {
    Ppm(300_000)
}

/// In which direction messages are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OneWayShape {
    /// One node can receive, but not send.
    Mute,
    /// One node can send, but not receive.
    Deaf,
    /// The messages from one node to one other are lost.
    Pair,
    /// The messages from one side of the cluster to the other are lost.
    Halves,
}

/// `[faults.one_way]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct OneWaySpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// Which messages are lost.
    ///
    /// Default: `["mute", "deaf", "pair", "halves"]`.
    #[serde(default = "all_directions")]
    pub shapes: Choices<OneWayShape>,
}

pub(super) fn all_directions() -> Choices<OneWayShape> {
    use OneWayShape::{Deaf, Halves, Mute, Pair};
    Choices::new(vec![Mute, Deaf, Pair, Halves])
}

/// `[faults.slow_link]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SlowLinkSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// The latency that is added to each message on the link.
    ///
    /// Default: `"10ms..1s"`.
    #[serde(default = "usual_latency")]
    pub extra: Within<Nanos>,
    /// The share of slow links that are between a client and a node. Use it to make requests arrive
    /// after their client has given up.
    ///
    /// Default: `"0%"`.
    #[serde(default, deserialize_with = "single")]
    pub with_clients: Ppm,
}

fn usual_latency() -> Within<Nanos> {
    Within::new(Nanos::from_millis(10), Nanos::from_secs(1))
}

/// `[faults.intercept]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct InterceptSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// The kinds of messages to choose from.
    ///
    /// Default: all kinds.
    pub messages: Option<Choices<String>>,
    /// How many nodes miss these messages.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
    /// The share of these faults that delay the messages instead of dropping them.
    ///
    /// Default: `"30%"`.
    #[serde(default = "often", deserialize_with = "single")]
    pub holds: Ppm,
}

/// `[faults.noise]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema), schemars(!from))]
#[serde(deny_unknown_fields, from = "NoiseTable")]
#[non_exhaustive]
pub struct NoiseSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// The share of messages that are lost, on top of `network.loss`.
    ///
    /// Default: none if the noise has another effect, and otherwise 5 to 20 %.
    #[serde(default = "never")]
    pub loss: Within<Ppm>,
    /// The share of messages that arrive twice, on top of `network.duplicate`.
    ///
    /// Default: `"0%"`.
    #[serde(default = "never")]
    pub duplicate: Within<Ppm>,
    /// The share of messages that are delayed, on top of `network.reorder`.
    ///
    /// Default: `"0%"`.
    #[serde(default = "never")]
    pub reorder: Within<Ppm>,
    /// The share of messages that arrive again much later, on top of `network.replay`.
    ///
    /// Default: `"0%"`.
    #[serde(default = "never")]
    pub replay: Within<Ppm>,
    /// The latency that is added to every message.
    ///
    /// Default: `"0s"`.
    #[serde(default = "no_time")]
    pub delay: Within<Nanos>,
}

/// A [`NoiseSpec`] as it is written, since the default of `loss` depends on the other fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NoiseTable {
    count: Option<Within<u32>>,
    lasts: Option<Within<Nanos>>,
    loss: Option<Within<Ppm>>,
    duplicate: Option<Within<Ppm>>,
    reorder: Option<Within<Ppm>>,
    replay: Option<Within<Ppm>>,
    delay: Option<Within<Nanos>>,
}

impl From<NoiseTable> for NoiseSpec {
    fn from(table: NoiseTable) -> NoiseSpec {
        /// Enough to cause retries in each run, and at most what the default mixture has.
        const USUAL_LOSS: Within<Ppm> = Within::new(Ppm(50_000), Ppm(200_000));

        let duplicate = table.duplicate.unwrap_or_else(never);
        let reorder = table.reorder.unwrap_or_else(never);
        let replay = table.replay.unwrap_or_else(never);
        let delay = table.delay.unwrap_or_else(no_time);
        let has_effect = [duplicate, reorder, replay] != [never(); 3] || delay != no_time();
        NoiseSpec {
            count: table.count.unwrap_or_else(few),
            lasts: table.lasts.unwrap_or_else(usual_duration),
            loss: table.loss.unwrap_or(if has_effect { never() } else { USUAL_LOSS }),
            duplicate,
            reorder,
            replay,
            delay,
        }
    }
}

fn never() -> Within<Ppm> {
    Within::exactly(Ppm(0))
}

fn no_time() -> Within<Nanos> {
    Within::exactly(Nanos::ZERO)
}

/// `[faults.clock_jump]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ClockJumpSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How far the clock jumps. The direction is random.
    ///
    /// Default: `"100ms..30s"`.
    #[serde(default = "usual_jump")]
    pub by: Within<Nanos>,
}

fn usual_jump() -> Within<Nanos> {
    Within::new(Nanos::from_millis(100), Nanos::from_secs(30))
}

/// `[faults.clock_drift]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ClockDriftSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// How much faster or slower the clock runs. At `"10%"` it gains or loses one second in ten.
    ///
    /// Default: `"1%..20%"`.
    #[serde(default = "usual_drift")]
    pub drift: Within<Ppm>,
}

fn usual_drift() -> Within<Ppm> {
    Within::new(Ppm(10_000), Ppm(200_000))
}

/// `[faults.slow_disk]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SlowDiskSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// The factor by which the disk's latency is multiplied.
    ///
    /// Default: `"3..200"`.
    #[serde(default = "usual_slowdown")]
    pub factor: Within<u32>,
}

fn usual_slowdown() -> Within<u32> {
    Within::new(3, 200)
}

/// `[faults.write_error]` and `[faults.sync_error]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DiskErrorSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
}

/// `[faults.disk_full]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DiskFullSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// How many nodes each fault affects.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
}

/// `[faults.bit_rot]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct BitRotSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// The kinds of files that may be damaged.
    ///
    /// Default: `["log", "store", "snapshot"]`.
    #[serde(default = "usual_files")]
    pub files: Choices<FileKind>,
    /// How many bits flip.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub bits: Within<u32>,
}

fn usual_files() -> Choices<FileKind> {
    Choices::new(vec![FileKind::Log, FileKind::Store, FileKind::Snapshot])
}

/// `[faults.misdirected_write]` and `[faults.misdirected_read]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct MisdirectedSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
}

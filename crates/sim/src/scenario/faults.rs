//! The tables `[faults.KIND]` of a scenario file, with their defaults.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::quantity::{Choices, Ppm, Within, single};
use super::spec::ms;
use crate::engine::{FileKind, Nanos};
use crate::schedule::MessageKind;

/// `[faults]`: a table for each kind that may happen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct FaultsSpec {
    pub(crate) crash: Option<DownSpec>,
    pub(crate) power_loss: Option<DownSpec>,
    pub(crate) pause: Option<PauseSpec>,
    pub(crate) partition: Option<PartitionSpec>,
    pub(crate) one_way: Option<OneWaySpec>,
    pub(crate) slow_link: Option<SlowLinkSpec>,
    pub(crate) noise: Option<NoiseSpec>,
    pub(crate) clock_jump: Option<ClockJumpSpec>,
    pub(crate) clock_drift: Option<ClockDriftSpec>,
    pub(crate) slow_disk: Option<SlowDiskSpec>,
    pub(crate) write_error: Option<DiskErrorSpec>,
    pub(crate) sync_error: Option<DiskErrorSpec>,
    pub(crate) disk_full: Option<DiskFullSpec>,
    pub(crate) bit_rot: Option<BitRotSpec>,
    pub(crate) misdirected_write: Option<MisdirectedSpec>,
    pub(crate) misdirected_read: Option<MisdirectedSpec>,
    pub(crate) intercept: Option<InterceptSpec>,
}

impl FaultsSpec {
    /// Each kind's name and the number of its faults.
    pub(crate) fn counts(&self) -> BTreeMap<&'static str, Within<u32>> {
        self.clone().counts_mut().map(|(name, count)| (name, *count)).collect()
    }

    /// The same numbers, to be changed.
    pub(crate) fn counts_mut(&mut self) -> impl Iterator<Item = (&'static str, &mut Within<u32>)> {
        [
            ("crash", self.crash.as_mut().map(|kind| &mut kind.count)),
            ("power_loss", self.power_loss.as_mut().map(|kind| &mut kind.count)),
            ("pause", self.pause.as_mut().map(|kind| &mut kind.count)),
            ("partition", self.partition.as_mut().map(|kind| &mut kind.count)),
            ("one_way", self.one_way.as_mut().map(|kind| &mut kind.count)),
            ("slow_link", self.slow_link.as_mut().map(|kind| &mut kind.count)),
            ("noise", self.noise.as_mut().map(|kind| &mut kind.count)),
            ("clock_jump", self.clock_jump.as_mut().map(|kind| &mut kind.count)),
            ("clock_drift", self.clock_drift.as_mut().map(|kind| &mut kind.count)),
            ("slow_disk", self.slow_disk.as_mut().map(|kind| &mut kind.count)),
            ("write_error", self.write_error.as_mut().map(|kind| &mut kind.count)),
            ("sync_error", self.sync_error.as_mut().map(|kind| &mut kind.count)),
            ("disk_full", self.disk_full.as_mut().map(|kind| &mut kind.count)),
            ("bit_rot", self.bit_rot.as_mut().map(|kind| &mut kind.count)),
            ("misdirected_write", self.misdirected_write.as_mut().map(|kind| &mut kind.count)),
            ("misdirected_read", self.misdirected_read.as_mut().map(|kind| &mut kind.count)),
            ("intercept", self.intercept.as_mut().map(|kind| &mut kind.count)),
        ]
        .into_iter()
        .filter_map(|(name, count)| Some((name, count?)))
    }

    /// The durations of the faults of each kind, and the times between those of a loop, by their place
    /// in the scenario.
    pub(crate) fn durations_mut(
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

/// How many members a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Extent {
    /// One member.
    One,
    /// Less than half of the members, but at least one.
    Minority,
    /// More than half of the members, but not all (of a cluster of one or two: all).
    Majority,
    /// All members.
    All,
}

/// `[faults.crash]` and `[faults.power_loss]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DownSpec {
    pub(crate) count: Within<u32>,
    /// How long each member stays down.
    pub(crate) down: Within<Nanos>,
    #[serde(default = "one_member")]
    pub(crate) victims: Choices<Extent>,
    /// How often a member goes down, one time after the other.
    #[serde(default = "once")]
    pub(crate) times: Within<u32>,
    /// How long a member is up between two of these times.
    #[serde(default = "short_life")]
    pub(crate) up: Within<Nanos>,
    /// How often the last messages to some of the other members are lost with the process, so that only a part
    /// of the cluster knows them.
    #[serde(default, deserialize_with = "single")]
    pub(crate) half_sent: Ppm,
}

fn one_member() -> Choices<Extent> {
    Choices::new(vec![Extent::One])
}

fn once() -> Within<u32> {
    Within::exactly(1)
}

fn short_life() -> Within<Nanos> {
    Within::new(ms(10), ms(500))
}

/// `[faults.pause]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PauseSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    #[serde(default = "one_member")]
    pub(crate) victims: Choices<Extent>,
}

/// How a partition divides the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum PartitionShape {
    /// One member from all others.
    One,
    /// Less than half of the members from the others.
    Minority,
    /// Each member on either side by chance.
    Halves,
    /// Every member from every other one.
    All,
    /// Two members from each other; both still reach the others.
    Pair,
    /// Two sides that only one member between them still reaches.
    Bridge,
    /// Each member reaches its two neighbours only.
    Ring,
}

/// `[faults.partition]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PartitionSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    #[serde(default = "all_partitions")]
    pub(crate) shapes: Choices<PartitionShape>,
    /// How often the clients are divided as well.
    #[serde(default = "often", deserialize_with = "single")]
    pub(crate) with_clients: Ppm,
}

fn all_partitions() -> Choices<PartitionShape> {
    use PartitionShape::{All, Bridge, Halves, Minority, One, Pair, Ring};
    Choices::new(vec![One, One, Minority, Minority, Halves, Halves, All, Pair, Bridge, Ring])
}

fn often() -> Ppm {
    Ppm(300_000)
}

/// In which direction messages are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OneWayShape {
    /// One member is heard by nobody.
    Mute,
    /// One member hears nobody.
    Deaf,
    /// One member does not hear one other.
    Pair,
    /// One side does not hear the other.
    Halves,
}

/// `[faults.one_way]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneWaySpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    #[serde(default = "all_directions")]
    pub(crate) shapes: Choices<OneWayShape>,
}

fn all_directions() -> Choices<OneWayShape> {
    use OneWayShape::{Deaf, Halves, Mute, Pair};
    Choices::new(vec![Mute, Deaf, Pair, Halves])
}

/// `[faults.slow_link]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SlowLinkSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    pub(crate) extra: Within<Nanos>,
    /// How often the link is one between a client and a member.
    #[serde(default, deserialize_with = "single")]
    pub(crate) with_clients: Ppm,
}

/// `[faults.intercept]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct InterceptSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    #[serde(default = "any_message")]
    pub(crate) messages: Choices<MessageKind>,
    /// The members that do not get them.
    #[serde(default = "one_member")]
    pub(crate) victims: Choices<Extent>,
    /// How often the messages are held back, and not lost.
    #[serde(default = "often", deserialize_with = "single")]
    pub(crate) holds: Ppm,
}

fn any_message() -> Choices<MessageKind> {
    Choices::new(MessageKind::ALL.to_vec())
}

/// `[faults.noise]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoiseSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    #[serde(default = "never")]
    pub(crate) loss: Within<Ppm>,
    #[serde(default = "never")]
    pub(crate) duplicate: Within<Ppm>,
    #[serde(default = "never")]
    pub(crate) reorder: Within<Ppm>,
    #[serde(default = "never")]
    pub(crate) replay: Within<Ppm>,
    #[serde(default = "no_time")]
    pub(crate) delay: Within<Nanos>,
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
pub(crate) struct ClockJumpSpec {
    pub(crate) count: Within<u32>,
    /// How far a clock jumps, in either direction.
    pub(crate) by: Within<Nanos>,
}

/// `[faults.clock_drift]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClockDriftSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    /// By how much a clock runs faster or slower.
    pub(crate) drift: Within<Ppm>,
}

/// `[faults.slow_disk]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SlowDiskSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    pub(crate) factor: Within<u32>,
}

/// `[faults.write_error]` and `[faults.sync_error]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DiskErrorSpec {
    pub(crate) count: Within<u32>,
}

/// `[faults.disk_full]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DiskFullSpec {
    pub(crate) count: Within<u32>,
    pub(crate) lasts: Within<Nanos>,
    #[serde(default = "one_member")]
    pub(crate) victims: Choices<Extent>,
}

/// `[faults.bit_rot]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BitRotSpec {
    pub(crate) count: Within<u32>,
    /// The kinds of files that may rot.
    pub(crate) files: Choices<FileKind>,
    #[serde(default = "few_bits")]
    pub(crate) bits: Within<u32>,
}

fn few_bits() -> Within<u32> {
    Within::new(1, 3)
}

/// `[faults.misdirected_write]` and `[faults.misdirected_read]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MisdirectedSpec {
    pub(crate) count: Within<u32>,
}

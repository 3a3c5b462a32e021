//! The tables other than `[faults]`, with their defaults: network, disks, clocks, and the variation
//! between runs.
//!
//! The comments on the fields become the reference pages on cluster files and scenarios.

use serde::Deserialize;

use super::kinds::defaults::often;
use crate::Nanos;
use crate::quantity::{Choices, Ppm, Within, single};

pub(super) const fn ms(n: u64) -> Nanos {
    Nanos::from_millis(n)
}

pub(super) const fn us(n: u64) -> Nanos {
    Nanos::from_micros(n)
}

/// `[network]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct NetworkSpec {
    /// The minimum latency of a message. Raise it to model nodes in different regions.
    ///
    /// Default: `"200us"`.
    pub base: Within<Nanos>,
    /// The upper bound of a random delay that each message gets on top of `base`.
    ///
    /// Default: `"600us"`.
    pub jitter: Within<Nanos>,
    /// The share of messages that are outliers, and take up to `tail` longer.
    ///
    /// Default: `"0.2%"`.
    pub tails: Within<Ppm>,
    /// The longest extra delay of an outlier.
    ///
    /// Default: `"20ms"`.
    pub tail: Within<Nanos>,
    /// The share of messages that are lost.
    ///
    /// Default: `"100ppm"`.
    pub loss: Within<Ppm>,
    /// The share of messages that arrive twice.
    ///
    /// Default: `"100ppm"`.
    pub duplicate: Within<Ppm>,
    /// The share of messages that are delayed, so that later ones can overtake them.
    ///
    /// Default: `"0.1%"`.
    pub reorder: Within<Ppm>,
    /// The longest delay of a reordered message.
    ///
    /// Default: `"10ms"`.
    pub reorder_by: Within<Nanos>,
    /// The share of messages that arrive a second time, much later.
    ///
    /// Default: `"50ppm"`.
    pub replay: Within<Ppm>,
    /// The longest time until a replayed message arrives again.
    ///
    /// Default: `"4s"`.
    pub replay_after: Within<Nanos>,
}

impl Default for NetworkSpec {
    fn default() -> NetworkSpec {
        NetworkSpec {
            base: Within::exactly(us(200)),
            jitter: Within::exactly(us(600)),
            tails: Within::exactly(Ppm(2_000)),
            tail: Within::exactly(ms(20)),
            loss: Within::exactly(Ppm(100)),
            duplicate: Within::exactly(Ppm(100)),
            reorder: Within::exactly(Ppm(1_000)),
            reorder_by: Within::exactly(ms(10)),
            replay: Within::exactly(Ppm(50)),
            replay_after: Within::exactly(ms(4_000)),
        }
    }
}

/// `[disk]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct DiskSpec {
    /// How long a write takes.
    ///
    /// Default: `"10us"`.
    pub write: Within<Nanos>,
    /// How long a sync takes. Raise it to widen the window in which a power loss finds unsynced
    /// data.
    ///
    /// Default: `"300us"`.
    pub sync: Within<Nanos>,
    /// The upper bound of a random delay on top of these times.
    ///
    /// Default: `"300us"`.
    pub jitter: Within<Nanos>,
    /// The share of syncs that are outliers, and take up to `tail` longer.
    ///
    /// Default: `"0.5%"`.
    pub tails: Within<Ppm>,
    /// The longest extra delay of an outlier.
    ///
    /// Default: `"40ms"`.
    pub tail: Within<Nanos>,
}

impl Default for DiskSpec {
    fn default() -> DiskSpec {
        DiskSpec {
            write: Within::exactly(us(10)),
            sync: Within::exactly(us(300)),
            jitter: Within::exactly(us(300)),
            tails: Within::exactly(Ppm(5_000)),
            tail: Within::exactly(ms(40)),
        }
    }
}

/// `[clocks]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ClocksSpec {
    /// How far each node's clock is ahead or behind at the start.
    ///
    /// Default: `"0s..50ms"`.
    pub offset: Within<Nanos>,
    /// How much faster or slower each node's clock runs.
    ///
    /// Default: `"0ppm..100ppm"`.
    pub drift: Within<Ppm>,
}

impl Default for ClocksSpec {
    fn default() -> ClocksSpec {
        ClocksSpec {
            offset: Within::new(Nanos::ZERO, ms(50)),
            drift: Within::new(Ppm(0), Ppm(100)),
        }
    }
}

/// `[swarm]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct SwarmSpec {
    /// The probability that a kind of fault is enabled in a run.
    ///
    /// Default: `"50%"`.
    #[serde(deserialize_with = "single")]
    pub kinds: Ppm,
    /// The factor by which a run scales down its number of faults.
    ///
    /// Default: `["10%..30%", "30%..60%", "60%..100%"]`.
    pub intensity: Choices<Within<Ppm>>,
}

impl Default for SwarmSpec {
    fn default() -> SwarmSpec {
        let intensity = [(100_000, 300_000), (300_000, 600_000), (600_000, 1_000_000)];
        let within = |(min, max)| Within::new(Ppm(min), Ppm(max));
        SwarmSpec {
            kinds: Ppm(500_000),
            intensity: Choices::new(intensity.into_iter().map(within).collect()),
        }
    }
}

/// `[worlds]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct WorldsSpec {
    /// The share of runs that draw their own length, density of faults and speeds.
    ///
    /// Default: `"50%"`.
    #[serde(default = "half", deserialize_with = "single")]
    pub share: Ppm,
    /// The shortest time for which such a run injects faults.
    ///
    /// Default: `"250ms"`.
    #[serde(default = "shortest_fault_time", deserialize_with = "single")]
    pub shortest: Nanos,
    /// The range from which such a run draws `network.base`. Keep it well below the system's
    /// timeouts.
    ///
    /// Default: `"20us..20ms"`.
    #[serde(default = "any_latency")]
    pub latency: Within<Nanos>,
    /// The range from which such a run draws `disk.sync`.
    ///
    /// Default: `"10us..10ms"`.
    #[serde(default = "any_sync")]
    pub sync: Within<Nanos>,
}

fn half() -> Ppm {
    Ppm(500_000)
}

fn shortest_fault_time() -> Nanos {
    ms(250)
}

fn any_latency() -> Within<Nanos> {
    Within::new(us(20), ms(20))
}

fn any_sync() -> Within<Nanos> {
    Within::new(us(10), ms(10))
}

/// `[triggers]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TriggersSpec {
    /// The share of faults that wait for a trigger point.
    ///
    /// Default: `"30%"`.
    #[serde(default = "often", deserialize_with = "single")]
    pub share: Ppm,
    /// The share of runs in which one more node dies at a trigger point, shortly before the faults
    /// end. Use it to test recovery from work that was left half done.
    ///
    /// Default: `"0%"`.
    #[serde(default, deserialize_with = "single")]
    pub last_death: Ppm,
    /// The trigger points to choose from. Narrow them to aim at one part of the system.
    ///
    /// Default: all trigger points.
    pub moments: Option<Choices<String>>,
    /// The occurrence of the trigger point at which the fault is injected, counted from 1.
    ///
    /// Default: `"1..4"`.
    #[serde(default = "soon")]
    pub times: Within<u32>,
}

fn soon() -> Within<u32> {
    Within::new(1, 4)
}

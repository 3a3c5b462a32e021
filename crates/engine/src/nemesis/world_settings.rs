//! The tables other than `[faults]`, with their defaults: network, disks, clocks, and the variation
//! between runs.

use serde::Deserialize;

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
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct NetworkSpec {
    /// The minimum latency of a message.
    pub base: Within<Nanos>,
    /// The width of the usual variation on top of it.
    pub jitter: Within<Nanos>,
    /// The share of messages that take much longer.
    pub tails: Within<Ppm>,
    /// How much longer they take at most.
    pub tail: Within<Nanos>,
    /// The share of messages that are lost.
    pub loss: Within<Ppm>,
    /// The share of messages that arrive twice.
    pub duplicate: Within<Ppm>,
    /// The share of messages that are held back.
    pub reorder: Within<Ppm>,
    /// How long they are held back at most.
    pub reorder_by: Within<Nanos>,
    /// The share of messages that come once more, long after.
    pub replay: Within<Ppm>,
    /// How long after at most.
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
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct DiskSpec {
    /// The time that a write takes.
    pub write: Within<Nanos>,
    /// The time that a sync takes.
    pub sync: Within<Nanos>,
    /// The width of the usual variation on top of it.
    pub jitter: Within<Nanos>,
    /// The share of syncs that take much longer.
    pub tails: Within<Ppm>,
    /// How much longer they take at most.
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
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ClocksSpec {
    /// How far a clock is off at first, in either direction.
    pub offset: Within<Nanos>,
    /// How much faster or slower a clock runs.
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
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct SwarmSpec {
    /// The chance of each kind of fault to be there at all.
    #[serde(deserialize_with = "single")]
    pub kinds: Ppm,
    /// By how much the number of faults is scaled.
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
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct WorldsSpec {
    /// The share of the runs whose sizes, durations and densities are drawn over orders of
    /// magnitude.
    #[serde(deserialize_with = "single")]
    pub share: Ppm,
    /// The shortest time with faults in such a run.
    #[serde(default = "shortest_fault_time", deserialize_with = "single")]
    pub shortest: Nanos,
    /// The minimum latency of a message in such a run.
    #[serde(default = "any_latency")]
    pub latency: Within<Nanos>,
    /// The time that a sync takes in such a run.
    #[serde(default = "any_sync")]
    pub sync: Within<Nanos>,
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
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TriggersSpec {
    /// The share of the faults that wait for a moment.
    #[serde(deserialize_with = "single")]
    pub share: Ppm,
    /// The share of the runs in which a server dies at a moment shortly before the faults are over,
    /// and stays down when the others have to recover.
    #[serde(default, deserialize_with = "single")]
    pub last_death: Ppm,
    /// The moments to choose from; left out: all that the system has.
    pub moments: Option<Choices<String>>,
    /// The fault strikes when the moment has come this many times.
    #[serde(default = "soon")]
    pub times: Within<u32>,
}

fn soon() -> Within<u32> {
    Within::new(1, 4)
}

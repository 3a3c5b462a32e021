//! The table `[maelstrom]` of a cluster file, and what a plan keeps of it.

use quorate_engine::document::{Misfit, misfit};
use quorate_engine::quantity::single;
use quorate_engine::{Nanos, Stream};
use quorate_history::Consistency;
use serde::{Deserialize, Serialize};

use super::nemesis::Nemesis;
use super::topology::Topology;
use crate::workloads::maelstrom::{FiguresLog, KeyLimits, Workload};

const MAX_CONCURRENCY: u32 = 10_000;
const MAX_TIME: Nanos = Nanos::from_secs(24 * 3600);
const MIN_INTERVAL: Nanos = Nanos::from_micros(10);
/// About what Maelstrom itself takes to pass a message on. Without it, operations would be so short
/// that they hardly ever overlap.
const MIN_LATENCY: Nanos = Nanos::from_millis(1);
const MIN_NEMESIS_INTERVAL: Nanos = Nanos::from_millis(10);

/// `[maelstrom]`. Its fields and defaults are Maelstrom's flags.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct MaelstromSpec {
    /// The [workload](maelstrom-models.md) that the nodes implement.
    pub(crate) workload: Workload,
    /// The number of clients.
    ///
    /// Default: one for each node.
    concurrency: Option<u32>,
    /// About how many operations begin each second, over all clients.
    ///
    /// Default: `5`.
    rate: Option<f64>,
    /// The mean latency between nodes. A message always takes at least 1 ms.
    ///
    /// Default: `"0s"`.
    #[serde(default, deserialize_with = "single")]
    latency: Nanos,
    /// How latencies are distributed around their mean. Vary them to reorder messages.
    #[serde(default)]
    latency_dist: LatencyDistribution,
    /// Faults to inject as Maelstrom does: each kind is switched on and off in turn. They come on
    /// top of the file's other faults.
    #[serde(default)]
    pub(super) nemesis: Vec<Nemesis>,
    /// The mean duration of a fault of `nemesis`, and of the gap until the next.
    ///
    /// Default: `"10s"`.
    #[serde(default = "ten_seconds", deserialize_with = "single")]
    pub(super) nemesis_interval: Nanos,
    /// The neighbours that the workload `broadcast` suggests to each node.
    #[serde(default)]
    topology: Topology,
    /// The [consistency level](../concepts/transactions.md) that the nodes promise. It needs a
    /// workload of transactions.
    ///
    /// Default: strict serializability.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    consistency: Option<Consistency>,
    /// The fraction of operations that have to succeed, from 0 to 1. Set it to 1 for a system that
    /// promises total availability.
    availability: Option<f64>,
    /// How many keys of transactions or logs are in use at a time.
    ///
    /// Default: `10`.
    key_count: Option<u32>,
    /// The largest number of operations in a transaction.
    ///
    /// Default: `4`.
    max_txn_length: Option<u32>,
    /// The number of writes after which a key is replaced by a new one.
    ///
    /// Default: `16`.
    max_writes_per_key: Option<u32>,
}

fn ten_seconds() -> Nanos {
    Nanos::from_secs(10)
}

/// The clients and the network of a run whose nodes speak Maelstrom's protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MaelstromPlan {
    pub(crate) workload: Workload,
    pub(crate) concurrency: u32,
    /// The mean time from one operation to the next. Without it the clients only read at the end.
    #[serde(rename = "interval_ns", skip_serializing_if = "Option::is_none")]
    pub(super) interval: Option<Nanos>,
    #[serde(rename = "latency_ns")]
    pub(super) latency: Nanos,
    latency_dist: LatencyDistribution,
    pub(super) topology: Topology,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) consistency: Option<Consistency>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) availability_ppm: Option<u32>,
    pub(super) keys: KeyLimits,
    #[serde(skip)]
    pub(crate) figures: FiguresLog,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
enum LatencyDistribution {
    #[default]
    Constant,
    Uniform,
    Exponential,
}

fn require(holds: bool, field: &str, remedy: &str) -> Result<(), Misfit> {
    let path = format!("maelstrom.{field}");
    if holds { Ok(()) } else { misfit(&path, format!("`{field}` is out of range"), remedy) }
}

impl MaelstromSpec {
    pub(crate) fn plan(&self, nodes: u32, figures: &FiguresLog) -> MaelstromPlan {
        let (rate, usual) = (self.rate.unwrap_or(5.0), KeyLimits::default());
        MaelstromPlan {
            workload: self.workload,
            concurrency: self.concurrency.unwrap_or(nodes),
            interval: (rate > 0.0).then(|| Nanos::from_nanos((1e9 / rate) as u64)),
            latency: self.latency,
            latency_dist: self.latency_dist,
            topology: self.topology,
            consistency: self.consistency,
            availability_ppm: self.availability.map(|share| (share * 1e6).round() as u32),
            keys: KeyLimits {
                key_count: self.key_count.unwrap_or(usual.key_count),
                max_txn_length: self.max_txn_length.unwrap_or(usual.max_txn_length),
                max_writes_per_key: self.max_writes_per_key.unwrap_or(usual.max_writes_per_key),
            },
            figures: figures.clone(),
        }
    }

    pub(crate) fn check(&self) -> Result<(), Misfit> {
        require(self.rate.is_none_or(|rate| rate >= 0.0), "rate", "give 0 or more")?;
        let is_share = self.availability.is_none_or(|share| (0.0..=1.0).contains(&share));
        require(is_share, "availability", "give a number from 0 to 1")?;
        let fits = (MIN_NEMESIS_INTERVAL..=MAX_TIME).contains(&self.nemesis_interval);
        require(fits, "nemesis_interval", "give 10 ms to a day")?;
        self.plan(1, &FiguresLog::default()).check()
    }
}

impl MaelstromPlan {
    pub(crate) fn check(&self) -> Result<(), Misfit> {
        let fits = self.interval.is_none_or(|it| (MIN_INTERVAL..=MAX_TIME).contains(&it));
        require(fits, "rate", "give 0, or from one operation a day to 100000 a second")?;
        require(self.latency <= MAX_TIME, "latency", "give at most a day")?;
        for (field, number, max) in [
            ("concurrency", self.concurrency, MAX_CONCURRENCY),
            ("key_count", self.keys.key_count, 10_000),
            ("max_txn_length", self.keys.max_txn_length, 1_000),
            ("max_writes_per_key", self.keys.max_writes_per_key, u32::MAX),
        ] {
            require((1..=max).contains(&number), field, &format!("give 1 to {max}"))?;
        }
        if self.consistency.is_some() && !self.workload.has_transactions() {
            let what = "only a workload of transactions has a level";
            return misfit("maelstrom.consistency", what, "leave it out");
        }
        Ok(())
    }

    /// How long the cluster has after the faults, before the final reads.
    pub(crate) fn settling_time(&self) -> Nanos {
        if self.workload.has_final_reads() { ten_seconds() } else { Nanos::ZERO }
    }

    /// Draws the latency of a message between servers.
    pub(super) fn draw_latency(&self, chance: &mut Stream) -> Nanos {
        MIN_LATENCY.max(match self.latency_dist {
            LatencyDistribution::Constant => self.latency,
            LatencyDistribution::Uniform => chance.between(Nanos::ZERO, self.latency * 2),
            LatencyDistribution::Exponential => exponential(self.latency, chance),
        })
    }
}

/// Von Neumann's method, which needs no floating point: it accepts a fraction if the descending run
/// of draws that begins with it has an odd length, and each rejection adds one to the whole part.
fn exponential(mean: Nanos, chance: &mut Stream) -> Nanos {
    let mut whole = Nanos::ZERO;
    loop {
        let fraction = chance.next_u64();
        let (mut last, mut is_odd) = (fraction, true);
        while let Some(next) = Some(chance.next_u64()).filter(|next| *next < last) {
            (last, is_odd) = (next, !is_odd);
        }
        if is_odd {
            let part = (u128::from(fraction) * u128::from(mean.as_nanos())) >> 64;
            return whole + Nanos::from_nanos(part as u64);
        }
        whole += mean;
    }
}

#[cfg(test)]
mod tests {
    use quorate_engine::NoiseSeed;

    use super::*;

    #[test]
    fn exponential_latencies_have_their_mean_and_their_tail() {
        let (mean, chance) = (Nanos::from_millis(100), &mut Stream::new(NoiseSeed(1), "", 0, 0));
        let drawn = Vec::from_iter((0..10_000).map(|_| exponential(mean, chance).as_nanos()));
        assert!((96..104).contains(&(drawn.iter().sum::<u64>() / 10_000 / 1_000_000)));
        // A share of 1/e² is above twice the mean.
        assert!((1_250..1_450).contains(&drawn.iter().filter(|it| **it > 200_000_000).count()));
    }
}

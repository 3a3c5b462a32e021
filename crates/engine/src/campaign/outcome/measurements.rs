//! Figures of runs, such as latencies, as distributions that can be added up in any order.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::findings::Findings;
use crate::Seed;

/// Values share a bucket if their highest bits are the same, so they differ by 3 % at most.
const SIGNIFICANT_BITS: u32 = 6;
/// A campaign keeps so many of the seeds that have reached a mark.
const MAX_SEEDS_OF_MARK: usize = 10;

/// What a figure tells of.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", from = "String")]
pub enum Measure {
    /// For each run, the longest time between two answers that need a leader.
    Outage,
    /// Each time for which no member led, after the first election.
    Leaderless,
    /// For each run, the elections that were won after the first.
    Elections,
    /// For each run, the requests that were answered in a second.
    Throughput,
    /// For each request of this kind that was answered, how long that took.
    Latency(String),
}

impl Measure {
    const OF_RUNS: [Measure; 4] =
        [Measure::Outage, Measure::Leaderless, Measure::Elections, Measure::Throughput];

    /// Its name in a campaign's JSON.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Measure::Outage => "outage",
            Measure::Leaderless => "leaderless",
            Measure::Elections => "elections",
            Measure::Throughput => "throughput",
            Measure::Latency(kind) => kind,
        }
    }

    /// Whether its values are nanoseconds, and not counts.
    #[must_use]
    pub fn is_time(&self) -> bool {
        !matches!(self, Measure::Elections | Measure::Throughput)
    }
}

impl From<Measure> for String {
    fn from(measure: Measure) -> String {
        measure.name().to_owned()
    }
}

impl From<String> for Measure {
    fn from(name: String) -> Measure {
        let known = Measure::OF_RUNS.into_iter().find(|it| it.name() == name);
        known.unwrap_or(Measure::Latency(name))
    }
}

/// A value, and a run that had it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Sample(pub u64, pub Seed);

/// Values in buckets, in ascending order. Each bucket has its count and its highest sample.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Distribution(Vec<(u64, Sample)>);

#[inline]
fn bucket_of(value: u64) -> u64 {
    let noise = (u64::BITS - value.leading_zeros()).saturating_sub(SIGNIFICANT_BITS);
    value >> noise << noise
}

impl Distribution {
    /// The values of one run.
    // Inlining compiles it within the simulator, which is optimised.
    #[inline]
    #[must_use]
    pub fn of(values: impl IntoIterator<Item = u64>, seed: Seed) -> Distribution {
        Distribution::in_buckets(values.into_iter().map(|value| (1, Sample(value, seed))).collect())
    }

    #[inline]
    fn in_buckets(mut parts: Vec<(u64, Sample)>) -> Distribution {
        parts.sort_by_key(|(_, sample)| *sample);
        parts.dedup_by(|(count, higher), (sum, highest)| {
            let is_same = bucket_of(higher.0) == bucket_of(highest.0);
            if is_same {
                (*sum, *highest) = (sum.saturating_add(*count), *higher);
            }
            is_same
        });
        Distribution(parts)
    }

    /// The number of values.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.iter().fold(0, |sum, (count, _)| sum.saturating_add(*count))
    }

    /// A sample that at least so many percent of the values do not exceed. It is at most 3 % above the
    /// lowest such value, and for 100 it is the maximum.
    #[must_use]
    pub fn percentile(&self, percent: u8) -> Option<Sample> {
        let rank = (u128::from(self.count()) * u128::from(percent)).div_ceil(100);
        let mut below = 0;
        let has_rank = |(count, _): &&(u64, Sample)| {
            below += u128::from(*count);
            below >= rank
        };
        self.0.iter().find(has_rank).map(|(_, sample)| *sample)
    }
}

/// The figures of some runs, and where to find those runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Measurements {
    /// None of these is empty.
    pub figures: BTreeMap<Measure, Distribution>,
    /// The lowest seeds that have reached each mark.
    pub seeds: BTreeMap<String, BTreeSet<Seed>>,
}

impl Findings for Measurements {
    fn merge(&mut self, other: Measurements) {
        for (measure, Distribution(more)) in other.figures {
            let Distribution(own) = self.figures.entry(measure).or_default();
            for (count, sample) in more {
                match own.binary_search_by_key(&bucket_of(sample.0), |it| bucket_of(it.1.0)) {
                    Ok(at) => own[at] = (own[at].0.saturating_add(count), own[at].1.max(sample)),
                    Err(at) => own.insert(at, (count, sample)),
                }
            }
        }
        for (mark, more) in other.seeds {
            let seeds = self.seeds.entry(mark).or_default();
            seeds.extend(more);
            while seeds.len() > MAX_SEEDS_OF_MARK {
                seeds.pop_last();
            }
        }
    }

    fn to_marks(&self) -> BTreeMap<String, u64> {
        BTreeMap::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NoiseSeed, Stream};

    fn of_run(values: &[u64], seed: u64) -> Measurements {
        let distribution = Distribution::of(values.iter().copied(), Seed(seed));
        let seeds = [("mark".to_owned(), [Seed(seed)].into())].into();
        Measurements { figures: [(Measure::Outage, distribution)].into(), seeds }
    }

    #[test]
    fn percentiles_are_near_the_true_ones_and_name_their_runs_in_any_order_of_runs() {
        let mut stream = Stream::new(NoiseSeed(1), "values", 0, 0);
        let mut draw = || stream.next_u64() >> stream.below(64);
        let runs = Vec::from_iter((0..30).map(|_| Vec::from_iter((0..50).map(|_| draw()))));
        let sum = |order: &mut dyn Iterator<Item = usize>| {
            let mut sum = Measurements::default();
            order.for_each(|seed| sum.merge(of_run(&runs[seed], seed as u64)));
            sum
        };
        let all = sum(&mut (0..runs.len()));
        assert_eq!(all, sum(&mut (0..runs.len()).rev()));
        assert_eq!(all.seeds["mark"], (0..MAX_SEEDS_OF_MARK as u64).map(Seed).collect());
        assert_eq!(all, serde_json::from_value(serde_json::json!(all)).unwrap());

        let mut sorted = runs.concat();
        sorted.sort_unstable();
        for percent in 0..=100 {
            let Sample(value, seed) = all.figures[&Measure::Outage].percentile(percent).unwrap();
            let exact = sorted[(sorted.len() * usize::from(percent)).div_ceil(100).max(1) - 1];
            assert!(exact <= value && value - exact <= exact / 32, "{percent}: {value}, {exact}");
            assert!(runs[seed.0 as usize].contains(&value));
        }
    }
}

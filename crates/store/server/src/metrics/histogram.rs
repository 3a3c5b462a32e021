//! A histogram of durations, with exponential buckets.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// The number of bounds, each twice the one before.
pub(super) const BUCKET_COUNT: usize = 14;

#[derive(Debug)]
pub(super) struct Histogram {
    first: Duration,
    /// The count of each bucket, not cumulative. The last bucket is `+Inf`.
    buckets: [AtomicU64; BUCKET_COUNT + 1],
    nanos: AtomicU64,
}

impl Histogram {
    /// A histogram with this first bound.
    pub(super) fn from(first: Duration) -> Histogram {
        Histogram { first, buckets: Default::default(), nanos: AtomicU64::default() }
    }

    pub(super) fn add(&self, took: Duration) {
        let nanos = to_nanos(took);
        let times = nanos.div_ceil(to_nanos(self.first)).max(1);
        let bucket = (times.next_power_of_two().ilog2() as usize).min(BUCKET_COUNT);
        self.buckets[bucket].fetch_add(1, Relaxed);
        self.nanos.fetch_add(nanos, Relaxed);
    }

    /// Each upper bound in seconds, with its cumulative count.
    pub(super) fn cumulative(&self) -> impl Iterator<Item = (f64, u64)> {
        let mut cumulative = 0;
        self.buckets.iter().enumerate().map(move |(power, bucket)| {
            cumulative += bucket.load(Relaxed);
            let is_last = power == BUCKET_COUNT;
            // Computed from whole nanoseconds, so that 2 ms are exactly 0.002.
            let bound = (to_nanos(self.first) << power) as f64 / 1e9;
            (if is_last { f64::INFINITY } else { bound }, cumulative)
        })
    }

    /// The sum of all durations.
    pub(super) fn seconds(&self) -> f64 {
        self.nanos.load(Relaxed) as f64 / 1e9
    }
}

fn to_nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_time_counts_for_the_bounds_that_it_is_within() {
        let times = Histogram::from(Duration::from_millis(1));
        for micros in [0, 1_000, 1_001, 2_000, 3_000, 9_000_000] {
            times.add(Duration::from_micros(micros));
        }
        let cumulative: Vec<_> = times.cumulative().collect();
        assert_eq!(cumulative[..4], [(0.001, 2), (0.002, 4), (0.004, 5), (0.008, 5)]);
        assert_eq!(cumulative[13..], [(8.192, 5), (f64::INFINITY, 6)]);
        assert_eq!(times.seconds().to_string(), "9.007001");
    }
}

//! How far ahead a search plans its runs, and so how many can run in parallel.
//!
//! Runs are counted in order, and a run is planned from the results of those that lie some distance
//! before it. A short distance lets a discovery guide the next runs soon. A long one keeps many jobs
//! busy. It must not depend on the number of jobs, so it grows with the campaign's steps: many jobs
//! get through the narrow beginning in a minute, and a short campaign of one job never leaves it.
//!
//! The numbers were tuned with a model of 64 jobs for ten minutes; see docs/evidence.md.
//!
//! Three rules keep jobs busy. The window grows with the campaign, long runs are postponed, and
//! some runs are independent of all others. With only a window of `2√n` after `n` runs, 4 to 6 of
//! the 64 jobs were busy. The rules have a price on deep bugs, which the ignored test
//! `median_runs_until_a_deep_bug` measures. These are its medians of 61 campaigns, and the first
//! row needs the code of 0.6.0:
//!
//! | runs to find a bug of depth | 3 | 5 | 7 | 9 |
//! | --- | ---: | ---: | ---: | ---: |
//! | a window of `2√n` alone | 49 | 128 | 223 | 324 |
//! | all three rules | 49 | 136 | 236 | 475 |
//!
//! # Limits
//!
//! Long runs, which are mostly soak runs and their forks, are postponed even with one job. A bug
//! that needs several in a row then takes longer to find, and a campaign may end before its last
//! ones are counted.

use std::ops::RangeInclusive;

/// The width at the beginning.
const MIN_WIDTH: u64 = 4;
/// During this many steps, which take one job a few minutes, nothing is given up for many jobs.
const YOUNG_STEPS: u64 = 2_000_000;
/// Afterwards the window widens by one run for this many steps, which take some seconds.
const STEPS_PER_WIDTH: u64 = 75_000;
/// That widening ends at four runs for each of 64 jobs, and at one in this many of the runs so far.
const MAX_WIDTH_BY_STEPS: u64 = 256;
const RUNS_PER_WIDTH: u64 = 4;
/// A run is postponed if it is longer than this many mean ones.
const MEAN_RUNS_PER_WINDOW: u64 = 2;
/// It is postponed by at most this many times the steps that the campaign has had after its youth.
const MAX_GROWTH: u64 = 8;
/// Independent runs begin at this index. Until then most runs are unguided anyway.
const FIRST_INDEPENDENT_RUN: u64 = 64;
/// At most one run in this many is independent, which is about the unguided runs' share.
const MIN_INDEPENDENT_INTERVAL: u64 = 4;

/// The distances for a search that has counted so many runs and steps.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window {
    pub(super) runs: u64,
    pub(super) steps: u64,
}

impl Window {
    /// How many of the next runs are planned.
    ///
    /// Each step of a deep bug waits for this many runs. With a square root, that delay becomes an
    /// ever smaller part of a campaign. But a large program has too few runs for that to be enough.
    pub(super) fn width(self) -> u64 {
        let by_steps =
            (self.steps.saturating_sub(YOUNG_STEPS) / STEPS_PER_WIDTH).min(MAX_WIDTH_BY_STEPS);
        let by_steps = by_steps.min(self.runs / RUNS_PER_WIDTH);
        MIN_WIDTH.max(2 * self.runs.isqrt()).max(by_steps)
    }

    /// After how many further runs one of this length should be counted, so that no job has to wait
    /// for it. If that is beyond the width, the run is postponed. It can still begin at once.
    pub(super) fn distance_for(self, run_steps: u64) -> u64 {
        let mean = self.mean_steps();
        let wanted = self.width().saturating_mul(run_steps) / mean / MEAN_RUNS_PER_WINDOW;
        wanted.min(self.steps.saturating_sub(YOUNG_STEPS).saturating_mul(MAX_GROWTH) / mean)
    }

    pub(super) fn mean_steps(self) -> u64 {
        (self.steps / self.runs.max(1)).max(1)
    }

    /// The distance between independent runs, if each has to be paid for with this many other steps.
    pub(super) fn independent_interval(self, other_steps: u64) -> u64 {
        (other_steps / self.mean_steps()).max(MIN_INDEPENDENT_INTERVAL)
    }
}

/// Whether the run with this index is independent: it starts the system anew whatever the runs
/// before it have found. So a job that has nothing else to do can run it at any time.
pub(super) fn is_independent(index: u64, interval: u64) -> bool {
    index >= FIRST_INDEPENDENT_RUN && index.is_multiple_of(interval)
}

/// The indexes of the independent runs in a range.
pub(super) fn independent_indexes(
    range: RangeInclusive<u64>,
    interval: u64,
) -> impl Iterator<Item = u64> {
    let first = FIRST_INDEPENDENT_RUN.max(*range.start()).checked_next_multiple_of(interval);
    first.into_iter().flat_map(move |first| (first..=*range.end()).step_by(interval as usize))
}

#[test]
fn a_campaign_of_long_runs_plans_more_than_twice_as_far_ahead_as_a_young_one() {
    let young = Window { runs: 400, steps: YOUNG_STEPS }.width();
    let grown = Window { runs: 400, steps: 400 * 50_000 }.width();
    assert!(grown > 2 * young && grown >= 64, "{young} and {grown}");
}

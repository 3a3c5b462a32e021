//! Divides the tests of a large suite that use clocks, threads or sockets into parts.
//!
//! A run of the whole suite is slow, and spreads its few stalls over all tests. A run of a part is
//! quick, and aims at that part's own places. The profile's first run shows what each test has done.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use quorate_engine::{Nanos, WorldTime};
use quorate_linux::places::{LoggedHit, WAKE_UP};
use quorate_run_core::plan::test_harness::HarnessKind;
use quorate_run_core::simulation::Run;

use super::profile::{Class, Parts, Profile};

/// The runs of a smaller suite cost little more than their start.
const MIN_TESTS: usize = 32;
/// Each part takes a run for its profile, so there are about this many, unless they get too long.
const USUAL_PARTS: usize = 16;
const MAX_TESTS_OF_PART: usize = 16;
/// Computing takes no simulated time, and the scheduler's own pauses are shorter.
const WAITING: Nanos = Nanos::from_millis(5);
const SOCKET_CALLS: [&str; 4] = ["socket", "connect", "accept4", "bind"];
const THREAD_CALLS: [&str; 4] = ["clone", "clone3", "fork", "vfork"];

/// `profile` has learnt the log of this run, which has passed.
pub(super) fn find(profile: &Profile, run: &Run) -> Parts {
    let periods = &run.tests.periods;
    if periods.len() < MIN_TESTS || !profile.test_control.can_select() {
        return Parts::default();
    }
    let shared = BTreeSet::from_iter(profile.shared_places());
    // Once one test has had a thread, any line of Python or Java counts as shared.
    let contended =
        BTreeSet::from_iter(profile.by_class.get(&Class::Contended).into_iter().flatten());
    // libtest starts a thread for each test.
    let harness = profile.test_control.harness;
    let counts_threads = harness.is_none_or(|it| it.kind != HarnessKind::Libtest);
    let is_telling = |entry: &&LoggedHit| match entry.hit.place.call {
        Some(call) => {
            call == WAKE_UP
                || SOCKET_CALLS.contains(&call)
                || counts_threads && THREAD_CALLS.contains(&call)
        }
        None => contended.contains(&entry.hit.place.id()),
    };
    let telling = Vec::from_iter(run.hits.iter().filter(is_telling).map(|entry| entry.time));
    let readings = run.observations.times_of_date_readings();
    let own_readings = readings_of_framework(readings, periods);
    let is_active = |period: &RangeInclusive<WorldTime>| {
        period.end().since(*period.start()) >= WAITING
            || count_within(&telling, period) > 0
            // Fewer stand out too, where most tests read the clock through one helper.
            || Some(period.end()) <= readings.last() && count_within(readings, period) != own_readings
    };
    let active = periods.iter().filter(|(_, period)| is_active(period));
    let active = Vec::from_iter(active.map(|(name, _)| name.clone()));
    let size = active.len().div_ceil(USUAL_PARTS).clamp(1, MAX_TESTS_OF_PART);
    let mut tests_at = BTreeMap::new();
    for entry in run.hits.iter().filter(|entry| shared.contains(&entry.hit.place.id())) {
        tests_at.entry(entry.hit.place.id()).or_insert_with(|| {
            let running = periods.iter().filter(|(_, period)| period.contains(&entry.time));
            running.map(|(name, _)| name.clone()).collect()
        });
    }
    Parts { all: active.chunks(size).map(<[String]>::to_vec).collect(), tests_at }
}

/// A framework reads the clock about equally often for each test. The times of the readings end
/// early in a long run.
fn readings_of_framework(
    readings: &[WorldTime],
    periods: &[(String, RangeInclusive<WorldTime>)],
) -> usize {
    let timed = periods.iter().filter(|(_, period)| Some(period.start()) <= readings.last());
    let mut counts = Vec::from_iter(timed.map(|(_, period)| count_within(readings, period)));
    counts.sort_unstable();
    counts.get(counts.len() / 4).copied().unwrap_or_default()
}

fn count_within(times: &[WorldTime], period: &RangeInclusive<WorldTime>) -> usize {
    let before = times.partition_point(|time| time < period.start());
    times.partition_point(|time| time <= period.end()).saturating_sub(before)
}

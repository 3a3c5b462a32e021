//! When each test of Go's or Rust's harness has run, by the times of its lines.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use quorate_engine::WorldTime;
use quorate_run_core::plan::test_harness::HarnessKind;
use quorate_run_core::simulation::Jobs;

/// libtest names a test only at its end, and runs one on each processor. So it has mostly begun when
/// the one so many lines before it has ended.
const LIBTEST_THREADS: usize = 4;

pub(super) fn of_harness(
    kind: HarnessKind,
    jobs: &Jobs,
) -> Vec<(String, RangeInclusive<WorldTime>)> {
    let mut periods: Vec<(String, RangeInclusive<WorldTime>)> = Vec::new();
    let mut starts = BTreeMap::new();
    let mut first_line_at = None;
    for (line, &time) in jobs.kept_output.iter().zip(&jobs.kept_output_times) {
        let first_line_at = *first_line_at.get_or_insert(time);
        let words = Vec::from_iter(line.split(' ').filter(|word| !word.is_empty()).take(4));
        match (kind, &words[..]) {
            (HarnessKind::Go, ["===", "RUN" | "CONT", name]) => _ = starts.insert(*name, time),
            (HarnessKind::Go, ["---", "PASS:", name, _]) if !name.contains('/') => {
                periods.extend(starts.get(name).map(|start| ((*name).to_owned(), *start..=time)));
            }
            (HarnessKind::Libtest, ["test", name, ..]) if line.ends_with(" ... ok") => {
                let earlier = periods.iter().rev().nth(LIBTEST_THREADS - 1);
                let start = earlier.map_or(first_line_at, |(_, period)| *period.end());
                periods.push(((*name).to_owned(), start..=time));
            }
            _ => {}
        }
    }
    periods
}

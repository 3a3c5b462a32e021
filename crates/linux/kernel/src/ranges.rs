//! A set of numbers that is cheap as long as they lie in runs, like the extents of a file.

use std::collections::BTreeMap;
use std::ops::Range;

#[derive(Clone, Debug, Default)]
pub(crate) struct Ranges {
    /// The end of each run, by its start. No two runs touch.
    runs: BTreeMap<u64, u64>,
    count: u64,
}

impl Ranges {
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn contains(&self, number: u64) -> bool {
        self.runs.range(..=number).next_back().is_some_and(|(_, end)| number < *end)
    }

    /// How many numbers of a range are not in the set.
    pub(crate) fn missing(&self, range: Range<u64>) -> u64 {
        let overlap = |run: Range<u64>| run.end.min(range.end) - run.start.max(range.start);
        range.end - range.start - self.touching(&range).map(overlap).sum::<u64>()
    }

    /// The start of the last `len` numbers in a row that lie within a range, and not in the set.
    pub(crate) fn last_gap(&self, within: Range<u64>, len: u64) -> Option<u64> {
        let mut start = within.end.checked_sub(len)?;
        for (run_start, run_end) in self.runs.range(..within.end).rev() {
            if *run_end <= start {
                break;
            }
            start = run_start.checked_sub(len)?;
        }
        (start >= within.start).then_some(start)
    }

    pub(crate) fn insert(&mut self, range: Range<u64>) {
        let all = self.take_touching(&range);
        self.add_run(all);
    }

    pub(crate) fn remove(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            let all = self.take_touching(&range);
            self.add_run(all.start..range.start);
            self.add_run(range.end..all.end);
        }
    }

    fn touching(&self, range: &Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let runs = self.runs.range(..=range.end).rev().map(|(start, end)| *start..*end);
        runs.take_while(|run| run.end >= range.start)
    }

    /// Removes the runs that touch a range, and returns their union with it.
    fn take_touching(&mut self, range: &Range<u64>) -> Range<u64> {
        Vec::from_iter(self.touching(range)).into_iter().fold(range.clone(), |all, run| {
            self.runs.remove(&run.start);
            self.count -= run.end - run.start;
            all.start.min(run.start)..all.end.max(run.end)
        })
    }

    fn add_run(&mut self, run: Range<u64>) {
        if !run.is_empty() {
            self.count += run.end - run.start;
            self.runs.insert(run.start, run.end);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_world::{NoiseSeed, Stream};

    use super::*;

    #[test]
    fn ranges_hold_what_a_set_holds() {
        let mut chance = Stream::new(NoiseSeed(1), "test", 0, 0);
        let (mut ranges, mut set) = (Ranges::default(), BTreeSet::new());
        for _ in 0..2000 {
            let start = chance.below(30);
            let range = start..start + chance.below(6);
            let missing = range.clone().filter(|number| !set.contains(number)).count();
            assert_eq!(ranges.missing(range.clone()), missing as u64);
            assert_eq!(ranges.contains(start), set.contains(&start));
            let len = 1 + chance.below(4);
            let is_free = |at: &u64| at + len <= start && set.range(*at..at + len).count() == 0;
            assert_eq!(ranges.last_gap(3..start, len), (3..start).rfind(is_free));
            if chance.chance(500_000) {
                set.extend(range.clone());
                ranges.insert(range);
            } else {
                set.retain(|number| !range.contains(number));
                ranges.remove(range);
            }
            assert_eq!(ranges.count(), set.len() as u64);
        }
    }
}

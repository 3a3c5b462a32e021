//! The tests of a program that `--changed` or `--failed` has chosen, and the others that run with them.
//!
//! Most runs have only the chosen tests. Some look for a polluter, and their cost grows with the
//! tests that they add. So they begin with the nearest, and reach further ever more rarely.

use std::collections::BTreeSet;

use quorate_engine::{NoiseSeed, Seed, Stream};
use quorate_run_core::plan::test_control::{TestControl, TestOrder};

use crate::variations::test_order::{draw_shuffle, shuffled};

/// The first run with other tests has so many before each chosen one.
const NEAREST: usize = 16;
/// From this distance on, a program that cannot be told a long order runs its whole suite.
const WHOLE_SUITE_REACH: usize = 256;
/// A later test may undo what a polluter has done, so short orders are worth their runs too.
const SAMPLE_SIZES: [usize; 3] = [0, 3, 15];
/// A harness gets the names within one argument of the shell, which Linux limits to twice this.
const MAX_BYTES_OF_NAMES: usize = 64 << 10;

#[derive(Clone, Debug)]
pub(crate) struct Focus {
    pub(crate) chosen: Vec<String>,
    /// All tests, in the order in which they have run in CI if that is known.
    pub(crate) suite: Vec<String>,
    /// Whether that has only the classes of the chosen tests.
    pub(crate) is_suite_partial: bool,
    pub(crate) tries_others: bool,
}

/// How a run adds other tests to the chosen ones.
pub(crate) enum Company {
    Order(TestOrder),
    /// The [nearest](Focus::with_nearest), which a harness may run at the same time. Such a race
    /// needs stalls where they share memory.
    Parallel,
}

pub(crate) fn fits_command(tests: &[String]) -> bool {
    tests.iter().map(|name| name.len() + 3).sum::<usize>() <= MAX_BYTES_OF_NAMES
}

impl Focus {
    /// That of the run with this `turn` among those that have other tests.
    pub(crate) fn company(&self, turn: u64, control: &TestControl, seed: Seed) -> Company {
        let chance = &mut Stream::new(NoiseSeed(seed.0), "test/other-tests", 0, 0);
        let is_harness = control.harness.is_some();
        let round = turn.saturating_add(1);
        // The rounds 1, 2, 4, 8 and so on keep the order of CI, for as long as that adds earlier tests.
        // The rounds 3, 6, 12 add the later ones too.
        let doublings = round.trailing_zeros();
        let reach = NEAREST << (2 * doublings.min(8));
        let earlier = self.within(reach, 0);
        let keeps_order = round.is_power_of_two()
            && (earlier != self.within(if round == 1 { 0 } else { reach / 4 }, 0)
                || self.is_suite_partial && reach == WHOLE_SUITE_REACH);
        let (reach, tests) = match round >> doublings {
            _ if keeps_order => (reach, earlier),
            1 | 3 => (4 * reach, self.with_chosen_last(self.within(4 * reach, 4 * reach))),
            _ if is_harness && round.is_multiple_of(2) => return Company::Parallel,
            _ => (0, self.sample(turn, chance)),
        };
        let is_whole = reach >= WHOLE_SUITE_REACH && (is_harness || self.is_suite_partial)
            || is_harness && !fits_command(&tests);
        // Only a shuffle moves a test of a harness, or of a suite whose names are not known.
        let shuffles = !keeps_order && (is_harness || is_whole) && control.can_shuffle();
        let order = if is_whole { TestOrder::default() } else { TestOrder::only(&tests) };
        Company::Order(TestOrder { shuffle: shuffles.then(|| draw_shuffle(chance)), ..order })
    }

    pub(crate) fn with_nearest(&self) -> Vec<String> {
        let tests = self.within(NEAREST / 2, NEAREST / 2);
        if fits_command(&tests) { tests } else { self.chosen.clone() }
    }

    /// The chosen tests, each with so many `before` and `after` it.
    fn within(&self, before: usize, after: usize) -> Vec<String> {
        let chosen = BTreeSet::from_iter(&self.chosen);
        let positions = self.suite.iter().enumerate().filter(|(_, name)| chosen.contains(name));
        let positions = BTreeSet::from_iter(positions.map(|(at, _)| at));
        let is_near =
            |at: usize| positions.range(at.saturating_sub(after)..=at + before).next().is_some();
        let near = self.suite.iter().enumerate().filter(|(at, _)| is_near(*at));
        near.map(|(_, name)| name.clone()).collect()
    }

    /// A few tests at random. The last one before the chosen tests is each in turn, from the nearest on.
    fn sample(&self, turn: u64, chance: &mut Stream) -> Vec<String> {
        let victim = chance.pick(&self.chosen);
        let position = self.suite.iter().position(|name| name == victim).unwrap_or_default();
        let mut others = Vec::from_iter(self.suite.iter().enumerate());
        others.retain(|(_, name)| !self.chosen.contains(name));
        others.sort_by_key(|(at, _)| at.abs_diff(position));
        let mut others = Vec::from_iter(others.into_iter().map(|(_, name)| name.clone()));
        if others.is_empty() {
            return self.chosen.clone();
        }
        // The turns that other orders have taken leave no gap in this series.
        let taken = u64::from(turn.max(1).ilog2() + (turn / 3).max(1).ilog2()) + 2;
        let last = others.remove(turn.saturating_sub(taken) as usize % others.len());
        let mut tests = shuffled(others, chance);
        tests.truncate(*chance.pick(&SAMPLE_SIZES));
        tests.push(last);
        self.with_chosen_last(tests)
    }

    /// A framework keeps the tests of a block together, at the position of its first. So those that
    /// share blocks with a chosen test come late too.
    fn with_chosen_last(&self, mut tests: Vec<String>) -> Vec<String> {
        tests.retain(|name| !self.chosen.contains(name));
        tests.sort_by_cached_key(|name| self.chosen.iter().map(|it| shared_blocks(it, name)).max());
        [tests, self.chosen.clone()].concat()
    }
}

fn shared_blocks(one: &str, other: &str) -> usize {
    let separators = ['>', ':', '.', '/'];
    one.split(separators).zip(other.split(separators)).take_while(|(own, it)| own == it).count()
}

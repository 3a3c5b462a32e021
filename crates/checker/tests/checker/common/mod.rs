//! The tools of the checker's tests: a reference store, a generator of histories, and a brute-force
//! checker.

pub(crate) mod brute_force;
pub(crate) mod edn_scripts;
pub(crate) mod generate;
pub(crate) mod reference_store;

/// Draws from the checker's generator of random numbers.
#[derive(Clone, Debug)]
pub(crate) struct Random(quorate_checker::Random);

impl Random {
    pub(crate) const fn new(seed: u64) -> Self {
        Self(quorate_checker::Random::new(seed))
    }

    /// A number below `bound`.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0.next() % bound
    }

    /// True with a probability of `percent` in 100.
    pub(crate) fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub(crate) fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.below(from.len() as u64) as usize]
    }
}

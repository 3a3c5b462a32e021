//! How a campaign divides its runs among several subjects.

use std::num::NonZeroU32;

/// A share grows run by run up to this size, and then in proportion, so any number divides quickly.
const MAX_SINGLE_STEPS: u64 = 1_000;

/// A subject's share of a campaign, in proportion to the weights of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Weight {
    /// The same in a campaign of any size.
    Fixed(NonZeroU32),
    /// The square root of the number of runs that the subject has had, up to this limit. Its share
    /// then grows with the campaign, which suits costly runs that find rare bugs.
    GrowingTo(NonZeroU32),
}

impl Default for Weight {
    fn default() -> Weight {
        Weight::Fixed(NonZeroU32::MIN)
    }
}

impl Weight {
    /// Divides `runs` among subjects with these weights.
    pub(crate) fn divide(runs: u64, weights: &[Weight]) -> Vec<u64> {
        let mut shares = vec![0; weights.len()];
        let mut given = 0;
        while given < runs
            && let Some((share, _)) =
                shares.iter_mut().zip(weights).min_by_key(|(share, weight)| weight.turn(**share))
        {
            let step = (*share / MAX_SINGLE_STEPS).clamp(1, runs - given);
            *share += step;
            given += step;
        }
        shares
    }

    /// The place of a subject's next run after `runs` earlier ones. The lowest goes first.
    pub(crate) fn turn(self, runs: u64) -> u128 {
        let weight = match self {
            Weight::Fixed(weight) => weight.get().into(),
            Weight::GrowingTo(limit) => runs.isqrt().clamp(1, limit.get().into()),
        };
        // The quotient has 32 bits after the point.
        (u128::from(runs) << 32) / u128::from(weight)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fixed(weight: u32) -> Weight {
        Weight::Fixed(NonZeroU32::new(weight).unwrap())
    }

    #[test]
    fn runs_are_divided_in_proportion_and_each_subject_gets_one_first() {
        assert_eq!(Weight::divide(120, &[fixed(1), fixed(9), fixed(2)]), [10, 90, 20]);
        assert_eq!(Weight::divide(2, &[fixed(100), fixed(1)]), [1, 1]);
        assert_eq!(Weight::divide(u64::MAX, &[fixed(3), fixed(1)]).iter().sum::<u64>(), u64::MAX);
    }

    #[test]
    fn a_growing_share_rises_with_the_campaign_to_its_limit() {
        let weights = [fixed(200), Weight::GrowingTo(NonZeroU32::new(200).unwrap())];
        let percent = |runs| (Weight::divide(runs, &weights)[1] * 100 + runs / 2) / runs;
        assert_eq!([2_000, 30_000, 1_000_000].map(percent), [4, 33, 50]);
    }
}

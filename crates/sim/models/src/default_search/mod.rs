//! What a run searches if the caller names no size.
//!
//! `sound` means little at a size at which a known mistake would pass too. So a model's default
//! searches find each of its own mistakes. If one size for all of them is too large, there are
//! several. If even one of those is too large, it gets random walks, and the run is undecided.
//!
//! A caller that names some sizes gets one search, with the listed defaults for the other
//! parameters. Walks and the Explorer get one size that includes all default searches. A mistake
//! does not change the sizes.

use crate::run_options::RunOptions;
use crate::size_parameter::Sizes;

/// The seed of the default walks.
const SEED: u64 = 1;

/// One of the searches of a run that names no size.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DefaultSearch {
    /// A value for each parameter of the model.
    pub sizes: Sizes,
    /// How much of that space it covers.
    pub extent: Extent,
}

/// How much of a space a [`DefaultSearch`] covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Extent {
    /// All states.
    Whole,
    /// This many steps of random walks.
    Walks(u64),
}

impl DefaultSearch {
    /// The caller's options for this search. A lower limit of the caller still holds.
    pub(crate) fn options(&self, asked: &RunOptions) -> RunOptions {
        let (walk, limit) = match self.extent {
            Extent::Whole => (None, None),
            Extent::Walks(steps) => (Some(SEED), Some(steps)),
        };
        let state_limit = limit.into_iter().chain(asked.state_limit).min();
        RunOptions { sizes: self.sizes.clone(), walk, state_limit, ..asked.clone() }
    }
}

/// The least sizes that include those of all searches.
pub(crate) fn enclosing_sizes(searches: &[DefaultSearch]) -> Sizes {
    let mut enclosing = Sizes::new();
    for (parameter, size) in searches.iter().flat_map(|search| &search.sizes) {
        let largest = enclosing.entry(*parameter).or_default();
        *largest = (*largest).max(*size);
    }
    enclosing
}

#[cfg(test)]
mod tests;

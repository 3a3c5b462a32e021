//! How a schedule gets smaller.

use crate::ScheduledFault;
use crate::campaign::Shrinker;

/// A schedule's entries, and the ways to do without them. The defaults know only its faults.
pub trait Shrink: Clone + PartialEq {
    /// Whether the first attempt of [`Shrink::shrink`] is the unchanged schedule, since it needs more
    /// of that run than its outcome.
    #[doc(hidden)]
    const SHRINK_RUNS_ORIGINAL: bool = false;

    /// The schedule's faults.
    fn faults(&self) -> &[ScheduledFault];

    /// The schedule's faults, for the shrinker.
    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault>;

    /// Tries smaller schedules than the shrinker's best one.
    fn shrink(shrinker: &mut Shrinker<Self>) {
        shrinker.remove_faults();
        shrinker.shorten_faults();
    }

    /// Copies that each lack one entry other than a fault, with that entry in words; the last
    /// first.
    fn without_one_entry(&self) -> impl Iterator<Item = (String, Self)> {
        std::iter::empty()
    }
}

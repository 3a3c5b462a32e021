//! How many nodes a cluster or a group has.

use std::ops::RangeInclusive;

/// A number of nodes, such as `3`, or a range of them, such as `3..=7`.
///
/// The sizes of a range share the runs, and several ranges advance together. Some bugs of a quorum
/// need an even number of nodes, or more than five.
pub trait Size {
    /// The sizes to try.
    fn range(self) -> RangeInclusive<usize>;
}

impl Size for usize {
    fn range(self) -> RangeInclusive<usize> {
        self..=self
    }
}

impl Size for RangeInclusive<usize> {
    fn range(self) -> RangeInclusive<usize> {
        self
    }
}

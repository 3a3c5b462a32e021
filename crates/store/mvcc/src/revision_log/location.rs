//! A record's location in eight bytes. The index holds one for each change.
//!
//! Besides segment and offset, a location holds the record's size, rounded up to within one part in
//! 128. So one read fetches a record, and a dropped record is accounted for without a read.

use std::fmt;

const SLOT_BITS: u32 = 20;
const OFFSET_BITS: u32 = 32;
const SIZE_BITS: u32 = 12;
/// The size is a small floating-point number with this many bits of mantissa.
const MANTISSA_BITS: u32 = 7;

const _: () = assert!(SLOT_BITS + OFFSET_BITS + SIZE_BITS == u64::BITS);

/// A segment's index in memory. It is reused once no location points to the segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slot(pub(crate) u32);

impl Slot {
    /// How many segments there can be at once: 16 TiB at the default size of a segment.
    pub(crate) const MAX_COUNT: u32 = 1 << SLOT_BITS;
}

/// Where a record lies. Valid until a merge of segments moves the record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Location(u64);

impl Location {
    /// # Panics
    /// If the slot is beyond the limit.
    pub(crate) fn new(slot: Slot, offset: u32, frame_bytes: u32) -> Location {
        assert!(slot.0 < Slot::MAX_COUNT, "a store has at most {} segments", Slot::MAX_COUNT);
        let size = size_class(frame_bytes);
        Location(
            u64::from(slot.0) << (OFFSET_BITS + SIZE_BITS)
                | u64::from(offset) << SIZE_BITS
                | u64::from(size),
        )
    }

    pub(crate) fn slot(self) -> Slot {
        Slot((self.0 >> (OFFSET_BITS + SIZE_BITS)) as u32)
    }

    /// The byte offset in the segment's data file.
    pub(crate) fn offset(self) -> u32 {
        (self.0 >> SIZE_BITS) as u32
    }

    /// An upper bound of the record's size on the disk, at most one part in 64 too high.
    pub(crate) fn size_bound(self) -> u64 {
        let class = self.0 & ((1 << SIZE_BITS) - 1);
        let mantissa = class & ((1 << MANTISSA_BITS) - 1);
        match class >> MANTISSA_BITS {
            0 => mantissa,
            exponent => (mantissa + (1 << MANTISSA_BITS)) << (exponent - 1),
        }
    }

    /// A lower bound of the record's size on the disk, at most one part in 128 too low.
    pub(crate) fn least_size(self) -> u64 {
        let bound = self.size_bound();
        bound - (bound >> MANTISSA_BITS)
    }
}

#[cfg(test)]
impl Location {
    /// A distinct location for each number.
    pub(crate) fn nth(number: u64) -> Location {
        Location(number)
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "slot {} at {} (~{} bytes)", self.slot().0, self.offset(), self.size_bound())
    }
}

/// The smallest class whose bound is not below a size.
fn size_class(bytes: u32) -> u32 {
    let minimum = 1_u64 << MANTISSA_BITS;
    let bytes = u64::from(bytes);
    if bytes < minimum {
        return bytes as u32;
    }
    let mut shift = u64::from(bytes.ilog2() - MANTISSA_BITS);
    let mut mantissa = bytes.div_ceil(1 << shift);
    if mantissa == 2 * minimum {
        (mantissa, shift) = (minimum, shift + 1);
    }
    ((shift + 1) << MANTISSA_BITS | (mantissa - minimum)) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locations_round_trip_and_sizes_are_rounded_up_a_little() {
        let edges = [0, 1, 127, 128, 129, 255, 256, 257, 511, 513, 65_535, 1 << 20, u32::MAX];
        for size in edges.into_iter().chain((0..4000).map(|n| n * 37)) {
            for (slot, offset) in [(0, 0), (1, u32::MAX), (Slot::MAX_COUNT - 1, 77)] {
                let location = Location::new(Slot(slot), offset, size);
                assert_eq!((location.slot(), location.offset()), (Slot(slot), offset));
                let (bound, size) = (location.size_bound(), u64::from(size));
                assert!(bound >= size, "{size} became {bound}");
                assert!(bound <= size + size / 64, "{size} became {bound}");
                assert!((size - size / 128..=size).contains(&location.least_size()), "{size}");
            }
        }
    }
}

//! What faults have done to the bytes of one file.
//!
//! This is the ground truth of the checks about damage: a flaw is there from the fault until its
//! place is written again or cut off, whatever the program believes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::SECTOR_BYTES;

const SECTOR: usize = SECTOR_BYTES as usize;

#[derive(Debug, Clone, Default)]
pub(super) struct Flaws {
    /// The bytes that may differ from what was written, each with the value that it should have.
    rotten: BTreeMap<usize, u8>,
    /// The first bytes of the sectors that cannot be read.
    unreadable: BTreeSet<usize>,
}

impl Flaws {
    /// Notes that a byte which should be `right` is about to change. An earlier note knows better.
    pub(super) fn rot(&mut self, byte: usize, right: u8) {
        self.rotten.entry(byte).or_insert(right);
    }

    /// Returns whether the sector was readable.
    pub(super) fn make_unreadable(&mut self, sector: usize) -> bool {
        self.unreadable.insert(sector * SECTOR)
    }

    pub(super) fn is_readable(&self, bytes: Range<usize>) -> bool {
        let sectors = bytes.start / SECTOR * SECTOR..bytes.end;
        bytes.is_empty() || self.unreadable.range(sectors).next().is_none()
    }

    /// Forgets the flaws of these bytes, and of the sectors that begin among them.
    pub(super) fn clear(&mut self, bytes: Range<usize>) {
        self.rotten.retain(|byte, _| !bytes.contains(byte));
        self.unreadable.retain(|byte| !bytes.contains(byte));
    }

    /// Gives a sector the flaws that it has in `other`.
    pub(super) fn copy_sector(&mut self, other: &Flaws, sector: usize) {
        let bytes = sector * SECTOR..(sector + 1) * SECTOR;
        self.clear(bytes.clone());
        self.rotten.extend(other.rotten.range(bytes.clone()));
        self.unreadable.extend(other.unreadable.range(bytes));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rotten.is_empty() && self.unreadable.is_empty()
    }

    /// The bytes that are wrong or missing in `data`, and the first byte of each bad sector.
    pub(super) fn bytes_in(&self, data: &[u8]) -> impl Iterator<Item = usize> {
        let is_wrong = |(byte, right): &(&usize, &u8)| data.get(**byte).unwrap_or(&0) != *right;
        self.rotten.iter().filter(is_wrong).map(|(byte, _)| byte).chain(&self.unreadable).copied()
    }
}

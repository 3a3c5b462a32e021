//! The manners in which a loss of power chooses among the changes that were not synced.
//!
//! Independent choices alone would practically never spare, or take, many changes in a row.

use quorate_world::Stream;

/// Some of the eight sectors of a page, a bit for each.
pub(super) type Sectors = u8;

/// Changes are named by their numbers, which grow with time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    KeepsAll,
    KeepsNothing,
    /// The power fails while this change is written.
    KeepsPrefix(u64),
    /// The same, and the change has reached these sectors. It is never drawn.
    StopsAt(u64, Sectors),
    KeepsAllBut(u64),
    /// It is never drawn either.
    KeepsOnly(u64),
    RandomPages,
    RandomSectors,
}

impl Manner {
    pub(super) fn draw(chance: &mut Stream, changes: &[u64]) -> Manner {
        match if changes.is_empty() { 0 } else { chance.below(12) } {
            0 => Manner::KeepsAll,
            1..=2 => Manner::KeepsNothing,
            3..=5 => Manner::KeepsPrefix(*chance.pick(changes)),
            6..=7 => Manner::KeepsAllBut(*chance.pick(changes)),
            8..=9 => Manner::RandomPages,
            _ => Manner::RandomSectors,
        }
    }

    pub(super) fn is_random(self) -> bool {
        matches!(self, Manner::RandomPages | Manner::RandomSectors)
    }

    /// For a change that cannot be torn.
    pub(super) fn keeps(self, chance: &mut Stream, change: u64) -> bool {
        match self {
            Manner::KeepsAll => true,
            Manner::KeepsNothing => false,
            Manner::KeepsPrefix(end) | Manner::StopsAt(end, _) => change < end,
            Manner::KeepsAllBut(lost) => change != lost,
            Manner::KeepsOnly(kept) => change == kept,
            Manner::RandomPages | Manner::RandomSectors => chance.chance(500_000),
        }
    }

    /// The sectors that the write of a page has reached.
    pub(super) fn kept_sectors(self, chance: &mut Stream, change: u64) -> Sectors {
        match self {
            Manner::KeepsPrefix(end) if change == end => (1 << chance.below(8)) - 1,
            Manner::StopsAt(end, sectors) if change == end => sectors,
            Manner::RandomSectors => chance.next_u64() as Sectors,
            _ if self.keeps(chance, change) => Sectors::MAX,
            _ => 0,
        }
    }
}

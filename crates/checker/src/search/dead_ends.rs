//! The places from which a search has found no way on.

use super::State;
use super::real_time_order::Index;
use crate::budget::{Budget, Exhausted};
use crate::hash_table::Table;

/// Where a search is, as far as it matters for going on: at which stop, in which state, and which
/// operations that are still open have taken effect. Completed operations have no part in it.
pub(super) type Place = Box<[Index]>;

/// Operations of unknown outcome that have taken effect, sorted; by class, since one is like another.
pub(super) type Used = Box<[Index]>;

#[derive(Debug, Default)]
pub(super) struct Memory {
    hopeless: Table<Place, Vec<Used>>,
    /// The stops of these places, since most have none.
    stops: Vec<bool>,
    pub(super) bytes: u64,
}

impl Memory {
    pub(super) fn new(stops: usize) -> Self {
        Self { stops: vec![false; stops], ..Self::default() }
    }

    pub(super) fn knows_of(&self, stop: usize) -> bool {
        self.stops[stop]
    }

    /// Whether there was no way on from this place, with these operations used or with fewer: then
    /// there was more to choose from.
    pub(super) fn rules_out(&self, place: &[Index], used: &[Index]) -> bool {
        let found = self.hopeless.get(place);
        found.is_some_and(|all| all.iter().any(|fewer| is_part(fewer, used)))
    }

    /// Remembers that there is no way on, if there is room for that.
    pub(super) fn remember(
        &mut self,
        stop: usize,
        place: &[Index],
        used: &[Index],
        budget: &mut Budget<'_>,
    ) -> Result<(), Exhausted> {
        self.stops[stop] = true;
        let mut bytes = allocated::<Index>(used.len());
        if let Some(all) = self.hopeless.get_mut(place) {
            let before = allocated::<Used>(all.capacity());
            all.push(used.into());
            bytes += allocated::<Used>(all.capacity()) - before;
        } else {
            bytes += allocated::<Index>(place.len()) + allocated::<Used>(1);
            let table = self.hopeless.allocation_size() as u64;
            if self.hopeless.len() == self.hopeless.capacity() {
                // It doubles, and for a moment there are both.
                budget.remember(2 * table)?;
                budget.forget(2 * table);
            }
            self.hopeless.insert(place.into(), vec![used.into()]);
            bytes += self.hopeless.allocation_size() as u64 - table;
        }
        self.bytes += bytes;
        budget.remember(bytes)
    }
}

/// What it takes to allocate so many values: 8 bytes besides, in pieces of 16 and no less than 32.
const fn allocated<T>(count: usize) -> u64 {
    let bytes = (count * size_of::<T>() + 8).next_multiple_of(16);
    if bytes < 32 { 32 } else { bytes as u64 }
}

/// The place's name.
pub(super) fn place(
    name: &mut Vec<Index>,
    stop: usize,
    state: State,
    unneeded: Option<State>,
    ahead: impl Iterator<Item = Index>,
) {
    name.clear();
    name.extend([stop as Index, state, unneeded.map_or(0, |state| state + 1)]);
    name.extend(ahead);
}

/// Whether one sorted list, which may hold equal numbers, is part of another.
fn is_part(one: &[Index], other: &[Index]) -> bool {
    let mut rest = other.iter();
    one.len() <= other.len() && one.iter().all(|i| rest.any(|j| i == j))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::budget::Options;

    #[test]
    fn a_place_with_less_left_to_choose_from_is_no_better() {
        let options = Options::default();
        let mut budget = Budget::new(&options, 0);
        let mut memory = Memory::new(4);
        assert!(!memory.knows_of(3));
        memory.remember(3, &[3, 1, 0], &[2, 5, 5], &mut budget).expect("there is room");
        assert!(memory.knows_of(3) && !memory.knows_of(2));
        for (used, expected) in [
            (&[2, 5, 5][..], true),
            (&[1, 2, 5, 5, 5], true),
            (&[2, 5], false),
            (&[5, 5, 6], false),
            (&[], false),
        ] {
            assert_eq!(memory.rules_out(&[3, 1, 0], used), expected, "{used:?}");
        }
        assert!(!memory.rules_out(&[3, 2, 0], &[2, 5, 5]));
    }
}

//! Lets a process use the placeholder of a closed descriptor again.
//!
//! Creating a placeholder in Linux takes a stop, and so does closing it. A server does both for each
//! connection. So a closed descriptor's placeholder stays open as a *spare*, and the next file takes
//! it if Linux would have chosen that number. Programs see the same numbers as without spares.

use std::collections::{BTreeMap, BTreeSet};

/// Closing a spare after all takes two stops instead of one. So a process gets spares only after it
/// has created this many placeholders without a call that would have closed them.
const MIN_CREATED: u32 = 4;
/// This bounds the stops that such a call can waste.
const MAX_SPARES: usize = 16;

/// What is known of one process's descriptors in Linux. The default, nothing, is always correct.
#[derive(Clone, Debug, Default)]
pub(crate) struct Placeholders {
    /// Whether each closes on `execve`, if that is known.
    closes_on_exec: BTreeMap<u32, Option<bool>>,
    spares: BTreeSet<u32>,
    /// Linux has no free number below this one.
    taken_below: u32,
    created: u32,
}

impl Placeholders {
    /// A placeholder has got the lowest free number.
    pub(crate) fn note_created(&mut self, number: u32) {
        self.taken_below = self.taken_below.max(number + 1);
        self.created = self.created.saturating_add(1);
        self.closes_on_exec.insert(number, None);
    }

    /// Linux closes a descriptor of any kind.
    pub(crate) fn note_closed(&mut self, number: u32) {
        self.taken_below = self.taken_below.min(number);
        self.closes_on_exec.remove(&number);
    }

    pub(crate) fn note_flag(&mut self, number: u32, closes_on_exec: Option<bool>) {
        self.closes_on_exec.entry(number).and_modify(|known| *known = closes_on_exec);
    }

    pub(crate) fn closes_on_exec(&self, number: u32) -> Option<bool> {
        *self.closes_on_exec.get(&number)?
    }

    /// Returns whether a descriptor that the program has closed becomes a spare.
    pub(crate) fn keep(&mut self, number: u32) -> bool {
        let is_useful = self.created >= MIN_CREATED
            && self.spares.len() < MAX_SPARES
            && number < self.taken_below;
        is_useful && self.closes_on_exec.contains_key(&number) && self.spares.insert(number)
    }

    pub(crate) fn spares(&self) -> &BTreeSet<u32> {
        &self.spares
    }

    /// The lowest number that the program takes to be free, if that is known to be a spare.
    pub(crate) fn next_spare(&self, limit: u32) -> Option<u32> {
        self.spares.first().copied().filter(|number| *number < self.taken_below.min(limit))
    }

    pub(crate) fn take_spare(&mut self, limit: u32) -> Option<u32> {
        self.next_spare(limit)?;
        self.spares.pop_first()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spare_is_taken_only_if_it_is_the_lowest_free_number_and_within_the_limit() {
        let mut placeholders = Placeholders::default();
        (4..10).for_each(|number| placeholders.note_created(number));
        assert!(!placeholders.keep(3), "it may be a file of the host");
        assert!(placeholders.keep(8) && placeholders.keep(6));
        assert_eq!(placeholders.take_spare(6), None);
        assert_eq!(placeholders.take_spare(100), Some(6));
        placeholders.note_closed(3);
        assert_eq!(placeholders.take_spare(100), None);
    }
}

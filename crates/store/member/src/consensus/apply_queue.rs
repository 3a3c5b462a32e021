//! Entries and snapshots that are committed and that the store does not reflect yet.
//!
//! Owns the order: entries one after the other, each once, and snapshots that take the place of
//! entries.

use std::collections::VecDeque;

use quorate_raft::{EntryRange, LogIndex, Snapshot};

use crate::time::Time;

/// The entries and snapshots to apply, in order. They wait here for the next step, or for the
/// repair of a record that they need.
#[derive(Debug, Default)]
pub(crate) struct ApplyQueue {
    next: VecDeque<ApplyItem>,
    /// The applied index at which damage blocks the queue, and since when.
    blocked: Option<(LogIndex, Time)>,
    /// Since when the member waits for a peer's store, because a segment is lost.
    awaits_store: Option<Time>,
    /// Applying has spent the budget of a step, and goes on with the next step of long work.
    pub(crate) is_paused: bool,
}

#[derive(Debug)]
pub(crate) enum ApplyItem {
    Entries(EntryRange),
    Snapshot(Snapshot),
}

impl ApplyQueue {
    /// Adds committed entries, which follow the last ones.
    pub(crate) fn push_entries(&mut self, range: EntryRange) {
        self.next.push_back(ApplyItem::Entries(range));
    }

    /// Adds a snapshot. It holds the outcome of all entries before it, which therefore leave the
    /// queue.
    pub(crate) fn push_snapshot(&mut self, snapshot: Snapshot) {
        self.forget_entries();
        self.next.push_back(ApplyItem::Snapshot(snapshot));
    }

    /// Holds all entries back, so that a peer's snapshot can get ahead of them, or ends that.
    pub(crate) fn await_store(&mut self, is_needed: bool, now: Time) {
        self.awaits_store = is_needed.then(|| self.awaits_store.unwrap_or(now));
    }

    pub(crate) fn awaits_store(&self) -> bool {
        self.awaits_store.is_some()
    }

    /// Takes the next item to apply. No damaged record blocks an empty queue.
    pub(crate) fn take_next(&mut self) -> Option<ApplyItem> {
        if self.awaits_store() {
            return None;
        }
        let next = self.next.pop_front();
        if next.is_none() {
            self.blocked = None;
        }
        next
    }

    /// Returns to the queue the part that a step has not applied.
    pub(crate) fn put_back(&mut self, rest: ApplyItem) {
        self.blocked = None;
        self.next.push_front(rest);
    }

    /// Returns entries to the queue because the first of them waits for a read. If damage has
    /// blocked that entry, it may still do so.
    pub(crate) fn wait_for_read(&mut self, rest: EntryRange) {
        self.blocked.take_if(|(applied, _)| applied.next() != rest.first);
        self.next.push_front(ApplyItem::Entries(rest));
    }

    /// Returns entries to the queue because damage blocks the first of them.
    pub(crate) fn block(&mut self, rest: EntryRange, now: Time) {
        let applied = LogIndex(rest.first.0 - 1);
        self.next.push_front(ApplyItem::Entries(rest));
        let earlier = self.blocked.filter(|(at, _)| *at == applied);
        self.blocked = earlier.or(Some((applied, now)));
    }

    /// Empties the queue, because a snapshot replaces the log.
    pub(crate) fn forget_entries(&mut self) {
        *self = ApplyQueue::default();
    }

    /// Since when damage has blocked the next entry; `None` if none does.
    pub(crate) fn blocked_since(&self) -> Option<Time> {
        self.blocked.map(|(_, since)| since).or(self.awaits_store)
    }

    /// Whether the queued entries extend to `index`.
    pub(crate) fn reaches(&self, index: LogIndex) -> bool {
        matches!(self.next.back(), Some(ApplyItem::Entries(range)) if index <= range.last)
    }

    /// Drops the entries up to `index`, which a peer's snapshot covers.
    pub(crate) fn forget_through(&mut self, index: LogIndex) {
        (self.blocked, self.awaits_store) = (None, None);
        for next in std::mem::take(&mut self.next) {
            match next {
                ApplyItem::Entries(range) if range.last <= index => {}
                ApplyItem::Entries(EntryRange { first, last }) => {
                    self.push_entries(EntryRange { first: first.max(index.next()), last });
                }
                ApplyItem::Snapshot(_) => unreachable!("damage blocks only entries"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(first: u64, last: u64) -> EntryRange {
        EntryRange { first: LogIndex(first), last: LogIndex(last) }
    }

    /// The entries from 3 to 8, of which damage blocks the first.
    fn blocked() -> ApplyQueue {
        let mut queue = ApplyQueue::default();
        queue.push_entries(range(6, 8));
        queue.block(range(3, 5), Time(10));
        queue
    }

    fn drain(queue: &mut ApplyQueue) -> Vec<EntryRange> {
        let entries = |item| match item {
            ApplyItem::Entries(range) => range,
            ApplyItem::Snapshot(_) => panic!("no snapshot was queued"),
        };
        std::iter::from_fn(|| queue.take_next()).map(entries).collect()
    }

    #[test]
    fn a_block_counts_from_the_first_attempt_at_its_entry() {
        let mut queue = blocked();
        for (first, now, since) in [(3, 20, 10), (4, 30, 30), (4, 40, 30)] {
            queue.take_next();
            queue.block(range(first, 5), Time(now));
            assert_eq!(queue.blocked_since(), Some(Time(since)));
        }
        assert_eq!(drain(&mut queue), [range(4, 5), range(6, 8)]);
        assert_eq!(queue.blocked_since(), None);
    }

    #[test]
    fn entries_that_only_wait_for_a_step_are_not_blocked() {
        let mut queue = blocked();
        queue.take_next();
        queue.put_back(ApplyItem::Entries(range(4, 5)));
        assert_eq!(queue.blocked_since(), None);
        assert_eq!(drain(&mut queue), [range(4, 5), range(6, 8)]);
    }

    #[test]
    fn a_wait_for_a_read_keeps_only_the_block_of_the_same_entry() {
        for (first, since) in [(3, Some(Time(10))), (4, None)] {
            let mut queue = blocked();
            queue.take_next();
            queue.wait_for_read(range(first, 5));
            assert_eq!(queue.blocked_since(), since);
        }
    }

    #[test]
    fn a_peers_snapshot_leaves_just_the_later_entries() {
        for (index, left) in [
            (4, vec![range(5, 5), range(6, 8)]),
            (5, vec![range(6, 8)]),
            (6, vec![range(7, 8)]),
            (8, vec![]),
        ] {
            let mut queue = blocked();
            assert!(queue.reaches(LogIndex(index)) && !queue.reaches(LogIndex(9)));
            queue.forget_through(LogIndex(index));
            assert_eq!(queue.blocked_since(), None);
            assert_eq!(drain(&mut queue), left);
        }
    }
}

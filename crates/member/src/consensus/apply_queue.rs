//! Entries and snapshots that are committed and that the store does not reflect yet.
//!
//! Owns the order: entries one after the other, each once, and snapshots that take the place of
//! entries.

use std::collections::VecDeque;

use quorate_raft::{EntryRange, LogIndex, Snapshot};

use crate::config::Time;

/// The entries and snapshots to apply, in order. They wait here for the next step, or for the
/// repair of a record that they need.
#[derive(Debug, Default)]
pub(crate) struct ApplyQueue {
    next: VecDeque<Next>,
    /// The applied index at which damage blocks the queue, and since when.
    held_up: Option<(LogIndex, Time)>,
    /// Applying has spent the budget of a step, and goes on with the next step of long work.
    pub(crate) is_paused: bool,
}

#[derive(Debug)]
pub(crate) enum Next {
    Entries(EntryRange),
    Snapshot(Snapshot),
}

impl ApplyQueue {
    /// Adds committed entries, which follow the last ones.
    pub(crate) fn push_entries(&mut self, range: EntryRange) {
        self.next.push_back(Next::Entries(range));
    }

    /// Adds a snapshot. It holds the outcome of all entries before it, which therefore leave the
    /// queue.
    pub(crate) fn push_snapshot(&mut self, snapshot: Snapshot) {
        self.forget_entries();
        self.next.push_back(Next::Snapshot(snapshot));
    }

    /// Takes the next item to apply. An empty queue is not blocked.
    pub(crate) fn take_next(&mut self) -> Option<Next> {
        let next = self.next.pop_front();
        if next.is_none() {
            self.held_up = None;
        }
        next
    }

    /// Returns to the queue the part that a step has not applied.
    pub(crate) fn put_back(&mut self, rest: Next) {
        self.held_up = None;
        self.next.push_front(rest);
    }

    /// Returns entries to the queue because damage blocks the first of them.
    pub(crate) fn hold_up(&mut self, rest: EntryRange, now: Time) {
        let applied = LogIndex(rest.first.0 - 1);
        self.next.push_front(Next::Entries(rest));
        let earlier = self.held_up.filter(|(at, _)| *at == applied);
        self.held_up = earlier.or(Some((applied, now)));
    }

    /// Empties the queue, because a snapshot replaces the log.
    pub(crate) fn forget_entries(&mut self) {
        *self = ApplyQueue::default();
    }

    /// Since when a damaged record has blocked the next entry; `None` if none does.
    pub(crate) fn held_up_since(&self) -> Option<Time> {
        self.held_up.map(|(_, since)| since)
    }

    /// Whether the queued entries extend to `index`.
    pub(crate) fn reaches(&self, index: LogIndex) -> bool {
        matches!(self.next.back(), Some(Next::Entries(range)) if index <= range.last)
    }

    /// Drops the entries up to `index`, which a peer's snapshot covers.
    pub(crate) fn forget_through(&mut self, index: LogIndex) {
        self.held_up = None;
        for next in std::mem::take(&mut self.next) {
            match next {
                Next::Entries(range) if range.last <= index => {}
                Next::Entries(EntryRange { first, last }) => {
                    self.push_entries(EntryRange { first: first.max(index.next()), last });
                }
                Next::Snapshot(_) => unreachable!("what waits behind damage are entries"),
            }
        }
    }
}

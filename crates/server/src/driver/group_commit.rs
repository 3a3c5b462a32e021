//! Holds a leader's writes for a moment, so that those of several clients share their messages and
//! their syncs. Waking threads for these costs far more than the writes themselves.
//!
//! A group is complete when it has as many writes as were under way at once while the last one
//! formed. So a single client never waits, and a few busy ones only wait for each other.

use std::time::Duration;

use tokio::time::Instant;

/// The longest time for which a write is held: about what a round of replication takes on SSDs.
const MAX_DELAY: Duration = Duration::from_millis(2);
/// In a group of this size each write pays so little that a larger one is not worth a wait.
const MAX_SIZE: usize = 16;

/// The group of writes that is forming.
#[derive(Debug)]
pub(super) struct GroupCommit<W> {
    held: Vec<W>,
    /// When the group leaves even if it is not complete.
    deadline: Option<Instant>,
    /// The size at which this group is complete.
    expected: usize,
    /// The most writes that were under way at once since the last group left.
    peak: usize,
}

impl<W> Default for GroupCommit<W> {
    fn default() -> GroupCommit<W> {
        GroupCommit { held: Vec::new(), deadline: None, expected: 1, peak: 0 }
    }
}

impl<W> GroupCommit<W> {
    /// Adds a write that arrives while `uncommitted` earlier ones are being replicated.
    pub(super) fn add(&mut self, write: W, uncommitted: usize, now: Instant) {
        self.held.push(write);
        self.peak = self.peak.max(uncommitted + self.held.len());
        self.deadline.get_or_insert(now + MAX_DELAY);
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Takes the group if it is complete or has waited long enough.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<Vec<W>> {
        self.deadline.take_if(|deadline| self.held.len() >= self.expected || *deadline <= now)?;
        self.expected = std::mem::take(&mut self.peak).min(MAX_SIZE);
        Some(std::mem::take(&mut self.held))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_client_never_waits() {
        let mut group = GroupCommit::default();
        let now = Instant::now();
        for write in 0..5 {
            group.add(write, 0, now);
            assert_eq!(group.take_due(now), Some(vec![write]));
        }
    }

    #[test]
    fn two_clients_wait_for_each_other_until_one_leaves() {
        let mut group = GroupCommit::default();
        let now = Instant::now();
        group.add("overlaps", 1, now);
        assert_eq!(group.take_due(now), Some(vec!["overlaps"]));

        group.add("first", 0, now);
        assert_eq!(group.take_due(now), None);
        group.add("second", 0, now);
        assert_eq!(group.take_due(now), Some(vec!["first", "second"]));

        group.add("alone", 0, now);
        assert_eq!(group.deadline(), Some(now + MAX_DELAY));
        assert_eq!(group.take_due(now + MAX_DELAY), Some(vec!["alone"]));
        group.add("still alone", 0, now);
        assert_eq!(group.take_due(now), Some(vec!["still alone"]));
    }
}

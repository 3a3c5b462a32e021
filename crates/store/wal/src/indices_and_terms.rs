//! The indices and terms of the entries that a log holds: which entry may follow, and what a
//! snapshot replaces.
//!
//! The writer and recovery share this one rule for snapshots, so that recovery returns the log that
//! was appended. Holds no entries itself.

/// The index up to which a log is [in doubt](crate::Recovered::doubtful_up_to) after it has lost
/// its end: nothing says how many entries it had.
pub const UNKNOWN_LAST_INDEX: u64 = u64::MAX;

/// Consecutive entries of one term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Run {
    /// The index of the first one.
    first: u64,
    term: u64,
}

/// The entries that a log holds, as indices and terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EntryRange {
    /// The index before the first entry held.
    floor: u64,
    /// The index of the last entry held; `floor` if there is none.
    last: u64,
    /// In ascending order; adjacent runs differ in term. Runs below the newest snapshot may be
    /// missing.
    runs: Vec<Run>,
    /// Index and term of the newest snapshot recorded; zeros for none.
    snapshot: (u64, u64),
}

/// The effect of a snapshot on the entries that the log holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SnapshotFit {
    /// The snapshot was taken of this log, so later entries stay.
    OfThisLog,
    /// The snapshot came from a leader. It discards all entries, and the next entry follows it.
    ReplacesLog,
}

impl EntryRange {
    /// The range of a log that is known from `first_index` on.
    pub(crate) fn beginning_at(first_index: u64) -> EntryRange {
        let floor = first_index.saturating_sub(1);
        EntryRange { floor, last: floor, runs: Vec::new(), snapshot: (0, 0) }
    }

    /// The range of a log that is unknown up to its next record.
    pub(crate) fn unknown() -> EntryRange {
        EntryRange::beginning_at(u64::MAX)
    }

    /// Whether it is still unknown which entries the log holds.
    pub(crate) fn is_unknown(&self) -> bool {
        self.last == u64::MAX - 1
    }

    /// Adds an entry, which replaces all entries from its index on. If it would leave a gap,
    /// changes nothing and returns the highest acceptable index as the error.
    pub(crate) fn append(&mut self, index: u64, term: u64) -> Result<(), u64> {
        let next = self.last.saturating_add(1);
        if index > next {
            return Err(next);
        }
        self.floor = self.floor.min(index.saturating_sub(1));
        while self.runs.last().is_some_and(|run| run.first >= index) {
            self.runs.pop();
        }
        if self.runs.last().is_none_or(|run| run.term != term) {
            self.runs.push(Run { first: index, term });
        }
        self.last = index;
        Ok(())
    }

    /// Applies a snapshot, by the Raft paper's rule (section 7): a log that has the snapshot's last
    /// entry, of the same term, stays as it is; any other is discarded.
    pub(crate) fn snapshot(&mut self, index: u64, term: u64) -> SnapshotFit {
        // If the term is unknown, the entry's segment is gone. Should the snapshot have replaced the
        // log, the next entry or seal shows that.
        let fits = index <= self.last && self.term(index).is_none_or(|known| known == term);
        self.snapshot = (index, term);
        if fits {
            // No snapshot will be of an earlier entry.
            let after = self.runs.partition_point(|run| run.first <= index);
            self.runs.drain(..after.saturating_sub(1));
            return SnapshotFit::OfThisLog;
        }
        self.discard();
        SnapshotFit::ReplacesLog
    }

    /// Discards all entries, so that the next one follows the newest snapshot.
    pub(crate) fn discard(&mut self) {
        self.runs.clear();
        (self.floor, self.last) = (self.snapshot.0, self.snapshot.0);
    }

    /// The term of the entry at `index`; `None` if it is not known.
    pub(crate) fn term(&self, index: u64) -> Option<u64> {
        if self.floor < index && index <= self.last {
            let after = self.runs.partition_point(|run| run.first <= index);
            return after.checked_sub(1).map(|at| self.runs[at].term);
        }
        (index == self.snapshot.0 && index > 0).then_some(self.snapshot.1)
    }

    /// The index before the first entry held.
    pub(crate) fn floor(&self) -> u64 {
        self.floor
    }

    /// The index of the last entry; the floor if there is none.
    pub(crate) fn last(&self) -> u64 {
        self.last
    }

    /// The index of the newest snapshot recorded, 0 for none: no entry up to it can be replaced.
    pub(crate) fn snapshot_index(&self) -> u64 {
        self.snapshot.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_terms(terms: &[u64]) -> EntryRange {
        let mut range = EntryRange::beginning_at(1);
        for (index, term) in (1..).zip(terms) {
            range.append(index, *term).expect("no gap");
        }
        range
    }

    #[test]
    fn terms_are_those_of_the_entries_appended_last() {
        let mut range = with_terms(&[1, 1, 2, 2, 3]);
        range.append(4, 5).expect("no gap");
        let terms: Vec<_> = (0..=6).map(|index| range.term(index)).collect();
        assert_eq!(terms, [None, Some(1), Some(1), Some(2), Some(5), None, None]);
        assert_eq!(range.append(6, 5), Err(5));
        assert_eq!(range.last(), 4);
    }

    #[test]
    fn a_snapshot_of_an_entry_that_is_there_keeps_those_behind_it() {
        for (index, term) in [(0, 0), (1, 1), (3, 2), (4, 2), (5, 3)] {
            let mut range = with_terms(&[1, 1, 2, 2, 3]);
            assert_eq!(range.snapshot(index, term), SnapshotFit::OfThisLog, "{index}");
            assert_eq!((range.floor(), range.last()), (0, 5), "{index}");
            assert_eq!(range.term(5), Some(3));
        }
    }

    #[test]
    fn a_snapshot_of_any_other_entry_replaces_the_log() {
        for (index, term) in [(1, 2), (3, 3), (5, 4), (6, 3), (100, 9)] {
            let mut range = with_terms(&[1, 1, 2, 2, 3]);
            assert_eq!(range.snapshot(index, term), SnapshotFit::ReplacesLog, "{index}");
            assert_eq!((range.floor(), range.last()), (index, index));
            assert_eq!(range.append(index + 2, 9), Err(index + 1));
            range.append(index + 1, 9).expect("follows");
            // The same snapshot, recorded again, now belongs to this log.
            assert_eq!(range.snapshot(index, term), SnapshotFit::OfThisLog);
            assert_eq!(range.last(), index + 1);
        }
    }

    #[test]
    fn in_a_log_without_its_beginning_an_earlier_snapshot_replaces_nothing() {
        let mut range = EntryRange::beginning_at(11);
        range.append(11, 3).expect("no gap");
        assert_eq!(range.snapshot(5, 2), SnapshotFit::OfThisLog);
        assert_eq!((range.floor(), range.last()), (10, 11));
        // An entry before the known ones makes the log known from there on.
        range.append(8, 4).expect("no gap");
        assert_eq!((range.floor(), range.last()), (7, 8));
    }
}

//! What a log holds after some records, by Raft's rules for entries and snapshots.

use quorate_proto::raftpb::{Entry, HardState};
use quorate_proto::walpb::Snapshot;
use quorate_wal::SnapshotId;
use quorate_wal::inspect::{ItemKind, Statement};

#[derive(Clone, Debug, Default)]
pub(super) struct LogState {
    /// The index before `entries`.
    pub(super) base: u64,
    pub(super) entries: Vec<Entry>,
    pub(super) snapshots: Vec<Snapshot>,
    pub(super) hard_state: HardState,
    pub(super) doubtful_up_to: u64,
    /// The highest index that any record has named.
    pub(super) highest_index: u64,
}

impl LogState {
    pub(super) fn apply(&mut self, item: &ItemKind) {
        match item {
            ItemKind::Entry(entry) => {
                self.entries.truncate(entry.index.saturating_sub(self.base + 1) as usize);
                self.entries.push(entry.clone());
            }
            ItemKind::Snapshot(snapshot) => {
                if self.term(snapshot.index) != Some(snapshot.term) {
                    self.entries.clear();
                    self.base = snapshot.index;
                }
                if self.snapshots.last() != Some(snapshot) {
                    self.snapshots.push(snapshot.clone());
                }
            }
            ItemKind::HardState(state) => self.hard_state = *state,
            ItemKind::Seal(seal) => {
                self.hard_state = seal.statement.hard_state;
                self.doubtful_up_to = seal.statement.doubtful_up_to;
            }
            _ => {}
        }
        self.highest_index = self.highest_index.max(self.acknowledged());
    }

    pub(super) fn last_index(&self) -> u64 {
        self.base + self.entries.len() as u64
    }

    /// The highest index for which a peer may count on this log.
    pub(super) fn acknowledged(&self) -> u64 {
        self.last_index().max(self.hard_state.commit).max(self.doubtful_up_to)
    }

    pub(super) fn newest_snapshot(&self) -> u64 {
        self.snapshots.last().map_or(0, |snapshot| snapshot.index)
    }

    pub(super) fn term(&self, index: u64) -> Option<u64> {
        match index.checked_sub(self.base)? {
            0 => self.snapshots.iter().rfind(|it| it.index == index).map(|it| it.term),
            count => self.entries.get(count as usize - 1).map(|entry| entry.term),
        }
    }

    pub(super) fn last_term(&self) -> u64 {
        self.term(self.last_index()).unwrap_or(0)
    }

    /// Whether a start from an earlier log has derived this term from a snapshot. The witness then has
    /// it ahead of the records, so losing those leaves the bytes of a crash right after that start.
    pub(super) fn has_vote_from_a_snapshot_of(&self, earlier: &LogState) -> bool {
        earlier.snapshots.iter().any(|snapshot| {
            let HardState { term, vote, .. } = raised(earlier.hard_state, snapshot);
            (term, vote) == (self.hard_state.term, self.hard_state.vote)
        })
    }

    /// The entries after a snapshot, if they continue it.
    pub(super) fn entries_after(&self, snapshot: &Snapshot) -> Option<&[Entry]> {
        let continues = self.term(snapshot.index) == Some(snapshot.term);
        continues.then(|| &self.entries[(snapshot.index - self.base) as usize..])
    }

    /// What a seal has to say here.
    pub(super) fn statement(&self) -> Statement {
        Statement {
            hard_state: self.hard_state,
            last_index: self.last_index(),
            doubtful_up_to: self.doubtful_up_to,
            begins_log: false,
        }
    }
}

pub(super) fn id(snapshot: &Snapshot) -> SnapshotId {
    SnapshotId { term: snapshot.term, index: snapshot.index }
}

/// A hard state together with what a snapshot proves: its term has begun, and it is committed.
pub(super) fn raised(state: HardState, snapshot: &Snapshot) -> HardState {
    HardState {
        term: state.term.max(snapshot.term),
        vote: if state.term < snapshot.term { 0 } else { state.vote },
        commit: state.commit.max(snapshot.index),
    }
}

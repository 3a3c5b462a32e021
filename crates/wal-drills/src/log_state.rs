//! What a run of consecutive records says about a log, by Raft's rules for entries and snapshots.

use quorate_proto::raftpb::{Entry, HardState};
use quorate_proto::walpb::Snapshot;
use quorate_wal::inspect::{ItemKind, Statement};

use super::format::Frame;

#[derive(Clone, Default)]
pub(super) struct LogState {
    /// The index before `entries`. After damage it is unknown until an entry follows.
    pub(super) base: Option<u64>,
    pub(super) entries: Vec<Entry>,
    pub(super) snapshots: Vec<Snapshot>,
    pub(super) hard_state: HardState,
    pub(super) doubtful_up_to: u64,
    /// The last index that a seal has stated.
    pub(super) sealed_index: Option<u64>,
    /// The last seal says that a snapshot of an earlier, unknown entry has replaced `entries`.
    pub(super) is_replaced: bool,
    /// Such a snapshot may have done so, and has no seal.
    pub(super) may_be_replaced: bool,
}

impl LogState {
    pub(super) fn beginning_at(first_index: u64) -> LogState {
        LogState { base: Some(first_index.saturating_sub(1)), ..LogState::default() }
    }

    pub(super) fn apply_all(&mut self, frames: &[Frame]) {
        frames.iter().for_each(|frame| self.apply(&frame.item));
    }

    pub(super) fn apply(&mut self, item: &ItemKind) {
        match item {
            ItemKind::Entry(entry) => {
                self.entries.truncate(self.entries.partition_point(|it| it.index < entry.index));
                self.entries.push(entry.clone());
                self.base = Some(self.entries[0].index - 1);
            }
            ItemKind::Snapshot(snapshot) => {
                self.may_be_replaced |= snapshot.index > 0
                    && self.base == Some(snapshot.index)
                    && self.term(snapshot.index).is_none();
                if self.base.is_some() && !self.may_hold(snapshot) {
                    self.entries.clear();
                    self.base = Some(snapshot.index);
                }
                self.snapshots.push(snapshot.clone());
            }
            ItemKind::HardState(state) => self.hard_state = *state,
            ItemKind::Seal(seal) => {
                self.hard_state = seal.statement.hard_state;
                self.doubtful_up_to = seal.statement.doubtful_up_to;
                self.sealed_index = Some(seal.statement.last_index);
                self.may_be_replaced = false;
                self.is_replaced = self.last_index() != seal.statement.last_index;
            }
            _ => {}
        }
    }

    pub(super) fn last_index(&self) -> u64 {
        self.base.or(self.sealed_index).unwrap_or(0) + self.entries.len() as u64
    }

    pub(super) fn newest_snapshot(&self) -> u64 {
        self.snapshots.last().map_or(0, |snapshot| snapshot.index)
    }

    pub(super) fn term(&self, index: u64) -> Option<u64> {
        let entry = self.entries.iter().find(|entry| entry.index == index);
        let snapshot = self.snapshots.last().filter(|snapshot| snapshot.index == index);
        entry.map(|entry| entry.term).or(snapshot.map(|snapshot| snapshot.term))
    }

    pub(super) fn last_term(&self) -> u64 {
        self.term(self.last_index()).unwrap_or(0)
    }

    /// The entries after a snapshot, if they continue it without a gap.
    pub(super) fn entries_after(&self, snapshot: &Snapshot) -> Option<&[Entry]> {
        let Some(base) = self.base else {
            return (self.last_index() <= snapshot.index).then_some(&[]);
        };
        let covered = snapshot.index.checked_sub(base)? as usize;
        self.may_hold(snapshot).then(|| &self.entries[covered..])
    }

    /// The recorded snapshots that the entries reach back to.
    pub(super) fn continued_snapshots(&self) -> impl Iterator<Item = &Snapshot> {
        self.snapshots.iter().filter(|snapshot| Some(snapshot.index) >= self.base)
    }

    pub(super) fn statement(&self) -> Statement {
        Statement {
            hard_state: self.hard_state,
            last_index: self.last_index(),
            doubtful_up_to: self.doubtful_up_to,
            begins_log: false,
        }
    }

    fn may_hold(&self, snapshot: &Snapshot) -> bool {
        snapshot.index <= self.last_index()
            && self.term(snapshot.index).is_none_or(|term| term == snapshot.term)
    }
}

//! The disk of a member: the state that survives a crash, the writes to it, and its damage.

use quorate_drill_kit::Checked;
use quorate_raft::{
    EntryMeta, HardState, IoId, LogIndex, MembershipChange, NodeId, Options, Restored, Snapshot,
    Term,
};

use super::PlainLog;

/// A loss that ends so close to the last truncation undoes it.
const NEAR_TRUNCATION: u64 = 4;

#[derive(Clone, Debug)]
pub struct Disk {
    /// The snapshot is the log's base.
    pub log: PlainLog,
    pub hard_state: HardState,
    /// The last entry that damage may have destroyed.
    pub doubtful: u64,
    /// The latest term of any entry that it has held.
    pub entry_term: Term,
    /// How often it has been damaged.
    pub losses: u32,
    /// The last entry that the latest truncation kept, and the log before that truncation.
    replaced: Option<(u64, PlainLog)>,
}

/// One write on its way to the disk.
#[derive(Clone, Debug)]
pub struct Write {
    pub id: IoId,
    pub snapshot: Option<Box<Snapshot>>,
    /// The index of the first entry, if there are any.
    pub first: u64,
    pub entries: Vec<EntryMeta>,
    pub changes: Vec<(LogIndex, MembershipChange)>,
    pub hard_state: Option<HardState>,
}

impl Disk {
    /// A disk that has only this snapshot.
    pub fn after(snapshot: &Snapshot) -> Disk {
        let hard_state = HardState { term: snapshot.term, vote: None, commit: snapshot.index };
        Disk {
            log: PlainLog::after(snapshot),
            hard_state,
            doubtful: 0,
            entry_term: snapshot.term,
            losses: 0,
            replaced: None,
        }
    }

    /// The disk of a founder, whose first entry has this size.
    pub fn of_founder(founding: &MembershipChange, size: u32) -> Disk {
        let state = Restored::founder(NodeId(1), founding.clone(), size, Options::default());
        let mut disk = Disk { hard_state: state.hard_state, ..Disk::after(&state.snapshot) };
        for (index, change) in &state.changes {
            let meta = state.log.meta(*index).expect("the founding is an entry");
            disk.log.put(index.0, meta, Some(change));
            disk.entry_term = meta.term;
        }
        disk
    }

    pub fn restored(&self, id: NodeId, options: Options) -> Restored {
        Restored {
            id,
            snapshot: self.log.snapshot(self.log.base),
            hard_state: self.hard_state,
            log: self.log.to_log(),
            changes: self.log.changes(self.log.base + 1..=self.log.last()),
            doubtful: LogIndex(self.doubtful),
            options,
        }
    }

    /// Whether a member that starts from it has to abstain.
    pub fn is_in_doubt(&self) -> bool {
        self.hard_state.commit.0.max(self.log.base) < self.doubtful
    }

    /// The end of the log that a member which starts from it may have lost.
    pub fn doubt(&self) -> Option<(Term, LogIndex)> {
        self.is_in_doubt().then_some((self.doubtful_term(), LogIndex(self.doubtful)))
    }

    /// Entries whose term was never durable were not acknowledged, and count only if they are left.
    pub fn doubtful_term(&self) -> Term {
        self.entry_term.min(self.hard_state.term).max(self.log.end().0)
    }

    pub(super) fn write(&mut self, write: &Write) -> Checked {
        if !write.entries.is_empty() && write.first <= self.log.last() {
            self.replaced = Some((write.first - 1, self.log.clone()));
        }
        write.change(&mut self.log)?;
        self.entry_term = self.entry_term.max(self.log.end().0);
        let old = self.hard_state;
        let new = write.hard_state.unwrap_or(old);
        let keeps_vote = new.term > old.term || old.vote.is_none() || new.vote == old.vote;
        ensure!(new.term >= old.term && keeps_vote, "vote-revoked", "a durable vote is revoked");
        let is_possible = old.commit <= new.commit && new.commit.0 <= self.log.last();
        ensure!(is_possible, "written-commit", "the durable commit index becomes {}", new.commit);
        self.hard_state = new;
        Ok(())
    }

    /// Loses the last entries. If they had replaced others, the disk has those others again.
    pub fn lose(&mut self, entries: u64) {
        let last = self.log.last();
        let mut kept = last.saturating_sub(entries).max(self.log.base);
        self.log.truncate_after(kept);
        if let Some((shared, older)) = self.replaced.take()
            && older.base == self.log.base
            && (shared.saturating_sub(NEAR_TRUNCATION)..last).contains(&kept)
        {
            kept = shared;
            self.log = older;
        }
        self.hard_state.commit = self.hard_state.commit.min(LogIndex(kept));
        self.doubtful = self.doubtful.max(last).max(self.log.last());
        self.losses += 1;
    }

    /// Loses everything but the term and the vote.
    pub fn lose_all(&mut self) {
        self.lose(0);
        self.log = PlainLog::after(&Snapshot::default());
        self.hard_state.commit = LogIndex::ZERO;
    }
}

impl Write {
    pub(super) fn change(&self, log: &mut PlainLog) -> Checked {
        if let Some(snapshot) = &self.snapshot {
            ensure!(snapshot.index.0 > log.base, "old-snapshot", "a snapshot replaces a later one");
            *log = PlainLog::after(snapshot);
        }
        for (index, meta) in (self.first..).zip(&self.entries) {
            let fits = log.base < index && index <= log.last() + 1;
            ensure!(fits, "gap-in-log", "entry {index} is written where the log cannot have it");
            let change = self.changes.iter().find(|(at, _)| at.0 == index);
            log.put(index, *meta, change.map(|(_, change)| change));
        }
        Ok(())
    }
}

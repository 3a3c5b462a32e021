//! The driver of one Raft: its disk, the writes under way, and what it has applied.
//!
//! It checks what the driver's contract promises of each effect, however late that is polled.

use quorate_drill::{Breach, Checked};
use quorate_raft::{
    AppendOutcome, Body, Effect, EntryMeta, EntryRange, HardState, IoId, LogIndex,
    MembershipChange, Message, Raft, Snapshot,
};

use super::plain_log::PlainLog;
use quorate_drill::Drill;
use quorate_drill::verdict::require_of;

/// The snapshot is the log's base.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    pub(super) log: PlainLog,
    pub(super) hard: HardState,
    /// The last entry that damage may have destroyed.
    pub(super) doubtful: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Write {
    pub(super) id: IoId,
    /// The write replaces all entries after this one.
    pub(super) keeps: u64,
    snapshot: Option<Box<Snapshot>>,
    entries: Vec<(u64, EntryMeta, Option<MembershipChange>)>,
    hard: HardState,
}

#[derive(Clone)]
pub(super) struct Driver {
    pub(super) raft: Raft,
    pub(super) disk: Disk,
    pub(super) writes: Vec<Write>,
    pub(super) applied: u64,
}

impl Driver {
    /// Takes the next effect. A snapshot leaves the entries up to `committed` as they are.
    pub(super) fn poll(&mut self, committed: u64) -> Result<Option<Effect>, Breach> {
        let Some(effect) = self.raft.poll() else { return Ok(None) };
        match &effect {
            Effect::Persist { id, snapshot, entries, hard_state } => {
                let is_next = self.writes.last().is_none_or(|it| it.id.sequence < id.sequence);
                require_of(is_next, "write-out-of-order", &effect)?;
                let untouched = entries.map_or(id.index.0, |range| range.first.0 - 1);
                self.writes.push(Write {
                    id: *id,
                    keeps: if snapshot.is_some() { committed } else { untouched },
                    snapshot: snapshot.clone(),
                    entries: entries.map_or(Vec::new(), |range| self.look_up(range)),
                    hard: hard_state.unwrap_or(self.issued_hard_state()),
                });
            }
            Effect::Send { message, after } => self.check_message(message, *after)?,
            Effect::Commit(EntryRange { first, last }) => {
                let is_next = first.0 == self.applied + 1 && *first > self.raft.log().base();
                require_of(is_next && last.0 <= self.durable_after(0), "cannot-apply", &effect)?;
                self.applied = last.0;
            }
            Effect::Restore(snapshot) => {
                let possible = self.applied + 1..=self.disk.log.base;
                require_of(possible.contains(&snapshot.index.0), "cannot-apply", &effect)?;
                self.applied = snapshot.index.0;
            }
            _ => {}
        }
        Ok(Some(effect))
    }

    fn look_up(&self, range: EntryRange) -> Vec<(u64, EntryMeta, Option<MembershipChange>)> {
        let entry = |at: LogIndex| {
            let meta = self.raft.log().meta(at).expect("a write names only entries of the log");
            (at.0, meta, self.raft.membership().changes(at, at).next().map(|it| it.1.clone()))
        };
        (range.first.0..=range.last.0).map(LogIndex).map(entry).collect()
    }

    fn check_message(&self, message: &Message, after: Option<IoId>) -> Checked {
        if let Body::Append { previous_index, entries, .. } = &message.body {
            let mut named = (previous_index.0 + 1..).zip(entries);
            let has_all = named.all(|(at, it)| self.raft.log().meta(LogIndex(at)) == Some(*it));
            require_of(has_all, "sends-replaced-entries", message)?;
        }
        require_of(after >= self.awaited(message), "sent-before-durable", message)
    }

    /// The first write after which the disk has all that a message rests on.
    pub(super) fn awaited(&self, message: &Message) -> Option<IoId> {
        let suffices = |count: &usize| {
            let hard = self.writes[..*count].last().map_or(self.disk.hard, |it| it.hard);
            hard.term >= message.term
                && match message.body {
                    Body::RequestVote { .. } | Body::RequestVoteReply { granted: true } => {
                        hard.term > message.term || hard.vote.is_some()
                    }
                    Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                        self.durable_after(*count) >= matched.0
                    }
                    _ => true,
                }
        };
        let count = (0..=self.writes.len()).find(suffices);
        let count = count.expect("all that a message rests on is written");
        self.writes[..count].last().map(|it| it.id)
    }

    /// The last entry that the disk has after so many writes, and that no further one replaces.
    pub(super) fn durable_after(&self, count: usize) -> u64 {
        let (done, further) = self.writes.split_at(count);
        let last = done.last().map_or(self.disk.log.last(), |it| it.id.index.0);
        further.iter().map(|it| it.keeps).fold(last, u64::min)
    }

    pub(super) fn issued_hard_state(&self) -> HardState {
        self.writes.last().map_or(self.disk.hard, |it| it.hard)
    }

    /// Carries out the writes up to this one.
    pub(super) fn complete(&mut self, id: IoId) {
        for write in self.writes.extract_if(.., |it| it.id <= id) {
            self.disk.write_log(&write);
            self.disk.hard = write.hard;
        }
    }

    /// The disk after a crash, which may leave a part of the first write.
    pub(super) fn crashed(&self, drill: &mut Drill) -> Disk {
        let mut disk = self.disk.clone();
        if let Some(mut torn) = self.writes.first().filter(|_| !drill.one_in(3)).cloned() {
            torn.entries.truncate(drill.within(0..=3) as usize);
            disk.write_log(&torn);
        }
        disk
    }
}

impl Disk {
    fn write_log(&mut self, write: &Write) {
        if let Some(snapshot) = &write.snapshot {
            self.log = PlainLog::after(snapshot);
        }
        for (index, meta, change) in &write.entries {
            self.log.put(*index, *meta, change.as_ref());
        }
    }

    /// Loses the end of the log.
    pub(super) fn damage(&mut self, drill: &mut Drill) {
        let last = self.log.last();
        let left = last.saturating_sub(drill.within(0..=4)).max(self.log.base);
        self.doubtful = self.doubtful.max(last);
        self.log.truncate_after(left);
        self.hard.commit = self.hard.commit.min(LogIndex(left));
    }
}

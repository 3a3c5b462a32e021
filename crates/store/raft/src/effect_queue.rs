//! Effects that wait for the driver, in the order in which it should begin them: notices, writes,
//! timers, messages, and last the entries to apply.
//!
//! While effects wait, the member may handle further events that truncate or replace entries. The
//! driver looks entries up when it receives an effect. Therefore no effect here ever names an entry
//! that the log no longer has.

use std::collections::VecDeque;

use crate::configuration::Snapshot;
use crate::events_effects_messages::{AppendOutcome, Body, Effect, EntryRange, Message, TimerKind};
use crate::newtypes::{HardState, IoId, LogIndex};
use crate::pending_writes::{Need, PendingWrites};

/// The effects that were not handed out yet. The common kinds have queues of their own: most of the
/// cost of a small step is moving a few large values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct EffectQueue {
    /// Effects of all kinds that have no field below.
    others: VecDeque<Effect>,
    writes: VecDeque<Write>,
    timers: [bool; 3],
    /// Messages, each with the state that must be durable first. `pop` finds the write to wait for.
    messages: VecDeque<(Message, Need)>,
    commit: Option<EntryRange>,
}

/// [`Effect::Persist`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Write {
    pub(crate) id: IoId,
    pub(crate) snapshot: Option<Box<Snapshot>>,
    pub(crate) entries: Option<EntryRange>,
    pub(crate) hard_state: Option<HardState>,
}

const TIMERS: [TimerKind; 3] = [TimerKind::Election, TimerKind::Jitter, TimerKind::Heartbeat];

impl EffectQueue {
    /// Whether nothing waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.others.is_empty()
            && self.writes.is_empty()
            && self.messages.is_empty()
            && self.timers == [false; 3]
            && self.commit.is_none()
    }

    pub(crate) fn push(&mut self, effect: Effect) {
        self.others.push_back(effect);
    }

    pub(crate) fn write(&mut self, write: Write) {
        self.writes.push_back(write);
    }

    pub(crate) fn set_timer(&mut self, timer: TimerKind) {
        self.timers[timer as usize] = true;
    }

    pub(crate) fn send(&mut self, message: Message, need: Need) {
        self.messages.push_back((message, need));
    }

    /// Adds entries to apply, which follow directly on the earlier ones.
    pub(crate) fn commit(&mut self, range: EntryRange) {
        match &mut self.commit {
            Some(earlier) => earlier.last = range.last,
            none => *none = Some(range),
        }
    }

    /// Adds a snapshot to apply. It replaces the entries to apply that were not handed out yet.
    pub(crate) fn restore(&mut self, snapshot: &Snapshot) {
        self.commit = None;
        self.others.push_back(Effect::Restore(Box::new(snapshot.clone())));
    }

    /// Whether a reset of this timer waits for the driver.
    pub(crate) fn sets_timer(&self, timer: TimerKind) -> bool {
        self.timers[timer as usize]
    }

    /// Removes the writes that were not handed out, the latest first.
    pub(crate) fn take_back_writes(&mut self) -> impl Iterator<Item = Write> + use<> {
        std::mem::take(&mut self.writes).into_iter().rev()
    }

    /// The log was truncated after `last`: removes the messages that send or acknowledge later
    /// entries.
    pub(crate) fn forget_entries_after(&mut self, last: LogIndex) {
        assert!(self.writes.is_empty(), "the writes of truncated entries are taken back first");
        self.messages.retain(|(message, _)| last_named(&message.body) <= last);
    }

    /// Removes the entries to apply that were not handed out.
    pub(crate) fn take_back_commit(&mut self) -> Option<EntryRange> {
        self.commit.take()
    }

    /// Removes the next effect. `io` tracks all writes that were handed out or wait here.
    pub(crate) fn pop(&mut self, io: &PendingWrites) -> Option<Effect> {
        if !self.others.is_empty() {
            return self.others.pop_front();
        }
        if let Some(Write { id, snapshot, entries, hard_state }) = self.writes.pop_front() {
            return Some(Effect::Persist { id, snapshot, entries, hard_state });
        }
        for timer in TIMERS {
            if std::mem::take(&mut self.timers[timer as usize]) {
                return Some(Effect::SetTimer(timer));
            }
        }
        if let Some((message, need)) = self.messages.pop_front() {
            let after = io.awaited(message.term, need);
            return Some(Effect::Send { message, after });
        }
        self.commit.take().map(Effect::Commit)
    }
}

/// The last entry that a message sends or acknowledges.
fn last_named(body: &Body) -> LogIndex {
    match body {
        Body::Append { previous_index, entries, .. } if !entries.is_empty() => {
            LogIndex(previous_index.0 + entries.len() as u64)
        }
        Body::AppendReply(AppendOutcome::Accepted { matched }) => *matched,
        _ => LogIndex::ZERO,
    }
}

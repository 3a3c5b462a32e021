//! The link between a leader and one follower, as somebody who sees its messages can judge it.
//!
//! The configured limits always hold. On a link without a sign of loss, entries go out once and
//! without delay. After a loss the leader may search as it likes, and `calm` bounds what that costs.

use std::collections::VecDeque;

use quorate_drill::Checked;
use quorate_drill::verdict::{at_most, same};
use quorate_raft::{Body, Event, NodeId, TimerKind};

use super::Step;
use super::link::Link;

/// A leader may repeat itself, or hold back, so many times without news from the follower.
const PATIENCE: usize = 4;
/// A leader may prefer a snapshot to so many entries, even if it still has them.
const LONG_LAG: u64 = 64;

#[derive(Clone, Default)]
pub(crate) struct Traffic {
    /// The highest index that was sent.
    pub(crate) sent: u64,
    /// The entry after which the latest append began.
    pub(crate) previous: u64,
    has_begun: bool,
    /// The follower has caught up with all that was sent since the last sign of loss.
    is_sound: bool,
    /// The last index and the bytes of each append that is not acknowledged.
    unanswered: VecDeque<(u64, u64)>,
    /// The leader may take the appends up to here for lost.
    doubted: u64,
    /// The snapshot under way.
    snapshot: Option<u64>,
    /// The snapshot that has arrived, until the follower answers.
    delivered: u64,
    announced: u64,
    /// How often the leader has gone back since the last news.
    repeats: usize,
    /// The rounds that the follower has confirmed since it was last sent an append.
    idle_rounds: usize,
    /// Since it last acknowledged more, a heartbeat interval has ended or has found the window full.
    is_overdue: bool,
    /// It has refused an append since it last confirmed a round.
    has_refused: bool,
    /// An entry that it has just reported as missing.
    gap: Option<u64>,
}

impl Link {
    pub(super) fn judge(&mut self, step: &Step<'_>) -> Checked {
        for message in &step.sent {
            if message.to == self.id {
                self.traffic.has_begun = true;
                self.judge_message(step, &message.body)?;
            }
        }
        let Link { id, traffic, .. } = &*self;
        let last = step.node.log.last();
        let is_told = self.acknowledged < last || traffic.announced >= step.view.commit.0;
        ensure!(is_told, "commit-not-announced", "n{id} has every entry, and not the commit index");
        if !step.node.leads() {
            return Ok(());
        }
        let stalls = match traffic.is_sound {
            true => traffic.sent < last && traffic.has_ample_room(step),
            false => !traffic.has_begun,
        };
        ensure!(!stalls, "append-not-sent", "entries wait although the window of n{id} has room");
        ensure!(
            traffic.gap.is_none(),
            "gap-not-repaired",
            "n{id} reports a gap, and has to wait for it"
        );
        // Each confirmed round shows that one more of the appends before it is lost.
        let is_starved = traffic.idle_rounds > traffic.unanswered.len() + PATIENCE;
        if self.acknowledged == last || traffic.snapshot.is_some() {
            self.traffic.idle_rounds = 0;
        } else {
            ensure!(
                !is_starved,
                "follower-starved",
                "n{id} answers, and gets none of what it lacks"
            );
        }
        self.judge_shown(step)
    }

    fn judge_message(&mut self, step: &Step<'_>, body: &Body) -> Checked {
        let Step { node, view, before, .. } = step;
        let traffic = &mut self.traffic;
        match body {
            Body::Commit { commit } | Body::Heartbeat { commit, .. } => {
                at_most("announced-commit", commit.0, view.commit.0.min(self.ever_acknowledged))?;
                let is_current = commit.0 >= before.commit.min(self.acknowledged);
                ensure!(is_current, "old-commit", "a leader announces an old commit index");
                traffic.announced = traffic.announced.max(commit.0);
            }
            Body::Snapshot(snapshot) => {
                same("sent-snapshot", &**snapshot, &node.log.snapshot(node.disk.log.base))?;
                let is_streaming = traffic.is_sound && !traffic.is_overdue;
                let held = if is_streaming {
                    traffic.sent
                } else {
                    self.acknowledged.max(traffic.delivered)
                };
                let is_far = held < node.log.base || held + LONG_LAG <= snapshot.index.0;
                let is_needed = is_far && traffic.snapshot.is_none();
                ensure!(is_needed, "needless-snapshot", "n{} gets a needless snapshot", self.id);
                traffic.gap = None;
                traffic.snapshot = Some(snapshot.index.0);
                traffic.sent = traffic.sent.max(snapshot.index.0);
                traffic.lose();
            }
            Body::Append { previous_index, previous_term, entries, changes, commit } => {
                let previous = previous_index.0;
                let last = previous + entries.len() as u64;
                same("previous-term", *previous_term, node.log.term(previous))?;
                same("sent-changes", changes, &node.log.changes(previous + 1..=last))?;
                let is_current = before.commit.min(last) <= commit.0 && *commit <= view.commit;
                ensure!(is_current, "old-commit", "an append has a wrong commit index");
                traffic.announced = traffic.announced.max(commit.0.min(last));
                traffic.gap.take_if(|index| previous < *index);
                traffic.previous = previous;
                traffic.idle_rounds = 0;
                if last > previous {
                    let is_needed = previous >= self.acknowledged && traffic.snapshot.is_none();
                    ensure!(is_needed, "needless-entries", "n{} gets needless entries", self.id);
                    traffic.judge_entries(step, previous, last)?;
                }
                traffic.sent = traffic.sent.max(last);
            }
            _ => {}
        }
        Ok(())
    }
}

impl Traffic {
    pub(super) fn note_local_event(&mut self, event: &Event, follower: NodeId) {
        match *event {
            Event::Timer(TimerKind::Heartbeat) if self.is_sound => self.is_overdue = true,
            Event::Timer(TimerKind::Heartbeat) => self.doubt(),
            Event::Unreachable(to) if to == follower => self.lose(),
            Event::SnapshotReport { to, delivered } if to == follower => {
                if let Some(index) = self.snapshot.take() {
                    self.lose();
                    self.delivered = if delivered { index } else { 0 };
                }
            }
            _ => {}
        }
    }

    pub(super) fn note_heartbeat_answer(&mut self, step: &Step<'_>, is_news: bool) {
        self.idle_rounds += usize::from(is_news);
        self.has_refused &= !is_news;
        self.is_overdue |= !self.has_ample_room(step);
        self.doubt();
    }

    pub(super) fn note_acceptance(&mut self, step: &Step<'_>, acknowledged: u64, is_news: bool) {
        self.delivered = 0;
        self.unanswered.retain(|(last, _)| *last > acknowledged);
        self.snapshot.take_if(|index| acknowledged >= step.node.log.base.min(*index));
        if !self.is_sound {
            self.doubt();
        }
        if is_news {
            self.is_sound |= acknowledged >= self.sent;
            self.sent = self.sent.max(acknowledged);
            self.is_overdue = false;
        }
    }

    pub(super) fn note_damage(&mut self, committed: u64) {
        self.announced = self.announced.min(committed);
        self.snapshot = None;
    }

    fn doubt(&mut self) {
        self.doubted = self.sent;
        self.repeats = 0;
    }

    pub(super) fn lose(&mut self) {
        self.is_sound = false;
        self.delivered = 0;
        self.doubt();
    }

    /// One loss is repaired at once. After several, a leader may wait to avoid a flood.
    pub(super) fn note_refusal(&mut self, index: u64, acknowledged: u64) {
        if self.is_sound && index <= acknowledged {
            return;
        }
        self.gap = (self.is_sound && !self.has_refused).then_some(index);
        // One loss has all later appends refused, and those refusals are no news.
        let repeats = if self.is_sound || index == self.previous { 0 } else { self.repeats };
        self.has_refused = true;
        self.sent = self.sent.max(index);
        self.lose();
        self.repeats = repeats;
    }

    fn judge_entries(&mut self, step: &Step<'_>, previous: u64, last: u64) -> Checked {
        let limits = &step.node.options;
        let bytes = step.node.log.bytes(previous, last);
        at_most("entries-in-message", last - previous, limits.max_entries_per_message as u64)?;
        if last - previous > 1 {
            at_most("bytes-in-message", bytes, limits.max_bytes_per_message)?;
        }
        if self.unanswered.back().is_some_and(|(end, _)| previous < *end) {
            self.repeats += 1;
            let has_cause = (!self.is_sound || self.is_overdue) && self.repeats <= PATIENCE;
            ensure!(has_cause, "sent-again", "entries are sent again without a sign of loss");
            self.is_sound = false;
            self.unanswered.clear();
            self.doubted = 0;
        }
        let (messages, under_way) = self.under_way_after(self.doubted);
        let fits = messages < limits.max_inflight_messages && under_way < limits.max_inflight_bytes;
        ensure!(messages == 0 || fits, "beyond-the-window", "an append exceeds the window");
        self.unanswered.push_back((last, bytes));
        Ok(())
    }

    /// The number and the bytes of the unanswered appends that end after this index.
    fn under_way_after(&self, index: u64) -> (usize, u64) {
        let later = self.unanswered.iter().filter(|(last, _)| *last > index);
        later.fold((0, 0), |(count, sum), (_, bytes)| (count + 1, sum + bytes))
    }

    /// A leader may keep a reserve, or wait for a fuller message, once it uses a quarter of its window.
    fn has_ample_room(&self, step: &Step<'_>) -> bool {
        let limits = &step.node.options;
        let (messages, bytes) = self.under_way_after(0);
        let with_next = bytes.saturating_add(limits.max_bytes_per_message);
        messages == 0
            || (messages < limits.max_inflight_messages / 4
                && with_next < limits.max_inflight_bytes / 4)
    }
}

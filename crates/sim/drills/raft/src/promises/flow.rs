//! The link between a leader and one follower, as somebody who sees its messages can judge it.
//!
//! The configured limits always hold. On a link without a sign of loss, entries go out once and
//! without delay. After a loss the leader may search as it likes, and `calm` bounds what that costs.

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{at_most, same};
use quorate_raft::Body;

use super::ObservedStep;
use super::link::Link;
use super::traffic::Traffic;

/// A leader may repeat itself, or hold back, so many times without news from the follower.
const MAX_TURNS_WITHOUT_NEWS: usize = 4;
/// A leader may prefer a snapshot to so many entries, even if it still has them.
const LONG_LAG: u64 = 64;

impl Link {
    pub(super) fn judge(&mut self, step: &ObservedStep<'_>) -> Checked {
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
        let is_starved = traffic.idle_rounds > traffic.unanswered.len() + MAX_TURNS_WITHOUT_NEWS;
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

    fn judge_message(&mut self, step: &ObservedStep<'_>, body: &Body) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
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
    fn judge_entries(&mut self, step: &ObservedStep<'_>, previous: u64, last: u64) -> Checked {
        let limits = &step.node.options;
        let bytes = step.node.log.bytes(previous, last);
        at_most("entries-in-message", last - previous, limits.max_entries_per_message as u64)?;
        if last - previous > 1 {
            at_most("bytes-in-message", bytes, limits.max_bytes_per_message)?;
        }
        if self.unanswered.back().is_some_and(|(end, _)| previous < *end) {
            self.repeats += 1;
            let has_cause =
                (!self.is_sound || self.is_overdue) && self.repeats <= MAX_TURNS_WITHOUT_NEWS;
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
}

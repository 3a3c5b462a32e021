//! Flow control, as an observer of the link between a leader and one follower can judge it.
//!
//! A leader sends each entry once, in full messages, and as soon as the window has room. It goes
//! back only for a sign of loss. Then it sends one probe at a time, until the follower accepts one.

use quorate_drill::Checked;
use quorate_raft::{AppendOutcome, Body, LogIndex, Options, Progress, ProgressState, Snapshot};

use super::plain_log::PlainLog;
use quorate_drill::verdict::{require_of, same};

/// What a leader has for its followers.
pub(super) struct Source<'a> {
    pub(super) log: &'a PlainLog,
    pub(super) snapshot: &'a Snapshot,
    pub(super) commit: u64,
    pub(super) limits: &'a Options,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    pub(super) acknowledged: u64,
    pub(super) round: u64,
    /// The follower has not answered since the last check of the quorum.
    pub(super) is_silent: bool,
    /// This step has to send the entries and the commit index that the follower lacks.
    pub(super) owes_news: bool,
    /// This step has to send an append, even an empty one.
    pub(super) owes_append: bool,
    /// The entry after which the next append begins.
    position: u64,
    /// The follower has accepted an append since the last sign of loss.
    is_streaming: bool,
    /// The last index and the bytes of each append that counts as under way.
    unanswered: Vec<(u64, u64)>,
    snapshot_under_way: Option<u64>,
    announced_commit: u64,
    /// Refusals end a stream only once between two answers to heartbeats. After that, this is the
    /// highest index that was refused.
    deferred_refusal: Option<u64>,
}

impl Link {
    pub(super) fn new(position: u64) -> Link {
        Link { position, ..Link::default() }
    }

    pub(super) fn answered(&mut self, outcome: AppendOutcome, log: &PlainLog) {
        self.is_silent = false;
        match outcome {
            AppendOutcome::Accepted { matched } => self.accepted(matched.0, log),
            AppendOutcome::Rejected { previous_index, hint_index, hint_term } => {
                self.refused(previous_index.0, log.possible_agreement(hint_index.0, hint_term));
            }
            AppendOutcome::Lost { committed, doubtful } => {
                self.owes_append = true;
                if self.acknowledged <= doubtful.0 {
                    self.acknowledged = self.acknowledged.min(committed.0);
                    self.announced_commit = self.announced_commit.min(committed.0);
                    self.probe_at(committed.0);
                }
            }
        }
    }

    fn accepted(&mut self, matched: u64, log: &PlainLog) {
        self.acknowledged = self.acknowledged.max(matched);
        if self.is_streaming {
            self.position = self.position.max(matched);
            self.unanswered.retain(|(last, _)| *last > matched);
        } else if self.snapshot_under_way.is_none_or(|it| self.acknowledged >= it.min(log.base)) {
            self.probe_at(self.acknowledged);
            self.is_streaming = true;
        }
    }

    fn refused(&mut self, index: u64, agreement: u64) {
        if !self.is_streaming {
            if self.snapshot_under_way.is_none() && index == self.position {
                self.probe_at(agreement.min(index.saturating_sub(1)).max(self.acknowledged));
                self.owes_append = true;
            }
        } else if index > self.acknowledged {
            if let Some(highest) = &mut self.deferred_refusal {
                *highest = index.max(*highest);
                return;
            }
            self.deferred_refusal = Some(0);
            self.message_lost();
            self.owes_append = true;
        }
    }

    /// An answer to a heartbeat makes room for one more append, since the others may be lost.
    pub(super) fn confirmed(&mut self, round: u64, last: u64, limits: &Options) {
        self.is_silent = false;
        self.round = self.round.max(round);
        self.owes_append = self.acknowledged < last;
        if self.deferred_refusal.take() > Some(self.acknowledged) {
            self.message_lost();
        }
        if !self.has_room(limits) && !self.unanswered.is_empty() {
            self.unanswered.remove(0);
        }
    }

    pub(super) fn message_lost(&mut self) {
        if self.is_streaming {
            self.probe_at(self.acknowledged);
        }
    }

    /// The snapshot counts as a probe that is not answered yet.
    pub(super) fn snapshot_ended(&mut self, delivered: bool) {
        if let Some(index) = self.snapshot_under_way {
            self.probe_at(self.acknowledged.max(if delivered { index } else { 0 }));
            self.unanswered.push((index, 0));
        }
    }

    fn probe_at(&mut self, position: u64) {
        self.position = position;
        self.is_streaming = false;
        self.snapshot_under_way = None;
        self.unanswered.clear();
    }

    fn bytes_under_way(&self) -> u64 {
        self.unanswered.iter().map(|(_, bytes)| bytes).sum()
    }

    fn has_room(&self, limits: &Options) -> bool {
        let fits = self.unanswered.len() < limits.max_inflight_messages
            && self.bytes_under_way() < limits.max_inflight_bytes;
        self.snapshot_under_way.is_none()
            && (self.unanswered.is_empty() || (self.is_streaming && fits))
    }

    /// Judges an append, a snapshot or the announcement of a commit.
    pub(super) fn sent(&mut self, body: &Body, source: &Source<'_>) -> Checked {
        if let Body::Commit { commit } = body {
            require_of(commit.0 > self.announced_commit, "needless-commit", body)?;
            self.announced_commit = commit.0;
            return same("announced-commit", commit.0, source.commit.min(self.acknowledged));
        }
        require_of(self.has_room(source.limits), "beyond-the-window", body)?;
        let may_be_empty = std::mem::take(&mut self.owes_append);
        if self.position < source.log.base {
            self.probe_at(self.position);
            self.snapshot_under_way = Some(source.snapshot.index.0);
            return same("snapshot", body, &Body::Snapshot(Box::new(source.snapshot.clone())));
        }
        let (last, due) = source.fullest_append(self.position);
        same("append", body, &due)?;
        require_of(last > self.position || may_be_empty, "needless-append", body)?;
        self.announced_commit = self.announced_commit.max(source.commit.min(last));
        if last > self.position || !self.is_streaming {
            self.unanswered.push((last, source.log.bytes(self.position + 1..=last)));
        }
        if self.is_streaming {
            self.position = last;
        }
        Ok(())
    }

    /// Judges what a step has left unsent.
    pub(super) fn end_step(&mut self, source: &Source<'_>) -> Checked {
        // A stream never waits. A probe after a reported loss waits for the next occasion.
        let is_due = self.owes_news || self.is_streaming;
        let owes = self.owes_append || (is_due && self.position < source.log.last());
        require_of(!owes || !self.has_room(source.limits), "append-not-sent", self)?;
        let is_announced = self.announced_commit >= source.commit.min(self.acknowledged);
        require_of(is_announced || !self.owes_news, "commit-not-announced", self)?;
        self.owes_news = false;
        self.owes_append = false;
        Ok(())
    }

    /// Whether the leader's view agrees with the messages.
    pub(super) fn is_shown_by(&self, shown: &Progress) -> bool {
        let has_window = match &shown.state {
            ProgressState::Replicate { inflight } => {
                self.is_streaming
                    && inflight.len() == self.unanswered.len()
                    && inflight.is_empty() == self.unanswered.is_empty()
                    && inflight.bytes() == self.bytes_under_way()
            }
            ProgressState::Probe { .. } => !self.is_streaming && shown.next.0 == self.position + 1,
            ProgressState::Snapshot { index } => self.snapshot_under_way == Some(index.0),
        };
        has_window
            && shown.matched.0 == self.acknowledged
            && shown.confirmed_round == self.round
            && shown.active != self.is_silent
            && shown.refused.0 <= self.deferred_refusal.unwrap_or(0)
    }
}

impl Source<'_> {
    /// The longest append after this index that the limits allow, and its last index.
    fn fullest_append(&self, previous: u64) -> (u64, Body) {
        let first = previous + 1;
        let fits = |last: &u64| {
            *last == first || self.log.bytes(first..=*last) <= self.limits.max_bytes_per_message
        };
        let allowed = (first..=self.log.last()).take(self.limits.max_entries_per_message);
        let last = previous + allowed.take_while(fits).count() as u64;
        let append = Body::Append {
            previous_index: LogIndex(previous),
            previous_term: self.log.term(previous),
            entries: (first..=last).map(|index| self.log.at(index).meta).collect(),
            changes: self.log.changes(first..=last),
            commit: LogIndex(self.commit),
        };
        (last, append)
    }
}

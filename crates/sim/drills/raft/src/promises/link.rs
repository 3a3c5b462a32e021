//! What one follower has told its leader.

use quorate_drill_kit::Checked;
use quorate_raft::{AppendOutcome, Body, Configuration, NodeId, TimerKind};

use super::ObservedStep;
use super::traffic::Traffic;
use crate::group_rules::is_quorum;

/// A follower that is silent for a whole election timeout no longer counts. This allows twice that.
pub(super) const MAX_SILENT_TIMEOUTS: u32 = 2;

#[derive(Clone)]
pub(crate) struct Link {
    pub(super) id: NodeId,
    /// What the follower has acknowledged, less what it has reported as lost.
    pub(crate) acknowledged: u64,
    pub(super) ever_acknowledged: u64,
    pub(super) round: u64,
    /// This step has raised `acknowledged`.
    pub(super) has_advanced: bool,
    /// This step has raised `round`.
    pub(super) has_confirmed: bool,
    /// It has answered, or was added, within the present election timeout.
    pub(super) has_answered: bool,
    pub(super) silent_timeouts: u32,
    pub(crate) traffic: Traffic,
}

impl Link {
    pub(super) fn new(id: NodeId, is_added: bool) -> Link {
        Link {
            id,
            acknowledged: 0,
            ever_acknowledged: 0,
            round: 0,
            has_advanced: false,
            has_confirmed: false,
            has_answered: is_added,
            silent_timeouts: 0,
            traffic: Traffic::default(),
        }
    }

    pub(super) fn note(&mut self, step: &ObservedStep<'_>) {
        self.has_advanced = false;
        self.has_confirmed = false;
        if step.fires(TimerKind::Election) {
            self.has_answered = false;
            self.silent_timeouts += 1;
        }
        match step.heard {
            Some((_, Body::PreVote { .. } | Body::RequestVote { .. })) => {}
            Some((from, body)) if from == self.id => self.note_message(step, body),
            _ => self.traffic.note_local_event(step.event, self.id),
        }
    }

    fn note_message(&mut self, step: &ObservedStep<'_>, body: &Body) {
        self.silent_timeouts = 0;
        match *body {
            Body::HeartbeatReply { round } => {
                self.has_confirmed = round > self.round;
                self.round = self.round.max(round);
                self.traffic.note_heartbeat_answer(step, self.has_confirmed);
            }
            Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                self.has_advanced = matched.0 > self.acknowledged;
                self.acknowledged = self.acknowledged.max(matched.0);
                self.ever_acknowledged = self.ever_acknowledged.max(matched.0);
                self.traffic.note_acceptance(step, self.acknowledged, self.has_advanced);
            }
            Body::AppendReply(AppendOutcome::Rejected { previous_index, .. }) => {
                self.traffic.note_refusal(previous_index.0, self.acknowledged);
            }
            Body::AppendReply(AppendOutcome::Lost { committed, doubtful }) => {
                if self.acknowledged <= doubtful.0 {
                    self.acknowledged = self.acknowledged.min(committed.0);
                    self.traffic.note_damage(committed.0);
                }
                self.traffic.lose();
            }
            _ => return,
        }
        self.has_answered = true;
    }

    /// The member chooses successors and admits changes by what the view shows of followers.
    pub(super) fn judge_shown(&self, step: &ObservedStep<'_>) -> Checked {
        let is_true = step.view.progress.iter().any(|shown| {
            shown.id == self.id
                && self.acknowledged <= shown.matched.0
                && shown.matched.0 <= self.ever_acknowledged
                && shown.confirmed_round == self.round
                && (shown.active || !self.has_answered)
                && (!shown.active || self.silent_timeouts <= MAX_SILENT_TIMEOUTS)
        });
        ensure!(
            is_true,
            "progress",
            "a leader shows other progress than n{} has reported",
            self.id
        );
        Ok(())
    }
}

pub(super) fn has_quorum(
    group: &Configuration,
    links: &[Link],
    leader_counts: bool,
    counts: &dyn Fn(&Link) -> bool,
) -> bool {
    is_quorum(group, &|id| links.iter().find(|it| it.id == id).map_or(leader_counts, counts))
}

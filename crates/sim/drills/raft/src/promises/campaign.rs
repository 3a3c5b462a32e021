//! A member stands when the group needs it, and wins with a quorum (§5.2; dissertation 4.2.2, 9.6).

use std::collections::BTreeSet;

use quorate_drill_kit::{Checked, Drill};
use quorate_raft::{Body, Effect, NodeId, Raft, RaftEvent, Role, TimerKind};

use super::ObservedStep;
use super::voter::Voter;
use crate::group_rules::{is_quorum, votes};

/// A member may leave so many election timeouts to others, as one of low priority might.
const MAX_PASSED_TURNS: usize = 4;

/// The answers to a member's latest question. A voter may have given both.
#[derive(Clone, Default)]
pub(super) struct Campaign {
    granted: BTreeSet<NodeId>,
    refused: BTreeSet<NodeId>,
}

impl Campaign {
    pub(super) fn judge(
        &mut self,
        drill: &mut Drill,
        step: &ObservedStep<'_>,
        voter: &Voter,
    ) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
        let is_answer = self.note_answer(step);
        let is_asked = matches!(step.heard, Some((_, Body::TimeoutNow)));
        let is_whole = node.trusts(before.end);
        let stands = step.has_new_term() && view.vote == Some(node.id);
        let canvasses = step.sent.iter().any(|it| matches!(it.body, Body::PreVote { .. }));
        if stands || canvasses {
            let has_cause = match stands {
                true if is_asked => is_eligible(step),
                true => self.has_quorum(step, true),
                false => !voter.is_loyal && (is_eligible(step) || voter.has_refused),
            };
            ensure!(has_cause && is_whole, "stands", "a member stands without the right to");
            judge_questions(step, is_asked)?;
            if !is_eligible(step) {
                drill.mark("raft-drill:learner-stands");
            }
            *self = Campaign::default();
        } else if view.role != Role::Leader && is_whole && node.applied == view.commit.0 {
            let is_own_leader = step.heard.is_some_and(|(from, _)| view.leader == Some(from));
            let is_deaf = is_asked && is_own_leader && votes(&before.group, node.id);
            ensure!(!is_deaf, "successor-stays", "a voter that is asked to stand does not");
            if is_needed(step, voter) {
                ensure!(will_stand(node.raft()), "never-stands", "a needed candidate never stands");
            }
        }
        self.judge_count(step, is_answer)
    }

    fn judge_count(&self, step: &ObservedStep<'_>, is_answer: bool) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
        let has_own_vote = view.durable.term == view.term && view.durable.vote == Some(node.id);
        match view.role {
            Role::Leader if before.role != Role::Leader => {
                // An answer proves that the request has left, after its own vote was durable.
                let has_own_vote = has_own_vote || !self.granted.is_empty();
                let has_won = before.role == Role::Candidate && self.has_quorum(step, has_own_vote);
                ensure!(has_won, "leads-unelected", "a member leads without a quorum of votes");
            }
            Role::PreCandidate | Role::Candidate
                if has_own_vote || view.role != Role::Candidate =>
            {
                let agrees = |id| self.granted.contains(&id) && !self.refused.contains(&id);
                let has_won = is_quorum(&before.group, &|id| id == node.id || agrees(id));
                ensure!(!has_won, "win-missed", "a candidate with a quorum goes on waiting");
            }
            Role::Follower if is_answer && !step.has_new_term() => {
                let can_win = is_quorum(&before.group, &|id| !self.refused.contains(&id));
                ensure!(!can_win, "gives-up", "a candidate gives up while it can win");
            }
            _ => {}
        }
        Ok(())
    }

    fn note_answer(&mut self, step: &ObservedStep<'_>) -> bool {
        let RaftEvent::Message(message) = step.event else { return false };
        let term = step.before.term;
        let granted = match (step.before.role, &message.body) {
            (Role::PreCandidate, Body::PreVoteReply { campaign, granted })
                if *campaign == term.next() =>
            {
                granted
            }
            (Role::Candidate, Body::RequestVoteReply { granted }) if message.term == term => {
                granted
            }
            _ => return false,
        };
        let answers = if *granted { &mut self.granted } else { &mut self.refused };
        answers.insert(message.from);
        true
    }

    fn has_quorum(&self, step: &ObservedStep<'_>, has_own_vote: bool) -> bool {
        let counts = |id| self.granted.contains(&id) || (has_own_vote && id == step.node.id);
        is_quorum(&step.before.group, &counts)
    }
}

/// Whether the member votes in a group that may be in force once the outcome of its log is known.
fn is_eligible(step: &ObservedStep<'_>) -> bool {
    step.node.log.groups_since(step.view.commit.0).any(|group| votes(group, step.node.id))
}

/// Whether the step shows that perhaps nobody else can win.
fn is_needed(step: &ObservedStep<'_>, voter: &Voter) -> bool {
    let ObservedStep { node, view, before, .. } = step;
    match step.heard {
        // This learner has to refuse a candidate that may have all committed entries.
        Some((_, &Body::PreVote { last_index, last_term, .. })) => {
            let committed = (node.log.term(view.commit.0), view.commit);
            voter.is_free
                && before.group.learners.contains(&node.id)
                && (committed..before.end).contains(&(last_term, last_index))
        }
        _ => step.fires(TimerKind::Jitter) && before.has_timed_out && is_eligible(step),
    }
}

fn will_stand(raft: &Raft) -> bool {
    let mut raft = raft.clone();
    let timers = [TimerKind::Election, TimerKind::Jitter].repeat(MAX_PASSED_TURNS);
    timers.into_iter().any(|timer| {
        raft.handle(RaftEvent::Timer(timer));
        let effects = Vec::from_iter(std::iter::from_fn(|| raft.poll()));
        effects.iter().any(|effect| !matches!(effect, Effect::SetTimer(_)))
    })
}

/// Every voter is asked, and is told the truth.
fn judge_questions(step: &ObservedStep<'_>, transfer: bool) -> Checked {
    let (last_term, last_index) = step.node.log.end();
    let question = match step.view.role {
        Role::Candidate => Body::RequestVote { last_index, last_term, transfer },
        _ => Body::PreVote { last_index, last_term, priority: step.node.options.priority },
    };
    let group = &step.before.group;
    for &id in group.voters.iter().chain(&group.outgoing) {
        let is_asked = id == step.node.id || step.sends(id, |body| *body == question);
        ensure!(is_asked, "voter-not-asked", "n{id} gets no true request for its vote");
    }
    Ok(())
}

//! A follower keeps what a leader gives it, and claims no more than it knows (§5.3, §7).

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_raft::{AppendOutcome, Body, Effect, LogIndex, Message, NodeId, RaftEvent, Role, Term};

use super::ObservedStep;
use crate::harness::{Node, PlainLog};

#[derive(Clone)]
pub(super) struct Follower {
    /// Up to here its log is known to equal that of this term's leader.
    proven: u64,
    /// The highest commit index that it was told.
    announced: u64,
    /// The last entry that it may have lost, and its term at that time.
    loss: (u64, Term),
}

/// The last entry of an append or a snapshot that a log has. None if the two do not join.
pub(super) fn shared(log: &PlainLog, event: &RaftEvent) -> Option<u64> {
    let RaftEvent::Message(Message { body, .. }) = event else { return None };
    match body {
        Body::Append { previous_index, previous_term, entries, .. } => {
            let named = (previous_index.0 + 1..).zip(entries);
            let known = named.take_while(|(at, it)| log.covers(*at, it.term)).count() as u64;
            log.covers(previous_index.0, *previous_term).then_some(previous_index.0 + known)
        }
        Body::Snapshot(it) => log.covers(it.index.0, it.term).then_some(it.index.0),
        _ => None,
    }
}

impl Follower {
    pub(super) fn new(node: &Node) -> Follower {
        Follower { proven: 0, announced: 0, loss: (node.disk.doubtful, node.disk.doubtful_term()) }
    }

    pub(super) fn judge(&mut self, drill: &mut Drill, step: &ObservedStep<'_>) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
        if step.has_new_term() {
            self.proven = 0;
        }
        if let Some((from, body)) = step.heard {
            self.judge_request(drill, step, from, body)?;
        }
        if let RaftEvent::Message(Message { from, body: Body::Heartbeat { round, .. }, .. }) =
            *step.event
        {
            // A leader of an earlier term has to learn the later one, and must not feel confirmed.
            let confirms = step.sends(from, |body| *body == Body::HeartbeatReply { round });
            let is_right = confirms == step.heard.is_some() && step.sends(from, |_| true);
            ensure!(is_right, "heartbeat-answer", "a heartbeat gets a wrong answer or none");
        }
        let (last_term, last) = node.log.end();
        // Only this term's leader makes entries of this term.
        self.proven = if last_term == view.term { last.0 } else { self.proven.max(before.commit) };
        let commit = view.commit.0;
        if commit != before.commit && before.role != Role::Leader && !node.leads() {
            let is_known = before.commit < commit && commit <= self.announced.min(self.proven);
            ensure!(is_known, "commits-unproven", "a follower commits {commit} without proof");
        }
        same("abstention", view.abstains, commit < self.loss.0 && last_term <= self.loss.1)?;
        same("doubt", node.doubt(), view.abstains.then_some((self.loss.1, LogIndex(self.loss.0))))?;
        for message in &step.sent {
            if let Body::AppendReply(outcome) = message.body {
                self.judge_claim(drill, step, outcome)?;
            }
        }
        Ok(())
    }

    fn judge_request(
        &mut self,
        drill: &mut Drill,
        step: &ObservedStep<'_>,
        from: NodeId,
        body: &Body,
    ) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
        let answers = || step.sends(from, |body| matches!(body, Body::AppendReply(_)));
        // The commit index that is told, and how much of the log the member has to have afterwards.
        let (commit, taken) = match *body {
            Body::Append { commit, .. } if before.shared.is_none() => {
                ensure!(answers(), "no-refusal", "an append that does not fit gets no answer");
                (commit.0, 0)
            }
            Body::Append { previous_index, ref entries, ref changes, commit, .. } => {
                let last = previous_index.0 + entries.len() as u64;
                let is_stored = entries.last().is_none_or(|it| node.log.covers(last, it.term));
                self.proven = self.proven.max(if is_stored { last } else { 0 });
                // An append that begins among the committed entries is late, and may be passed over.
                let is_late = previous_index.0 < before.commit;
                let taken = if is_late { last.min(before.commit) } else { last };
                judge_storage(step, from, last, taken)?;
                if !is_late {
                    same(
                        "stored-changes",
                        &node.log.changes(previous_index.0 + 1..=last),
                        changes,
                    )?;
                }
                (commit.0, taken)
            }
            Body::Snapshot(ref snapshot) => {
                let index = snapshot.index.0;
                if before.shared.is_none() {
                    drill.mark("raft-drill:snapshot-installed");
                    same("installed", &node.log.snapshot(node.log.base), &**snapshot)?;
                }
                self.proven = self.proven.max(index);
                judge_storage(step, from, index, index)?;
                (index, index)
            }
            // These name only acknowledged entries, so a member that lacks one has lost it.
            Body::Commit { commit } | Body::Heartbeat { commit, .. } => {
                if commit > before.end.1 {
                    self.loss = (self.loss.0.max(commit.0), view.term);
                }
                let is_in_doubt = before.commit < self.loss.0 && before.end.0 <= self.loss.1;
                let taken = if is_in_doubt { 0 } else { commit.0 };
                self.proven = self.proven.max(taken);
                (commit.0, taken)
            }
            _ => return Ok(()),
        };
        self.announced = self.announced.max(commit);
        ensure!(view.commit.0 >= commit.min(taken), "commit-ignored", "a commit index is ignored");
        let follows = view.leader == Some(from) || !step.is_addressed_by_leader();
        ensure!(follows, "leader-unknown", "a member does not follow the leader that it hears");
        Ok(())
    }

    fn judge_claim(
        &self,
        drill: &mut Drill,
        step: &ObservedStep<'_>,
        outcome: AppendOutcome,
    ) -> Checked {
        let ObservedStep { node, view, .. } = step;
        let is_true = match outcome {
            AppendOutcome::Accepted { matched } => matched.0 <= self.proven,
            AppendOutcome::Rejected { .. } if step.heard.is_none() => true,
            // Without a conflict there is no reason to have committed entries sent again.
            AppendOutcome::Rejected { previous_index, hint_index, .. } => {
                let has_conflict = previous_index <= step.before.end.1;
                (has_conflict || view.commit <= hint_index) && hint_index.0 <= node.log.last()
            }
            AppendOutcome::Lost { committed, doubtful } => {
                drill.mark("raft-drill:loss-reported");
                view.abstains && committed.0 <= self.proven && doubtful.0 >= self.loss.0
            }
        };
        ensure!(is_true, "false-answer", "a follower's answer misleads its leader\n{outcome:?}");
        Ok(())
    }
}

/// A message up to `last` is acknowledged up to `taken`, and replaces only entries that differ.
fn judge_storage(step: &ObservedStep<'_>, leader: NodeId, last: u64, taken: u64) -> Checked {
    let acknowledges = |body: &Body| match body {
        Body::AppendReply(AppendOutcome::Accepted { matched }) => matched.0 >= taken,
        _ => false,
    };
    ensure!(step.sends(leader, acknowledges), "no-acknowledgement", "{taken} is not acknowledged");
    let Some(shared) = step.before.shared else { return Ok(()) };
    // A crash in the middle of such a write would lose entries that may be acknowledged.
    let rewrites = step.effects.iter().any(|effect| match effect {
        Effect::Persist { snapshot: Some(_), .. } => last < step.before.end.1.0,
        Effect::Persist { entries: Some(range), .. } => range.first.0 <= shared,
        _ => false,
    });
    ensure!(!rewrites, "rewrites", "a follower replaces entries that equal its leader's");
    Ok(())
}

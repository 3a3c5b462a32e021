//! Terms and votes (§5.1, §5.2, §5.4.1), and the loyalty on which a leader relies (dissertation 9.6).

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::same;
use quorate_raft::{Body, LogIndex, Message, RaftEvent, Role, Term, TimerKind};

use super::ObservedStep;
use crate::group_rules::votes;
use crate::harness::Node;

/// A priority must not keep a group without a leader, so a member that has stood in vain so often
/// has to yield. It may yield earlier: `calm` checks that priorities decide an election.
const MAX_TURNS: u32 = 3;

#[derive(Clone)]
pub(super) struct Voter {
    /// A leader may rely on this member to elect nobody.
    pub(super) is_loyal: bool,
    /// Its election timeout has passed since it last heard a leader, led or voted for another.
    pub(super) is_free: bool,
    /// How often in a row it has stood without a result. Voters that refuse it would also refuse
    /// those that it outranks, so after a defeat its priority keeps nobody from leading.
    turns: u32,
    /// It has refused a candidate since it last heard a leader.
    pub(super) has_refused: bool,
}

impl Voter {
    pub(super) fn new(node: &Node) -> Voter {
        // The term of a founding entry has no leader.
        let leaderless = u64::from(node.log.at(node.log.base).group.voters.is_empty());
        let is_loyal = node.options.lease_reads && node.raft().term().0 > leaderless;
        Voter { is_loyal, is_free: false, turns: 0, has_refused: false }
    }

    pub(super) fn judge(&mut self, step: &ObservedStep<'_>) -> Checked {
        if let RaftEvent::Message(message) = step.event {
            self.judge_term(step, message)?;
            self.judge_answer(step, message)?;
        }
        let ObservedStep { view, node, .. } = step;
        if step.fires(TimerKind::Election) && step.before.role != Role::Leader {
            self.is_loyal = false;
            self.is_free = true;
        } else if step.is_addressed_by_leader() {
            *self = Voter { is_loyal: true, is_free: false, turns: 0, has_refused: false };
        } else if step.has_new_term() || view.vote != step.before.vote {
            // Only a lease outlasts its term, and a transfer ends that too.
            self.is_loyal &= node.options.lease_reads && view.vote.is_none();
            self.is_free &= view.vote.is_none_or(|vote| vote == node.id);
        }
        self.is_free &= view.leader.is_none();
        let has_turn = step.fires(TimerKind::Jitter) && step.before.has_timed_out;
        let stands = matches!(view.role, Role::PreCandidate | Role::Candidate);
        self.turns = if stands { self.turns + u32::from(has_turn) } else { 0 };
        let is_stale = has_turn && !node.leads() && view.leader.is_some();
        ensure!(!is_stale, "silent-leader-kept", "a member still names a leader that is silent");
        Ok(())
    }

    fn is_bound(&self, step: &ObservedStep<'_>) -> bool {
        self.is_loyal || step.before.role == Role::Leader
    }

    fn judge_term(&self, step: &ObservedStep<'_>, message: &Message) -> Checked {
        let ObservedStep { view, before, .. } = step;
        let is_ignored = match message.body {
            Body::PreVote { .. } => true,
            Body::RequestVote { transfer: false, .. } if self.is_bound(step) => true,
            Body::PreVoteReply { .. } => false,
            _ => step.heard.is_none(),
        };
        if is_ignored {
            let found =
                (view.term, view.vote, view.commit.0, step.node.log.end(), step.node.leads());
            let led = before.role == Role::Leader;
            same("disturbed", found, (before.term, before.vote, before.commit, before.end, led))?;
        } else if view.term.0 < message.term.0 {
            let is_optional = matches!(
                message.body,
                Body::RequestVote { .. } | Body::PreVoteReply { granted: true, .. }
            );
            let is_known = step.is_addressed_by_leader() || before.group.contains(message.from);
            ensure!(is_optional || !is_known, "term-ignored", "a later term is ignored");
        }
        Ok(())
    }

    fn judge_answer(&mut self, step: &ObservedStep<'_>, request: &Message) -> Checked {
        let ObservedStep { node, before, .. } = step;
        let is_fit =
            |end: (Term, LogIndex)| step.heard.is_some() && end >= before.end && node.trusts(end);
        let (grant, may, must) = match request.body {
            Body::PreVote { last_index, last_term, priority } => {
                let end = (last_term, last_index);
                let outranks = end == before.end
                    && node.options.priority > priority
                    && votes(&before.group, node.id);
                let may = is_fit(end) && !self.is_bound(step);
                // Rivals may break their tie in any way.
                let is_rival = before.role != Role::Follower && end == before.end;
                let may_insist = if outranks { self.turns < MAX_TURNS } else { is_rival };
                let grant = Body::PreVoteReply { campaign: request.term.next(), granted: true };
                (grant, may, self.is_free && !may_insist)
            }
            Body::RequestVote { last_index, last_term, transfer } => {
                let is_new = request.term > before.term;
                let has_vote = is_new || before.vote.is_none_or(|it| it == request.from);
                let is_repeated = request.term == before.term && before.vote == Some(request.from);
                let is_open = is_fit((last_term, last_index)) && (transfer || !self.is_bound(step));
                let must = is_open && (self.is_free || (transfer && is_new));
                (
                    Body::RequestVoteReply { granted: true },
                    is_repeated || (has_vote && is_open),
                    must,
                )
            }
            _ => return Ok(()),
        };
        let grants = step.sends(request.from, |body| *body == grant);
        self.has_refused |= !grants;
        ensure!(
            may || !grants,
            "wrong-vote",
            "a member supports a candidate that it has to refuse"
        );
        ensure!(grants || !(may && must), "vote-refused", "a candidate is refused without a cause");
        Ok(())
    }
}

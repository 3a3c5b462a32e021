//! Who has to stand, to vote and to lead (§5.2, §5.4.1; dissertation 4.2.2, 9.6).

use quorate_raft::{Body, Configuration, LogIndex, Message, NodeId, Role, Term};

use super::Duties;
use crate::group_rules::{is_quorum, members, votes};

impl Duties {
    /// Whether no other member can lead, or hold a lease that rests on this one.
    pub(in super::super) fn may_stand_at_start(&self) -> bool {
        let group = self.log.group();
        let mut voters = self.possible_groups().flat_map(|it| it.voters.iter().chain(&it.outgoing));
        group.voters == [self.id]
            && group.outgoing.is_empty()
            && !(self.options.lease_reads && voters.any(|id| *id != self.id))
    }

    /// The groups that may be in force once the outcome of the uncommitted entries is known.
    fn possible_groups(&self) -> impl Iterator<Item = &Configuration> {
        (self.commit..=self.log.last()).map(|index| &*self.log.at(index).group)
    }

    fn has_to_stand(&self) -> bool {
        !self.abstains()
            && (self.blocks_candidate || self.possible_groups().any(|it| votes(it, self.id)))
    }

    pub(super) fn ask_for_pre_votes(&mut self) {
        self.restart_election_timer();
        if !self.has_to_stand() {
            return;
        }
        if std::mem::take(&mut self.blocks_candidate) {
            self.owed.mark = Some("raft-drill:learner-stands");
        }
        self.has_stood = true;
        let (last_term, last_index) = self.log.end();
        let priority = self.options.priority;
        self.ask_voters(Role::PreCandidate, &Body::PreVote { last_index, last_term, priority });
        self.count(Role::PreCandidate, self.id, true);
    }

    pub(super) fn ask_for_votes(&mut self, transfer: bool) {
        self.term.0 += 1;
        self.vote = Some(self.id);
        self.leader = None;
        self.is_loyal = false;
        self.restart_election_timer();
        let (last_term, last_index) = self.log.end();
        self.ask_voters(Role::Candidate, &Body::RequestVote { last_index, last_term, transfer });
    }

    fn ask_voters(&mut self, role: Role, question: &Body) {
        self.role = role;
        self.ballots.clear();
        for id in members(self.log.group()) {
            if id != self.id && votes(self.log.group(), id) {
                self.send(id, question.clone());
            }
        }
    }

    /// Counts an answer to the question that a member asks in this role.
    pub(super) fn count(&mut self, role: Role, voter: NodeId, granted: bool) {
        if self.role != role {
            return;
        }
        self.ballots.entry(voter).or_insert(granted);
        let has_won = is_quorum(self.log.group(), &|id| self.ballots.get(&id) == Some(&true));
        let can_win = is_quorum(self.log.group(), &|id| self.ballots.get(&id) != Some(&false));
        match role {
            Role::PreCandidate if has_won => self.ask_for_votes(false),
            _ if has_won => self.begin_to_lead(),
            _ if !can_win => self.step_down(),
            _ => {}
        }
    }

    pub(super) fn answer_pre_vote(
        &mut self,
        asked: &Message,
        end: (Term, LogIndex),
        priority: u32,
    ) {
        let own_end = self.log.end();
        let goes_first = end == own_end
            && self.options.priority > priority
            && votes(self.log.group(), self.id)
            && !self.has_stood;
        let is_bound = self.is_loyal || self.leads() || self.abstains();
        let granted = !(is_bound || goes_first || asked.term < self.term || end < own_end);
        self.send(asked.from, Body::PreVoteReply { campaign: Term(asked.term.0 + 1), granted });
        if !self.is_loyal && !self.has_to_stand() {
            let committed = (self.log.term(self.commit), LogIndex(self.commit));
            self.blocks_candidate =
                self.log.group().learners.contains(&self.id) && (committed..own_end).contains(&end);
        }
    }

    pub(super) fn answer_candidate(&mut self, id: NodeId, end: (Term, LogIndex), transfer: bool) {
        let is_decided = self.vote != Some(id) && self.vote.or(self.leader).is_some();
        let is_bound = (self.is_loyal && !transfer) || self.abstains();
        let granted = !(is_decided || is_bound || end < self.log.end());
        if granted {
            self.vote = Some(id);
            self.role = Role::Follower;
            self.restart_election_timer();
        }
        self.send(id, Body::RequestVoteReply { granted });
    }
}

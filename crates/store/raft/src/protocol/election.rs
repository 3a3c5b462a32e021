//! Elections (§5.2, §5.4.1). Candidates first ask for pre-votes (PreVote, dissertation 9.6), and
//! leaders without a quorum step down (CheckQuorum, dissertation 6.2).
//!
//! A follower stays loyal to its leader for a whole election timeout after it last heard from it,
//! and votes for nobody else meanwhile, in any term. Therefore a member that was cut off cannot
//! depose a leader that others hear (dissertation 4.2.3), and a leader's lease can rest on that
//! loyalty. A member is loyal after a restart too, since it does not remember when it last heard a
//! leader. The one exception is a candidate that the leader itself asked to stand.
//!
//! A member's vote does not depend on its own configuration: the candidate's configuration counts,
//! which the voter may not have yet (dissertation 4.2.2). So even a new member that does not know
//! its group yet votes. Otherwise a single-member group that adds a second member, and whose leader
//! crashes before the new member hears of it, could never elect a leader again.
//!
//! A leader whose term is behind learns the later term from the answers to its messages, and steps
//! down. Otherwise a member with a later term, which PreVote keeps from standing, could never take
//! part again.
//!
//! PreVote and CheckQuorum are always on: no group should run without them, and each switch doubles
//! what has to be tested. The election timeout and its jitter are two timers, since read leases
//! rely on the exact one. A member that has lost entries votes only for a log that has them, since
//! a quorum may depend on them. It does vote for such a log, so that two such members do not block
//! an intact third.

use crate::configuration::Configuration;
use crate::events_effects_messages::{AppendOutcome, Body, EntryMeta, TimerKind};
use crate::leader_state::{Leadership, Reads, Transfer};
use crate::newtypes::{LogIndex, NodeId, Term};
use crate::pending_writes::Need;
use crate::progress::Progress;
use crate::quorum::VoteResult;
use crate::raft::{Raft, RoleState};
use crate::votes::Votes;

impl Raft {
    /// Whether the driver may let [`TimerKind::Election`] and [`TimerKind::Jitter`] pass at once
    /// after a start. A single voter need not wait for others. But a leader that removes itself
    /// leads until that is committed, and its lease rests on the waiting of the voter that stays.
    #[must_use]
    pub fn may_stand_at_start(&self) -> bool {
        let is_alone = |it: &Configuration| {
            it.voters.iter().chain(&it.outgoing).all(|voter| *voter == self.id)
        };
        let current = self.configuration();
        current.voters == [self.id]
            && current.outgoing.is_empty()
            && (!self.options.lease_reads || self.membership.since(self.commit).all(is_alone))
    }

    /// An election timeout has passed since this member heard a leader, began an election, or
    /// checked its quorum as a leader.
    pub(crate) fn handle_election_timeout(&mut self) {
        if matches!(self.role, RoleState::Leader(_)) {
            self.check_quorum();
            return;
        }
        self.forget_leader();
        self.jitter = true;
        self.set_timer(TimerKind::Jitter);
    }

    /// The jitter is over, and no other member has become leader: asks for pre-votes.
    pub(crate) fn handle_jitter(&mut self) {
        // The timer was set before this member heard a leader again.
        if !self.jitter {
            return;
        }
        self.reset_election_timer();
        if !self.may_stand() {
            return;
        }
        self.has_stood = true;
        self.blocks_candidate = false;
        self.role = RoleState::PreCandidate { votes: Votes::default() };
        let body = Body::PreVote {
            last_index: self.log.last_index(),
            last_term: self.log.last_term(),
            priority: self.options.priority,
        };
        for peer in self.other_voters() {
            self.send(peer, Need::Term, body.clone());
        }
        self.note_pre_vote(self.id, true);
    }

    /// Whether this member is a voter, or was one before changes that may not be committed yet. If
    /// only its own log has such a change, the other voters still need its vote, and do not get it,
    /// since its log is more up to date than theirs. Then only this member can finish the change
    /// (dissertation 4.2.2). It does not count its own vote. Nor does a learner, which stands only
    /// if it blocks a candidate: see `blocks_as_learner`.
    #[must_use]
    pub fn may_stand(&self) -> bool {
        let is_voter = |configuration: &Configuration| configuration.is_voter(self.id);
        let is_needed = self.blocks_candidate || self.membership.since(self.commit).any(is_voter);
        self.own_log_covers_doubt() && is_needed
    }

    /// Whether this member is a learner that has to refuse a candidate whose log ends at `last`,
    /// though that log may have all committed entries. The candidate then goes by a promotion that
    /// a later leader has dropped. It may need this vote, and itself refuse all voters that are up,
    /// so that only the learner can win. The learner resigns once it has committed an entry.
    fn blocks_as_learner(&self, last: (Term, LogIndex)) -> bool {
        let own_last = self.log.end();
        self.configuration().learners.contains(&self.id)
            && last < own_last
            && self.log.term(self.commit).is_some_and(|term| (term, self.commit) <= last)
    }

    /// Whether its disk has lost entries that a quorum may count on (protocol-aware recovery,
    /// Alagappan et al. 2018). Its earlier acknowledgements still count, since it abstains from
    /// electing any candidate that may lack them.
    #[inline]
    pub(crate) fn abstains(&self) -> bool {
        let (index, term) = self.doubtful;
        self.commit < index && self.log.last_term() <= term
    }

    /// Whether a log that ends at `last` is at least as up to date as any that this member has lost.
    /// Its intact log would then have allowed the vote too (§5.4.1). Refusing all candidates would
    /// let two damaged members block a third that has everything. The log also has to reach what
    /// the member [may have lost unawares](Raft::expect_log).
    fn covers_doubt(&self, last: (Term, LogIndex)) -> bool {
        self.doubt().is_none_or(|lost| last >= lost) && last >= self.expected_log
    }

    /// A leader may have restored the log, and failed before it told the commit index.
    pub(crate) fn own_log_covers_doubt(&self) -> bool {
        self.covers_doubt(self.log.end())
    }

    /// While this member is [in doubt](crate::Restored::doubtful): a term and an index that no lost
    /// entry exceeds. It votes only for a log that ends there or later.
    #[must_use]
    pub fn doubt(&self) -> Option<(Term, LogIndex)> {
        let (index, term) = self.doubtful;
        self.abstains().then_some((term, index))
    }

    /// Tells a member in doubt that no entry on its disk ever had a later term than this. Otherwise
    /// it has to assume the term that it starts in, which may have had no leader. Call it before
    /// the first event.
    pub fn limit_doubt_to_term(&mut self, term: Term) {
        // Damage may have brought back entries that a leader had replaced. They must not pass for
        // those of a later leader.
        self.doubtful.1 = self.doubtful.1.min(term).max(self.log.last_term());
    }

    /// Ends the doubt, since an entry is committed here that a leader has appended after this
    /// member started. That leader's log up to there had all that this member acknowledged before,
    /// unless it can never be committed. A member needs this if it cannot tell how much it has lost.
    pub fn end_doubt(&mut self) {
        self.doubtful.0 = LogIndex::ZERO;
    }

    fn forget_leader(&mut self) {
        self.leader_silent = true;
        if let RoleState::Follower { leader } = &mut self.role {
            *leader = None;
        }
    }

    /// Whether this member ignores a message of a later term, and does not enter that term either:
    /// a request for a vote while it hears the leader of its own term.
    pub(crate) fn ignores_later_term(&self, body: &Body) -> bool {
        let leads = matches!(self.role, RoleState::Leader(_));
        matches!(body, Body::RequestVote { transfer: false, .. }) && (leads || !self.leader_silent)
    }

    /// Refuses a message of an older term, so that its sender learns the current term.
    pub(crate) fn answer_stale(&mut self, from: NodeId, body: &Body) {
        match body {
            Body::RequestVote { .. } => {
                self.send(from, Need::Term, Body::RequestVoteReply { granted: false });
            }
            Body::Append { previous_index, .. } => self.refuse_stale(from, *previous_index),
            Body::Snapshot(snapshot) => self.refuse_stale(from, snapshot.index),
            Body::Heartbeat { .. } => {
                // The answer confirms no round. Its receiver may restart and win this very term
                // while the answer is still under way. Since rounds are numbered from 1 in every
                // term, it would take the answer for the confirmation of a round of the new term.
                self.send(from, Need::Term, Body::HeartbeatReply { round: 0 });
            }
            // The sender of a commit index learns the term from the answer to its next heartbeat.
            // Nobody needs answers to the requests of an older term.
            Body::Commit { .. }
            | Body::PreVote { .. }
            | Body::PreVoteReply { .. }
            | Body::RequestVoteReply { .. }
            | Body::AppendReply(_)
            | Body::HeartbeatReply { .. }
            | Body::TimeoutNow
            | Body::ReadIndex { .. }
            | Body::ReadIndexReply { .. } => {}
        }
    }

    fn refuse_stale(&mut self, from: NodeId, previous_index: LogIndex) {
        let outcome = AppendOutcome::Rejected {
            previous_index,
            hint_index: LogIndex::ZERO,
            hint_term: Term(0),
        };
        self.send(from, Need::Term, Body::AppendReply(outcome));
    }

    /// Says whether this member would vote for the sender. It changes neither term nor vote, and
    /// promises nothing.
    pub(crate) fn handle_pre_vote(
        &mut self,
        from: NodeId,
        term: Term,
        last: (Term, LogIndex),
        priority: u32,
    ) {
        let campaign = term.next();
        let own_last = self.log.end();
        // A member insists on its higher priority only as long as it could lead itself: it is a
        // voter, and has not campaigned in vain since it last heard a leader.
        let preferred = last > own_last
            || priority >= self.options.priority
            || self.has_stood
            || !self.configuration().is_voter(self.id);
        let granted = campaign > self.term
            && self.leader_silent
            && last >= own_last
            && preferred
            && self.covers_doubt(last)
            && !matches!(self.role, RoleState::Leader(_));
        self.send(from, Need::Term, Body::PreVoteReply { campaign, granted });
        if self.leader_silent && !self.may_stand() {
            self.blocks_candidate = self.blocks_as_learner(last);
        }
    }

    pub(crate) fn handle_pre_vote_reply(&mut self, from: NodeId, campaign: Term, granted: bool) {
        if campaign == self.term.next() {
            self.note_pre_vote(from, granted);
        }
    }

    fn note_pre_vote(&mut self, voter: NodeId, grants: bool) {
        let RoleState::PreCandidate { votes } = &mut self.role else {
            return;
        };
        votes.note(voter, grants);
        match self.membership.current().vote_result(|voter| votes.answer(voter)) {
            VoteResult::Won => self.campaign(false),
            VoteResult::Lost => self.become_follower(None),
            VoteResult::Pending => {}
        }
    }

    /// Stands for election (§5.2).
    pub(crate) fn campaign(&mut self, transfer: bool) {
        self.leader_silent = true;
        self.enter_term(self.term.next());
        self.vote_for(self.id);
        self.reset_election_timer();
        self.role = RoleState::Candidate { votes: Votes::default() };
        let body = Body::RequestVote {
            last_index: self.log.last_index(),
            last_term: self.log.last_term(),
            transfer,
        };
        for peer in self.other_voters() {
            self.send(peer, Need::Vote, body.clone());
        }
    }

    pub(crate) fn handle_request_vote(
        &mut self,
        candidate: NodeId,
        last: (Term, LogIndex),
        transfer: bool,
    ) {
        let free = match self.vote {
            Some(vote) => vote == candidate,
            None => self.leader().is_none(),
        };
        let up_to_date = last >= self.log.end();
        let granted =
            free && up_to_date && (transfer || self.leader_silent) && self.covers_doubt(last);
        if granted {
            if self.vote.is_none() {
                self.vote_for(candidate);
            }
            if matches!(self.role, RoleState::PreCandidate { .. }) {
                // This member does not compete with the candidate that it votes for.
                self.become_follower(None);
            }
            self.reset_election_timer();
        }
        let need = if granted { Need::Vote } else { Need::Term };
        self.send(candidate, need, Body::RequestVoteReply { granted });
    }

    pub(crate) fn handle_vote(&mut self, voter: NodeId, grants: bool) {
        let RoleState::Candidate { votes } = &mut self.role else {
            return;
        };
        votes.note(voter, grants);
        match self.membership.current().vote_result(|voter| votes.answer(voter)) {
            VoteResult::Won => self.become_leader(),
            VoteResult::Lost => self.become_follower(None),
            VoteResult::Pending => {}
        }
    }

    /// A candidate's vote for itself counts once it is durable, like any other.
    pub(crate) fn count_own_vote(&mut self) {
        let durable = self.io.hard_state();
        if durable.term == self.term && durable.vote == Some(self.id) {
            self.handle_vote(self.id, true);
        }
    }

    fn become_leader(&mut self) {
        let last_index = self.log.last_index();
        let mut members = self.configuration().members();
        members.retain(|&member| member != self.id);
        let progress = members.into_iter().map(|peer| Progress::new(peer, last_index)).collect();
        let uncommitted_bytes = self.log.bytes(self.commit.next(), last_index);
        self.role = RoleState::Leader(Box::new(Leadership {
            progress,
            reads: Reads::default(),
            transfer: Transfer::default(),
            uncommitted_bytes,
        }));
        // A leader commits entries of earlier terms only along with an entry of its own term
        // (§5.4.2), so it appends an empty entry first (§8).
        self.append_entries([EntryMeta { term: self.term, size: 0 }].into_iter());
        self.reset_election_timer();
        self.set_timer(TimerKind::Heartbeat);
        self.inform_followers();
    }

    /// A leader steps down if no quorum has answered since the last check, so that its clients look
    /// for another leader.
    fn check_quorum(&mut self) {
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        let progress = &leadership.progress;
        let configuration = self.membership.current();
        let heard = configuration.has_quorum(|voter| {
            voter == self.id || progress.iter().any(|peer| peer.id == voter && peer.active)
        });
        if !heard {
            self.become_follower(None);
            return;
        }
        leadership.progress.iter_mut().for_each(|peer| peer.active = false);
        leadership.transfer.tick();
        self.reset_election_timer();
    }

    pub(crate) fn handle_step_down(&mut self) {
        if matches!(self.role, RoleState::Leader(_)) {
            self.become_follower(None);
        }
    }

    fn other_voters(&self) -> Vec<NodeId> {
        let configuration = self.configuration();
        let mut voters = configuration.members();
        voters.retain(|&member| member != self.id && configuration.is_voter(member));
        voters
    }
}

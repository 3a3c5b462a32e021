//! Promises about elections (§5.2), CheckQuorum (dissertation 6.2) and leadership transfers (3.10).
//!
//! Every voter campaigns in time, asks every other voter, gets each vote that it is entitled to,
//! and wins with a quorum. So only split votes and lost messages can delay an election.

use std::collections::BTreeMap;

use quorate_member::{Member, Timer};
use quorate_oracle::consensus::quorum::Group;
use quorate_raft::{Body, LogIndex, Message, NodeId, Role, Term};

use super::bounds_table::Promise;
use super::clock::{Clock, Instant};
use super::expected_messages::{Messages, takes_messages, voters};
use crate::schedule::MessageKind as Kind;

/// A priority must not keep a group without a leader, so a member that has campaigned in vain this
/// often no longer insists on it.
const MAX_VAIN_CAMPAIGNS: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct Elections {
    /// The term, role and leader after the last step, and since when they are unchanged and
    /// durable.
    state: Option<(Term, Role, Option<NodeId>)>,
    pub(super) stable_since: Instant,
    /// The member's highest index and term as a leader.
    pub(super) last_led: (LogIndex, Term),
    /// The last certain restart of the election timeout, and the last possible one.
    must_restart: Instant,
    may_restart: Instant,
    was_loyal: bool,
    was_receiving_snapshot: bool,
    waited_for_peer: bool,
    /// When it last stepped down for lack of progress.
    abdicated_at: Option<Instant>,
    /// How often the member had pieced its log together.
    repairs: u64,
    /// How often the member has asked for pre-votes since it was last a follower.
    campaigns: u32,
    /// The first answer of each voter in this campaign.
    votes: BTreeMap<NodeId, bool>,
    /// When each follower last answered this member as its leader.
    replies: BTreeMap<NodeId, Instant>,
    /// The index of a leader's configuration, and since when the leader has used it.
    configuration: (LogIndex, Instant),
    /// The transferee, the transfer's start, and whether the transferee has had the whole log.
    transfer: Option<(NodeId, Instant, bool)>,
}

impl Elections {
    pub(super) fn heard(&self, clock: &Clock) -> impl Iterator<Item = NodeId> {
        let recent = self.replies.iter().filter(|(_, at)| !clock.is_late(Promise::StepDown, **at));
        recent.map(|(peer, _)| *peer)
    }

    pub(super) fn note_message(
        &mut self,
        &Message { from, term, ref body, .. }: &Message,
        member: &Member,
        clock: &Clock,
        messages: &mut Messages,
    ) {
        let (view, now, listens) = (member.view(), clock.now, takes_messages(member));
        let own_log = || (view.log.last_term(), view.log.last_index());
        let is_voter = || voters(view.configuration).any(|id| id == view.id);
        let is_free = view.leader_silent && view.role != Role::Leader;
        let least = member.raft().least_electable_log();
        let may_vote = |log| term >= view.term && log >= own_log() && log >= least;
        match *body {
            // Silence is as good as a refusal, unless the sender has to learn the term.
            Body::PreVote { .. } if !is_free && term >= view.term => {}
            Body::PreVote { last_index, last_term, priority } if listens => {
                let log = (last_term, last_index);
                let outranks = priority < clock.settings.config.raft.priority && log == own_log();
                let insists = outranks && self.campaigns < MAX_VAIN_CAMPAIGNS && is_voter();
                messages.expect_vote(
                    from,
                    Kind::PreVoteReply,
                    is_free && may_vote(log) && !insists,
                );
            }
            Body::RequestVote { last_index, last_term, transfer } if is_free || transfer => {
                let has_vote = view.vote.map_or(view.leader.is_none(), |vote| vote == from);
                let grants = (term > view.term || has_vote) && may_vote((last_term, last_index));
                if grants {
                    self.restart_timeout(now, listens);
                }
                // A candidate of an older term learns the term from its next pre-vote.
                if listens && term >= view.term {
                    messages.expect_vote(from, Kind::Vote, grants);
                }
            }
            Body::PreVoteReply { campaign, granted }
                if view.role == Role::PreCandidate && campaign == view.term.next() =>
            {
                self.votes.entry(from).or_insert(granted);
            }
            _ if term < view.term => {}
            Body::RequestVoteReply { granted } if view.role == Role::Candidate => {
                self.votes.entry(from).or_insert(granted);
            }
            Body::Append { .. } | Body::Commit { .. } | Body::Heartbeat { .. } => {
                self.restart_timeout(now, listens);
            }
            Body::Snapshot(_) => self.may_restart = now,
            Body::AppendReply(_) | Body::HeartbeatReply { .. } if view.role == Role::Leader => {
                self.replies.entry(from).and_modify(|replied| *replied = now);
            }
            Body::TimeoutNow if listens && is_voter() && own_log() >= least => {
                let waits = [messages.owing_since, messages.writing_since];
                if waits.into_iter().all(|since| clock.is_early(Promise::Decline, since)) {
                    expect_at_voters(member, Kind::RequestVote, messages);
                }
            }
            _ => {}
        }
    }

    fn restart_timeout(&mut self, now: Instant, is_certain: bool) {
        self.may_restart = now;
        if is_certain {
            self.must_restart = now;
        }
    }

    pub(super) fn check(
        &mut self,
        member: &Member,
        timer: Option<Timer>,
        clock: &mut Clock,
        messages: &mut Messages,
    ) {
        let (view, now) = (member.view(), clock.now);
        let state = (view.term, view.role, view.leader);
        let before = self.state.replace(state);
        let asks_again = timer == Some(Timer::Jitter) && view.role == Role::PreCandidate;
        if before != Some(state) || asks_again {
            let led = before.filter(|(_, role, _)| *role == Role::Leader).map(|(term, ..)| term);
            self.check_new_role(member, led, clock, messages);
        }
        if before != Some(state) || view.durable.term != view.term {
            self.stable_since = now;
        }
        if view.role == Role::Leader {
            return self.check_leader(member, timer, clock, messages);
        }
        // A snapshot counts as the leader's message when its last chunk has come.
        if std::mem::replace(&mut self.was_receiving_snapshot, member.is_receiving_snapshot())
            && view.leader.is_some()
        {
            self.may_restart = now;
        }
        let is_loyal = view.leader.is_some() || !view.leader_silent;
        let was_loyal = std::mem::replace(&mut self.was_loyal, is_loyal);
        if is_loyal {
            return clock.check_not_late(Promise::ForgetLeader, self.may_restart);
        }
        if was_loyal && view.role == Role::Follower {
            clock.check_not_early(Promise::ForgetLeader, self.must_restart);
        }
        // A starting member lets a peer with a longer log go first, and a repair of its log can make a
        // member eligible at any time. Otherwise only a leader's message can, which restarts the timeout.
        let repairs = member.health().logs_pieced_together;
        if std::mem::replace(&mut self.repairs, repairs) != repairs {
            self.may_restart = now;
        }
        let own_log = (view.log.last_term(), view.log.last_index());
        let waits_for_peer =
            !member.is_caught_up() && own_log < member.raft().least_electable_log();
        if std::mem::replace(&mut self.waited_for_peer, waits_for_peer) || waits_for_peer {
            self.may_restart = now;
        }
        // A damaged member lets the others go first, for less time than it had waited as their leader.
        let is_recent = |at| clock.is_early(Promise::Abdicate, at);
        if member.damage().next().is_some() && self.abdicated_at.is_some_and(is_recent) {
            self.may_restart = now;
        }
        let mut electorate = view.membership.since(view.commit).flat_map(voters);
        if electorate.any(|id| id == view.id) && Some(own_log) >= member.doubt() {
            clock.check_not_late(Promise::Campaign, self.may_restart);
        }
        let grants = |id| id == view.id || self.votes.get(&id) == Some(&true);
        let is_counting = view.role != Role::Follower && !messages.is_writing;
        if is_counting && Group::of(view.configuration).has_quorum_where(grants) {
            clock.report(Promise::WinElection, "late");
        }
    }

    /// `led` is the term in which the member led before this step.
    fn check_new_role(
        &mut self,
        member: &Member,
        led: Option<Term>,
        clock: &mut Clock,
        messages: &mut Messages,
    ) {
        let view = member.view();
        if led == Some(view.term) {
            let is_recent = |replied: &Instant| clock.is_early(Promise::StepDown, *replied);
            let is_heard = |id| id == view.id || self.replies.get(&id).is_some_and(is_recent);
            let is_stuck = !clock.is_early(Promise::Abdicate, messages.stuck_since);
            self.abdicated_at = is_stuck.then_some(clock.now);
            let is_voter = voters(view.configuration).any(|id| id == view.id);
            if is_voter && Group::of(view.configuration).has_quorum_where(is_heard) && !is_stuck {
                clock.report(Promise::StepDown, "early");
            }
        }
        if view.role == Role::Follower {
            self.campaigns = 0;
        }
        match view.role {
            Role::Follower if led.is_none() => return,
            Role::Follower | Role::Leader => {
                self.replies.clear();
                (self.transfer, self.configuration, self.was_loyal) = Default::default();
            }
            Role::PreCandidate => {
                clock.check_not_early(Promise::Campaign, self.must_restart);
                self.campaigns += 1;
                expect_at_voters(member, Kind::PreVote, messages);
            }
            Role::Candidate => expect_at_voters(member, Kind::RequestVote, messages),
        }
        self.votes.clear();
        self.restart_timeout(clock.now, true);
    }

    fn check_leader(
        &mut self,
        member: &Member,
        timer: Option<Timer>,
        clock: &mut Clock,
        messages: &mut Messages,
    ) {
        let view = member.view();
        let last = view.log.last_index();
        self.last_led = (last.max(self.last_led.0), view.term);
        let configuration = view.membership.current_index();
        if self.configuration.0 != configuration {
            self.configuration = (configuration, clock.now);
            // A follower counts as heard at the election, or when it joins.
            let known = std::mem::take(&mut self.replies);
            let joined = |id| (id, known.get(&id).copied().unwrap_or(clock.now));
            self.replies = view.progress.iter().map(|peer| joined(peer.id)).collect();
        }
        let is_heard = |id| id == view.id || self.heard(clock).any(|peer| peer == id);
        if timer == Some(Timer::Heartbeat)
            && !Group::of(view.configuration).has_quorum_where(is_heard)
        {
            clock.check_not_late(Promise::StepDown, self.configuration.1);
        }
        if let Some((to, since, _)) = self.transfer.take_if(|(to, ..)| view.transfer != Some(*to))
            && view.transfer.is_none()
            && voters(view.configuration).any(|id| id == to)
        {
            clock.check_not_early(Promise::AbortTransfer, since);
        }
        let Some(to) = view.transfer else { return };
        // No client has asked for a transfer that begins at a timer.
        let lacks_progress = !clock.is_early(Promise::GiveWay, messages.owing_since);
        if self.transfer.is_none() && timer == Some(Timer::Heartbeat) && !lacks_progress {
            clock.check_not_early(Promise::HandOver, messages.writing_since);
        }
        let (_, since, was_ready) = self.transfer.get_or_insert((to, clock.now, false));
        clock.check_not_late(Promise::AbortTransfer, *since);
        let is_ready = view.progress.iter().any(|it| (it.id, it.matched) == (to, last));
        if is_ready && !std::mem::replace(was_ready, true) {
            messages.expect(to, Kind::TimeoutNow);
        }
    }
}

fn expect_at_voters(member: &Member, kind: Kind, messages: &mut Messages) {
    let others = voters(member.view().configuration).filter(|id| *id != member.view().id);
    others.for_each(|id| messages.expect(id, kind));
}

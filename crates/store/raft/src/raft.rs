//! The state machine: its state, its two methods `handle` and `poll`, and the order of its effects.

use crate::configuration::{Configuration, Snapshot};
use crate::configuration_history::Membership;
use crate::effect_queue::{EffectQueue, Write};
use crate::events_effects_messages::{
    Body, DropReason, Effect, EntryMeta, EntryRange, Message, RaftEvent, TimerKind,
};
use crate::initial_state::{InvalidState, Options, Restored};
use crate::inspection_view::{ProtocolView, Role};
use crate::leader_state::Leadership;
use crate::log_metadata::Log;
use crate::newtypes::{HardState, LogIndex, NodeId, Term};
use crate::pending_writes::{Need, PendingWrites};
use crate::progress::Window;
use crate::votes::Votes;

/// One member of a consensus group. The crate's documentation has the driver's contract.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Raft {
    pub(crate) id: NodeId,
    pub(crate) options: Options,

    /// Never decreases.
    pub(crate) term: Term,
    /// Written at most once a term.
    pub(crate) vote: Option<NodeId>,
    pub(crate) role: RoleState,
    pub(crate) log: Log,
    pub(crate) membership: Membership,
    /// The latest snapshot: at or after the log's base.
    pub(crate) snapshot: Snapshot,
    /// Never decreases; at most the log's last index.
    pub(crate) commit: LogIndex,
    /// The last entry that was handed out to be applied: at most `commit`, and durable here.
    pub(crate) applying: LogIndex,
    pub(crate) io: PendingWrites,
    /// The member is in doubt until it knows that this index is committed, or until its
    /// log has an entry of a later term than this one.
    pub(crate) doubtful: (LogIndex, Term),
    /// The end of the least log that the member would elect for the sake of a peer's entries.
    pub(crate) expected_log: (Term, LogIndex),
    /// The member has heard no leader for an election timeout. Until then a follower votes for
    /// nobody, in any term: its leader may hold a lease that rests on that.
    pub(crate) leader_silent: bool,
    /// The member has asked for pre-votes since it last heard a leader.
    pub(crate) has_stood: bool,
    /// This learner's log keeps a candidate from winning, so it stands when its jitter is over.
    pub(crate) blocks_candidate: bool,
    /// The election timeout is over, and the jitter timer runs.
    pub(crate) jitter: bool,

    outbox: EffectQueue,
    /// The member has handled events since it last handed out effects.
    handled: bool,
    /// Changes by these events that are not written or sent yet.
    pending: UnflushedChanges,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RoleState {
    Follower { leader: Option<NodeId> },
    PreCandidate { votes: Votes },
    Candidate { votes: Votes },
    Leader(Box<Leadership>),
}

/// Changes by a batch of events, gathered so that one write covers everything that the messages of
/// the batch rest on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct UnflushedChanges {
    hard_state: bool,
    snapshot: bool,
    first_new_entry: Option<LogIndex>,
    /// The leader has new entries or a new commit index for its followers.
    followers: bool,
}

impl Raft {
    /// A member that starts as a follower and waits for a leader. [`Raft::poll`] has effects from
    /// the start: a timer, and the entries that are known to be committed.
    ///
    /// The log may be of a later term than the hard state: a crash in the middle of a write can
    /// leave the new entries without the new hard state. In that case the member has sent no vote
    /// in that term, and joins the term as a member that has not voted. In the same way the commit
    /// index of the hard state may lie before the snapshot.
    ///
    /// # Errors
    /// If the state is not one that this protocol can have written.
    ///
    /// # Panics
    /// If the options have a limit of 0 where it must not be 0.
    pub fn new(mut restored: Restored) -> Result<Raft, InvalidState> {
        let (commit, membership) = restored.validate()?;
        let Restored { id, snapshot, hard_state, log, changes: _, doubtful, options } = restored;
        // A member that was never in a term with a leader has promised nothing to a leader. If the
        // log begins with a founding entry, term 1 has no leader.
        let by_log = snapshot.index == LogIndex::ZERO && snapshot.configuration.is_empty();
        let fresh = hard_state.term.max(log.last_term()) <= Term(u64::from(by_log));
        assert!(
            options.max_entries_per_message > 0 && options.max_inflight_messages > 0,
            "limits are not 0"
        );
        let mut raft = Raft {
            id,
            options,
            term: hard_state.term,
            vote: hard_state.vote,
            role: RoleState::Follower { leader: None },
            commit,
            applying: snapshot.index,
            io: PendingWrites::restored(hard_state, log.last_index()),
            doubtful: (doubtful, hard_state.term.max(log.last_term())),
            expected_log: (Term(0), LogIndex::ZERO),
            membership,
            snapshot,
            leader_silent: fresh,
            has_stood: false,
            blocks_candidate: false,
            jitter: false,
            log,
            outbox: EffectQueue::default(),
            handled: false,
            pending: UnflushedChanges::default(),
        };
        if raft.log.last_term() > raft.term {
            raft.enter_term(raft.log.last_term());
        }
        // Not with `set_timer`, after which `handle` would ignore a timer event that comes before
        // the first `poll`.
        raft.effect(Effect::SetTimer(TimerKind::Election));
        raft.handled = true;
        Ok(raft)
    }

    /// Takes one event in. Its effects wait in [`Raft::poll`].
    ///
    /// # Panics
    /// If an invariant is broken (two leaders in a term, a follower that acknowledged entries it
    /// was never sent, a commit index past the end of the log), which a driver can [foresee](Raft::contradiction), or if the driver breaks its
    /// contract: it delivers a message for another member, completes a write that was never issued,
    /// reports a snapshot of entries that were not handed out to be applied, or compacts while
    /// effects wait.
    pub fn handle(&mut self, event: RaftEvent) {
        match event {
            // The timer fired before the driver learned that it is reset. A follower that has just
            // heard its leader would conclude that nobody leads, and could vote while that leader's
            // lease still holds.
            RaftEvent::Timer(timer) if self.outbox.sets_timer(timer) => {}
            RaftEvent::Message(message) => self.handle_message(message),
            RaftEvent::Propose { sizes } => self.handle_propose(&sizes),
            RaftEvent::ProposeChange { change, size } => self.handle_propose_change(change, size),
            RaftEvent::Persisted(id) => {
                if self.io.persisted(id) {
                    self.handle_durable();
                }
            }
            RaftEvent::Read(id) => self.handle_read(id),
            RaftEvent::LeaseRead { id, round } => self.handle_lease_read(id, round),
            RaftEvent::Timer(TimerKind::Election) => self.handle_election_timeout(),
            RaftEvent::Timer(TimerKind::Jitter) => self.handle_jitter(),
            RaftEvent::Timer(TimerKind::Heartbeat) => self.handle_heartbeat_timeout(),
            RaftEvent::Transfer { to } => self.handle_transfer(to),
            RaftEvent::StepDown => self.handle_step_down(),
            RaftEvent::Repair { entries, changes } => self.handle_repair(&entries, changes),
            RaftEvent::Unreachable(peer) => self.handle_unreachable(peer),
            RaftEvent::SnapshotReport { to, delivered } => {
                self.handle_snapshot_report(to, delivered)
            }
            RaftEvent::Compact { snapshot, through } => {
                assert!(
                    !self.handled && self.outbox.is_empty(),
                    "effects that wait may need the entries that a compaction removes"
                );
                self.handle_compact(snapshot, through);
            }
        }
        self.handled = true;
    }

    /// Hands one effect out. The driver begins effects in this order.
    pub fn poll(&mut self) -> Option<Effect> {
        if self.handled {
            self.flush();
        }
        self.outbox.pop(&self.io)
    }

    /// The member's state, for invariants, model checkers and traces.
    #[must_use]
    // Most callers read one or two fields: inlined, the others cost nothing.
    #[inline(always)]
    pub fn view(&self) -> ProtocolView<'_> {
        let leadership = match &self.role {
            RoleState::Leader(leadership) => Some(leadership),
            _ => None,
        };
        ProtocolView {
            id: self.id,
            term: self.term,
            vote: self.vote,
            role: self.role(),
            leader: self.leader(),
            leader_silent: self.leader_silent,
            log: &self.log,
            membership: &self.membership,
            configuration: self.membership.current(),
            snapshot: &self.snapshot,
            commit: self.commit,
            abstains: self.abstains(),
            applying: self.applying,
            durable: self.io.hard_state(),
            durable_index: self.io.index(),
            progress: leadership.map_or(&[], |leadership| &leadership.progress),
            transfer: leadership.and_then(|leadership| leadership.transfer.to()),
            lease_forfeited: leadership
                .is_some_and(|leadership| leadership.transfer.forfeits_lease()),
            pending_reads: leadership.map_or(0, |leadership| leadership.reads.len()),
        }
    }

    /// This member.
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Its term.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// Its log, without payloads.
    #[must_use]
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The configuration in force, and the entries that change the membership.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// Its commit index.
    #[must_use]
    pub fn commit(&self) -> LogIndex {
        self.commit
    }

    /// Its role in its term.
    #[must_use]
    #[inline]
    pub fn role(&self) -> Role {
        match self.role {
            RoleState::Follower { .. } => Role::Follower,
            RoleState::PreCandidate { .. } => Role::PreCandidate,
            RoleState::Candidate { .. } => Role::Candidate,
            RoleState::Leader(_) => Role::Leader,
        }
    }

    /// The leader of its term that it knows, which may be itself.
    #[must_use]
    #[inline]
    pub fn leader(&self) -> Option<NodeId> {
        match self.role {
            RoleState::Follower { leader } => leader,
            RoleState::PreCandidate { .. } | RoleState::Candidate { .. } => None,
            RoleState::Leader(_) => Some(self.id),
        }
    }

    fn handle_message(&mut self, message: Message) {
        assert_eq!(message.to, self.id, "a message for another member was delivered here");
        let Message { from, term, body, .. } = message;
        if term > self.term {
            if self.ignores_later_term(&body) {
                return;
            }
            if !matches!(body, Body::PreVote { .. }) {
                self.enter_term(term);
            }
        }
        if term < self.term && !matches!(body, Body::PreVote { .. } | Body::PreVoteReply { .. }) {
            self.answer_stale(from, &body);
            return;
        }
        match body {
            Body::PreVote { last_index, last_term, priority } => {
                self.handle_pre_vote(from, term, (last_term, last_index), priority);
            }
            Body::PreVoteReply { campaign, granted } => {
                self.handle_pre_vote_reply(from, campaign, granted);
            }
            Body::RequestVote { last_index, last_term, transfer } => {
                self.handle_request_vote(from, (last_term, last_index), transfer);
            }
            Body::RequestVoteReply { granted } => self.handle_vote(from, granted),
            Body::Append { previous_index, previous_term, entries, changes, commit } => {
                let previous = (previous_index, previous_term);
                self.handle_append(from, previous, &entries, changes, commit);
            }
            Body::AppendReply(outcome) => self.handle_append_reply(from, outcome),
            Body::Commit { commit } => self.handle_commit(from, commit),
            Body::Heartbeat { commit, round } => self.handle_heartbeat(from, commit, round),
            Body::HeartbeatReply { round } => self.handle_heartbeat_reply(from, round),
            Body::Snapshot(snapshot) => self.handle_snapshot(from, *snapshot),
            Body::TimeoutNow => self.handle_timeout_now(from),
            Body::ReadIndex { id } => self.handle_read_index(from, id),
            Body::ReadIndexReply { id, index } => self.effect(Effect::ReadReady { id, index }),
        }
    }

    /// Writes all changes at once, and hands out newly committed entries.
    fn flush(&mut self) {
        self.handled = false;
        if std::mem::take(&mut self.pending.followers) {
            self.update_followers();
        }
        self.write();
        self.hand_out_committed();
    }

    /// Hands out only entries that are durable here: clients that read from this member then never
    /// see an entry that it could lose in a crash.
    fn hand_out_committed(&mut self) {
        if self.applying < self.log.base() {
            if self.io.index() < self.log.base() {
                return;
            }
            self.applying = self.snapshot.index;
            self.outbox.restore(&self.snapshot);
        }
        let last = self.commit.min(self.io.index());
        if last > self.applying {
            let range = EntryRange { first: self.applying.next(), last };
            self.outbox.commit(range);
            self.applying = last;
        }
    }

    fn write(&mut self) {
        let first = self.pending.first_new_entry.take();
        let entries = first.map(|first| EntryRange { first, last: self.log.last_index() });
        let snapshot =
            std::mem::take(&mut self.pending.snapshot).then(|| Box::new(self.snapshot.clone()));
        let hard_state_changed = std::mem::take(&mut self.pending.hard_state);
        if !hard_state_changed && entries.is_none() && snapshot.is_none() {
            return;
        }
        let hard_state = HardState { term: self.term, vote: self.vote, commit: self.commit };
        let differs = hard_state != self.io.issued_hard_state();
        let id = self.io.issue(hard_state, self.log.last_index());
        let hard_state = differs.then_some(hard_state);
        self.outbox.write(Write { id, snapshot, entries, hard_state });
    }

    /// Takes part in a new term, as a follower that has not voted (§5.1).
    pub(crate) fn enter_term(&mut self, term: Term) {
        assert!(term > self.term, "terms never go back: {term} after {}", self.term);
        // A leader's pending messages belong to the term that it leaves.
        if std::mem::take(&mut self.pending.followers) {
            self.update_followers();
        }
        self.term = term;
        self.vote = None;
        self.pending.hard_state = true;
        self.become_follower(None);
    }

    pub(crate) fn become_follower(&mut self, leader: Option<NodeId>) {
        let before = std::mem::replace(&mut self.role, RoleState::Follower { leader });
        if let RoleState::Leader(leadership) = before {
            // A leader has promised loyalty to nobody but itself.
            self.leader_silent = true;
            self.drop_reads(leadership.reads);
            self.reset_election_timer();
        }
    }

    pub(crate) fn vote_for(&mut self, candidate: NodeId) {
        assert!(self.vote.is_none_or(|vote| vote == candidate), "one vote a term");
        self.vote = Some(candidate);
        self.pending.hard_state = true;
    }

    pub(crate) fn append_entries(&mut self, entries: impl Iterator<Item = EntryMeta>) {
        self.pending.first_new_entry.get_or_insert(self.log.last_index().next());
        self.log.extend(entries);
    }

    /// # Panics
    /// If that would remove a committed entry (CommittedAppendOnly).
    pub(crate) fn truncate_log_after(&mut self, last: LogIndex) {
        assert!(last >= self.commit, "entry {} is committed and must stay", self.commit);
        self.take_back_writes();
        self.outbox.forget_entries_after(last);
        if let Some(first) = &mut self.pending.first_new_entry {
            *first = last.next().min(*first);
        }
        self.log.truncate_after(last);
        self.membership.truncate_after(last);
        self.io.truncated_after(last);
    }

    /// Takes back the writes that the driver has not received, and adds their contents to the next
    /// write: a driver could not carry out a write of entries that are truncated meanwhile.
    fn take_back_writes(&mut self) {
        for write in self.outbox.take_back_writes() {
            self.io.take_back(write.id);
            self.pending.hard_state |= write.hard_state.is_some();
            self.pending.snapshot |= write.snapshot.is_some();
            if let Some(range) = write.entries {
                let first = self.pending.first_new_entry.get_or_insert(range.first);
                *first = range.first.min(*first);
            }
        }
    }

    /// Replaces the log by a snapshot, whose entries are all committed.
    pub(crate) fn replace_log(&mut self, snapshot: Snapshot) {
        assert!(snapshot.index > self.commit, "a snapshot replaces no committed entries");
        self.take_back_writes();
        self.outbox.forget_entries_after(LogIndex::ZERO);
        if let Some(range) = self.outbox.take_back_commit() {
            self.applying = range.first.previous();
        }
        self.pending.first_new_entry = None;
        self.io.truncated_after(self.commit);
        self.log = Log::after(snapshot.index, snapshot.term);
        self.membership = Membership::new(snapshot.index, snapshot.configuration.clone());
        self.commit = snapshot.index;
        self.snapshot = snapshot;
        self.pending.snapshot = true;
        self.pending.hard_state = true;
    }

    pub(crate) fn commit_to(&mut self, index: LogIndex) {
        assert!(index <= self.log.last_index(), "commit {index} is past the end of the log");
        self.commit = self.commit.max(index);
    }

    /// Followers get new entries, or the new commit index, with the next effects.
    pub(crate) fn inform_followers(&mut self) {
        self.pending.followers = true;
    }

    pub(crate) fn send(&mut self, to: NodeId, need: Need, body: Body) {
        let message = Message { from: self.id, to, term: self.term, body };
        self.outbox.send(message, need);
    }

    pub(crate) fn effect(&mut self, effect: Effect) {
        self.outbox.push(effect);
    }

    pub(crate) fn drop_proposal(&mut self, reason: DropReason) {
        self.effect(Effect::ProposalDropped(reason));
    }

    /// Restarts the election timeout.
    pub(crate) fn reset_election_timer(&mut self) {
        self.jitter = false;
        self.set_timer(TimerKind::Election);
    }

    pub(crate) fn set_timer(&mut self, timer: TimerKind) {
        self.outbox.set_timer(timer);
    }

    pub(crate) fn configuration(&self) -> &Configuration {
        self.membership.current()
    }

    /// The flow-control limits for one follower.
    pub(crate) fn window(&self) -> Window {
        let Options { max_inflight_messages, max_inflight_bytes, .. } = self.options;
        Window { messages: max_inflight_messages, bytes: max_inflight_bytes }
    }
}

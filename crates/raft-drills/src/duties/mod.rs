//! What a member owes after each event, by the rules of the paper and the crate's documentation.
//!
//! It knows only the disk from which the member started, and the events since. It never reads the
//! member's state. `flow` judges appends, and `node` derives writes from the log that is kept here.

mod election;
mod follower;
mod leader;

use std::collections::BTreeMap;

use quorate_raft::{
    Body, Effect, EntryMeta, Event, MembershipChange, Message, NodeId, Options, ReadId, Role,
    Snapshot, Term, TimerKind,
};

use super::driver::Disk;
use super::flow::Link;
use super::plain_log::PlainLog;

#[derive(Clone)]
pub(super) struct Duties {
    pub(super) id: NodeId,
    pub(super) options: Options,
    pub(super) term: Term,
    pub(super) vote: Option<NodeId>,
    pub(super) role: Role,
    pub(super) leader: Option<NodeId>,
    pub(super) log: PlainLog,
    pub(super) snapshot: Snapshot,
    pub(super) commit: u64,
    /// The last entry that is on the disk to stay.
    pub(super) durable: u64,
    /// The member may have heard a leader within an election timeout.
    pub(super) is_loyal: bool,
    /// The last entry that it may have lost, and its term at that time.
    pub(super) loss: (u64, Term),
    /// What has happened in the last term that it led.
    pub(super) leading: Leading,
    pub(super) owed: Owed,
    has_stood: bool,
    blocks_candidate: bool,
    awaits_jitter: bool,
    /// Each voter's first answer in the present campaign.
    ballots: BTreeMap<NodeId, bool>,
}

#[derive(Clone, Default)]
pub(super) struct Leading {
    pub(super) links: BTreeMap<NodeId, Link>,
    pub(super) round: u64,
    pub(super) confirmed: u64,
    pub(super) reads: Vec<Read>,
    pub(super) transfer: Option<Transfer>,
    pub(super) has_asked_successor: bool,
}

#[derive(Clone)]
pub(super) struct Read {
    id: ReadId,
    from: NodeId,
    /// The round that confirms it, and the commit index when that began.
    round: Option<(u64, u64)>,
}

#[derive(Clone, Copy)]
pub(super) struct Transfer {
    pub(super) to: NodeId,
    is_asked: bool,
    timeouts: u32,
}

/// The duties of one step.
#[derive(Clone, Default)]
pub(super) struct Owed {
    /// In any order. Messages do not say here which write they wait for.
    pub(super) effects: Vec<Effect>,
    /// One of these has to be asked to stand.
    pub(super) successors: Vec<NodeId>,
    pub(super) first_new_entry: Option<u64>,
    pub(super) new_snapshot: bool,
    /// A rare situation that the step has met.
    pub(super) mark: Option<&'static str>,
}

impl Duties {
    pub(super) fn new(id: NodeId, options: Options, disk: &Disk) -> Duties {
        let Disk { log, hard, doubtful } = disk.clone();
        let term = hard.term.max(log.end().0);
        let snapshot = log.snapshot(log.base);
        // The term of a founding entry has no leader.
        let first_led_term = Term(if snapshot == Snapshot::default() { 2 } else { 1 });
        Duties {
            id,
            options,
            term,
            vote: hard.vote.filter(|_| hard.term == term),
            role: Role::Follower,
            leader: None,
            snapshot,
            commit: hard.commit.0.max(log.base),
            durable: log.last(),
            log,
            is_loyal: term >= first_led_term,
            loss: (doubtful, term),
            leading: Leading::default(),
            owed: Owed { effects: vec![Effect::SetTimer(TimerKind::Election)], ..Owed::default() },
            has_stood: false,
            blocks_candidate: false,
            awaits_jitter: false,
            ballots: BTreeMap::new(),
        }
    }

    pub(super) fn leads(&self) -> bool {
        self.role == Role::Leader
    }

    pub(super) fn abstains(&self) -> bool {
        self.commit < self.loss.0 && self.log.end().0 <= self.loss.1
    }

    /// `disk` already has the writes that the event reports.
    pub(super) fn note(&mut self, event: &Event, disk: &Disk) {
        match *event {
            Event::Message(ref message) => self.receive(message),
            Event::Propose { ref sizes } => self.propose(sizes, None),
            Event::ProposeChange { ref change, size } => self.propose(&[size], Some(change)),
            Event::Compact { snapshot, through } if snapshot > self.snapshot.index => {
                self.snapshot = self.log.snapshot(snapshot.0);
                self.log.compact(through.0);
            }
            _ if self.leads() => self.note_as_leader(event),
            Event::Persisted(_) if (disk.hard.term, disk.hard.vote) == (self.term, self.vote) => {
                self.count(Role::Candidate, self.id, true);
            }
            Event::Read(id) | Event::LeaseRead { id, .. } => match self.leader {
                Some(leader) => self.send(leader, Body::ReadIndex { id }),
                None => self.owe(Effect::ReadDropped { id }),
            },
            Event::Timer(TimerKind::Election) => {
                self.is_loyal = false;
                self.leader = None;
                self.awaits_jitter = true;
                self.owe(Effect::SetTimer(TimerKind::Jitter));
            }
            Event::Timer(TimerKind::Jitter) if self.awaits_jitter => self.ask_for_pre_votes(),
            _ => {}
        }
    }

    fn receive(&mut self, message: &Message) {
        let Message { from, term, ref body, .. } = *message;
        match *body {
            Body::PreVote { last_index, last_term, priority } => {
                return self.answer_pre_vote(message, (last_term, last_index), priority);
            }
            _ if term <= self.term => {}
            Body::RequestVote { transfer: false, .. } if self.is_loyal || self.leads() => return,
            _ => {
                self.step_down();
                self.term = term;
                self.vote = None;
            }
        }
        match *body {
            Body::PreVoteReply { campaign, granted } if campaign.0 == self.term.0 + 1 => {
                self.count(Role::PreCandidate, from, granted);
            }
            _ if term < self.term => self.tell_later_term(from, body),
            Body::RequestVote { last_index, last_term, transfer } => {
                self.answer_candidate(from, (last_term, last_index), transfer);
            }
            Body::RequestVoteReply { granted } => self.count(Role::Candidate, from, granted),
            Body::ReadIndexReply { id, index } => self.owe(Effect::ReadReady { id, index }),
            _ if self.leads() => self.receive_as_leader(from, body),
            _ => self.receive_as_follower(from, body),
        }
    }

    fn put(&mut self, index: u64, meta: EntryMeta, change: Option<&MembershipChange>) {
        self.owed.first_new_entry.get_or_insert(index);
        self.log.put(index, meta, change);
    }

    fn owe(&mut self, effect: Effect) {
        self.owed.effects.push(effect);
    }

    fn send(&mut self, to: NodeId, body: Body) {
        let message = Message { from: self.id, to, term: self.term, body };
        self.owe(Effect::Send { message, after: None });
    }

    fn restart_election_timer(&mut self) {
        self.awaits_jitter = false;
        let restart = Effect::SetTimer(TimerKind::Election);
        if !self.owed.effects.contains(&restart) {
            self.owe(restart);
        }
    }
}

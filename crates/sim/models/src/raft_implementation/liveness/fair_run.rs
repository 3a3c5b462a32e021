//! A fair run of the shipped core. This is all the fairness that the models of liveness assume:
//!
//! - Nobody crashes, and a write is durable at once.
//! - A message arrives at once and in order, or never, as the [`Network`] says. The sender learns of
//!   no loss but that of a snapshot, which the driver's contract demands.
//! - A timer fires on time if the core has set it, and otherwise never. All clocks agree. At the
//!   start each member has a whole election timeout left.
//! - Each member has its own fixed jitter. Since an election takes no time, no two overlap.
//! - At the start of each election timeout, a client gives each leader an entry.

use std::collections::VecDeque;

use quorate_raft::{Body, Effect, Message, Raft, RaftEvent, Role, TimerKind};

use super::goals::{Leader, Timeout};
use super::mistake::Mistake;
use super::network::Network;
use crate::raft_implementation::properties::member_index;

/// The election timeout, in ticks of the clock. Every jitter is shorter.
const ELECTION_TICKS: u32 = 10;
const HEARTBEAT_TICKS: u32 = 4;
/// More messages than any timer causes, unless members answer each other without end.
const MAX_MESSAGES: usize = 10_000;

const TIMERS: [TimerKind; 3] = [TimerKind::Election, TimerKind::Jitter, TimerKind::Heartbeat];

/// The choices that decide a fair run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Fairness {
    pub(super) network: Network,
    /// The member with the shortest jitter. The others follow by their numbers, in a ring.
    pub(super) quickest: u8,
}

pub(super) struct FairRun {
    cores: Vec<Raft>,
    /// For each member, the tick at which each of its timers fires, or has fired.
    deadlines: Vec<[Option<u32>; TIMERS.len()]>,
    in_flight: VecDeque<Message>,
    now: u32,
    fairness: Fairness,
    mistake: Mistake,
}

impl FairRun {
    pub(super) fn new(cores: Vec<Raft>, fairness: Fairness, mistake: Mistake) -> FairRun {
        let deadlines = vec![[None; TIMERS.len()]; cores.len()];
        let mut run =
            FairRun { cores, deadlines, in_flight: VecDeque::new(), now: 0, fairness, mistake };
        for member in run.members() {
            run.set_timer(member, TimerKind::Election);
            if run.leads(member) {
                run.set_timer(member, TimerKind::Heartbeat);
            }
        }
        run
    }

    /// Lets one election timeout pass, and reports on it.
    pub(super) fn next_timeout(&mut self) -> Timeout {
        for member in self.members() {
            if self.leads(member) {
                self.handle_and_deliver(member, RaftEvent::Propose { sizes: 1.into() });
            }
        }
        for _ in 0..ELECTION_TICKS {
            self.fire_timers();
            self.now += 1;
        }
        let leaders = self.members().filter(|member| self.leads(*member));
        let latest = leaders.max_by_key(|member| self.core(*member).term());
        latest.map(|leader| self.report_on(leader))
    }

    pub(super) fn cores(&self) -> &[Raft] {
        &self.cores
    }

    fn report_on(&self, leader: u8) -> Leader {
        let core = self.core(leader);
        let group = core.membership().current();
        let lags = |member: &u8| {
            let follower = self.core(*member);
            (group.is_voter(follower.id()) || group.learners.contains(&follower.id()))
                && self.fairness.network.links(leader, *member)
                && follower.commit() < core.commit()
        };
        Leader {
            member: leader,
            term: core.term(),
            commit: core.commit(),
            has_committed_all: core.commit() == core.log().last_index(),
            lagging: self.members().find(lags),
            is_joint: group.is_joint(),
        }
    }

    fn fire_timers(&mut self) {
        for member in self.members() {
            for timer in TIMERS {
                let is_due = self.deadlines[usize::from(member)][timer as usize] == Some(self.now);
                if is_due && !self.mistake.withholds(timer, self.core(member)) {
                    self.handle_and_deliver(member, RaftEvent::Timer(timer));
                }
            }
        }
    }

    fn set_timer(&mut self, member: u8, timer: TimerKind) {
        let servers = self.cores.len() as u8;
        let ticks = match timer {
            TimerKind::Election => ELECTION_TICKS,
            TimerKind::Jitter => {
                u32::from(1 + (servers + member - self.fairness.quickest) % servers)
            }
            TimerKind::Heartbeat => HEARTBEAT_TICKS,
        };
        self.deadlines[usize::from(member)][timer as usize] = Some(self.now + ticks);
    }

    /// Handles an event, and all messages that follow from it.
    fn handle_and_deliver(&mut self, member: u8, event: RaftEvent) {
        self.handle(member, event);
        for _ in 0..MAX_MESSAGES {
            let Some(message) = self.in_flight.pop_front() else { return };
            self.deliver(message);
        }
        panic!("the members answer each other without end: {:?}", self.in_flight.front());
    }

    fn deliver(&mut self, mut message: Message) {
        let sender = member_index(message.from);
        let receiver = member_index(message.to);
        if let Some(answer) = self.mistake.answers(&message) {
            return self.handle(sender, RaftEvent::Message(answer));
        }
        let delivered = self.fairness.network.delivers(sender, receiver, self.now / ELECTION_TICKS);
        if matches!(message.body, Body::Snapshot(_)) {
            self.handle(sender, RaftEvent::SnapshotReport { to: message.to, delivered });
        }
        if delivered {
            self.mistake.in_transit()(&mut message);
            self.handle(receiver, RaftEvent::Message(message));
        }
    }

    fn handle(&mut self, member: u8, event: RaftEvent) {
        let at = usize::from(member);
        self.cores[at].handle(event);
        while let Some(effect) = self.cores[at].poll() {
            match effect {
                Effect::Persist { id, .. } => self.cores[at].handle(RaftEvent::Persisted(id)),
                Effect::Send { message, .. } => self.in_flight.push_back(message),
                Effect::SetTimer(timer) => self.set_timer(member, timer),
                // The goals read the commit index, and nobody asks for a read.
                _ => {}
            }
        }
    }

    fn members(&self) -> std::ops::Range<u8> {
        0..self.cores.len() as u8
    }

    fn core(&self, member: u8) -> &Raft {
        &self.cores[usize::from(member)]
    }

    fn leads(&self, member: u8) -> bool {
        self.core(member).role() == Role::Leader
    }
}

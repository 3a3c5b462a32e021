//! What a leader has to append, commit and confirm, and when it has to go (§5.4.2, §6; dissertation
//! 3.10, 6.2, 6.4).

use quorate_raft::{
    AppendOutcome, Body, ChangeError, DropReason, Effect, EntryMeta, Event, LogIndex,
    MembershipChange, NodeId, ReadId, Role, Round, TimerKind,
};

use super::{Duties, Leading, Read, Transfer};
use crate::flow::Link;
use crate::group_rules::{changed, is_quorum, members, votes};

/// A transfer is given up at this check of the quorum, so it has at least one whole timeout.
const TRANSFER_TIMEOUTS: u32 = 2;

impl Duties {
    pub(super) fn begin_to_lead(&mut self) {
        self.role = Role::Leader;
        self.leader = Some(self.id);
        self.leading = Leading::default();
        self.append(0, None);
        self.restart_election_timer();
        self.owe(Effect::SetTimer(TimerKind::Heartbeat));
    }

    pub(super) fn step_down(&mut self) {
        if self.leads() {
            self.restart_election_timer();
            let own = self.leading.reads.drain(..).filter(|read| read.from == self.id);
            self.owed.effects.extend(own.map(|read| Effect::ReadDropped { id: read.id }));
            self.leading.transfer = None;
            self.leading.has_asked_successor = false;
        }
        self.role = Role::Follower;
        self.leader = None;
    }

    pub(super) fn note_as_leader(&mut self, event: &Event) {
        match *event {
            Event::Persisted(_) => self.commit_what_a_quorum_has(),
            Event::LeaseRead { id, round } if self.has_lease(round) => {
                self.owe(Effect::ReadReady { id, index: LogIndex(self.commit) });
            }
            Event::Read(id) | Event::LeaseRead { id, .. } => self.take_read(self.id, id),
            Event::Timer(TimerKind::Election) => self.check_quorum(),
            Event::Timer(TimerKind::Heartbeat) => {
                self.owe(Effect::SetTimer(TimerKind::Heartbeat));
                self.begin_round();
            }
            Event::Transfer { to } => self.begin_transfer(to),
            Event::Unreachable(to) => {
                self.leading.links.entry(to).and_modify(Link::message_lost);
            }
            Event::SnapshotReport { to, delivered } => {
                self.leading.links.entry(to).and_modify(|link| link.snapshot_ended(delivered));
            }
            _ => {}
        }
    }

    pub(super) fn receive_as_leader(&mut self, from: NodeId, body: &Body) {
        match (body, self.leading.links.get_mut(&from)) {
            (Body::ReadIndex { id }, _) => self.take_read(from, *id),
            (Body::HeartbeatReply { round }, Some(link)) => {
                link.confirmed(*round, self.log.last(), &self.options);
                self.answer_confirmed_reads();
            }
            (Body::AppendReply(outcome), Some(link)) => {
                let before = link.acknowledged;
                link.answered(*outcome, &self.log);
                link.owes_news = matches!(outcome, AppendOutcome::Accepted { .. });
                if link.acknowledged > before {
                    self.commit_what_a_quorum_has();
                    self.ask_successor_if_ready();
                }
            }
            _ => {}
        }
    }

    pub(super) fn propose(&mut self, sizes: &[u32], change: Option<&MembershipChange>) {
        let waiting = self.log.bytes(self.commit + 1..=self.log.last());
        let total = waiting + u64::from(sizes.iter().sum::<u32>());
        let is_too_much = waiting > 0 && total > self.options.max_uncommitted_bytes;
        let reasons = [
            (!self.leads()).then_some(DropReason::NotLeader),
            change.and_then(|it| self.obstacle(it)).map(DropReason::Change),
            self.leading.transfer.map(|_| DropReason::Transferring),
            is_too_much.then_some(DropReason::TooMuchUncommitted),
        ];
        match reasons.into_iter().flatten().next() {
            Some(reason) => self.owe(Effect::ProposalDropped(reason)),
            None => sizes.iter().for_each(|size| self.append(*size, change)),
        }
    }

    fn obstacle(&self, change: &MembershipChange) -> Option<ChangeError> {
        match self.uncommitted_change() {
            Some(index) => Some(ChangeError::Pending(LogIndex(index))),
            None if !self.has_committed() => Some(ChangeError::NothingCommittedInTerm(self.term)),
            None => changed(self.log.group(), change).err(),
        }
    }

    fn uncommitted_change(&self) -> Option<u64> {
        (self.commit + 1..=self.log.last()).rfind(|index| self.log.at(*index).change.is_some())
    }

    fn has_committed(&self) -> bool {
        self.log.has(self.commit, self.term)
    }

    /// Each member of the group after the entry has to get it.
    fn append(&mut self, size: u32, change: Option<&MembershipChange>) {
        let previous = self.log.last();
        self.put(previous + 1, EntryMeta { term: self.term, size }, change);
        let mut followers = members(self.log.group());
        followers.remove(&self.id);
        self.leading.links.retain(|id, _| followers.contains(id));
        for id in followers {
            self.leading.links.entry(id).or_insert(Link::new(previous)).owes_news = true;
        }
        self.leading.transfer.take_if(|it| !votes(self.log.group(), it.to));
    }

    fn has_quorum(&self, leader_counts: bool, counts: &dyn Fn(&Link) -> bool) -> bool {
        is_quorum(self.log.group(), &|id| self.leading.links.get(&id).map_or(leader_counts, counts))
    }

    fn commit_what_a_quorum_has(&mut self) {
        let is_held = |at: &u64| self.has_quorum(self.durable >= *at, &|it| it.acknowledged >= *at);
        let held = (self.commit + 1..=self.log.last()).take_while(is_held).last();
        let Some(index) = held.filter(|at| self.log.has(*at, self.term)) else { return };
        self.commit = index;
        self.leading.links.values_mut().for_each(|link| link.owes_news = true);
        self.begin_round_for_reads();
        match self.uncommitted_change() {
            None if self.log.group().auto_leave => self.append(0, Some(&MembershipChange::leave())),
            None if !votes(self.log.group(), self.id) => self.resign(),
            _ => {}
        }
    }

    fn resign(&mut self) {
        let links = &self.leading.links;
        let mut ready = Vec::from_iter(links.keys().copied());
        ready
            .retain(|id| votes(self.log.group(), *id) && links[id].acknowledged == self.log.last());
        if ready.iter().any(|id| !links[id].is_silent) {
            ready.retain(|id| !links[id].is_silent);
        }
        self.owed.successors = ready;
        self.owed.mark = Some("raft-drill:leader-resigns");
        self.step_down();
    }

    fn check_quorum(&mut self) {
        if !self.has_quorum(true, &|link| !link.is_silent) {
            return self.step_down();
        }
        self.restart_election_timer();
        self.leading.links.values_mut().for_each(|link| link.is_silent = true);
        self.leading.transfer.take_if(|transfer| {
            transfer.timeouts += 1;
            transfer.timeouts == TRANSFER_TIMEOUTS
        });
    }

    fn begin_transfer(&mut self, to: NodeId) {
        let Some(link) = self.leading.links.get_mut(&to) else { return };
        if votes(self.log.group(), to) && self.leading.transfer.is_none_or(|it| it.to != to) {
            link.owes_append = link.acknowledged < self.log.last();
            self.leading.transfer = Some(Transfer { to, is_asked: false, timeouts: 0 });
            self.ask_successor_if_ready();
        }
    }

    fn ask_successor_if_ready(&mut self) {
        let Some(transfer) = &mut self.leading.transfer else { return };
        let to = transfer.to;
        if !transfer.is_asked && self.leading.links[&to].acknowledged == self.log.last() {
            transfer.is_asked = true;
            self.leading.has_asked_successor = true;
            self.send(to, Body::TimeoutNow);
        }
    }

    fn has_lease(&self, round: Round) -> bool {
        self.options.lease_reads
            && self.has_committed()
            && !self.leading.has_asked_successor
            && round.term == self.term
            && (1..=self.leading.confirmed).contains(&round.number)
    }

    fn take_read(&mut self, from: NodeId, id: ReadId) {
        self.leading.reads.push(Read { id, from, round: None });
        self.begin_round_for_reads();
    }

    /// The oldest read never waits for a timer, and later ones cause no round of their own.
    fn begin_round_for_reads(&mut self) {
        if self.has_committed() && self.leading.reads.first().is_some_and(|it| it.round.is_none()) {
            self.begin_round();
        }
    }

    fn begin_round(&mut self) {
        self.leading.round += 1;
        let round = self.leading.round;
        let begun = self.has_committed().then_some((round, self.commit));
        self.leading.reads.iter_mut().for_each(|read| read.round = read.round.or(begun));
        if self.options.lease_reads {
            self.owe(Effect::RoundBegun(Round { term: self.term, number: round }));
        }
        for id in Vec::from_iter(self.leading.links.keys().copied()) {
            let commit = LogIndex(self.commit.min(self.leading.links[&id].acknowledged));
            self.send(id, Body::Heartbeat { commit, round });
        }
        self.answer_confirmed_reads();
    }

    fn answer_confirmed_reads(&mut self) {
        let mut open = self.leading.confirmed + 1..=self.leading.round;
        let is_confirmed = |round: &u64| self.has_quorum(true, &|link| link.round >= *round);
        let Some(number) = open.rfind(is_confirmed) else { return };
        self.leading.confirmed = number;
        if self.options.lease_reads {
            self.owe(Effect::RoundConfirmed(Round { term: self.term, number }));
        }
        while let Some(&Read { id, from, round: Some((round, index)) }) = self.leading.reads.first()
            && round <= number
        {
            self.leading.reads.remove(0);
            let index = LogIndex(index);
            match from == self.id {
                true => self.owe(Effect::ReadReady { id, index }),
                false => self.send(from, Body::ReadIndexReply { id, index }),
            }
        }
        self.begin_round_for_reads();
    }
}

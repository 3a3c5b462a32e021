//! The steps, and the condition of each.

use std::fmt;

use super::state::{Read, Role, Server, State};
use super::{Messages, Mistake};
use crate::atomic::{Entry, Group, Log, Servers};

/// A step. A server writes the state that its answer depends on before it answers, so that a crash
/// in between equals a crash before the step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MessageStep {
    /// A server asks for votes in the next term.
    Stand {
        /// The server.
        server: u8,
        /// The term.
        term: u8,
    },
    /// A server gets a request for its vote, and grants it.
    Vote {
        /// The voter.
        voter: u8,
        /// The candidate.
        candidate: u8,
        /// The term.
        term: u8,
    },
    /// A candidate has the votes of a quorum.
    Win {
        /// The server.
        server: u8,
        /// The term.
        term: u8,
        /// Whether its group is a joint one.
        jointly: bool,
    },
    /// A leader appends an entry, and sends it before it is on its own disk.
    Propose {
        /// The leader.
        leader: u8,
    },
    /// A leader appends a change of the group.
    Change {
        /// The leader.
        leader: u8,
        /// The number of the new group.
        to: u8,
    },
    /// A leader's entries are on its own disk.
    Sync {
        /// The leader.
        leader: u8,
    },
    /// A server receives a leader's entries up to a length, and acknowledges them.
    Accept {
        /// The follower.
        follower: u8,
        /// The term.
        term: u8,
        /// The number of entries that it then has in common with the leader's log.
        length: u8,
        /// Whether it truncated entries of its own.
        overwrites: bool,
    },
    /// A server receives a commit index.
    Learn {
        /// The follower.
        follower: u8,
        /// Its new commit index.
        length: u8,
    },
    /// A leader has the acknowledgements of a quorum for certain entries.
    Commit {
        /// The leader.
        leader: u8,
        /// How many entries are committed now.
        length: u8,
    },
    /// A leader takes a read index for a client.
    Ask {
        /// The leader.
        leader: u8,
        /// The index.
        index: u8,
    },
    /// A server confirms the leadership of the leader that took the read index.
    Confirm {
        /// The follower.
        follower: u8,
    },
    /// A server crashes, and restarts from its disk.
    Crash {
        /// The server.
        server: u8,
    },
}

impl MessageStep {
    /// The kind of the step: an index into [`Messages::marks`].
    #[must_use]
    pub fn mark(self) -> usize {
        match self {
            MessageStep::Stand { .. } => 0,
            MessageStep::Vote { .. } => 1,
            MessageStep::Win { jointly, .. } => 2 + usize::from(jointly),
            MessageStep::Propose { .. } => 4,
            MessageStep::Change { .. } => 5,
            MessageStep::Sync { .. } => 6,
            MessageStep::Accept { overwrites, .. } => 7 + usize::from(overwrites),
            MessageStep::Learn { .. } => 9,
            MessageStep::Commit { .. } => 10,
            MessageStep::Ask { .. } => 11,
            MessageStep::Confirm { .. } => 12,
            MessageStep::Crash { .. } => 13,
        }
    }
}

impl fmt::Display for MessageStep {
    /// Servers are named from n0 on.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |server: u8| format!("n{server}");
        match *self {
            MessageStep::Stand { server, term } => {
                write!(f, "{} asks for votes in term {term}", name(server))
            }
            MessageStep::Vote { voter, candidate, term } => {
                write!(f, "{} votes for {} in term {term}", name(voter), name(candidate))
            }
            MessageStep::Win { server, term, .. } => {
                write!(f, "{} leads in term {term}", name(server))
            }
            MessageStep::Propose { leader } => {
                write!(f, "{} appends an entry and sends it", name(leader))
            }
            MessageStep::Change { leader, to } => {
                write!(f, "{} appends the change to group g{to} and sends it", name(leader))
            }
            MessageStep::Sync { leader } => {
                write!(f, "the entries of {} are on its disk", name(leader))
            }
            MessageStep::Accept { follower, term, length, overwrites } => {
                let how = if overwrites { ", in place of its own" } else { "" };
                let follower = name(follower);
                write!(f, "{follower} accepts the first {length} entries of term {term}{how}")
            }
            MessageStep::Learn { follower, length } => {
                write!(f, "{} hears that the first {length} are committed", name(follower))
            }
            MessageStep::Commit { leader, length } => {
                write!(f, "{} commits its first {length}", name(leader))
            }
            MessageStep::Ask { leader, index } => {
                write!(f, "{} is asked for a read index, and takes {index}", name(leader))
            }
            MessageStep::Confirm { follower } => {
                write!(f, "{} confirms it as its leader", name(follower))
            }
            MessageStep::Crash { server } => write!(f, "{} crashes and starts again", name(server)),
        }
    }
}

/// The end of a log, as a candidate sends it: a more recent log has a greater number.
fn end(log: Log) -> u8 {
    1 + log.last_term() * 4 + log.len() as u8
}

impl Server {
    /// Enters a later term as a follower; does nothing if the server is in that term already.
    fn enter(&mut self, term: u8) {
        if self.term < term {
            (self.term, self.vote, self.role) = (term, 0, Role::Follower);
        }
    }

    /// Whether it knows of a committed entry of its own term.
    fn has_committed(&self) -> bool {
        self.log.first(self.commit.into()).last_term() == self.term
    }

    /// Makes its whole state durable.
    fn write_all(&mut self) {
        self.synced = self.log.len() as u8;
    }
}

impl Messages {
    /// Calls `next` with every possible step and the state after it.
    pub fn steps(&self, state: &State, mut next: impl FnMut(MessageStep, State)) {
        for server in 0..self.servers {
            self.stand(state, server, &mut next);
            self.vote(state, server, &mut next);
            match state.servers[server].role {
                Role::Follower => {}
                Role::Candidate => self.win(state, server, &mut next),
                Role::Leader => {
                    self.propose(state, server, &mut next);
                    self.sync(state, server, &mut next);
                    self.commit(state, server, &mut next);
                    self.ask(state, server, &mut next);
                }
            }
            self.accept(state, server, &mut next);
            self.learn(state, server, &mut next);
            self.confirm(state, server, &mut next);
            self.crash(state, server, &mut next);
        }
    }

    fn stand(&self, state: &State, server: usize, next: &mut impl FnMut(MessageStep, State)) {
        let candidate = state.servers[server];
        if candidate.role == Role::Leader || candidate.term == self.last_term {
            return;
        }
        let mut after = *state;
        let (candidate, term) = (&mut after.servers[server], candidate.term + 1);
        candidate.enter(term);
        (candidate.vote, candidate.role) = (server as u8 + 1, Role::Candidate);
        candidate.write_all();
        after.sent.asked.set(term, server, end(candidate.log));
        after.sent.voted.set(term, server, 1 << server);
        next(MessageStep::Stand { server: server as u8, term }, after);
    }

    fn vote(&self, state: &State, voter: usize, next: &mut impl FnMut(MessageStep, State)) {
        let server = state.servers[voter];
        for term in server.term.max(1)..=self.last_term {
            for candidate in (0..self.servers).filter(|candidate| *candidate != voter) {
                let asked = state.sent.asked.get(term, candidate);
                let votes = state.sent.voted.get(term, voter);
                let is_free =
                    server.term < term || server.vote == 0 || self.mistake == Mistake::VotesTwice;
                let is_behind = match self.mistake {
                    Mistake::SkipsLogCheck => false,
                    Mistake::ComparesLengthOnly => {
                        asked != 0 && (asked - 1) % 4 < server.log.len() as u8
                    }
                    _ => asked < end(server.log),
                };
                if asked == 0 || votes >> candidate & 1 == 1 || !is_free || is_behind {
                    continue;
                }
                let mut after = *state;
                let server = &mut after.servers[voter];
                server.enter(term);
                server.vote = candidate as u8 + 1;
                server.write_all();
                after.sent.voted.set(term, voter, votes | 1 << candidate);
                let (voter, candidate) = (voter as u8, candidate as u8);
                next(MessageStep::Vote { voter, candidate, term }, after);
            }
        }
    }

    fn win(&self, state: &State, server: usize, next: &mut impl FnMut(MessageStep, State)) {
        let candidate = state.servers[server];
        let term = candidate.term;
        let votes =
            self.servers_where(|voter| state.sent.voted.get(term, voter) >> server & 1 == 1);
        let group = self.group_of(&candidate);
        if !self.deciding(group).has_quorum(votes) {
            return;
        }
        let mut after = *state;
        after.servers[server].role = Role::Leader;
        let sent = &mut after.sent;
        after.second_leader |= sent.led >> (term - 1) & 1 == 1;
        sent.led |= 1 << (term - 1);
        sent.appended[usize::from(term - 1)] = candidate.log;
        next(MessageStep::Win { server: server as u8, term, jointly: group.is_joint() }, after);
    }

    fn propose(&self, state: &State, server: usize, next: &mut impl FnMut(MessageStep, State)) {
        let leader = state.servers[server];
        if leader.log.len() == self.max_entries {
            return;
        }
        let from = leader.log.group().0;
        let changes = self.changes.iter().filter(|(group, _)| *group == from);
        let changes = changes.filter(|(_, to)| self.may_change(&leader, *to));
        for brings in std::iter::once(0).chain(changes.map(|(_, to)| *to)) {
            let mut after = *state;
            let log = leader.log.and(Entry { term: leader.term, brings });
            after.servers[server].log = log;
            after.sent.appended[usize::from(leader.term - 1)] = log;
            let leader = server as u8;
            let step = if brings == 0 {
                MessageStep::Propose { leader }
            } else {
                MessageStep::Change { leader, to: brings }
            };
            next(step, after);
        }
    }

    /// Whether a leader may change the group now: it has to know that the last change is committed,
    /// and, for a change without a joint group, an entry of its own term as well.
    fn may_change(&self, leader: &Server, to: u8) -> bool {
        let (from, at) = leader.log.group();
        let is_settled = at.is_none_or(|at| at < usize::from(leader.commit));
        let is_joint =
            self.groups[usize::from(from)].is_joint() || self.groups[usize::from(to)].is_joint();
        is_settled && (is_joint || leader.has_committed())
    }

    fn sync(&self, state: &State, server: usize, next: &mut impl FnMut(MessageStep, State)) {
        if usize::from(state.servers[server].synced) < state.servers[server].log.len() {
            let mut after = *state;
            after.servers[server].write_all();
            next(MessageStep::Sync { leader: server as u8 }, after);
        }
    }

    fn accept(&self, state: &State, follower: usize, next: &mut impl FnMut(MessageStep, State)) {
        let server = state.servers[follower];
        for term in server.term.max(1)..=self.last_term {
            let was_led = state.sent.led >> (term - 1) & 1 == 1;
            if !was_led || server.role == Role::Leader && server.term == term {
                continue;
            }
            let sent = state.sent.appended[usize::from(term - 1)];
            let common = sent.common(server.log);
            let is_news = server.term < term
                || server.role == Role::Candidate
                || usize::from(state.sent.accepted.get(term, follower)) < common;
            if is_news {
                self.accept_up_to(state, follower, term, common, server.log, next);
            }
            if common < sent.len() {
                let log = server.log.first(common).and(sent.entry(common));
                self.accept_up_to(state, follower, term, common + 1, log, next);
            }
            if self.mistake == Mistake::TruncatesAlways {
                for length in 0..common {
                    self.accept_up_to(state, follower, term, length, sent.first(length), next);
                }
            }
        }
    }

    fn accept_up_to(
        &self,
        state: &State,
        follower: usize,
        term: u8,
        length: usize,
        log: Log,
        next: &mut impl FnMut(MessageStep, State),
    ) {
        let mut after = *state;
        let server = &mut after.servers[follower];
        let common = log.common(server.log);
        let overwrites = common < server.log.len();
        after.contradiction |= common < usize::from(server.commit);
        server.enter(term);
        (server.role, server.log) = (Role::Follower, log);
        server.write_all();
        let accepted = state.sent.accepted.get(term, follower).max(length as u8);
        after.sent.accepted.set(term, follower, accepted);
        let (follower, length) = (follower as u8, length as u8);
        next(MessageStep::Accept { follower, term, length, overwrites }, after);
    }

    fn learn(&self, state: &State, follower: usize, next: &mut impl FnMut(MessageStep, State)) {
        let server = state.servers[follower];
        if server.role == Role::Leader || server.term == 0 {
            return;
        }
        let said = state.sent.committed[usize::from(server.term - 1)];
        let holds = match self.mistake {
            Mistake::CommitsUnmatched => server.log.len() as u8,
            _ => state.sent.accepted.get(server.term, follower),
        };
        let length = said.min(holds);
        if length > server.commit {
            let mut after = *state;
            after.servers[follower].commit = length;
            let shared = server.log.common(state.committed);
            after.contradiction |= shared < usize::from(length);
            next(MessageStep::Learn { follower: follower as u8, length }, after);
        }
    }

    fn commit(&self, state: &State, server: usize, next: &mut impl FnMut(MessageStep, State)) {
        let leader = state.servers[server];
        let has = |other: usize, length: usize| {
            if other != server {
                usize::from(state.sent.accepted.get(leader.term, other)) >= length
            } else {
                self.mistake == Mistake::CountsUnsynced || usize::from(leader.synced) >= length
            }
        };
        let deciding = self.deciding(self.group_of(&leader));
        let length = (usize::from(leader.commit) + 1..=leader.log.len()).rev().find(|length| {
            let of_own_term = leader.log.entry(length - 1).term == leader.term;
            (of_own_term || self.mistake == Mistake::CommitsOlderTerm)
                && deciding.has_quorum(self.servers_where(|other| has(other, *length)))
        });
        let Some(length) = length else { return };
        let mut after = *state;
        let committed = leader.log.first(length);
        let (known, shared) = (state.committed.len(), committed.common(state.committed));
        after.contradiction |= shared < known.min(length);
        if length > known {
            after.committed = committed;
            after.committed_in[known..length].fill(leader.term);
        }
        after.sent.committed[usize::from(leader.term - 1)] = length as u8;
        after.servers[server].commit = length as u8;
        let (group, at) = leader.log.group();
        let is_left_out = self.groups[usize::from(group)].members() >> server & 1 == 0;
        if is_left_out && at.is_some_and(|at| at < length) {
            after.servers[server].role = Role::Follower;
        }
        next(MessageStep::Commit { leader: server as u8, length: length as u8 }, after);
    }

    /// A leader without a committed entry of its own term may lack commits of earlier leaders.
    fn ask(&self, state: &State, server: usize, next: &mut impl FnMut(MessageStep, State)) {
        let leader = state.servers[server];
        let may_answer = leader.has_committed() || self.mistake == Mistake::ReadsBeforeOwnCommit;
        if state.read.term != 0 || state.committed.is_empty() || !may_answer {
            return;
        }
        let mut after = *state;
        after.read = Read {
            term: leader.term,
            index: leader.commit,
            least: state.committed.len() as u8,
            confirmed: 1 << server,
        };
        next(MessageStep::Ask { leader: server as u8, index: leader.commit }, after);
    }

    fn confirm(&self, state: &State, follower: usize, next: &mut impl FnMut(MessageStep, State)) {
        let Read { term, index, least, confirmed } = state.read;
        let leads = |server: &&Server| server.role == Role::Leader && server.term == term;
        let Some(leader) = state.servers.iter().find(leads) else { return };
        if state.servers[follower].term > term || confirmed >> follower & 1 == 1 {
            return;
        }
        let mut after = *state;
        let server = &mut after.servers[follower];
        server.enter(term);
        server.role = Role::Follower;
        server.write_all();
        after.read.confirmed |= 1 << follower;
        if self.deciding(self.group_of(leader)).has_quorum(after.read.confirmed) {
            after.stale_read |= index < least;
            after.read = Read::default();
        }
        next(MessageStep::Confirm { follower: follower as u8 }, after);
    }

    fn crash(&self, state: &State, server: usize, next: &mut impl FnMut(MessageStep, State)) {
        let before = state.servers[server];
        let mut after = *state;
        let crashed = &mut after.servers[server];
        (crashed.role, crashed.commit) = (Role::Follower, 0);
        crashed.log = before.log.first(usize::from(before.synced));
        if self.mistake == Mistake::ForgetsVote {
            crashed.vote = 0;
        }
        if state.crashes == self.crashes || *crashed == before {
            return;
        }
        if before.role == Role::Leader && state.read.term == before.term {
            after.read = Read::default();
        }
        after.crashes += 1;
        next(MessageStep::Crash { server: server as u8 }, after);
    }

    /// The group in force at a server: the latest one in its log.
    pub(super) fn group_of(&self, server: &Server) -> Group {
        self.groups[usize::from(server.log.group().0)]
    }

    pub(super) fn servers_where(&self, which: impl Fn(usize) -> bool) -> Servers {
        (0..self.servers).filter(|server| which(*server)).fold(0, |all, server| all | 1 << server)
    }
}

//! The steps, and the condition of each.

use std::fmt;

use super::configuration::{Servers, members};
use super::state::{Entry, Log, Server, State};
use super::{Atomic, Mistake};

/// A step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AtomicStep {
    /// A server is elected in a later term than its own, by these voters.
    Elect {
        /// The server.
        server: u8,
        /// The term.
        term: u8,
        /// The voters, the candidate included.
        voters: Servers,
        /// Whether its group is a joint one.
        jointly: bool,
    },
    /// A leader appends an entry.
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
    /// A follower takes the next entry that it lacks.
    Replicate {
        /// The leader.
        leader: u8,
        /// The follower.
        follower: u8,
    },
    /// Like `Replicate`, but the follower truncates its own entries from there on.
    Overwrite {
        /// The leader.
        leader: u8,
        /// The follower.
        follower: u8,
    },
    /// A follower that has all entries acknowledges its leader's term.
    Acknowledge {
        /// The leader.
        leader: u8,
        /// The follower.
        follower: u8,
    },
    /// A leader commits entries that a quorum holds.
    Commit {
        /// The leader.
        leader: u8,
        /// How many entries are committed now.
        length: u8,
    },
    /// Like `Commit`, and the leader steps down, since the committed group does not include it.
    Leave {
        /// The leader.
        leader: u8,
        /// How many entries are committed now.
        length: u8,
    },
}

impl AtomicStep {
    /// The kind of the step: an index into [`Atomic::marks`].
    #[must_use]
    pub fn mark(self) -> usize {
        match self {
            AtomicStep::Elect { jointly, .. } => usize::from(jointly),
            AtomicStep::Propose { .. } => 2,
            AtomicStep::Change { .. } => 3,
            AtomicStep::Replicate { .. } => 4,
            AtomicStep::Overwrite { .. } => 5,
            AtomicStep::Acknowledge { .. } => 6,
            AtomicStep::Commit { .. } => 7,
            AtomicStep::Leave { .. } => 8,
        }
    }
}

impl fmt::Display for AtomicStep {
    /// Servers are named from n0 on.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |server: u8| format!("n{server}");
        match *self {
            AtomicStep::Elect { server, term, voters, .. } => {
                let voters: Vec<String> = members(voters).map(|voter| name(voter as u8)).collect();
                write!(f, "{} is elected in term {term} by {}", name(server), voters.join(" "))
            }
            AtomicStep::Propose { leader } => write!(f, "{} appends an entry", name(leader)),
            AtomicStep::Change { leader, to } => {
                write!(f, "{} appends the change to group g{to}", name(leader))
            }
            AtomicStep::Replicate { leader, follower } => {
                write!(f, "{} takes an entry from {}", name(follower), name(leader))
            }
            AtomicStep::Overwrite { leader, follower } => {
                let (leader, follower) = (name(leader), name(follower));
                write!(f, "{follower} takes an entry from {leader} in place of its own")
            }
            AtomicStep::Acknowledge { leader, follower } => {
                write!(f, "{} acknowledges the term of {}", name(follower), name(leader))
            }
            AtomicStep::Commit { leader, length } => {
                write!(f, "{} commits its first {length}", name(leader))
            }
            AtomicStep::Leave { leader, length } => {
                let leader = name(leader);
                write!(f, "{leader} commits its first {length}, and with that it leaves the group")
            }
        }
    }
}

impl Atomic {
    /// Calls `next` with every possible step and the state after it.
    pub fn steps(&self, state: &State, mut next: impl FnMut(AtomicStep, State)) {
        for server in 0..self.servers {
            self.elections(state, server, &mut next);
            if state.servers[server].leads {
                self.proposals(state, server, &mut next);
                self.replications(state, server, &mut next);
                self.commits(state, server, &mut next);
            }
        }
    }

    fn elections(&self, state: &State, server: usize, next: &mut impl FnMut(AtomicStep, State)) {
        let candidate = state.servers[server];
        let quorums = &self.quorums[usize::from(candidate.group)][server];
        let jointly = self.group(candidate.group).is_joint();
        for term in candidate.term + 1..=self.last_term {
            let grants = |voter: &usize| self.grants(&state.servers[*voter], &candidate, term);
            let willing =
                (0..self.servers).filter(grants).fold(1 << server, |all, voter| all | 1 << voter);
            for &voters in quorums.iter().filter(|voters| *voters & !willing == 0) {
                let mut after = *state;
                for voter in members(voters) {
                    let voter = &mut after.servers[voter];
                    (voter.term, voter.voted, voter.leads) = (term, true, false);
                }
                after.servers[server].leads = true;
                after.second_leader |= state.had_leader >> (term - 1) & 1 == 1;
                after.had_leader |= 1 << (term - 1);
                next(AtomicStep::Elect { server: server as u8, term, voters, jointly }, after);
            }
        }
    }

    /// Whether a voter would vote for a candidate in a term (§5.2, §5.4.1).
    fn grants(&self, voter: &Server, candidate: &Server, term: u8) -> bool {
        let is_free = voter.term < term
            || voter.term == term && (!voter.voted || self.mistake == Mistake::VotesTwice);
        let end = |log: Log| match self.mistake {
            Mistake::SkipsLogCheck => (0, 0),
            Mistake::ComparesLengthOnly => (0, log.len()),
            _ => (log.last_term(), log.len()),
        };
        is_free && end(candidate.log) >= end(voter.log)
    }

    fn proposals(&self, state: &State, server: usize, next: &mut impl FnMut(AtomicStep, State)) {
        let leader = state.servers[server];
        if leader.log.len() == self.max_entries {
            return;
        }
        let changes = self.changes.iter().filter(|(from, _)| *from == leader.group);
        let changes = changes.filter(|(_, to)| self.may_change(state, &leader, *to));
        for brings in std::iter::once(0).chain(changes.map(|(_, to)| *to)) {
            let mut after = *state;
            let leader = &mut after.servers[server];
            leader.log = leader.log.and(Entry { term: leader.term, brings });
            if brings != 0 {
                leader.group = brings;
            }
            let leader = server as u8;
            let step = if brings == 0 {
                AtomicStep::Propose { leader }
            } else {
                AtomicStep::Change { leader, to: brings }
            };
            next(step, after);
        }
    }

    /// Whether a leader may change the group now: the last change has to be committed, and, for a
    /// change without a joint group, an entry of the leader's own term as well.
    fn may_change(&self, state: &State, leader: &Server, to: u8) -> bool {
        let common = leader.log.common(state.committed);
        let committed = state.committed_in[..common].partition_point(|term| *term <= leader.term);
        let is_settled = leader.log.group().1.is_none_or(|at| at < committed);
        let is_joint = self.group(leader.group).is_joint() || self.group(to).is_joint();
        let has_committed =
            || leader.log.entries().take(committed).any(|entry| entry.term == leader.term);
        (is_settled || self.mistake == Mistake::ChangesWhileChanging)
            && (is_joint || has_committed() || self.mistake == Mistake::ChangesBeforeOwnCommit)
    }

    fn replications(&self, state: &State, server: usize, next: &mut impl FnMut(AtomicStep, State)) {
        let leader = state.servers[server];
        let others = self.group(leader.group).members() & !(1 << server);
        for other in members(others) {
            let follower = state.servers[other];
            if follower.term > leader.term {
                continue;
            }
            let same = leader.log.common(follower.log);
            let lacks = same < leader.log.len();
            if !lacks && follower.term == leader.term {
                continue;
            }
            let step = {
                let (leader, follower) = (server as u8, other as u8);
                match (lacks, same < state.servers[other].log.len()) {
                    (false, _) => AtomicStep::Acknowledge { leader, follower },
                    (true, false) => AtomicStep::Replicate { leader, follower },
                    (true, true) => AtomicStep::Overwrite { leader, follower },
                }
            };
            let mut after = *state;
            let follower = &mut after.servers[other];
            if follower.term < leader.term {
                (follower.term, follower.voted, follower.leads) = (leader.term, false, false);
            }
            if lacks {
                let entry = leader.log.entry(same);
                let kept = follower.log.first(same);
                follower.log = kept.and(entry);
                if self.mistake != Mistake::KeepsGroupOnTruncation {
                    follower.group = follower.log.group().0;
                } else if entry.brings != 0 {
                    follower.group = entry.brings;
                }
            }
            next(step, after);
        }
    }

    fn commits(&self, state: &State, server: usize, next: &mut impl FnMut(AtomicStep, State)) {
        let leader = state.servers[server];
        let group = self.deciding(leader.group);
        let holders = |length: usize| {
            let holds = |other: &Server| {
                other.term == leader.term && other.log.common(leader.log) >= length
            };
            let holders = (0..self.servers).filter(|other| holds(&state.servers[*other]));
            holders.fold(0, |all, other| all | 1 << other)
        };
        let known = leader.log.common(state.committed);
        let committed = (known + 1..=leader.log.len()).rev().find(|length| {
            let of_own_term = leader.log.entry(length - 1).term == leader.term;
            (of_own_term || self.mistake == Mistake::CommitsOlderTerm)
                && group.has_quorum(holders(*length))
        });
        let Some(committed) = committed else { return };
        let mut after = *state;
        if known < state.committed.len() {
            after.contradiction = true;
        }
        after.committed = leader.log.first(committed);
        after.committed_in[known..committed].fill(leader.term);
        let (in_force, at) = leader.log.group();
        let is_left_out = self.group(in_force).members() >> server & 1 == 0;
        let leaves = is_left_out && at.is_some_and(|at| at < committed);
        after.servers[server].leads = !leaves;
        let (leader, length) = (server as u8, committed as u8);
        next(
            if leaves {
                AtomicStep::Leave { leader, length }
            } else {
                AtomicStep::Commit { leader, length }
            },
            after,
        );
    }
}

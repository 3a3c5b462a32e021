//! Runs all of Raft's safety invariants on one step of a node.

use quorate_raft::{LogIndex, Role, Term};
use quorate_world::{NodeId, TraceHash};

use super::{
    Ballot, Checked, Entry, State, commit_current_term, committed_append_only, election_safety,
    leader_append_only, leader_completeness, log_matching, monotonic_log, monotonic_term_and_vote,
    state_machine_safety,
};

/// A log entry, reduced to a fingerprint of the log up to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    pub term: Term,
    /// A hash of all entries up to this one: equal hashes mean equal prefixes.
    pub chain: u64,
    /// The configuration in force at this entry, if the caller tracks configurations.
    pub group: GroupId,
}

/// An index into the caller's list of configurations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupId(pub u32);

impl Slot {
    /// The slot of an entry that follows this log.
    pub fn after(log: &[Slot], entry: Entry, group: GroupId) -> Slot {
        let mut chain = TraceHash::EMPTY;
        chain.mix(log.last().map_or(0, |slot| slot.chain));
        chain.mix(entry.term.0);
        chain.mix(entry.digest);
        Slot { term: entry.term, chain: chain.value(), group }
    }
}

/// The slot at an index, none for index 0 and past the end.
pub fn slot_at(log: &[Slot], index: LogIndex) -> Option<Slot> {
    log.get(index.0.checked_sub(1)? as usize).copied()
}

/// How many entries two logs have in common.
pub fn common_prefix(one: &[Slot], other: &[Slot]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

/// The effect of a step on a node.
#[derive(Clone, Copy, Debug)]
pub struct Change<'a> {
    pub node: NodeId,
    pub before: State,
    pub after: State,
    /// The log's last index before the step.
    pub last_before: LogIndex,
    /// The log in memory, after the step.
    pub log: &'a [Slot],
    /// The first entry that changed.
    pub first_changed: Option<LogIndex>,
    /// Whether the node started in this step.
    pub booted: bool,
    /// The votes that the node sent in this step.
    pub granted: &'a [(Term, NodeId)],
    /// The term and the vote on the node's disk, if they are known.
    pub durable: Option<Ballot>,
}

impl Change<'_> {
    pub fn commit_advanced(&self) -> bool {
        self.after.commit > self.before.commit
    }

    /// Whether the node has won an election in this step.
    pub fn won(&self) -> bool {
        let led = self.before.role == Role::Leader;
        self.leads() && !(led && self.before.ballot.term == self.after.ballot.term)
    }

    pub fn leads(&self) -> bool {
        self.after.role == Role::Leader
    }
}

/// The invariants that keep state between steps.
#[derive(Debug, Default)]
pub struct Judge {
    election_safety: election_safety::ElectionSafety,
    log_matching: log_matching::LogMatching,
    leader_completeness: leader_completeness::LeaderCompleteness,
    monotonic_term_and_vote: monotonic_term_and_vote::MonotonicTermAndVote,
}

impl Judge {
    /// Elections won so far.
    pub fn elections(&self) -> u64 {
        self.election_safety.elections()
    }

    /// Forgets the votes of a node whose machine was replaced.
    pub fn forget(&mut self, node: NodeId) {
        self.monotonic_term_and_vote.forget(node);
    }

    /// `committed` is the log that any node had committed before this step. Each verdict passes
    /// `filter`, so that a breach which the caller waives hides no other.
    pub fn check(
        &mut self,
        change: &Change<'_>,
        committed: &[Slot],
        filter: impl Fn(Checked) -> Checked,
    ) -> Checked {
        filter(self.monotonic_term_and_vote.check(change))?;
        if let Some(first) = change.first_changed {
            filter(leader_append_only::check(change, first))?;
            filter(monotonic_log::check(change, first))?;
            filter(self.log_matching.check(change, first))?;
        }
        filter(committed_append_only::check(change))?;
        if change.won() {
            filter(self.election_safety.check(change))?;
            filter(self.leader_completeness.check(change, committed))?;
        }
        filter(state_machine_safety::check(change, committed))?;
        if change.commit_advanced() {
            filter(commit_current_term::check(change))?;
            self.leader_completeness.note_commit(change);
        }
        Ok(())
    }
}

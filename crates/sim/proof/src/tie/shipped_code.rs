//! `quorate-raft` as the tie sees it.

use quorate_raft::{self as raft, Configuration, LogIndex, NodeId, Raft};

use super::observation::{Ballot, End, Group, Log, Observation, Role, Servers};

/// A member of `quorate-raft`.
#[derive(Clone, Copy, Debug)]
pub struct Shipped<'a> {
    /// Its core.
    pub raft: &'a Raft,
    /// Gives each member its number.
    pub number: fn(NodeId) -> usize,
}

impl Shipped<'_> {
    /// The entry that all founders write, and that no leader has made.
    pub const FOUNDING: End = End { term: 1, index: 1 };

    /// Its present state.
    #[must_use]
    pub fn observation(self) -> Observation {
        let view = self.raft.view();
        let ballot = |term: raft::Term, vote: Option<NodeId>| Ballot {
            term: term.0,
            vote: vote.map(self.number),
        };
        Observation {
            server: (self.number)(view.id),
            ballot: ballot(view.term, view.vote),
            role: match view.role {
                raft::Role::Follower | raft::Role::PreCandidate => Role::Follower,
                raft::Role::Candidate => Role::Candidate,
                raft::Role::Leader => Role::Leader,
            },
            end: End { term: view.log.last_term().0, index: view.log.last_index().0 },
            commit: view.commit.0,
            saved: ballot(view.durable.term, view.durable.vote),
            saved_index: view.durable_index.0,
            is_loyal: !view.leader_silent,
            may_time_out: true,
            doubt: self.raft.doubt().map(|(term, index)| End { term: term.0, index: index.0 }),
        }
    }

    fn group_of(self, configuration: &Configuration) -> Group {
        let set = |ids: &[NodeId]| ids.iter().map(|id| 1 << (self.number)(*id)).sum::<Servers>();
        Group { voters: set(&configuration.voters), outgoing: set(&configuration.outgoing) }
    }
}

impl Log for Shipped<'_> {
    fn term(&self, index: u64) -> Option<u64> {
        self.raft.log().term(LogIndex(index)).map(|term| term.0)
    }

    fn change(&self, index: u64) -> Option<Group> {
        let (since, configuration) = self.raft.membership().at(LogIndex(index));
        (since.0 == index).then(|| self.group_of(configuration))
    }

    fn group(&self) -> Option<Group> {
        let has_entries = self.raft.log().last_index() > LogIndex::ZERO;
        has_entries.then(|| self.group_of(self.raft.membership().current()))
    }
}

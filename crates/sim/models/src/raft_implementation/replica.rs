//! A member of the shipped core, as the picture of a cluster shows it.

use quorate_raft::{self as raft, LogIndex, NodeId, Raft};
use quorate_trace::replica::{Group, Replica, Role};

use super::properties::member_index;

pub(super) fn of(core: &Raft) -> Replica {
    let view = core.view();
    let numbers = |ids: &[NodeId]| ids.iter().map(|id| member_index(*id).into()).collect();
    let mut replica = Replica {
        role: match view.role {
            raft::Role::Follower => Role::Follower,
            raft::Role::PreCandidate => Role::PreCandidate,
            raft::Role::Candidate => Role::Candidate,
            raft::Role::Leader => Role::Leader,
        },
        term: view.term.0,
        vote: view.vote.map(|vote| member_index(vote).into()),
        compacted: view.log.base().0,
        durable: view.durable_index.0,
        commit: view.commit.0,
        group: Group {
            index: view.membership.current_index().0,
            voters: numbers(&view.configuration.voters),
            outgoing: numbers(&view.configuration.outgoing),
            learners: numbers(&view.configuration.learners),
        },
        ..Replica::default()
    };
    for index in view.log.base().0 + 1..=view.log.last_index().0 {
        replica.append(view.log.term(LogIndex(index)).expect("it is in the log").0);
    }
    replica
}

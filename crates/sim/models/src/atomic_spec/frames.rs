//! The picture of a path through the specification with atomic steps, which has no messages.

use quorate_spec::atomic::{Atomic, AtomicStep, State};
use quorate_trace::replica::{Replica, Role};

use crate::frames::{Frames, Path, replica_with};

pub(super) fn of(model: &Atomic, path: &Path<AtomicStep, State>, violated: Option<&str>) -> Frames {
    let members = |steps: &[AtomicStep], state: &State| {
        let replica = |at: usize| {
            let server = state.servers[at];
            Replica {
                role: if server.leads { Role::Leader } else { Role::Follower },
                term: server.term.into(),
                vote: vote(steps, at, server.term),
                // This model has no commit indexes: everybody knows at once what is committed.
                commit: server.log.common(state.committed) as u64,
                ..replica_with(server.log, model.group(server.group))
            }
        };
        (0..model.servers()).map(replica).collect()
    };
    path.to_frames(members, &[], violated)
}

/// A state only knows whether a server has voted. The steps tell for whom.
fn vote(steps: &[AtomicStep], voter: usize, in_term: u8) -> Option<u32> {
    steps.iter().rev().find_map(|step| match *step {
        AtomicStep::Elect { server, term, voters, .. }
            if term == in_term && voters >> voter & 1 == 1 =>
        {
            Some(server.into())
        }
        _ => None,
    })
}

//! The picture of a path through the specification with messages.
//!
//! A state merges the messages of a term into a few bits, so here each step says what it sends.

use quorate_spec::messages::{Messages, Role, Server, State, Step};
use quorate_trace::replica::{self, Replica};

use crate::frames::{Flight, Frames, Path, replica_with};

pub(super) fn of(model: &Messages, path: &Path<Step, State>, violated: Option<&str>) -> Frames {
    let members = |_: &[Step], state: &State| {
        state.servers[..model.servers()].iter().map(|server| replica(model, server)).collect()
    };
    let mut flights = Vec::new();
    for (sent, &step) in (1..).zip(&path.steps) {
        let from = server_of(step);
        let sender = &path.states[sent].servers[usize::from(from)];
        let Some(text) = describe_message(step, sender) else { continue };
        let only = only_receiver(step, sender.term, &path.steps[..sent]);
        let others = (0..model.servers() as u8).filter(|to| *to != from);
        for to in others.filter(|to| only.is_none_or(|only| only == *to)) {
            let received = (sent..path.steps.len()).rfind(|&at| {
                server_of(path.steps[at]) == to
                    && path.states[at + 1].servers[usize::from(to)].term == sender.term
                    && receives(path.steps[at], step, sender)
            });
            let text = format!("{text}, in term {}", sender.term);
            flights.push(Flight { from, to, text, sent, received });
        }
    }
    path.to_frames(members, &flights, violated)
}

fn replica(model: &Messages, server: &Server) -> Replica {
    Replica {
        role: match server.role {
            Role::Follower => replica::Role::Follower,
            Role::Candidate => replica::Role::Candidate,
            Role::Leader => replica::Role::Leader,
        },
        term: server.term.into(),
        vote: server.vote.checked_sub(1).map(u32::from),
        durable: server.synced.into(),
        commit: server.commit.into(),
        ..replica_with(server.log, model.groups()[usize::from(server.log.group().0)])
    }
}

/// The server that takes a step.
fn server_of(step: Step) -> u8 {
    match step {
        Step::Stand { server, .. } | Step::Win { server, .. } | Step::Crash { server } => server,
        Step::Vote { voter, .. } => voter,
        Step::Propose { leader }
        | Step::Change { leader, .. }
        | Step::Sync { leader }
        | Step::Commit { leader, .. }
        | Step::Ask { leader, .. } => leader,
        Step::Accept { follower, .. }
        | Step::Learn { follower, .. }
        | Step::Confirm { follower } => follower,
    }
}

/// What a step sends, if anything. `sender` is its server afterwards.
fn describe_message(step: Step, sender: &Server) -> Option<String> {
    Some(match step {
        Step::Stand { .. } => "vote request".to_owned(),
        Step::Vote { .. } => "vote".to_owned(),
        Step::Win { .. } | Step::Propose { .. } | Step::Change { .. } => {
            format!("the log {}", sender.log)
        }
        Step::Accept { length, .. } => format!("has the first {length}"),
        Step::Commit { length, .. } => format!("the first {length} are committed"),
        Step::Ask { .. } => "request to confirm the leader".to_owned(),
        Step::Sync { .. } | Step::Learn { .. } | Step::Confirm { .. } | Step::Crash { .. } => {
            return None;
        }
    })
}

/// The receiver of an answer. Any other message goes to everybody.
fn only_receiver(step: Step, in_term: u8, earlier: &[Step]) -> Option<u8> {
    match step {
        Step::Vote { candidate, .. } => Some(candidate),
        Step::Accept { .. } => earlier.iter().rev().find_map(|step| match *step {
            Step::Win { server, term, .. } if term == in_term => Some(server),
            _ => None,
        }),
        _ => None,
    }
}

/// Whether a step of the receiver, in the message's term, uses what `sending` has sent.
fn receives(step: Step, sending: Step, sender: &Server) -> bool {
    match (sending, step) {
        (Step::Stand { server, .. }, Step::Vote { candidate, .. }) => candidate == server,
        (Step::Win { .. }, Step::Accept { length, .. }) => usize::from(length) <= sender.log.len(),
        (Step::Propose { .. } | Step::Change { .. }, Step::Accept { length, .. }) => {
            usize::from(length) == sender.log.len()
        }
        (Step::Accept { length: sent, .. }, Step::Commit { length, .. })
        | (Step::Commit { length: sent, .. }, Step::Learn { length, .. }) => length <= sent,
        (Step::Vote { .. }, Step::Win { .. }) | (Step::Ask { .. }, Step::Confirm { .. }) => true,
        _ => false,
    }
}

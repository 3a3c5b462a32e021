//! The picture of a path through the specification with messages.
//!
//! A state merges the messages of a term into a few bits, so here each step says what it sends.

use quorate_spec::messages::{MessageStep, Messages, Role, Server, State};
use quorate_trace::replica::{self, Replica};

use crate::frames::{Flight, Frames, Path, replica_with};

pub(super) fn of(
    model: &Messages,
    path: &Path<MessageStep, State>,
    violated: Option<&str>,
) -> Frames {
    let members = |_: &[MessageStep], state: &State| {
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
fn server_of(step: MessageStep) -> u8 {
    match step {
        MessageStep::Stand { server, .. }
        | MessageStep::Win { server, .. }
        | MessageStep::Crash { server } => server,
        MessageStep::Vote { voter, .. } => voter,
        MessageStep::Propose { leader }
        | MessageStep::Change { leader, .. }
        | MessageStep::Sync { leader }
        | MessageStep::Commit { leader, .. }
        | MessageStep::Ask { leader, .. } => leader,
        MessageStep::Accept { follower, .. }
        | MessageStep::Learn { follower, .. }
        | MessageStep::Confirm { follower } => follower,
    }
}

/// What a step sends, if anything. `sender` is its server afterwards.
fn describe_message(step: MessageStep, sender: &Server) -> Option<String> {
    Some(match step {
        MessageStep::Stand { .. } => "vote request".to_owned(),
        MessageStep::Vote { .. } => "vote".to_owned(),
        MessageStep::Win { .. } | MessageStep::Propose { .. } | MessageStep::Change { .. } => {
            format!("the log {}", sender.log)
        }
        MessageStep::Accept { length, .. } => format!("has the first {length}"),
        MessageStep::Commit { length, .. } => format!("the first {length} are committed"),
        MessageStep::Ask { .. } => "request to confirm the leader".to_owned(),
        MessageStep::Sync { .. }
        | MessageStep::Learn { .. }
        | MessageStep::Confirm { .. }
        | MessageStep::Crash { .. } => {
            return None;
        }
    })
}

/// The receiver of an answer. Any other message goes to everybody.
fn only_receiver(step: MessageStep, in_term: u8, earlier: &[MessageStep]) -> Option<u8> {
    match step {
        MessageStep::Vote { candidate, .. } => Some(candidate),
        MessageStep::Accept { .. } => earlier.iter().rev().find_map(|step| match *step {
            MessageStep::Win { server, term, .. } if term == in_term => Some(server),
            _ => None,
        }),
        _ => None,
    }
}

/// Whether a step of the receiver, in the message's term, uses what `sending` has sent.
fn receives(step: MessageStep, sending: MessageStep, sender: &Server) -> bool {
    match (sending, step) {
        (MessageStep::Stand { server, .. }, MessageStep::Vote { candidate, .. }) => {
            candidate == server
        }
        (MessageStep::Win { .. }, MessageStep::Accept { length, .. }) => {
            usize::from(length) <= sender.log.len()
        }
        (
            MessageStep::Propose { .. } | MessageStep::Change { .. },
            MessageStep::Accept { length, .. },
        ) => usize::from(length) == sender.log.len(),
        (MessageStep::Accept { length: sent, .. }, MessageStep::Commit { length, .. })
        | (MessageStep::Commit { length: sent, .. }, MessageStep::Learn { length, .. }) => {
            length <= sent
        }
        (MessageStep::Vote { .. }, MessageStep::Win { .. })
        | (MessageStep::Ask { .. }, MessageStep::Confirm { .. }) => true,
        _ => false,
    }
}

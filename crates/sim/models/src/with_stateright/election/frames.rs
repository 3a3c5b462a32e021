//! The picture of a path through the election model.

use quorate_trace::replica::{self, Group, Replica};

use super::state::{HardState, LogEnd, Message, MessageKind, Role, ServerId, State};
use super::{Action, Election};
use crate::frames::{Flight, Frames, Path};

pub(super) fn of(model: &Election, path: &Path<Action, State>, violated: Option<&str>) -> Frames {
    let members = |_: &[Action], state: &State| {
        model.server_ids().map(|id| replica(model, state, id)).collect()
    };
    let network = path.end().network;
    let mut flights = Vec::new();
    for message in MessageKind::ALL.into_iter().flat_map(|kind| network.sent(kind)) {
        let Message { kind, term, from, to } = message;
        let sent =
            path.states.iter().take_while(|it| !it.network.has(kind, term, from, to)).count();
        let receives = |id: &ServerId| if kind.is_broadcast() { *id != from } else { *id == to };
        for to in model.server_ids().filter(receives) {
            let delivery = Action::Deliver(Message { to, ..message });
            let received = path.steps.iter().rposition(|step| *step == delivery);
            let text = format!("{kind} of {term}");
            flights.push(Flight { from: from.0, to: to.0, text, sent, received });
        }
    }
    let mut frames = path.to_frames(members, &flights, violated);
    // Most properties here break when a write completes, which changes nothing in the picture.
    if violated.is_some() && frames.blamed.is_empty() {
        frames.blamed.extend(path.steps.last().map(|step| u32::from(step.server().0)));
    }
    frames
}

fn replica(model: &Election, state: &State, id: ServerId) -> Replica {
    let server = state.server(id);
    let HardState { term, vote } = server.current();
    let LogEnd { last_term, length } = state.logs.end(id);
    let mut replica = Replica {
        role: match server.role {
            Role::Follower | Role::Absent => replica::Role::Follower,
            Role::Candidate => replica::Role::Candidate,
            Role::Leader => replica::Role::Leader,
        },
        term: term.0.into(),
        vote: vote.map(|vote| vote.0.into()),
        durable: length.into(),
        group: Group { voters: (0..model.servers.into()).collect(), ..Group::default() },
        ..Replica::default()
    };
    // In each shape of the logs, only the last entry may be of a later term than the first one.
    (1..length).for_each(|_| replica.append(1));
    replica.append(last_term.0.into());
    replica
}

//! The properties of every state, under the names of the simulator's invariants.

use super::Messages;
use super::state::{Role, Server, State};
use crate::atomic::Log;

/// A property: its name, and whether it holds in a state.
pub type Always = (&'static str, fn(&Messages, &State) -> bool);

/// All properties.
pub const ALWAYS: &[Always] = &[
    ("ElectionSafety", |_, state| !state.second_leader),
    ("LogMatching", log_matching),
    ("LeaderCompleteness", leader_completeness),
    ("StateMachineSafety", |_, state| !state.contradiction),
    ("MonotonicLog", monotonic_log),
    ("OnePendingConfiguration", one_pending_configuration),
    ("CommittedIsDurable", committed_is_durable),
    ("ReadSafety", |_, state| !state.stale_read),
];

fn servers<'a>(model: &Messages, state: &'a State) -> &'a [Server] {
    &state.servers[..model.servers()]
}

fn log_matching(model: &Messages, state: &State) -> bool {
    Log::match_each_other(&state.servers.map(|server| server.log)[..model.servers()])
}

/// A leader has all entries that were committed in earlier terms.
fn leader_completeness(model: &Messages, state: &State) -> bool {
    let terms = &state.committed_in[..state.committed.len()];
    servers(model, state).iter().filter(|server| server.role == Role::Leader).all(|leader| {
        let earlier = terms.iter().take_while(|term| **term < leader.term).count();
        leader.log.common(state.committed) >= earlier
    })
}

fn monotonic_log(model: &Messages, state: &State) -> bool {
    servers(model, state).iter().all(|server| server.log.is_monotonic(server.term))
}

fn one_pending_configuration(model: &Messages, state: &State) -> bool {
    let servers = servers(model, state);
    servers.iter().all(|server| server.log.pending_changes(state.committed) <= 1)
}

/// Every quorum of a server's group includes a server whose disk has the same committed entries. So
/// no quorum can elect a leader that lacks them, whichever servers crash.
fn committed_is_durable(model: &Messages, state: &State) -> bool {
    servers(model, state).iter().filter(|server| server.commit > 0).all(|server| {
        let lacks = |other: usize| {
            let other = &state.servers[other];
            other.log.first(other.synced.into()).common(state.committed) < server.commit.into()
        };
        !model.group_of(server).has_quorum(model.servers_where(lacks))
    })
}

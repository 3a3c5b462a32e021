//! The properties of every state, under the names of the simulator's invariants.

use super::Atomic;
use super::state::{Log, Server, State};

/// A property: its name, and whether it holds in a state.
pub type Always = (&'static str, fn(&Atomic, &State) -> bool);

/// All properties.
pub const ALWAYS: &[Always] = &[
    ("ElectionSafety", |_, state| !state.second_leader),
    ("LogMatching", log_matching),
    ("LeaderCompleteness", leader_completeness),
    ("StateMachineSafety", |_, state| !state.contradiction),
    ("MonotonicLog", monotonic_log),
    ("OnePendingConfiguration", one_pending_configuration),
    ("QuorumLog", quorum_log),
];

fn log_matching(model: &Atomic, state: &State) -> bool {
    Log::match_each_other(&state.servers.map(|server| server.log)[..model.servers()])
}

/// A leader has all entries that were committed in earlier terms.
fn leader_completeness(model: &Atomic, state: &State) -> bool {
    let terms = &state.committed_in[..state.committed.len()];
    state.servers[..model.servers()].iter().filter(|server| server.leads).all(|leader| {
        let earlier = terms.iter().take_while(|term| **term < leader.term).count();
        leader.log.common(state.committed) >= earlier
    })
}

fn monotonic_log(model: &Atomic, state: &State) -> bool {
    state.servers[..model.servers()].iter().all(|server| server.log.is_monotonic(server.term))
}

fn one_pending_configuration(model: &Atomic, state: &State) -> bool {
    let servers = &state.servers[..model.servers()];
    servers.iter().all(|server| server.log.pending_changes(state.committed) <= 1)
}

/// Every quorum of a server's group includes a server with the same committed entries. So no quorum
/// can elect a leader that lacks them.
fn quorum_log(model: &Atomic, state: &State) -> bool {
    let servers = &state.servers[..model.servers()];
    let has = |server: &Server| server.log.common(state.committed);
    servers.iter().all(|server| {
        let lacks = |other: &Server| has(other) < has(server);
        let lacking = servers.iter().enumerate().filter(|(_, other)| lacks(other));
        let lacking = lacking.fold(0, |all, (at, _)| all | 1 << at);
        !model.group(server.group).has_quorum(lacking)
    })
}

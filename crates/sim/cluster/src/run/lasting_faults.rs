//! What a run remembers of the faults that outlast the others.

use quorate_engine::{NodeId, WorldTime};

/// What has begun at the aim.
#[derive(Debug)]
pub(super) struct AimedEnding {
    /// The states that the member was in.
    pub(super) states: Vec<String>,
    pub(super) at: WorldTime,
    pub(super) hung: Option<NodeId>,
    pub(super) outsiders: Outsiders,
    /// When the member whose disk hangs gets its chance to lead.
    pub(super) election_at: Option<WorldTime>,
    /// When the member that is cut off for a while is connected again.
    pub(super) reconnect_at: Option<WorldTime>,
}

impl AimedEnding {
    /// A member that runs but cannot do its work never comes to rest.
    pub(super) fn allows_rest(&self) -> bool {
        self.hung.is_none() && self.outsiders.nodes.is_empty()
    }
}

/// The members that stay half connected.
#[derive(Debug, Default)]
pub(super) struct Outsiders {
    pub(super) nodes: Vec<NodeId>,
    /// The senders and receivers of the links that are cut.
    pub(super) cut: Vec<(NodeId, NodeId)>,
}

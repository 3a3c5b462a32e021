//! The cluster at one moment of a story.

use std::fmt;
use std::ops::Index;

use quorate_sim_cluster::run::live::LiveRun;
pub use quorate_sim_cluster::run::live::{MemberState, Role};

use crate::engine::{Nanos, NodeId, WorldTime};

/// A client that a story has sent for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Locker(pub(super) usize);

/// The state of each member and spare, which `scene[node]` gives.
#[derive(Clone, Debug, Default)]
pub struct Scene {
    now: WorldTime,
    members: Vec<MemberState>,
    holders: Vec<Locker>,
}

impl Scene {
    /// No member has started yet.
    pub(super) fn before(members: u32) -> Scene {
        Scene { members: vec![MemberState::default(); members as usize], ..Scene::default() }
    }

    pub(super) fn of(run: &LiveRun, members: u32, lockers: usize) -> Scene {
        Scene {
            now: run.now(),
            members: (0..members).map(|node| run.member(NodeId(node))).collect(),
            holders: (0..lockers).filter(|it| run.holds_lock(*it)).map(Locker).collect(),
        }
    }

    /// The time since the start.
    pub fn now(&self) -> Nanos {
        self.now.since(WorldTime::ZERO)
    }

    /// All members and spares, whether they run or not.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.members.len() as u32).map(NodeId)
    }

    /// The leader with the highest term. One that is cut off counts until it has a successor.
    pub fn leader(&self) -> Option<NodeId> {
        let leaders = self.nodes().filter(|node| self[*node].role == Some(Role::Leader));
        leaders.max_by_key(|node| self[*node].term)
    }

    /// The leader, once it serves and has applied all of its log.
    pub fn ready_leader(&self) -> Option<NodeId> {
        self.leader().filter(|it| self[*it].is_serving && self[*it].applied == self[*it].last_index)
    }

    /// Whether a client takes its lock for its own.
    pub fn holds(&self, locker: Locker) -> bool {
        self.holders.contains(&locker)
    }
}

impl Index<NodeId> for Scene {
    type Output = MemberState;

    #[track_caller]
    fn index(&self, node: NodeId) -> &MemberState {
        let Some(state) = self.members.get(node.index()) else {
            panic!("there is no {node}: the story has {} members and spares", self.members.len());
        };
        state
    }
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {}:", self.now())?;
        for (node, state) in self.nodes().zip(&self.members) {
            let MemberState { term, last_index, last_term, durable_index, commit, applied, .. } =
                state;
            let Some(role) = state.role else {
                write!(f, "\n  {node} is down")?;
                continue;
            };
            let names = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(NodeId::to_string));
            let outgoing = names(&state.outgoing).join(" ");
            write!(
                f,
                "\n  {node} {role:?} in term {term}: last entry {last_index} of term {last_term}, \
                 durable {durable_index}, commit {commit}, applied {applied}; voters [{}]",
                names(&state.voters).join(" ")
            )?;
            if !outgoing.is_empty() {
                write!(f, " joint with [{outgoing}]")?;
            }
        }
        Ok(())
    }
}

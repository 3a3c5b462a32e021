//! A run that its caller takes from step to step, and looks into.

use std::sync::Arc;

use quorate_engine::{NodeId, World, WorldTime};
use quorate_history::{EventKind, Step};
pub use quorate_raft::Role;

use super::engine_adapter::Cluster;
use super::{Stopped, build, interventions};
use crate::nodes::{ClusterNode, NodeKind, to_node};
use crate::schedule::Steered;

/// What a member is like at some moment. One that is down has the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberState {
    /// Its role; `None` while it is down.
    pub role: Option<Role>,
    /// Whether it serves clients. After a start it first catches up, and until then they wait.
    pub is_serving: bool,
    /// Its term.
    pub term: u64,
    /// The index of its last entry.
    pub last_index: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// The last index that is on its disk.
    pub durable_index: u64,
    /// Its commit index.
    pub commit: u64,
    /// The last index that its store reflects.
    pub applied: u64,
    /// The last index that a snapshot has replaced in its log.
    pub base: u64,
    /// The voters of the configuration that it goes by; of a joint one, the new half.
    pub voters: Vec<NodeId>,
    /// The old half of a joint configuration. Otherwise it is empty.
    pub outgoing: Vec<NodeId>,
}

/// Why a live run cannot go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Halt {
    /// The schedule or an intervention is impossible, for this reason.
    Invalid(String),
    /// The run has failed. A [whole run](super::simulate_steered) says how.
    Failed,
}

impl From<Stopped> for Halt {
    fn from(_: Stopped) -> Halt {
        Halt::Failed
    }
}

/// A run in its phase of faults, under all of its invariants.
pub struct LiveRun(World<Cluster>);

impl LiveRun {
    /// Runs up to `now`, which no intervention comes after.
    ///
    /// # Errors
    /// If the run does not get there.
    pub fn new(run: &Steered, now: WorldTime) -> Result<LiveRun, Halt> {
        let plan = Arc::new(run.plan.clone());
        let mut world = build(&plan, &run.interventions, u64::MAX).map_err(Halt::Invalid)?;
        interventions::run(&mut world)?;
        world.run_until(now)?;
        Ok(LiveRun(world))
    }

    /// Takes the next step up to `until`, and returns whether there was one.
    ///
    /// # Errors
    /// If the run fails in that step.
    pub fn step_until(&mut self, until: WorldTime) -> Result<bool, Halt> {
        Ok(self.0.step_until(until)?)
    }

    /// The time of the run.
    pub fn now(&self) -> WorldTime {
        self.0.now()
    }

    /// The state of a member or a spare.
    pub fn member(&self, node: NodeId) -> MemberState {
        let Some(ClusterNode::Member(running)) = self.0.view().node(node) else {
            return MemberState::default();
        };
        let view = running.member.view();
        MemberState {
            role: Some(view.role),
            is_serving: running.member.is_caught_up(),
            term: view.term.0,
            last_index: view.log.last_index().0,
            last_term: view.log.last_term().0,
            durable_index: view.durable_index.0,
            commit: view.commit.0,
            applied: running.member.applied().0,
            base: view.log.base().0,
            voters: view.configuration.voters.iter().copied().map(to_node).collect(),
            outgoing: view.configuration.outgoing.iter().copied().map(to_node).collect(),
        }
    }

    /// Whether the locker with this index takes its lock for its own.
    pub fn holds_lock(&self, locker: usize) -> bool {
        matches!(self.node(NodeKind::Locker(locker)), Some(ClusterNode::Locker(it)) if it.is_holding())
    }

    /// How the last operation of the client with this index has ended, once it has no more.
    pub fn last_answer(&self, client: usize) -> Option<&Step> {
        let own = NodeKind::Client(client);
        if !matches!(self.node(own), Some(ClusterNode::Client(it)) if it.is_done()) {
            return None;
        }
        let mut events = self.0.system().shared.recorder.events().iter().rev();
        events.find_map(|event| match &event.kind {
            EventKind::Operation { client, step, .. } if NodeKind::of_client(*client) == own => {
                Some(step)
            }
            _ => None,
        })
    }

    fn node(&self, kind: NodeKind) -> Option<&ClusterNode> {
        self.0.view().node(self.0.system().find(kind)?)
    }
}

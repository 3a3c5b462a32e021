//! The parts of a run that its phases start and stop.

use quorate_engine::NodeId;

use super::agenda::{Phase, ScheduledEvent};
use super::clients::Clients;
use super::context::{Context, RunResult};
use super::faults::{Faults, PendingTrigger};
use super::nodes::Nodes;
use super::operator_actions::Actions;
use super::replies::Replies;
use crate::plan::Plan;

#[derive(Clone)]
pub struct Parts {
    pub(super) clients: Box<dyn Clients>,
    pub(super) nodes: Nodes,
    pub(super) actions: Actions,
    pub(super) faults: Faults,
    pub(super) replies: Replies,
}

impl Parts {
    pub(super) fn new(plan: &Plan, clients: Box<dyn Clients>) -> Parts {
        Parts {
            clients,
            nodes: Nodes::of(plan),
            actions: Actions::default(),
            faults: Faults::default(),
            replies: Replies::default(),
        }
    }

    pub(crate) fn start_nodes(&mut self, cx: &mut Context<'_>) -> RunResult {
        cx.after(cx.plan.machines.start_timeout, ScheduledEvent::EndOf(Phase::Starting));
        cx.plan.node_ids().try_for_each(|node| self.nodes.start(cx, &mut *self.clients, node))
    }

    /// A node has reached a moment, for which faults may have waited.
    pub(super) fn reach(
        &mut self,
        cx: &mut Context<'_>,
        node: NodeId,
        is_for_it: impl Fn(&PendingTrigger) -> bool,
    ) -> RunResult {
        self.faults.reach(cx, &mut self.nodes, &mut self.actions, node, is_for_it)
    }
}

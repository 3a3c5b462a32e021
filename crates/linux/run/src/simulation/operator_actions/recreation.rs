//! The strategy `recreate`, which does what `docker compose up --remove-orphans` does.
//!
//! All of its replacements are one step. First the old containers stop, and then the new ones start
//! as at a first start, each when its dependencies let it. `tests/docker` compares this with Compose.

use quorate_engine::{Nanos, NodeId};

use super::rollouts::record;
use super::{Actions, RETRY_DELAY};
use crate::plan::{Plan, Replacement, Version};
use crate::simulation::agenda::{ActionEvent, Phase, StepId};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::nodes::Nodes;

#[derive(Clone, Debug)]
pub(super) struct Recreation {
    id: StepId,
    version: Version,
    replacements: Vec<Replacement>,
    /// The nodes that have not stopped yet, and those of them that have not been asked to.
    running: Vec<NodeId>,
    waiting: Vec<NodeId>,
}

impl Actions {
    /// `id` is the action's last step, and `last` its replacement.
    pub(super) fn begin_recreation(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        id: StepId,
        last: Replacement,
    ) -> RunResult {
        let mut replacements = Vec::from_iter(cx.plan.actions[id.action].replacements());
        replacements.retain(|it| takes_part(cx, nodes, *it));
        let running = Vec::from_iter(replacements.iter().map(|it| it.node));
        if running.iter().any(|node| self.steps.contains_key(node))
            || cx.is_quiet() && cx.phase() == Phase::Faults
        {
            cx.after(RETRY_DELAY, ActionEvent::Step(id, last.node));
            return Ok(());
        }
        // From here on no end of an old container is a failure, as when its database stops first.
        for replacement in &replacements {
            self.steps.insert(replacement.node, id);
            nodes.begin_stop(replacement.node);
            record(cx, *replacement, true);
        }
        let waiting = running.clone();
        self.recreation =
            Some(Recreation { id, version: last.version, replacements, running, waiting });
        self.advance_recreation(cx, nodes)
    }

    /// Stops the nodes whose turn has come, and replaces all once the last has stopped.
    pub(super) fn advance_recreation(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
    ) -> RunResult {
        self.note_progress(cx, Nanos::ZERO);
        while let Some(node) = self.recreation.as_mut().and_then(|it| it.next_to_stop(cx.plan)) {
            self.send_stop_signals(cx, nodes, node)?;
        }
        let Some(Recreation { id, version, replacements, .. }) =
            self.recreation.take_if(|it| it.running.is_empty())
        else {
            return Ok(());
        };
        for node in cx.plan.node_ids().filter(|node| replacements.iter().all(|it| it.node != *node))
        {
            cx.versions.keep(node, version);
        }
        self.replace_stopped(cx, nodes, id, replacements)
    }
}

impl Recreation {
    /// A fault that has stopped this node may be about to stop others, so the next ones wait for an
    /// event.
    pub(super) fn note_stop(&mut self, cx: &mut Context<'_>, node: NodeId) {
        self.running.retain(|it| *it != node);
        self.waiting.retain(|it| *it != node);
        cx.after(Nanos::ZERO, ActionEvent::Stopped);
    }

    fn next_to_stop(&mut self, plan: &Plan) -> Option<NodeId> {
        let position = self.waiting.iter().position(|node| {
            !self.running.iter().any(|other| stops_after(plan, *node, *other, self.version))
        })?;
        Some(self.waiting.remove(position))
    }
}

fn takes_part(
    cx: &Context<'_>,
    nodes: &Nodes,
    Replacement { node, version, .. }: Replacement,
) -> bool {
    cx.versions.of(node) != version
        && (cx.plan.has_two_versions_of(node)
            || nodes[node].has_finished()
            || cx.plan.restarts_with_any(node, version))
}

/// Compose replaces a service before those that depend on it, so an old application outlives its old
/// database. Only what restarts with a service stops before it, and what is removed stops at once.
fn stops_after(plan: &Plan, node: NodeId, other: NodeId, version: Version) -> bool {
    let stops_at_once = plan.restarts_with_any(node, version)
        || plan.nodes[node.index()].in_version(version).is_absent;
    !stops_at_once
        && (plan.depends_on(node, other, version) || plan.restarts_with(other, node, version))
}

//! Lets nodes begin anew without their data, for the control of a campaign.

use quorate_engine::{Count, NodeId};

use super::{Node, Nodes};
use crate::simulation::clients::Clients;
use crate::simulation::context::{Context, RunResult};

impl Nodes {
    /// The nodes that only put load on the others: they serve nobody, and are spared the faults or run
    /// a template's commands. A job that is done by now belongs to the system.
    pub(in crate::simulation) fn loads(&self, cx: &Context<'_>) -> Vec<NodeId> {
        let is_load = |id: &NodeId| {
            let plan = cx.node(*id);
            let is_spared = plan
                .service
                .as_ref()
                .map_or(plan.is_spared(Count::Crash.name()), |it| it.is_spared);
            let has_commands = cx.plan.clients.template_nodes.values().any(|it| it.contains(id));
            (is_spared || has_commands) && self[*id].servers.is_empty() && !self[*id].has_finished()
        };
        cx.plan.node_ids().filter(|id| self.has_server() && is_load(id)).collect()
    }

    /// Kills these nodes, destroys their data, and starts them as for the first time.
    pub(in crate::simulation) fn start_without_data(
        &mut self,
        cx: &mut Context<'_>,
        clients: &mut dyn Clients,
        ids: &[NodeId],
    ) -> RunResult {
        cx.kernel.destroy_data(ids);
        for id in ids {
            self.crash(cx, *id);
            let plan = cx.node(*id);
            let old = &self[*id];
            self.all[id.index()] = Node {
                shows_readiness: old.shows_readiness,
                service: old.service.as_ref().map(|service| service.successor(plan, plan)),
                ..Node::new(plan)
            };
        }
        ids.iter().try_for_each(|id| self.start(cx, clients, *id))
    }
}

//! Tells the name server which nodes run.

use quorate_engine::NodeId;
use quorate_linux::kernel::NameStatus;

use super::Nodes;
use crate::simulation::context::Context;

impl Nodes {
    /// Follows each event, since any may start or stop a node.
    pub(in crate::simulation) fn register_names(&self, cx: &mut Context<'_>) {
        for id in cx.plan.node_ids() {
            let status = self.name_status(cx, id);
            cx.kernel.world.set_name_status(id, status);
        }
    }

    fn name_status(&self, cx: &Context<'_>, id: NodeId) -> NameStatus {
        let programs = &self[id].programs;
        if programs.iter().any(|it| it.job.is_some()) {
            NameStatus::Registered
        } else if programs.iter().any(|it| it.starts > 0) {
            NameStatus::Stopped
        } else if cx.plan.nodes[id.index()].is_absent || self.would_wait_in_compose(cx, id) {
            NameStatus::NotStarted
        } else {
            // Only quorate delays it. A proxy that looks it up at once would find it in Docker.
            NameStatus::Registered
        }
    }
}

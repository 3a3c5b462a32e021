//! Whether the nodes have written data that a control could destroy.

use quorate_engine::NodeId;

use super::context::Context;
use super::nodes::Nodes;
use crate::plan::Plan;

/// The nodes are ready, and all that they write from now on is for the setup or the workload.
pub(super) fn note_start(cx: &mut Context<'_>, nodes: &Nodes) {
    if cx.rules.judges_errors {
        cx.checks.loads = nodes.loads(cx);
        cx.checks.disks_at_start = Some(cx.kernel.storage.versions(&targets(cx)));
    }
}

/// Tells the campaign whether a control would have a check to try.
pub(super) fn add_to_findings(cx: &mut Context<'_>) {
    let Plan { criteria, clients, .. } = cx.plan;
    cx.checks.findings.has_check |= criteria.check.is_some() || clients.has_commands();
    // Maelstrom's workloads are checked by quorate alone.
    cx.checks.findings.has_check &= cx.plan.front_end.simulated_clients().is_none();
}

/// A load keeps its data, since those may be its record of what was acknowledged.
pub(super) fn targets(cx: &Context<'_>) -> Vec<NodeId> {
    cx.plan.node_ids().filter(|id| !cx.checks.loads.contains(id)).collect()
}

pub(super) fn has_data(cx: &Context<'_>) -> bool {
    let at_start = cx.checks.disks_at_start.as_ref();
    at_start.is_some_and(|earlier| cx.kernel.storage.versions(&targets(cx)).is_after(earlier))
}

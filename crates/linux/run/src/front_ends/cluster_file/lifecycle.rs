//! The run of a cluster has the usual phases, unless it turns out to be a test.

use std::ops::ControlFlow;

use quorate_linux::kernel::ExitStatus;

use super::PlainCluster;
use crate::plan::Plan;
use crate::simulation::{Context, Job, Lifecycle, Phase, Role, RunResult, RunSetup};

pub(super) fn set_up(plan: &Plan) -> RunSetup {
    let mut setup = RunSetup::new(plan, PlainCluster);
    setup.rules.remedy_for_command =
        "correct the command in the cluster file, or install what it lacks";
    setup.rules.remedy_for_start = Some("correct the cluster file, or raise its `start_timeout`");
    setup
}

impl Lifecycle for PlainCluster {
    fn handle_end(
        &mut self,
        cx: &mut Context<'_>,
        job: &Job,
        status: ExitStatus,
    ) -> RunResult<ControlFlow<()>> {
        if matches!(job.role, Role::Program(_)) && status.is_success() && is_only_command(cx) {
            cx.checks.has_checked = true;
            cx.checks.findings.runs_without_server = 1;
            return Ok(ControlFlow::Break(()));
        }
        Ok(ControlFlow::Continue(()))
    }
}

/// Whether a cluster is just one command that has never served, and that nothing waits for. Its
/// author has meant a test. A stored failure stays one.
fn is_only_command(cx: &Context<'_>) -> bool {
    let plan = cx.plan;
    let is_alone = plan.world.nodes.len() == 1 && plan.nodes[0].program.is_empty();
    let is_awaited = plan.nodes[0].ready.is_some()
        || plan.workload.setup.is_some()
        || plan.criteria.fails_on.is_some()
        || plan.criteria.check.is_some()
        || cx.rules.nodes_serve_on_stdio;
    cx.phase() == Phase::Starting && is_alone && !is_awaited && !plan.origin.is_replay
}

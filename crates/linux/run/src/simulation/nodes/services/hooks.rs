//! The commands of `post_start` and `pre_stop`, and the stop that follows the latter.

use quorate_engine::NodeId;
use quorate_linux::container::ProcessRole;
use quorate_linux::kernel::ExitStatus;

use super::plan_of;
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::simulation::agenda::{ActionEvent, Phase};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::{Hook, Job, Role};
use crate::simulation::nodes::Nodes;

/// Starts the command at a position among those of a hook, or does what follows the last.
pub(super) fn run(cx: &mut Context<'_>, id: NodeId, hook: Hook, position: usize) -> RunResult {
    let service = plan_of(cx, id);
    let commands = match hook {
        Hook::PostStart => &service.post_start,
        Hook::PreStop => &service.pre_stop,
    };
    if let Some(process) = commands.get(position) {
        let role = Role::Hook(hook, position);
        cx.start_in_container(id, role, process.clone(), ProcessRole::Exec, 0)?;
    } else if let (Hook::PreStop, Some(job)) = (hook, cx.jobs.with_role(id, Role::Program(0))) {
        cx.kernel.signal_main_process(job, service.stop_signal);
        cx.after(service.stop_timeout, ActionEvent::Kill(job));
    }
    Ok(())
}

impl Nodes {
    /// Does what `docker compose stop` does.
    pub(in crate::simulation) fn stop_service(
        &mut self,
        cx: &mut Context<'_>,
        id: NodeId,
    ) -> RunResult {
        self.service(id).has_run_post_start = false;
        run(cx, id, Hook::PreStop, 0)
    }

    /// Amid faults a hook may fail, as the command of an action may.
    pub(in crate::simulation) fn handle_end_of_hook(
        cx: &mut Context<'_>,
        job: &Job,
        status: ExitStatus,
    ) -> RunResult {
        let Role::Hook(hook, position) = job.role else { return Ok(()) };
        let may_have_missed_peer = cx
            .checks
            .interruption
            .as_ref()
            .is_some_and(|it| it.node != job.node && it.recovered.is_none());
        if status.is_success() || cx.phase() >= Phase::Faults || may_have_missed_peer {
            return run(cx, job.node, hook, position + 1);
        }
        let name = cx.plan.name_of(job.node);
        let text =
            job.last_lines.explain(&format!("`post_start` of {name} has ended with {status}"));
        Err(EarlyExit::NotReady(Symptom::new(text).on([job.node])))
    }
}

//! The run of a test: one command, with a limit on its time.

use quorate_engine::NodeId;
use quorate_linux::kernel::Concurrency;

use super::agenda::{Phase, ScheduledEvent};
use super::context::{Context, RunResult};
use super::jobs::Role;
use super::timeline::Timeline;
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::plan::TestPlan;

pub(super) fn start(cx: &mut Context<'_>, test: &TestPlan) -> RunResult {
    let command = cx.plan.nodes[0].command.as_deref().unwrap_or_default();
    let job = cx.start_job(NodeId(0), Role::Test, command, 0)?;
    cx.kernel.processes.set_ends_with_first(job, true);
    let awaited = if test.has_launcher { Concurrency::Thread } else { Concurrency::Process };
    cx.kernel.world.awaited_concurrency = Some(awaited);
    cx.checks.has_checked = true;
    cx.after(test.timeout, ScheduledEvent::TestTimeout);
    Ok(())
}

/// From here on timing matters, so stalls begin, and other runs branch off.
pub(super) fn begin_plan(cx: &mut Context<'_>, timeline: &mut Timeline) {
    *cx.phase = Phase::Faults;
    cx.note(|| "the test becomes concurrent: the times of stalls count from here".to_owned());
    cx.kernel.world.features.faults_began = Some(cx.now());
    timeline.begin(cx.plan, cx.now());
}

/// The command goes on without further stalls.
pub(super) fn end_plan(cx: &mut Context<'_>, timeline: &mut Timeline) {
    timeline.end();
    cx.supervisor.breakpoints().stalls.end();
}

/// The failure of a command that is still running at a limit. `test_hang` completes it.
pub(super) fn hang(limit: &str) -> EarlyExit {
    EarlyExit::TestHangs(Symptom::new(format!("it has not ended after {limit} (see --timeout)")))
}

pub(super) fn deadlock(threads: usize) -> EarlyExit {
    EarlyExit::TestHangs(Symptom::new(format!(
        "a deadlock: {threads} threads wait for each other's locks"
    )))
}

/// Whether a cluster is just one command that has never served, and that nothing waits for. Its
/// author has meant a test. A stored failure stays one.
pub(super) fn is_only_command(cx: &Context<'_>) -> bool {
    let plan = cx.plan;
    let is_alone = plan.world.nodes.len() == 1 && plan.nodes[0].program.is_empty();
    let is_awaited = plan.nodes[0].ready.is_some()
        || plan.setup.is_some()
        || plan.fails_on.is_some()
        || plan.has_services()
        || plan.check.is_some()
        || plan.maelstrom.is_some();
    cx.phase() == Phase::Starting && is_alone && !is_awaited && !plan.is_replay
}

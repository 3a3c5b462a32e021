//! Repeats a run to find the lines of source that have made some of its system calls.

use std::sync::Arc;

use quorate_engine::WorldTime;
use quorate_linux::places::SourceLine;
use quorate_linux::supervisor::CallSite;

use super::Simulation;
use super::checkpoints::Checkpoints;
use super::launch::{SharedTurns, attempts, resume_or_begin};
use super::threads::on_own_thread;
use crate::plan::Plan;

/// Each call is given by its time and its thread, in the order of time. The list ends early if the
/// run does.
pub fn source_lines_of_calls(
    plan: &Arc<Plan>,
    calls: Vec<(WorldTime, u32)>,
) -> Vec<Option<SourceLine>> {
    let plan = Arc::clone(plan);
    let lines = on_own_thread(move || {
        let turns = SharedTurns::default();
        attempts(&turns, |_| visit_calls(&plan, &calls, &turns))
    });
    lines.unwrap_or_default()
}

fn visit_calls(
    plan: &Arc<Plan>,
    calls: &[(WorldTime, u32)],
    turns: &SharedTurns,
) -> Vec<Option<SourceLine>> {
    let mut checkpoints = Checkpoints::new();
    let mut untouched: Option<Simulation<'_>> = None;
    let mut lines = Vec::new();
    for &(time, thread) in calls {
        let resumed = untouched.take().or_else(|| {
            resume_or_begin(checkpoints.restore_at_step(plan, u64::MAX), plan, false, turns, None)
                .ok()
        });
        let Some(mut run) = resumed else { break };
        if run.go_until(time, &mut |_, _| {}).is_err() || run.supervisor.is_cancelled() {
            break;
        }
        match run.supervisor.call_site(&run.state.kernel, thread) {
            CallSite::Native(line) => {
                lines.push(line);
                untouched = Some(run);
            }
            // Asking changes the run, so the next call is reached from a checkpoint before that.
            CallSite::Within(thread, runtime) => {
                checkpoints.offer(&mut run, plan, true);
                lines.push(run.supervisor.ask_for_line(&mut run.state.kernel, thread, runtime));
            }
        }
    }
    lines
}

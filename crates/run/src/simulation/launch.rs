//! The ways to run a plan: from its start, or from a checkpoint.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::net::UnixStream;
use std::rc::Rc;
use std::sync::Arc;

use quorate_engine::campaign::Outcome;
use quorate_engine::{Nanos, WorldTime};
use quorate_history::Error;
use quorate_linux::debugger::{self, Link};

use super::checkpoints::Checkpoints;
use super::threads::{on_own_thread, with_checkpoints};
use super::{Options, PAUSE_STEPS, Phase, Run, Simulation};
use crate::plan::Plan;

/// Runs a plan from its start. No process is left when it returns. The error says why the plan
/// cannot be run.
pub(crate) fn simulate(plan: &Arc<Plan>, options: Options) -> Result<Run, Error> {
    let plan = Arc::clone(plan);
    let run = move || {
        Simulation::new(&plan, &options).map_err(cannot_trace)?.run(&options, &mut |_, _| {})
    };
    on_own_thread(run).map_err(cannot_trace)?
}

/// The same run, from the nearest of this thread's checkpoints. It leaves new ones. With the
/// `common` features it collects the others, from its last branch on.
pub(crate) fn simulate_from_checkpoint(
    plan: &Arc<Plan>,
    common: Option<BTreeSet<u64>>,
) -> Result<Run, Error> {
    if plan.maelstrom.is_some() {
        return simulate(plan, Options::default());
    }
    let plan = Arc::clone(plan);
    let run = move |checkpoints: &mut Checkpoints| {
        let latest = match (&common, plan.branches.last()) {
            (None, _) => Some(WorldTime::from_nanos(u64::MAX)),
            (Some(_), last) => last.map(|branch| branch.at),
        };
        let options = Options::default();
        let restored = checkpoints.restore(&plan, latest);
        let is_from_checkpoint = restored.is_some();
        let mut run =
            restored.map_or_else(|| Simulation::new(&plan, &options), Ok).map_err(cannot_trace)?;
        run.common = common.map(Arc::new);
        if plan.branches.is_empty() {
            run.collect_features();
        }
        let mut run = run.run(&options, &mut |run, wanted| {
            if wanted.is_some() || run.phase == Phase::Faults && checkpoints.is_due() {
                let until = wanted.unwrap_or(run.plan_time() + Nanos::from_nanos(1));
                checkpoints.save(run, &plan, until);
            }
        })?;
        run.outcome.is_from_checkpoint = is_from_checkpoint;
        Ok(run)
    };
    with_checkpoints(run).map_err(cannot_trace)?
}

/// Stops a run at `time` or at its end, and serves gdb for a process: `NODE`, `NODE/PROGRAM` or its
/// id, by default the busiest program of the first node. `connect` gets the time of the stop, and
/// the names of that process and then of others. Returns the run's outcome if gdb lets it go on.
///
/// # Errors
/// Why the plan cannot be run or gdb cannot be served, and what to do.
pub fn try_debug(
    plan: &Plan,
    time: Option<WorldTime>,
    process: Option<&str>,
    connect: impl FnOnce(WorldTime, &[String]) -> Result<UnixStream, Error>,
) -> Result<Option<Outcome>, Error> {
    plan.check()?;
    let own = Arc::new(plan.clone());
    let run = move |link| drop(on_own_thread(move || simulate_for_debugger(&own, link)));
    debugger::serve(run, |node| plan.name_of(node), time, process, connect)
}

/// Runs a plan as far and as often as a debugger asks, until that has gone. The calling thread must
/// have no other children.
fn simulate_for_debugger(plan: &Arc<Plan>, link: Link) {
    let (link, options) = (Rc::new(link), Options::default());
    let (mut checkpoints, mut wanted) = (Checkpoints::new(), 0);
    loop {
        let restored = checkpoints.restore_at_step(plan, wanted);
        let run =
            restored.map_or_else(|| Simulation::new(plan, &options), Ok).map_err(cannot_trace);
        let result = run.and_then(|mut run| {
            run.supervisor.attach(Rc::clone(&link));
            run.run(&options, &mut |run, _| {
                // Whoever goes back to a step is likely to go back a little further.
                let steps = run.kernel.world.steps;
                let is_near = link.heading_for().is_some_and(|it| it <= steps + 2 * PAUSE_STEPS);
                if checkpoints.last_step_up_to(steps) + PAUSE_STEPS <= steps {
                    checkpoints.offer(run, plan, is_near);
                }
            })
        });
        let Some(step) = link.end_run(result.map(|run| run.outcome)) else { return };
        wanted = step;
    }
}

/// Checks that this machine can run plans.
///
/// # Errors
/// Why it cannot, and what to do.
pub fn try_check_machine() -> Result<(), Error> {
    on_own_thread(quorate_linux::supervisor::try_tracing)
        .and_then(|tried| tried)
        .map_err(cannot_trace)
}

fn cannot_trace(error: io::Error) -> Error {
    Error::with_remedy(
        format!("this machine does not let quorate trace its own child processes ({error})"),
        "allow ptrace, seccomp and personality, in Docker with --security-opt seccomp=unconfined, \
         and set kernel.yama.ptrace_scope to 0 or 1",
    )
}

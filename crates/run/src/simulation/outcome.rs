//! Concludes a run that has ended: what it has done, and whether it passes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_engine::campaign::{NO_CHECK, Outcome, STAYED_DOWN, owned_names};
use quorate_engine::{Nanos, WorldTime};
use quorate_history::Error;
use quorate_linux::binary::Binary;
use quorate_linux::kernel::Kernel;
use quorate_linux::machine_settings::Stall;
use quorate_linux::supervisor::Supervisor;

use super::agenda::Phase;
use super::context::RunResult;
use super::{Simulation, State, features};
use crate::early_exit::EarlyExit;
use crate::plan::Plan;

#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) outcome: Outcome,
    /// Each program with its core file.
    pub(crate) core_files: Vec<(PathBuf, PathBuf)>,
    /// How long the faults have lasted.
    pub(crate) fault_time: Nanos,
    stalled: Vec<(Stall, Arc<Binary>)>,
}

impl Run {
    /// The list of stalls that gives the same run.
    pub(crate) fn stalls(&self) -> Vec<Stall> {
        let named = |(stall, binary): &(Stall, Arc<Binary>)| Stall {
            place: binary.describe(stall.offset),
            function: binary.function_name(stall.offset),
            ..stall.clone()
        };
        self.stalled.iter().map(named).collect()
    }
}

/// Leaves the nodes' files in `folder`, if there is one. The error says why the plan cannot be run.
pub(super) fn conclude(
    simulation: Simulation<'_>,
    ended: RunResult,
    folder: Option<&Path>,
) -> Result<Run, Error> {
    let Simulation { plan, state, supervisor, .. } = simulation;
    let State { mut kernel, phase, history, checks, parts, phases, .. } = state;
    // On an early return too, the processes end before their kernel does.
    let mut supervisor = supervisor;
    // Whatever the end of a cancelled run looks like, it says nothing about the programs.
    if supervisor.is_cancelled() {
        return Err(Error::with_remedy("the run was cancelled", "run it again"));
    }
    let mut outcome = Outcome::default();
    if let Err(EarlyExit::Void(why)) = ended {
        outcome.empty = Some(why);
    }
    let failure = ended.err().map_or(Ok(None), EarlyExit::into_failure)?;
    let core_files = match folder {
        Some(folder) => {
            leave_nodes_in(folder, plan, &mut kernel, &supervisor).map_err(|error| {
                let what = format!("cannot write below {}: {error}", folder.display());
                Error::with_remedy(what, "name another folder")
            })?
        }
        None => Vec::new(),
    };
    let lost = parts.nodes.lost_count();
    kernel.world.faults.count_name(STAYED_DOWN, lost);
    record_kernel(plan, &mut kernel, &mut outcome);
    outcome.set_failure(failure.map(|failure| failure.at(kernel.now(), kernel.world.steps)));
    outcome.marks = checks.marks;
    let recorded = parts.clients.are_recorded().then(|| history.read(&mut outcome.trace));
    let recorded = recorded.transpose().map_err(|error| {
        let what = format!("the clients' events are no history: {error}");
        Error::with_remedy(what, "let them print the events of docs/formats.md")
    })?;
    outcome.files.extend(history.into_file().filter(|_| kernel.world.config.is_traced));

    let breakpoints = supervisor.breakpoints();
    outcome.programs.extend(breakpoints.coverage.take().into_iter().flat_map(|it| it.programs));
    let mut stalled = std::mem::take(&mut breakpoints.stalled);
    for (stall, _) in &mut stalled {
        stall.from = phases.timeline.plan_time(stall.from);
    }
    // A run that fails amid its faults has to get to that step before they end.
    let end = match phase > Phase::Faults {
        true => phases.healed,
        false => kernel.now() + Nanos::from_millis(1),
    };
    let fault_time = phases.timeline.plan_time(end).since(WorldTime::ZERO);

    // The programs end before the checker takes its memory.
    drop((supervisor, kernel));
    if let Some(history) = recorded {
        let healed = if lost > 0 { WorldTime::ZERO } else { phases.healed };
        parts.clients.judge(plan, history, healed, &mut outcome);
    } else if !checks.has_checked {
        outcome.empty.get_or_insert(NO_CHECK);
    }
    Ok(Run { outcome, core_files, fault_time, stalled })
}

/// Moves what the kernel has counted and traced into an outcome.
fn record_kernel(plan: &Plan, kernel: &mut Kernel, outcome: &mut Outcome) {
    outcome.features = features::take(kernel);
    let world = &mut kernel.world;
    outcome.trace = world.trace.take();
    outcome.trace_hash = world.hash;
    outcome.events = world.steps;
    outcome.lived = world.now.since(WorldTime::ZERO);
    outcome.faults = owned_names(world.faults.counts().clone());
    outcome.took_effect =
        (0..plan.world.faults.len()).map(|number| world.faults.has_had_effect(number)).collect();
}

/// Writes each node's data directory and core files. Returns each program with its core file.
fn leave_nodes_in(
    folder: &Path,
    plan: &Plan,
    kernel: &mut Kernel,
    supervisor: &Supervisor,
) -> io::Result<Vec<(PathBuf, PathBuf)>> {
    let mut core_files = Vec::new();
    for node in plan.node_ids() {
        let folder = folder.join(plan.name_of(node));
        kernel.storage[node.index()].export_data(&folder.join("data"))?;
        core_files.extend(supervisor.write_core_files(kernel, node, &folder)?);
    }
    Ok(core_files)
}

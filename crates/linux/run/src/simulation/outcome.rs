//! Concludes a run that has ended: what it has done, and whether it passes.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use quorate_base::Error;
use quorate_engine::campaign::{CutShort, NO_CHECK, Outcome, STAYED_DOWN, owned_names};
use quorate_engine::trace::Kind;
use quorate_engine::{Count, Nanos, WorldTime};
use quorate_linux::kernel::{Kernel, Notice, OutputStream};
use quorate_linux::machine_settings::Stall;
use quorate_linux::observations::Observations;
use quorate_linux::places::{LoggedHit, Place};
use quorate_linux::request_points::FiredTrigger;
use quorate_linux::supervisor::Supervisor;

use super::agenda::Phase;
use super::context::{Checks, RunResult};
use super::hangs::Suspect;
use super::jobs::Jobs;
use super::lifecycle::RecordedRun;
use super::machine_output::MachineOutput;
use super::{Simulation, State, calls, features, first_start, set_aside, unmet_requests};
use crate::failures::START_FAILED;
use crate::failures::early_exit::EarlyExit;
use crate::findings::ClusterFindings;
use crate::plan::run_mode::Stage;
use crate::plan::test_control::ObservedTests;
use crate::plan::{Plan, Strategy};

/// What a program gets for the rest of a stack trace. Python reads a file for each of its frames.
const STACK_TRACE_TIME: Nanos = Nanos::from_millis(100);
const STACK_TRACE_STEPS: u64 = 2_000;

#[derive(Debug)]
pub struct Run {
    pub outcome: Outcome,
    /// Each program with its core file.
    pub(crate) core_files: Vec<(PathBuf, PathBuf)>,
    /// The stage in which it has ended.
    pub(crate) stage: Stage,
    pub faults_began: WorldTime,
    /// How long the faults have lasted.
    pub(crate) fault_time: Nanos,
    /// If it is traced: when each port was first bound by its number.
    pub named_ports: BTreeMap<u16, WorldTime>,
    stalled: Vec<(Stall, Place)>,
    /// The log of its hits, if its plan asks for one.
    pub hits: Vec<LoggedHit>,
    pub observations: Observations,
    pub(crate) fired_triggers: Vec<FiredTrigger>,
    pub tests: ObservedTests,
}

impl Run {
    /// The list of stalls that gives the same run.
    pub fn stalls(&self) -> Vec<Stall> {
        let named = |(stall, place): &(Stall, Place)| {
            let source = place.source();
            Stall { place: source.to_string(), function: source.function, ..stall.clone() }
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
    let State {
        rules,
        mut kernel,
        phase,
        mut jobs,
        history,
        mut checks,
        parts,
        mut phases,
        versions,
        ..
    } = state;
    // On an early return too, the processes end before their kernel does.
    let mut supervisor = supervisor;
    // Whatever the end of a cancelled run looks like, it says nothing about the programs.
    if supervisor.is_cancelled() {
        return Err(cancelled());
    }
    let mut outcome = Outcome::default();
    let ended = ended.map_err(|exit| complete_exit(exit, &checks, &supervisor, &kernel));
    let suspect = ended.as_ref().err().and_then(|exit| Suspect::of(exit, phase, &rules));
    let has_forbidden_line = matches!(ended, Err(EarlyExit::ForbiddenOutput(_)));
    outcome.cut_short = cut_short(phase, &ended);
    let failure = ended.err().map_or(Ok(None), EarlyExit::into_failure);
    let unmet = unmet_requests::lines(plan, &rules, &kernel.world.unmet_requests);
    let mut failure = failure.map_err(|error| with_output(error, &unmet, plan, &jobs.output))?;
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
    kernel.world.faults.count_name(Count::UpgradePlanned.name(), plan.is_upgradable().into());
    let recreates = plan.strategy() == Some(Strategy::Recreate);
    kernel.world.faults.count_name(Count::UpgradeByRecreate.name(), recreates.into());
    record_kernel(plan, &mut kernel, &mut outcome);
    checks.marks.extend(unmet_requests::marks(plan, &rules, &kernel.world.unmet_requests));
    let tests = phases.lifecycle.observed_tests(plan, &kernel, &jobs);
    phases.lifecycle.examine(RecordedRun {
        plan,
        supervisor: &mut supervisor,
        kernel: &mut kernel,
        jobs: &jobs,
        failure: failure.as_mut(),
    });
    if supervisor.is_cancelled() {
        return Err(cancelled());
    }
    let known = failure.take_if(|failure| set_aside::count(plan, &mut checks.marks, failure));
    let ended_at = WorldTime::ZERO + outcome.lived;
    outcome.set_failure(failure.map(|failure| failure.at(ended_at, outcome.events)));
    outcome.marks = checks.marks;
    if checks.findings != ClusterFindings::default() {
        outcome.add_findings(checks.findings);
    }
    if phase == Phase::Starting && has_failed_without_faults(plan, &outcome) {
        outcome.faults.insert(START_FAILED.to_owned(), 1);
    }
    let recorded = parts.clients.are_recorded().then(|| history.read(&mut outcome.trace));
    let recorded = recorded.transpose().map_err(|error| {
        let what = format!("the clients' events are not a valid history: {error}");
        let error = Error::with_remedy(what, "let them print the events of docs/formats.md");
        with_output(error, &unmet, plan, &jobs.output)
    })?;
    outcome.files.extend(history.into_file().filter(|_| kernel.world.config.is_traced));

    outcome.visited.line_hits = supervisor.line_hits();
    let breakpoints = supervisor.breakpoints();
    outcome.programs.extend(breakpoints.coverage.iter().flat_map(|it| it.programs.clone()));
    let hits = breakpoints.stalls.log.take(kernel.now());
    let observations = std::mem::take(&mut kernel.world.observations);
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
    if phase >= Phase::Faults && rules.needs_faults {
        outcome.visited.fault_time = new_fault_time(plan, phases.timeline.plan_time(end));
    }
    outcome.inherited = phases.timeline.inherited;

    if has_forbidden_line && !supervisor.has_debugger() {
        finish_stack_trace(&mut supervisor, &mut kernel, &mut jobs)?;
    }
    let fired_triggers = std::mem::take(&mut kernel.world.requests.fired);
    let explanation = suspect
        .filter(|_| known.is_none())
        .and_then(|it| it.explain(plan, &mut supervisor, &mut kernel, &jobs, &outcome.trace));
    if explanation.is_some() && supervisor.is_cancelled() {
        return Err(cancelled());
    }
    let named_ports = std::mem::take(&mut kernel.world.trace.named_ports);
    // The programs end before the checker takes its memory.
    drop((supervisor, kernel));
    if let Some(history) = recorded {
        let healed = if lost > 0 { WorldTime::ZERO } else { phases.healed };
        parts.clients.judge(plan, history, healed, &mut outcome);
    } else if !checks.has_checked {
        outcome.empty.get_or_insert(NO_CHECK);
    }
    if known.is_some() {
        set_aside::excuse_early_end(plan, &rules, phase, &mut outcome);
    }
    set_aside::conclude(plan, &mut outcome);
    let stage = phase.stage();
    let faults_began = phases.timeline.began;
    outcome.schedule_began = faults_began;
    if let Some(interruption) = &checks.interruption {
        outcome.visited.fault_points.has_met_aim = true;
        outcome.add_to_message(&first_start::explain(plan, interruption));
        // A known failure that has ended the start has been reached by a fault.
        outcome.empty.take_if(|_| known.is_some());
    }
    phases.lifecycle.conclude(plan, &jobs, &mut outcome);
    outcome.add_to_message(&versions.lines(plan));
    outcome.add_to_message(&unmet);
    if let Some(explanation) = explanation {
        explanation.add_to(&mut outcome);
    }
    Ok(Run {
        outcome,
        core_files,
        stage,
        faults_began,
        fault_time,
        named_ports,
        fired_triggers,
        stalled,
        hits,
        observations,
        tests,
    })
}

/// Adds what only the whole run knows about the reason for its end.
fn complete_exit(
    exit: EarlyExit,
    checks: &Checks,
    supervisor: &Supervisor,
    kernel: &Kernel,
) -> EarlyExit {
    let mut exit = match exit {
        // After a fault, a start that fails is a bug of the system, and no mistake in its description.
        EarlyExit::NotReady(symptom) if checks.interruption.is_some() => {
            EarlyExit::NoRecovery(symptom)
        }
        other => other,
    };
    // Each of these may be a timeout, and a thread that loops would explain that.
    if let EarlyExit::NotReady(symptom)
    | EarlyExit::NoRecovery(symptom)
    | EarlyExit::CheckFailed(symptom) = &mut exit
    {
        symptom.message += &supervisor.stacks_of_loops(kernel);
    }
    exit
}

fn cut_short(phase: Phase, ended: &RunResult) -> Option<CutShort> {
    // The budget of steps depends on `settle`, so abridging can end even an early phase.
    if phase <= Phase::Healed && !matches!(ended, Err(EarlyExit::Storm(_))) {
        return Some(CutShort::Early);
    }
    ended.as_ref().is_err_and(EarlyExit::is_crash).then_some(CutShort::ByCrash)
}

/// Only for services. A server of a cluster file is what is tested, and may have a race in its start.
fn has_failed_without_faults(plan: &Plan, outcome: &Outcome) -> bool {
    outcome.failure.is_some()
        && plan.nodes.iter().any(|node| node.service.is_some())
        // Other values of `vary` may work.
        && plan.workload.variables.is_empty()
        && !Count::of_world_faults().any(|kind| outcome.faults.contains_key(kind.name()))
}

/// The time from the plan's last branch until the faults have ended. Soak runs have none.
fn new_fault_time(plan: &Plan, end: WorldTime) -> Nanos {
    let last = plan.branches.last();
    if last.is_some_and(|branch| branch.steps.is_some()) {
        return Nanos::ZERO;
    }
    end.since(last.map_or(WorldTime::ZERO, |branch| branch.at))
}

/// Concludes a traced run that was expected to be aborted. It is not judged.
pub(super) fn conclude_aborted(mut simulation: Simulation<'_>, ended: RunResult) -> Run {
    let State { kernel, history, .. } = &mut simulation.state;
    if let Err(EarlyExit::CannotRun(error)) = ended {
        let text = format!("the run is aborted: {}", error.what.lines().next().unwrap_or_default());
        kernel.world.trace.event(kernel.now(), || Kind::Note { text });
    }
    let mut outcome = Outcome::default();
    record_kernel(simulation.plan, kernel, &mut outcome);
    outcome.history = history.read(&mut outcome.trace).ok();
    Run {
        outcome,
        core_files: Vec::new(),
        stage: Stage::Faults,
        faults_began: WorldTime::ZERO,
        fault_time: Nanos::ZERO,
        named_ports: BTreeMap::new(),
        fired_triggers: Vec::new(),
        stalled: Vec::new(),
        hits: Vec::new(),
        observations: Observations::default(),
        tests: ObservedTests::default(),
    }
}

pub(super) fn cancelled() -> Error {
    Error::with_remedy("the run was cancelled", "run it again")
}

/// A line that fails a run is often the first of a stack trace. So its program goes on for a moment
/// after the run has been recorded, only for the failure's message.
fn finish_stack_trace(
    supervisor: &mut Supervisor,
    kernel: &mut Kernel,
    jobs: &mut Jobs,
) -> Result<(), Error> {
    let Some(machine) = jobs.output.latest() else { return Ok(()) };
    let end = kernel.now().saturating_add(STACK_TRACE_TIME);
    let last_step = kernel.world.steps + STACK_TRACE_STEPS;
    while jobs.output.is_within_error(machine)
        && let Some(notice) = supervisor.run_until(kernel, end, last_step)
    {
        if let Notice::Output { job, stream, line, .. } = notice
            && stream != OutputStream::Assertions
            && jobs.get(job).is_some_and(|job| job.node == machine)
        {
            jobs.output.push(machine, &line, kernel.now());
        }
    }
    if supervisor.is_cancelled() { Err(cancelled()) } else { Ok(()) }
}

/// Adds the nodes' errors and the lines about unmet requests to the reason why a run is aborted.
fn with_output(mut error: Error, unmet: &str, plan: &Plan, output: &MachineOutput) -> Error {
    error.what += &output.errors_beside(plan, &error.what);
    error.what += unmet;
    error
}

/// Moves what the kernel has counted and traced into an outcome.
fn record_kernel(plan: &Plan, kernel: &mut Kernel, outcome: &mut Outcome) {
    outcome.features = features::take(kernel);
    outcome.visited.fault_points = features::fault_points(kernel);
    outcome.visited.fault_points.calls = calls::table(plan, kernel);
    let world = &mut kernel.world;
    outcome.trace = world.trace.take();
    quorate_traffic::add_exchanges(&world.trace.take_connections(), &mut outcome.trace);
    quorate_traffic::add_written_texts(&world.trace.take_written_bytes(), &mut outcome.trace);
    if let Some(first) = outcome.trace.first_mut() {
        first.names = Vec::from_iter(world.config.machines.iter().map(|it| it.name.clone()));
    }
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
        kernel.export_disks(node, &folder)?;
        core_files.extend(supervisor.write_core_files(kernel, node, &folder)?);
    }
    Ok(core_files)
}

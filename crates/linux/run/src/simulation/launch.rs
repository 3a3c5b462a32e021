//! Begins a run on a thread of its own: at its start or at a checkpoint, or for a debugger. A run
//! that finds an [endless turn](EndlessTurns) begins again.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use quorate_base::{Cancellation, Error};
use quorate_engine::campaign::Outcome;
use quorate_engine::{Nanos, WorldTime};
use quorate_linux::debugger::{self, Link};
use quorate_linux::host_check;
use quorate_linux::machine_settings::ComputingThreads;
use quorate_linux::supervisor::{EndlessTurn, EndlessTurns, Residency};

use super::agenda::Phase;
use super::checkpoints::Checkpoints;
use super::outcome::conclude_aborted;
use super::threads::{drop_checkpoints, on_own_thread, with_checkpoints};
use super::{PAUSE_STEPS, Run, Simulation};
use crate::plan::Plan;
use crate::plan::run_mode::{RunMode, Stage};

/// A run may have been aborted for printing millions of lines, whose trace would take a gigabyte.
const ABORTED_EVENTS_AT_EACH_END: usize = 50_000;
pub(super) const NEVER: WorldTime = WorldTime::from_nanos(u64::MAX);

pub(super) type SharedTurns = Rc<RefCell<EndlessTurns>>;

/// Runs a plan. The error says why it cannot be run.
pub fn simulate(plan: &Arc<Plan>, mode: RunMode) -> Result<Run, Error> {
    // Campaigns and the shrinker confirm their failures. Other callers believe them.
    let is_confirmed = matches!(
        mode,
        RunMode::Unconfirmed
            | RunMode::InSweep
            | RunMode::Candidate { .. }
            | RunMode::FromCheckpoint { common: Some(_) }
    );
    let residency = Residency::new().filter(|_| is_confirmed);
    let result = simulate_with(plan, mode.clone(), residency.clone());
    match result {
        _ if !residency.is_some_and(|it| it.was_used()) => result,
        Ok(mut run) => {
            run.outcome.had_residents = true;
            Ok(run)
        }
        Err(_) if Cancellation::current().is_due() => result,
        // An error counts only if ptrace alone has it too, and a checkpoint may have its cause.
        Err(_) => {
            drop_checkpoints();
            simulate_with(plan, mode, None)
        }
    }
}

pub(crate) fn distrust_residents() {
    Residency::distrust();
    drop_checkpoints();
}

fn simulate_with(
    plan: &Arc<Plan>,
    mode: RunMode,
    residency: Option<Residency>,
) -> Result<Run, Error> {
    let plan = Arc::clone(plan);
    // Figures are those of whole runs, so such runs have no past in common.
    let may_share_past = plan.front_end.figures().is_none();
    let result = match mode {
        RunMode::FromCheckpoint { common } if may_share_past => {
            with_checkpoints(move |checkpoints| {
                attempts_with(checkpoints, &plan, |checkpoints, turns| {
                    from_checkpoint(&plan, common.clone(), checkpoints, turns, residency.as_ref())
                })
            })
        }
        RunMode::Candidate { best, last_stage } if may_share_past => {
            with_checkpoints(move |checkpoints| {
                checkpoints.keep_only_for([&best, &plan]);
                attempts_with(checkpoints, &plan, |checkpoints, turns| {
                    candidate(&plan, last_stage, checkpoints, turns, residency.as_ref())
                })
            })
        }
        RunMode::FromCheckpoint { .. } | RunMode::Candidate { .. } | RunMode::Unconfirmed => {
            on_own_thread(move || from_start(&plan, false, None, residency.as_ref()))
        }
        RunMode::Traced { checkpoint_times } if may_share_past => {
            with_checkpoints(move |checkpoints| {
                saving_at(&plan, &checkpoint_times, true, checkpoints, None)
            })
        }
        RunMode::Traced { .. } => on_own_thread(move || from_start(&plan, true, None, None)),
        RunMode::InSweep => {
            with_checkpoints(move |checkpoints| in_sweep(&plan, checkpoints, residency.as_ref()))
        }
        RunMode::UntilError => on_own_thread(move || until_error(&plan)),
        RunMode::FromStart { is_traced, until } => {
            on_own_thread(move || from_start(&plan, is_traced, until, None))
        }
    };
    result.map_err(cannot_begin)?
}

/// Runs a plan to see which threads reach its `spin_limit`. Unless it `goes_on`, it ends at the first.
pub fn trial(plan: Arc<Plan>, goes_on: bool) -> (Option<Run>, Vec<ComputingThreads>) {
    let tried = with_checkpoints(move |checkpoints| {
        let turns = SharedTurns::default();
        let mut unproven = Vec::new();
        let run = attempts(&turns, |found| {
            if let Some(turn) = found {
                checkpoints.drop_after(&plan, turn.step);
                unproven.extend(turn.unproven);
            }
            let is_wanted = goes_on || unproven.is_empty();
            is_wanted.then(|| from_checkpoint(&plan, None, checkpoints, &turns, None).ok())?
        });
        (run, unproven)
    });
    tried.unwrap_or_default()
}

/// Makes attempts at a run until one finds no further endless turn. Each gets the turn that the one
/// before has found.
pub(super) fn attempts<T>(
    turns: &SharedTurns,
    mut attempt: impl FnMut(Option<EndlessTurn>) -> T,
) -> T {
    let mut found = None;
    loop {
        let result = attempt(found);
        found = turns.borrow_mut().end_attempt();
        if found.is_none() {
            return result;
        }
    }
}

/// Like [`attempts`]. A checkpoint after an endless turn is of a run that did not know it yet.
fn attempts_with<T>(
    checkpoints: &mut Checkpoints,
    plan: &Plan,
    mut attempt: impl FnMut(&mut Checkpoints, &SharedTurns) -> T,
) -> T {
    let turns = SharedTurns::default();
    attempts(&turns, |found| {
        found.into_iter().for_each(|turn| checkpoints.drop_after(plan, turn.step));
        attempt(checkpoints, &turns)
    })
}

pub(super) fn begin<'a>(
    plan: &'a Plan,
    is_traced: bool,
    turns: &SharedTurns,
) -> Result<Simulation<'a>, Error> {
    resume_or_begin(None, plan, is_traced, turns, None)
}

pub(super) fn resume_or_begin<'a>(
    restored: Option<Simulation<'a>>,
    plan: &'a Plan,
    is_traced: bool,
    turns: &SharedTurns,
    residency: Option<&Residency>,
) -> Result<Simulation<'a>, Error> {
    host_check::require(plan.machines.hides_host)?;
    let mut run =
        restored.map_or_else(|| Simulation::new(plan, is_traced), Ok).map_err(cannot_begin)?;
    run.supervisor.share_endless_turns(turns);
    if let Some(residency) = residency {
        run.supervisor.allow_residents(&run.state.kernel, residency);
    }
    Ok(run)
}

fn from_start(
    plan: &Plan,
    is_traced: bool,
    until: Option<(WorldTime, PathBuf)>,
    residency: Option<&Residency>,
) -> Result<Run, Error> {
    let until = until.as_ref().map(|(time, folder)| (*time, folder.as_path()));
    let turns = SharedTurns::default();
    attempts(&turns, |_| {
        resume_or_begin(None, plan, is_traced, &turns, residency)?.run(until, &mut |_, _| {})
    })
}

/// Begins at the nearest checkpoint, and leaves new ones only at these times of the plan.
fn saving_at(
    plan: &Arc<Plan>,
    checkpoint_times: &BTreeSet<WorldTime>,
    is_traced: bool,
    checkpoints: &mut Checkpoints,
    residency: Option<&Residency>,
) -> Result<Run, Error> {
    attempts_with(checkpoints, plan, |checkpoints, turns| {
        let restored = checkpoints.restore(plan, Some(NEVER));
        let is_from_checkpoint = restored.is_some();
        let mut run = resume_or_begin(restored, plan, is_traced, turns, residency)?;
        run.checkpoint_times.clone_from(checkpoint_times);
        let mut run = run.run(None, &mut |run, wanted| {
            if let Some(until) = wanted.filter(|time| run.checkpoint_times.remove(time)) {
                checkpoints.save(run, plan, until);
            }
        })?;
        run.outcome.is_from_checkpoint = is_from_checkpoint;
        Ok(run)
    })
}

fn in_sweep(
    plan: &Arc<Plan>,
    checkpoints: &mut Checkpoints,
    residency: Option<&Residency>,
) -> Result<Run, Error> {
    let times = plan.times();
    let run = saving_at(plan, &times, false, checkpoints, residency);
    checkpoints.keep_only_for([plan, plan]);
    checkpoints.keep_only_nearest(&times);
    run
}

fn until_error(plan: &Plan) -> Result<Run, Error> {
    let turns = SharedTurns::default();
    attempts(&turns, |_| {
        let mut run = begin(plan, true, &turns)?;
        run.state.kernel.world.trace.max_events_at_each_end = Some(ABORTED_EVENTS_AT_EACH_END);
        let ended = run.go_until(NEVER, &mut |_, _| {});
        Ok(conclude_aborted(run, ended))
    })
}

fn from_checkpoint(
    plan: &Arc<Plan>,
    common: Option<Arc<BTreeSet<u64>>>,
    checkpoints: &mut Checkpoints,
    turns: &SharedTurns,
    residency: Option<&Residency>,
) -> Result<Run, Error> {
    // A run that explores has to pass through all of its last branch.
    let latest = match (&common, plan.branches.last()) {
        (None, _) => Some(NEVER),
        (Some(_), last) => last.map(|branch| branch.at),
    };
    let restored = checkpoints.restore(plan, latest);
    let is_from_checkpoint = restored.is_some();
    let mut run = resume_or_begin(restored, plan, false, turns, residency)?;
    run.common = common;
    let mut run = run.run(None, &mut |run, wanted| save_if_due(run, wanted, plan, checkpoints))?;
    run.outcome.is_from_checkpoint = is_from_checkpoint;
    Ok(run)
}

fn save_if_due(
    run: &mut Simulation<'_>,
    wanted: Option<WorldTime>,
    plan: &Arc<Plan>,
    checkpoints: &mut Checkpoints,
) {
    if wanted.is_some() || run.state.phase == Phase::Faults && checkpoints.is_due() {
        let until = wanted.unwrap_or(run.state.plan_time() + Nanos::from_nanos(1));
        checkpoints.save(run, plan, until);
    } else if plan.start_fault.is_some()
        && run.state.is_in_undisturbed_start()
        && checkpoints.is_due()
    {
        checkpoints.save_in_start(run, plan);
    }
}

fn candidate(
    plan: &Arc<Plan>,
    last_stage: Stage,
    checkpoints: &mut Checkpoints,
    turns: &SharedTurns,
    residency: Option<&Residency>,
) -> Result<Run, Error> {
    let mut run =
        resume_or_begin(checkpoints.restore(plan, Some(NEVER)), plan, false, turns, residency)?;
    run.last_stage = last_stage;
    run.checkpoint_times = plan.times();
    run.checkpoint_times.insert(WorldTime::ZERO + plan.world.fault_time);
    let mut ended = run.go_until(NEVER, &mut |run, wanted| {
        // Only the first entry of a time can have a checkpoint before it.
        let is_entry = wanted.is_some_and(|time| run.checkpoint_times.remove(&time));
        if !is_entry || wanted == Some(WorldTime::ZERO) || checkpoints.is_due_at_entry() {
            save_if_due(run, wanted, plan, checkpoints);
        }
    });
    // A failure counts only as the whole run has it.
    if ended.is_ok() && run.state.phase != Phase::Over && has_invalid_history(&run) {
        run.last_stage = Stage::Checks;
        ended = run.go_until(NEVER, &mut |_, _| {});
    }
    run.conclude(ended, None)
}

fn has_invalid_history(run: &Simulation<'_>) -> bool {
    run.state.parts.clients.are_recorded() && run.state.history.is_invalid()
}

/// Stops a run at `time` or at its end, and serves gdb for a process: `NODE`, `NODE/PROGRAM` or its
/// id, by default the busiest program of the first node. `connect` gets the time of the stop, and
/// the names of that process and then of others. Returns the run's outcome if gdb lets it go on.
///
/// # Errors
/// Why the plan cannot be run or gdb cannot be served, and what to do.
pub fn debug(
    plan: &Plan,
    time: Option<WorldTime>,
    process: Option<&str>,
    connect: impl FnOnce(WorldTime, &[String]) -> Result<UnixStream, Error>,
) -> Result<Option<Outcome>, Error> {
    plan.check()?;
    let own = Arc::new(plan.clone());
    let mut outcome = None;
    let run = |link| outcome = on_own_thread(move || simulate_for_debugger(&own, link)).ok();
    let has_ended = debugger::serve(run, |node| plan.name_of(node), time, process, connect)?;
    Ok(outcome.flatten().filter(|_| has_ended))
}

/// Runs a plan as far and as often as a debugger asks, until that has gone. The calling thread must
/// have no other children. Returns the outcome of the last run.
fn simulate_for_debugger(plan: &Arc<Plan>, link: Link) -> Option<Outcome> {
    let link = Rc::new(link);
    let mut checkpoints = Checkpoints::new();
    let mut wanted = 0;
    // A breakpoint in an endless loop would hide it, and the debugger must see only the last attempt.
    let turns = SharedTurns::default();
    let _ = attempts(&turns, |_| begin(plan, false, &turns)?.run(None, &mut |_, _| {}));
    loop {
        let restored = checkpoints.restore_at_step(plan, wanted);
        let result = resume_or_begin(restored, plan, false, &turns, None).and_then(|mut run| {
            run.supervisor.attach(Rc::clone(&link));
            run.run(None, &mut |run, entry_time| {
                // That entry has left the timeline already, so a run from here would lack it.
                if entry_time.is_some() {
                    return;
                }
                // Whoever goes back to a step is likely to go back a little further.
                let steps = run.state.kernel.world.steps;
                let is_near = link.heading_for().is_some_and(|it| it <= steps + 2 * PAUSE_STEPS);
                if checkpoints.last_step_up_to(steps) + PAUSE_STEPS <= steps {
                    checkpoints.offer(run, plan, is_near);
                }
            })
        });
        match link.end_run(result.as_ref().map(drop).map_err(Error::clone)) {
            Some(step) => wanted = step,
            None => return result.ok().map(|run| run.outcome),
        }
    }
}

/// Checks that this machine can run new plans, by trying each facility of Linux that they rely on.
/// A run makes the same check itself, and a process pays for it only once.
///
/// # Errors
/// Why it cannot, and what to do.
pub fn check_machine() -> Result<(), Error> {
    host_check::require(host_check::new_plans_hide_host())
}

pub(super) fn cannot_begin(error: io::Error) -> Error {
    // An image that cannot be opened has a remedy of its own, and so has an older processor.
    if let Some(own) = error.get_ref().and_then(|it| it.downcast_ref::<Error>()) {
        return own.clone();
    }
    let remedy = host_check::remedy_for_limit(&error);
    Error::with_remedy(
        format!("cannot begin a run: {error}"),
        remedy.unwrap_or("see whether 'quorate doctor' finds something missing"),
    )
}

//! Runs a plan, and streams the system calls of its processes.

use std::ops::ControlFlow;
use std::panic::resume_unwind;
use std::sync::mpsc::{self, SyncSender};

use quorate_base::{Cancellation, Error};
use quorate_engine::campaign::Outcome;
use quorate_engine::{NodeId, WorldTime};
use quorate_linux::strace::Strace;
use quorate_linux::strace_line::StraceLine;

use super::agenda::Phase;
use super::launch::{SharedTurns, attempts, begin, cannot_begin};
use super::threads::on_own_thread;
use crate::plan::Plan;
use crate::plan::strace_options::StraceOptions;

/// The run waits for a slow reader, such as a pager, once it is this far ahead.
const MAX_QUEUED_LINES: usize = 256;

/// Runs a plan, and gives `print` each line until that breaks. Returns the outcome if the run has
/// reached its end.
///
/// # Errors
/// Why the plan cannot be run or has no such process, and what to do.
pub fn run_with_strace(
    plan: &Plan,
    options: &StraceOptions,
    print: impl FnMut(StraceLine) -> ControlFlow<()>,
) -> Result<Option<Outcome>, Error> {
    plan.check()?;
    options.process.iter().try_for_each(|process| check_machine_of(plan, process))?;
    let plan = plan.clone();
    let options = options.clone();
    let (sender, lines) = mpsc::sync_channel(MAX_QUEUED_LINES);
    let cancellation = Cancellation::current();
    let run = std::thread::spawn(move || {
        cancellation.scope(|| on_own_thread(move || simulate(&plan, &options, sender)))
    });
    let _ = lines.into_iter().try_for_each(print);
    run.join().unwrap_or_else(|panic| resume_unwind(panic)).map_err(cannot_begin)?
}

/// Only the run shows which programs and ids there are, but the plan has the machines.
fn check_machine_of(plan: &Plan, process: &str) -> Result<(), Error> {
    let machine = process.split('/').next().unwrap_or_default();
    let ids = (0..).map(NodeId).take(plan.world.nodes.len());
    let names = Vec::from_iter(ids.map(|id| plan.name_of(id)));
    if process.parse::<u32>().is_ok() || names.iter().any(|name| name == machine) {
        return Ok(());
    }
    Err(Error::with_remedy(
        format!("'{machine}' is not a node of this run"),
        format!("name a NODE/PROGRAM, a process's id, or one of {}", names.join(", ")),
    ))
}

fn simulate(
    plan: &Plan,
    options: &StraceOptions,
    lines: SyncSender<StraceLine>,
) -> Result<Option<Outcome>, Error> {
    let mut strace = Some(Strace::new(options.process.clone(), options.string_limit, lines));
    let until = options.until.unwrap_or(WorldTime::from_nanos(u64::MAX));
    let turns = SharedTurns::default();
    let outcome = attempts(&turns, |_| {
        let mut run = begin(plan, false, &turns)?;
        strace.iter_mut().for_each(Strace::begin_again);
        run.supervisor.replace_strace(strace.take());
        let ended = run.go_until(until, &mut |_, _| {});
        // Programs may go on for the failure's message, which is no part of the run.
        strace = run.supervisor.replace_strace(None);
        let is_over = ended.is_err() || run.state.phase == Phase::Over;
        is_over.then(|| run.conclude(ended, None).map(|run| run.outcome)).transpose()
    });
    match (strace.map(Strace::finish), &options.process) {
        (Some(Err(names)), Some(wanted)) if outcome.is_ok() => Err(unknown_process(wanted, &names)),
        _ => outcome,
    }
}

fn unknown_process(wanted: &str, names: &[String]) -> Error {
    let remedy = match names {
        [] => "name a later time with --until".to_owned(),
        _ => format!("name a node, a process's id, or one of {}", names.join(", ")),
    };
    Error::with_remedy(format!("'{wanted}' is not a node or process that has run"), remedy)
}

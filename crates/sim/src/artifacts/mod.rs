//! The files and the report that a campaign leaves of a failure.

mod report;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_checker::{Options, Verdict, check};
use quorate_history::History;
use quorate_page::{Finding, Page};
use serde_json::Value;

use crate::campaign::Found;
use crate::chronicle::{Happening, chronicle};
use crate::files;
use crate::repro::{Program, Repro};
use crate::run::{self, Failure, FailureKind, Outcome, RunOptions};
use crate::schedule::Schedule;
use crate::shrink::{Passing, ShrinkLimits, Shrunk, shrink};

/// A failure, shrunk and written down.
///
/// Its text names, in this order: the violation and its place; the shrunk schedule; the paths; the
/// command that replays it; the commit.
#[derive(Debug)]
pub struct FailureReport {
    /// How the shrunk schedule fails.
    pub failure: Failure,
    /// How the schedule failed as it was generated.
    pub original: Failure,
    /// The shrunk schedule.
    pub schedule: Arc<Schedule>,
    /// Entries of the schedule as it was generated.
    pub before: Size,
    /// How many runs shrinking took.
    pub reruns: u32,
    /// Why the schedule could not be shrunk, if it could not.
    pub not_shrunk: Option<String>,
    /// The events that matter in the shrunk run, in the order of time.
    pub happened: Vec<Happening>,
    /// The entry without which the run passes, and the events that matter in that run from where the
    /// two runs part.
    pub without: Option<(String, Vec<Happening>)>,
    /// The files of the failure.
    pub artifacts: Artifacts,
    /// The program that found the failure.
    pub program: Program,
}

/// The number of a schedule's entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// Faults.
    pub faults: usize,
    /// Changes by the operator.
    pub changes: usize,
    /// Operations of all clients.
    pub operations: usize,
}

/// The files of a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Artifacts {
    /// The directory of the files.
    pub directory: PathBuf,
    /// The history of the clients in the shrunk run.
    pub history: PathBuf,
    /// The shrunk schedule.
    pub repro: PathBuf,
    /// The schedule as it was generated.
    pub repro_full: PathBuf,
    /// Every step of the shrunk run.
    pub trace: PathBuf,
    /// The shrunk run as a page to look at.
    pub page: PathBuf,
}

impl Size {
    /// The number of `schedule`'s entries.
    pub fn of(schedule: &Schedule) -> Size {
        Size {
            faults: schedule.faults.len(),
            changes: schedule.operator.operations.len(),
            operations: schedule.clients.iter().map(|client| client.operations.len()).sum(),
        }
    }
}

impl Artifacts {
    fn below(out: &Path, schedule: &Schedule) -> Artifacts {
        Artifacts::at(out.join(format!("{}-{}", schedule.scenario, schedule.seed)))
    }

    fn at(directory: PathBuf) -> Artifacts {
        Artifacts {
            history: directory.join("history.jsonl"),
            repro: directory.join("repro.toml"),
            repro_full: directory.join("repro-full.toml"),
            trace: directory.join("trace.jsonl"),
            page: directory.join("index.html"),
            directory,
        }
    }
}

/// Shrinks a failure and writes it into the directory `SCENARIO-SEED` below `out`.
///
/// # Errors
/// The operating system's error when a file cannot be written, and a time-out for a run that
/// [hangs](Failure::is_hang).
///
/// # Panics
/// If the schedule of a run describes no world.
pub fn investigate(
    found: &Found,
    out: &Path,
    limits: ShrinkLimits,
    program: &Program,
) -> io::Result<FailureReport> {
    if found.failure.is_hang() {
        let Schedule { scenario, seed, .. } = &*found.schedule;
        return Err(io::Error::new(
            io::ErrorKind::TimedOut,
            format!("seed {seed} of {scenario} hangs"),
        ));
    }
    let artifacts = Artifacts::below(out, &found.schedule);
    let full = rerun(&found.schedule, RunOptions::default());
    Repro::new(&found.schedule, &full, program).write(&artifacts.repro_full)?;
    let mut report = FailureReport {
        failure: found.failure.clone(),
        original: found.failure.clone(),
        schedule: Arc::clone(&found.schedule),
        before: Size::of(&found.schedule),
        reruns: 1,
        not_shrunk: None,
        happened: Vec::new(),
        without: None,
        artifacts,
        program: program.clone(),
    };
    // A search that took too long says nothing about the schedule. So there is nothing to shrink it
    // for.
    let undecided = found.failure.kind == FailureKind::Undecided;
    let limits = if undecided { ShrinkLimits { reruns: 1, ..limits } } else { limits };
    let outcome = match shrink(&found.schedule, &found.failure, limits) {
        Ok(Shrunk { schedule, outcome, failure, reruns, passing }) => {
            (report.schedule, report.failure, report.reruns) = (schedule, failure, reruns);
            report.without = passing.map(|Passing { without, outcome: other }| {
                (without, happenings_after_divergence(&outcome.trace, &other.trace))
            });
            outcome
        }
        Err(reason) => {
            report.not_shrunk = Some(reason);
            rerun(&found.schedule, RunOptions { trace: true })
        }
    };
    write_run(&report.artifacts, &report.schedule, &outcome, program)?;
    report.happened = chronicle(&outcome.trace);
    Ok(report)
}

/// The events that matter in the second run, from where it differs from the first one.
fn happenings_after_divergence(first: &[Value], second: &[Value]) -> Vec<Happening> {
    let (first, mut second) = (chronicle(first), chronicle(second));
    let same = first.iter().zip(&second).take_while(|(one, other)| one == other).count();
    second.split_off(same)
}

fn rerun(schedule: &Arc<Schedule>, options: RunOptions) -> Outcome {
    run::run(schedule, options).expect("a schedule that was run describes a world")
}

/// Writes a run into a directory: its schedule, its history, and its trace if it was asked for.
///
/// # Errors
/// The operating system's error when a file cannot be written.
pub fn write(
    directory: &Path,
    schedule: &Arc<Schedule>,
    outcome: &Outcome,
    program: &Program,
) -> io::Result<()> {
    write_run(&Artifacts::at(directory.to_owned()), schedule, outcome, program)
}

fn write_run(
    artifacts: &Artifacts,
    schedule: &Arc<Schedule>,
    outcome: &Outcome,
    program: &Program,
) -> io::Result<()> {
    Repro::new(schedule, outcome, program).write(&artifacts.repro)?;
    let mut history = Vec::new();
    outcome.history.write(&mut history)?;
    files::write(&artifacts.history, &history)?;
    let mut trace = Vec::new();
    for line in &outcome.trace {
        serde_json::to_writer(&mut trace, line)?;
        trace.push(b'\n');
    }
    files::write(&artifacts.trace, &trace)?;
    let mut page = Vec::new();
    let title = format!("{}, seed {}", schedule.scenario, schedule.seed);
    let finding = outcome.failure.as_ref().map(|failure| finding(failure, &outcome.history));
    Page { title, history: &outcome.history, finding, trace: &outcome.trace }.write(&mut page)?;
    files::write(&artifacts.page, &page)
}

/// The page's account of a failure, and the operations that show it if the clients saw it.
fn finding(failure: &Failure, history: &History) -> Finding {
    let verdict = match failure.kind {
        FailureKind::History => check(history, &Options::default()).verdict,
        _ => Verdict::Valid,
    };
    let (message, operations) = match verdict {
        Verdict::Invalid(violation) => (violation.message, violation.operations),
        _ => (failure.message.clone(), Vec::new()),
    };
    let sentences =
        vec![format!("{}: {message}.", failure.violation), format!("{}.", failure.statement)];
    Finding { sentences, operations, at: Some(failure.at.as_nanos()), ..Finding::default() }
}

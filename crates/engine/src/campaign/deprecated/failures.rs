//! The released functions that shrink, write and report failures.

use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use quorate_history::Error;
use serde_json::Value;

use super::for_implementors::Adapter;
use super::traits::Schedule;
use crate::campaign::{
    Artifacts, Failure, Found, Happening, Investigation, Outcome, Program, ShrinkLimits, Shrunk,
    Size, investigate_failure, shrink_schedule, write_aborted_run, write_run, write_schedule,
};

/// Like [`investigate_failure`].
#[deprecated(note = "use `investigate_failure`")]
pub fn investigate<S: Schedule>(
    found: &Found<S>,
    out: &Path,
    limits: ShrinkLimits,
    program: &Program,
) -> io::Result<FailureReport<S>> {
    let report = investigate_failure(&adapted(found), out, limits, program)?;
    Ok(FailureReport {
        schedule: Arc::clone(&report.schedule.0),
        failure: report.failure,
        original: report.original,
        before: report.before,
        reruns: report.reruns,
        not_shrunk: report.not_shrunk,
        happened: report.happened,
        without: report.without,
        artifacts: report.artifacts,
        program: report.program,
    })
}

/// Like [`write_schedule`].
#[deprecated(note = "use `write_schedule`")]
pub fn write_repro<S: Schedule>(
    found: &Found<S>,
    directory: &Path,
    program: &Program,
) -> io::Result<()> {
    write_schedule(&adapted(found), directory, program)
}

/// Like [`write_run`].
#[deprecated(note = "use `write_run`")]
pub fn write<S: Schedule>(
    directory: &Path,
    schedule: &S,
    outcome: &Outcome,
    program: &Program,
) -> io::Result<Vec<Happening>> {
    write_run(directory, &Adapter::new(schedule.clone()), outcome, program)
}

/// Like [`write_aborted_run`].
#[doc(hidden)]
#[deprecated(note = "use `write_aborted_run`")]
pub fn write_aborted<S: Schedule>(
    error: Error,
    schedule: &Arc<S>,
    folder: &Path,
    program: &Program,
) -> Error {
    write_aborted_run(error, &Arc::new(Adapter(Arc::clone(schedule))), folder, program)
}

/// Like [`shrink_schedule`].
#[deprecated(note = "use `shrink_schedule`")]
pub fn try_shrink<S: Schedule>(
    schedule: &S,
    failure: &Failure,
    limits: ShrinkLimits,
) -> Result<Shrunk<S>, Error> {
    let shrunk = shrink_schedule(&Adapter::new(schedule.clone()), failure, limits)?;
    Ok(Shrunk {
        schedule: Arc::clone(&shrunk.schedule.0),
        passing: shrunk.passing.map(|(entry, twin)| (entry, Arc::clone(&twin.0))),
        outcome: shrunk.outcome,
        failure: shrunk.failure,
        reruns: shrunk.reruns,
        passing_outcome: shrunk.passing_outcome,
        lacks_trace: shrunk.lacks_trace,
        original_hash: shrunk.original_hash,
    })
}

/// Like [`try_shrink`], with the error as a text.
///
/// # Errors
/// If the schedule cannot be run.
#[deprecated(note = "use `shrink_schedule`")]
pub fn shrink<S: Schedule>(
    schedule: &S,
    failure: &Failure,
    limits: ShrinkLimits,
) -> Result<Shrunk<S>, String> {
    try_shrink(schedule, failure, limits).map_err(|error| error.to_string())
}

/// Like [`Investigation`].
#[deprecated(note = "use `Investigation`")]
#[derive(Debug)]
pub struct FailureReport<S> {
    /// How the shrunk schedule fails.
    pub failure: Failure,
    /// How the schedule failed as it was generated.
    pub original: Failure,
    /// The shrunk schedule.
    pub schedule: Arc<S>,
    /// Entries of the schedule as it was generated.
    pub before: Size,
    /// How many runs shrinking took.
    pub reruns: u32,
    /// Why the schedule could not be shrunk, if it could not.
    pub not_shrunk: Option<String>,
    /// The steps of the shrunk run that caused the failure, in the order of time. For an invalid
    /// history the last one is the explanation that `quorate check` gives.
    pub happened: Vec<Happening>,
    /// The entry without which the run passes, and that run's main events after the two diverge.
    pub without: Option<(String, Vec<Happening>)>,
    /// The files of the failure.
    pub artifacts: Artifacts,
    /// The program that found the failure.
    pub program: Program,
}

impl<S: Schedule> FailureReport<S> {
    /// The command that runs the shrunk schedule again.
    pub fn replay_command(&self) -> String {
        self.adapted().replay_command()
    }

    /// The line of the JSON format.
    pub fn to_json(&self) -> Value {
        self.adapted().to_json()
    }

    /// The steps that led to the failure, and those of the run that passes.
    #[doc(hidden)]
    pub fn steps_to_text(&self) -> String {
        self.adapted().steps_to_text()
    }

    fn adapted(&self) -> Investigation<Adapter<S>> {
        Investigation {
            schedule: Arc::new(Adapter(Arc::clone(&self.schedule))),
            failure: self.failure.clone(),
            original: self.original.clone(),
            before: self.before,
            reruns: self.reruns,
            not_shrunk: self.not_shrunk.clone(),
            happened: self.happened.clone(),
            without: self.without.clone(),
            artifacts: self.artifacts.clone(),
            program: self.program.clone(),
        }
    }
}

impl<S: Schedule> fmt::Display for FailureReport<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.adapted().fmt(f)
    }
}

impl<S: Schedule> fmt::Display for Found<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&adapted(self).heading())
    }
}

impl Size {
    /// The number of a schedule's entries.
    #[deprecated(note = "use `Describe::size`")]
    pub fn of(schedule: impl Into<Size>) -> Size {
        schedule.into()
    }
}

impl<S: Schedule> From<&S> for Size {
    fn from(schedule: &S) -> Size {
        schedule.size()
    }
}

impl<S: Schedule> From<&Arc<S>> for Size {
    fn from(schedule: &Arc<S>) -> Size {
        schedule.size()
    }
}

fn adapted<S>(found: &Found<S>) -> Found<Adapter<S>> {
    Found::new(Arc::new(Adapter(Arc::clone(&found.schedule))), found.failure.clone())
}

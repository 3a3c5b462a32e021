//! Repro files of scenarios, with the cluster's [`Outcome`]. The [engine](repro) owns the format.

use std::io;
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cluster::{self, Outcome, RunOptions};
use crate::engine::campaign::repro;
pub use crate::engine::campaign::repro::{Expected, FORMAT, Program, ReproError};
use crate::engine::campaign::subject::Store as _;
use crate::schedule::{Schedule, Steered};
use crate::{DocumentError, files};

/// A schedule and its expected outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Repro {
    /// [`FORMAT`].
    pub format: u32,
    /// The expected outcome of the schedule.
    pub expected: Expected,
    /// The schedule.
    pub schedule: Arc<Schedule>,
}

/// The result of a replay.
#[derive(Debug)]
pub struct Replay {
    /// The outcome of the run.
    pub outcome: Outcome,
    /// Whether the run failed, or passed, as expected.
    pub same_violation: bool,
    /// Whether the run took the same steps as before.
    pub same_trace: bool,
}

/// Whether a file is the repro of a run that somebody has steered.
#[doc(hidden)]
pub fn is_steered(path: &Path) -> bool {
    repro::Head::read(path).is_some_and(|head| head.subject == Steered::SUBJECT)
}

/// Reads a repro file, with or without interventions.
///
/// # Errors
/// Like [`Repro::read`].
#[doc(hidden)]
pub fn load_steered(path: &Path) -> Result<(Steered, Expected), ReproError> {
    match is_steered(path) {
        true => repro::load(path),
        false => repro::load::<Schedule>(path).map(|(plan, expected)| (plan.into(), expected)),
    }
}

impl Repro {
    /// The repro of a run.
    pub fn new(schedule: &Arc<Schedule>, outcome: &Outcome, program: &Program) -> Repro {
        let expected = Expected::new(outcome.failure.as_ref(), outcome.trace_hash, program);
        Repro { format: FORMAT, expected, schedule: Arc::clone(schedule) }
    }

    /// Reads a repro file.
    ///
    /// # Errors
    /// If the file is unreadable or invalid; the error names file, line and remedy.
    pub fn read(path: &Path) -> Result<Repro, ReproError> {
        repro::load(path).map(Repro::of)
    }

    /// Reads a repro from the text of `file`.
    ///
    /// # Errors
    /// If the text is not a repro file; the error names file, line and remedy.
    pub fn parse(file: &str, text: &str) -> Result<Repro, DocumentError> {
        repro::decode(file, text).map(Repro::of)
    }

    fn of((schedule, expected): (Schedule, Expected)) -> Repro {
        Repro { format: FORMAT, expected, schedule: Arc::new(schedule) }
    }

    /// The file's text.
    ///
    /// # Panics
    /// Never for a schedule that can be run: its numbers fit TOML's.
    pub fn to_text(&self) -> String {
        repro::encode(&*self.schedule, &self.expected)
    }

    /// Writes the file.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        files::write(path, self.to_text().as_bytes())
    }

    /// Runs the schedule again. Errors name `file`.
    ///
    /// # Errors
    /// If the schedule is invalid.
    pub fn replay(&self, file: &str, options: RunOptions) -> Result<Replay, ReproError> {
        let outcome = cluster::run(&self.schedule, options)
            .map_err(|reason| ReproError::Impossible { file: file.to_owned(), reason })?;
        let violation = outcome.failure.as_ref().map(|failure| &failure.violation);
        Ok(Replay {
            same_violation: violation == self.expected.violation.as_ref(),
            same_trace: outcome.trace_hash.to_string() == self.expected.trace_hash,
            outcome,
        })
    }
}

//! The files and the report that a campaign writes for a failing scenario.

use std::io;
use std::path::Path;
use std::sync::Arc;

use quorate_cluster::run::Outcome;

use crate::engine::campaign::{self, Program};
pub use crate::engine::campaign::{Artifacts, Size, investigate};
use crate::schedule::Schedule;

/// The report of a shrunk failure.
pub type FailureReport = campaign::FailureReport<Schedule>;

/// Writes a run's schedule, history and trace (if one was recorded) into a directory.
///
/// # Errors
/// The operating system's error when a file cannot be written.
pub fn write(
    directory: &Path,
    schedule: &Arc<Schedule>,
    outcome: &Outcome,
    program: &Program,
) -> io::Result<()> {
    let mut common = outcome.without_history();
    common.history = Some(outcome.history.clone());
    campaign::write(directory, &**schedule, &common, program).map(drop)
}

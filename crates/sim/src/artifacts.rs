//! The files and the report that a campaign of scenarios leaves of a failure.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::engine::campaign::{self, Program};
pub use crate::engine::campaign::{Artifacts, Size, investigate};
use crate::run::Outcome;
use crate::schedule::Schedule;

/// A failure, shrunk and written down.
pub type FailureReport = campaign::FailureReport<Schedule>;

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
    let mut common = outcome.without_history();
    common.history = Some(outcome.history.clone());
    campaign::write(directory, &**schedule, &common, program).map(drop)
}

//! The files and the report that a campaign writes for a failing scenario.


use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::cluster::{Failure, FailureKind, Outcome};
use crate::engine::campaign::{self, Program};
pub use crate::engine::campaign::{Artifacts, Size};
use crate::engine::trace;
use crate::schedule::Schedule;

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
    let mut common = campaign::Outcome::default();
    common.failure = outcome.failure.clone();
    common.trace_hash = outcome.trace_hash;
    common.trace = trace::from_lines(&outcome.trace);
    if !outcome.trace.is_empty()
        && outcome.failure.as_ref().is_some_and(|it| it.kind == FailureKind::History)
    {
        common.refuting = Failure::of_history(&outcome.history).map(|it| it.1).unwrap_or_default();
    }
    common.history = Some(outcome.history.clone());
    campaign::write_run(directory, &**schedule, &common, program).map(drop)
}

//! The released functions whose errors are texts. Each calls the one whose error has its remedy apart.

use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use quorate_engine::WorldTime;
use quorate_engine::campaign::Outcome;
use quorate_history::Error;

use crate::Plan;

/// Like [`try_check_machine`](crate::try_check_machine), with the error as a text.
///
/// # Errors
/// Why this machine cannot run plans, and what to do.
#[deprecated(note = "use `try_check_machine`")]
pub fn check_machine() -> Result<(), String> {
    crate::try_check_machine().map_err(|error| error.to_string())
}

/// Like [`try_debug`](crate::try_debug), with the errors as texts.
///
/// # Errors
/// Why the plan cannot be run or gdb cannot be served, and what to do.
#[deprecated(note = "use `try_debug`")]
pub fn debug(
    plan: &Plan,
    time: Option<WorldTime>,
    process: Option<&str>,
    connect: impl FnOnce(WorldTime, &[String]) -> Result<UnixStream, String>,
) -> Result<Option<Outcome>, String> {
    crate::try_debug(plan, time, process, |time, names| connect(time, names).map_err(Error::new))
        .map_err(|error| error.to_string())
}

impl Plan {
    /// Like [`Plan::try_run_until`], with the error as a text.
    ///
    /// # Errors
    /// Why the plan cannot be run or the folder cannot be written, and what to do.
    #[deprecated(note = "use `Plan::try_run_until`")]
    pub fn run_until(
        &self,
        time: WorldTime,
        folder: &Path,
    ) -> Result<(Outcome, Vec<(PathBuf, PathBuf)>), String> {
        self.try_run_until(time, folder).map_err(|error| error.to_string())
    }
}

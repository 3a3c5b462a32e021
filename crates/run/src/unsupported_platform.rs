//! Stands in for the simulation on systems that it does not support.

use std::path::{Path, PathBuf};

use quorate_engine::WorldTime;
use quorate_engine::campaign::Outcome;

use crate::Plan;

pub(crate) struct Options<'a> {
    pub(crate) is_traced: bool,
    pub(crate) until: Option<(WorldTime, &'a Path)>,
}

pub(crate) struct Run {
    pub(crate) outcome: Outcome,
    pub(crate) core_files: Vec<(PathBuf, PathBuf)>,
}

fn reason() -> String {
    let (system, processor) = (std::env::consts::OS, std::env::consts::ARCH);
    format!(
        "programs run under a seed only in Linux on x86-64, whose system calls quorate simulates, and this is \
         {system} on {processor}; use such a machine, real or virtual"
    )
}

/// Checks that this machine can run plans.
///
/// # Errors
/// Always, on this system.
pub fn check_machine() -> Result<(), String> {
    Err(reason())
}

pub(crate) fn simulate(_plan: &Plan, _options: Options<'_>) -> Result<Run, String> {
    Err(reason())
}

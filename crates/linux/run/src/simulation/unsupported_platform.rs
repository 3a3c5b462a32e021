//! Stands in for the simulation on systems that it does not support.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::campaign::{
    BranchPoint, Counted, Coverage, LineHits, Outcome, RunRequest, SourceCoverage,
};
use quorate_engine::{Nanos, Seed, WorldTime};
use quorate_linux::host_check::unsupported;
use quorate_linux::machine_settings::{ComputingThreads, Stall};
use quorate_linux::observations::Observations;
use quorate_linux::places::{LoggedHit, SourceLine};
use quorate_linux::request_points::FiredTrigger;

use crate::findings::ControlResult;
use crate::plan::run_mode::{RunMode, Stage};
use crate::plan::test_control::ObservedTests;
use crate::plan::{Plan, Simulated};

impl Simulated for Plan {
    type Run = Run;
    type Setup = ();
}

pub struct Run {
    pub outcome: Outcome,
    pub(crate) core_files: Vec<(PathBuf, PathBuf)>,
    pub(crate) stage: Stage,
    pub faults_began: WorldTime,
    pub(crate) fault_time: Nanos,
    pub named_ports: BTreeMap<u16, WorldTime>,
    pub hits: Vec<LoggedHit>,
    pub observations: Observations,
    pub(crate) fired_triggers: Vec<FiredTrigger>,
    pub tests: ObservedTests,
}

impl Run {
    pub fn stalls(&self) -> Vec<Stall> {
        Vec::new()
    }
}

/// Checks that this machine can run plans.
///
/// # Errors
/// Always, on this system.
pub fn check_machine() -> Result<(), Error> {
    Err(unsupported())
}

pub fn simulate(_: &Arc<Plan>, _: RunMode) -> Result<Run, Error> {
    Err(unsupported())
}

pub(crate) fn distrust_residents() {}

pub fn trial(_: Arc<Plan>, _: bool) -> (Option<Run>, Vec<ComputingThreads>) {
    (None, Vec::new())
}

pub fn source_lines_of_calls(_: &Arc<Plan>, _: Vec<(WorldTime, u32)>) -> Vec<Option<SourceLine>> {
    Vec::new()
}

pub(crate) fn run_control(_: Plan) -> ControlResult {
    ControlResult::Inconclusive(unsupported().what)
}

pub fn drop_checkpoints() {}

pub(crate) fn checkpoints_of(_: String) -> Vec<(Seed, BranchPoint)> {
    Vec::new()
}

/// Has no effect on this system.
pub fn use_job_processes(_: &'static str) {}

/// Serves a campaign.
///
/// # Errors
/// Always, on this system.
pub fn serve_as_job() -> Result<(), Error> {
    Err(unsupported())
}

pub(crate) fn run_in_job_process(
    _: &Arc<Plan>,
    _: &RunRequest,
    _: usize,
) -> Option<Result<Counted, Error>> {
    None
}

pub(crate) fn end_job_process() {}

pub(crate) fn coverage_of(_: &Path, _: &dyn Fn(u64) -> bool) -> Option<Coverage> {
    None
}

/// Streams system calls.
///
/// # Errors
/// Always, on this system.
pub fn run_with_strace(
    _: &Plan,
    _: &crate::plan::strace_options::StraceOptions,
    _: impl FnMut(quorate_linux::strace_line::StraceLine) -> std::ops::ControlFlow<()>,
) -> Result<Option<Outcome>, Error> {
    Err(unsupported())
}

pub(crate) fn source_coverage(_: &Path, _: &LineHits) -> SourceCoverage {
    SourceCoverage::default()
}

/// Serves gdb.
///
/// # Errors
/// Always, on this system.
pub fn debug(
    _: &Plan,
    _: Option<WorldTime>,
    _: Option<&str>,
    _: impl FnOnce(WorldTime, &[String]) -> Result<std::os::unix::net::UnixStream, Error>,
) -> Result<Option<Outcome>, Error> {
    Err(unsupported())
}

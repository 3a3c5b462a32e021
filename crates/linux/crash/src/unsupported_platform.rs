//! Stands in for `pairing` and `examination` on systems that cannot simulate.

use quorate_base::Error;
use quorate_linux::fault_points::FileOperation;
use quorate_linux::host_check::unsupported;
use quorate_linux::loss_states::LossStates;
use quorate_run_core::plan::Plan;

use super::crash_plan::CrashPlan;
use super::grid::{Grid, Scope};
use super::survey::Survey;

pub(super) fn needs_root(_: &CrashPlan, _: &Plan) -> Result<bool, Error> {
    Err(unsupported())
}

pub(super) fn needs_terminal(_: &CrashPlan, _: &Plan) -> Result<bool, Error> {
    Err(unsupported())
}

pub(super) fn survey_of(_: &CrashPlan, _: &Plan, _: &Scope) -> Result<Survey, Error> {
    Err(unsupported())
}

pub(super) fn run_undisturbed(_: &CrashPlan, _: &Plan) -> Result<(), Error> {
    Err(unsupported())
}

pub(super) fn grid_of(_: &CrashPlan, _: &Plan, _: &Scope) -> Result<Grid, Error> {
    Err(unsupported())
}

pub(super) fn states_at_fault(_: &CrashPlan, _: &Plan, _: usize) -> Result<LossStates, Error> {
    Err(unsupported())
}

pub(super) fn struck_operation(_: &CrashPlan, _: &Plan) -> Option<FileOperation> {
    None
}

pub(super) fn moves_across_temporary_folder(_: &CrashPlan, _: &Plan) -> Result<bool, Error> {
    Ok(false)
}

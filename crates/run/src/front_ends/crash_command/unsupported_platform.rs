//! Stands in for `pairing` on systems that cannot simulate.

use quorate_history::Error;
use quorate_linux::host_check::unsupported;

use super::crash_plan::CrashPlan;
use super::grid::{Grid, Scope};
use crate::plan::Plan;

pub(super) fn grid_of(_: &CrashPlan, _: &Plan, _: &Scope) -> Result<Grid, Error> {
    Err(unsupported())
}

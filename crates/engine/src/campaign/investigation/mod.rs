//! What follows a failure: shrinking it, finding a run that passes, and writing files and a report.

pub(super) mod failure_files;
pub(super) mod failure_report;
pub(super) mod nondeterminism;
mod report_steps;
pub(super) mod shrink;
mod stale_files;
mod twin;

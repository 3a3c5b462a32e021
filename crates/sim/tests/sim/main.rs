//! Tests whole runs of the simulated cluster, campaigns, shrinking and repro files.
#![expect(clippy::disallowed_methods, reason = "tests of what is written to files")]

mod campaign;
mod cluster;
mod failure_files;
mod formats;
mod repro;
mod shrink;
mod steering;
mod story;

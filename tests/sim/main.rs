//! Tests whole runs of the simulated cluster, campaigns, shrinking and repro files.
#![expect(clippy::disallowed_methods, reason = "tests of what is written to files")]

mod artifacts;
mod campaign;
mod cluster;
mod repro;
mod shrink;

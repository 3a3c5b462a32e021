//! The ways in which a user says what to run.

pub(crate) mod cluster_file;
pub(crate) mod compose_file;
mod containers;
pub mod test_command;

//! The command line before clap parses it.

use std::ffi::OsString;

use quorate_base::Error;
use quorate_cli_core::output::Log;

/// A command line in which etcd's flags, variables and files have become our flags.
pub(crate) struct CommandLine {
    pub(crate) words: Result<Vec<OsString>, Error>,
    /// Flags without an effect here, and why they have none.
    pub(crate) warnings: Vec<String>,
    /// Writes messages as a server's log, if that is in JSON. Errors of usage go there too.
    pub(crate) json_log: Option<Log>,
}

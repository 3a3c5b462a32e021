//! Stands in for the module `store` in a build without that feature. Its commands are known by name,
//! so that their error can say how to get them.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::Path;

use clap::{Args, Subcommand};
use quorate_base::Error;
use quorate_cli_core::commands::replay::RunArgs;
use quorate_cli_core::commands::shrink::ShrinkArgs;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;

use crate::command_line::CommandLine;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(
        name = "sim",
        aliases = [
            "record", "steer", "model", "prove", "trace", "serve", "restore", "migrate", "store",
            "wal", "etcd-client"
        ],
        hide = true,
        disable_help_flag = true
    )]
    Missing {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
}

impl Command {
    pub(crate) fn run(&self, _: &Output) -> Result<Exit, Error> {
        Err(is_needed_by("this command"))
    }
}

pub(crate) fn read_command_line(line: Vec<OsString>) -> CommandLine {
    CommandLine { words: Ok(line), warnings: Vec::new(), json_log: None }
}

pub(crate) fn etcd_version(_: &[OsString]) -> Option<String> {
    None
}

#[derive(Debug, Args)]
pub(crate) struct VariantArgs {}

impl VariantArgs {
    pub(crate) fn refuse(&self) -> Result<(), Error> {
        Ok(())
    }
}

pub(crate) fn replay(args: &RunArgs, _: &VariantArgs, _: &Output) -> Result<Exit, Error> {
    Err(is_needed_by("a run of 'quorate sim'").about(args.what.display()))
}

pub(crate) fn shrink(args: &ShrinkArgs, _: &Output) -> Result<Exit, Error> {
    Err(is_needed_by("a run of 'quorate sim'").about(args.repro.display()))
}

pub(crate) fn step_through(_: &Path, _: SocketAddr, _: &Output) -> Result<Exit, Error> {
    Err(is_needed_by("--serve"))
}

/// The error for something that only the whole program can do.
fn is_needed_by(what: &str) -> Error {
    Error::with_remedy(
        format!("{what} needs the store, and this program was built without it"),
        "install the whole program: cargo install --locked --path crates/cli",
    )
}

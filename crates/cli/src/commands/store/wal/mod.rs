//! `quorate wal`: shows or verifies a member's write-ahead log. The crate `wal` reads the bytes. It
//! never writes.

mod describe;
mod inspect;
mod verify;

use clap::{Args, Subcommand};
use quorate_base::Error;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;

use crate::commands::store::data_dir::{DataDir, DirArgs};

const EXAMPLES: &str = "\
Examples:
  quorate wal verify /var/lib/quorate          is the log whole? if not: what, where, what to do
  quorate wal inspect /var/lib/quorate         every record, with its offset in bytes
  quorate wal inspect member/wal --format json";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, arg_required_else_help = true)]
pub(crate) struct WalArgs {
    #[command(subcommand)]
    command: WalCommand,
}

#[derive(Debug, Subcommand)]
enum WalCommand {
    /// Show every segment and record, and where the log is damaged
    Inspect(DirArgs),
    /// Check whether the log is whole (exit code 0) or damaged (1), with a remedy
    Verify(DirArgs),
}

pub(crate) fn run(args: &WalArgs, output: &Output) -> Result<Exit, Error> {
    match &args.command {
        WalCommand::Inspect(args) => inspect::run(&DataDir::of_log(&args.dir)?, output),
        WalCommand::Verify(args) => verify::run(&DataDir::of_log(&args.dir)?, output),
    }
}

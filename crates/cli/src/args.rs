//! The command line's grammar: its commands, and the options that all of them take. Each command's
//! module has its own arguments; none of them uses this module.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Args, CommandFactory as _, Parser, Subcommand};
use clap_complete::Shell;
use quorate_cli_core::commands::HistoryCommand;
use quorate_cli_core::help;
use quorate_cli_core::output::GlobalArgs;

use crate::commands::crash_command::CrashArgs;
use crate::commands::doctor::DoctorArgs;
use crate::commands::maelstrom::MaelstromArgs;
use crate::commands::pack::PackArgs;
use crate::commands::replay_and_shrink::{ReplayArgs, ShrinkArgs};
use crate::commands::run_programs::RunArgs;
use crate::commands::schema::SchemaArgs;
use crate::commands::store;
use crate::commands::test_command::TestArgs;

pub(crate) fn grammar() -> clap::Command {
    grammar_for(&[])
}

/// The grammar, with the help that a command line asks for.
pub(crate) fn grammar_for(line: &[OsString]) -> clap::Command {
    help::grouped(Cli::command(), line)
}

/// Deterministic simulation for systems that have to survive crashes, and an etcd-compatible store.
#[derive(Debug, Parser)]
#[command(
    name = "quorate",
    version,
    after_help = help::EXIT_CODES,
    arg_required_else_help = true,
    disable_help_subcommand = true,
    max_term_width = 100
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a test command under many conditions to make a flaky test fail, and find its cause
    Test(TestArgs),
    /// Interrupt a command wherever it changes a file, and check that no data is lost
    Crash(CrashArgs),
    /// Inject faults into a cluster of unmodified Linux programs, and check the results
    Run(RunArgs),
    /// Test nodes that speak Maelstrom's protocol, with Maelstrom's flags
    Maelstrom(MaelstromArgs),
    /// Replay a saved run, and check that it has the same outcome
    Replay(ReplayArgs),
    /// Find the smallest schedule that still fails in the same way
    Shrink(ShrinkArgs),
    /// Pack a failure into one archive, with the programs and libraries that it needs
    Pack(PackArgs),
    #[command(flatten)]
    OfHistory(HistoryCommand),
    #[command(flatten)]
    OfStore(store::Command),
    /// Try what quorate needs of this machine, and list the results
    Doctor(DoctorArgs),
    /// Print a completion script for a shell
    Completions(CompletionsArgs),
    /// Print the JSON Schema of a configuration file, for an editor
    Schema(SchemaArgs),
    /// Write the manual pages that packages contain
    #[command(hide = true)]
    Manual {
        /// The directory to write them to
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
    /// Print the manual's reference of all commands, as Markdown
    #[command(hide = true)]
    ManualMarkdown,
}

const COMPLETIONS_EXAMPLES: &str = "\
Examples:
  quorate completions bash > ~/.local/share/bash-completion/completions/quorate
  quorate completions zsh > ~/.zfunc/_quorate
  quorate completions fish > ~/.config/fish/completions/quorate.fish";

#[derive(Debug, Args)]
#[command(after_help = COMPLETIONS_EXAMPLES)]
pub(crate) struct CompletionsArgs {
    /// The shell
    #[arg(value_enum)]
    pub(crate) shell: Shell,
}

#[cfg(feature = "store")]
#[test]
fn each_command_that_is_not_hidden_is_in_one_group() {
    let grammar = grammar();
    let shown = grammar.get_subcommands().filter(|it| !it.is_hide_set()).map(|it| it.get_name());
    let (mut shown, mut grouped) = (Vec::from_iter(shown), help::GROUPS.map(|it| it.1).concat());
    shown.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, shown);
}

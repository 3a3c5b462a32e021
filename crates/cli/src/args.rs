//! The command line's grammar: its commands, and the options that all of them take. Each command's
//! module has its own arguments; none of them uses this module.

use std::path::PathBuf;

use clap::{Args, CommandFactory as _, Parser, Subcommand};
use clap_complete::Shell;
use quorate_cli_core::output::{Format, GlobalArgs};

use crate::commands::check::CheckArgs;
use crate::commands::convert_history::ConvertArgs;
use crate::commands::generate_history::GenerateArgs;
use crate::commands::maelstrom::MaelstromArgs;
use crate::commands::pack::PackArgs;
use crate::commands::replay_and_shrink::{ReplayArgs, ShrinkArgs};
use crate::commands::run_programs::RunArgs;
use crate::commands::schema::SchemaArgs;
use crate::commands::store;
use crate::commands::test_command::TestArgs;
use crate::commands::verify_certificate::VerifyArgs;
use crate::commands::view::ViewArgs;

const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  a violation was found
  2  bad usage or input, or an internal error
  3  undecided: a limit was reached, too little was tested, or the work was interrupted
  4  a liveness violation: no answer was wrong, but the cluster did not recover in time";

/// The commands in `--help`, below their headings.
pub(crate) const GROUPS: [(&str, &[&str]); 4] = [
    (
        "Test a system",
        &["test", "run", "maelstrom", "sim", "replay", "shrink", "pack", "model", "trace"],
    ),
    ("Check a history", &["check", "record", "view", "verify", "convert", "generate"]),
    ("Operate the store", &["serve", "restore", "migrate", "store", "wal"]),
    ("Set up a shell or an editor", &["completions", "schema"]),
];

/// The grammar, with a help that groups the commands. clap has headings only for options.
pub(crate) fn grammar() -> clap::Command {
    let grammar = Cli::command();
    let style = *grammar.get_styles().get_header();
    let bold = *grammar.get_styles().get_literal();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        // A build without the store lacks some commands, and one whole group.
        let mut commands = names.iter().filter_map(|name| shown_command(&grammar, name)).peekable();
        if commands.peek().is_some() {
            template += &format!("\n{style}{heading}:{style:#}\n");
        }
        for command in commands {
            let about = command.get_about().expect("it is described");
            template += &format!("  {bold}{:<11}{bold:#}  {about}\n", command.get_name());
        }
    }
    grammar
        .help_template(template + &format!("\n{style}Options:{style:#}\n{{options}}{{after-help}}"))
}

fn shown_command<'a>(grammar: &'a clap::Command, name: &str) -> Option<&'a clap::Command> {
    grammar.find_subcommand(name).filter(|command| !command.is_hide_set())
}

/// Deterministic simulation for systems that have to survive crashes, and an etcd-compatible store.
#[derive(Debug, Parser)]
#[command(
    name = "quorate",
    version,
    after_help = EXIT_CODES,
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

impl Cli {
    pub(crate) fn format(&self) -> Format {
        match &self.command {
            Command::OfStore(command) if command.asks_for_json() => Format::Json,
            _ => self.global.format,
        }
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a test command under many thread schedules to make a flaky test fail
    Test(TestArgs),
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
    /// Check recorded histories: could a correct store have given these answers?
    Check(CheckArgs),
    /// Draw a history or a simulated run as an HTML page
    View(ViewArgs),
    /// Check the proofs that 'check --certificate' wrote, with an independent verifier
    Verify(VerifyArgs),
    /// Convert a history of Jepsen, Porcupine or etcd's robustness tests to quorate's format
    Convert(ConvertArgs),
    /// Generate a valid history of any size
    Generate(GenerateArgs),
    #[command(flatten)]
    OfStore(store::Command),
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
    let (mut shown, mut grouped) = (Vec::from_iter(shown), GROUPS.map(|it| it.1).concat());
    shown.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, shown);
}

//! The command line's grammar: its commands, and the options that all of them take. Each command's
//! module has its own arguments; none of them uses this module.

use std::path::PathBuf;

use clap::{Args, CommandFactory as _, Parser, Subcommand};
use clap_complete::Shell;
use quorate_cli_core::output::{Format, GlobalArgs};
use quorate_cli_core::sim::SimArgs;

use crate::commands::check::CheckArgs;
use crate::commands::convert_history::ConvertArgs;
use crate::commands::generate_history::GenerateArgs;
use crate::commands::inspect_store::StoreArgs;
use crate::commands::maelstrom::MaelstromArgs;
use crate::commands::model::ModelArgs;
use crate::commands::pack::PackArgs;
use crate::commands::record::RecordArgs;
use crate::commands::record::etcd_client::EtcdClientArgs;
use crate::commands::replay_and_shrink::{ReplayArgs, ShrinkArgs};
use crate::commands::restore_and_migrate::{MigrateArgs, RestoreArgs};
use crate::commands::run_programs::RunArgs;
use crate::commands::serve::ServeArgs;
use crate::commands::validate_trace::TraceArgs;
use crate::commands::verify_certificate::VerifyArgs;
use crate::commands::view::ViewArgs;
use crate::commands::wal::WalArgs;

const EXIT_CODES: &str = "\
Exit codes:
  0  all is well
  1  a violation was found
  2  bad usage or input, or an internal error
  3  undecided: a limit was reached, too little was tested, or the work was interrupted
  4  a liveness violation: nothing wrong was answered, but the cluster did not recover in time";

/// The commands in `--help`, below their headings.
const GROUPS: [(&str, &[&str]); 4] = [
    ("Test a system", &["run", "maelstrom", "sim", "replay", "shrink", "pack", "model", "trace"]),
    ("Check a history", &["check", "record", "view", "verify", "convert", "generate"]),
    ("Operate the store", &["serve", "restore", "migrate", "store", "wal"]),
    ("Set up a shell", &["completions"]),
];

/// The grammar, with a help that groups the commands. clap has headings only for options.
pub(crate) fn grammar() -> clap::Command {
    let grammar = Cli::command();
    let style = *grammar.get_styles().get_header();
    let bold = *grammar.get_styles().get_literal();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        template += &format!("\n{style}{heading}:{style:#}\n");
        for name in names {
            let about = grammar.find_subcommand(name).and_then(clap::Command::get_about);
            template +=
                &format!("  {bold}{name:<11}{bold:#}  {}\n", about.expect("it is described"));
        }
    }
    grammar
        .help_template(template + &format!("\n{style}Options:{style:#}\n{{options}}{{after-help}}"))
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
            Command::Record(args) if args.json => Format::Json,
            _ => self.global.format,
        }
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Sim(SimArgs),
    /// Run unchanged Linux programs under seeded faults, and judge what clients see
    Run(RunArgs),
    /// Test nodes that speak Maelstrom's protocol, with Maelstrom's flags
    Maelstrom(MaelstromArgs),
    /// Run one schedule again, and compare the outcome
    Replay(ReplayArgs),
    /// Find the smallest schedule that still fails in the same way
    Shrink(ShrinkArgs),
    /// Put a failure of 'run' into one archive, with all programs and libraries that it needs
    Pack(PackArgs),
    /// Check recorded histories: could a correct store have given these answers?
    Check(CheckArgs),
    /// Run clients against a running etcd or quorate cluster, and check what they saw
    Record(Box<RecordArgs>),
    /// Draw a history or a simulated run as an HTML page
    View(ViewArgs),
    /// Check the proofs that 'check --certificate' wrote, with an independent verifier
    Verify(VerifyArgs),
    /// Convert a history of Jepsen, Porcupine or etcd's robustness tests to quorate's format
    Convert(ConvertArgs),
    /// Generate a valid history of any size
    Generate(GenerateArgs),
    /// Search a model of the protocol or the shipped core; without a name, list the models
    Model(ModelArgs),
    /// Check the trace of a simulated run against the specification of the protocol
    Trace(TraceArgs),
    /// Serve etcd's v3 API, as one member of a cluster
    Serve(Box<ServeArgs>),
    /// Create a data directory from a snapshot of etcd or quorate
    Restore(RestoreArgs),
    /// Create a data directory from the data directory of a stopped etcd
    Migrate(MigrateArgs),
    /// Show or verify a member's store, without changing it
    Store(StoreArgs),
    /// Show or verify a member's write-ahead log, without changing it
    Wal(WalArgs),
    /// Print a completion script for a shell
    Completions(CompletionsArgs),
    /// Run one etcd client for a supervisor: print its events until the line 'finish' is read
    #[command(hide = true)]
    EtcdClient(Box<EtcdClientArgs>),
    /// Write the manual pages that packages contain
    #[command(hide = true)]
    Manual {
        /// The directory to write them to
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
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

#[test]
fn each_command_that_is_not_hidden_is_in_one_group() {
    let grammar = grammar();
    let shown = grammar.get_subcommands().filter(|it| !it.is_hide_set()).map(|it| it.get_name());
    let (mut shown, mut grouped) = (Vec::from_iter(shown), GROUPS.map(|it| it.1).concat());
    shown.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, shown);
}

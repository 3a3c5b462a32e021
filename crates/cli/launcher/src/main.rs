//! The program that `cargo run` starts in a clone. It simulates the store, replays, shrinks, draws
//! and checks its runs, and searches the models. That needs neither the server nor the simulated
//! Linux, which are half of the build. It leaves the other commands to the [`whole_program`].

mod own_build;
mod whole_program;

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use quorate_base::{Error, program_name};
use quorate_cli_core::commands::{HistoryCommand, replay, shrink};
use quorate_cli_core::exit_codes::{Exit, conclude};
use quorate_cli_core::output::{ColorWhen, Format, GlobalArgs, Output, exit_with_usage};
use quorate_cli_core::{help, invocation};
use quorate_cli_sim::{SimulatorCommand, VariantArgs};

/// The allocator of the whole program, so that a campaign is as fast here as there.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const REPLAY_EXAMPLES: &str = "\
Examples:
  quorate replay out/swarm-42/repro.toml
  quorate replay swarm --seed 42 --out run     its history, and a line for each step";

/// Deterministic simulation for systems that have to survive crashes, and an etcd-compatible store.
#[derive(Debug, Parser)]
#[command(
    name = "quorate",
    bin_name = "quorate",
    version,
    arg_required_else_help = true,
    disable_help_subcommand = true,
    max_term_width = 100
)]
struct Cli {
    #[command(flatten)]
    global: GlobalArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    #[command(flatten)]
    OfSimulator(SimulatorCommand),
    /// Replay a saved run, and check that it has the same outcome
    #[command(after_help = REPLAY_EXAMPLES)]
    Replay {
        #[command(flatten)]
        run: replay::RunArgs,
        #[command(flatten)]
        variant: VariantArgs,
    },
    /// Find the smallest schedule that still fails in the same way
    #[command(after_help = shrink::EXAMPLES)]
    Shrink(shrink::ShrinkArgs),
    #[command(flatten)]
    OfHistory(HistoryCommand),
}

fn main() -> ExitCode {
    program_name::set(own_build::cargo_run().unwrap_or_else(invocation::as_started));
    let line = help::with_help_flag(env::args_os().collect());
    let words = line.get(1..).unwrap_or_default();
    if whole_program::is_needed_for(words, Command::has_subcommand) {
        let output = Output::new(Format::default(), ColorWhen::default());
        return whole_program::run(words).unwrap_or_else(|error| {
            output.error(&error);
            Exit::Error.into()
        });
    }
    let parsed =
        grammar(&line).try_get_matches_from(line).and_then(|it| Cli::from_arg_matches(&it));
    let Cli { global, command } = parsed.unwrap_or_else(|error| exit_with_usage(&error));
    let output = Output::new(global.format, global.color);
    conclude(&output, &|| run(&command, &output))
}

fn grammar(line: &[OsString]) -> clap::Command {
    let others = Vec::from_iter(help::commands().filter(|name| !Command::has_subcommand(name)));
    help::grouped(Cli::command(), line).color(help::color()).after_help(format!(
        "These commands first build the rest of quorate, which takes a few minutes:\n  {}\n\n{}",
        others.join(", "),
        help::EXIT_CODES
    ))
}

fn run(command: &Command, output: &Output) -> Result<Exit, Error> {
    match command {
        Command::OfSimulator(command) => command.run(output),
        Command::Replay { run, variant } => quorate_cli_sim::replay(run, variant, output),
        Command::Shrink(args) => quorate_cli_sim::shrink(args, output),
        Command::OfHistory(command) => command.run(quorate_cli_sim::step_through, output),
    }
}

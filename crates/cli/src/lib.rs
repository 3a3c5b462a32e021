//! The one binary, `quorate`: the command line over the simulator, the checker, the models and the
//! server. It owns everything that they must not touch: files, the clock, the terminal, the exit
//! code.
//!
//! `args` lists the subcommands, and each has a module in `commands`. `quorate-cli-core` has
//! the commands for histories, and the output, the errors and the exit codes of all commands.
//!
//! The store is the default feature `store`. Without it the program is the workbench alone.
#![doc(hidden)]

mod args;
mod command_line;
mod command_reference;
mod commands;
#[cfg(all(test, feature = "store"))]
mod flag_tests;
mod test_settings;

use std::env;
use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use quorate_base::{Error, program_name, secrets};
use quorate_cli_core::exit_codes::{Exit, conclude};
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::{ColorWhen, Format, Output, exit_with_usage};
use quorate_cli_core::{help, invocation};

use args::{Cli, Command, CompletionsArgs};
use command_line::CommandLine;
use commands::{maelstrom, replay_and_shrink, run_programs, store};

/// With this one argument, a campaign starts the program again as one of its jobs.
const JOB_ARGUMENT: &str = "--job-of-campaign";

/// Carries out the command line of this process.
#[must_use]
pub fn main() -> ExitCode {
    if env::args_os().skip(1).eq([JOB_ARGUMENT]) {
        return serve_as_job().into();
    }
    quorate_run_core::use_job_processes(JOB_ARGUMENT);
    execute(invocation::as_started(), env::args_os().collect())
}

/// Carries out a command line within another program, where the jobs of a campaign are threads.
/// `name` is how a user starts it, for the commands that it prints.
#[must_use]
pub fn execute(name: String, line: Vec<OsString>) -> ExitCode {
    program_name::set(name);
    // A command that quorate has printed may refer to a secret.
    let revealed = |word: OsString| {
        word.to_str().map(|it| secrets::reveal(it).into_owned().into()).unwrap_or(word)
    };
    let mut line = Vec::from_iter(line.into_iter().map(revealed));
    test_settings::take_from(&mut line);
    let grammar = args::grammar_for(&line).color(help::color());
    let line = help::with_help_flag(line);
    if let Some(version) = store::etcd_version(&line) {
        Output::new(Format::default(), ColorWhen::default()).data(version);
        return Exit::Success.into();
    }
    let CommandLine { words, warnings, json_log } = store::read_command_line(line);
    let output = Output::new(Format::default(), ColorWhen::default()).with_json_log(json_log);
    let cli = match words.and_then(|words| parse(grammar, words, &output)) {
        Ok(cli) => cli,
        Err(error) => {
            output.error(&error);
            return Exit::Error.into();
        }
    };
    let output = Output::new(cli.global.format, cli.global.color).with_json_log(json_log);
    for warning in warnings {
        output.warning(warning);
    }
    conclude(&output, &|| run(&cli.command, &output))
}

fn serve_as_job() -> Exit {
    Interrupt::leave_to_parent();
    let Err(error) = quorate_run_core::serve_as_job() else { return Exit::Success };
    Output::new(Format::default(), ColorWhen::default()).error(&error);
    Exit::Error
}

/// Parses the command line. clap prints help and usage errors itself and exits, unless an error has
/// to be logged as JSON.
fn parse(mut grammar: clap::Command, words: Vec<OsString>, output: &Output) -> Result<Cli, Error> {
    let matches = grammar.try_get_matches_from_mut(&words).or_else(|error| {
        let lacks_path = error.kind() == clap::error::ErrorKind::MissingRequiredArgument;
        match with_path_before_process(words).filter(|_| lacks_path) {
            Some(words) => grammar.try_get_matches_from(words),
            None => Err(error),
        }
    });
    match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => Ok(cli),
        Err(error) if error.use_stderr() && output.logs_json() => {
            let text = error.to_string();
            let (what, rest) = text.split_once("\n\n").unwrap_or((&text, "try '--help'"));
            Err(Error::with_remedy(what.trim_start_matches("error: ").trim(), rest.trim()))
        }
        Err(error) => exit_with_usage(&error),
    }
}

fn run(command: &Command, output: &Output) -> Result<Exit, Error> {
    match command {
        Command::Test(args) => commands::test_command::run(args, output),
        Command::Crash(args) => commands::crash_command::run(args, output),
        Command::Run(args) => run_programs::run(args, output),
        Command::Maelstrom(args) => maelstrom::run(args, output),
        Command::Replay(args) => replay_and_shrink::run(args, output),
        Command::Shrink(args) => replay_and_shrink::shrink(args, output),
        Command::Pack(args) => commands::pack::run(args, output),
        Command::OfHistory(command) => command.run(store::step_through, output),
        Command::OfStore(command) => command.run(output),
        Command::Doctor(_) => Ok(commands::doctor::run(output)),
        Command::Completions(args) => Ok(completions(args, output)),
        Command::Schema(args) => Ok(commands::schema::run(args, output)),
        Command::ManualMarkdown => {
            output.data(command_reference::page());
            Ok(Exit::Success)
        }
        Command::Manual { dir } => match clap_mangen::generate_to(Cli::command(), dir) {
            Ok(()) => Ok(Exit::Success),
            Err(error) => Err(Error::new(format!("{}: {error}", dir.display()))),
        },
    }
}

fn completions(args: &CompletionsArgs, output: &Output) -> Exit {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "quorate", &mut script);
    output.data(String::from_utf8_lossy(&script));
    Exit::Success
}

/// Turns `replay --gdb FOLDER` into `replay FOLDER --gdb`, and likewise for `--strace`. The option's
/// value may be left out, and clap takes the next word for it.
fn with_path_before_process(mut line: Vec<OsString>) -> Option<Vec<OsString>> {
    let option = line.iter().position(|word| word == "--gdb" || word == "--strace")?;
    let path = Path::new(line.get(option + 1)?);
    // A misspelt name in an existing folder is a path too, and gets the error of a missing file.
    (path.exists() || path.parent().is_some_and(Path::is_dir)).then_some(())?;
    line.swap(option, option + 1);
    Some(line)
}

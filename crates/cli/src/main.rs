//! The one binary, `quorate`: the command line over the simulator, the checker, the models and the
//! server. It owns everything that they must not touch: files, the clock, the terminal, the exit
//! code.
//!
//! [`args`] lists the subcommands, and each has a module in [`commands`]. The other modules are
//! shared, and import no command: [`logging`] is the server's log; [`history_args`] parses
//! arguments; [`render_history`] serves `check` and `view`. `quorate-cli-core` has the output, the
//! errors and the exit codes of all commands, and `sim`.

mod args;
mod commands;
mod data_dir;
mod history_args;
mod logging;
mod render_history;

/// The allocators of musl and glibc cost a busy server, and the simulator, a tenth of their time or
/// more.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use clap::{ColorChoice, CommandFactory, FromArgMatches, ValueEnum as _};
use quorate_cli_core::exit_codes::{Exit, conclude};
use quorate_cli_core::output::{ColorWhen, Format, Log, Output, exit_with_usage};
use quorate_cli_core::sim;
use quorate_history::Error;

use args::{Cli, Command, CompletionsArgs};
use commands::record::etcd_client;
use commands::serve::etcd_flags::{self, ServeCommand};
use commands::{
    check, convert_history, generate_history, inspect_store, maelstrom, model, record,
    replay_and_shrink, restore_and_migrate, run_programs, serve, validate_trace,
    verify_certificate, view, wal,
};
use logging::LogFormat;

/// `xtask pgo` builds a binary for campaigns only: the server and the models would be slow in it,
/// and take long to link.
const IS_FOR_CAMPAIGNS: bool = option_env!("QUORATE_FOR_CAMPAIGNS").is_some();

fn main() -> ExitCode {
    // The help is colored before the arguments are parsed, so the color option is looked up first.
    let grammar = args::grammar().color(help_color());
    let line = with_help_flag(env::args_os().collect());
    if let Some(version) = etcd_flags::version(&line) {
        Output::new(Format::default(), ColorWhen::default()).data(version);
        return Exit::Success.into();
    }
    let translated = etcd_flags::read_all(line.clone(), env::vars_os());
    let log_format = match &translated {
        Ok(translated) => LogFormat::named_in(&translated.words),
        Err(_) => LogFormat::named_in(&line)
            .or_else(|| LogFormat::from_str(env::var_os("ETCD_LOG_FORMAT")?.to_str()?, false).ok()),
    };
    let json_log = (log_format == Some(LogFormat::Json)).then_some(logging::log_in_json as Log);
    let output = Output::new(Format::default(), ColorWhen::default()).with_json_log(json_log);
    if output.logs_json() {
        logging::log_panics_in_json();
    }
    let (cli, warnings) =
        match translated.and_then(|translated| parse(grammar, translated, &output)) {
            Ok(parsed) => parsed,
            Err(error) => {
                output.error(&error);
                return Exit::Error.into();
            }
        };
    let output = Output::new(cli.format(), cli.global.color).with_json_log(json_log);
    for warning in warnings {
        output.warning(warning);
    }
    conclude(&output, &|| run(&cli.command, &output))
}

/// Parses the command line, and returns it with its warnings. clap prints help and usage errors
/// itself and exits, unless an error has to be logged as JSON.
fn parse(
    grammar: clap::Command,
    translated: ServeCommand,
    output: &Output,
) -> Result<(Cli, Vec<String>), Error> {
    let matches = grammar.try_get_matches_from(translated.words);
    match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => Ok((cli, translated.warnings)),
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
        Command::Serve(_) | Command::Model(_) if IS_FOR_CAMPAIGNS => Err(Error::with_remedy(
            "this program was built for campaigns, without the server and the models",
            "use the one that 'cargo build --release' builds",
        )),
        Command::Run(args) => run_programs::run(args, output),
        Command::Maelstrom(args) => maelstrom::run(args, output),
        Command::Sim(args) => sim::run(args, output),
        Command::Replay(args) => replay_and_shrink::run(args, output),
        Command::Shrink(args) => replay_and_shrink::shrink(args, output),
        Command::Pack(args) => commands::pack::run(args, output),
        Command::Check(args) => check::run(args, output),
        Command::Record(args) => record::run(args, output),
        Command::View(args) => view::run(args, output),
        Command::Verify(args) => verify_certificate::run(args, output),
        Command::Convert(args) => convert_history::run(args, output),
        Command::Generate(args) => generate_history::run(args, output),
        Command::Model(args) => model::run(args, output),
        Command::Trace(args) => Ok(validate_trace::run(args, output)),
        Command::Serve(args) => serve::run(args, output),
        Command::Restore(args) => restore_and_migrate::restore(args, output),
        Command::Migrate(args) => restore_and_migrate::migrate(args, output),
        Command::Store(args) => inspect_store::run(args, output),
        Command::Wal(args) => wal::run(args, output),
        Command::Completions(args) => Ok(completions(args, output)),
        Command::EtcdClient(args) => etcd_client::run(args),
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

/// Turns `quorate help sim` into `quorate sim --help`.
fn with_help_flag(mut line: Vec<OsString>) -> Vec<OsString> {
    if line.get(1).is_some_and(|word| word == "help") {
        line.remove(1);
        line.push("--help".into());
    }
    line
}

fn help_color() -> ColorChoice {
    let words: Vec<_> = env::args_os().filter_map(|word| word.into_string().ok()).collect();
    let spaced = words.windows(2).filter(|pair| pair[0] == "--color").map(|pair| pair[1].as_str());
    let joined = words.iter().filter_map(|word| word.strip_prefix("--color="));
    match spaced.chain(joined).last() {
        Some("always") => ColorChoice::Always,
        Some("never") => ColorChoice::Never,
        _ => ColorChoice::Auto,
    }
}

//! The program that `cargo run` starts in a clone. It has only `quorate sim`, which needs less than
//! half of the build. For any other command it has cargo build and run the whole `quorate`.

use std::env;
use std::ffi::OsString;
use std::process::{Command, ExitCode};

use clap::Parser;
use quorate_cli_core::Error;
use quorate_cli_core::exit_codes::conclude;
use quorate_cli_core::output::{ColorWhen, Format, GlobalArgs, Output, exit_with_usage};
use quorate_cli_sim::SimArgs;

/// The allocator of the whole program, so that a campaign is as fast here as there.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Debug, Parser)]
#[command(name = "quorate", bin_name = "quorate", max_term_width = 100)]
struct Cli {
    #[command(flatten)]
    global: GlobalArgs,
    #[command(subcommand)]
    command: Subcommand,
}

#[derive(Debug, clap::Subcommand)]
enum Subcommand {
    Sim(SimArgs),
}

fn main() -> ExitCode {
    let words: Vec<OsString> = env::args_os().skip(1).collect();
    if words.first().is_none_or(|word| word != "sim") {
        let output = Output::new(Format::default(), ColorWhen::default());
        return match run_whole_program(&words) {
            Ok(code) => code,
            Err(error) => conclude(&output, &|| Err(cannot_start_cargo(&error))),
        };
    }
    let Cli { global, command: Subcommand::Sim(args) } =
        Cli::try_parse().unwrap_or_else(|error| exit_with_usage(&error));
    let output = Output::new(global.format, global.color);
    conclude(&output, &|| quorate_cli_sim::run(&args, &output))
}

/// Runs `quorate` with the profile and the target directory of this program.
fn run_whole_program(words: &[OsString]) -> std::io::Result<ExitCode> {
    let program = env::current_exe()?;
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["run", "--bin", "quorate", "--manifest-path"]);
    cargo.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"));
    if let Some(folder) = program.parent()
        && let (Some(target), Some(profile)) = (folder.parent(), folder.file_name())
    {
        cargo.arg("--target-dir").arg(target);
        if profile != "debug" {
            cargo.arg("--profile").arg(profile);
        }
    }
    // `cargo run` has set these for this program. Build scripts watch them, and would run again.
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    hand_over(cargo.arg("--").args(words))
}

/// Replaces this process, so that signals and the exit code are those of `quorate`.
#[cfg(unix)]
fn hand_over(command: &mut Command) -> std::io::Result<ExitCode> {
    Err(std::os::unix::process::CommandExt::exec(command))
}

#[cfg(not(unix))]
fn hand_over(command: &mut Command) -> std::io::Result<ExitCode> {
    let code = command.status()?.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(quorate_cli_core::exit_codes::Exit::Error.into(), ExitCode::from))
}

fn cannot_start_cargo(error: &std::io::Error) -> Error {
    Error::with_remedy(
        format!("this program has only 'sim', and cannot start cargo for the others: {error}"),
        "install the whole program with 'cargo install --locked --path crates/cli'",
    )
}

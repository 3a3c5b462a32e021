//! Has cargo build the whole `quorate`, and hands a command over to it.

use std::ffi::OsString;
use std::io::Read as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::{env, io};

use quorate_base::{Error, files};
use quorate_cli_core::commands::replay::repro_file;
use quorate_cli_core::help;
use quorate_engine::campaign::repro::Head;

use crate::own_build::{self, repository};

/// The whole program's commands that its help does not list.
const HIDDEN_COMMANDS: [&str; 3] = ["etcd-client", "manual", "manual-markdown"];
/// The options that may stand before a command or a path, and whose value is neither.
const OPTIONS_WITH_VALUES: [&str; 5] = ["--color", "--format", "--mistake", "--out", "--seed"];
/// The extensions of archives and of Compose files.
const EXTENSIONS_OF_RUN: [&str; 5] = ["gz", "tar", "tgz", "yaml", "yml"];

/// Whether only the whole program can carry out these arguments. If in doubt the answer is no, so
/// that a typing error starts no build.
pub(crate) fn is_needed_for(words: &[OsString], is_own_command: fn(&str) -> bool) -> bool {
    let operands = operands(words);
    let Some((command, paths)) = operands.split_first() else { return false };
    match command.to_str().unwrap_or_default() {
        "replay" | "shrink" => paths.iter().any(|path| runs_programs(Path::new(path))),
        name if is_own_command(name) => false,
        name => help::commands().chain(HIDDEN_COMMANDS).any(|known| known == name),
    }
}

fn operands(words: &[OsString]) -> Vec<&OsString> {
    let mut operands = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        if OPTIONS_WITH_VALUES.iter().any(|option| word == option) {
            words.next();
        } else if !word.as_encoded_bytes().starts_with(b"-") {
            operands.push(word);
        }
    }
    operands
}

/// Whether a path is a saved run, an archive, a cluster file or a Compose project of `quorate run`.
fn runs_programs(path: &Path) -> bool {
    if let Some(head) = Head::read(&repro_file(path)) {
        return head.subject == "run";
    }
    if path.is_dir() {
        let names = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
        return names.iter().any(|name| path.join(name).is_file());
    }
    let extension = path.extension().unwrap_or_default();
    if EXTENSIONS_OF_RUN.iter().any(|known| extension.eq_ignore_ascii_case(known)) {
        return path.is_file();
    }
    if is_gzip(path) {
        return true;
    }
    let table = files::read_document(path).ok().and_then(|text| text.parse::<toml::Table>().ok());
    table.is_some_and(|table| table.contains_key("nodes") || table.contains_key("group"))
}

#[expect(clippy::disallowed_types, reason = "an archive may have any name")]
fn is_gzip(path: &Path) -> bool {
    let mut magic = [0; 2];
    let read = std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut magic));
    read.is_ok() && magic == [0x1f, 0x8b]
}

/// Builds `quorate` beside this program, and runs it.
pub(crate) fn run(words: &[OsString]) -> Result<ExitCode, Error> {
    build_and_run(words).map_err(|error| {
        Error::with_remedy(
            format!("this command needs the whole program, which cargo could not build: {error}"),
            "install it with 'cargo install --locked --path crates/cli'",
        )
    })
}

fn build_and_run(words: &[OsString]) -> io::Result<ExitCode> {
    let folder = own_build::folder().unwrap_or_else(|| repository().join("target/debug"));
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // With `--workspace` the dependencies keep their features, so nothing is compiled again.
    cargo.args([
        "build",
        "--workspace",
        "--bin",
        "quorate",
        "--profile",
        own_build::profile(&folder),
    ]);
    cargo.arg("--manifest-path").arg(repository().join("Cargo.toml"));
    cargo.arg("--target-dir").args(folder.parent());
    // `cargo run` has set these for this program. Build scripts watch them, and would run again.
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    let status = cargo.status()?;
    if !status.success() {
        return Err(io::Error::other(status.to_string()));
    }
    hand_over(Command::new(folder.join("quorate")).args(words))
}

/// Replaces this process, so that signals and the exit code are those of `quorate`.
#[cfg(unix)]
fn hand_over(command: &mut Command) -> io::Result<ExitCode> {
    Err(std::os::unix::process::CommandExt::exec(command))
}

#[cfg(not(unix))]
fn hand_over(command: &mut Command) -> io::Result<ExitCode> {
    let code = command.status()?.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(quorate_cli_core::exit_codes::Exit::Error.into(), ExitCode::from))
}

//! `quorate pack`: writes a failure of `quorate run` into one archive that replays elsewhere.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_base::user_text::{shell_path, shell_word};
use quorate_cli_core::build_info;
use quorate_cli_core::commands::replay::repro_file;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::repro;
use quorate_run_core::Plan;
use quorate_run_core::archive::{Allowed, Packed, pack};
use serde_json::json;

use super::doctor::warn_of_host;
use super::machine_variables::describes_machine;
use super::replay_and_shrink::{ProjectArgs, refuse_archive};

const EXAMPLES: &str = "\
Examples:
  quorate pack out/cluster-42                  writes out/cluster-42.tar.gz
  quorate replay out/cluster-42.tar.gz         elsewhere, with the same version of quorate";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct PackArgs {
    /// The folder of a failure of 'quorate run', 'test' or 'crash', or a repro file
    #[arg(value_name = "FOLDER|REPRO")]
    what: PathBuf,
    /// The archive to write [default: the same name, with .tar.gz]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Include this environment variable's current value in a test's archive; may be given several
    /// times
    #[arg(long, value_name = "NAME")]
    env: Vec<String>,
    /// Include the values of well-known variables that describe the machine and hold no secrets,
    /// such as PATH, HOME, TZ and LANG
    #[arg(long)]
    machine_env: bool,
    /// Write the archive even if the run needs a credential in this file; may be given several times
    #[arg(long, value_name = "FILE")]
    include: Vec<PathBuf>,
    #[command(flatten)]
    project: ProjectArgs,
}

pub(crate) fn run(args: &PackArgs, output: &Output) -> Result<Exit, Error> {
    let file = repro_file(&args.what);
    refuse_archive(&file)?;
    match repro::Head::read(&file) {
        Some(head) if head.subject != "run" => {
            let what =
                format!("{} is not a run of 'quorate run', and has no programs", file.display());
            return Err(Error::with_remedy(what, "send that file itself"));
        }
        None if file.exists() => {
            let what = format!("{} is neither a repro file nor a folder with one", file.display());
            return Err(Error::with_remedy(
                what,
                "name a failure's folder, such as out/cluster-42",
            ));
        }
        _ => {}
    }
    let (mut plan, expected) = repro::load::<Plan>(&file)?;
    args.project.apply(&mut plan, output)?;
    let included = variables_to_include(args, &plan, output);
    included.iter().try_for_each(|name| plan.keep_variable(name))?;
    let archive = args.out.clone().unwrap_or_else(|| default_name(&args.what));
    if archive.symlink_metadata().is_ok() {
        let what = format!("{} exists", archive.display());
        return Err(Error::with_remedy(what, "remove it, or name another file with --out"));
    }
    warn_of_host(output);
    // A file of an image has no path here.
    let files = args.include.iter().flat_map(|it| [Some(it.clone()), it.canonicalize().ok()]);
    let allowed = Allowed { files: files.flatten().collect(), variables: args.env.clone() };
    let violation = expected.violation.as_deref();
    let work = || pack(&plan, violation, &build_info::current(), &allowed, &archive);
    let packed = Interrupt::listen()?.cancelling(work)?;
    let bytes = archive.metadata().map_err(|error| Error::unreadable(&archive, &error))?.len();
    if packed.outcome.trace_hash.to_string() != expected.trace_hash {
        output.warning(
            "the run has the same outcome, but its trace diverges; the archive has the \
            new trace",
        );
    }
    warn_of_variables(&packed, output);
    warn_of_credentials(&packed, output);
    if !output.is_json() {
        output.data(describe(&packed, &included, &archive, bytes));
        return Ok(Exit::Success);
    }
    let files =
        packed.files.iter().map(|(it, len)| json!({ "path": it.to_string_lossy(), "bytes": len }));
    output.json(&json!({
        "archive": archive.to_string_lossy(),
        "bytes": bytes,
        "trace_hash": packed.outcome.trace_hash.to_string(),
        "files": Vec::from_iter(files),
        "listed": texts(&packed.listed),
        "masked": texts(&packed.masked),
        "with_credentials": texts(&packed.with_credentials),
        "names": packed.names,
        "included_variables": included,
        "needed_variables": packed.needed_variables,
    }));
    Ok(Exit::Success)
}

fn texts(paths: &[PathBuf]) -> Vec<String> {
    paths.iter().map(|it| it.to_string_lossy().into_owned()).collect()
}

/// A name that the run lacks is no error, since one script packs on machines that differ, and a CI
/// job gets no second try.
fn variables_to_include(args: &PackArgs, plan: &Plan, output: &Output) -> Vec<String> {
    let mut names = plan.needed_variables();
    for name in args.env.iter().filter(|name| !names.contains(name)) {
        output.warning(format_args!(
            "--env {} has no effect, since the run takes no such variable from its caller",
            shell_word(name)
        ));
    }
    names.retain(|name| args.env.contains(name) || args.machine_env && describes_machine(name));
    names
}

fn warn_of_variables(packed: &Packed, output: &Output) {
    let names = Vec::from_iter(packed.needed_variables.iter().map(shell_word));
    if !names.is_empty() {
        output.warning(format_args!(
            "the run depends on {}, and a replay will take its own caller's values; \
             to send yours, pack again with --env {}",
            names.join(", "),
            names.join(" --env ")
        ));
    }
}

fn warn_of_credentials(packed: &Packed, output: &Output) {
    let files = Vec::from_iter(packed.with_credentials.iter().map(shell_path));
    if !files.is_empty() {
        output.warning(format_args!(
            "the archive has the credentials that the run needs in {}, which git tracks or \
             --include names",
            files.join(", ")
        ));
    }
}

fn default_name(what: &Path) -> PathBuf {
    let named =
        what.file_name().map_or_else(|| what.join("repro"), |name| what.with_file_name(name));
    let mut name = if what.is_dir() { named } else { named.with_extension("") }.into_os_string();
    name.push(".tar.gz");
    name.into()
}

fn describe(packed: &Packed, variables: &[String], archive: &Path, bytes: u64) -> String {
    let mut text = String::new();
    for (path, len) in &packed.files {
        let note = if packed.masked.contains(path) { "  (masked)" } else { "" };
        let _ = writeln!(text, "{len:>11}  {}{note}", shell_path(path));
    }
    for folder in &packed.listed {
        let _ = writeln!(text, "{:>11}  {}", "names in", shell_path(folder));
    }
    for name in variables {
        let _ = writeln!(text, "{:>11}  {}", "value of", shell_word(name));
    }
    let (files, archive) = (plural(packed.files.len() as u64, "file"), shell_path(archive));
    format!(
        "{text}\n\
         packed   the {files} above, the repro file with its commands and their environment,\n         \
         and {} of files and folders without their contents\n\
         archive  {archive}, {:.1} MiB\n\
         trace    {}, reproduced from the archive\n\
         replay   quorate replay {archive}",
        plural(packed.names as u64, "name"),
        bytes as f64 / f64::from(1 << 20),
        packed.outcome.trace_hash,
    )
}

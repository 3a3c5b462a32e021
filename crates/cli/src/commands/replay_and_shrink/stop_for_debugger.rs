//! `quorate replay --until`: stops a run of `quorate run` for a look with a debugger.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_base::Error;
use quorate_base::user_text::shell_path;
use quorate_cli_core::build_info;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_engine::WorldTime;
use quorate_engine::campaign::{self as engine};
use quorate_run_core::Plan;
use serde_json::json;

/// The folder for the nodes' files, if no other run has used it.
pub(super) fn folder(out: Option<&Path>) -> Result<PathBuf, Error> {
    let folder = out.unwrap_or("out/stopped".as_ref());
    if folder.read_dir().into_iter().flatten().flatten().any(|it| it.path().join("data").is_dir()) {
        let what = format!("{} has the nodes of another run", folder.display());
        return Err(Error::with_remedy(what, "remove it, or name another folder with --out"));
    }
    Ok(folder.to_owned())
}

/// Stops a run at `time`, and writes each node's files and core dumps.
pub(super) fn run(
    plan: &Plan,
    time: WorldTime,
    folder: &Path,
    output: &Output,
) -> Result<Exit, Error> {
    let (outcome, cores) = plan.run_until(time, folder).map_err(|error| {
        engine::write_aborted_run(error, &Arc::new(plan.clone()), folder, &build_info::current())
    })?;
    engine::write_run(folder, plan, &outcome, &build_info::current())
        .map_err(|error| Error::unwritable(folder, &error))?;
    let stopped = WorldTime::ZERO + outcome.lived;
    if output.is_json() {
        let cores: Vec<_> = cores
            .iter()
            .map(|(program, core)| json!({ "program": program.to_string_lossy(), "core": core.to_string_lossy() }))
            .collect();
        output.json(
            &json!({ "virtual_ns": stopped, "folder": folder.to_string_lossy(), "cores": cores }),
        );
        return Ok(Exit::Success);
    }
    let how = if stopped < time { "the run has ended" } else { "stopped" };
    output.data(format_args!(
        "{how} at {stopped}; each node's files are in {}",
        folder.join("NAME").display()
    ));
    if cores.is_empty() {
        output
            .data("no node has a process then; name an earlier time, or use --gdb to see a crash");
    }
    for (program, core) in cores {
        let mut settings = core.clone().into_os_string();
        settings.push(".gdb");
        let [settings, program, core] =
            [settings.into(), program, core].map(|it: PathBuf| shell_path(it));
        output.data(format_args!("  gdb -ix {settings} {program} {core}"));
    }
    Ok(Exit::Success)
}

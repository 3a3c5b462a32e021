//! Compose files and images. A service without an image runs the host's programs.

mod compose_mistakes;
mod first_starts;
mod hangs;
mod health_checks;
mod killed_children;
mod lifecycle;
mod named_faults;
mod names;
mod namespaces;
mod processes;
mod replays;
mod restart_loops;
mod roots;
mod sysctls;
mod upgrades;
mod volumes;
mod workloads;

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_engine::campaign::Outcome;
use quorate_run_core::{Cluster, ComposeFiles, ImageSources};

/// The settings of a short run without faults.
const CALM: &str = "x-quorate: {length: 100ms, settle: 100ms, faults: {}, leave_out: [stall]}";

pub(crate) fn tests() -> Vec<Trial> {
    let mut all = Vec::new();
    all.extend(compose_mistakes::tests());
    all.extend(first_starts::tests());
    all.extend(killed_children::tests());
    all.extend(health_checks::tests());
    all.extend(hangs::tests());
    all.extend(lifecycle::tests());
    all.extend(named_faults::tests());
    all.extend(names::tests());
    all.extend(namespaces::tests());
    all.extend(processes::tests());
    all.extend(replays::tests());
    all.extend(restart_loops::tests());
    all.extend(roots::tests());
    all.extend(sysctls::tests());
    all.extend(upgrades::tests());
    all.extend(volumes::tests());
    all.extend(workloads::tests());
    all
}

/// Executes the tests anew, so that they leave the user's cache and container engine alone. Setting
/// a variable of this process would need `unsafe`.
pub(crate) fn restart_with_own_cache(arguments: &[String]) {
    let error = Command::new(std::env::current_exe().unwrap())
        .args(arguments)
        .env("QUORATE_CACHE", concat!(env!("CARGO_TARGET_TMPDIR"), "/cache"))
        .env("QUORATE_ENGINE", "none")
        .exec();
    panic!("{error}");
}

/// Writes `compose.yaml` into a folder, and reads it. Without an `x-quorate` of its own it is calm.
fn compose_in(folder: &Path, text: &str) -> Result<Cluster, String> {
    let has_settings = text.lines().any(|line| line.starts_with("x-quorate:"));
    let files = [folder.join("compose.yaml")];
    std::fs::write(&files[0], format!("{text}\n{}", if has_settings { "" } else { CALM })).unwrap();
    let files = ComposeFiles { files: &files, ..ComposeFiles::default() };
    Cluster::from_compose(files, ImageSources::default()).map_err(|error| error.to_string())
}

fn run_in(folder: &Path, text: &str) -> Outcome {
    crate::run(&compose_in(folder, text).unwrap(), 1).unwrap()
}

/// What the services print in a run that passes.
fn output_in(folder: &Path, text: &str) -> Vec<String> {
    let outcome = run_in(folder, text);
    assert_eq!(outcome.failure, None, "{:#?}", crate::output(&outcome));
    crate::output(&outcome).into_iter().map(str::to_owned).collect()
}

fn output_of(text: &str) -> Vec<String> {
    output_in(tempfile::tempdir().unwrap().path(), text)
}

fn assert_fails(text: &str, expected: &[&str]) {
    let outcome = run_in(tempfile::tempdir().unwrap().path(), text);
    let message = outcome.failure.expect("the run fails").message;
    assert!(expected.iter().all(|part| message.contains(part)), "{message}");
}

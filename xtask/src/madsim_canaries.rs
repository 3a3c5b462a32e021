//! `xtask canaries --madsim`: hunts canaries with the campaign of `.ci/madsim`.

use std::path::Path;
use std::process::{Command, Stdio};

use crate::canary_patch::Canary;
use crate::{Error, plant_canaries, source_tree_copy};

/// The campaign has to report a mistake within this number of runs.
const MAX_RUNS: &str = "100";

/// True if the campaign has reported each mistake. It repeats a failing seed by itself, and reports
/// `Determinism` if the two runs differ.
pub(crate) fn hunt(root: &Path, canaries: &[Canary]) -> Result<bool, Error> {
    let mut files = source_tree_copy::tracked(root)?;
    plant_canaries::plant(&mut files, canaries)?;
    source_tree_copy::rename_versions(&mut files, "canaries");
    let work = root.join("target/madsim-canaries");
    let tree = work.join("tree");
    source_tree_copy::write(&tree, &files)?;

    let mut caught = 0;
    for canary in canaries {
        let output = Command::new("bash")
            .args([".ci/madsim", MAX_RUNS])
            .current_dir(&tree)
            .env("CARGO_TARGET_DIR", &work)
            .env("CARGO_BUILD_BUILD_DIR", root.join("target"))
            .env("CARGO_TERM_QUIET", "true")
            .env("QUORATE_SEED", "1")
            .env(plant_canaries::CHOICE_VARIABLE, &canary.name)
            .stderr(Stdio::inherit())
            .output()
            .map_err(Error::io("start .ci/madsim in", &tree))?;
        let report = String::from_utf8_lossy(&output.stdout);
        if report.is_empty() {
            return Err(Error::Build(": see cargo's messages above".to_owned()));
        }
        let is_caught = violation_in(&report).is_some_and(|it| is_accepted(canary, it));
        caught += usize::from(is_caught);
        println!("{}: {}\n{report}", canary.name, if is_caught { "caught" } else { "MISSED" });
    }
    println!("{caught} of {} canaries are caught", canaries.len());
    Ok(caught == canaries.len())
}

fn violation_in(report: &str) -> Option<&str> {
    report.lines().find_map(|line| Some(line.strip_prefix("violated: ")?.split_once(':')?.0))
}

/// The header of a canary for another campaign has the names of other checks.
fn is_accepted(canary: &Canary, violation: &str) -> bool {
    match canary.is_of_transport() {
        true => canary.violations.iter().any(|it| it == violation),
        false => !["Determinism", "Undecided"].contains(&violation),
    }
}

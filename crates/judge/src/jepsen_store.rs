//! The folder in which Jepsen or Maelstrom stores a run. Three of its files have the history, and
//! the refusal of any other names one of those.

use std::path::{Path, PathBuf};

use quorate_base::Error;
use quorate_base::program_name::quorate;
use quorate_base::user_text::shell_path;

/// The files with the history, the most complete one first.
const HISTORIES: [&str; 3] = ["history.edn", "history.txt", "jepsen.log"];

/// Why a file could not be read as a history, if its name or its place in a run's folder says so.
pub(crate) fn refusal(file: &Path) -> Option<Error> {
    let name = file.file_name()?.to_str()?;
    let folder = file.parent()?;
    let is_in = |name: &str| folder.file_name().is_some_and(|own| own == name);
    let is_of_run = history_near(file).is_some();
    let what = match (name, file.extension().and_then(|it| it.to_str())) {
        ("test.jepsen" | "test.fressian", _) => "is in Jepsen's binary format, which is not read",
        ("results.edn", _) => "has the verdicts of Jepsen's checkers, and no history",
        (_, Some("html" | "svg" | "png")) if is_of_run => "is a picture of a run, and no history",
        _ if is_in("node-logs") && is_of_run => "is the log of a node, and no history",
        _ if is_in("net-journal") && is_of_run => "has a run's messages, and no history",
        _ if HISTORIES.contains(&name) && is_empty(file) => {
            let what = format!("{} is empty", file.display());
            return Some(Error::with_remedy(what, "check that the test got to its operations"));
        }
        _ => return None,
    };
    let remedy = match history_near(file) {
        Some(history) => {
            format!("name the run's history: {} check {}", quorate(), shell_path(history))
        }
        None => "name the history.edn, history.txt or jepsen.log of the same run".to_owned(),
    };
    Some(Error::with_remedy(format!("{} {what}", file.display()), remedy))
}

/// A history beside a file, or in the folder above it, where those of nodes are.
fn history_near(file: &Path) -> Option<PathBuf> {
    let folders = file.ancestors().skip(1).take(2);
    let mut histories = folders.flat_map(|folder| HISTORIES.map(|name| folder.join(name)));
    histories.find(|history| history.is_file() && !is_empty(history))
}

fn is_empty(file: &Path) -> bool {
    std::fs::metadata(file).is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0)
}

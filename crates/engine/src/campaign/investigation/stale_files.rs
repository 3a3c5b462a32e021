//! Removes what an earlier run has left in a folder, so that all its files are about one run.
//!
//! The folder may be a user's own. So only files of known names go, and a folder only if that has
//! emptied it.

use std::io;
use std::path::Path;

use quorate_base::files;
use serde_json::Value;

use super::twin;
use crate::campaign::repro::Head;
use crate::campaign::subject::Store;
use crate::campaign::{Artifacts, Failure};

/// Prepares a folder for a run that has this failure, or none.
pub(super) fn remove<S: Store>(folder: &Path, failure: Option<&Failure>) -> io::Result<()> {
    let Artifacts { repro, repro_full, .. } = Artifacts::at::<S>(folder.to_owned());
    if !repro.is_file() {
        return Ok(());
    }
    // The unshrunk schedule, the variants and the other runs still belong to a failure that is
    // written again.
    let recorded = files::read(&folder.join("failure.json")).unwrap_or_default();
    let recorded = serde_json::from_str::<Value>(&recorded).unwrap_or_default();
    let is_same_failure = failure.is_some_and(|it| recorded["violation"] == it.violation);
    if !is_same_failure {
        remove_file(&repro_full)?;
        remove_repros(&folder.join("others"))?;
    }
    // A twin belongs to one shrunk schedule. Without one, a folder of its name is the user's.
    if recorded["passes_without"].is_string() {
        remove_run::<S>(&folder.join(twin::FOLDER))?;
    }
    let named = S::NAMED_FILES.iter().map(|(_, name)| name);
    for name in named.chain(S::OTHER_FILES).chain(&["failure.json", "cause.jsonl"]) {
        let path = folder.join(name);
        remove_file(&path)?;
        if !is_same_failure {
            remove_run::<S>(&path)?;
        }
    }
    Ok(())
}

/// Removes the folder of a run, if there is one at this path.
fn remove_run<S: Store>(folder: &Path) -> io::Result<()> {
    let Artifacts { history, repro, trace, page, .. } = Artifacts::at::<S>(folder.to_owned());
    if repro.is_file() {
        remove::<S>(folder, None)?;
        [history, repro, trace, page].iter().try_for_each(|file| remove_file(file))?;
        files::remove_directory_if_empty(folder);
    }
    Ok(())
}

fn remove_repros(folder: &Path) -> io::Result<()> {
    let paths = files::names(folder).unwrap_or_default().into_iter().map(|name| folder.join(name));
    for path in paths.filter(|path| Head::read(path).is_some()) {
        files::remove(&path)?;
        files::remove_directory_if_empty(folder);
    }
    Ok(())
}

fn remove_file(path: &Path) -> io::Result<()> {
    if path.is_file() { files::remove(path) } else { Ok(()) }
}

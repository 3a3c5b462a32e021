//! Reads the files of one project, and keeps what all steps of its loading share.

use std::collections::BTreeSet;
use std::io;
use std::path::{Component, Path, PathBuf};

use crate::limits::{Budget, MAX_BYTES};
use crate::problem::{Place, Problem, Result};

#[derive(Default)]
pub(crate) struct Context {
    pub(crate) files: Vec<PathBuf>,
    pub(crate) warnings: Vec<Problem>,
    /// Those that have been warned of.
    pub(crate) unset_variables: BTreeSet<String>,
    pub(crate) budget: Budget,
}

impl Context {
    /// The text of the file that `place` names.
    pub(crate) fn read(&mut self, path: &Path, place: &Place) -> Result<String> {
        // People name it to do without `.env`.
        if path == Path::new("/dev/null") {
            return Ok(String::new());
        }
        let refuse = |what: &str, remedy: &str| match *place.file == path {
            true => place.problem(format!("it {what}"), remedy),
            false => place.problem(format!("{} {what}", path.display()), remedy),
        };
        let unreadable = |error: io::Error| match error.kind() {
            io::ErrorKind::NotFound => refuse("does not exist", "create it, or correct the path"),
            _ => refuse(&format!("cannot be read: {error}"), "make it a readable file of text"),
        };
        let metadata = path.metadata().map_err(unreadable)?;
        if !metadata.is_file() {
            return Err(refuse("is not a regular file", "name a file"));
        }
        if metadata.len() > MAX_BYTES as u64 {
            return Err(refuse(&format!("is larger than {} MiB", MAX_BYTES >> 20), "split it"));
        }
        let text = quorate_base::files::read_document(path).map_err(unreadable)?;
        self.budget.spend(text.len(), place)?;
        let path = absolute(path);
        if !self.files.contains(&path) {
            self.files.push(path);
        }
        Ok(text)
    }

    pub(crate) fn warn(&mut self, place: &Place, what: impl Into<String>, remedy: &str) {
        self.warnings.push(place.problem(what, remedy));
    }
}

pub(crate) fn folder_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}

pub(crate) fn absolute(path: &Path) -> PathBuf {
    clean(&std::env::current_dir().unwrap_or_default().join(path))
}

/// Removes `.` and `..` without regard to symbolic links, as Docker does.
pub(crate) fn clean(path: &Path) -> PathBuf {
    let mut parts = Vec::new();
    for part in path.components() {
        match (parts.last(), part) {
            (_, Component::CurDir) | (Some(Component::RootDir), Component::ParentDir) => {}
            (Some(Component::Normal(_)), Component::ParentDir) => parts.truncate(parts.len() - 1),
            _ => parts.push(part),
        }
    }
    parts.iter().collect()
}

/// Whether it names something like a git repository or an image, and no path.
pub(crate) fn is_remote(text: &str) -> bool {
    text.contains("://")
        || ["git@", "github.com/", "service:"].iter().any(|start| text.starts_with(start))
}

//! Errors and warnings, and their places in files.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;

pub(crate) type Result<T> = std::result::Result<T, Problem>;

/// An error or a warning.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    pub place: Place,
    pub what: String,
    pub remedy: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}; {}", self.place, self.what, self.remedy)
    }
}

impl std::error::Error for Problem {}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Place {
    /// It is relative if the path in the options is.
    pub file: Arc<PathBuf>,
    /// Both count from 1, and are 0 for the file as a whole.
    pub line: u32,
    pub column: u32,
}

impl Place {
    pub fn whole(file: &Path) -> Place {
        Place { file: Arc::new(file.to_owned()), line: 0, column: 0 }
    }

    pub fn problem(&self, what: impl Into<String>, remedy: impl Into<String>) -> Problem {
        Problem { place: self.clone(), what: what.into(), remedy: remedy.into() }
    }

    pub(crate) fn at(&self, line: usize, column: usize) -> Place {
        Place { file: self.file.clone(), line: line as u32, column: column as u32 }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}", self.file.display()),
            line => write!(f, "{}:{line}:{}", self.file.display(), self.column),
        }
    }
}

/// A remedy that names what `name` is a misspelling of, or else `otherwise`.
pub(crate) fn suggest<'a>(
    name: &str,
    known: impl Iterator<Item = &'a str>,
    otherwise: &str,
) -> String {
    match quorate_base::spelling::closest(name, known) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => otherwise.to_owned(),
    }
}

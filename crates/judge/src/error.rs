//! Why a history was not judged at all.

use std::fmt;
use std::io::{Error as IoError, ErrorKind};
use std::path::Path;

/// Bad input, or an option that does not apply to it. Options have the names of the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// What is wrong and where.
    pub what: String,
    /// What to do about it, unless `what` says so.
    pub remedy: Option<String>,
    /// The input may be sound, but does not fit into the free memory.
    pub(crate) is_too_large: bool,
}

impl Error {
    pub(crate) fn new(what: impl Into<String>) -> Self {
        Self { what: what.into(), remedy: None, is_too_large: false }
    }

    pub(crate) fn with_remedy(what: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..Self::new(what) }
    }

    /// Whether the input may be sound, but does not fit into the free memory.
    pub fn is_too_large(&self) -> bool {
        self.is_too_large
    }

    /// A file that cannot be read.
    pub fn unreadable(file: &Path, error: &IoError) -> Self {
        match error.kind() {
            ErrorKind::NotFound => {
                let what = format!("there is no file {}", file.display());
                Self::with_remedy(what, "check the path for a typo")
            }
            kind => Self {
                is_too_large: kind == ErrorKind::OutOfMemory,
                ..Self::new(format!("cannot read {}: {error}", file.display()))
            },
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)?;
        self.remedy.iter().try_for_each(|remedy| write!(f, "; {remedy}"))
    }
}

impl std::error::Error for Error {}

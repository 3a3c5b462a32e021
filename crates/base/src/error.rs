//! The error that all crates give a user: its kind, what is wrong, and what to do.

use std::fmt;
use std::io::{self, Error as IoError};
use std::path::Path;

use crate::user_text::shell_path;

/// Why some work could not be done. It displays as `what; remedy`, with any further lines of
/// `what` after that.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Error {
    /// What a program can tell apart.
    pub kind: ErrorKind,
    /// What is wrong and where.
    pub what: String,
    /// What to do about it, unless `what` says so. Options have the names of the command line.
    pub remedy: Option<String>,
    /// The wrong place of a text file, which `what` names too.
    pub place: Option<Box<Location>>,
    /// Further mistakes in the same file.
    pub others: Vec<Error>,
}

/// The kinds of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The input, an option or a program under test cannot be used as it is.
    Input,
    /// A file cannot be read or written, for this reason.
    Io(io::ErrorKind),
    /// The input may be sound, but does not fit into the free memory.
    TooLarge,
}

/// A location in a text file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    /// The file, by the name that the caller gave.
    pub file: String,
    /// The line, counted from 1.
    pub line: usize,
    /// The column, counted in characters, from 1.
    pub column: usize,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.file, self.line, self.column)
    }
}

impl Error {
    /// Bad input, whose remedy is plain from `what`.
    pub fn new(what: impl Into<String>) -> Self {
        Self {
            kind: ErrorKind::Input,
            what: what.into(),
            remedy: None,
            place: None,
            others: Vec::new(),
        }
    }

    /// Bad input, and what to do about it.
    pub fn with_remedy(what: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..Self::new(what) }
    }

    /// Sets the kind.
    #[must_use]
    pub fn of_kind(self, kind: ErrorKind) -> Self {
        Self { kind, ..self }
    }

    /// Begins the error with the name of what it is about.
    #[must_use]
    pub fn about(self, name: impl fmt::Display) -> Self {
        Self { what: format!("{name}: {}", self.what), ..self }
    }

    /// Whether its kind is [`ErrorKind::TooLarge`].
    pub fn is_too_large(&self) -> bool {
        self.kind == ErrorKind::TooLarge
    }

    /// A file that cannot be read.
    pub fn unreadable(file: &Path, error: &IoError) -> Self {
        let cannot_read = || Self::new(format!("cannot read {}: {error}", file.display()));
        match error.kind() {
            kind @ io::ErrorKind::NotFound => {
                let what = format!("there is no file {}", file.display());
                Self::with_remedy(what, "check the path for a typo").of_kind(ErrorKind::Io(kind))
            }
            kind @ io::ErrorKind::IsADirectory => {
                let what = format!("{} is a folder", file.display());
                Self::with_remedy(what, "name a file").of_kind(ErrorKind::Io(kind))
            }
            io::ErrorKind::FileTooLarge => {
                Self::with_remedy(cannot_read().what, "check that this is the right file")
                    .of_kind(ErrorKind::TooLarge)
            }
            io::ErrorKind::OutOfMemory => cannot_read().of_kind(ErrorKind::TooLarge),
            kind => cannot_read().of_kind(ErrorKind::Io(kind)),
        }
    }

    /// A file that cannot be written.
    pub fn unwritable(file: &Path, error: &IoError) -> Self {
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
        let unwritable = match folder {
            Some(folder) if error.kind() == io::ErrorKind::NotFound => Self::with_remedy(
                format!("cannot write {}: there is no folder {}", file.display(), folder.display()),
                format!("name another one, or make it: mkdir -p {}", shell_path(folder)),
            ),
            _ => Self::with_remedy(
                format!("cannot write {}: {error}", file.display()),
                "name another file, or free some disk space",
            ),
        };
        unwritable.of_kind(ErrorKind::Io(error.kind()))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Further lines quote a program's output, and the remedy must not look like a part of that.
        let end_of_line = self.what.find('\n').unwrap_or(self.what.len());
        let (first_line, further_lines) = self.what.split_at(end_of_line);
        match &self.remedy {
            Some(remedy) => write!(f, "{first_line}; {remedy}{further_lines}"),
            None => f.write_str(&self.what),
        }
    }
}

impl std::error::Error for Error {}

//! The errors that stop a command: bad usage, bad input, a refusal by the system.

use std::fmt;
use std::io::{Error as IoError, ErrorKind};
use std::path::Path;

use quorate_history::user_text::{printable, shell_path};
use quorate_sim::campaign::RecordError;
use quorate_sim::engine::files;
use quorate_sim::repro::ReproError;
use quorate_sim::scenario::ScenarioError;
use quorate_sim::{DocumentError, Location};

/// Why a command could not do its work. It is shown as `error: …`, the wrong line of a file if
/// there is one, and `help: …`.
#[derive(Debug)]
pub struct Error {
    /// What is wrong and where.
    pub what: String,
    /// The wrong line of a file.
    pub excerpt: Option<Excerpt>,
    /// What to do about it, unless `what` says so.
    pub remedy: Option<String>,
    /// Further mistakes in the same file.
    pub others: Vec<Error>,
}

impl Error {
    pub fn new(what: impl Into<String>) -> Self {
        Self { what: what.into(), excerpt: None, remedy: None, others: Vec::new() }
    }

    /// Splits a library's message, whose remedy follows the last semicolon of the first line.
    pub fn of_sentence(message: &str) -> Self {
        let (sentence, rest) = message.split_at(message.find('\n').unwrap_or(message.len()));
        match sentence.rsplit_once("; ") {
            Some((what, remedy)) => Error::with_remedy(format!("{what}{rest}"), remedy),
            None => Error::new(message),
        }
    }

    /// Begins the error with the name of what it is about.
    #[must_use]
    pub fn about(self, name: impl fmt::Display) -> Self {
        Self { what: format!("{name}: {}", self.what), ..self }
    }

    /// A file that cannot be read.
    pub fn unreadable(file: &Path, error: &IoError) -> Self {
        quorate_judge::Error::unreadable(file, error).into()
    }

    /// A file that cannot be written.
    pub fn unwritable(file: &Path, error: &IoError) -> Self {
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
        match folder {
            Some(folder) if error.kind() == ErrorKind::NotFound => Self::with_remedy(
                format!("cannot write {}: there is no folder {}", file.display(), folder.display()),
                format!("name another one, or make it: mkdir -p {}", shell_path(folder)),
            ),
            _ => Self::with_remedy(
                format!("cannot write {}: {error}", file.display()),
                "name another file, or free some disk space",
            ),
        }
    }

    pub fn with_remedy(what: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..Self::new(what) }
    }
}

impl From<quorate_judge::Error> for Error {
    fn from(error: quorate_judge::Error) -> Self {
        Self { remedy: error.remedy, ..Self::new(error.what) }
    }
}

impl From<DocumentError> for Error {
    fn from(error: DocumentError) -> Self {
        let DocumentError { place, what, remedy, others } = error;
        Self {
            excerpt: Excerpt::of(&place),
            others: others.into_iter().map(Self::from).collect(),
            ..Self::with_remedy(format!("{place}: {what}"), remedy)
        }
    }
}

impl From<ScenarioError> for Error {
    fn from(error: ScenarioError) -> Self {
        match error {
            ScenarioError::Invalid(error) => error.into(),
            ScenarioError::Repro { file } => Error::with_remedy(
                format!("{file}: this is a repro file, not a scenario"),
                format!("run it again with: quorate replay {}", shell_path(&file)),
            ),
            other => Error::of_sentence(&other.to_string()),
        }
    }
}

impl From<ReproError> for Error {
    fn from(error: ReproError) -> Self {
        match error {
            ReproError::Invalid(error) => error.into(),
            other => Error::of_sentence(&other.to_string()),
        }
    }
}

impl From<RecordError> for Error {
    fn from(error: RecordError) -> Self {
        match error {
            RecordError::Missing { directory } => Error::with_remedy(
                format!("{directory}: there is no campaign here"),
                "name the --out directory of 'quorate sim', or DIR/* to merge several; a single seed that passes leaves nothing",
            ),
            other => Error::of_sentence(&other.to_string()),
        }
    }
}

/// A line of a file, with the column of an error.
#[derive(Debug)]
pub struct Excerpt {
    line: usize,
    column: usize,
    text: String,
}

impl Excerpt {
    /// Reads the line from the file; `None` if there is no such line, or no file, as for a built-in
    /// scenario.
    fn of(place: &Location) -> Option<Self> {
        let text = files::read(Path::new(&place.file)).ok()?;
        let text = text.lines().nth(place.line.checked_sub(1)?)?.to_owned();
        Some(Self { line: place.line, column: place.column, text })
    }
}

impl fmt::Display for Excerpt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = self.line.to_string();
        writeln!(f, "  {number} | {}", self.text)?;
        // Keep tabs, so that the caret lines up with its character.
        let before: String = self.text.chars().take(self.column.saturating_sub(1)).collect();
        let before: String =
            printable(&before).chars().map(|c| if c == '\t' { c } else { ' ' }).collect();
        write!(f, "  {:width$} | {before}^", "", width = number.len())
    }
}

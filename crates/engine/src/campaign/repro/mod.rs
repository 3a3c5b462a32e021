//! Repro files: a schedule, and its outcome when the file was written.
//!
//! A repro file holds the explicit schedule, so it replays even if the generators change.

mod references;

use std::borrow::Cow;
use std::path::Path;
use std::{fmt, io};

use quorate_base::user_text::printable;
use quorate_base::{files, secrets};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use self::references::SecretSources;
use super::subject::Store;
use super::{Failure, RunName};
use crate::document::{self, DocumentError};
use crate::{Seed, TraceHash};

/// The version of the repro format. A change of meaning raises it.
pub const FORMAT: u32 = 1;
/// Files that name no subject are those of quorate's scenarios.
const DEFAULT_SUBJECT: &str = "sim";
const HEADING: &str = "The complete schedule of one run";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct File<S> {
    format: u32,
    #[serde(default = "default_subject", skip_serializing_if = "is_default_subject")]
    subject: String,
    expected: Expected,
    schedule: S,
    /// [`Head`] reads it, and [`recorded_to_text`] writes it.
    #[serde(default, rename = "recorded", skip_serializing)]
    _recorded: IgnoredAny,
    /// [`Head`] reads it, and [`references::with_references`] writes it.
    #[serde(default, rename = "secrets", skip_serializing)]
    _secrets: IgnoredAny,
}

/// The fields that every version of a repro file has, whatever its subject is.
#[derive(Debug, Deserialize)]
#[non_exhaustive]
pub struct Head {
    format: u32,
    /// The [kind of subject](Store::SUBJECT).
    #[serde(default = "default_subject")]
    pub subject: String,
    /// The table `[expected]`.
    #[serde(default)]
    pub expected: toml::Table,
    /// The table `[schedule]`.
    #[serde(default)]
    pub schedule: ScheduleHead,
    /// The table `[recorded]`.
    #[doc(hidden)]
    #[serde(default)]
    pub recorded: toml::Table,
    secrets: Option<SecretSources>,
}

/// The fields that schedules of all subjects have.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ScheduleHead {
    format: Option<u32>,
    /// The subject's name.
    pub scenario: String,
    /// The seed that generated the schedule.
    pub seed: Seed,
    name: Option<RunName>,
}

impl ScheduleHead {
    /// See [`Store::run_name`].
    #[must_use]
    pub fn run_name(&self) -> RunName {
        self.name.unwrap_or(RunName::Seed(self.seed))
    }
}

impl Head {
    /// Reads the head of a file; `None` if it is not a repro file.
    pub fn read(path: &Path) -> Option<Head> {
        document::read("", &files::skim_document(path).ok()?).ok()
    }
}

/// The outcome of a schedule when it was written down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expected {
    /// The violation; `None` if the run passed, as it does once the bug is fixed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub violation: Option<String>,
    /// The failure's message, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The run's trace hash, as 16 hexadecimal digits. Another version of the program may produce
    /// another hash.
    pub trace_hash: String,
    /// The program's version.
    pub version: String,
    /// The commit that the program was built from.
    pub commit: String,
}

/// The program that runs, as repro files and reports name it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// Its version.
    pub version: String,
    /// The commit that the program was built from, as far as it is known.
    pub commit: String,
}

impl Default for Program {
    /// This crate's version, and the commit in `QUORATE_COMMIT` when it was built.
    fn default() -> Program {
        Program {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            commit: option_env!("QUORATE_COMMIT").unwrap_or("unknown").to_owned(),
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (quorate {})", self.commit, self.version)
    }
}

/// Why a repro cannot be read or replayed.
#[derive(Debug, Error)]
#[error("{}", self.to_user_error())]
#[non_exhaustive]
pub enum ReproError {
    /// The file cannot be read.
    Unreadable {
        /// The file.
        file: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The file is not a valid repro file.
    #[error(transparent)]
    Invalid(#[from] DocumentError),
}

impl ReproError {
    fn to_user_error(&self) -> quorate_base::Error {
        match self {
            // The refusal of an encoding has its own remedy.
            ReproError::Unreadable { file, source }
                if matches!(
                    source.kind(),
                    io::ErrorKind::InvalidData | io::ErrorKind::FileTooLarge
                ) =>
            {
                quorate_base::Error::unreadable(Path::new(file), source)
            }
            ReproError::Unreadable { file, source } => quorate_base::Error::with_remedy(
                format!("{file}: the repro file cannot be read: {source}"),
                "check the path and its permissions",
            ),
            ReproError::Invalid(error) => error.clone().into(),
        }
    }
}

impl Expected {
    /// The outcome of a run of `program`.
    pub fn new(failure: Option<&Failure>, trace_hash: TraceHash, program: &Program) -> Expected {
        Expected {
            violation: failure.map(|failure| failure.violation.clone()),
            message: failure.map(|failure| failure.message.clone()),
            trace_hash: trace_hash.to_string(),
            version: program.version.clone(),
            commit: program.commit.clone(),
        }
    }
}

/// The text of a schedule's repro file. It has references in place of the known secrets.
///
/// # Panics
/// If the schedule does not fit into a TOML document.
pub fn encode<S: Store + Serialize>(schedule: &S, expected: &Expected) -> String {
    let subject = S::SUBJECT.to_owned();
    let expected = expected.clone();
    let file = File {
        format: FORMAT,
        subject,
        expected,
        schedule,
        _recorded: IgnoredAny,
        _secrets: IgnoredAny,
    };
    let body = toml::to_string(&file);
    let (scenario, _) = schedule.origin();
    let name = schedule.run_name();
    let scenario = printable(&secrets::mask(scenario)).replace('\n', " ");
    references::with_references(&format!(
        "# {HEADING}: scenario {scenario}, {name}.\n\
         # Run it again with: {}\n{}",
        schedule.replay_command(Path::new("THIS-FILE")),
        body.expect("a schedule fits into a TOML document")
    ))
}

/// Saves the text of a schedule, followed by [what its run has noted](super::Outcome::recorded).
pub(super) fn write(path: &Path, text: &str, recorded: &toml::Table) -> io::Result<()> {
    let recorded = recorded_to_text(recorded);
    // A subject may have a format of its own.
    match text.starts_with(&format!("# {HEADING}")) {
        true => files::write_masked(path, format!("{text}{}", secrets::mask(&recorded)).as_bytes()),
        false => files::write(path, format!("{text}{recorded}").as_bytes()),
    }
}

fn recorded_to_text(recorded: &toml::Table) -> String {
    if recorded.is_empty() {
        return String::new();
    }
    let end = toml::Table::from_iter([("recorded".to_owned(), recorded.clone().into())]);
    format!("\n# If a replay diverges, it reports what differs from this record.\n{end}")
}

/// Reads a repro file.
///
/// # Errors
/// If the file cannot be read, or is no repro of this subject; the text names file, line and
/// remedy.
pub fn load<S: Store + DeserializeOwned>(path: &Path) -> Result<(S, Expected), ReproError> {
    let file = path.display().to_string();
    match files::read_document(path) {
        Ok(text) => Ok(decode_at(path, &text)?),
        Err(source) => Err(ReproError::Unreadable { file, source }),
    }
}

/// Reads a repro from the text of `file`.
///
/// # Errors
/// If the text is no repro of this subject; the error names file, line and remedy.
pub fn decode<S: Store + DeserializeOwned>(
    file: &str,
    text: &str,
) -> Result<(S, Expected), DocumentError> {
    decode_at(Path::new(file), text)
}

fn decode_at<S: Store + DeserializeOwned>(
    path: &Path,
    text: &str,
) -> Result<(S, Expected), DocumentError> {
    let file = &path.display().to_string();
    let refuse =
        |path, what, remedy: &str| Err(document::error_at(file, text, path, what, remedy.into()));
    if text.trim().is_empty() {
        let remedy = "name the repro.toml of a failing seed, as its campaign wrote it";
        return refuse("", "the file is empty".to_owned(), remedy);
    }
    // The versions are read first, since a later version may well have other fields.
    let Head { format, subject, schedule, secrets: sources, .. } = document::read(file, text)?;
    if subject != S::SUBJECT {
        let what = format!("this is a run of '{subject}', and one of '{}' is needed", S::SUBJECT);
        return refuse("subject", what, "replay it with the program that wrote it");
    }
    let formats = [
        ("format", Some(format), FORMAT..=FORMAT),
        ("schedule.format", schedule.format, S::FORMATS),
    ];
    for (path, found, known) in formats {
        if let Some(found) = found.filter(|found| !known.contains(found)) {
            let (oldest, newest) = known.into_inner();
            let from = if oldest == newest { String::new() } else { format!("{oldest} to ") };
            let what =
                format!("format {found} is not known to this version, which reads {from}{newest}");
            return refuse(path, what, "replay it with the version that wrote it");
        }
    }
    let mut text = Cow::Borrowed(text);
    if let Some(sources) = sources {
        S::read_secrets(path, &text, &sources.files);
        if let Some((what, remedy)) = sources.lack() {
            return refuse("secrets.needed", what, &remedy);
        }
        sources.restore();
        text = references::with_values(&text).into();
    }
    document::read(file, &text).map(|file: File<S>| (file.schedule.read_from(path), file.expected))
}

pub(super) fn default_subject() -> String {
    DEFAULT_SUBJECT.to_owned()
}

pub(super) fn is_default_subject(subject: &str) -> bool {
    subject == DEFAULT_SUBJECT
}

impl From<ReproError> for quorate_base::Error {
    fn from(error: ReproError) -> Self {
        match error {
            ReproError::Unreadable { file, source }
                if source.kind() == io::ErrorKind::IsADirectory =>
            {
                let what = format!("the folder {file} has no repro.toml");
                Self::with_remedy(what, "name the folder of a failure, such as out/swarm-42")
            }
            other => other.to_user_error(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_in_another_encoding_gets_no_advice_about_its_path() {
        let source = quorate_base::encoding::decode(b"# caf\xe9").expect_err("it is Windows-1252");
        let error = ReproError::Unreadable { file: "repro.toml".into(), source };
        let expected = "cannot read repro.toml: line 1 is not valid UTF-8; save it as UTF-8";
        assert_eq!(error.to_string(), expected);
    }
}

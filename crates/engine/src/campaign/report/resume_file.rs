//! Records of campaigns, from which campaigns are resumed and merged: `campaign.json`.
//!
//! This module owns the format of these files and their names. Each campaign has a file of its own;
//! the first in a directory is `campaign.json`, the next `campaign-2.json`.

use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use quorate_base::{files, secrets};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::campaign::repro::{default_subject, is_default_subject};
use crate::campaign::{Assurance, Program, Report, Search};

/// The value of the field `format`.
const FORMAT: &str = "quorate-campaign";
/// The version of the format. A change of meaning raises it.
const VERSION: u32 = 1;

/// A campaign: its plan, and its results so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    format: String,
    version: u32,
    #[serde(default = "default_subject", skip_serializing_if = "is_default_subject")]
    subject: String,
    /// The program that ran the campaign.
    pub program: Program,
    /// The plan of the campaign.
    pub plan: Plan,
    /// The runs of all scenarios and shards, if they are divided by [weight](crate::campaign::Weight).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs: Option<u64>,
    /// The results of the campaign.
    pub report: Report,
    /// What the searches of its guided scenarios have learnt, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub searches: BTreeMap<String, Search>,
    /// What the command has found out about failures beyond the report, by their signatures.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub diagnoses: BTreeMap<String, serde_json::Value>,
    /// The [findings](crate::campaign::Findings) of its scenarios, by their names.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub findings: BTreeMap<String, serde_json::Value>,
    /// What these findings show for a pass. Pages need it, and know no front end.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Assurance::is_empty")]
    pub assurance: Assurance,
}

/// The plan of a campaign, besides the settings that its report holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The scenarios, by the names or files that the user gave.
    pub scenarios: Vec<String>,
    /// The seeds per scenario, over all shards; `None` for no limit but [`Record::runs`].
    pub seeds: Option<u64>,
    /// The campaign's total limit in real time, in nanoseconds.
    pub time_limit_ns: Option<u64>,
    /// The campaign ends after this many different failures.
    pub max_failures: NonZeroUsize,
    /// Whether failing schedules are made smaller.
    pub shrink: bool,
}

/// Why a record cannot be read.
#[derive(Debug, Error)]
#[error("{}", self.to_user_error())]
#[non_exhaustive]
pub enum RecordError {
    /// The file or directory cannot be read.
    Unreadable {
        /// The file or directory.
        file: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The directory holds no record.
    Missing {
        /// The directory.
        directory: String,
    },
    /// The file is not a campaign's record.
    Foreign {
        /// The file.
        file: String,
    },
    /// The file is of another version.
    Version {
        /// The file.
        file: String,
        /// Its version.
        version: u32,
    },
    /// The file was cut short or changed.
    Damaged {
        /// The file.
        file: String,
        /// The parser's error, with its location.
        reason: String,
    },
}

impl RecordError {
    fn to_user_error(&self) -> quorate_base::Error {
        let (what, remedy) = match self {
            RecordError::Unreadable { file, source } => (
                format!("{file}: the campaign cannot be read: {source}"),
                "check the path and its permissions",
            ),
            RecordError::Missing { directory } => (
                format!("{directory}: there is no campaign here"),
                "name the directory of one, or its campaign.json",
            ),
            RecordError::Foreign { file } => (
                format!("{file}: this is not a campaign"),
                "name a campaign.json, or the directory it is in",
            ),
            RecordError::Version { file, version } => (
                format!(
                    "{file}: version {version} is not known to this program, which reads {VERSION}"
                ),
                "use the program that wrote it",
            ),
            RecordError::Damaged { file, reason } => (
                format!("{file}: the campaign's file is damaged: {reason}"),
                "start a new campaign",
            ),
        };
        quorate_base::Error::with_remedy(what, remedy)
    }
}

/// The fields that every version of a record has.
#[derive(Deserialize)]
struct Head {
    version: u32,
}

impl Record {
    /// The record of a campaign.
    pub fn new(program: Program, plan: Plan, report: Report) -> Record {
        Record {
            format: FORMAT.to_owned(),
            version: VERSION,
            subject: default_subject(),
            program,
            plan,
            runs: None,
            report,
            searches: BTreeMap::new(),
            diagnoses: BTreeMap::new(),
            findings: BTreeMap::new(),
            assurance: Assurance::default(),
        }
    }

    /// Sets the [kind of subject](crate::campaign::subject::Store::SUBJECT), which is quorate's scenarios by
    /// default.
    #[must_use]
    pub fn of_subject(self, subject: &str) -> Record {
        Record { subject: subject.to_owned(), ..self }
    }

    /// The kind of the campaign's subjects.
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// The record file that a path stands for: the file itself, or the newest record in a
    /// directory.
    ///
    /// # Errors
    /// If there is none.
    pub fn find(path: &Path) -> Result<PathBuf, RecordError> {
        if path.is_file() {
            return Ok(path.to_owned());
        }
        let directory = path.display().to_string();
        match newest(path) {
            Ok(number @ 1..) => Ok(path.join(name(number))),
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(RecordError::Unreadable { file: directory, source })
            }
            _ => Err(RecordError::Missing { directory }),
        }
    }

    /// Reads a record.
    ///
    /// # Errors
    /// If the file cannot be read, or is no record; the text says what to do.
    pub fn read(path: &Path) -> Result<Record, RecordError> {
        let file = path.display().to_string();
        let text = match files::read(path) {
            Ok(text) => text,
            Err(source) => return Err(RecordError::Unreadable { file, source }),
        };
        if !text.contains(FORMAT) {
            return Err(RecordError::Foreign { file });
        }
        // The version is read first, since a later version may well have other fields.
        let version = serde_json::from_str(&text).map(|head: Head| head.version);
        if let Ok(version) = version
            && version != VERSION
        {
            return Err(RecordError::Version { file, version });
        }
        let reason = match from_saved_json::<Record>(&text) {
            Ok(record) if record.plan.scenarios.len() != record.report.scenarios.len() => {
                "its plan and its report have other scenarios".to_owned()
            }
            Ok(mut record) => {
                let directory = path.parent().unwrap_or(Path::new(""));
                record.repros().for_each(|repro| *repro = directory.join(&repro));
                return Ok(record);
            }
            Err(error) => error.to_string(),
        };
        Err(RecordError::Damaged { file, reason })
    }

    /// Writes the record atomically: even after a crash, the file has the old or the new record.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn write(mut self, file: &Path) -> io::Result<()> {
        // The record names its files relative to its directory, which may be moved or copied from
        // another machine.
        let directory = file.parent().unwrap_or(Path::new(""));
        for repro in self.repros() {
            if let Ok(inside) = repro.strip_prefix(directory) {
                *repro = inside.to_owned();
            }
        }
        let mut text = serde_json::to_vec(&self)?;
        text.push(b'\n');
        files::replace(file, &text)
    }

    fn repros(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        self.report.failures.iter_mut().filter_map(|finding| finding.repro.as_mut())
    }

    /// Finds out whether a campaign could write in a directory, which may not be there yet.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn try_directory(directory: &Path) -> io::Result<()> {
        files::try_directory(directory)
    }

    /// Writes the record into a file of its own in a directory, and returns its path. If that
    /// fails, no file is left: an empty one would stand in the way of resuming the campaign.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn write_anew(self, directory: &Path) -> io::Result<PathBuf> {
        let file = Record::claim(directory)?;
        if let Err(error) = self.write(&file) {
            files::remove(&file).ok();
            return Err(error);
        }
        Ok(file)
    }

    /// Makes an empty file for a new record in a directory, with a name that no other campaign has.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn claim(directory: &Path) -> io::Result<PathBuf> {
        // Otherwise a file at the directory's path would look like an existing record in every
        // round of the loop.
        files::make_directory(directory)?;
        let mut number = newest(directory)?;
        loop {
            number += 1;
            let file = directory.join(name(number));
            match files::create(&file) {
                // Another campaign has taken this name first.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                created => return created.map(|()| file),
            }
        }
    }
}

/// Reads JSON that quorate has saved, with the known secrets back in it. The names of tests and
/// assertions have to match those of the runs to come.
#[doc(hidden)]
pub fn from_saved_json<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    // If a value has changed since, it may need an escape that its reference does not ask for.
    serde_json::from_str(&secrets::reveal(text)).or_else(|_| serde_json::from_str(text))
}

fn name(number: u64) -> String {
    match number {
        1 => "campaign.json".to_owned(),
        _ => format!("campaign-{number}.json"),
    }
}

/// The number of the newest record in a directory, 0 without any.
fn newest(directory: &Path) -> io::Result<u64> {
    let number = |file: &String| match file.strip_prefix("campaign")?.strip_suffix(".json")? {
        "" => Some(1),
        rest => rest.strip_prefix('-')?.parse().ok(),
    };
    Ok(files::names(directory)?.iter().filter_map(number).max().unwrap_or(0))
}

impl From<RecordError> for quorate_base::Error {
    fn from(error: RecordError) -> Self {
        match error {
            RecordError::Missing { directory } => Self::with_remedy(
                format!("{directory}: there is no campaign here"),
                "name the --out directory of a campaign, or DIR/* to merge several; a single seed that passes leaves nothing",
            ),
            other => other.to_user_error(),
        }
    }
}

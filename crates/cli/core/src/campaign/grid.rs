//! The runs of a sweep by their points and faults. A campaign's record has them, so that its page
//! can be drawn without the command.

use quorate_engine::Seed;
use quorate_engine::campaign::Record;
use serde::{Deserialize, Serialize};

/// Its key among the diagnoses, which are the command's own part of a record. No signature is like it.
pub(super) const KEY: &str = "--grid";

#[derive(Debug, Serialize, Deserialize)]
pub struct Grid {
    /// The command, as a shell would take it.
    pub command: String,
    pub verdict: String,
    /// Sentences on what the sweep has left out.
    pub notes: Vec<String>,
    /// The names of the columns.
    pub faults: Vec<String>,
    pub rows: Vec<Row>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Row {
    pub point: String,
    pub program: String,
    pub runs: Vec<Run>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Run {
    pub seed: Seed,
    pub fault: String,
    /// What sets it apart from the plain fault, such as `halfway`.
    pub variant: Option<String>,
    /// The point at which a second fault interrupts the recovery.
    pub in_recovery: Option<String>,
    #[serde(flatten)]
    pub result: RunResult,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "result", content = "failure")]
pub enum RunResult {
    NotRun,
    Passed,
    /// The command has not noticed its fault.
    NoEffect,
    /// No harm was found, but nothing could have told.
    Unjudged,
    Known,
    /// With the number that the failure has in the report, from 1.
    Failed(usize),
}

impl Grid {
    pub fn of_record(record: &Record) -> Option<Grid> {
        Grid::deserialize(record.diagnoses.get(KEY)?).ok()
    }
}

impl Row {
    pub fn runs_with<'a>(&'a self, fault: &'a str) -> impl Iterator<Item = &'a Run> {
        self.runs.iter().filter(move |run| run.fault == fault)
    }
}

//! What a check finds in the output of `--read`, and a report quotes.

use serde::{Deserialize, Serialize};

/// A line that the reader should show and does not, or the other way round.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct WrongLine {
    pub(crate) line: String,
    /// Whether the command has removed it.
    pub(crate) is_back: bool,
    /// The line by which the command has promised the change.
    pub(crate) acknowledged_by: Option<String>,
}

impl WrongLine {
    pub(crate) fn missing(line: &str) -> WrongLine {
        WrongLine { line: line.to_owned(), is_back: false, acknowledged_by: None }
    }
}

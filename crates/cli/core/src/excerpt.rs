//! The wrong line of a file, as an error shows it.

use std::fmt;
use std::path::Path;

use quorate_base::clipping::clipped;
use quorate_base::user_text::printable;
use quorate_base::{Location, files};

/// A repro file has all operations of a client in one line.
const MAX_CHARS: usize = 200;

/// A line of a file, with the column of an error.
#[derive(Debug)]
pub(crate) struct Excerpt {
    line: usize,
    column: usize,
    text: String,
}

impl Excerpt {
    /// Reads the line from the file; `None` if there is no such line, or no file, as for a built-in
    /// scenario.
    pub(crate) fn of(place: &Location) -> Option<Self> {
        let text = files::read_lossy(Path::new(&place.file)).ok()?;
        let text = text.lines().nth(place.line.checked_sub(1)?)?;
        let (text, before) = clipped(text, place.column.saturating_sub(1), MAX_CHARS);
        Some(Self { line: place.line, column: before + 1, text })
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

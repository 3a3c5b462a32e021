//! Rust's panics and backtraces.

use crate::files;
use crate::frame::{Frame, Origin};

/// Whether a panic begins with this line, which has its place.
pub fn is_panic(line: &str) -> bool {
    line.starts_with("thread '") && line.contains(" panicked at ")
}

/// Reads `at place`.
pub(crate) fn frame(line: &str) -> Option<Frame<'_>> {
    let place = line.trim_start().strip_prefix("at ").filter(|it| it.contains(".rs:"))?;
    let origin = if files::is_standard_source(place) { Origin::Library } else { Origin::Project };
    Some(Frame { function: "", place: place.to_owned(), origin })
}

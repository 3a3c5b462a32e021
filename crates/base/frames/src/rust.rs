//! Rust's panics and backtraces.

use crate::files;
use crate::frame::{Frame, Origin};

/// The first line that the default hook prints.
pub struct Panic<'a> {
    pub thread: &'a str,
    /// It ends in a colon if the message follows below. Before Rust 1.73 it has the message too.
    pub place: &'a str,
}

/// Reads `thread 'name' (id) panicked at place`. A logger or another thread may have begun the line.
pub fn panic(line: &str) -> Option<Panic<'_>> {
    let (thread, rest) = line.split_once("thread '")?.1.split_once('\'')?;
    let (_, place) = rest.split_once(" panicked at ")?;
    Some(Panic { thread, place })
}

/// Whether a panic begins with this line.
pub fn is_panic(line: &str) -> bool {
    line.starts_with("thread '") && panic(line).is_some()
}

/// Reads `at place`.
pub(crate) fn frame(line: &str) -> Option<Frame<'_>> {
    let place = line.trim_start().strip_prefix("at ").filter(|it| it.contains(".rs:"))?;
    let origin = if files::is_standard_source(place) { Origin::Library } else { Origin::Project };
    Some(Frame { function: "", place: place.to_owned(), origin })
}

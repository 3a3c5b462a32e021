//! A frame of a printed stack, in any language.

use std::fmt;

/// Whose code a frame runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The user's, as far as we can tell.
    Project,
    /// Code that reports skip, but which can be the [place of a crash](place_of_crash).
    Library,
    /// A runtime, what is installed into it, or a test framework.
    Platform,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame<'a> {
    /// Empty if the line names none.
    pub function: &'a str,
    /// `file:line`, or what the runtime prints instead.
    pub place: String,
    pub origin: Origin,
}

impl Frame<'_> {
    pub fn is_own(&self) -> bool {
        self.origin == Origin::Project
    }
}

impl fmt::Display for Frame<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.function, self.place)
    }
}

/// Shortens `function (folder/file:line)`.
pub fn without_folders(frame: &str) -> String {
    let Some((function, place)) = frame.rsplit_once(" (") else { return frame.to_owned() };
    format!("{function} ({}", place.rsplit('/').next().unwrap_or(place))
}

/// The place that a crash's message and signature name. The innermost frame comes first.
pub fn place_of_crash<'a>(frames: impl IntoIterator<Item = Frame<'a>>) -> Option<String> {
    frames.into_iter().find(|it| it.origin != Origin::Platform).map(|it| it.place)
}

/// Whether a text has the form `file:line`.
pub fn is_place(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(file, line)| {
        file.contains('.') && !line.is_empty() && line.bytes().all(|it| it.is_ascii_digit())
    })
}

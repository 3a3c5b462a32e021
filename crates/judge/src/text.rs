//! Colors and sentences, as reports print them.

use std::fmt;

/// Puts text in color, or leaves it alone.
#[derive(Clone, Copy, Debug)]
pub struct Paint(bool);

impl Paint {
    /// Uses the escape codes of terminals if `has_colors`.
    pub const fn new(has_colors: bool) -> Self {
        Self(has_colors)
    }

    fn with(self, code: &str, text: impl fmt::Display) -> String {
        if self.0 { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_string() }
    }

    /// The text in bold.
    pub fn bold(self, text: impl fmt::Display) -> String {
        self.with("1", text)
    }

    /// The text in a dim color.
    pub fn dim(self, text: impl fmt::Display) -> String {
        self.with("2", text)
    }

    /// The text in bold green.
    pub fn bold_green(self, text: impl fmt::Display) -> String {
        self.with("1;32", text)
    }

    /// The text in green.
    pub fn green(self, text: impl fmt::Display) -> String {
        self.with("32", text)
    }

    /// The text in yellow.
    pub fn yellow(self, text: impl fmt::Display) -> String {
        self.with("33", text)
    }

    /// The text in bold red.
    pub fn bold_red(self, text: impl fmt::Display) -> String {
        self.with("1;31", text)
    }
}

/// Makes a sentence, with a capital letter and a full stop.
pub(crate) fn sentence(prefix: &str, text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().filter(|_| prefix.is_empty());
    match first {
        Some(first) => format!("{}{}.", first.to_uppercase(), letters.as_str()),
        None => format!("{prefix}{text}."),
    }
}

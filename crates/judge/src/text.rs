//! Colors, numbers and sentences, as reports print them.

use std::fmt;

#[doc(hidden)]
pub use quorate_base::counts::first_of;
pub use quorate_base::counts::{count, plural};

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

/// Lines of at most `width` characters, broken between words.
pub fn wrapped(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let line = lines.last_mut().expect("there is one");
        if line.is_empty() {
            *line += word;
        } else if line.chars().count() + 1 + word.chars().count() <= width {
            line.push(' ');
            *line += word;
        } else {
            lines.push(word.to_owned());
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_have_thousands_separators() {
        for (number, text) in
            [(0, "0"), (999, "999"), (1_000, "1,000"), (12_345, "12,345"), (1_234_567, "1,234,567")]
        {
            assert_eq!(count(number), text);
        }
        assert_eq!(plural(1, "operation"), "1 operation");
        assert_eq!(plural(2_000, "file"), "2,000 files");
    }

    #[test]
    fn a_list_counts_only_the_items_that_it_leaves_out() {
        assert_eq!(first_of(2, 1..1), "");
        assert_eq!(first_of(2, 1..=2), "1, 2");
        assert_eq!(first_of(2, 1..=1_002), "1, 2 and 1,000 more");
    }
}

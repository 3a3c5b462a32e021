//! Regular expressions for the few lines in which frameworks sum up.

use regex_lite::{Captures, Regex};

use super::plain_text::PlainText;

/// Alternatives for the beginning of a line.
pub(super) struct LinePatterns {
    words: &'static [&'static str],
    regex: Regex,
}

impl LinePatterns {
    /// Each line that a pattern matches has to contain one of the `words`.
    pub(super) fn new(words: &'static [&'static str], patterns: &[&str]) -> LinePatterns {
        for pattern in patterns {
            let literal = pattern.replace(r"\t", "\t").replace('\\', "");
            assert!(words.iter().any(|word| literal.contains(word)), "{pattern} lacks a word");
        }
        let regex = Regex::new(&format!("^(?:{})", patterns.join("|")));
        LinePatterns { words, regex: regex.expect("the patterns are valid") }
    }

    /// The matches in the lines of a text. Each begins where its line does.
    pub(super) fn matches<'a>(&self, text: &'a PlainText) -> impl Iterator<Item = Captures<'a>> {
        text.lines_with(self.words).into_iter().filter_map(|line| self.regex.captures(line))
    }

    pub(super) fn first_line<'a>(&self, text: &'a PlainText) -> Option<&'a str> {
        text.lines_with(self.words).into_iter().find(|line| self.regex.is_match(line))
    }
}

//! Regular expressions for the few lines in which frameworks sum up.

use regex_lite::{Captures, Regex};

/// Alternatives for the beginning of a line. Nearly all lines are a test's own, and the search for a
/// few words rejects them many times faster than a regular expression.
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

    pub(super) fn is_match(&self, line: &str) -> bool {
        self.has_word(line) && self.regex.is_match(line)
    }

    pub(super) fn captures<'a>(&self, line: &'a str) -> Option<Captures<'a>> {
        self.has_word(line).then(|| self.regex.captures(line))?
    }

    fn has_word(&self, line: &str) -> bool {
        self.words.iter().any(|word| line.contains(word))
    }
}

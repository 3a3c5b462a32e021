//! Puts a line that a program has printed into the first line of a failure.
//!
//! This is only for people. Signatures and the names of known failures have the line as it was
//! printed, and the rest of the message quotes it.

use std::sync::LazyLock;

use quorate_engine::trace::log_message;
use regex_lite::Regex;

use crate::failures::printed_errors::quote;

/// A headline is read at a glance.
const MAX_WORDS: usize = 20;
/// However long our own part of a headline is, this much of the program's line stays.
const MIN_QUOTED_WORDS: usize = 10;
/// How Rust and Java name the thread before they say what has happened to it.
static THREAD: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"^(thread '[^']*' (\(\d+\) )?(?<verb>panicked)|Exception in thread "[^"]*" )"#)
        .expect("the pattern is valid")
});

/// Our words, and then as much of the line's gist as fits.
pub fn ending_in(ours: &str, line: &str) -> String {
    let room = MAX_WORDS.saturating_sub(ours.split(' ').count()).max(MIN_QUOTED_WORDS);
    format!("{ours}: {}", first_words(&gist(line), room))
}

/// The line's gist alone.
pub(crate) fn of_line(line: &str) -> String {
    first_words(&gist(line), MAX_WORDS)
}

/// A statement and its reason: in one line if they fit, and otherwise in two.
pub(crate) fn with_reason(statement: &str, reason: &str) -> String {
    let line = format!("{statement}: {reason}");
    if line.split(' ').count() <= MAX_WORDS { line } else { format!("{statement}\n  {reason}") }
}

/// What a line says, without what a logger has put around it.
fn gist(line: &str) -> String {
    THREAD.replace(&quote(&log_message(line)), "$verb").into_owned()
}

/// Ends a longer text with a clause, if that keeps at least half of the words.
fn first_words(text: &str, count: usize) -> String {
    let words = Vec::from_iter(text.split_whitespace());
    if words.len() <= count {
        return words.join(" ");
    }
    let ends_clause = |length: &usize| words[length - 1].ends_with([':', ',', ';', '.']);
    let length = (count / 2..=count).rfind(ends_clause).unwrap_or(count);
    format!("{} …", words[..length].join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_loses_what_its_logger_or_runtime_has_added() {
        for (line, said) in [
            ("2030-01-01T00:00:02.520055Z ERROR:  no log", "ERROR: no log"),
            (r#"{"ts":"2030-01-01T00:00:02Z","msg":"no log"}"#, "no log"),
            ("Exception in thread \"main\" a.Gone: no log", "a.Gone: no log"),
            ("thread 'main' (7) panicked at a.rs:7:5: no log", "panicked at a.rs:7:5: no log"),
        ] {
            assert_eq!(of_line(line), said);
        }
    }

    #[test]
    fn a_long_line_ends_with_a_clause() {
        let line =
            "the log of this node cannot be read any more: record 7 of file 3 has a checksum of 0";
        assert_eq!(
            ending_in("n0 has printed", line),
            "n0 has printed: the log of this node cannot be read any more: …"
        );
    }
}

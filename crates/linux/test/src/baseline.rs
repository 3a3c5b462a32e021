//! Tells the failures that `--baseline` has too from those that a change has brought.
//!
//! The report is of another commit, so its line numbers say little. A failure is an old one if it
//! has the report's words, and comes from a line that the change has not touched.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_run_core::failures::assertion::Assertion;
use serde::{Deserialize, Serialize};

/// So many words tell one message from another, and seldom reach its values.
const TELLING_WORDS: usize = 2;
const WORDS_OF_HANGS: &str = "hangs deadlock timed timeout Timeout TimeoutException";
/// A report may quote all that a test has printed, and each plan has a copy.
const MAX_WORDS: usize = 2_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Baseline {
    /// For each test that fails there, checksums of the words of its failures, which may be secrets.
    failures: BTreeMap<String, BTreeSet<u32>>,
    /// The numbers of the lines that the change has written, by their files.
    new_lines: BTreeMap<PathBuf, BTreeSet<usize>>,
}

impl Baseline {
    /// Takes the two versions of a file that the change has touched.
    pub(crate) fn add_file(&mut self, path: &Path, old: &str, new: &str) {
        let lines = Some(new_lines(old, new)).filter(|it| !it.is_empty());
        self.new_lines.extend(lines.map(|lines| (path.to_owned(), lines)));
    }

    /// `text` is all that the report says of the failure.
    pub(crate) fn add(&mut self, test: String, text: &str) {
        self.failures.entry(test).or_default().extend(words(text).take(MAX_WORDS));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.failures.is_empty()
    }

    /// Whether it has the failure of a test whose message begins with this line.
    pub(crate) fn has(&self, test: &str, first_line: &str) -> bool {
        let Some(known) = self.failures.get(test) else { return false };
        let place = Assertion::of_message(test, first_line).place;
        let message = match place {
            Some(_) => first_line.split_once(": ").unwrap_or_default().1,
            None => first_line,
        };
        // Values are mostly in quotes or brackets.
        let wording =
            message.split(['\'', '"', '`', '(', '[', '{', '<']).next().unwrap_or_default();
        let has_words = words(wording).take(TELLING_WORDS).all(|word| known.contains(&word));
        // Some runners report only that an attempt has failed.
        (has_words || known.is_empty()) && !place.is_some_and(|(file, at)| self.is_new(file, at))
    }

    /// Whether a test has hung there, or has met its runner's timeout.
    pub(crate) fn has_hang(&self, test: &str) -> bool {
        self.failures
            .get(test)
            .is_some_and(|known| words(WORDS_OF_HANGS).any(|it| known.contains(&it)))
    }

    fn is_new(&self, file: &str, line: usize) -> bool {
        let is_meant = |path: &Path| path.ends_with(file.trim_start_matches("./"));
        self.new_lines.iter().any(|(path, lines)| is_meant(path) && lines.contains(&line))
    }
}

/// Those with digits are values.
fn words(text: &str) -> impl Iterator<Item = u32> {
    let all = text.split(|it: char| !it.is_alphanumeric());
    let steady = all.filter(|word| !word.is_empty() && !word.contains(char::is_numeric));
    steady.map(|word| crc32c::crc32c(word.as_bytes()))
}

/// A line that has only moved is an old one. Of lines that have become more, any may be the new one.
fn new_lines(old: &str, new: &str) -> BTreeSet<usize> {
    let mut added = BTreeMap::<&str, i64>::new();
    for (text, sign) in [(old, -1), (new, 1)] {
        text.lines().for_each(|line| *added.entry(line.trim()).or_default() += sign);
    }
    new.lines().zip(1..).filter(|(line, _)| added[line.trim()] > 0).map(|(_, at)| at).collect()
}

#[test]
fn a_failure_is_an_old_one_by_its_words_and_its_line() {
    let mut baseline = Baseline::default();
    let path = Path::new("/shop/lot_test.go");
    baseline.add_file(path, "draw()\ncheck(a)", "draw()\ncheck(b)\n  check(a)");
    baseline.add("TestLot".to_owned(), "lot_test.go:2: sold 7 twice: \"ann\"");
    baseline.add("TestSilent".to_owned(), "");
    baseline.add("TestStuck".to_owned(), "panic: test timed out after 10m0s");
    assert!(baseline.has_hang("TestStuck") && !baseline.has_hang("TestLot"));
    for (test, message, is_old) in [
        ("TestLot", "lot_test.go:3: sold 9 twice: \"bob\"", true),
        ("TestLot", "lot_test.go:2: sold 9 twice", false),
        ("TestLot", "lot_test.go:3: never sold", false),
        ("TestOther", "lot_test.go:3: sold 9 twice", false),
        ("TestSilent", "lot_test.go:1: anything", true),
        ("TestSilent", "lot_test.go:2: anything", false),
    ] {
        assert_eq!(baseline.has(test, message), is_old, "{test}: {message}");
    }
}

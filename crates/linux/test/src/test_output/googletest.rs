//! GoogleTest.

use super::crashes;
use super::results::{Format, TestResults};
use super::text::{message_at, until, with_rest};

const PASSED: &str = "[       OK ] ";
const FAILED: &str = "[  FAILED  ] ";
const SKIPPED: &str = "[  SKIPPED ] ";
const BEGUN: &str = "[ RUN      ] ";

pub(super) const FORMAT: Format = Format { words: &[BEGUN], read };

pub(super) fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    for (line, rest) in with_rest(lines) {
        let Some(name) = line.strip_prefix(BEGUN) else { continue };
        let output =
            until(rest, |line| [PASSED, FAILED, SKIPPED, BEGUN].iter().any(|it| line.contains(it)));
        match rest.get(output.len()) {
            Some(verdict) if verdict.contains(PASSED) => results.pass(name),
            Some(verdict) if verdict.contains(FAILED) => results.fail(name, message(output)),
            Some(verdict) if verdict.contains(SKIPPED) => {}
            _ => results.begin(name),
        }
    }
    results
}

fn message(output: &[&str]) -> Vec<String> {
    with_rest(output)
        .find_map(|(line, rest)| Some(message_at(Some(line.strip_suffix(": Failure")?), rest)))
        .unwrap_or_else(|| crashes::message(output))
}

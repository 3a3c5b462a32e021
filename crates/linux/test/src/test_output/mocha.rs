//! Mocha: a tree of verdicts, the counts, and the numbered failures.

use super::crashes::exception;
use super::results::{Format, TestResults};
use super::text::{
    Outline, indentation, is_number, numbered_title, until, with_rest, without_duration,
};

/// It follows the count that divides the verdicts from the failures.
const PASSING: &str = " passing (";

pub(super) const FORMAT: Format = Format { words: &[PASSING], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    let is_count =
        |line: &&str| line.split_once(PASSING).is_some_and(|(it, _)| is_number(it.trim()));
    let Some(counts) = lines.iter().position(is_count) else { return results };
    let mut outline = Outline::default();
    for line in lines[..counts].iter().filter(|line| line.starts_with("  ")) {
        let passed = line.trim_start().strip_prefix(['✔', '✓']);
        let name = outline.enter(line, without_duration(passed.unwrap_or(line).trim_start()));
        if passed.is_some() {
            results.pass(&name);
        }
    }
    for (line, rest) in with_rest(&lines[counts..]) {
        let Some(first) = failure_title(line) else { continue };
        let failure = [&[first], until(rest, |line| failure_title(line).is_some())].concat();
        // Each suite has a line, and the test's own title ends with a colon.
        let last_title = failure.iter().position(|line| line.ends_with(':')).unwrap_or(0);
        let (titles, error) = failure.split_at(last_title + 1);
        let name = Vec::from_iter(titles.iter().map(|title| title.trim_start())).join(" > ");
        results.fail(name.trim_end_matches(':'), exception(error));
    }
    results
}

fn failure_title(line: &str) -> Option<&str> {
    numbered_title(line).filter(|_| indentation(line) == 2)
}

//! Vitest. A test's name begins with its file.

use super::crashes::exception;
use super::results::{Format, TestResults};
use super::text::{is_number, until, with_rest};

const FAILURE: &str = " FAIL  ";
/// Other runners print `FAIL` and `✓` too, but only Vitest begins a line with one of these.
const HEADINGS: [&str; 2] = [" RUN  v", " Test Files  "];

pub(super) const FORMAT: Format = Format { words: &HEADINGS, read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    if !lines.iter().any(|line| HEADINGS.iter().any(|heading| line.starts_with(heading))) {
        return results;
    }
    for (line, rest) in with_rest(lines) {
        if let Some(name) = line.strip_prefix(FAILURE) {
            // Tests that have the same error are listed together above it.
            let others = until(rest, |line| !line.starts_with(FAILURE)).len();
            results.fail(name, exception(until(&rest[others..], |line| line.starts_with('⎯'))));
        } else if let Some(text) = line.strip_prefix(" ✓ ").filter(|it| it.contains(" > ")) {
            let timed = text.strip_suffix("ms").and_then(|it| it.rsplit_once(' '));
            results.pass(timed.filter(|(_, time)| is_number(time)).map_or(text, |(name, _)| name));
        }
    }
    results
}

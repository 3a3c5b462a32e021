//! Vitest. A test's name begins with its file.

use super::crashes::exception;
use super::results::{Format, TestResults};
use super::text::{is_number, until, with_rest};

const FAILURE: &str = " FAIL  ";

pub(super) const FORMAT: Format = Format { words: &[" RUN  v", " Test Files  "], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    let is_own = |line: &&str| line.starts_with(" RUN  v") || line.starts_with(" Test Files  ");
    if !lines.iter().any(is_own) {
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

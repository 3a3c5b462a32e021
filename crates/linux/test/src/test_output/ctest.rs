//! CMake's `ctest`. It shows what a test has printed only with `--output-on-failure`.

use super::results::{Format, TestResults};
use super::text::{is_number, until, with_rest};
use super::{crashes, googletest};

pub(super) const FORMAT: Format = Format { words: &["Start ", " sec"], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    for (line, rest) in with_rest(lines) {
        if let Some(name) = started(line) {
            results.begin(name);
        }
        match ended(line) {
            Some((name, "Passed")) => results.pass(name),
            Some((name, "Skipped" | "Not Run (Disabled)")) => results.end(name),
            Some((name, verdict)) => results.fail(name, message(verdict, rest)),
            None => {}
        }
    }
    results
}

fn started(line: &str) -> Option<&str> {
    let (number, name) =
        line.strip_prefix("  ")?.trim_start().strip_prefix("Start ")?.split_once(": ")?;
    is_number(number.trim_start()).then_some(name)
}

/// The name and the verdict in `2/3 Test #2: name ....***Failed    0.03 sec`.
fn ended(line: &str) -> Option<(&str, &str)> {
    let (text, _seconds) = line.strip_suffix(" sec")?.rsplit_once(' ')?;
    let (_number, text) = text.split_once(" Test ")?.1.split_once(": ")?;
    let (name, verdict) = text.split_once(" ..")?;
    Some((name, verdict.trim_matches(['.', '*', ' ']).trim_end_matches("***Exception:")))
}

fn message(verdict: &str, rest: &[&str]) -> Vec<String> {
    let output = until(rest, |line| {
        started(line).is_some() || ended(line).is_some() || line.contains("% tests passed")
    });
    match googletest::read(output).failed.into_iter().next() {
        Some(test) => test.message,
        None if output.iter().all(|line| line.is_empty()) => vec![verdict.to_owned()],
        None => crashes::message(output),
    }
}

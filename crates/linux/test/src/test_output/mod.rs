//! Reads which tests failed, and why, from what a test command has printed.
//!
//! A command such as `make test` does not say which framework it runs, so the text alone decides.
//! Each format has a module, which finds nothing in the output of the others.

mod crashes;
mod ctest;
mod framework_names;
mod go;
mod go_stacks;
mod googletest;
mod jest;
mod junit;
mod libtest;
mod line_patterns;
mod mocha;
mod nextest;
mod no_tests;
mod node_spec;
mod plain_text;
mod pytest;
mod results;
mod retries;
mod surefire;
mod tap;
#[cfg(test)]
mod tests;
mod text;
mod totals;
mod uncaught;
mod unittest;
mod vitest;

use plain_text::PlainText;
use results::Format;
pub(crate) use results::{FailedTest, TestResults};

/// A runner that quotes the output of other programs comes before their formats.
const FORMATS: [Format; 14] = [
    ctest::FORMAT,
    nextest::FORMAT,
    surefire::FORMAT,
    pytest::FORMAT,
    libtest::FORMAT,
    go::FORMAT,
    googletest::FORMAT,
    unittest::FORMAT,
    junit::FORMAT,
    vitest::FORMAT,
    jest::FORMAT,
    node_spec::FORMAT,
    mocha::FORMAT,
    tap::FORMAT,
];

/// A test that passes may log an exception, but none of these.
const FATAL_REPORTS: [&str; 4] =
    ["WARNING: DATA RACE", "Sanitizer: ", "Fatal Python error", " [running]:"];

/// A command's merged stdout and stderr.
pub(crate) struct TestOutput(PlainText);

impl TestOutput {
    pub(crate) fn of(lines: impl IntoIterator<Item = impl AsRef<str>>) -> TestOutput {
        TestOutput(PlainText::of(lines))
    }

    /// They are empty for an unknown format.
    pub(crate) fn results(&self) -> TestResults {
        let mut all = TestResults::default();
        for Format { words, read } in FORMATS {
            all.append(read(&self.0.lines_if_any_has(words)));
            if !all.failed.is_empty() {
                break;
            }
        }
        all
    }

    /// Whether the last word of Go's or Rust's harness is that a test has failed.
    pub(crate) fn ends_in_failure(&self) -> bool {
        let is_verdict =
            |line: &&str| matches!(*line, "PASS" | "FAIL") || line.starts_with("test result: ");
        let lines = self.0.lines_with(&["PASS", "FAIL", "test result: "]);
        lines.into_iter().rfind(is_verdict).is_some_and(|line| line.contains("FAIL"))
    }

    /// Why a program without a test framework failed: its crash, or else its last lines.
    pub(crate) fn plain_message(&self) -> Vec<String> {
        text::shorten(crashes::message(&self.0.lines()))
    }

    /// Whether the plain message is a crash or an error, and not just the last lines.
    pub(crate) fn has_crash(&self) -> bool {
        crashes::find(&self.0.lines()).is_some()
    }

    /// Whether a runtime or a sanitizer has reported a race, a leak or a fatal error.
    pub(crate) fn has_fatal_report(&self) -> bool {
        !self.0.lines_with(&FATAL_REPORTS).is_empty()
    }

    /// Whether Jest, Vitest, nyc, c8, coverage.py or pytest-cov complains of too little coverage.
    pub(crate) fn misses_coverage(&self) -> bool {
        let complaints = self.0.lines_with(&["threshold", "fail-under", "not reached"]);
        complaints.iter().any(|line| line.to_lowercase().contains("coverage"))
    }

    /// Whether a framework says that it has not got to any test.
    pub(crate) fn has_no_tests(&self) -> bool {
        no_tests::is_said_in(&self.0)
    }

    /// Whether a framework says that a file of tests has raised an error while it was imported.
    pub(crate) fn has_failed_import(&self) -> bool {
        no_tests::has_failed_import(&self.0)
    }

    /// Whether a command that has succeeded has only skipped its tests.
    pub(crate) fn has_skipped_all(&self) -> bool {
        no_tests::has_skipped_all(&self.0)
    }

    /// Whether a runner has answered for some tests from its cache, without running them.
    pub(crate) fn has_cached_results(&self) -> bool {
        totals::has_cached_results(&self.0)
    }

    /// How many tests a command that has succeeded has run, by its totals. It is 0 if it prints none.
    pub(crate) fn total(&self) -> u64 {
        totals::count(&self.0)
    }

    /// The line in which a runner says that it has retried a test.
    pub(crate) fn line_of_retry(&self) -> Option<String> {
        retries::find(&self.0).map(str::to_owned)
    }

    /// One line for each exception or panic of a thread or a task.
    pub(crate) fn uncaught(&self) -> Vec<String> {
        uncaught::find(&self.0)
    }

    /// The name of the framework, if it is one for which there is an adapter.
    pub(crate) fn adaptable_framework(&self, command: &str) -> Option<&'static str> {
        framework_names::find(command, &self.0)
    }
}

/// The test in a line of `-test.list` or `--list`.
pub(crate) fn listed_test(line: &str) -> Option<&str> {
    let is_of_go = ["Test", "Example", "Fuzz"].iter().any(|prefix| line.starts_with(prefix))
        && line.chars().all(|it| it.is_alphanumeric() || it == '_');
    line.strip_suffix(": test").or(is_of_go.then_some(line))
}

/// The message of an error that an adapter has reported as its runtime prints it, with the stack.
pub(crate) fn message_of_error(error: &str) -> Vec<String> {
    let plain = PlainText::of(error.lines());
    let lines = &plain.lines();
    text::shorten(crashes::python_traceback(lines).unwrap_or_else(|| crashes::exception(lines)))
}

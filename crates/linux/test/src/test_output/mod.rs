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

pub(crate) use results::{FailedTest, TestResults};

/// A runner that quotes the output of other programs comes before their formats.
const FORMATS: [fn(&[&str]) -> TestResults; 14] = [
    ctest::read,
    nextest::read,
    surefire::read,
    pytest::read,
    libtest::read,
    go::read,
    googletest::read,
    unittest::read,
    junit::read,
    vitest::read,
    jest::read,
    node_spec::read,
    mocha::read,
    tap::read,
];

/// The results in a command's merged stdout and stderr. They are empty for an unknown format.
pub(crate) fn read(lines: &[String]) -> TestResults {
    with_plain_text(lines, |lines| {
        let mut all = TestResults::default();
        for format in FORMATS {
            all.append(format(lines));
            if !all.failed.is_empty() {
                break;
            }
        }
        all
    })
}

/// Whether the last word of Go's or Rust's harness is that a test has failed.
pub(crate) fn ends_in_failure(lines: &[String]) -> bool {
    let is_verdict = |line: &&String| {
        matches!(line.as_str(), "PASS" | "FAIL") || line.starts_with("test result: ")
    };
    lines.iter().rfind(is_verdict).is_some_and(|line| line.contains("FAIL"))
}

/// The test in a line of `-test.list` or `--list`.
pub(crate) fn listed_test(line: &str) -> Option<&str> {
    let is_of_go = ["Test", "Example", "Fuzz"].iter().any(|prefix| line.starts_with(prefix))
        && line.chars().all(|it| it.is_alphanumeric() || it == '_');
    line.strip_suffix(": test").or(is_of_go.then_some(line))
}

/// Why a program without a test framework failed: its crash, or else its last lines.
pub(crate) fn plain_message(lines: &[String]) -> Vec<String> {
    with_plain_text(lines, |lines| text::shorten(crashes::message(lines)))
}

/// The message of an error that an adapter has reported as its runtime prints it, with the stack.
pub(crate) fn message_of_error(error: &str) -> Vec<String> {
    with_plain_text(&Vec::from_iter(error.lines().map(str::to_owned)), |lines| {
        text::shorten(crashes::python_traceback(lines).unwrap_or_else(|| crashes::exception(lines)))
    })
}

/// Whether the plain message is a crash or an error, and not just the last lines.
pub(crate) fn has_crash(lines: &[String]) -> bool {
    with_plain_text(lines, crashes::find).is_some()
}

/// Whether a framework says that it has not got to any test.
pub(crate) fn has_no_tests(lines: &[String]) -> bool {
    with_plain_text(lines, no_tests::is_said_in)
}

/// Whether a framework says that a file of tests has raised an error while it was imported.
pub(crate) fn has_failed_import(lines: &[String]) -> bool {
    with_plain_text(lines, no_tests::has_failed_import)
}

/// Whether a command that has succeeded has only skipped its tests.
pub(crate) fn has_skipped_all(lines: &[String]) -> bool {
    with_plain_text(lines, no_tests::has_skipped_all)
}

/// Whether a runner has answered for some tests from its cache, without running them.
pub(crate) fn has_cached_results(lines: &[String]) -> bool {
    with_plain_text(lines, totals::has_cached_results)
}

/// How many tests a command that has succeeded has run, by its totals. It is 0 if it prints none.
pub(crate) fn total(lines: &[String]) -> u64 {
    with_plain_text(lines, totals::count)
}

/// The line in which a runner says that it has retried a test.
pub(crate) fn line_of_retry(lines: &[String]) -> Option<String> {
    with_plain_text(lines, |lines| retries::find(lines).map(str::to_owned))
}

/// One line for each exception or panic of a thread or a task.
pub(crate) fn uncaught(lines: &[String]) -> Vec<String> {
    with_plain_text(lines, uncaught::find)
}

/// The name of the framework, if it is one for which there is an adapter.
pub(crate) fn adaptable_framework(command: &str, lines: &[String]) -> Option<&'static str> {
    with_plain_text(lines, |lines| framework_names::find(command, lines))
}

fn with_plain_text<T>(lines: &[String], read: impl FnOnce(&[&str]) -> T) -> T {
    let plain = Vec::from_iter(lines.iter().map(|line| text::without_colours(line)));
    read(&Vec::from_iter(plain.iter().map(|line| line.trim_end())))
}

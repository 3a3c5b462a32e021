//! Finds the exceptions of threads and tasks, which runtimes print and then go on without.
//!
//! # Limits
//!
//! A task of tokio panics on its test's own thread, so the output does not tell that from a panic
//! which the test catches, and both get a warning. An exception that is never printed gets none,
//! and neither does any under `pytest -p no:warnings`.

use quorate_frames::python::TRACEBACK;

use super::crashes::{exception, python_traceback};
use super::libtest::{self, PANICKED};
use super::plain_text::PlainText;
use super::text::{dedent, indented_below, until, with_rest};

const OF_THREAD: &str = "Exception in thread ";
const OF_ASYNCIO: &str = "Task exception was never retrieved";
const OF_NODE: &str = "UnhandledPromiseRejectionWarning: ";
const RULE_OF_VITEST: &str = "⎯";
/// These lines have all that is known: a handler of Go's HTTP server, and a thread of Ruby.
const OF_OTHERS: [&str; 2] = ["http: panic serving ", "terminated with exception"];
/// An empty line or a description of the task may come before Python's traceback.
const MAX_LINES_BEFORE_TRACEBACK: usize = 2;

/// The first line of each message, which begins with its place if that is known.
pub(super) fn find(text: &PlainText) -> Vec<String> {
    let words = [&[OF_THREAD, OF_ASYNCIO, OF_NODE, RULE_OF_VITEST, PANICKED][..], &OF_OTHERS];
    let lines = &text.lines_if_any_has(&words.concat());
    let exceptions = with_rest(lines).filter_map(|(line, rest)| exception_at(line, rest));
    let messages = exceptions.chain(libtest::stray_panics(lines));
    messages.filter_map(|message| message.into_iter().next()).collect()
}

/// Another thread may have begun the line, as with the dots of a runner's progress.
fn exception_at(line: &str, rest: &[&str]) -> Option<Vec<String>> {
    let from = |marker: &str| Some(&line[line.find(marker)?..]);
    let with_stack = |text| exception(&[&[text][..], indented_below("", rest)].concat());
    if let Some((thread, text)) = java_thread(line) {
        // That of the main thread ends its program, so somebody has judged the exit code.
        (thread != "main").then(|| with_stack(text))
    } else if let Some(heading) = from(OF_THREAD).or_else(|| from(OF_ASYNCIO)) {
        first_traceback(rest).or_else(|| Some(vec![heading.trim_end_matches(':').to_owned()]))
    } else if let Some((_, text)) = line.split_once(OF_NODE) {
        // A second warning only explains the first.
        (!text.starts_with("Unhandled promise rejection.")).then(|| with_stack(text))
    } else if is_heading_of_vitest(line) {
        Some(exception(until(rest, str::is_empty)))
    } else {
        OF_OTHERS.into_iter().find_map(from).map(|text| vec![text.to_owned()])
    }
}

/// Splits `Exception in thread "name" text`.
fn java_thread(line: &str) -> Option<(&str, &str)> {
    line.split_once(OF_THREAD)?.1.strip_prefix('"')?.split_once("\" ")
}

fn first_traceback(lines: &[&str]) -> Option<Vec<String>> {
    let mut near = lines.iter().take(MAX_LINES_BEFORE_TRACEBACK + 1);
    let start = near.position(|line| line.trim_start().starts_with(TRACEBACK))?;
    let frames = indented_below(lines[start], &lines[start + 1..]).len();
    python_traceback(&dedent(lines.get(start..=start + frames + 1)?))
}

fn is_heading_of_vitest(line: &str) -> bool {
    line.starts_with(RULE_OF_VITEST)
        && matches!(line.trim_matches(['⎯', ' ']), "Unhandled Rejection" | "Uncaught Exception")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(output: &str) -> Vec<String> {
        find(&PlainText::of(output.lines()))
    }

    #[test]
    fn each_runtimes_exception_is_named_with_its_place() {
        for (output, expected) in [
            (
                "Exception in thread \"pool-1\" a.Late: x\n\tat a.B.run(B.java:7)\nOK (1 test)",
                "B.java:7: a.Late: x",
            ),
            (
                "(node:9) UnhandledPromiseRejectionWarning: Error: x\n    at f (/a/b.js:3:9)\n\
                 (node:9) UnhandledPromiseRejectionWarning: Unhandled promise rejection. This",
                "/a/b.js:3:9: Error: x",
            ),
            (
                "⎯⎯ Unhandled Rejection ⎯⎯\nError: x\n ❯ a.test.js:1:32\n",
                "a.test.js:1:32: Error: x",
            ),
            (".Exception in thread Thread-1:\nTraceback (most rec", "Exception in thread Thread-1"),
        ] {
            assert_eq!(found(output), [expected]);
        }
    }

    #[test]
    fn a_panic_that_is_not_captured_belongs_to_the_open_test() {
        let panic = "thread '<unnamed>' (7) panicked at lib.rs:4:5:\nno seat\n\nok";
        assert_eq!(found(&format!("test a ... \n{panic}")), ["lib.rs:4:5: no seat"]);
        assert!(found(&format!("test a - should panic ... \n{panic}")).is_empty());
        assert_eq!(found(&format!("test a - should panic ... ok\n{panic}")).len(), 1);
    }
}

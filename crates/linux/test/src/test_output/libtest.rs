//! Rust's own test harness, as `cargo test` runs it.

use std::collections::BTreeSet;

use quorate_frames::rust;

use super::crashes;
use super::results::{Format, TestResults};
use super::text::{until, with_rest};

pub(super) const PANICKED: &str = "panicked";
const SHOULD_PANIC: &str = " - should panic";

pub(super) const FORMAT: Format = Format { words: &["test ", " stdout ----", " --- FAILED"], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    for (line, rest) in with_rest(lines) {
        if let Some(name) = captured_output_of(line) {
            // `--show-output` prints such sections for tests that have passed too.
            if !results.passed.iter().any(|passed| passed == name) || has_failed(&results, name) {
                let output =
                    until(rest, |it| it == "failures:" || captured_output_of(it).is_some());
                results.fail(name, message(output));
            }
        } else if let Some(name) = line.strip_suffix(" --- FAILED") {
            results.fail(name, Vec::new());
        } else if line.starts_with("test result: ") {
            results.unfinished.clear();
        } else if let Some(progress) = line.strip_prefix("test ") {
            read_progress(&mut results, progress, rest);
        }
    }
    // With `--nocapture` and several threads, only a thread's name ties its panic to a test.
    for (line, rest) in with_rest(lines) {
        if let Some(name) = panicked_thread(line).filter(|name| has_failed(&results, name)) {
            results.fail(name, crashes::rust_panic(line, rest).unwrap_or_default());
        }
    }
    results
}

/// The panics that belong to no test which has failed or should panic. A task of tokio panics on its
/// test's own thread, so the output does not tell it from a panic that the test has caught.
pub(super) fn stray_panics(lines: &[&str]) -> Vec<Vec<String>> {
    let failed = read(lines).failed;
    let marked = lines.iter().filter_map(|it| it.strip_prefix("test ")?.split_once(SHOULD_PANIC));
    let mut expected = BTreeSet::from_iter(marked.map(|(name, _)| name));
    expected.extend(failed.iter().map(|test| test.name.as_str()));
    // A panic there ends its program, so somebody has judged the exit code.
    expected.insert("main");
    let mut open_test = None;
    let mut panics = Vec::new();
    for (line, rest) in with_rest(lines) {
        if let Some((name, after)) = progress_of(line) {
            let has_ended = matches!(after, " ok" | " FAILED") || after.starts_with(" ignored");
            open_test = (!has_ended).then_some(name);
        } else if line == "ok" || line.starts_with("test result: ") {
            open_test = None;
        }
        open_test = captured_output_of(line).or(open_test);
        let Some(thread) = panicked_thread(line) else { continue };
        // A panic that is not captured goes to stderr, before the line of its test is complete.
        let test = open_test.or_else(|| Some(rest.iter().find_map(|it| progress_of(it))?.0));
        if !expected.contains(thread) && !test.is_some_and(|name| expected.contains(name)) {
            panics.extend(crashes::rust_panic(line, rest));
        }
    }
    panics
}

/// Splits `test name ... ok`.
fn progress_of(line: &str) -> Option<(&str, &str)> {
    let (name, after) = line.strip_prefix("test ")?.split_once(" ...")?;
    Some((name.trim_end_matches(SHOULD_PANIC), after))
}

fn panicked_thread(line: &str) -> Option<&str> {
    Some(line.contains(PANICKED).then(|| rust::panic(line))??.thread)
}

fn has_failed(results: &TestResults, name: &str) -> bool {
    results.failed.iter().any(|test| test.name == name)
}

fn captured_output_of(line: &str) -> Option<&str> {
    line.strip_prefix("---- ")?.strip_suffix(" stdout ----")
}

fn read_progress(results: &mut TestResults, progress: &str, rest: &[&str]) {
    if let Some((name, _)) = progress.split_once(" has been running for over ") {
        return results.begin(name);
    }
    let Some((name, first)) = progress.split_once(" ...") else { return };
    let name = name.trim_end_matches(SHOULD_PANIC);
    // Output that is not captured comes between the name and the verdict.
    let lines = [&[first.trim_start()], until(rest, |line| line.starts_with("test "))].concat();
    let output = until(&lines, |it| matches!(it, "ok" | "FAILED") || it.starts_with("ignored"));
    match lines.get(output.len()) {
        Some(&"ok") => results.pass(name),
        Some(&"FAILED") => results.fail(name, message(output)),
        Some(_) => results.skip(name),
        None => results.begin(name),
    }
}

fn message(output: &[&str]) -> Vec<String> {
    crashes::rust_panics(output).unwrap_or_else(|| crashes::message(output))
}

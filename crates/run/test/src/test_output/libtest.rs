//! Rust's own test harness, as `cargo test` runs it.

use super::crashes;
use super::results::TestResults;
use super::text::{until, with_rest};

pub(super) fn read(lines: &[&str]) -> TestResults {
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
        let thread = line.strip_prefix("thread '").and_then(|it| it.split('\'').next());
        if let Some(name) = thread.filter(|name| has_failed(&results, name)) {
            results.fail(name, crashes::rust_panic(line, rest).unwrap_or_default());
        }
    }
    results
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
    let name = name.trim_end_matches(" - should panic");
    // Output that is not captured comes between the name and the verdict.
    let lines = [&[first.trim_start()], until(rest, |line| line.starts_with("test "))].concat();
    let output = until(&lines, |it| matches!(it, "ok" | "FAILED") || it.starts_with("ignored"));
    match lines.get(output.len()) {
        Some(&"ok") => results.pass(name),
        Some(&"FAILED") => results.fail(name, message(output)),
        Some(_) => {}
        None => results.begin(name),
    }
}

fn message(output: &[&str]) -> Vec<String> {
    crashes::rust_panics(output).unwrap_or_else(|| crashes::message(output))
}

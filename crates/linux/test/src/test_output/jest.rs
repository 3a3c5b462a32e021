//! Jest: for each file a verdict, perhaps a tree of its tests, and its failures.

use super::crashes::exception;
use super::results::{Format, TestResults};
use super::text::{Outline, indented_below, with_rest, without_duration};

pub(super) const FORMAT: Format = Format { words: &["PASS ", "FAIL "], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    let mut outline = Outline::default();
    let mut current_file = None;
    for (line, rest) in with_rest(lines) {
        if let Some(("PASS" | "FAIL", file)) = line.trim_start().split_once(' ') {
            current_file = Some(without_duration(file.trim_start()));
        }
        let Some(file) = current_file.filter(|_| line.starts_with("  ")) else { continue };
        let error = || exception(indented_below(line, rest));
        match line.trim_start().split_once(' ') {
            Some(("●", "Console")) => {}
            Some(("●", "Test suite failed to run")) => results.fail(file, error()),
            Some(("●", name)) => results.fail(&name.replace(" › ", " > "), error()),
            Some(("✓", title)) => results.pass(&outline.enter(line, without_duration(title))),
            _ => drop(outline.enter(line, line.trim_start())),
        }
    }
    results
}

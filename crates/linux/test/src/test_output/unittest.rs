//! Python's unittest.

use super::crashes::python_traceback;
use super::results::{Format, TestResults};
use super::text::{until, with_rest};

pub(super) const FORMAT: Format = Format { words: &[" ("], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    for (line, rest) in with_rest(lines) {
        if let Some(name) = full_name(line) {
            // With `-v`, a docstring or the test's output moves the verdict to a later line.
            let own = [&[line], until(rest, |line| full_name(line).is_some())].concat();
            results.unfinished.clear();
            if own.iter().any(|line| line.ends_with(" ... ok") || *line == "ok") {
                results.pass(&name);
            } else if own.iter().take(2).any(|line| line.ends_with(" ...")) {
                results.begin(&name);
            }
        } else if is_rule(line) {
            results.unfinished.clear();
            if let Some((name, message)) = failure(rest) {
                results.fail(&name, message);
            }
        }
    }
    results
}

fn is_rule(line: &str) -> bool {
    line.len() == 70 && line.trim_matches(['=', '-']).is_empty()
}

fn failure(lines: &[&str]) -> Option<(String, Vec<String>)> {
    let heading = lines.first()?;
    let name = full_name(heading.strip_prefix("FAIL: ").or(heading.strip_prefix("ERROR: "))?)?;
    let traceback = lines.split(|line| is_rule(line)).nth(1)?;
    Some((name, python_traceback(traceback).unwrap_or_default()))
}

/// Reads `test (module.Class)`. Since Python 3.11 the brackets have the test's name too.
fn full_name(text: &str) -> Option<String> {
    let (test, rest) = text.split_once(" (")?;
    let (path, _) = rest.split_once(')')?;
    let is_name = |name: &str| !name.contains(' ') && !name.starts_with(char::is_numeric);
    let suffix = format!(".{test}");
    (is_name(test) && is_name(path)).then(|| path.trim_end_matches(&suffix).to_owned() + &suffix)
}

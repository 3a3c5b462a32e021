//! `cargo nextest run`. A test's name begins with that of its binary.

use super::crashes;
use super::results::{Format, TestResults};
use super::text::{dedent, until, with_rest};

pub(super) const FORMAT: Format = Format { words: &[" ["], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    for (line, rest) in with_rest(lines) {
        match status(line) {
            Some(("PASS" | "LEAK", name)) => results.pass(name),
            Some(("START" | "SLOW" | "TERMINATING", name)) => results.begin(name),
            Some((status, name)) if is_failure(status) => {
                results.fail(name, stderr_message(rest));
                results.fail(name, vec![status.to_owned()]);
            }
            _ => {}
        }
    }
    results
}

fn is_failure(status: &str) -> bool {
    status.contains("FAIL") || status.starts_with("SIG") || matches!(status, "TIMEOUT" | "ABORT")
}

/// Splits `FAIL [   0.141s] (2/3) binary test`.
fn status(line: &str) -> Option<(&str, &str)> {
    let (status, rest) = line.strip_prefix(' ')?.split_once(" [")?;
    let (time, name) = rest.split_once("] ")?;
    if !time.chars().all(|c| c.is_ascii_digit() || " >.s".contains(c)) {
        return None;
    }
    let counted = name.strip_prefix('(').and_then(|it| it.split_once(") "));
    Some((status.rsplit(' ').next()?, counted.map_or(name, |(_, name)| name).trim_start()))
}

fn stderr_message(rest: &[&str]) -> Vec<String> {
    let is_end = |line: &str| line.starts_with("─────") || line.trim_start().starts_with("Cancel");
    let output = until(rest, |line| status(line).is_some() || is_end(line));
    with_rest(output)
        .find(|(line, _)| line.contains("stderr ───") || line.contains(" STDERR: "))
        .map_or(Vec::new(), |(_, stderr)| crashes::message(&dedent(stderr)))
}

//! JUnit without a build tool: the console launcher of JUnit 5, and `JUnitCore` of JUnit 4.

use super::crashes::exception;
use super::results::{Format, TestResults};
use super::text::{indented_below, numbered_title, until, with_rest};

pub(super) const FORMAT: Format = Format { words: &["JUnit version ", "Failures (", "╷"], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    for (line, rest) in with_rest(lines) {
        if line.starts_with("JUnit version ") {
            read_numbered_failures(&mut results, until(rest, |line| line == "FAILURES!!!"));
        } else if line.starts_with("Failures (") {
            read_launcher_failures(&mut results, indented_below(line, rest));
        } else if line == "╷" {
            read_tree(&mut results, until(rest, str::is_empty));
        }
    }
    results
}

/// Turns JUnit 4's `method(package.Class)` into `package.Class.method`.
pub(super) fn full_name(name: &str) -> String {
    match name.strip_suffix(')').and_then(|it| it.rsplit_once('(')) {
        // In JUnit 5's `package.Class.method(Type)`, the brackets have the parameters.
        Some((method, class)) if !method.contains('.') => format!("{class}.{method}"),
        _ => name.to_owned(),
    }
}

fn read_numbered_failures(results: &mut TestResults, lines: &[&str]) {
    for (line, rest) in with_rest(lines).skip_while(|(line, _)| !line.starts_with("There w")) {
        if let Some(name) = numbered_title(line) {
            let error = until(rest, |line| numbered_title(line).is_some());
            results.fail(&full_name(name), exception(error));
        }
    }
}

fn read_launcher_failures(results: &mut TestResults, lines: &[&str]) {
    for (line, rest) in with_rest(lines).filter(|(line, _)| !line.starts_with("   ")) {
        let Some((_engine, path)) = line.split_once(':') else { continue };
        let error = with_rest(indented_below(line, rest))
            .find_map(|(line, rest)| Some([&[line.strip_prefix("    => ")?], rest].concat()));
        results.fail(&path.replace(':', "."), exception(&error.unwrap_or_default()));
    }
}

/// The tree's roots are the engines, and its leaves are the tests.
fn read_tree(results: &mut TestResults, lines: &[&str]) {
    let nodes = lines.iter().filter_map(|line| line.split_once("─ "));
    let nodes = Vec::from_iter(nodes.map(|(branches, text)| (branches.chars().count() / 3, text)));
    let mut path = Vec::new();
    for (index, (depth, text)) in nodes.iter().enumerate() {
        path.truncate(*depth);
        path.push(text.trim_end_matches(" ✔"));
        let is_leaf = nodes.get(index + 1).is_none_or(|(next, _)| next <= depth);
        if is_leaf && path.len() > 1 && text.ends_with(" ✔") {
            results.pass(&path[1..].join("."));
        }
    }
}

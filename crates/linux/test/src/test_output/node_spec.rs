//! The reporter `spec` of `node --test`: a tree of verdicts, and then the failures by their titles.

use super::crashes::exception;
use super::results::{Format, TestResults};
use super::text::{Outline, indented_below, until, with_rest, without_duration};

pub(super) const FORMAT: Format = Format { words: &["ℹ tests ", "▶ "], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    if !lines.iter().any(|line| line.starts_with("ℹ tests ") || line.starts_with("▶ ")) {
        return results;
    }
    let tree = until(lines, |line| line == "✖ failing tests:");
    let mut outline = Outline::default();
    for (line, rest) in with_rest(tree) {
        let Some((mark @ ("▶" | "✔" | "✖"), text)) = line.trim_start().split_once(' ') else {
            continue;
        };
        let title = without_duration(text);
        let name = outline.enter(line, title);
        let is_suite = results.unfinished.contains(&name);
        // The duration tells apart the tests that have the same title.
        let listed = with_rest(&lines[tree.len()..]).find(|(it, _)| *it == line.trim_start());
        match (mark, listed) {
            _ if text.contains("ms) # ") => results.skip(&name),
            ("✖", Some((line, rest))) => {
                results.fail(&name, exception(indented_below(line, rest)))
            }
            _ if is_suite => results.end(&name),
            ("✖", None) => results.fail(&name, exception(indented_below(line, rest))),
            ("✔", _) => results.pass(&name),
            _ => results.begin(&name),
        }
    }
    results
}

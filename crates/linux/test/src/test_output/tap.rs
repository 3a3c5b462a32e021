//! The Test Anything Protocol. In `node --test` each `ok` is a test. In tape it is an assertion, and
//! the comment before it names the test.

use super::crashes::own_place;
use super::results::{Format, TestResults};
use super::text::{Outline, indented_below, is_number, message_at, until, with_rest};

pub(super) const FORMAT: Format = Format { words: &["# Subtest: ", "ok "], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    let mut outline = Outline::default();
    let mut comment = None;
    for (line, rest) in with_rest(lines) {
        if let Some(title) = line.trim_start().strip_prefix("# Subtest: ") {
            results.begin(&outline.enter(line, title));
        } else if let Some(title) = line.strip_prefix("# ") {
            comment = Some(title);
        } else if let Some((is_ok, text)) = test_point(line) {
            let (text, directive) = text.split_once(" # ").unwrap_or((text, ""));
            let name = outline.enter(line, text.strip_prefix("- ").or(comment).unwrap_or(text));
            let yaml = until(indented_below(line, rest), |line| test_point(line).is_some());
            let is_excused =
                ["SKIP", "TODO"].iter().any(|it| directive.to_uppercase().starts_with(it));
            let is_parent = field(yaml, "failureType") == ["subtestsFailed"]
                || (is_ok && field(yaml, "type") == ["suite"]);
            if is_excused {
                results.skip(&name);
            } else if is_parent {
                results.end(&name);
            } else if is_ok {
                results.pass(&name);
            } else {
                results.fail(&name, message(text.trim_start_matches("- "), yaml));
            }
        }
    }
    results
}

/// Splits `not ok 3 text`.
fn test_point(line: &str) -> Option<(bool, &str)> {
    let line = line.trim_start();
    let (number, text) = line.trim_start_matches("not ").strip_prefix("ok ")?.split_once(' ')?;
    is_number(number).then_some((line.starts_with("ok"), text))
}

fn message(description: &str, yaml: &[&str]) -> Vec<String> {
    let place = own_place(yaml);
    let place = place.as_deref().or(field(yaml, "location").first().copied());
    let error = field(yaml, "error");
    if !error.is_empty() {
        return message_at(place, &error);
    }
    let mut message = message_at(place, &[description]);
    for key in ["expected", "actual"] {
        message.extend(field(yaml, key).first().map(|value| format!("{key}: {}", value.trim())));
    }
    message
}

/// The lines of a value. tape's block only looks like YAML, so a parser would refuse it.
fn field<'a>(yaml: &'a [&'a str], key: &str) -> Vec<&'a str> {
    let value = with_rest(yaml).find_map(|(line, rest)| {
        match line.trim_start().strip_prefix(key)?.strip_prefix(": ")?.trim_start() {
            "|-" | "|" => Some(indented_below(line, rest).to_vec()),
            value => Some(vec![value.trim_matches('\'')]),
        }
    });
    value.unwrap_or_default()
}

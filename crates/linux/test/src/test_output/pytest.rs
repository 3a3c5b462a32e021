//! pytest. Its summary has the tests' full names, and the sections above it have their messages.

use quorate_frames::{is_place, python};

use super::crashes::python_traceback;
use super::results::{Format, TestResults};
use super::text::{message_at, until, with_rest};

pub(super) const FORMAT: Format = Format {
    words: &["test session starts", "FAILURES", "ERRORS", "short test summary info"],
    read,
};

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    let mut sections = Vec::new();
    let mut part = "";
    for (line, rest) in with_rest(lines) {
        part = heading(line, '=').unwrap_or(part);
        match part {
            "test session starts" => read_progress(&mut results, line),
            "FAILURES" | "ERRORS" => sections.extend(section(line, rest)),
            "short test summary info" => read_summary(&mut results, line, &mut sections, lines),
            _ => {}
        }
    }
    if part != "test session starts" {
        results.unfinished.clear();
    }
    // An option such as `-rs` keeps the failures out of the summary.
    for section in sections {
        let known =
            results.failed.iter().map(|test| &test.name).find(|it| title_of(it) == section.title);
        let name = known.map_or(section.title, String::as_str).to_owned();
        results.fail(&name, section.message);
    }
    results
}

struct Section<'a> {
    title: &'a str,
    message: Vec<String>,
}

/// The text between two rules of this character.
fn heading(line: &str, rule: char) -> Option<&str> {
    let inner = line.strip_prefix(rule)?.strip_suffix(rule)?.trim_matches(rule);
    inner.strip_prefix(' ')?.strip_suffix(' ').filter(|text| !text.starts_with("_ "))
}

/// Reads a line of `-v`, where pytest-xdist puts the verdict before the name.
fn read_progress(results: &mut TestResults, line: &str) {
    if !line.contains(".py::") {
        return;
    }
    for verdict in [" PASSED", " FAILED", " ERROR", " SKIPPED", " XFAIL", " XPASS"] {
        let Some((before, after)) = line.rsplit_once(verdict) else { continue };
        let name = if line.starts_with("[gw") { after.trim_start() } else { before };
        return match verdict {
            " PASSED" => results.pass(name),
            " FAILED" | " ERROR" => results.fail(name, Vec::new()),
            _ => results.end(name),
        };
    }
    results.begin(split_name(line).0);
}

/// Splits after a test's name, which has spaces only within its parameters.
fn split_name(text: &str) -> (&str, &str) {
    let has_parameters = text.split(' ').next().is_some_and(|word| word.contains('['));
    let end = if has_parameters { text.find("] ").map(|at| at + 1) } else { text.find(' ') };
    text.split_at(end.unwrap_or(text.len()))
}

fn section<'a>(line: &'a str, rest: &[&str]) -> Option<Section<'a>> {
    let title = heading(line, '_')?;
    let body = until(rest, |line| "_=-".chars().any(|rule| heading(line, rule).is_some()));
    if let Some(title) = title.strip_prefix("[doctest] ") {
        return Some(Section { title, message: doctest_message(body) });
    }
    let phases = ["ERROR at setup of ", "ERROR at teardown of ", "ERROR collecting "];
    let title = phases.iter().find_map(|phase| title.strip_prefix(phase)).unwrap_or(title);
    let title = match split_name(title) {
        // The message and the parameters of a subtest follow the title of its test.
        (test, rest) if rest.starts_with(" [") || rest.starts_with(" (") => test,
        _ => title,
    };
    let places = body.iter().filter(|line| !line.starts_with([' ', '>']) && !is_error(line));
    let places = places.filter_map(|line| line.split(' ').next()?.strip_suffix(':'));
    let places = Vec::from_iter(places.filter(|it| is_place(it)).map(str::to_owned));
    // Of chained exceptions, the last one has failed the test.
    let message = match body.split(|line| !is_error(line)).rfind(|error| !error.is_empty()) {
        Some(error) => {
            let text = Vec::from_iter(error.iter().map(|line| &line[1..]));
            message_at(python::place_of_crash(&places), &text)
        }
        None => python_traceback(body).unwrap_or_else(|| message_at(None, body)),
    };
    Some(Section { title, message })
}

/// The numbered lines of the example come first, then what is wrong, and last the place.
fn doctest_message(body: &[&str]) -> Vec<String> {
    let is_end =
        |line: &str| line.ends_with(": DocTestFailure") || line.ends_with(": UnexpectedException");
    let report = until(body, is_end);
    let place = body.get(report.len()).and_then(|line| Some(line.rsplit_once(": ")?.0));
    let is_verdict = |line: &str| {
        ["Expected", "Differences", "UNEXPECTED EXCEPTION"].iter().any(|it| line.starts_with(it))
    };
    let verdict = &report[until(report, is_verdict).len()..];
    let verdict = until(verdict, |line| line.starts_with(python::TRACEBACK));
    // One line of each output fits into the headline.
    let joined = Vec::from_iter(verdict.iter().map(|line| line.trim()).filter(|it| !it.is_empty()));
    match joined.len() {
        ..=4 => message_at(place, &[&joined.join(" ")]),
        _ => message_at(place, verdict),
    }
}

fn is_error(line: &str) -> bool {
    line == "E" || line.starts_with("E ")
}

/// The section of `file.py::Class::test[parameters]` is called `Class.test[parameters]`.
fn title_of(name: &str) -> String {
    let (path, parameters) = name.split_at(name.find('[').unwrap_or(name.len()));
    path.split_once("::").map_or(path, |(_, test)| test).replace("::", ".") + parameters
}

fn read_summary(
    results: &mut TestResults,
    line: &str,
    sections: &mut Vec<Section<'_>>,
    lines: &[&str],
) {
    match failed_subtest(line).map(|text| ("FAILED", text)).or(line.split_once(' ')) {
        Some(("PASSED", name)) => results.pass(name),
        Some(("FAILED" | "ERROR", text)) => {
            let (name, reason) = split_name(text);
            let title = title_of(name);
            let message = match sections.iter().position(|section| section.title == title) {
                Some(index) => sections.remove(index).message,
                None => Vec::from_iter(reason.strip_prefix(" - ").map(|it| with_place(it, lines))),
            };
            results.fail(name, message);
        }
        _ => {}
    }
}

/// What follows the description in `SUBFAILED[message] (i=1) file.py::test - reason`.
fn failed_subtest(line: &str) -> Option<&str> {
    let (before, _) = line.split_once(".py::").filter(|_| line.starts_with("SUBFAIL"))?;
    Some(&line[before.rfind(' ')? + 1..])
}

/// `--tb=line` prints the reason with its place, but without the test's name.
fn with_place(reason: &str, lines: &[&str]) -> String {
    let start = reason.trim_end_matches("...");
    let has_place = |line: &&str| {
        line.split_once(": ")
            .is_some_and(|(place, text)| is_place(place) && text.starts_with(start))
    };
    lines.iter().copied().find(has_place).unwrap_or(reason).to_owned()
}

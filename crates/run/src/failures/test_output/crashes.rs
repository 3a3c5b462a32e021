//! Turns a panic, a traceback or an exception into a message with the place in the project's code.

use super::go_stacks;
use super::text::{MAX_MESSAGE_LINES, indented_below, is_place, message_at, until, with_rest};
use crate::failures::printed_errors::PrintedErrors;

/// The packages of the JDK, of test frameworks and of assertion libraries.
const JAVA_LIBRARIES: [&str; 11] = [
    "java.",
    "jdk.",
    "sun.",
    "junit.",
    "org.junit.",
    "org.testng.",
    "org.hamcrest.",
    "org.assertj.",
    "org.mockito.",
    "org.awaitility.",
    "org.apache.maven.surefire.",
];

/// The crash in the output of a program in any language, or else its last lines.
pub(super) fn message(lines: &[&str]) -> Vec<String> {
    go_stacks::crash(lines)
        .or_else(|| go_stacks::data_race(lines))
        .or_else(|| rust_panics(lines))
        .or_else(|| python_traceback(lines))
        .or_else(|| uncaught_exception(lines))
        .or_else(|| fatal_error(lines))
        .unwrap_or_else(|| {
            let printed = Vec::from_iter(lines.iter().copied().filter(|line| !line.is_empty()));
            message_at(None, &printed[printed.len().saturating_sub(MAX_MESSAGE_LINES)..])
        })
}

/// All panics in their order, since a thread that joins a failed one only repeats that it failed.
pub(super) fn rust_panics(lines: &[&str]) -> Option<Vec<String>> {
    let panics = with_rest(lines).filter_map(|(line, rest)| rust_panic(line, rest));
    Some(Vec::from_iter(panics.flatten())).filter(|message| !message.is_empty())
}

pub(super) fn rust_panic(line: &str, rest: &[&str]) -> Option<Vec<String>> {
    let (_, place) = line.split_once("thread '")?.1.split_once(" panicked at ")?;
    // Before Rust 1.73 the text was on the same line.
    let Some(place) = place.strip_suffix(':') else { return Some(vec![place.to_owned()]) };
    let ends = ["note: run with", "stack backtrace:", "thread '", "FAILED"];
    let text = until(rest, |it| {
        it.is_empty() || it.contains(" ... ") || ends.iter().any(|end| it.starts_with(end))
    });
    Some(message_at(Some(place), text))
}

/// The last traceback, which is the one that nothing has handled.
pub(super) fn python_traceback(lines: &[&str]) -> Option<Vec<String>> {
    let (heading, rest) =
        with_rest(lines).rfind(|(line, _)| line.starts_with("Traceback (most"))?;
    let frames = indented_below(heading, rest);
    let places = Vec::from_iter(frames.iter().filter_map(|frame| {
        let (file, rest) = frame.trim_start().strip_prefix("File \"")?.split_once("\", line ")?;
        Some(format!("{file}:{}", rest.split(',').next()?))
    }));
    Some(message_at(innermost_python_place(&places), &rest[frames.len()..]))
}

/// Prefers the project's files to the standard library and to installed packages.
pub(super) fn innermost_python_place(places: &[String]) -> Option<&str> {
    let own = places.iter().rfind(|place| !place.contains("/lib/python"));
    own.or(places.last()).map(String::as_str)
}

fn uncaught_exception(lines: &[&str]) -> Option<Vec<String>> {
    let java = || lines.iter().position(|line| line.starts_with("Exception in thread "));
    // Node underlines the source line that threw, and ends with its version.
    let node = || {
        let end = lines.iter().position(|line| line.starts_with("Node.js v"))?;
        Some(lines[..end].iter().rposition(|line| line.trim_start().starts_with('^'))? + 1)
    };
    java().or_else(node).map(|start| exception(&lines[start..]))
}

/// An exception of Java or JavaScript: its text, then its frames, then its causes.
pub(super) fn exception(lines: &[&str]) -> Vec<String> {
    let text = until(lines, |line| frame_place(line).is_some() || line.starts_with("\tat "));
    let frames = &lines[text.len()..];
    let text = Vec::from_iter(text.iter().copied().filter(|line| !is_source_excerpt(line)));
    let mut message = message_at(own_place(frames), &text);
    let causes = frames.iter().map(|line| line.trim()).filter(|it| it.starts_with("Caused by: "));
    message.extend(causes.map(str::to_owned));
    message
}

/// The place of the innermost frame that is in no library.
pub(super) fn own_place<'a>(frames: &[&'a str]) -> Option<&'a str> {
    frames.iter().find_map(|frame| {
        let place = frame_place(frame)?;
        let function = frame.trim_start().trim_start_matches("at ");
        let is_library = JAVA_LIBRARIES.iter().any(|package| function.starts_with(package))
            || place.starts_with("node:")
            || place.contains("node_modules/");
        (!is_library).then_some(place)
    })
}

fn frame_place(line: &str) -> Option<&str> {
    let frame = line.strip_prefix([' ', '\t'])?.trim_start().trim_end_matches(" {");
    let place = match frame.strip_suffix(')') {
        Some(call) => call.rsplit_once('(')?.1,
        None => frame.strip_prefix("at ").or(frame.strip_prefix("❯ "))?.rsplit(' ').next()?,
    };
    (is_place(place) || place.starts_with("node:")).then(|| place.trim_start_matches("file://"))
}

/// Whether a line is like `> 4 | code`, which Jest prints between the text and the frames.
fn is_source_excerpt(line: &str) -> bool {
    line.trim_start_matches(|c: char| c.is_ascii_digit() || " >".contains(c)).starts_with('|')
}

fn fatal_error(lines: &[&str]) -> Option<Vec<String>> {
    let mut errors = PrintedErrors::default();
    lines.iter().for_each(|line| errors.push(line));
    errors.most_telling().last().map(|error| error.lines.clone())
}

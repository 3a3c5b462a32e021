//! Turns a panic, a traceback or an exception into a message with the place in the project's code.

use quorate_frames::{frame_of_exception, place_of_crash, python};
use quorate_run_core::failures::printed_errors::PrintedErrors;

use super::go_stacks;
use super::text::{MAX_MESSAGE_LINES, indented_below, message_at, until, with_rest};

/// The crash in the output of a program in any language, or else its last lines.
pub(super) fn message(lines: &[&str]) -> Vec<String> {
    find(lines).unwrap_or_else(|| {
        let printed = Vec::from_iter(lines.iter().copied().filter(|line| !line.is_empty()));
        message_at(None, &printed[printed.len().saturating_sub(MAX_MESSAGE_LINES)..])
    })
}

pub(super) fn find(lines: &[&str]) -> Option<Vec<String>> {
    go_stacks::crash(lines)
        .or_else(|| go_stacks::data_race(lines))
        .or_else(|| rust_panics(lines))
        .or_else(|| python_traceback(lines))
        .or_else(|| uncaught_exception(lines))
        .or_else(|| fatal_error(lines))
}

/// All panics in their order, since a thread that joins a failed one only repeats that it failed.
pub(super) fn rust_panics(lines: &[&str]) -> Option<Vec<String>> {
    let panics = with_rest(lines).filter_map(|(line, rest)| rust_panic(line, rest));
    Some(Vec::from_iter(panics.flatten())).filter(|message| !message.is_empty())
}

pub(super) fn rust_panic(line: &str, rest: &[&str]) -> Option<Vec<String>> {
    let place = quorate_frames::rust::panic(line)?.place;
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
        with_rest(lines).rfind(|(line, _)| line.starts_with(python::TRACEBACK))?;
    let frames = indented_below(heading, rest);
    let places = Vec::from_iter(frames.iter().filter_map(|line| Some(python::frame(line)?.place)));
    Some(message_at(python::place_of_crash(&places), &rest[frames.len()..]))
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
    let text = until(lines, |line| frame_of_exception(line).is_some() || line.starts_with("\tat "));
    let frames = &lines[text.len()..];
    let text = Vec::from_iter(text.iter().copied().filter(|line| !is_source_excerpt(line)));
    let mut message = message_at(own_place(frames).as_deref(), &text);
    let causes = frames.iter().map(|line| line.trim()).filter(|it| it.starts_with("Caused by: "));
    message.extend(causes.map(str::to_owned));
    message
}

pub(super) fn own_place(frames: &[&str]) -> Option<String> {
    place_of_crash(frames.iter().copied().filter_map(frame_of_exception))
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

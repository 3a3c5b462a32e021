//! Finds the stack traces of Go, Java, Node, Python and Rust in what the nodes print, so that an
//! explanation can show each as one step.

use std::collections::BTreeMap;
use std::ops::Range;

use quorate_frames::python::{self, TRACEBACK};
use quorate_frames::{go, is_frame, is_own, rust};

use crate::trace::{Output, TraceEvent};

/// The lines of one stack trace are at most this far apart.
const MAX_GAP_NS: u64 = 1_000_000_000;
/// An error's message has at most this many lines.
const MAX_MESSAGE_LINES: usize = 6;
/// How the lines of a stack trace begin that are neither indented nor frames.
const INTERLUDES: [&str; 9] = [
    "Caused by: ",
    "note: run with `RUST_BACKTRACE",
    "note: Some details are omitted",
    "Node.js v",
    "[signal ",
    "runtime stack:",
    "exit status ",
    "...",
    "}",
];

/// A printed line: the position of its event, and its index in the event's output.
pub(super) type LineId = (usize, usize);

/// A stack trace, in short.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct StackTrace {
    pub(super) error: String,
    /// The error that began a chain of errors.
    pub(super) cause: Option<String>,
    /// The innermost frame of the program's own.
    pub(super) frame: Option<String>,
}

/// The lines that belong to stack traces. The first line of each has the trace.
pub(super) fn find(events: &[TraceEvent]) -> BTreeMap<LineId, Option<StackTrace>> {
    let mut streams: BTreeMap<_, Vec<(LineId, &str)>> = BTreeMap::new();
    for (position, event) in events.iter().enumerate() {
        for (index, line) in event.output.iter().enumerate() {
            let stream = streams.entry((event.node, matches!(line, Output::Stderr(_))));
            stream.or_default().push(((position, index), line.text()));
        }
    }
    let time = |((position, _), _): &(LineId, &str)| events[*position].time;
    let is_close = |one: &_, next: &_| time(next).saturating_sub(time(one)) <= MAX_GAP_NS;
    let mut found = BTreeMap::new();
    for burst in streams.values().flat_map(|stream| stream.chunk_by(is_close)) {
        let lines = without_log_prefixes(burst.iter().map(|(_, line)| *line));
        let mut done = 0;
        while let Some((range, trace)) = first_trace(&lines[done..]) {
            let own = &burst[done..][range.clone()];
            found.extend(own.iter().map(|(id, _)| (*id, None)));
            found.insert(own[0].0, Some(trace));
            done += range.end;
        }
    }
    found
}

fn without_log_prefixes<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut prefix = "";
    let mut bare_lines = Vec::new();
    let mut lines = lines.peekable();
    while let Some(line) = lines.next() {
        // Text that the next line does not repeat is a message, which quotes the traceback.
        if let Some(before) = python::log_prefix(line)
            && lines.peek().is_some_and(|next| python::strip_log_prefix(next, before).is_some())
        {
            prefix = before;
        }
        bare_lines.push(python::strip_log_prefix(line, prefix).unwrap_or(line));
    }
    bare_lines
}

fn first_trace(lines: &[&str]) -> Option<(Range<usize>, StackTrace)> {
    let first =
        (0..lines.len()).find(|at| is_stack(&lines[*at..]) || rust::is_panic(lines[*at]))?;
    if lines[first].contains(TRACEBACK) {
        return Some(of_python(lines, first));
    }
    let (start, message) = if rust::is_panic(lines[first]) {
        (first, first..rust_message_end(lines, first))
    } else {
        message_before(lines, first)
    };
    let from = message.end.max(first);
    let end = (from..lines.len()).find(|at| !continues(&lines[*at..])).unwrap_or(lines.len());
    let stack = &lines[from..end];
    let cause = stack.iter().rev().find_map(|line| {
        line.strip_prefix("Caused by: ").or(line.trim_start().strip_prefix("[cause]: "))
    });
    let message = lines[message].iter().map(|line| line.trim()).filter(|line| !line.is_empty());
    let trace = StackTrace {
        error: Vec::from_iter(message).join(" "),
        cause: cause.map(str::to_owned),
        // The message of a Rust panic has the place.
        frame: own_frame(stack.iter().copied()).filter(|_| !rust::is_panic(lines[first])),
    };
    Some((start..end, trace))
}

/// Python prints the innermost frame last, then the error, and the cause before them all.
fn of_python(lines: &[&str], first: usize) -> (Range<usize>, StackTrace) {
    let mut errors = Vec::new();
    let mut end = first + 1;
    let mut awaits_error = true;
    while let Some(line) = lines.get(end) {
        if awaits_error && !line.starts_with(char::is_whitespace) && !line.is_empty() {
            errors.push(*line);
            awaits_error = false;
        } else if !awaits_error && python::is_chain_link(line) {
            let next = lines[end..].iter().take(3).position(|line| line.contains(TRACEBACK));
            end += next.unwrap_or(0);
            awaits_error = next.is_some();
        } else if !awaits_error && !line.is_empty() {
            break;
        }
        end += 1;
    }
    let trace = StackTrace {
        error: errors.pop().unwrap_or(lines[first]).to_owned(),
        cause: errors.first().map(|cause| (*cause).to_owned()),
        frame: own_frame(lines[first..end].iter().rev().copied()),
    };
    (first..end, trace)
}

/// The end of a Rust panic's message, which follows the line with its place.
fn rust_message_end(lines: &[&str], first: usize) -> usize {
    let is_after = |line: &&str| line.starts_with("note: ") || line.starts_with("stack backtrace:");
    let length = lines[first..].iter().take(MAX_MESSAGE_LINES + 2).position(is_after);
    (first + length.unwrap_or(2).max(1)).min(lines.len())
}

/// Where the trace begins whose stack begins at `first`, and the lines of its message.
fn message_before(lines: &[&str], first: usize) -> (usize, Range<usize>) {
    let is_error = |line: &str| {
        let name = line.split([':', ' ']).next().unwrap_or_default();
        ["panic", "fatal"].contains(&name) || name.ends_with("Error") || name.ends_with("Exception")
    };
    let earlier = (first.saturating_sub(MAX_MESSAGE_LINES)..first).rev();
    let start = earlier.clone().find(|at| is_error(lines[*at]));
    let start = start.or(earlier.clone().find(|at| !lines[*at].is_empty())).unwrap_or(first);
    let end = (start + 1..first).find(|at| lines[*at].starts_with("[signal ")).unwrap_or(first);
    // Node first quotes the source: its place, its line, a caret, and an empty line.
    let has_source = start >= 4 && lines[start - 2].trim_start().starts_with('^');
    (if has_source { start - 4 } else { start }, start..end.max(start + 1))
}

/// Whether the first of these lines is a frame, or the title of a stack.
fn is_stack(lines: &[&str]) -> bool {
    let line = lines[0];
    // Go prints a function without indentation, and then its file.
    let is_go_function = lines.get(1).is_some_and(|next| go::is_file(next));
    let is_goroutine = line.starts_with("goroutine ") && line.ends_with("]:");
    is_frame(line)
        || is_go_function
        || is_goroutine
        || line.contains(TRACEBACK)
        || line == "stack backtrace:"
}

/// Whether the first of these lines continues a stack trace that is not Python's.
fn continues(lines: &[&str]) -> bool {
    let line = lines[0];
    line.is_empty()
        || line.starts_with(char::is_whitespace)
        || python::is_chain_link(line)
        || INTERLUDES.iter().any(|start| line.starts_with(start))
        || is_stack(lines) && !line.contains(TRACEBACK)
}

fn own_frame<'a>(lines: impl Iterator<Item = &'a str> + Clone) -> Option<String> {
    let mut pairs = std::iter::once("").chain(lines.clone()).zip(lines);
    let (_, line) = pairs.find(|(previous, line)| is_frame(line) && is_own(previous, line))?;
    let frame = line.trim();
    let frame = frame.strip_prefix("at ").unwrap_or(frame);
    Some(frame.split(" +0x").next().unwrap_or(frame).trim_end_matches(" {").to_owned())
}

//! Finds the errors and their stack traces in a program's output, while it is printed.
//!
//! A failure's message has to be the same with and without a trace, so this cannot wait for one.

use std::sync::LazyLock;

use quorate_engine::trace::excerpt;
use quorate_frames::python::{self, TRACEBACK};
use regex_lite::Regex;

pub(crate) const QUOTED_CHARACTERS: usize = 300;
/// A server that hangs often repeats one error, behind which its cause would be lost.
const MAX_ERRORS: usize = 4;
/// These are the innermost frames. Those of libraries often come before the program's own.
const MAX_STACK_LINES: usize = 30;
/// A failure quotes this many lines in one place, so that its whole report fits a screen.
pub(crate) const BRIEF_LINES: usize = 5;
/// How the lines begin that Rust, Node and `go run` print after an error.
const TRAILERS: [&str; 4] = ["note: ", "}", "Node.js v", "exit status "];

const CAUSE: &str = "Caused by: ";
/// Most lines have none of these words, and each error has one.
const ERROR_WORDS: [&str; 6] = ["panic", "error", "exception", "fatal", "assertion", "terminate"];
/// Marks a fatal error within a line. Each match has one of the [`FATAL_WORDS`].
static FATAL_MARK: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"\bPANIC:|^\S.*(panicked at|http: panic serving|\b(?i:fatal|assertion)\b|"level":"panic"|\([\w:]*Error\)$)"#;
    Regex::new(pattern).expect("it is valid")
});
const FATAL_WORDS: [&str; 4] = ["panic", "fatal", "assertion", "error)"];
/// How loggers mark a line of the level "error".
const ERROR_LEVELS: [&str; 5] =
    ["ERROR", "error: ", "[error]", "level=error", r#""level":"error""#];

#[derive(Clone, Debug, Default)]
pub struct PrintedErrors {
    /// The last ones that look fatal, and differ in more than their digits.
    fatal: Vec<PrintedError>,
    /// The error that began the chain which ends in the last of them.
    cause: Option<String>,
    /// The last line of the level "error".
    logged: Option<PrintedError>,
    /// Whether the program has printed something else since the last of the fatal ones.
    has_gone_on: bool,
    awaits: Awaited,
    /// How many fatal ones there have been.
    count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrintedError {
    /// The error in one line.
    pub(crate) summary: String,
    /// The error as it was printed, with a part of its stack trace.
    pub lines: Vec<String>,
    /// Whether Python has raised the next error while it handled this one.
    pub(crate) is_cause: bool,
}

/// The kinds of lines in a stack trace, the most telling first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum LineRole {
    Error,
    OwnFrame,
    LibraryFrame,
    Other,
}

/// What the next lines are.
#[derive(Clone, Debug, Default)]
enum Awaited {
    #[default]
    Anything,
    /// Python names the error after its frames, of which these have come.
    Error(Vec<String>),
    /// The same, for as long as a logger begins each line with this prefix.
    LoggedError { prefix: String, lines: Vec<String> },
    /// Rust names the place of a panic, and then its message.
    Message,
    /// Other languages print the frames after the error.
    Frames,
}

pub fn quote(line: &str) -> String {
    excerpt(line, QUOTED_CHARACTERS).replace(char::is_control, " ")
}

/// Whether a line is a fatal error, a failed assertion, or logged at the level "error".
pub fn looks_like_error(line: &str) -> bool {
    let lower = line.to_ascii_lowercase();
    ERROR_WORDS.iter().any(|word| lower.contains(word))
        && (lower.starts_with("assertion ")
            || is_fatal(line, &lower)
            || ERROR_LEVELS.iter().any(|level| line.contains(level)))
}

/// Knows the fatal errors of common languages. Stack frames are indented.
fn is_fatal(line: &str, lower: &str) -> bool {
    let is_of_name = |it: char| it.is_ascii_alphanumeric() || it == '_' || it == '.';
    let name = line.split(|it| !is_of_name(it)).next().unwrap_or_default();
    ["panic: ", "terminate called "].iter().any(|start| line.starts_with(start))
        || name.split('.').any(|part| part.ends_with("Error") || part.ends_with("Exception"))
        || FATAL_WORDS.iter().any(|word| lower.contains(word)) && FATAL_MARK.is_match(line)
}

fn with_inner_frame(mut traceback: Vec<String>, line: &str) -> Vec<String> {
    if traceback.len() > MAX_STACK_LINES {
        traceback.remove(1);
    }
    traceback.push(quote(line));
    traceback
}

impl PrintedErrors {
    pub fn push(&mut self, line: &str) {
        if line.trim().is_empty() {
            return;
        }
        let is_indented = line.starts_with(char::is_whitespace);
        self.awaits = match std::mem::take(&mut self.awaits) {
            Awaited::LoggedError { prefix, lines } => match python::strip_log_prefix(line, &prefix)
            {
                Some(frame) if frame.starts_with(char::is_whitespace) => {
                    Awaited::LoggedError { prefix, lines: with_inner_frame(lines, frame) }
                }
                Some(error) if !error.is_empty() => {
                    self.add_error(lines, error);
                    Awaited::Anything
                }
                _ => return self.push(line),
            },
            Awaited::Error(lines) if is_indented => Awaited::Error(with_inner_frame(lines, line)),
            Awaited::Frames if is_indented => self.add_frame(line),
            awaited if is_indented => awaited,
            _ if line.starts_with(CAUSE) => self.add_cause(line),
            Awaited::Message => self.add_message(line),
            _ if line.starts_with(TRACEBACK) => Awaited::Error(vec![quote(line)]),
            Awaited::Error(frames) => {
                self.add_error(frames, line);
                Awaited::Anything
            }
            awaited => self.add_other(line, matches!(awaited, Awaited::Frames)),
        };
    }

    fn add_other(&mut self, line: &str, follows_error: bool) -> Awaited {
        if let Some(error) = self.fatal.last_mut().filter(|_| python::is_chain_link(line)) {
            error.is_cause = true;
        }
        let lower = line.to_ascii_lowercase();
        if ERROR_WORDS.iter().any(|word| lower.contains(word)) {
            if is_fatal(line, &lower) {
                self.add_error(Vec::new(), line);
                let is_place = line.contains("panicked at") && line.ends_with(':');
                return if is_place { Awaited::Message } else { Awaited::Frames };
            } else if ERROR_LEVELS.iter().any(|level| line.contains(level)) {
                self.logged = Some(PrintedError::new(Vec::new(), line));
            }
        }
        if follows_error && is_of_stack(line) {
            return self.add_frame(line);
        }
        self.has_gone_on |= !TRAILERS.iter().any(|start| line.starts_with(start));
        python::log_prefix(line).map_or(Awaited::Anything, |prefix| Awaited::LoggedError {
            prefix: prefix.to_owned(),
            lines: vec![quote(&line[prefix.len()..])],
        })
    }

    fn add_error(&mut self, frames: Vec<String>, line: &str) {
        let error = PrintedError::new(frames, line);
        self.fatal.retain(|earlier| !earlier.is_like(&error));
        if self.fatal.len() == MAX_ERRORS {
            // A stack trace says more than the lines that follow from it.
            self.fatal.remove(self.fatal.iter().position(|it| !it.has_stack()).unwrap_or(0));
        }
        self.fatal.push(error);
        self.count += 1;
        self.cause = None;
        self.has_gone_on = false;
    }

    fn add_message(&mut self, line: &str) -> Awaited {
        if let Some(error) = self.fatal.last_mut() {
            error.summary.extend([" ", &quote(line)]);
        }
        self.add_frame(line)
    }

    fn add_frame(&mut self, line: &str) -> Awaited {
        if let Some(error) = self.fatal.last_mut().filter(|it| it.lines.len() <= MAX_STACK_LINES) {
            error.lines.push(quote(line));
        }
        Awaited::Frames
    }

    fn add_cause(&mut self, line: &str) -> Awaited {
        self.cause = quote(line).strip_prefix(CAUSE).map(str::to_owned);
        if let Some(error) = self.fatal.last_mut() {
            error.lines.truncate(MAX_STACK_LINES - 2);
        }
        self.add_frame(line)
    }

    /// Whether the next lines may belong to the last error.
    pub(crate) fn is_within_error(&self) -> bool {
        !matches!(self.awaits, Awaited::Anything)
    }

    pub(crate) fn last_fatal(&self) -> Option<&PrintedError> {
        self.fatal.last()
    }

    /// The last fatal error with its number, once its stack trace shows that it is an exception.
    pub(crate) fn last_exception(&self) -> Option<(u64, &PrintedError)> {
        let error = self.fatal.last().filter(|it| it.has_stack())?;
        let is_named = ["Error", "Exception"].iter().any(|word| error.summary.contains(word));
        (error.is_of_python() || is_named).then_some((self.count, error))
    }

    /// Whether other output has followed the last fatal error, which the program may have handled.
    pub(crate) fn has_outlived_error(&self) -> bool {
        self.has_gone_on && !self.fatal.is_empty()
    }

    /// The last fatal error, with this text between it and its cause.
    pub(crate) fn last_with_cause(&self, separator: &str) -> Option<String> {
        match (self.fatal.last().map(|error| &error.summary), &self.cause) {
            (Some(error), Some(cause)) => Some(format!("{error}{separator}{cause}")),
            (error, cause) => error.or(cause.as_ref()).cloned(),
        }
    }

    /// The fatal errors, or without any the last one that was logged.
    pub fn most_telling(&self) -> Vec<&PrintedError> {
        self.fatal.iter().chain(self.logged.iter().filter(|_| self.fatal.is_empty())).collect()
    }
}

/// Whether a line without indentation continues a stack trace of Go or Rust.
fn is_of_stack(line: &str) -> bool {
    let starts = ["goroutine ", "[signal ", "created by ", "stack backtrace:"];
    let function = line.split_once('(').filter(|_| line.ends_with(')'));
    starts.iter().any(|start| line.starts_with(start))
        || function.is_some_and(|(name, _)| !name.contains(' '))
}

impl PrintedError {
    /// The error that `line` names, after these lines of its stack trace.
    fn new(mut lines: Vec<String>, line: &str) -> PrintedError {
        let summary = quote(line);
        lines.push(summary.clone());
        PrintedError { summary, lines, is_cause: false }
    }

    pub(crate) fn has_stack(&self) -> bool {
        self.lines.len() > 1
    }

    /// Whether two errors differ only in their digits.
    pub(crate) fn is_like(&self, other: &PrintedError) -> bool {
        let [own, theirs] =
            [self, other].map(|it| it.summary.chars().filter(|it| !it.is_numeric()));
        own.eq(theirs)
    }

    pub(crate) fn is_quoted_in(&self, message: &str) -> bool {
        self.brief().iter().all(|line| message.contains(line))
    }

    /// At most [`BRIEF_LINES`] of its lines: the error, and the innermost of the program's own frames.
    pub(crate) fn brief(&self) -> Vec<&str> {
        let mut chosen = Vec::from_iter(0..self.lines.len());
        if self.is_of_python() {
            chosen.reverse();
        }
        // The frames of the first error in a chain tell more than those of its wrappers.
        let cause = self.lines.iter().rposition(|line| line.starts_with(CAUSE)).unwrap_or(0);
        chosen.sort_by_key(|at| (self.role_of(*at), *at < cause));
        chosen.truncate(BRIEF_LINES);
        chosen.sort_unstable();
        chosen.into_iter().map(|at| self.lines[at].as_str()).collect()
    }

    /// Python prints the innermost frame last, and a line of source below each frame.
    fn is_of_python(&self) -> bool {
        self.lines[0].starts_with(TRACEBACK)
    }

    fn role_of(&self, at: usize) -> LineRole {
        let line = &self.lines[at];
        if self.summary.contains(line) || line.starts_with(CAUSE) {
            return LineRole::Error;
        } else if !line.starts_with(' ') || !line.contains(char::is_alphanumeric) {
            return LineRole::Other;
        }
        let is_source = self.is_of_python() && !line.trim_start().starts_with("File ");
        let previous = &self.lines[at.saturating_sub(1)];
        let frame = if is_source { previous } else { line };
        match quorate_frames::is_own(previous, frame) {
            true => LineRole::OwnFrame,
            false => LineRole::LibraryFrame,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines of the errors in an output that goes on for long after them.
    fn kept(output: &str) -> String {
        let mut errors = PrintedErrors::default();
        let later = "a request\n  with its details\n".repeat(50);
        format!("up\n{output}\n{later}").lines().for_each(|line| errors.push(line));
        Vec::from_iter(errors.most_telling().iter().map(|it| it.lines.join("\n"))).join("\n")
    }

    #[test]
    fn the_stack_traces_of_common_languages_are_kept_whole() {
        for trace in [
            "Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n    g()\nTorn: 3",
            "panic: no entry\ngoroutine 7 [running]:\nmain.(*Log).get(0x1)\n /src/log.go:7 +0x1d",
            "09:00:01 http: panic serving 10.0.1.1:4: nil map\ngoroutine 9 [running]:",
            "thread 'flush' panicked at src/log.rs:7:5:\nno such entry",
            "Exception in thread \"a\" a.Late: x\n at A.b(A.java:1)\nCaused by: a.Gone\n at A.c(A.java:2)",
            "TypeError: log is null\n    at flush (/a/log.js:7:5)",
            "terminate called after throwing an instance of 'Torn'\n  what():  record 3",
            "09:00:01 ERROR cannot flush",
        ] {
            assert_eq!(kept(trace), trace);
        }
        assert_eq!(kept("0 errors so far"), "");
    }

    #[test]
    fn only_text_that_each_line_repeats_is_a_log_prefix() {
        let logged = format!("1.25 ERROR {TRACEBACK}:\n1.3 ERROR   File a.py\n1.3125 ERROR Torn");
        assert_eq!(kept(&logged), format!("{TRACEBACK}:\n  File a.py\nTorn"));
        let group = format!("ERROR + Exception Group {TRACEBACK}:\nERROR |  File\nERROR | Torn");
        assert_eq!(kept(&group), "ERROR | Torn");
        let quoted = format!("{TRACEBACK}:\n  File a.py\nFailed: {TRACEBACK}:");
        assert_eq!(kept(&format!("{quoted}\n  File b.py")), quoted);
    }

    #[test]
    fn a_long_stack_keeps_its_innermost_frames_and_its_cause() {
        let frames = " outer\n".repeat(40);
        let python = kept(&format!("{TRACEBACK}:\n{frames} inner\nTorn"));
        assert!(python.starts_with(TRACEBACK) && python.ends_with(" inner\nTorn"), "{python}");
        let java = kept(&format!("a.LogException\n inner\n{frames}Caused by: a.Gone\n{frames}"));
        assert!(java.contains("\n inner\n") && java.contains("a.Gone"), "{java}");
        assert!([python, java].iter().all(|it| it.lines().count() <= MAX_STACK_LINES + 2));
    }

    #[test]
    fn in_brief_an_error_has_the_innermost_frames_of_the_program_itself() {
        let frame = |file| format!("  File \"{file}\", line 1\n    call()\n    ^^^^^^\n");
        let frames = ["a.py", "b.py", "c.py", "/usr/lib/python3/socket.py"].map(frame).concat();
        let mut errors = PrintedErrors::default();
        format!("{TRACEBACK}:\n{frames}Torn").lines().for_each(|line| errors.push(line));
        assert_eq!(
            errors.last_fatal().unwrap().brief(),
            [
                "  File \"b.py\", line 1",
                "    call()",
                "  File \"c.py\", line 1",
                "    call()",
                "Torn"
            ]
        );
    }

    #[test]
    fn later_errors_do_not_displace_a_stack_trace() {
        let later = String::from_iter(('a'..='z').map(|name| format!("\nError: no {name}")));
        assert!(kept(&format!("KeyError: k\n at f{later}")).starts_with("KeyError: k\n at f\n"));
    }
}

//! Why a run ends early.

use std::collections::VecDeque;
use std::sync::LazyLock;

use quorate_engine::campaign::{Failure, FailureKind};
use quorate_engine::trace::excerpt;
use quorate_history::Error;
use regex_lite::Regex;

pub(crate) const NODE_ENDED: &str = "NodeEnded";
pub(crate) const ASSERTION_FAILED: &str = "AssertionFailed";
const COMMAND_FAILED: &str = "CommandFailed";
const FORBIDDEN_OUTPUT: &str = "ForbiddenOutput";
/// The words that programs have printed tell failures of these kinds apart.
pub(crate) const NAMED_BY_THEIR_WORDS: [&str; 3] = [NODE_ENDED, COMMAND_FAILED, FORBIDDEN_OUTPUT];
/// How much of a program's output a message quotes.
const QUOTED_LINES: usize = 8;
const QUOTED_ERRORS: usize = 4;
pub(crate) const QUOTED_CHARACTERS: usize = 300;

const CAUSE: &str = "Caused by: ";
/// The pattern is slow, and each of its matches has one of these words.
const FATAL_WORDS: [&str; 5] = ["panic", "error", "exception", "fatal", "assertion"];
/// Matches the fatal-error messages of common languages. Stack frames are indented.
static FATAL_ERROR_PATTERN: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"^(panic: |[\w.]*(Error|Exception)\b)|\bPANIC:|^\S.*(panicked at|\b(?i:fatal|assertion)\b|"level":"panic"|\([\w:]*Error\)$)"#;
    Regex::new(pattern).expect("the pattern is valid")
});

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EarlyExit {
    NodeEnded(String),
    NotReady(String),
    NoRecovery(String),
    CheckFailed(String),
    AssertionFailed(String),
    CommandFailed(String),
    ForbiddenOutput(String),
    MalformedMessage(String),
    Storm(String),
    Deadlock(String),
    /// The run passes, but has tested nothing, for this reason.
    Void(&'static str),
    /// The run says nothing about the system: a command is wrong, or does what is not simulated.
    CannotRun(Error),
}

impl EarlyExit {
    pub(crate) fn cannot_run(what: impl Into<String>, remedy: impl Into<String>) -> EarlyExit {
        EarlyExit::CannotRun(Error::with_remedy(what, remedy))
    }

    /// The error is why the plan cannot be run.
    pub(crate) fn into_failure(self) -> Result<Option<Failure>, Error> {
        let (kind, violation, statement, message) = match self {
            EarlyExit::NodeEnded(text) => (
                FailureKind::Panic,
                NODE_ENDED,
                "a node ends by itself only if its disk has failed",
                text,
            ),
            EarlyExit::NotReady(text) => {
                (FailureKind::Liveness, "NotReady", "without faults all nodes get ready", text)
            }
            EarlyExit::NoRecovery(text) => (
                FailureKind::Liveness,
                "NoRecovery",
                "after the faults all clients get answers",
                text,
            ),
            EarlyExit::CheckFailed(text) => {
                (FailureKind::Invariant, "CheckFailed", "the cluster's own check succeeds", text)
            }
            EarlyExit::AssertionFailed(text) => {
                (FailureKind::Invariant, ASSERTION_FAILED, "the programs' assertions hold", text)
            }
            EarlyExit::CommandFailed(text) => {
                (FailureKind::Invariant, COMMAND_FAILED, "the clients' commands succeed", text)
            }
            EarlyExit::ForbiddenOutput(text) => {
                (FailureKind::Invariant, FORBIDDEN_OUTPUT, "no line matches `fails_on`", text)
            }
            EarlyExit::MalformedMessage(text) => (
                FailureKind::Invariant,
                "MalformedMessage",
                "nodes keep Maelstrom's protocol",
                text,
            ),
            EarlyExit::Deadlock(text) => {
                (FailureKind::Liveness, "Deadlock", "a thread that waits for a lock gets it", text)
            }
            EarlyExit::Storm(text) => return Ok(Some(Failure::of_storm(text))),
            EarlyExit::Void(_) => return Ok(None),
            EarlyExit::CannotRun(error) => return Err(error),
        };
        Ok(Some(Failure::new(kind, violation, statement, message)))
    }
}

/// The end of a program's output.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastLines {
    lines: VecDeque<String>,
    /// The last lines that look like fatal errors, and differ in more than their digits.
    fatal_errors: Vec<String>,
    /// The error that began the chain which ends in the last of them.
    cause: Option<String>,
    awaits: Awaited,
}

/// What the next line without indentation is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Awaited {
    #[default]
    Anything,
    /// Python names the error after its frames.
    Error,
    /// Rust names the place of a panic, and then its message.
    Message,
}

pub(crate) fn quote(line: &str) -> String {
    excerpt(line, QUOTED_CHARACTERS).replace(char::is_control, " ")
}

fn is_fatal_error(line: &str) -> bool {
    let lower = line.to_ascii_lowercase();
    FATAL_WORDS.iter().any(|word| lower.contains(word)) && FATAL_ERROR_PATTERN.is_match(line)
}

impl LastLines {
    pub(crate) fn push(&mut self, line: &str) {
        self.note_error(line);
        if self.lines.len() == QUOTED_LINES {
            self.lines.pop_front();
        }
        // Few lines are ever shown, so only long ones are shortened at once.
        self.lines.push_back(if line.len() > QUOTED_CHARACTERS {
            quote(line)
        } else {
            line.to_owned()
        });
    }

    fn note_error(&mut self, line: &str) {
        if line.trim().is_empty() || line.starts_with(char::is_whitespace) {
            return;
        }
        let awaited = std::mem::take(&mut self.awaits);
        if line.contains(CAUSE)
            && let Some(cause) = quote(line).strip_prefix(CAUSE)
        {
            self.cause = Some(cause.to_owned());
        } else if let (Awaited::Message, Some(place)) = (awaited, self.fatal_errors.last_mut()) {
            place.extend([" ", &quote(line)]);
        } else if line.starts_with("Traceback (most recent call last)") {
            self.awaits = Awaited::Error;
        } else if awaited == Awaited::Error || is_fatal_error(line) {
            let error = quote(line);
            let words = |error: &str| error.replace(char::is_numeric, "");
            self.fatal_errors.retain(|earlier| words(earlier) != words(&error));
            self.fatal_errors.drain(..self.fatal_errors.len().saturating_sub(QUOTED_ERRORS - 1));
            self.fatal_errors.push(error);
            self.cause = None;
            if line.contains("panicked at") && line.ends_with(':') {
                self.awaits = Awaited::Message;
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// A server that hangs often repeats one error, behind which its cause would be lost.
    pub(crate) fn fatal_errors(&self) -> &[String] {
        &self.fatal_errors
    }

    /// The words that best say why the program has ended.
    pub(crate) fn reason(&self) -> Option<String> {
        let last = self.lines.iter().map(|line| quote(line)).rfind(|line| !line.trim().is_empty());
        match (self.fatal_errors.last(), &self.cause) {
            (Some(error), Some(cause)) => Some(format!("{error}, caused by {cause}")),
            (error, cause) => error.or(cause.as_ref()).cloned().or(last),
        }
    }

    /// The rest of a sentence about the program's end, and further lines.
    pub(crate) fn explanation(&self) -> String {
        self.reason().map(|line| format!(": {line}")).unwrap_or_default() + &self.quoted()
    }

    /// Further lines for a message about the program.
    pub(crate) fn quoted(&self) -> String {
        match self.lines.is_empty() {
            true => "\n  It has printed nothing.".to_owned(),
            false => self.lines.iter().fold("\n  Its last lines:".to_owned(), |text, line| {
                format!("{text}\n  | {}", quote(line))
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(output: &str) -> String {
        let mut lines = LastLines::default();
        output.lines().for_each(|line| lines.push(line));
        lines.reason().unwrap()
    }

    #[test]
    fn the_reason_is_found_above_a_stack_trace() {
        let frames = "main.step(0x1)\n\t/src/fatal.go:7\n".repeat(20);
        assert_eq!(
            reason(&format!("started\npanic: index out of range\n{frames}")),
            "panic: index out of range"
        );
        assert_eq!(
            reason("java.io.IOException: no epoch\n\tat A.b(A.java:1)"),
            "java.io.IOException: no epoch"
        );
        let ruby = "node.rb:7:in `main': No handler (RuntimeError)";
        assert_eq!(reason(&format!("{ruby}\n\tfrom a.rb:1:in `<main>'")), ruby);
        assert_eq!(reason("started\nbye\n\n"), "bye");
    }

    #[test]
    fn the_reason_has_the_cause_of_an_error() {
        let rust = "thread 'main' panicked at src/log.rs:7:5:\nno such entry\nnote: run with …";
        assert_eq!(reason(rust), "thread 'main' panicked at src/log.rs:7:5: no such entry");
        let java =
            "a.StartException: no log\n\tat A.b(A.java:1)\nCaused by: a.Gone: disk\n\t... 3 more";
        assert_eq!(reason(java), "a.StartException: no log, caused by a.Gone: disk");
        let python =
            "OSError: old\nTraceback (most recent call last):\n  File \"a\"\nTorn: record 3";
        assert_eq!(reason(python), "Torn: record 3");
        let long = format!("{} fatal: cannot open: no space left\nbye", "field=value ".repeat(99));
        assert!(reason(&long).ends_with("cannot open: no space left"));
    }
}

//! Why a run ends early.

use std::collections::VecDeque;
use std::sync::LazyLock;

use quorate_engine::campaign::{Failure, FailureKind};
use regex_lite::Regex;

pub(crate) const NODE_ENDED: &str = "NodeEnded";
/// How much of a program's output a message quotes.
const QUOTED_LINES: usize = 8;
pub(crate) const QUOTED_CHARACTERS: usize = 300;

/// Matches the fatal-error messages of common languages. Stack frames are indented.
static FATAL_ERROR_PATTERN: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"^(panic: |[\w.]*(Error|Exception)\b)|^\S.*(panicked at|\b(?i:fatal|assertion)\b|"level":"panic")"#;
    Regex::new(pattern).expect("the pattern is valid")
});

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EarlyExit {
    NodeEnded(String),
    NotReady(String),
    NoRecovery(String),
    CheckFailed(String),
    Storm(String),
    /// The run says nothing about the system: a command is wrong, or does what is not simulated.
    CannotRun(String),
}

impl EarlyExit {
    /// The error is why the plan cannot be run.
    pub(crate) fn into_failure(self) -> Result<Failure, String> {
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
            EarlyExit::Storm(text) => return Ok(Failure::of_storm(text)),
            EarlyExit::CannotRun(text) => return Err(text),
        };
        Ok(Failure::new(kind, violation, statement, message))
    }
}

/// The end of a program's output.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastLines {
    lines: VecDeque<String>,
    /// The last line that looks like a fatal error.
    fatal_error: Option<String>,
}

impl LastLines {
    pub(crate) fn push(&mut self, line: &str) {
        let line: String = line
            .chars()
            .take(QUOTED_CHARACTERS)
            .map(|it| if it.is_control() { ' ' } else { it })
            .collect();
        if FATAL_ERROR_PATTERN.is_match(&line) {
            self.fatal_error = Some(line.clone());
        }
        if self.lines.len() == QUOTED_LINES {
            self.lines.pop_front();
        }
        self.lines.push_back(line);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// The line that best says why the program has ended.
    pub(crate) fn reason(&self) -> Option<&str> {
        self.fatal_error.as_deref().or(self.lines.back().map(String::as_str))
    }

    /// Further lines for a message about the program.
    pub(crate) fn quoted(&self) -> String {
        match self.lines.is_empty() {
            true => "\n  It has printed nothing.".to_owned(),
            false => self
                .lines
                .iter()
                .fold("\n  Its last lines:".to_owned(), |text, line| format!("{text}\n  | {line}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(output: &str) -> String {
        let mut lines = LastLines::default();
        output.lines().for_each(|line| lines.push(line));
        lines.reason().unwrap().to_owned()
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
        assert_eq!(reason("started\nbye"), "bye");
    }
}

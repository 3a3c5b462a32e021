//! Why a run ends early.

use std::collections::VecDeque;

use quorate_base::Error;
use quorate_engine::NodeId;
use quorate_engine::campaign::{Case, Failure, FailureKind};
use quorate_engine::trace::Entity;

use crate::failures::headline;
pub(crate) use crate::failures::printed_errors::QUOTED_CHARACTERS;
pub use crate::failures::printed_errors::quote;
use crate::failures::printed_errors::{BRIEF_LINES, PrintedErrors};

pub(crate) const TEST_FAILED: &str = Entity::FAILED_TEST;
pub const TEST_HANGS: &str = "TestHangs";
const NODE_ENDED: &str = "NodeEnded";
const ASSERTION_FAILED: &str = "AssertionFailed";
const COMMAND_FAILED: &str = "CommandFailed";
const FORBIDDEN_OUTPUT: &str = "ForbiddenOutput";
/// How much of a program's output the error of an aborted run quotes.
const QUOTED_LINES: usize = 8;
/// Fewer words, such as `FAIL` or a number, make no headline by themselves.
const MIN_WORDS_OF_SENTENCE: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EarlyExit {
    NodeEnded(Symptom),
    /// A server has ended and is not back yet. With more time, a loop around it may start it again.
    ServerMissing(Symptom),
    ServiceEnded(Symptom),
    /// A program in Rust has panicked, and its end has not failed the run.
    Panicked(Symptom),
    /// The processor has ended a process of a node, and the rest of its command has gone on.
    ChildCrashed(Symptom),
    UpgradeBreaksRequest(Symptom),
    NotReady(Symptom),
    NoRecovery(Symptom),
    CheckFailed(Symptom),
    AssertionFailed(Symptom),
    CommandFailed(Symptom),
    /// The end-to-end tests no longer pass.
    WorkloadFailed(Symptom),
    WrongFootprint(Symptom),
    ForbiddenOutput(Symptom),
    MalformedMessage(String),
    Storm(String),
    Deadlock(Symptom),
    TestFailed(Symptom),
    TestHangs(Symptom),
    /// The command of a test has failed, and has named no test.
    ProgramFailed(Symptom),
    /// Something has gone wrong without failing a test, and other runs lack it.
    StrayError(Symptom),
    DataLost(Symptom),
    WorkNotDone(Symptom),
    /// The `--check` of `quorate crash`.
    CheckOfCommandFailed(Symptom),
    /// The run says nothing about the system: a command is wrong, or does what is not simulated.
    CannotRun(Error),
}

/// What was seen to be wrong: words for people, and data for campaigns and explanations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Symptom {
    pub message: String,
    pub case: Case,
    pub about: Vec<Entity>,
    /// A report advises raising it, unless the programs are stuck.
    pub timeout: Option<Timeout>,
}

/// A limit of time that a run has exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timeout {
    Start,
    HealthChecks,
    Command,
    Recovery,
}

impl Symptom {
    /// A symptom that counts as the same bug as all others of its kind of exit.
    pub fn new(message: String) -> Symptom {
        Symptom { message, case: Case::Any, about: Vec::new(), timeout: None }
    }

    /// The end of a program, which its name, its signal and its last error tell from others.
    pub(crate) fn of_exit(
        message: String,
        program: &str,
        signal: Option<i32>,
        output: &LastLines,
    ) -> Symptom {
        let error = output.reason_with(" ").unwrap_or_default();
        Symptom {
            message,
            case: Case::of_exit(program, signal, &error),
            about: vec![Entity::Text(error)],
            timeout: None,
        }
    }

    pub(crate) fn after(self, timeout: Timeout) -> Symptom {
        Symptom { timeout: Some(timeout), ..self }
    }

    /// The same symptom, seen on these machines.
    pub(crate) fn on(mut self, nodes: impl IntoIterator<Item = NodeId>) -> Symptom {
        self.about.extend(nodes.into_iter().map(|node| Entity::Node(node.0)));
        self
    }
}

impl EarlyExit {
    pub fn cannot_run(what: impl Into<String>, remedy: impl Into<String>) -> EarlyExit {
        EarlyExit::CannotRun(Error::with_remedy(what, remedy))
    }

    pub(crate) fn is_crash(&self) -> bool {
        matches!(
            self,
            EarlyExit::NodeEnded(_) | EarlyExit::ServiceEnded(_) | EarlyExit::Panicked(_)
        )
    }

    /// The error is why the plan cannot be run.
    pub(crate) fn into_failure(self) -> Result<Option<Failure>, Error> {
        let (kind, violation, statement, symptom) = match self {
            EarlyExit::NodeEnded(symptom) | EarlyExit::ServerMissing(symptom) => (
                FailureKind::Panic,
                NODE_ENDED,
                "a node exits only right after a disk error, with no restart in between",
                symptom,
            ),
            EarlyExit::ServiceEnded(symptom) => (
                FailureKind::Panic,
                NODE_ENDED,
                "a service keeps running, and a job succeeds",
                symptom,
            ),
            EarlyExit::Panicked(symptom) => {
                (FailureKind::Panic, "Panicked", "no thread and no task panics", symptom)
            }
            EarlyExit::ChildCrashed(symptom) => {
                (FailureKind::Panic, "ChildCrashed", "no process of a node crashes", symptom)
            }
            EarlyExit::StrayError(symptom) => (
                FailureKind::Invariant,
                "StrayError",
                "an error that fails no test is one that each run has",
                symptom,
            ),
            EarlyExit::UpgradeBreaksRequest(symptom) => (
                FailureKind::Invariant,
                "UpgradeBreaksRequest",
                "without faults, a ready node fails no request that worked before the upgrade",
                symptom,
            ),
            EarlyExit::NotReady(symptom) => {
                (FailureKind::Liveness, "NotReady", "without faults all nodes get ready", symptom)
            }
            EarlyExit::NoRecovery(symptom) => (
                FailureKind::Liveness,
                "NoRecovery",
                "after the faults the system works again, and all commands end",
                symptom,
            ),
            EarlyExit::CheckFailed(symptom) => {
                (FailureKind::Invariant, "CheckFailed", "the cluster's own check succeeds", symptom)
            }
            EarlyExit::AssertionFailed(symptom) => {
                (FailureKind::Invariant, ASSERTION_FAILED, "the programs' assertions hold", symptom)
            }
            EarlyExit::CommandFailed(symptom) => {
                (FailureKind::Invariant, COMMAND_FAILED, "the clients' commands succeed", symptom)
            }
            EarlyExit::WorkloadFailed(symptom) => (
                FailureKind::Invariant,
                "WorkloadFailed",
                "the workload passes again after the faults",
                symptom,
            ),
            EarlyExit::WrongFootprint(symptom) => (
                FailureKind::Invariant,
                "WrongFootprint",
                "a write leaves what it does without faults, or nothing if unconfirmed",
                symptom,
            ),
            EarlyExit::ForbiddenOutput(symptom) => {
                (FailureKind::Invariant, FORBIDDEN_OUTPUT, "no line matches `fails_on`", symptom)
            }
            EarlyExit::MalformedMessage(text) => (
                FailureKind::Invariant,
                "MalformedMessage",
                "nodes keep Maelstrom's protocol",
                Symptom::new(text),
            ),
            EarlyExit::Deadlock(symptom) => (
                FailureKind::Liveness,
                "Deadlock",
                "a thread that waits for a lock gets it",
                symptom,
            ),
            EarlyExit::TestFailed(symptom) => {
                (FailureKind::Invariant, TEST_FAILED, "the tests pass", symptom)
            }
            EarlyExit::TestHangs(symptom) => {
                (FailureKind::Invariant, TEST_HANGS, "the tests end", symptom)
            }
            EarlyExit::ProgramFailed(symptom) => {
                (FailureKind::Invariant, "ProgramFailed", "the command succeeds", symptom)
            }
            EarlyExit::DataLost(symptom) => (
                FailureKind::Invariant,
                "DataLost",
                "an interrupted command loses no data",
                symptom,
            ),
            EarlyExit::WorkNotDone(symptom) => (
                FailureKind::Invariant,
                "WorkNotDone",
                "a command stops at an error, or does its work",
                symptom,
            ),
            EarlyExit::CheckOfCommandFailed(symptom) => {
                (FailureKind::Invariant, "CheckFailed", "the check passes after any fault", symptom)
            }
            EarlyExit::Storm(text) => return Ok(Some(Failure::of_storm(text).in_case(Case::Any))),
            EarlyExit::CannotRun(error) => return Err(error),
        };
        let Symptom { message, case, about, .. } = symptom;
        Ok(Some(Failure::new(kind, violation, statement, message).in_case(case).about(about)))
    }
}

/// The end of a program's output.
#[derive(Clone, Debug, Default)]
pub struct LastLines {
    lines: VecDeque<String>,
    errors: PrintedErrors,
}

impl LastLines {
    pub fn push(&mut self, line: &str) {
        self.errors.push(line);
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

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    pub(crate) fn errors(&self) -> &PrintedErrors {
        &self.errors
    }

    /// The words that best say why the program has ended.
    pub(crate) fn reason(&self) -> Option<String> {
        self.reason_with(", caused by ")
    }

    /// The same, with this text between an error and its cause.
    fn reason_with(&self, separator: &str) -> Option<String> {
        self.errors.last_with_cause(separator).or_else(|| self.last_line())
    }

    fn last_line(&self) -> Option<String> {
        self.lines.iter().map(|line| quote(line)).rfind(|line| !line.trim().is_empty())
    }

    /// The message for a program's end: the sentence `ended` with the reason, and further lines.
    pub(crate) fn explain(&self, ended: &str) -> String {
        let Some(reason) = self.reason() else { return ended.to_owned() + &self.brief() };
        let headline = headline::ending_in(ended, &reason);
        format!("{headline}{}", self.beside(&headline))
    }

    /// Like [`LastLines::explain`], but it leads with what the program has said last, if that can
    /// stand alone.
    pub(crate) fn explain_in_own_words(&self, ended: &str) -> String {
        // An error of one line after which the program went on was probably handled.
        let has_gone_on = self.errors.has_outlived_error();
        let is_handled = has_gone_on && self.errors.last_fatal().is_some_and(|it| !it.has_stack());
        let said = if is_handled { self.last_line() } else { self.reason() };
        let said = said.map(|line| headline::of_line(&line)).unwrap_or_default();
        if has_gone_on && !is_handled || said.split(' ').count() < MIN_WORDS_OF_SENTENCE {
            return self.explain(ended);
        }
        format!("{said}\n  {ended}{}", self.beside(&said))
    }

    /// The further lines below a headline that has the reason.
    fn beside(&self, headline: &str) -> String {
        let last = self.last_few();
        let error = self.errors.last_fatal().map(|error| error.brief()).unwrap_or_default();
        if last.iter().all(|line| headline.ends_with(line)) {
            String::new()
        } else if error.iter().all(|line| last.iter().any(|it| it == line)) {
            self.brief()
        } else if let Some(line) = last.last().filter(|_| self.errors.has_outlived_error()) {
            paragraph("Its last error, and its last line", error.into_iter().chain([&**line]))
        } else {
            paragraph("Its last error", error)
        }
    }

    /// The last lines that are not empty.
    fn last_few(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.lines.iter().map(|line| quote(line)));
        lines.retain(|line| !line.trim().is_empty());
        lines.split_off(lines.len().saturating_sub(BRIEF_LINES))
    }

    /// Further lines for a failure of the program.
    pub(crate) fn brief(&self) -> String {
        if self.is_empty() { self.quoted() } else { self.brief_as("Its last lines") }
    }

    pub(crate) fn brief_as(&self, title: &str) -> String {
        paragraph(title, self.last_few())
    }

    /// Further lines for the error of an aborted run, which has no report to share a screen with.
    pub fn quoted(&self) -> String {
        match self.lines.is_empty() {
            true => "\n  It has printed nothing.".to_owned(),
            false => self.quoted_as("Its last lines"),
        }
    }

    pub(crate) fn quoted_as(&self, title: &str) -> String {
        paragraph(title, self.lines.iter().map(|line| quote(line)))
    }
}

/// Further lines for a message, which quote a program. Empty if there is nothing to quote.
pub(crate) fn paragraph(title: &str, lines: impl IntoIterator<Item: AsRef<str>>) -> String {
    let lines = String::from_iter(lines.into_iter().map(|it| format!("\n  | {}", it.as_ref())));
    if lines.is_empty() { lines } else { format!("\n  {title}:{lines}") }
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
    fn a_command_speaks_for_itself_only_by_a_last_sentence() {
        for (printed, message) in [
            ("the sum is off", "the sum is off\n  it ends"),
            ("FAIL", "it ends: FAIL"),
            ("", "it ends\n  It has printed nothing."),
            (
                "a\na\n\nb is off",
                "b is off\n  it ends\n  Its last lines:\n  | a\n  | a\n  | b is off",
            ),
            (
                "Error: too early\n1\n2\n3\n4\nb is off",
                "b is off\n  it ends\n  Its last error, and its last line:\n  \
                 | Error: too early\n  | b is off",
            ),
        ] {
            let mut lines = LastLines::default();
            printed.lines().for_each(|line| lines.push(line));
            assert_eq!(lines.explain_in_own_words("it ends"), message);
        }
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
    fn exits_are_told_apart_by_program_signal_and_error_whatever_their_messages_say() {
        let signature = |message: &str, program: &str, signal: Option<i32>, printed: &str| {
            let mut output = LastLines::default();
            printed.lines().for_each(|line| output.push(line));
            let symptom = Symptom::of_exit(message.to_owned(), program, signal, &output);
            EarlyExit::NodeEnded(symptom).into_failure().unwrap().unwrap().signature()
        };
        let first = signature("n0 has ended", "store", None, "panic: no entry 7\nbye");
        assert_eq!(signature("n2 is gone", "store", None, "up\npanic: no entry 12"), first);
        for other in [
            signature("n0 has ended", "store", None, "panic: bad checksum"),
            signature("n0 has ended", "monitor", None, "panic: no entry 7"),
            signature("n0 has ended", "store", Some(11), "panic: no entry 7"),
        ] {
            assert_ne!(other, first);
        }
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

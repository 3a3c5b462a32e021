//! The failure of a run, and the words in which every report begins.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::campaign::RunName;
use crate::{Seed, WorldTime};

/// The statement of a failure that our own checker has found.
pub(crate) const VALID_HISTORY: &str =
    "the clients' history is one that a single, correct store may give";
const HANG: &str = "Hang";
pub(crate) const PANIC: &str = "Panic";
pub(crate) const NONDETERMINISM: &str = "Nondeterminism";

/// The failure of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The kind of the failure.
    pub kind: FailureKind,
    /// The name of the invariant, or of the guarantee, that was violated.
    pub violation: String,
    /// The rule that should have held, in one sentence.
    pub statement: String,
    /// The observation that contradicts the rule.
    pub message: String,
    /// The time of the failure.
    pub at: WorldTime,
    /// The number of steps up to the failure.
    pub step: u64,
}

/// Kinds of failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// An invariant did not hold after a step.
    Invariant,
    /// The clients' history is invalid.
    History,
    /// The code panicked, or a process ended by itself.
    Panic,
    /// The event budget was used up.
    Storm,
    /// The cluster did not recover after the faults.
    Liveness,
    /// The history could not be judged within the checker's limits.
    Undecided,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} (at {}, step {})", self.violation, self.message, self.at, self.step)
    }
}

impl Failure {
    /// The [`violation`](Failure::violation) of an invariant that has no name.
    pub const INVARIANT: &str = "Invariant";

    /// A failure at time zero. A subject names the violations of its own kinds.
    pub fn new(kind: FailureKind, violation: &str, statement: &str, message: String) -> Failure {
        let (violation, statement) = (violation.to_owned(), statement.to_owned());
        Failure { kind, violation, statement, message, at: WorldTime::ZERO, step: 0 }
    }

    /// The same failure at this time and step.
    #[must_use]
    pub fn at(self, at: WorldTime, step: u64) -> Failure {
        Failure { at, step, ..self }
    }

    /// The violation of an invariant that has no name.
    pub fn of_invariant(message: String) -> Failure {
        let statement = "the system's invariants hold after every step";
        Failure::new(FailureKind::Invariant, Failure::INVARIANT, statement, message)
    }

    /// A panic, with the text of [`panics::catch`](crate::panics::catch).
    pub fn of_panic(message: String) -> Failure {
        Failure::new(FailureKind::Panic, PANIC, "no input makes the code panic", message)
    }

    /// A run that has used up its budget of events.
    pub fn of_storm(message: String) -> Failure {
        Failure::new(
            FailureKind::Storm,
            "EventBudget",
            "a run ends within its event budget",
            message,
        )
    }

    pub(crate) fn of_hang(limit: Duration) -> Failure {
        Failure::hang(&format!("the run has not ended within {} s of real time", limit.as_secs()))
    }

    pub(crate) fn of_stuck_step(limit: Duration) -> Failure {
        let seconds = limit.as_secs();
        Failure::hang(&format!("a step has not ended within {seconds} s of processor time"))
    }

    fn hang(headline: &str) -> Failure {
        let message = format!("{headline}\n  To see the loop, replay the run in a debugger.");
        Failure::new(FailureKind::Storm, HANG, "each step of a run ends", message)
    }

    /// Whether the run never ended. Shrinking it or tracing it would hang again.
    #[must_use]
    pub fn is_hang(&self) -> bool {
        self.violation == HANG
    }

    /// Whether two runs of the schedule differed.
    #[must_use]
    pub fn is_nondeterminism(&self) -> bool {
        self.violation == NONDETERMINISM
    }

    /// What happened, in one line.
    #[must_use]
    pub fn headline(&self) -> String {
        let line = self.message.trim().lines().next().unwrap_or_default();
        match self.kind {
            FailureKind::Undecided => "the checker could not decide the history".to_owned(),
            _ if line.is_empty() => format!("the check {} failed", self.violation),
            _ if self.violation == PANIC => format!("the code panicked: {line}"),
            _ => line.to_owned(),
        }
    }

    /// What should have happened, and the name of that rule.
    #[must_use]
    pub fn expectation(&self) -> String {
        match self.statement.as_str() {
            "" => format!("expected: no violation ({})", self.violation),
            statement => format!("expected: {statement} ({})", self.violation),
        }
    }

    /// The beginning of a report: the [headline](Failure::headline), the
    /// [expectation](Failure::expectation), the place, and the rest of the message.
    #[must_use]
    pub fn heading(&self, scenario: &str, seed: Seed) -> String {
        self.heading_of_run(scenario, RunName::Seed(seed))
    }

    /// Like [`Failure::heading`], for a run of any name.
    #[must_use]
    pub fn heading_of_run(&self, scenario: &str, run: RunName) -> String {
        let Failure { at, step, .. } = self;
        // A history is judged when its run has ended, which may be long after the wrong answer.
        let is_of_history = matches!(self.kind, FailureKind::History | FailureKind::Undecided);
        let when = if is_of_history { "judged at" } else { "at" };
        let mut place = format!("in scenario {scenario}, {run}");
        // A run that hangs does not tell how far it has come.
        if !self.is_hang() {
            place += &format!(", {when} {at}, step {step}");
        }
        let lines = [self.headline(), self.expectation(), place];
        Vec::from_iter(lines.into_iter().chain(self.details())).join("\n  ")
    }

    /// The lines of the message that the headline does not have.
    pub(crate) fn details(&self) -> impl Iterator<Item = String> {
        let in_headline = usize::from(self.kind != FailureKind::Undecided);
        let lines = self.message.trim().lines().skip(in_headline);
        lines.map(|line| line.strip_prefix("  ").unwrap_or(line).to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heading_says_what_happened_and_then_what_was_expected() {
        let panic = Failure::of_panic("terms differ\n  left: 1 (log.rs:7:5)".to_owned());
        assert_eq!(
            panic.heading("smoke", Seed(3)),
            "the code panicked: terms differ\n  expected: no input makes the code panic (Panic)\n  \
             in scenario smoke, seed 3, at 0.000 s, step 0\n  left: 1 (log.rs:7:5)"
        );
        assert_eq!(Failure::of_invariant("\ntwo leaders".to_owned()).headline(), "two leaders");
        assert_eq!(Failure::of_invariant(String::new()).headline(), "the check Invariant failed");
    }
}

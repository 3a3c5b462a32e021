//! The failure of a run, and the signatures by which failures are grouped: a bug that a thousand
//! seeds meet is one line of a report.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Stop, System, World, WorldTime, panics};

const HANG: &str = "Hang";
pub(super) const NONDETERMINISM: &str = "Nondeterminism";

/// The failure of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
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

    /// A panic, with the text of [`panics::catch`].
    pub fn of_panic(message: String) -> Failure {
        Failure::new(FailureKind::Panic, "Panic", "no input makes the code panic", message)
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

    /// Runs `phase` in a world. Returns the phase's own failure, a panic, a storm, or a violation
    /// as converted by `name`.
    pub fn of_phase<S: System>(
        world: &mut World<S>,
        name: impl FnOnce(S::Violation) -> Failure,
        phase: impl FnOnce(&mut World<S>) -> Result<Option<Failure>, Stop<S::Violation>>,
    ) -> Option<Failure> {
        let failure = match panics::catch(|| phase(world)) {
            Ok(Ok(failure)) => failure?,
            Ok(Err(Stop::Violation { step, violation })) => {
                return Some(name(violation).at(step.time, step.index));
            }
            Ok(Err(Stop::EventBudget { budget, .. })) => Failure::of_storm(format!(
                "{budget} steps were not enough: a message storm or an endless loop"
            )),
            Err(panic) => Failure::of_panic(panic),
        };
        Some(failure.at(world.now(), world.steps()))
    }

    pub(super) fn of_hang(limit: Duration) -> Failure {
        let message = format!(
            "the run has not ended within {} s of real time; run its seed in a debugger to \
             see the loop",
            limit.as_secs()
        );
        Failure::new(FailureKind::Storm, HANG, "each step of a run ends", message)
    }

    /// Whether the run never ended. Shrinking it or writing its files would hang again.
    #[must_use]
    pub fn is_hang(&self) -> bool {
        self.violation == HANG
    }

    /// Whether two runs of the schedule differed.
    #[must_use]
    pub fn is_nondeterminism(&self) -> bool {
        self.violation == NONDETERMINISM
    }

    /// The part that failures of one bug have in common, as far as a campaign can tell: the
    /// violation, and the message without its numbers.
    #[must_use]
    pub fn signature(&self) -> String {
        let Failure { kind, violation, message, .. } = self;
        match (kind, message.rsplit_once('(')) {
            _ if self.is_nondeterminism() => violation.clone(),
            // The operations that refute a history differ from run to run.
            (FailureKind::History | FailureKind::Undecided | FailureKind::Storm, _) => {
                violation.clone()
            }
            // A panic's message ends with its source location.
            (FailureKind::Panic, Some((_, location))) => format!("{violation}: {location}"),
            _ => format!("{violation}: {}", without_numbers(message)),
        }
    }
}

/// Replaces each number by `#`.
fn without_numbers(text: &str) -> String {
    let mut blanked = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter.is_ascii_digit() {
            true if blanked.ends_with('#') => {}
            true => blanked.push('#'),
            false => blanked.push(letter),
        }
    }
    blanked
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(kind: FailureKind, violation: &str, message: &str) -> String {
        Failure::new(kind, violation, "", message.to_owned()).signature()
    }

    #[test]
    fn failures_that_differ_only_in_numbers_have_one_signature() {
        let term = |message| failed(FailureKind::Invariant, "MessageTerm", message);
        let one = term("n1 sent a message of term 3, but 2 is on its disk");
        assert_eq!(one, term("n12 sent a message of term 30, but 29 is on its disk"));
        assert_eq!(one, "MessageTerm: n# sent a message of term #, but # is on its disk");
        assert_ne!(one, term("n1 answered in term 3, but 2 is on its disk"));
    }

    #[test]
    fn signatures_distinguish_panics_by_place_and_histories_by_guarantee() {
        let panic = |message| failed(FailureKind::Panic, "Panic", message);
        let one = panic("index 3 is gone (raft/log.rs:7:5)");
        assert_eq!(one, panic("index 4 is gone (raft/log.rs:7:5)"));
        assert_ne!(one, panic("index 3 is gone (raft/log.rs:9:5)"));
        let history = |violation, message| failed(FailureKind::History, violation, message);
        assert_eq!(history("revisions", "put a"), history("revisions", "delete b"));
        assert_ne!(history("revisions", "put a"), history("linearizability", "put a"));
    }
}

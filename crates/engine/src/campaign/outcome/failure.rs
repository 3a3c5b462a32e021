//! The failure of a run, and the words in which every report begins.

use std::fmt;
use std::time::Duration;

use quorate_base::advice::KnownFailure;
use serde::{Deserialize, Serialize};

use super::foreign_text::Source;
use super::signature::{Case, Signature};
use crate::campaign::RunName;
use crate::panics::{self, Panic};
use crate::trace::Entity;
use crate::{Seed, Stop, System, World, WorldTime};

/// The statement of a failure that our own checker has found.
pub(crate) const VALID_HISTORY: &str =
    "the clients' history is one that a single, correct store may give";
const HANG: &str = "Hang";
pub(crate) const PANIC: &str = "Panic";
pub(crate) const NONDETERMINISM: &str = "Nondeterminism";

/// The failure of a run.
///
/// Two failures are equal if they say the same. What else is known of them depends on what their
/// runs have recorded, so it is neither compared nor serialized.
#[derive(Clone, Debug, Serialize, Deserialize)]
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
    /// The way in which the rule was violated. If nobody has set it, the message tells.
    #[serde(skip)]
    case: Option<Box<Case>>,
    /// What it is about. An explanation looks for the steps that are about the same.
    #[doc(hidden)]
    #[serde(skip)]
    pub about: Vec<Entity>,
    /// The name that sets it aside, if its report is to end with that.
    #[doc(hidden)]
    #[serde(skip)]
    pub known_as: Option<KnownFailure>,
    /// The message of a run without a trace, if the trace has added to it.
    #[doc(hidden)]
    #[serde(skip)]
    pub untraced_message: Option<String>,
    /// Whether the message names the cause, so that no variants need to be tried.
    #[doc(hidden)]
    #[serde(skip)]
    pub has_known_cause: bool,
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

impl PartialEq for Failure {
    fn eq(&self, other: &Failure) -> bool {
        self.kind == other.kind
            && self.violation == other.violation
            && self.statement == other.statement
            && self.message == other.message
            && self.at == other.at
            && self.step == other.step
    }
}

impl Eq for Failure {}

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
        Failure {
            kind,
            violation: violation.to_owned(),
            statement: statement.to_owned(),
            message,
            at: WorldTime::ZERO,
            step: 0,
            case: None,
            about: Vec::new(),
            known_as: None,
            untraced_message: None,
            has_known_cause: false,
        }
    }

    /// Runs `phase` in a world. Returns the phase's own failure, a panic, a storm, or a violation
    /// as converted by `name`.
    pub fn of_phase<S: System>(
        world: &mut World<S>,
        name: impl FnOnce(S::Violation) -> Failure,
        phase: impl FnOnce(&mut World<S>) -> Result<Option<Failure>, Stop<S::Violation>>,
    ) -> Option<Failure> {
        let failure = match panics::catch_with_place(|| phase(world)) {
            Ok(Ok(failure)) => failure?,
            Ok(Err(Stop::Violation { step, violation })) => {
                return Some(name(violation).at(step.time, step.index));
            }
            Ok(Err(Stop::EventBudget { budget, .. })) => {
                let message = format!(
                    "{budget} steps were not enough: a flood of messages or an endless loop"
                );
                Failure::of_storm(message).in_case(Case::Any)
            }
            Err(panic) => Failure::of_caught_panic(panic),
        };
        Some(failure.at(world.now(), world.steps()))
    }

    /// The same failure at this time and step.
    #[must_use]
    pub fn at(self, at: WorldTime, step: u64) -> Failure {
        Failure { at, step, ..self }
    }

    /// The same failure with this case, so that its message has no part in its signature. It is
    /// then about its rule, and about the names in the case.
    #[doc(hidden)]
    #[must_use]
    pub fn in_case(mut self, case: Case) -> Failure {
        self.about = vec![Entity::topic(&self.violation)];
        if let Case::Named(name) = &case {
            self.about.extend(name.split('/').map(Entity::topic));
        }
        self.set_case(case);
        self
    }

    /// Replaces the case, and keeps what the failure is about.
    #[doc(hidden)]
    pub fn set_case(&mut self, case: Case) {
        self.case = Some(Box::new(case));
    }

    /// The same failure, which is about these entities too.
    #[doc(hidden)]
    #[must_use]
    pub fn about(mut self, entities: impl IntoIterator<Item = Entity>) -> Failure {
        self.about.extend(entities);
        self
    }

    /// Takes the case, and what the failure is about, from the message as it is now, unless the
    /// failure has a case.
    pub(super) fn classified(self) -> Failure {
        if self.case.is_some() {
            return self;
        }
        let case = self.case_of_message();
        let quoted = first_line(&self.message);
        self.in_case(case).about([quoted])
    }

    /// What it has in common with the other failures of its bug. Of a failure that a subject has
    /// built itself, that is the violation, and the message without its values.
    #[must_use]
    pub fn signature(&self) -> Signature {
        let case = self.case.as_deref().cloned().unwrap_or_else(|| self.case_of_message());
        Signature { violation: self.violation.clone(), case }
    }

    fn case_of_message(&self) -> Case {
        let source = match self.kind {
            _ if self.is_nondeterminism() => return Case::Any,
            FailureKind::Undecided | FailureKind::Storm => return Case::Any,
            FailureKind::Panic if self.violation == PANIC => Source::Panic,
            // The lines after the first may quote a program's log.
            FailureKind::Panic => {
                let line = self.message.lines().next().unwrap_or_default();
                return Case::of_foreign_text(line, Source::Output);
            }
            _ if self.violation == Failure::INVARIANT => Source::UnnamedInvariant,
            FailureKind::History => Source::Judge,
            FailureKind::Invariant | FailureKind::Liveness => Source::NamedInvariant,
        };
        Case::of_foreign_text(&self.message, source)
    }

    /// The failure as a run without a trace has it.
    #[doc(hidden)]
    #[must_use]
    pub fn untraced(mut self) -> Failure {
        self.message = self.untraced_message.take().unwrap_or(self.message);
        self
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

    /// A panic, which its place tells from others.
    #[doc(hidden)]
    #[must_use]
    pub fn of_caught_panic(panic: Panic) -> Failure {
        Failure::of_panic(panic.to_string())
            .in_case(panic.place.map_or(Case::Any, Case::Place))
            .about([first_line(&panic.message)])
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

fn first_line(foreign: &str) -> Entity {
    Entity::text(foreign.trim().lines().next().unwrap_or_default())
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

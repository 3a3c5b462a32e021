//! A failure together with the [`Case`] of its signature.
//!
//! Programs construct and destructure a [`Failure`], so it cannot get another field. Its case
//! travels beside it: in a [`ClassifiedFailure`], and then in the run's [`Outcome`](crate::campaign::Outcome).

use super::failure::{Failure, FailureKind, PANIC, VALID_HISTORY};
use super::foreign_text::Source;
use super::signature::{Case, Signature};
use crate::panics::{self, Panic};
use crate::trace::Entity;
use crate::{Stop, System, World, WorldTime};

/// A failure, and the case that was set where it arose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassifiedFailure {
    /// The failure.
    pub failure: Failure,
    /// The way in which its rule was violated.
    pub case: Case,
    /// What it is about. An explanation looks for the steps that are about the same.
    pub about: Vec<Entity>,
}

impl Failure {
    /// The signature of a failure that is known only by its fields: the violation, and the message
    /// without its values. Campaigns use it for the failures that a subject builds itself. Those
    /// that quorate finds have a signature that does not depend on their message.
    #[must_use]
    pub fn signature(&self) -> String {
        ClassifiedFailure::of_user(self.clone()).signature().to_string()
    }

    /// Runs `phase` in a world. Returns the phase's own failure, a panic, a storm, or a violation
    /// as converted by `name`.
    pub fn of_phase<S: System>(
        world: &mut World<S>,
        name: impl FnOnce(S::Violation) -> Failure,
        phase: impl FnOnce(&mut World<S>) -> Result<Option<Failure>, Stop<S::Violation>>,
    ) -> Option<Failure> {
        let name = |violation| ClassifiedFailure::of_user(name(violation));
        let phase = |world: &mut World<S>| Ok(phase(world)?.map(ClassifiedFailure::of_user));
        ClassifiedFailure::of_phase(world, name, phase).map(|it| it.failure)
    }

    /// The failure with its case.
    #[doc(hidden)]
    #[must_use]
    pub fn in_case(self, case: Case) -> ClassifiedFailure {
        let mut about = vec![Entity::topic(&self.violation)];
        if let Case::Named(name) = &case {
            about.extend(name.split('/').map(Entity::topic));
        }
        ClassifiedFailure { failure: self, case, about }
    }
}

impl ClassifiedFailure {
    /// A failure whose message a user's code has written.
    #[must_use]
    pub fn of_user(failure: Failure) -> ClassifiedFailure {
        let case = case_of_users(&failure);
        let quoted = first_line(&failure.message);
        failure.in_case(case).about([quoted])
    }

    /// A panic, which its place tells from others.
    #[must_use]
    pub fn of_panic(panic: Panic) -> ClassifiedFailure {
        let failure = Failure::of_panic(panic.to_string());
        failure
            .in_case(panic.place.map_or(Case::Any, Case::Place))
            .about([first_line(&panic.message)])
    }

    /// Like [`Failure::of_phase`].
    pub fn of_phase<S: System>(
        world: &mut World<S>,
        name: impl FnOnce(S::Violation) -> ClassifiedFailure,
        phase: impl FnOnce(&mut World<S>) -> Result<Option<ClassifiedFailure>, Stop<S::Violation>>,
    ) -> Option<ClassifiedFailure> {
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
            Err(panic) => ClassifiedFailure::of_panic(panic),
        };
        Some(failure.at(world.now(), world.steps()))
    }

    /// What it has in common with the other failures of its bug.
    #[must_use]
    pub fn signature(&self) -> Signature {
        Signature { violation: self.failure.violation.clone(), case: self.case.clone() }
    }

    /// The same failure at this time and step.
    #[must_use]
    pub fn at(self, at: WorldTime, step: u64) -> ClassifiedFailure {
        ClassifiedFailure { failure: self.failure.at(at, step), ..self }
    }

    /// The same failure, which is about these entities too.
    #[must_use]
    pub fn about(mut self, entities: impl IntoIterator<Item = Entity>) -> ClassifiedFailure {
        self.about.extend(entities);
        self
    }
}

/// The case of a failure that a user's code has built.
fn case_of_users(failure: &Failure) -> Case {
    let source = match failure.kind {
        _ if failure.is_nondeterminism() => return Case::Any,
        FailureKind::Undecided | FailureKind::Storm => return Case::Any,
        FailureKind::Panic if failure.violation == PANIC => Source::Panic,
        // The lines after the first may quote a program's log.
        FailureKind::Panic => {
            let line = failure.message.lines().next().unwrap_or_default();
            return Case::of_foreign_text(line, Source::Output);
        }
        _ if failure.violation == Failure::INVARIANT => Source::UnnamedInvariant,
        // A subject has called `Failure::of_history`. Only the details set its keys apart by quotes.
        FailureKind::History if failure.statement == VALID_HISTORY => {
            let line = failure.details().next().unwrap_or_else(|| failure.headline());
            return Case::of_foreign_text(&line, Source::Judge);
        }
        FailureKind::History => Source::Judge,
        FailureKind::Invariant | FailureKind::Liveness => Source::NamedInvariant,
    };
    Case::of_foreign_text(&failure.message, source)
}

fn first_line(foreign: &str) -> Entity {
    Entity::text(foreign.trim().lines().next().unwrap_or_default())
}

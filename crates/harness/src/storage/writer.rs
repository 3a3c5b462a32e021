//! Gives an engine the steps of a case, and follows what it may hold.

use std::fmt::Debug;
use std::panic;
use std::sync::{Mutex, PoisonError};
use std::thread::{self, ScopedJoinHandle};

use super::case::{Restart, Step, excerpt};
use super::engine::{Call, Engine};
use super::progress::{Event, Expectation, Progress};
use crate::error::{Error, Result};
use crate::model::Model;

/// Each error doubles the number of states that the engine may be in, so a run ends after these.
const MAX_ERRORS: usize = 4;
/// One writes, while two wait and can share the next sync.
const MAX_CALLERS: usize = 3;

pub(super) const WRONG_ANSWER: &str = "unexplained:wrong-answer";
pub(super) const WRONG_STATE: &str = "unexplained:wrong-state";

pub(super) struct Writer<'a, M: Model, E> {
    pub(super) open: &'a dyn Fn() -> Result<E>,
    /// A panic's hook needs it too.
    pub(super) progress: &'a Mutex<Progress>,
    pub(super) report: &'a (dyn Fn(&Progress) + Sync),
    /// Takes the words for what the engine is about to do.
    pub(super) announce: &'a dyn Fn(&str),
    pub(super) expectation: Expectation<M>,
    pub(super) first_error: Option<Error>,
}

/// Why a writer has stopped.
pub(super) enum Stop<E> {
    /// It has closed the engine.
    Ended,
    /// The next step begins with a kill, so nobody may close this engine.
    BeforeKill(E),
}

impl<M: Model, E: Engine<M>> Writer<'_, M, E> {
    /// Takes the steps that have not begun. `is_restarted` says that `engine` has followed a kill.
    pub(super) fn write(
        &mut self,
        mut engine: E,
        steps: &[Step<M>],
        mut is_restarted: bool,
    ) -> Stop<E> {
        while let rest @ [step, ..] = &steps[self.progress().begun()..] {
            // After a failed sync, the cache would show a new process what the disk lacks. Few engines
            // survive a power loss after that, and it would hide all else that errors find.
            let restart = step.restart.filter(|_| self.first_error.is_none());
            match restart {
                Some(Restart::Kill) if !is_restarted => return Stop::BeforeKill(engine),
                Some(Restart::Close) => {
                    (self.announce)("the engine is closed, and opened again");
                    drop(engine);
                    let Some(again) = self.note_error("it does not open again", (self.open)())
                    else {
                        return Stop::Ended;
                    };
                    engine = again;
                }
                _ => {}
            }
            is_restarted = false;
            if restart.is_some() && !self.settle(&mut engine) {
                break;
            }
            match Self::overlapping_calls(&mut engine, rest) {
                calls if calls.len() > 1 => self.call_at_once(calls, rest),
                calls => {
                    // It may hold a lock of the engine.
                    drop(calls);
                    self.apply(&mut engine, &step.operation);
                }
            }
            let progress = self.progress();
            if progress.violation.is_some()
                || progress.numbers_of(Event::Failed).count() >= MAX_ERRORS
            {
                break;
            }
        }
        (self.announce)("the engine is closed");
        Stop::Ended
    }

    /// Those of the first steps, as far as they may overlap.
    fn overlapping_calls(engine: &mut E, steps: &[Step<M>]) -> Vec<Call> {
        let fits = |(position, step): &(usize, &Step<M>)| {
            (*position == 0 || step.may_overlap)
                && steps[..*position].iter().all(|it| M::commute(&it.operation, &step.operation))
        };
        let count = steps.iter().enumerate().take(MAX_CALLERS).take_while(fits).count();
        let overlapping = if count > 1 { &steps[..count] } else { &[] };
        overlapping.iter().map_while(|step| engine.call(&step.operation)).collect()
    }

    /// `calls` are those of the first steps. Each is acknowledged as soon as it returns.
    fn call_at_once(&mut self, calls: Vec<Call>, steps: &[Step<M>]) {
        let before = self.progress();
        let numbers = before.begun() + 1..=before.begun() + calls.len();
        (self.announce)(&format!(
            "operations {} to {} begin at once",
            numbers.start(),
            numbers.end()
        ));
        self.update(|progress| progress.events.extend(calls.iter().map(|_| Event::Pending)));
        let (progress, report) = (self.progress, self.report);
        let results = thread::scope(|scope| {
            let start = |(number, call): (usize, Call)| {
                if number > 0 {
                    thread::sleep(steps[number].lag);
                }
                let position = before.events.len() + number;
                scope.spawn(move || {
                    let result = call();
                    update(progress, report, |it| it.events[position] = end_of(&result));
                    result
                })
            };
            let callers = Vec::from_iter(calls.into_iter().enumerate().map(start));
            let joined = callers.into_iter().map(ScopedJoinHandle::join);
            Vec::from_iter(joined.map(|it| it.unwrap_or_else(|it| panic::resume_unwind(it))))
        });
        for ((result, step), number) in results.into_iter().zip(steps).zip(numbers) {
            self.expectation.advance(&step.operation, end_of(&result));
            let what = format!("operation {number}, {}, has failed", short(&step.operation));
            self.note_error(&what, result);
        }
    }

    /// Learns which state an engine has that was opened again. Returns whether the case goes on.
    fn settle(&mut self, engine: &mut E) -> bool {
        let when = format!("opened again before operation {}", self.progress().begun() + 1);
        let Some(state) = self.note_error(&format!("{when}, it cannot be read"), engine.contents())
        else {
            return false;
        };
        // Of equal states the latest, so that the report expects that one.
        let allowed = Vec::from_iter(self.expectation.allowed());
        let Some(position) = allowed.iter().rposition(|it| **it == state) else {
            let text = format!("{when}, it holds a wrong state{}", difference(&state, allowed[0]));
            self.update(|progress| progress.violation = Some((WRONG_STATE.to_owned(), text)));
            return false;
        };
        self.expectation.settle(position);
        self.update(|progress| progress.events.push(Event::Reopened(position)));
        true
    }

    fn apply(&mut self, engine: &mut E, operation: &M::Operation) {
        (self.announce)(&format!("operation {} begins", self.progress().begun() + 1));
        self.update(|progress| progress.events.push(Event::Begun));
        let answer = engine.apply(operation);
        let name = format!("operation {}, {},", self.progress().begun(), short(operation));
        let answer = self.note_error(&format!("{name} has failed"), answer);
        let end = match answer {
            None => Event::Failed,
            Some(_) if E::is_durable(operation) => Event::Durable,
            Some(_) => Event::Returned,
        };
        let right = self.expectation.advance(operation, end);
        let wrong = answer.filter(|answer| !right.contains(answer)).map(|answer| {
            (
                WRONG_ANSWER.to_owned(),
                format!("{name} has a wrong answer{}", difference(&answer, &right[0])),
            )
        });
        self.update(|progress| {
            progress.events.pop();
            progress.events.push(end);
            progress.violation = progress.violation.take().or(wrong);
        });
    }

    fn note_error<T>(&mut self, what: &str, result: Result<T>) -> Option<T> {
        let note = |error: Error| {
            self.first_error.get_or_insert(format!("{what}: {}", error.message).into());
        };
        result.map_err(note).ok()
    }

    fn progress(&self) -> Progress {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn update(&self, change: impl FnOnce(&mut Progress)) {
        update(self.progress, self.report, change);
    }
}

fn update(
    progress: &Mutex<Progress>,
    report: &dyn Fn(&Progress),
    change: impl FnOnce(&mut Progress),
) {
    let mut progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
    change(&mut progress);
    report(&progress);
}

fn end_of(call: &Result) -> Event {
    if call.is_ok() { Event::Durable } else { Event::Failed }
}

/// Two further lines, which show the values where they begin to differ.
pub(super) fn difference(found: &impl Debug, expected: &impl Debug) -> String {
    let found = format!("{found:?}");
    let expected = format!("{expected:?}");
    let same = found.chars().zip(expected.chars()).take_while(|(one, other)| one == other).count();
    format!("\n  found     {}\n  expected  {}", excerpt(&found, same), excerpt(&expected, same))
}

pub(super) fn short(value: &impl Debug) -> String {
    excerpt(&format!("{value:?}"), 0)
}

//! Finds the longest valid prefix of an invalid history, and the violation that the next event
//! completes.
//!
//! An order that explains a history also explains each prefix, where pending operations have no
//! answer to explain. So a single event turns the history invalid, and a binary search finds it.
//! Usually it is the last answer that the violation names, which two checks confirm.
//!
//! # Limits
//!
//! A report lacks the prefix if finding it takes over a million steps.

use std::borrow::Cow;

use quorate_history::{Event, EventKind, History, Model, OperationId, Step};

use crate::anomaly_class::AnomalyClass;
use crate::budget::Options;
use crate::entry_points::check_events;
use crate::etcd::blame;
use crate::operation_intervals::Operations;
use crate::ruling::Refutation;
use crate::verdict::{Verdict, Violation};

/// After this many probes at a violation's last answer, a binary search is faster.
const MAX_GUIDED_PROBES: usize = 4;
/// Limits the events that all probes read together: ten times those of a million operations.
const MAX_TOTAL_EVENTS: usize = 20_000_000;
/// All probes together get the steps of this many checks.
const MAX_FULL_SEARCHES: u64 = 4;

/// The longest valid prefix of an invalid history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidPrefix {
    /// The length of the prefix in events. The next event completes the violation.
    pub valid_events: usize,
    /// The violation that the next event completes.
    pub violation: Violation,
    /// For an etcd history, the operations of which any one can be excused to remove the violation.
    /// A single suspect is the wrong answer; several contradict each other. Empty if none was
    /// found.
    pub suspects: Vec<OperationId>,
}

/// Finds the longest valid prefix of an invalid history. `None` if a limit was reached: each check
/// of a prefix has the limits of `options`, with at most the default number of steps, and all
/// checks together have four times as many steps.
#[must_use]
pub fn longest_valid_prefix(
    history: &History,
    violation: &Violation,
    options: &Options<'_>,
) -> Option<ValidPrefix> {
    // The class does not steer the search, so any will do where it is dropped.
    let found = longest_valid_prefix_and_class(history, violation, AnomalyClass::NoOrder, options);
    found.map(|(prefix, _)| prefix)
}

/// Like [`longest_valid_prefix`] for a violation of this class. Also returns the class of the
/// violation that ends the prefix.
#[doc(hidden)]
#[must_use]
pub fn longest_valid_prefix_and_class(
    history: &History,
    violation: &Violation,
    class: AnomalyClass,
    options: &Options<'_>,
) -> Option<(ValidPrefix, AnomalyClass)> {
    // Under such rules a valid history may have an invalid prefix, as with a stale read.
    if history.header().own_rules().is_some() {
        return None;
    }
    let options = &Options { steps: options.steps.min(Options::default().steps), ..*options };
    let events = history.events();
    let mut valid = 0;
    let mut invalid = events.len();
    let mut violation = Refutation::of(violation.clone(), class);
    let mut probes = 0;
    let mut left = MAX_TOTAL_EVENTS;
    let mut steps_left = options.steps * MAX_FULL_SEARCHES;
    while valid + 1 < invalid {
        let until = valid + until_last_answer(&events[valid..invalid], &violation.operations);
        let without = until.saturating_sub(1);
        let halfway = valid + (invalid - valid) / 2;
        let next = match probes {
            MAX_GUIDED_PROBES.. => halfway,
            _ if valid < until && until < invalid => until,
            _ if valid < without && until == invalid => without,
            _ => halfway,
        };
        probes += 1;
        left = left.checked_sub(next).filter(|_| !options.is_out_of_time())?;
        let limits = Options { steps: options.steps.min(steps_left), ..*options };
        let (report, class) = check_events(history.model(), &prefix(history, next), &limits);
        let searched = report.steps.saturating_sub(2 * report.operations as u64);
        steps_left = steps_left.saturating_sub(searched);
        match report.verdict {
            Verdict::Valid => valid = next,
            Verdict::Invalid(found) => {
                invalid = next;
                violation = Refutation::of(found, class?);
            }
            Verdict::Unknown { .. } => return None,
        }
    }
    let mut suspects = Vec::new();
    if let (Model::Etcd, EventKind::Operation { id: last, .. }) =
        (history.model(), &events[valid].kind)
    {
        let prefix = Operations::of_events(&events[..=valid]);
        let found = blame(&prefix, &Operations::of(history), *last, violation, options);
        violation = found.violation;
        suspects = found.suspects;
    }
    let class = violation.class;
    Some((ValidPrefix { valid_events: valid, violation: violation.into(), suspects }, class))
}

/// The first `events` events, and all invocations at the time of the last one, which are concurrent
/// with it whatever the order of the lines. These matter only for registers and texts, since etcd's
/// answers have revisions.
fn prefix(history: &History, events: usize) -> Cow<'_, [Event]> {
    let (before, after) = history.events().split_at(events);
    let begins =
        |event: &&Event| matches!(event.kind, EventKind::Operation { step: Step::Invoke(_), .. });
    let is_same = |event: &&Event| before.last().is_some_and(|last| last.time == event.time);
    let mut begun = after.iter().take_while(is_same).filter(begins).peekable();
    if history.model() == Model::Etcd || begun.peek().is_none() {
        return before.into();
    }
    before.iter().chain(begun).cloned().collect()
}

/// The number of events up to and including the last answer to any of `operations`; 0 if there is
/// none.
fn until_last_answer(events: &[Event], operations: &[OperationId]) -> usize {
    let is_answer = |event: &Event| match &event.kind {
        EventKind::Operation { id, step, .. } => {
            !matches!(step, Step::Invoke(_) | Step::Info(_)) && operations.contains(id)
        }
        _ => false,
    };
    events.iter().rposition(is_answer).map_or(0, |last| last + 1)
}

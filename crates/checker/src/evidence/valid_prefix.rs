//! Where an invalid history turns invalid: its longest valid beginning, and what is wrong with the event
//! after that.
//!
//! An order that explains a whole history also explains each beginning of it, in which an open operation
//! has no answer to explain. So a single event turns the history invalid, and a binary search finds it.
//! Mostly this event is the last answer that the violation names, which two checks confirm.

use std::borrow::Cow;

use quorate_history::{Event, EventKind, History, Model, OperationId, Step};

use crate::budget::Options;
use crate::checks::check_events;
use crate::etcd::blame;
use crate::operations::Operations;
use crate::verdict::{Verdict, Violation};

/// After so many violations whose last answer was not that event, a binary search is quicker.
const MAX_GUIDED_PROBES: usize = 4;
/// All checks together read so many events at most: ten times those of a million operations.
const MAX_TOTAL_EVENTS: usize = 20_000_000;
/// All checks together search as many steps as this many checks may.
const MAX_FULL_SEARCHES: u64 = 4;

/// Where a history turns invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidPrefix {
    /// So many events are valid, from the beginning, and no more. The next one completes the violation.
    pub valid_events: usize,
    /// Which promise is broken then, and how.
    pub violation: Violation,
    /// Of an etcd store the operations without the answer of any one of which all others would fit: one is the
    /// wrong answer, several contradict each other. Empty if that was not found out.
    pub suspects: Vec<OperationId>,
}

/// Finds the longest valid beginning of an invalid history. `None` if a limit was reached: each check of a
/// beginning has those of `options`, and no more than the usual number of steps; all together have four
/// times as many.
#[must_use]
pub fn longest_valid_prefix(
    history: &History,
    violation: &Violation,
    options: &Options<'_>,
) -> Option<ValidPrefix> {
    // A beginning of such a history may be invalid though the whole is not, as with a stale read.
    if history.header().own_rules().is_some() {
        return None;
    }
    let options = &Options { steps: options.steps.min(Options::default().steps), ..*options };
    let events = history.events();
    let (mut valid, mut invalid) = (0, events.len());
    let mut violation = violation.clone();
    let (mut probes, mut left) = (0, MAX_TOTAL_EVENTS);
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
        let report = check_events(history.model(), &prefix(history, next), &limits);
        let searched = report.steps.saturating_sub(2 * report.operations as u64);
        steps_left = steps_left.saturating_sub(searched);
        match report.verdict {
            Verdict::Valid => valid = next,
            Verdict::Invalid(found) => (invalid, violation) = (next, found),
            Verdict::Unknown { .. } => return None,
        }
    }
    let mut suspects = Vec::new();
    if let (Model::Etcd, EventKind::Operation { id: last, .. }) =
        (history.model(), &events[valid].kind)
    {
        let prefix = Operations::of_events(&events[..=valid]);
        let found = blame(&prefix, &Operations::of(history), *last, violation, options);
        (violation, suspects) = (found.violation, found.suspects);
    }
    Some(ValidPrefix { valid_events: valid, violation, suspects })
}

/// The first events of a history, and all invocations at the time of the last one: these are concurrent,
/// whichever line comes first. They can only explain an answer of a register or a text, since those of etcd
/// have revisions.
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

/// How many events there are until these operations have been told all that they are told; 0 if that is
/// nothing.
fn until_last_answer(events: &[Event], operations: &[OperationId]) -> usize {
    let is_answer = |event: &Event| match &event.kind {
        EventKind::Operation { id, step, .. } => {
            !matches!(step, Step::Invoke(_) | Step::Info(_)) && operations.contains(id)
        }
        _ => false,
    };
    events.iter().rposition(is_answer).map_or(0, |last| last + 1)
}

//! The writes of a run, and what became of each.

use std::sync::Arc;

use quorate_engine::WorldTime;

use super::document::Fields;
use super::placeholders;

/// One write, with the update or the deletion that may have followed it. Its position in the ledger
/// is the number in its words.
///
/// It gets at most one change, so that it can be in only a few states, and no search is needed.
#[derive(Clone, Debug)]
pub(super) struct Item {
    /// Which of the user's writes it is.
    pub(super) write: usize,
    pub(super) attempt: Attempt,
    /// Those of its request and of its answer.
    pub(super) fields: Arc<Fields>,
    pub(super) id: Option<String>,
    /// With the number of that change.
    pub(super) change: Option<(usize, Attempt)>,
}

#[derive(Clone, Debug)]
pub(super) struct Attempt {
    pub(super) outcome: Outcome,
    pub(super) sent_at: WorldTime,
    pub(super) ended_at: WorldTime,
    /// The request and its answer, for a report.
    pub(super) request: Arc<str>,
    pub(super) answer: Arc<str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// No byte of it has left the client.
    NotSent,
    /// It has had no answer, or another one than the trials. It may still have taken effect.
    Unconfirmed,
    Confirmed,
}

/// What may have become of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Absent,
    Written,
    /// By the change with this number.
    Changed(usize),
}

impl Attempt {
    pub(super) fn new(outcome: Outcome, now: WorldTime, request: &str) -> Attempt {
        Attempt { outcome, sent_at: now, ended_at: now, request: request.into(), answer: "".into() }
    }
}

impl Item {
    /// The states that it may be in, the furthest first.
    pub(super) fn allowed_states(&self) -> Vec<State> {
        match (self.attempt.outcome, self.change.as_ref().map(|(number, it)| (*number, it.outcome)))
        {
            (Outcome::NotSent, _) => vec![State::Absent],
            (Outcome::Unconfirmed, _) => vec![State::Written, State::Absent],
            (Outcome::Confirmed, None | Some((_, Outcome::NotSent))) => vec![State::Written],
            (Outcome::Confirmed, Some((number, Outcome::Unconfirmed))) => {
                vec![State::Changed(number), State::Written]
            }
            (Outcome::Confirmed, Some((number, Outcome::Confirmed))) => {
                vec![State::Changed(number)]
            }
        }
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.attempt.outcome == Outcome::Confirmed
    }

    /// The value of a placeholder, if this is the item with this number and this id.
    pub(super) fn value(&self, number: usize, id: Option<&str>, name: &str) -> Option<String> {
        let own = if name == placeholders::ID { id } else { self.fields.find(name) };
        placeholders::word(name, number).or(own.map(str::to_owned))
    }
}

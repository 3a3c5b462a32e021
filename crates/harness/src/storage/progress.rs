//! How far an engine has come with a list of operations, and which states it may therefore hold.
//!
//! The process that writes prints its progress before each operation. That output survives a power
//! loss, and quorate hands it to the check.

use std::fmt::{self, Write as _};

use crate::model::Model;

const PREFIX: &str = "progress ";

/// What has happened since the engine was first opened.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    pub(super) events: Vec<Event>,
    /// A wrong answer, a wrong state or a failed assertion: its name, and then its words.
    pub(super) violation: Option<(String, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    /// The next operation is under way. `Returned`, `Durable` or `Failed` takes its place.
    Begun,
    /// The same for one of several that are under way at once, and that commute.
    Pending,
    Returned,
    /// It has returned, and promised that it and all earlier ones are on disk.
    Durable,
    /// It has returned an error, and may take effect or not.
    Failed,
    /// The engine was opened again, and has shown the allowed state at this position.
    Reopened(usize),
}

/// The states that an engine may hold.
pub(super) struct Expectation<M> {
    /// Those that a crash may go back to, the oldest first.
    older: Vec<M>,
    /// There are several after an error.
    current: Vec<M>,
}

impl Progress {
    /// How many operations have begun. The last of them may not have returned.
    pub(super) fn begun(&self) -> usize {
        self.operations().count()
    }

    /// Whether the first operation is over. Many engines leave the syncs of their creation to that.
    pub(super) fn is_created(&self) -> bool {
        self.operations().any(|it| !matches!(it, Event::Begun | Event::Pending | Event::Failed))
    }

    /// The numbers, from 1, of the operations with this end.
    pub(super) fn numbers_of(&self, end: Event) -> impl Iterator<Item = usize> {
        self.operations().zip(1..).filter(move |(own, _)| *own == end).map(|(_, number)| number)
    }

    fn operations(&self) -> impl Iterator<Item = Event> {
        self.events.iter().copied().filter(|event| !matches!(event, Event::Reopened(_)))
    }

    /// `None` if the engine was never open.
    pub(super) fn last_in(output: &str) -> Option<Progress> {
        output.lines().rev().find_map(Progress::parse)
    }

    /// Reads what [`fmt::Display`] writes.
    pub(super) fn parse(line: &str) -> Option<Progress> {
        let (mut signs, violation) =
            line.strip_prefix(PREFIX)?.strip_prefix('[')?.split_once(']')?;
        let mut events = Vec::new();
        while let Some((sign, rest)) = signs.split_at_checked(1) {
            signs = rest.trim_start_matches(|it: char| it.is_ascii_digit());
            events.push(match sign {
                "b" => Event::Begun,
                "p" => Event::Pending,
                "r" => Event::Returned,
                "d" => Event::Durable,
                "f" => Event::Failed,
                "o" => Event::Reopened(rest[..rest.len() - signs.len()].parse().ok()?),
                _ => return None,
            });
        }
        Some(Progress { events, violation: serde_json::from_str(violation).ok()? })
    }

    /// What follows from the events, for an engine that has begun in the state `first`.
    pub(super) fn expectation<M: Model>(
        &self,
        first: &M,
        operations: &[M::Operation],
    ) -> Expectation<M> {
        let mut expectation = Expectation { older: Vec::new(), current: vec![first.clone()] };
        let mut operations = operations.iter();
        for event in &self.events {
            match *event {
                Event::Reopened(position) => expectation.settle(position),
                end => _ = expectation.advance(operations.next().expect("it has begun"), end),
            }
        }
        expectation
    }
}

/// Each line has all of it, since the check gets only the last lines.
impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}[")?;
        for event in &self.events {
            match event {
                Event::Begun => f.write_char('b')?,
                Event::Pending => f.write_char('p')?,
                Event::Returned => f.write_char('r')?,
                Event::Durable => f.write_char('d')?,
                Event::Failed => f.write_char('f')?,
                Event::Reopened(position) => write!(f, "o{position}")?,
            }
        }
        write!(f, "]{}", serde_json::json!(self.violation))
    }
}

impl<M: Model> Expectation<M> {
    /// Every state that the engine may recover. The first is the one that it has promised.
    pub(super) fn allowed(&self) -> impl Iterator<Item = &M> {
        self.older.iter().chain(&self.current)
    }

    /// Follows an operation that has ended so, and returns its right answers.
    pub(super) fn advance(&mut self, operation: &M::Operation, end: Event) -> Vec<M::Answer> {
        match end {
            Event::Durable => self.older.clear(),
            _ => self.older.extend(self.current.iter().cloned()),
        }
        let may_be_void = matches!(end, Event::Failed | Event::Pending);
        let unchanged = if may_be_void { self.current.len() } else { 0 };
        self.current.extend_from_within(..unchanged);
        self.current[unchanged..].iter_mut().map(|state| state.apply(operation)).collect()
    }

    /// The engine goes on from this allowed state. It has not promised that this is on disk.
    pub(super) fn settle(&mut self, position: usize) {
        self.older.append(&mut self.current);
        self.current.push(self.older[position].clone());
    }
}

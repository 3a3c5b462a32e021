//! The parts of a file that no verdict covers: unknown fields, lines that could not be read,
//! answers of which nothing was observed. A caller can show them beside the verdict.

use std::collections::BTreeMap;

use quorate_history_events::well_formed::Validator;
use serde::Serialize;

use super::event_counts::{self, EventCount, Reason};
use super::misspelt_fields::{is_observed, returns_state, shows_state};
use super::outcomes::{self, Outcomes};
use crate::{Event, EventKind, History, KvOp, KvResult, Op, OpResult, Step, Value, WorkloadKind};

/// The maximum number of entries in [`Remarks::unknown_fields`].
const MAX_UNKNOWN_FIELDS: usize = 16;

/// Remarks about a file: the parts that the reader skipped, and how much was observed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Remarks {
    /// How the operations have ended, by the names that their functions have in the file.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, Outcomes>,
    /// The events that were not judged, or only in part.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<EventCount>,
    /// The events whose time or index contradicts their place in the file.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub out_of_order: Vec<EventCount>,
    /// How values that may have several meanings were read, in words.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub assumed: Vec<String>,
    /// The client's number for each process that has a name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub named_clients: BTreeMap<String, u64>,
    /// The unknown fields, each with its first line. They are not judged.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unknown_fields: BTreeMap<String, u64>,
    /// The inferred initial value of registers: all reads before the first write returned it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initial: Option<Value>,
    /// An initial value that would explain the first reads, but has too little evidence to be
    /// assumed.
    #[serde(skip)]
    pub doubtful_initial: Option<Value>,
    /// The number of lines of a log that look like operations and cannot be parsed.
    #[serde(skip_serializing_if = "is_none")]
    pub unread_lines: u64,
    /// The first of those lines.
    #[serde(skip)]
    pub first_unread: Option<u64>,
    /// The first line whose event happened before that of an earlier line: the events were sorted
    /// by time.
    #[serde(skip)]
    pub first_late: Option<u64>,
    /// The first line whose time has a fraction.
    #[serde(skip)]
    pub first_fraction: Option<u64>,
    /// The number of answers to operations that return data.
    #[serde(skip)]
    pub answers: u64,
    /// The number of those answers without any observed field.
    #[serde(skip_serializing_if = "is_none")]
    pub unobserved: u64,
    /// Whether the caller chose a workload other than the detected one.
    #[serde(skip)]
    pub is_reinterpreted: bool,
    /// Whether any answer has an observed field.
    #[serde(skip)]
    is_anything_observed: bool,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes it so")]
const fn is_none(number: &u64) -> bool {
    *number == 0
}

impl Remarks {
    /// Whether more than half of the answers have no observed field.
    #[must_use]
    pub const fn is_mostly_unobserved(&self) -> bool {
        2 * self.unobserved > self.answers
    }

    /// Whether there are answers, and none has an observed field. Then there is nothing to judge.
    #[must_use]
    pub const fn is_blind(&self) -> bool {
        self.answers > 0 && !self.is_anything_observed
    }

    /// Whether any answer shows something of the state of the store.
    #[must_use]
    pub const fn is_anything_observed(&self) -> bool {
        self.is_anything_observed
    }

    /// Counts an event that is not judged.
    pub(crate) fn skip(&mut self, reason: Reason, line: Option<u64>) {
        event_counts::add(&mut self.skipped, reason, 1, line);
    }

    /// Counts events that are out of order, of which the first is in `line`.
    pub(crate) fn note_order(&mut self, reason: Reason, events: u64, line: u64) {
        event_counts::add(&mut self.out_of_order, reason, events, Some(line));
    }

    /// Counts the answer to an operation.
    fn count(&mut self, answer: &OpResult, op: &Op, line: Option<u64>) {
        let has_revision = matches!(answer, OpResult::Etcd(answer) if answer.revision.is_some());
        self.is_anything_observed =
            self.is_anything_observed || has_revision || shows_state(answer, op);
        if returns_state(op) {
            self.answers += 1;
            if !is_observed(answer, op) {
                self.unobserved += 1;
                self.skip(Reason::Unobserved, line);
            } else if let OpResult::Kv(KvResult::Txn { responses: Some(all) }) = answer
                && all.iter().any(|part| matches!(part, KvResult::Get { value: None }))
            {
                self.skip(Reason::ReadWithoutValue, line);
            }
        }
    }

    /// Notes the next event, whose line is `text`. Returns false if the line has unknown fields.
    pub(crate) fn add(
        &mut self,
        event: &Event,
        validator: &Validator,
        text: &str,
        line: u64,
    ) -> bool {
        match &event.kind {
            EventKind::Operation { step: Step::Watch(_), .. } => self.is_anything_observed = true,
            EventKind::Operation { step: step @ Step::Invoke(op), .. } => {
                outcomes::count_step(&mut self.outcomes, op, step);
            }
            EventKind::Operation { client, id, step } => {
                if let Some(op) = validator.open(*client, *id) {
                    outcomes::count_step(&mut self.outcomes, op, step);
                    if let Step::Ok(answer) = step {
                        self.count(answer, op, Some(line));
                    }
                }
            }
            // Faults and notes are free-form.
            EventKind::Fault(_) | EventKind::Note(_) => {
                self.skip(Reason::FaultOrNote, Some(line));
                return true;
            }
        }
        let mut is_all_known = true;
        for name in names(text).filter(|name| !is_known(name)) {
            is_all_known = false;
            if self.unknown_fields.len() < MAX_UNKNOWN_FIELDS
                && !self.unknown_fields.contains_key(name)
            {
                self.unknown_fields.insert(name.to_owned(), line);
            }
        }
        is_all_known
    }

    /// Counts the observed and unobserved answers of a whole history.
    pub fn count_all(&mut self, history: &History) {
        // An import has counted the outcomes under the file's own names.
        let lacks_outcomes = self.outcomes.is_empty();
        let mut open = BTreeMap::new();
        for (at, event) in history.events().iter().enumerate() {
            let EventKind::Operation { id, step, .. } = &event.kind else { continue };
            if lacks_outcomes {
                let op = if let Step::Invoke(op) = step { op } else { open[id] };
                outcomes::count_step(&mut self.outcomes, op, step);
            }
            match step {
                Step::Invoke(op) => _ = open.insert(*id, op),
                Step::Ok(answer) => {
                    let op = open.remove(id).expect("it was invoked");
                    self.count(answer, op, line_of(history, at));
                }
                Step::Watch(_) => self.is_anything_observed = true,
                Step::Fail(_) | Step::Info(_) => _ = open.remove(id),
            }
        }
    }

    /// Counts the answers that a workload with rules of its own does not look at.
    pub fn count_skipped_by_workload(&mut self, history: &History) {
        use WorkloadKind::{Bank, BankAllowNegative, LongFork, PnCounter, SetFinal};
        let Some(workload) = history.header().own_rules() else { return };
        let is_read = |op: &KvOp| matches!(op, KvOp::Get { .. });
        let mut open = BTreeMap::new();
        let mut last_reads = BTreeMap::new();
        for (at, event) in history.events().iter().enumerate() {
            let EventKind::Operation { client, step, .. } = &event.kind else { continue };
            if let Step::Invoke(Op::Kv(op)) = step {
                open.insert(client, op);
            }
            let (Step::Ok(_), Some(&op)) = (step, open.get(client)) else { continue };
            let line = line_of(history, at);
            match (workload, op) {
                (Bank | BankAllowNegative, KvOp::Append { .. }) => {
                    self.skip(Reason::Transfer, line)
                }
                (SetFinal, KvOp::Get { key }) => {
                    if let Some(earlier) = last_reads.insert(key, line) {
                        self.skip(Reason::EarlierRead, earlier);
                    }
                }
                (PnCounter, KvOp::Get { key }) if key.starts_with(b"read") => {
                    self.skip(Reason::ReadBeforeFinal, line);
                }
                (LongFork, KvOp::Txn { ops })
                    if ops.iter().any(is_read) && !ops.iter().all(is_read) =>
                {
                    self.skip(Reason::ReadBesideWrite, line);
                }
                _ => {}
            }
        }
    }
}

fn line_of(history: &History, event: usize) -> Option<u64> {
    history.location(event).map(|location| location.line.into())
}

/// The names of all fields in a line of JSON: strings that a colon follows.
fn names(line: &str) -> impl Iterator<Item = &str> {
    let bytes = line.as_bytes();
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            let start = at + bytes[at..].iter().position(|byte| *byte == b'"')? + 1;
            let mut end = start;
            while *bytes.get(end)? != b'"' {
                end += 1 + usize::from(bytes[end] == b'\\');
            }
            at = end + 1;
            let next = bytes[at..].iter().find(|byte| !byte.is_ascii_whitespace());
            if next == Some(&b':') {
                return Some(&line[start..end]);
            }
        }
    })
}

/// Whether any operation or result of any model has a field of this name.
pub(super) fn is_known(name: &str) -> bool {
    matches!(
        name,
        "time"
            | "client"
            | "id"
            | "type"
            | "op"
            | "result"
            | "error"
            | "f"
            | "key"
            | "value"
            | "old"
            | "new"
            | "succeeded"
            | "b64"
            | "revision"
            | "member"
            | "term"
            | "lease"
            | "prev_kv"
            | "prev_kvs"
            | "ignore_value"
            | "ignore_lease"
            | "range_end"
            | "at"
            | "limit"
            | "serializable"
            | "count_only"
            | "keys_only"
            | "sort"
            | "target"
            | "order"
            | "min_mod"
            | "max_mod"
            | "min_create"
            | "max_create"
            | "kvs"
            | "count"
            | "more"
            | "deleted"
            | "compare"
            | "then"
            | "else"
            | "responses"
            | "create"
            | "mod"
            | "version"
            | "action"
            | "alarm"
            | "ttl"
            | "start"
            | "progress"
            | "fragment"
            | "filters"
            | "events"
            | "kv"
            | "compact_revision"
            | "name"
            | "change"
            | "role"
            | "allows"
            | "ops"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_told_from_the_strings_around_them() {
        let line = r#"{"a" : "b\"c: ", "d":["e","f\\"],"g\\":{"h":"i:"}} "broken"#;
        assert_eq!(names(line).collect::<Vec<_>>(), ["a", "d", "g\\\\", "h"]);
    }
}

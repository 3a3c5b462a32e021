//! Logs like Kafka's: the anomalies of `jepsen.tests.kafka`, by its names. The offsets in the
//! answers give the order of each log, so nothing is searched. Offsets may be sparse: one exists
//! only if an answer shows it.
//!
//! # Limits
//!
//! What failed or indeterminate operations have polled is ignored. Logs are named by strings, as
//! the accounts of a bank are, because JSON quotes the keys of a map. So `1` and `"1"` are the
//! same.

mod contents;
mod cycles;
mod sessions;

use std::collections::BTreeMap;
use std::fmt;

use quorate_history::log_calls::{self, LogCall, Message};

use self::contents::Logs;
use super::{Checked, misfit, pass, unknown, violation};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::operation_intervals::{Operation, Outcome};
use crate::ruling::{Refutation, Ruling};
use crate::verdict::Guarantee;

pub(super) fn check(operations: &[Operation<'_>], budget: &mut Budget<'_>) -> Checked {
    let mut transactions = Vec::with_capacity(operations.len());
    for (position, operation) in operations.iter().enumerate() {
        pass(budget)?;
        let answer = match operation.outcome {
            Outcome::Ok(answer) => Some(answer),
            _ => None,
        };
        let calls = log_calls::decode(operation.op, answer).ok_or_else(|| misfit(operation))?;
        transactions.push(Transaction { position, operation, calls });
    }
    let mut found = Findings::default();
    let logs = Logs::of(&transactions, &mut found, budget)?;
    let is_all_polled = logs.find_unpolled(&transactions, &mut found, budget);
    sessions::check(&transactions, &logs, &mut found, budget)?;
    cycles::check(&transactions, &logs, &mut found, budget)?;
    found.into_result()?;
    is_all_polled?;
    if transactions.iter().any(|it| it.polled().next().is_some()) {
        Ok(())
    } else {
        Err(unknown("nothing was observed: no poll returned a message"))
    }
}

/// An operation with its calls, of which Maelstrom's have one.
struct Transaction<'a> {
    /// The index among all operations.
    position: usize,
    operation: &'a Operation<'a>,
    calls: Vec<LogCall<'a>>,
}

impl<'a> Transaction<'a> {
    fn sent(&self) -> impl Iterator<Item = &Message<'a>> {
        self.calls.iter().filter_map(|call| match call {
            LogCall::Send(message) => Some(message),
            _ => None,
        })
    }

    fn polled(&self) -> impl Iterator<Item = &Message<'a>> {
        self.calls.iter().flat_map(|call| match call {
            LogCall::Poll { messages, .. } => &messages[..],
            _ => &[],
        })
    }

    const fn is_ok(&self) -> bool {
        matches!(self.operation.outcome, Outcome::Ok(_))
    }

    const fn has_failed(&self) -> bool {
        matches!(self.operation.outcome, Outcome::Failed(_))
    }
}

impl fmt::Display for Transaction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "operation {}", self.operation.id)
    }
}

/// The kinds of anomalies. An earlier one often causes later ones, so it is the one to explain.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Anomaly {
    UnexpectedValue,
    AbortedRead,
    InconsistentOffsets,
    Duplicate,
    PrecommittedRead,
    Cycle,
    RealTimeCycle,
    LostWrite,
    InternalNonmonotonicPoll,
    InternalPollSkip,
    InternalNonmonotonicSend,
    NonmonotonicPoll,
    PollSkip,
    NonmonotonicSend,
    Unseen,
}

impl Anomaly {
    const fn name_and_guarantee(self) -> (&'static str, Guarantee) {
        use Guarantee::{ConsistentOffsets, LogOrder, NoLostElements, NoUnexpectedElements};
        match self {
            Self::UnexpectedValue => ("unexpected-value", NoUnexpectedElements),
            Self::AbortedRead => ("G1a", NoUnexpectedElements),
            Self::InconsistentOffsets => ("inconsistent-offsets", ConsistentOffsets),
            Self::Duplicate => ("duplicate", ConsistentOffsets),
            Self::PrecommittedRead => ("precommitted-read", NoUnexpectedElements),
            Self::Cycle => ("G1c", NoUnexpectedElements),
            Self::RealTimeCycle => ("G1c-realtime", NoUnexpectedElements),
            Self::LostWrite => ("lost-write", NoLostElements),
            Self::InternalNonmonotonicPoll => ("int-nonmonotonic-poll", LogOrder),
            Self::InternalPollSkip => ("int-poll-skip", LogOrder),
            Self::InternalNonmonotonicSend => ("int-nonmonotonic-send", LogOrder),
            Self::NonmonotonicPoll => ("nonmonotonic-poll", LogOrder),
            Self::PollSkip => ("poll-skip", LogOrder),
            Self::NonmonotonicSend => ("nonmonotonic-send", LogOrder),
            Self::Unseen => ("unseen", NoLostElements),
        }
    }
}

/// The first case of each anomaly, and the number of its cases.
#[derive(Default)]
struct Findings(BTreeMap<Anomaly, (Refutation, usize)>);

impl Findings {
    /// `involved` has the operation at fault first.
    fn add(&mut self, anomaly: Anomaly, involved: &[&Transaction<'_>], text: fmt::Arguments<'_>) {
        let first = || {
            let operations = involved.iter().map(|it| it.operation.id);
            let (name, guarantee) = anomaly.name_and_guarantee();
            (violation(guarantee, AnomalyClass::Log(name), text.to_string(), operations), 0)
        };
        self.0.entry(anomaly).or_insert_with(first).1 += 1;
    }

    fn into_result(self) -> Checked {
        let count = |(anomaly, (_, cases)): (&Anomaly, &(_, usize))| {
            format!("{cases} {}", anomaly.name_and_guarantee().0)
        };
        let counts: Vec<String> = self.0.iter().map(count).collect();
        let Some((mut violation, _)) = self.0.into_values().next() else { return Ok(()) };
        violation.message += &format!(" ({})", counts.join(", "));
        Err(Ruling::Invalid(violation))
    }
}

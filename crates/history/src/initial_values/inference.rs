//! Infers the value with which registers start, from the answers that no write explains.
//!
//! The checker still judges each answer, so a start can excuse only those that show this very
//! value. The danger is to take a wrong answer for the start, which is why weak evidence is only a
//! hint.

use std::collections::{BTreeMap, BTreeSet};

use super::{invoked, register_of};
use crate::{
    ClientId, Data, EventKind, History, KvOp, KvResult, Model, Op, OpResult, OperationId,
    RegisterOp, RegisterResult, Step, Time, Value, WorkloadKind,
};

/// The initial value that a history suggests, and how certain it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum InferredInitial {
    /// Some operation adds to a register, so the registers are counters and start at 0.
    Counter,
    /// All reads before the first write return this value, which no client had tried to write.
    Agreed(Value),
    /// The first answers point to this value, but somebody had tried to write it, or too few
    /// clients have read it. It may be a wrong answer, so it counts only if the caller sets it.
    Doubtful(Value),
}

/// A value that a register had while it may still have had its first one.
struct Observation<'h> {
    key: &'h Data,
    value: Value,
    client: ClientId,
    answered: Time,
    /// Otherwise a compare-and-set has succeeded with it.
    is_read: bool,
}

/// What an operation may do to a register.
struct Change<'h> {
    key: &'h Data,
    /// The value that a compare-and-set needs.
    old: Option<&'h Value>,
    new: Value,
}

/// For each register and new value: what it may have replaced, and from when on.
type Changes<'h> = BTreeMap<(&'h Data, Value), BTreeMap<Option<&'h Value>, Time>>;

impl History {
    /// The value other than null with which the first answers suggest that registers start.
    #[doc(hidden)]
    #[must_use]
    pub fn suggested_initial(&self) -> Option<Value> {
        match self.infer_initial()? {
            InferredInitial::Counter => None,
            InferredInitial::Agreed(value) | InferredInitial::Doubtful(value) => Some(value),
        }
    }

    pub(crate) fn infer_initial(&self) -> Option<InferredInitial> {
        let asked = || self.events().iter().filter_map(invoked);
        if self.model() == Model::Register
            && asked().any(|op| matches!(op, Op::Register(RegisterOp::Add { .. })))
        {
            return Some(InferredInitial::Counter);
        }
        // The registers that stand for locks and for the elements of a queue are our own.
        let workload = self.header().workload();
        if !self.has_registers()
            || matches!(workload, Some(WorkloadKind::Mutex | WorkloadKind::Queue))
        {
            return None;
        }
        let observations = self.early_observations()?;
        let changes = self.possible_changes();
        let mut starts: Option<Vec<Value>> = None;
        let mut witnesses = Vec::new();
        for observation in &observations {
            let Some(fitting) = observation.fitting_starts(&changes) else { continue };
            let starts = starts.get_or_insert_with(|| fitting.clone());
            if !starts.iter().any(|start| fitting.contains(start)) {
                // No start makes the history valid, but the first answers may still be right.
                let is_shared = count_clients(&witnesses) > 1 && !starts.contains(&Value::Null);
                return is_shared.then(|| InferredInitial::Doubtful(starts.remove(0)));
            }
            starts.retain(|start| fitting.contains(start));
            witnesses.push(observation);
        }
        let starts = starts.filter(|starts| !starts.contains(&Value::Null))?;
        Some(match starts.iter().find(|start| self.is_shown_to_start_with(start, &witnesses)) {
            Some(start) => InferredInitial::Agreed(start.clone()),
            None => {
                let is_written =
                    |it: &&Value| asked().flat_map(changes_of).any(|to| to.new == **it);
                let likeliest = starts.iter().find(|it| !is_written(it)).or(starts.first());
                InferredInitial::Doubtful(likeliest?.clone())
            }
        })
    }

    /// Whether enough clients have seen a value before anybody had tried to write it. A write that
    /// has failed counts too, since a read of its value is a known anomaly.
    fn is_shown_to_start_with(&self, start: &Value, observations: &[&Observation<'_>]) -> bool {
        // Most stores answer 0 before the first write, and most tests write it again and again. So
        // only a change that would give it to this very register, if that were null, casts doubt.
        let is_usual = *start == Value::Integer(0);
        let mut first_tried = BTreeMap::new();
        for event in self.events() {
            for change in invoked(event).into_iter().flat_map(changes_of) {
                if change.new == *start
                    && (change.old.is_none_or(|old| *old == Value::Null) || !is_usual)
                {
                    first_tried.entry(is_usual.then_some(change.key)).or_insert(event.time);
                }
            }
        }
        let mut witnesses = observations.to_vec();
        witnesses.retain(|it| {
            let tried = first_tried.get(&is_usual.then_some(it.key));
            it.value == *start && tried.is_none_or(|tried| it.answered < *tried)
        });
        match is_usual {
            true => !witnesses.is_empty(),
            false => count_clients(&witnesses) > 1 && witnesses.iter().any(|it| it.is_read),
        }
    }

    /// What the operations saw that began before any change of their register was acknowledged.
    /// Most histories show at once that they start with null, and then this is `None`.
    fn early_observations(&self) -> Option<Vec<Observation<'_>>> {
        let mut open: BTreeMap<OperationId, (&Op, Time)> = BTreeMap::new();
        let mut first_changed: BTreeMap<&Data, Time> = BTreeMap::new();
        let mut is_null_written = false;
        let mut observations = Vec::new();
        for event in self.events() {
            let EventKind::Operation { id, step, client } = &event.kind else { continue };
            if let Step::Invoke(op) = step {
                is_null_written |= changes_of(op).iter().any(|change| change.new == Value::Null);
                open.insert(*id, (op, event.time));
                continue;
            }
            let (Some((op, began)), Step::Ok(answer)) = (open.remove(id), step) else { continue };
            if has_no_effect(step) {
                continue;
            }
            for (key, value) in values_seen(op, answer) {
                if first_changed.get(key).is_some_and(|changed| *changed < began) {
                    continue;
                } else if value == Value::Null && observations.is_empty() && !is_null_written {
                    return None;
                }
                observations.push(Observation {
                    key,
                    value,
                    client: *client,
                    answered: event.time,
                    is_read: !matches!(op, Op::Register(RegisterOp::Cas { .. })),
                });
            }
            for change in changes_of(op) {
                first_changed.entry(change.key).or_insert(event.time);
            }
        }
        Some(observations)
    }

    /// The changes of all operations that may have had an effect.
    fn possible_changes(&self) -> Changes<'_> {
        let steps = || {
            self.events().iter().filter_map(|event| match &event.kind {
                EventKind::Operation { id, step, .. } => Some((event.time, id, step)),
                _ => None,
            })
        };
        let failed: BTreeSet<_> =
            steps().filter(|(_, _, step)| has_no_effect(step)).map(|(_, id, _)| id).collect();
        let mut changes = Changes::new();
        for (time, _, step) in steps().filter(|(_, id, _)| !failed.contains(id)) {
            let Step::Invoke(op) = step else { continue };
            for Change { key, old, new } in changes_of(op) {
                changes.entry((key, new)).or_default().entry(old).or_insert(time);
            }
        }
        changes
    }
}

impl Observation<'_> {
    /// The starts that would explain it: its value, and those from which compare-and-sets lead to
    /// it. `None` if any start would, because a write explains it.
    fn fitting_starts(&self, changes: &Changes<'_>) -> Option<Vec<Value>> {
        let mut starts = vec![self.value.clone()];
        let mut traced = 0;
        while let Some(value) = starts.get(traced).cloned() {
            traced += 1;
            let replaced = changes.get(&(self.key, value)).into_iter().flatten();
            for (old, _) in replaced.filter(|(_, began)| **began <= self.answered) {
                let old = (*old)?;
                if !starts.contains(old) {
                    starts.push(old.clone());
                }
            }
        }
        Some(starts)
    }
}

fn count_clients(observations: &[&Observation<'_>]) -> usize {
    BTreeSet::from_iter(observations.iter().map(|observation| observation.client)).len()
}

fn has_no_effect(step: &Step) -> bool {
    matches!(
        step,
        Step::Fail(_)
            | Step::Ok(OpResult::Register(RegisterResult::Cas { succeeded: Some(false) }))
    )
}

fn changes_of<'h>(op: &'h Op) -> Vec<Change<'h>> {
    match op {
        Op::Register(RegisterOp::Write { key, value }) => {
            vec![Change { key, old: None, new: value.clone() }]
        }
        Op::Register(RegisterOp::Cas { key, old, new }) if old != new => {
            vec![Change { key, old: Some(old), new: new.clone() }]
        }
        Op::Kv(KvOp::Txn { ops }) => {
            let put = |op: &'h KvOp| match op {
                KvOp::Put { key, value } => {
                    Some(Change { key, old: None, new: register_of(value) })
                }
                _ => None,
            };
            ops.iter().filter_map(put).collect()
        }
        _ => Vec::new(),
    }
}

/// The keys and values that an operation has read, or has compared with success.
fn values_seen<'h>(op: &'h Op, answer: &OpResult) -> Vec<(&'h Data, Value)> {
    match (op, answer) {
        (
            Op::Register(RegisterOp::Read { key }),
            OpResult::Register(RegisterResult::Read { value: Some(value) }),
        )
        | (
            Op::Register(RegisterOp::Cas { key, old: value, .. }),
            OpResult::Register(RegisterResult::Cas { succeeded: Some(true) }),
        ) => vec![(key, value.clone())],
        (Op::Kv(KvOp::Txn { ops }), OpResult::Kv(KvResult::Txn { responses: Some(responses) })) => {
            let read = |(op, answer): (&'h KvOp, &KvResult)| match (op, answer) {
                // A list ends with a space, and starts empty.
                (KvOp::Get { key }, KvResult::Get { value: Some(value) })
                    if !value.ends_with(b" ") =>
                {
                    Some((key, register_of(value)))
                }
                _ => None,
            };
            ops.iter().zip(responses).filter_map(read).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::InferredInitial::{Agreed, Doubtful};
    use super::*;

    /// Infers from events as `history.txt` has them, with semicolons between them. The type `:call`
    /// stands for an invocation and its `:ok`.
    fn infer(events: &str) -> Option<InferredInitial> {
        let lines = events.split("; ").map(|event| match event.contains(":call") {
            true => [":invoke", ":ok"].map(|kind| event.replace(":call", kind)).join("\n"),
            false => event.to_owned(),
        });
        let text = Vec::from_iter(lines).join("\n");
        let history = History::read_any(text.as_bytes(), None, "").expect(events);
        history.starting_with(&Value::Null).infer_initial()
    }

    const TWO_READS: &str = "1 :call :read 8; 2 :call :read 8";

    #[test]
    fn only_an_acknowledged_change_ends_the_reads_of_the_start() {
        for before in [
            "3 :invoke :write 5",
            "3 :invoke :write 5; 3 :info :write 5",
            "3 :invoke :write 5; 3 :fail :write 5",
            "3 :invoke :cas [8 5]; 3 :info :cas [8 5]",
            "3 :invoke :cas [4 5]; 3 :fail :cas [4 5]",
            "3 :invoke :cas [8 8]; 3 :info :cas [8 8]",
            "3 :call :cas [8 8]",
            "3 :invoke :write nil; 4 :call :read nil",
        ] {
            assert_eq!(
                infer(&format!("{before}; {TWO_READS}")),
                Some(Agreed(8.into())),
                "{before}"
            );
        }
        assert_eq!(infer(&format!("3 :call :write 5; {TWO_READS}")), None);
    }

    #[test]
    fn a_read_beside_the_first_write_may_show_the_start() {
        let events = "1 :invoke :read nil; 2 :call :write 5; 1 :ok :read 0";
        assert_eq!(infer(events), Some(Agreed(0.into())));
    }

    #[test]
    fn a_write_that_cannot_be_the_source_of_an_answer_casts_no_doubt_on_the_start() {
        assert_eq!(infer(&format!("{TWO_READS}; 3 :call :write 8")), Some(Agreed(8.into())));
        for events in [
            "1 :call :read 0; 2 :call :write 3; 2 :call :write 0",
            "2 :invoke :cas [4 0]; 2 :fail :cas [4 0]; 1 :call :read 0",
            "2 :call :write [:a 0]; 1 :call :read [:b 0]",
            "1 :call :cas [0 2]; 1 :call :write 0",
        ] {
            assert_eq!(infer(events), Some(Agreed(0.into())), "{events}");
        }
        let dirty_read = "2 :invoke :write 0; 2 :fail :write 0; 1 :call :read 0";
        for events in [dirty_read, &dirty_read.replace(":write 0", ":cas [nil 0]")] {
            assert_eq!(infer(events), Some(Doubtful(0.into())), "{events}");
        }
    }

    #[test]
    fn keys_and_transactions_are_alike() {
        let keys = "3 :call :write [:a 5]; 3 :invoke :write [:b 5]; 3 :info :write [:b 5]; \
                    1 :call :read [:a 5]; 1 :call :read [:b 8]; 2 :call :read [:c 8]";
        assert_eq!(infer(keys), Some(Agreed(8.into())));
        let transactions = "3 :invoke :txn [[:write :a 5] [:write :b 5]]; 3 :fail :txn nil; \
                            1 :call :txn [[:read :a 0] [:read :b 0]]";
        assert_eq!(infer(transactions), Some(Agreed(0.into())));
    }

    #[test]
    fn a_value_that_may_be_a_wrong_answer_is_doubtful() {
        for events in [
            "1 :call :read 8; 1 :call :read 8".to_owned(),
            "1 :call :read 8; 3 :call :write 8".to_owned(),
            format!("3 :invoke :write 8; 3 :fail :write 8; {TWO_READS}"),
            format!("3 :invoke :write 8; {TWO_READS}; 3 :fail :write 8"),
            format!("{TWO_READS}; 3 :call :read 9"),
            "1 :call :cas [8 8]; 2 :call :cas [8 5]; 1 :call :read 5".to_owned(),
            "3 :invoke :cas [8 5]; 1 :call :read 5; 2 :call :read 5".to_owned(),
        ] {
            assert_eq!(infer(&events), Some(Doubtful(8.into())), "{events}");
        }
    }

    #[test]
    fn answers_that_null_explains_or_that_disagree_show_no_start() {
        for events in [
            "1 :call :read nil; 2 :call :read 8; 3 :call :read 8".to_owned(),
            "1 :call :read 8; 2 :call :read 9".to_owned(),
            "1 :call :release nil".to_owned(),
            "1 :call :dequeue 8".to_owned(),
            format!("3 :invoke :write 8; 3 :info :write 8; {TWO_READS}"),
            format!("3 :invoke :cas [nil 8]; {TWO_READS}"),
            format!("3 :invoke :write 5; 4 :invoke :cas [5 8]; {TWO_READS}"),
        ] {
            assert_eq!(infer(&events), None, "{events}");
        }
    }
}

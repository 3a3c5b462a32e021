//! The model `register`: each key holds one value, which starts as null. Keys are independent, so
//! each is judged by itself: by [`register_zones`] if no value is written twice, and otherwise by
//! search. With additions, [`counter_bounds`] refutes most wrong reads before any search.

use std::borrow::Cow;

use quorate_history::{Data, Op, OpResult, OperationId, RegisterOp, RegisterResult, Value};

use super::counter_bounds::{self, Additions, Bound, CounterOp, OutOfBounds};
use super::register_zones::{self, Access, Contradiction};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::{Table, entry_bytes};
use crate::linearization_search::{Entry, Object, SearchResult, State, entries, search, undecided};
use crate::operation_intervals::{NEVER, Operation, Operations, Outcome};
use crate::ruling::{Refutation, Ruling};
use crate::verdict::Guarantee;

/// A call on one register, with interned values. `None` means that the answer was not observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Call {
    Read(Option<State>),
    Write(State),
    Cas {
        old: State,
        new: State,
        succeeded: Option<bool>,
    },
    /// `observed` is the value after the addition.
    Add {
        delta: i64,
        observed: Option<State>,
    },
}

/// One register. Its state is the number of its value.
#[derive(Debug, Default)]
pub(crate) struct Register<'a> {
    values: Vec<Cow<'a, Value>>,
    numbers: Table<Cow<'a, Value>, State>,
    /// `None` without additions.
    additions: Option<Additions>,
}

impl<'a> Register<'a> {
    fn number(&mut self, value: &'a Value) -> State {
        self.number_of(Cow::Borrowed(value))
    }

    fn number_of(&mut self, value: Cow<'a, Value>) -> State {
        if let Some(&number) = self.numbers.get(&value) {
            return number;
        }
        let number = self.values.len() as State;
        self.values.push(value.clone());
        self.numbers.insert(value, number);
        number
    }

    pub(crate) fn value(&self, state: State) -> &Value {
        &self.values[state as usize]
    }

    /// Whether the answer of `next` fits `current`, directly or after some of the additions.
    fn is_near(&self, additions: &Additions, current: &Value, next: &Call) -> bool {
        match *next {
            Call::Read(Some(wanted)) | Call::Cas { old: wanted, succeeded: Some(true), .. } => {
                additions.may_lead(current, self.value(wanted))
            }
            Call::Add { delta, observed: Some(sum) } => {
                additions.may_lead(current, &self.value(sum).plus(delta.wrapping_neg()))
            }
            _ => true,
        }
    }

    /// The call, or `None` for one that says nothing about the register.
    pub(crate) fn call(&mut self, operation: &Operation<'a>) -> Option<Call> {
        let Op::Register(op) = operation.op else {
            unreachable!("a history holds operations of its model only");
        };
        let result = match operation.outcome {
            Outcome::Ok(OpResult::Register(result)) => Some(result),
            Outcome::Ok(_) => unreachable!("a history holds results of its model only"),
            Outcome::Failed(_) => return None,
            Outcome::Unknown => None,
        };
        match (op, result) {
            (RegisterOp::Read { .. }, Some(RegisterResult::Read { value: Some(value) })) => {
                Some(Call::Read(Some(self.number(value))))
            }
            (RegisterOp::Read { .. }, _) => None,
            (RegisterOp::Write { value, .. }, _) => Some(Call::Write(self.number(value))),
            (RegisterOp::Cas { old, new, .. }, result) => Some(Call::Cas {
                old: self.number(old),
                new: self.number(new),
                succeeded: match result {
                    Some(RegisterResult::Cas { succeeded }) => *succeeded,
                    _ => None,
                },
            }),
            (RegisterOp::Add { value, .. }, result) => {
                self.additions.get_or_insert_default().add(*value);
                let observed = match result {
                    Some(RegisterResult::Add { value }) => *value,
                    _ => None,
                };
                let observed = observed.map(|sum| self.number_of(Cow::Owned(Value::Integer(sum))));
                Some(Call::Add { delta: *value, observed })
            }
        }
    }

    /// The call as an operation on a counter; `None` for a compare-and-set.
    fn count(&self, call: &Call) -> Option<CounterOp<'_>> {
        match *call {
            Call::Read(value) => Some(CounterOp::Read(value.map(|value| self.value(value)))),
            Call::Write(value) => Some(CounterOp::Write(self.value(value))),
            Call::Add { delta, .. } => Some(CounterOp::Add(delta)),
            Call::Cas { .. } => None,
        }
    }

    /// Finds an answer with a value that no operation had begun to write. Such an answer is wrong
    /// in any order, so this needs no search.
    fn find_garbage_read(&mut self, entries: &[Entry<Call>]) -> Option<usize> {
        let initial = self.initial();
        let mut written_from = vec![NEVER; self.values.len()];
        written_from[initial as usize] = 0;
        for entry in entries {
            let (Call::Write(value) | Call::Cas { new: value, .. }) = entry.call else { continue };
            // A compare-and-set that leaves the value unchanged does not write it.
            if !Self::only_observes(&entry.call) {
                let from = &mut written_from[value as usize];
                *from = entry.invoked.min(*from);
            }
        }
        let all = written_from.iter().enumerate().filter(|(_, from)| **from != NEVER);
        let starts: Vec<_> = match &self.additions {
            None => Vec::new(),
            Some(_) => all.map(|(value, from)| (&*self.values[value], *from)).collect(),
        };
        entries.iter().position(|entry| {
            let (Call::Read(Some(value)) | Call::Cas { old: value, succeeded: Some(true), .. }) =
                entry.call
            else {
                return false;
            };
            let is_near = |additions: &Additions| {
                let mut begun = starts.iter().filter(|(_, from)| *from <= entry.completed);
                begun.any(|(start, _)| additions.may_lead(start, self.value(value)))
            };
            written_from[value as usize] > entry.completed
                && !self.additions.as_ref().is_some_and(is_near)
        })
    }

    fn show(&self, state: State) -> String {
        self.values[state as usize].to_string()
    }

    fn describe(&self, key: &Data, entry: &Entry<Call>) -> String {
        let id = entry.id;
        match entry.call {
            Call::Read(value) => {
                let value = value.map_or_else(|| "unobserved".to_owned(), |value| self.show(value));
                format!("operation {id} (read {key}) answered {value}")
            }
            Call::Write(value) => {
                format!("operation {id} (write {key} = {}) completed", self.show(value))
            }
            Call::Cas { old, new, succeeded } => {
                let (old, new) = (self.show(old), self.show(new));
                let answer = match succeeded {
                    Some(true) => "succeeded",
                    Some(false) => "did not succeed",
                    None => "completed",
                };
                format!("operation {id} (cas {key} from {old} to {new}) {answer}")
            }
            Call::Add { delta, observed } => {
                let answer = observed.map_or_else(
                    || "completed".to_owned(),
                    |sum| format!("answered {}", self.show(sum)),
                );
                format!("operation {id} (add {delta} to {key}) {answer}")
            }
        }
    }
}

impl Object for Register<'_> {
    type Call = Call;

    fn initial(&mut self) -> State {
        self.number(&Value::Null)
    }

    fn apply(&mut self, state: State, call: &Call) -> Option<State> {
        let Call::Add { delta, observed } = *call else { return after(state, call) };
        let sum = self.value(state).plus(delta);
        let sum = self.number_of(Cow::Owned(sum));
        observed.is_none_or(|observed| observed == sum).then_some(sum)
    }

    fn bytes(&self) -> u64 {
        entry_bytes::<(Value, Value, State)>(self.values.len())
    }

    fn only_observes(call: &Call) -> bool {
        match *call {
            Call::Read(_) => true,
            Call::Write(_) | Call::Add { .. } => false,
            Call::Cas { old, new, succeeded } => succeeded == Some(false) || old == new,
        }
    }

    fn cannot_change(state: State, call: &Call) -> bool {
        matches!(*call, Call::Cas { old, .. } if old != state)
    }

    fn observes(call: &Call) -> bool {
        !matches!(call, Call::Write(_))
    }

    fn expects(call: &Call) -> bool {
        !matches!(call, Call::Write(_) | Call::Read(None) | Call::Add { observed: None, .. })
    }

    fn leads(&self, state: State, call: &Call, next: &Call) -> bool {
        let Some(additions) = &self.additions else {
            return after(state, call).is_some_and(|then| after(then, next).is_some());
        };
        match *call {
            Call::Add { delta, .. } => {
                self.is_near(additions, &self.value(state).plus(delta), next)
            }
            _ => after(state, call)
                .is_some_and(|then| self.is_near(additions, self.value(then), next)),
        }
    }

    /// Additions have nothing to restore: `is_near` already counts all of them in.
    fn may_restore(call: &Call) -> bool {
        !Self::only_observes(call) && !matches!(call, Call::Add { .. })
    }

    fn restores(&self, call: &Call, next: &Call) -> bool {
        let (Call::Write(value) | Call::Cas { new: value, .. }) = *call else { return false };
        match &self.additions {
            None => after(value, next).is_some(),
            Some(additions) => self.is_near(additions, self.value(value), next),
        }
    }

    fn commute(one: &Call, other: &Call) -> bool {
        let is_sum = |call| matches!(call, &Call::Add { observed: None, .. });
        is_sum(one) && is_sum(other)
    }
}

/// The state after a call that adds nothing, or `None` if it could not have been answered so.
fn after(state: State, call: &Call) -> Option<State> {
    match *call {
        Call::Read(value) => value.is_none_or(|value| value == state).then_some(state),
        Call::Write(value) => Some(value),
        Call::Cas { old, new, succeeded } => {
            let holds = old == state;
            if succeeded.is_some_and(|succeeded| succeeded != holds) {
                return None;
            }
            Some(if holds { new } else { state })
        }
        Call::Add { .. } => unreachable!("`apply` handles additions"),
    }
}

/// Judges each register of a history.
pub(crate) fn check(operations: &Operations<'_>, budget: &mut Budget<'_>) -> Ruling {
    let mut ambiguous = Vec::new();
    for (key, operations) in operations.by_key() {
        let mut register = Register::default();
        let entries = entries(&operations, |operation| register.call(operation));
        let null = register.initial();
        match register_zones::judge(&entries, access, null) {
            Some(Ok(())) => {}
            Some(Err(contradiction @ Contradiction::ZoneConflict(_))) => {
                return Ruling::Invalid(contradictory(&register, key, &entries, contradiction));
            }
            Some(Err(Contradiction::GarbageRead { read })) => {
                return Ruling::Invalid(garbage_read(&register, key, &entries, read, &operations));
            }
            None => {
                if let Some(wrong) = counter_bounds::refute(&entries, |call| register.count(call)) {
                    return Ruling::Invalid(out_of_bounds(&register, key, &entries, &wrong));
                }
                // With additions this test is slow, so it runs only if the search reaches a limit.
                if register.additions.is_none()
                    && let Some(read) = register.find_garbage_read(&entries)
                {
                    return Ruling::Invalid(garbage_read(
                        &register,
                        key,
                        &entries,
                        read,
                        &operations,
                    ));
                }
                ambiguous.push((key, register, entries, operations));
            }
        }
    }
    budget.in_turn(ambiguous, |(key, register, entries, operations), budget| {
        match search(register, entries, budget) {
            SearchResult::Linearizable(_) => Ruling::Valid,
            SearchResult::Stuck { entry, states } => {
                Ruling::Invalid(explain(register, key, entries, entry, &states))
            }
            SearchResult::Exhausted { limit, furthest } => {
                match register.find_garbage_read(entries) {
                    Some(read) => {
                        Ruling::Invalid(garbage_read(register, key, entries, read, operations))
                    }
                    None => undecided(key, entries, limit, furthest),
                }
            }
        }
    })
}

/// The violation of an answer whose value nobody had begun to write.
fn garbage_read(
    register: &Register<'_>,
    key: &Data,
    entries: &[Entry<Call>],
    read: usize,
    operations: &[&Operation<'_>],
) -> Refutation {
    let what = register.describe(key, &entries[read]);
    let mut violation =
        of_a_failed_write(&what, entries[read].id, operations).unwrap_or_else(|| {
            contradictory(register, key, entries, Contradiction::GarbageRead { read })
        });
    if let Call::Cas { old, .. } = entries[read].call {
        violation.class = AnomalyClass::GarbageCompared;
        violation.message = format!("{what}, but nobody had begun to write {}", register.show(old));
    }
    violation
}

/// The call as a plain write or an observed read; `None` for any other.
pub(crate) const fn access(call: &Call) -> Option<Access> {
    match *call {
        Call::Write(value) => Some(Access::Write(value)),
        Call::Read(Some(value)) => Some(Access::Read(value)),
        Call::Read(None) | Call::Cas { .. } | Call::Add { .. } => None,
    }
}

/// The violation of a read whose value only a failed operation tried to write, if there is one.
fn of_a_failed_write(
    what: &str,
    read: OperationId,
    operations: &[&Operation<'_>],
) -> Option<Refutation> {
    let found = operations.iter().find(|operation| operation.id == read)?;
    let Outcome::Ok(OpResult::Register(RegisterResult::Read { value: Some(value) })) =
        found.outcome
    else {
        return None;
    };
    let (id, error) =
        operations.iter().find_map(|operation| match (operation.op, &operation.outcome) {
            (
                Op::Register(
                    RegisterOp::Write { value: written, .. } | RegisterOp::Cas { new: written, .. },
                ),
                Outcome::Failed(error),
            ) if written == value && operation.invoked <= found.completed => {
                Some((operation.id, error))
            }
            _ => None,
        })?;
    let message =
        format!("{what}, which only operation {id} was to write, and that failed: {error}");
    let operations = vec![read, id];
    Some(Refutation {
        guarantee: Guarantee::Linearizability,
        class: AnomalyClass::AbortedRead,
        message,
        operations,
    })
}

fn contradictory(
    register: &Register<'_>,
    key: &Data,
    entries: &[Entry<Call>],
    contradiction: Contradiction,
) -> Refutation {
    let (message, operations) = contradiction.explain(|at| register.describe(key, &entries[at]));
    let operations = operations.into_iter().map(|at| entries[at].id).collect();
    Refutation {
        guarantee: Guarantee::Linearizability,
        class: contradiction.class(),
        message,
        operations,
    }
}

fn out_of_bounds(
    register: &Register<'_>,
    key: &Data,
    entries: &[Entry<Call>],
    wrong: &OutOfBounds,
) -> Refutation {
    let what = register.describe(key, &entries[wrong.read]);
    let message = match wrong.bound {
        Bound::AtLeast(sum) => {
            format!("{what}, but what had been added to {key} before comes to {sum} at least")
        }
        Bound::AtMost(sum) => {
            format!("{what}, but all that anybody had begun to add to {key} comes to {sum} at most")
        }
    };
    let class = match wrong.bound {
        Bound::AtLeast(_) => AnomalyClass::CounterTooLow,
        Bound::AtMost(_) => AnomalyClass::CounterTooHigh,
    };
    let operations = [wrong.read].into_iter().chain(wrong.writes.iter().copied());
    let operations = operations.map(|at| entries[at].id).collect();
    Refutation { guarantee: Guarantee::Linearizability, class, message, operations }
}

fn explain(
    register: &Register<'_>,
    key: &Data,
    entries: &[Entry<Call>],
    entry: usize,
    states: &[State],
) -> Refutation {
    let current: Vec<String> = states.iter().map(|&state| register.show(state)).collect();
    let what = register.describe(key, &entries[entry]);
    let message = if matches!(
        entries[entry].call,
        Call::Write(_) | Call::Add { observed: None, .. }
    ) {
        // A write has no answer that could be wrong.
        format!(
            "no order of the operations on {key} explains all answers: none gets further than to when \
             {what}"
        )
    } else {
        format!(
            "{what}, but every order of the operations on {key} that explains all earlier completions \
             leaves it at {}",
            current.join(" or "),
        )
    };
    // The last operation that wrote the value at which the register is left.
    let last_writer = |state: &State| {
        let before = entries.iter().filter(|other| other.invoked <= entries[entry].completed);
        let writers = before.filter(|other| match other.call {
            Call::Read(_) => false,
            Call::Write(value) | Call::Cas { new: value, .. } => value == *state,
            Call::Add { .. } => true,
        });
        writers.map(|writer| (writer.invoked, writer.id)).max()
    };
    let writers = states.iter().filter_map(last_writer).map(|(_, id)| id);
    let mut ids = vec![entries[entry].id];
    for id in writers {
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    Refutation {
        guarantee: Guarantee::Linearizability,
        class: AnomalyClass::NoOrder,
        message,
        operations: ids,
    }
}

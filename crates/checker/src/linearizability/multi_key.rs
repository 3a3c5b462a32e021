//! Checks transactions of the model `kv` by treating all keys as one object, whose linearizability
//! is strict serializability. This search takes the histories that `transactions` leaves open:
//! those whose values are not unique, or whose keys are both replaced and appended to.
//!
//! Append-only lists keep the search small: the longest read of a list shows the order of all
//! earlier appends. So each state of the list is a prefix of that read, or extends it.

use quorate_history::{Data, KvOp, KvResult, Op, OpResult, OperationId};

use super::append_order::{AppendOrder, OrderError};
use super::garbage_reads;
use super::kv::{Call as MicroOp, Text, contradictory};
use super::state_interning::StateVectors;
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::{Set, Table};
use crate::linearization_search::{Object, SearchResult, State, entries, search};
use crate::operation_intervals::{Operation, Operations, Outcome};
use crate::ruling::{Refutation, Ruling};
use crate::transactions::{Decision, decide_strict};
use crate::verdict::Guarantee;

/// The micro-operations of a transaction, each with its key, in order. Unobserved reads are left
/// out.
type Call = Vec<(usize, MicroOp)>;

/// All texts as one object. Its state is a vector with the state of each key.
#[derive(Debug, Default)]
pub(crate) struct Texts<'a> {
    texts: Text,
    keys: Table<&'a Data, usize>,
    uses: Vec<KeyUsage<'a>>,
    /// For each append-only key, the longest text that was read.
    longest: Vec<Option<State>>,
    states: StateVectors,
}

/// All uses of one key.
#[derive(Debug, Default)]
struct KeyUsage<'a> {
    is_put: bool,
    is_appended: bool,
    read: Set<&'a Data>,
    longest: Option<&'a Data>,
}

impl KeyUsage<'_> {
    /// Whether some read may contain this written value.
    fn may_show(&self, piece: &Data) -> bool {
        match (self.is_put, self.is_appended) {
            (true, true) => true,
            (true, false) => self.read.contains(piece),
            // Every other read is a prefix of the longest, or there is no order at all.
            _ => self.longest.is_some_and(|longest| {
                piece.is_empty() || longest.windows(piece.len()).any(|part| part == &piece[..])
            }),
        }
    }
}

pub(crate) const fn is_txn(operation: &Operation<'_>) -> bool {
    matches!(operation.op, Op::Kv(KvOp::Txn { .. }))
}

/// With transactions, keys cannot be judged one by one.
pub(crate) fn has_transactions(operations: &[Operation<'_>]) -> bool {
    operations.iter().any(is_txn)
}

/// The micro-operations of an operation, each with its answer.
pub(crate) fn parts<'a>(operation: &Operation<'a>) -> Vec<(&'a KvOp, Option<&'a KvResult>)> {
    let Op::Kv(op) = operation.op else {
        unreachable!("a history holds operations of its model only");
    };
    let answer = match operation.outcome {
        Outcome::Ok(OpResult::Kv(answer)) => Some(answer),
        _ => None,
    };
    match (op, answer) {
        (KvOp::Txn { ops }, Some(KvResult::Txn { responses: Some(responses) })) => {
            ops.iter().zip(responses.iter().map(Some)).collect()
        }
        (KvOp::Txn { ops }, _) => ops.iter().map(|op| (op, None)).collect(),
        _ => vec![(op, answer)],
    }
}

impl<'a> Texts<'a> {
    /// All texts that these operations are about.
    pub(crate) fn of(operations: &[&Operation<'a>]) -> Self {
        let mut this = Self::default();
        for operation in operations {
            for (op, answer) in parts(operation) {
                let next = this.keys.len();
                let key = *this.keys.entry(op.key()).or_insert(next);
                if key == next {
                    this.uses.push(KeyUsage::default());
                }
                let uses = &mut this.uses[key];
                uses.is_put |= matches!(op, KvOp::Put { .. });
                uses.is_appended |= matches!(op, KvOp::Append { .. });
                if let Some(KvResult::Get { value: Some(read) }) = answer {
                    uses.read.insert(read);
                    if uses.longest.is_none_or(|longest| longest.len() < read.len()) {
                        uses.longest = Some(read);
                    }
                }
            }
        }
        for uses in &this.uses {
            let longest = uses.longest.filter(|_| !uses.is_put);
            this.longest.push(longest.map(|text| this.texts.number(text)));
        }
        this
    }

    /// Whether an operation of unknown outcome need not have happened, since no read shows any of
    /// it.
    fn is_idle(&self, operation: &Operation<'a>) -> bool {
        let is_unseen = |(op, _): &(&KvOp, _)| match op {
            KvOp::Put { value, .. } | KvOp::Append { value, .. } => {
                !self.uses[self.keys[op.key()]].may_show(value)
            }
            _ => true,
        };
        matches!(operation.outcome, Outcome::Unknown) && parts(operation).iter().all(is_unseen)
    }

    pub(crate) fn call(&mut self, operation: &Operation<'a>) -> Option<Call> {
        if matches!(operation.outcome, Outcome::Failed(_)) || self.is_idle(operation) {
            return None;
        }
        let parts = parts(operation).into_iter().filter_map(|(op, answer)| {
            let part = match (op, answer) {
                (KvOp::Get { .. }, Some(KvResult::Get { value: Some(read) })) => {
                    MicroOp::Get(self.texts.number(read))
                }
                (KvOp::Put { value, .. }, _) => MicroOp::Put(self.texts.number(value)),
                (KvOp::Append { value, .. }, _) => MicroOp::Append(self.texts.number(value)),
                _ => return None,
            };
            Some((self.keys[op.key()], part))
        });
        Some(parts.collect())
    }

    /// The state of a key after one part of a call; `None` if the part cannot have been answered
    /// so.
    fn step(&mut self, key: usize, current: State, part: &MicroOp) -> Option<State> {
        let after = self.texts.apply(current, part)?;
        if matches!(part, MicroOp::Append(_))
            && let Some(longest) = self.longest[key]
        {
            let (after, longest) = (self.texts.text(after), self.texts.text(longest));
            if !longest.starts_with(after) && !after.starts_with(longest) {
                return None;
            }
        }
        Some(after)
    }
}

/// The reads of a call that show what other calls wrote.
fn reads(call: &Call) -> impl Iterator<Item = (usize, &MicroOp)> {
    let is_first = |at: usize, key: usize| {
        call[..at].iter().all(|(other, part)| *other != key || matches!(part, MicroOp::Get(_)))
    };
    let parts = call.iter().enumerate();
    parts.filter_map(move |(at, (key, part))| {
        (matches!(part, MicroOp::Get(_)) && is_first(at, *key)).then_some((*key, part))
    })
}

impl Object for Texts<'_> {
    type Call = Call;

    fn initial(&mut self) -> State {
        let empty = self.texts.initial();
        self.states.filled(empty, self.keys.len())
    }

    fn apply(&mut self, state: State, call: &Call) -> Option<State> {
        // Most calls that are tried do not fit, and should leave no state behind.
        let mut changed: Vec<(usize, State)> = Vec::new();
        for (key, part) in call {
            let own = changed.iter().rfind(|(other, _)| other == key);
            let current = own.map_or_else(|| self.states.get(state, *key), |(_, text)| *text);
            let after = self.step(*key, current, part)?;
            if after != current {
                changed.push((*key, after));
            }
        }
        Some(
            changed
                .into_iter()
                .fold(state, |state, (key, text)| self.states.with(state, key, text)),
        )
    }

    fn bytes(&self) -> u64 {
        self.texts.bytes() + self.states.bytes()
    }

    fn only_observes(call: &Call) -> bool {
        call.iter().all(|(_, part)| matches!(part, MicroOp::Get(_)))
    }

    fn observes(call: &Call) -> bool {
        !call.iter().all(|(_, part)| matches!(part, MicroOp::Put(_)))
    }

    /// An append fits only at its position in the list's order.
    fn expects(call: &Call) -> bool {
        Self::observes(call)
    }

    fn leads(&self, state: State, call: &Call, next: &Call) -> bool {
        reads(next).all(|(key, read)| {
            let mut changes = call
                .iter()
                .filter(|(other, part)| *other == key && !matches!(part, MicroOp::Get(_)));
            match (changes.next(), changes.next()) {
                (Some((_, change)), None) => {
                    self.texts.leads(self.states.get(state, key), change, read)
                }
                // The call does not change the key, or changes it several times.
                _ => true,
            }
        })
    }

    /// Other calls may replace the rest of its changes.
    fn helps(&self, _state: State, call: &Call, next: &Call) -> bool {
        let mut changes = call.iter().filter(|(_, part)| !matches!(part, MicroOp::Get(_)));
        changes.any(|(key, _)| next.iter().any(|(other, _)| other == key))
    }

    fn outlasts(call: &Call, other: &Call) -> bool {
        let is_replaced = |(key, _): &(usize, MicroOp)| {
            other.iter().any(|(put, part)| put == key && matches!(part, MicroOp::Put(_)))
        };
        call.iter().any(is_replaced) && !call.iter().all(is_replaced)
    }

    fn may_restore(call: &Call) -> bool {
        call.iter().any(|(_, part)| matches!(part, MicroOp::Put(_)))
    }

    fn restores(&self, call: &Call, next: &Call) -> bool {
        let mut puts = call.iter().filter(|(_, part)| matches!(part, MicroOp::Put(_)));
        puts.any(|(key, _)| reads(next).any(|(other, _)| other == *key))
    }
}

/// Judges all texts of a history together.
pub(crate) fn check(operations: &Operations<'_>, budget: &mut Budget<'_>) -> Ruling {
    let all: Vec<&Operation<'_>> = operations.0.iter().collect();
    match decide_strict(&all, budget) {
        Decision::Holds(_) => return Ruling::Valid,
        Decision::Refuted(anomaly) => {
            let violation = anomaly.violation(Guarantee::StrictSerializability);
            return Ruling::Invalid(Refutation::of(violation, anomaly.class()));
        }
        Decision::Open(_) => {}
    }
    // An order of all transactions would also order their operations on each key.
    let found = by_keys(&operations.0, |keys| {
        let mut append_order = AppendOrder::default();
        keys.iter().find_map(|(key, operations)| match append_order.explain(operations) {
            Ok(()) | Err(OrderError::Ambiguous) => None,
            Err(error) => Some(contradictory(key, operations, &append_order, error)),
        })
    });
    if let Some(violation) = found {
        return Ruling::Invalid(violation);
    }
    let mut texts = Texts::of(&all);
    let entries = entries(&all, |operation| texts.call(operation));
    match search(&mut texts, &entries, budget) {
        SearchResult::Linearizable(_) => Ruling::Valid,
        SearchResult::Stuck { entry, .. } => Ruling::Invalid(explain(entries[entry].id)),
        SearchResult::Exhausted { limit, furthest } => {
            let found = by_keys(&operations.0, |keys| {
                keys.iter().find_map(|(key, operations)| {
                    let error =
                        OrderError::GarbageRead(garbage_reads::find_garbage_read(operations)?);
                    Some(contradictory(key, operations, &AppendOrder::default(), error))
                })
            });
            if let Some(violation) = found {
                return Ruling::Invalid(violation);
            }
            let progress = furthest.map_or_else(String::new, |entry| {
                format!("; all is explained up to operation {}'s completion", entries[entry].id)
            });
            Ruling::Unknown { reason: format!("{limit}{progress}") }
        }
    }
}

/// Looks for a contradiction on a single key, which takes no search to find.
fn by_keys(
    operations: &[Operation<'_>],
    find: impl FnOnce(&[(&Data, Vec<&Operation<'_>>)]) -> Option<Refutation>,
) -> Option<Refutation> {
    let mut all: Vec<(&Operation<'_>, Op, Option<OpResult>)> = Vec::new();
    for operation in operations {
        all.extend(parts(operation).into_iter().map(|(op, answer)| {
            (operation, op.clone().into(), answer.map(|answer| answer.clone().into()))
        }));
    }
    let alone = all.iter().map(|(operation, op, answer)| Operation {
        op,
        outcome: match (operation.outcome, answer) {
            (Outcome::Ok(_), Some(answer)) => Outcome::Ok(answer),
            // The operation took effect in its interval, but this answer was not observed.
            (outcome, _) => outcome,
        },
        ..(*operation).clone()
    });
    let alone = Operations(alone.collect());
    let mut violation = find(&alone.by_key())?;
    let mut seen = Set::default();
    violation.operations.retain(|id| seen.insert(*id));
    violation.guarantee = Guarantee::StrictSerializability;
    Some(violation)
}

/// The message names no states of the keys, since they differ from order to order.
fn explain(id: OperationId) -> Refutation {
    let message = format!(
        "no order of all transactions explains all answers: none gets further than to when operation {id} \
         completed"
    );
    Refutation {
        guarantee: Guarantee::StrictSerializability,
        class: AnomalyClass::NoOrder,
        message,
        operations: vec![id],
    }
}

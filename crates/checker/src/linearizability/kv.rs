//! The model `kv`: each key holds a text, which starts empty and can be replaced or appended to.
//! Keys are independent, so each is judged by itself: by [`AppendOrder`] if that decides, and
//! otherwise by search.

use foldhash::fast::FixedState;
use quorate_history::{Data, KvOp, KvResult, Op, OpResult};

use super::append_order::{AppendOrder, OrderError};
use super::garbage_reads;
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::{Table, entry_bytes};
use crate::linearization_search::{Object, SearchResult, State, entries, search, undecided};
use crate::operation_intervals::{Operation, Operations, Outcome};
use crate::ruling::{Refutation, Ruling};
use crate::verdict::Guarantee;

/// A call on one key, with interned texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Call {
    Get(State),
    Put(State),
    Append(State),
}

/// One key. Its state is the number of its text.
#[derive(Debug, Default)]
pub(crate) struct Text {
    texts: Vec<Data>,
    numbers: Table<Data, State>,
    /// The text after each append that was tried, since a search repeats them.
    joined: Table<(State, State), State>,
    /// The length of all texts.
    text_bytes: u64,
}

impl Text {
    /// Reserves capacity for the texts of `operations` operations.
    fn with_capacity(operations: usize) -> Self {
        Self {
            texts: Vec::with_capacity(2 * operations),
            numbers: Table::with_capacity_and_hasher(2 * operations, FixedState::default()),
            joined: Table::with_capacity_and_hasher(operations, FixedState::default()),
            text_bytes: 0,
        }
    }

    pub(crate) fn text(&self, state: State) -> &Data {
        &self.texts[state as usize]
    }

    pub(crate) fn number(&mut self, text: &Data) -> State {
        if let Some(&number) = self.numbers.get(text) {
            return number;
        }
        let number = self.texts.len() as State;
        self.text_bytes += text.len() as u64;
        self.texts.push(text.clone());
        self.numbers.insert(text.clone(), number);
        number
    }

    /// The call, or `None` for one that says nothing about the key.
    pub(crate) fn call(&mut self, operation: &Operation<'_>) -> Option<Call> {
        let Op::Kv(op) = operation.op else {
            unreachable!("a history holds operations of its model only");
        };
        if matches!(operation.outcome, Outcome::Failed(_)) {
            return None;
        }
        match op {
            KvOp::Get { .. } => match operation.outcome {
                Outcome::Ok(OpResult::Kv(KvResult::Get { value: Some(value) })) => {
                    Some(Call::Get(self.number(value)))
                }
                _ => None,
            },
            KvOp::Put { value, .. } => Some(Call::Put(self.number(value))),
            KvOp::Append { value, .. } => Some(Call::Append(self.number(value))),
            KvOp::Txn { .. } => unreachable!("`multi_key` checks transactions"),
        }
    }
}

impl Object for Text {
    type Call = Call;

    fn initial(&mut self) -> State {
        self.number(&Data::default())
    }

    fn apply(&mut self, state: State, call: &Call) -> Option<State> {
        match *call {
            Call::Get(text) => (text == state).then_some(state),
            Call::Put(text) => Some(text),
            Call::Append(more) => Some(match self.joined.get(&(state, more)) {
                Some(&joined) => joined,
                None => {
                    let parts = [&self.texts[state as usize][..], &self.texts[more as usize]];
                    let joined = self.number(&parts.concat().into());
                    self.joined.insert((state, more), joined);
                    joined
                }
            }),
        }
    }

    fn bytes(&self) -> u64 {
        self.text_bytes
            + entry_bytes::<(Data, Data, State)>(self.texts.len())
            + entry_bytes::<[State; 3]>(self.joined.len())
    }

    fn only_observes(call: &Call) -> bool {
        matches!(call, Call::Get(_))
    }

    /// An append answers nothing, but the text after it depends on the text before it.
    fn observes(call: &Call) -> bool {
        !matches!(call, Call::Put(_))
    }

    fn expects(call: &Call) -> bool {
        matches!(call, Call::Get(_))
    }

    /// Texts grow at their ends, so the next answer has to begin with the text before it.
    fn leads(&self, state: State, call: &Call, next: &Call) -> bool {
        let Call::Get(next) = *next else { return true };
        let next = &self.texts[next as usize][..];
        match *call {
            Call::Get(text) | Call::Put(text) => next.starts_with(&self.texts[text as usize]),
            Call::Append(more) => {
                let (current, more) = (&self.texts[state as usize], &self.texts[more as usize]);
                let rest = next.get(current.len()..);
                rest.is_some_and(|rest| rest.starts_with(more)) && next.starts_with(current)
            }
        }
    }

    fn may_restore(call: &Call) -> bool {
        matches!(call, Call::Put(_))
    }

    fn restores(&self, call: &Call, next: &Call) -> bool {
        Self::may_restore(call) && self.leads(0, call, next)
    }
}

/// Judges each key of a history without transactions.
pub(crate) fn check(operations: &Operations<'_>, budget: &mut Budget<'_>) -> Ruling {
    let mut append_order = AppendOrder::default();
    let mut ambiguous = Vec::new();
    for (key, operations) in operations.by_key() {
        match append_order.explain(&operations) {
            Ok(()) => {}
            Err(OrderError::Ambiguous) => ambiguous.push((key, operations)),
            Err(error) => {
                return Ruling::Invalid(contradictory(key, &operations, &append_order, error));
            }
        }
    }
    budget.in_turn(ambiguous, |(key, operations), budget| check_key(key, operations, budget))
}

fn check_key(key: &Data, operations: &[&Operation<'_>], budget: &mut Budget<'_>) -> Ruling {
    let mut text = Text::with_capacity(operations.len());
    let entries = entries(operations, |operation| text.call(operation));
    match search(&mut text, &entries, budget) {
        SearchResult::Linearizable(_) => Ruling::Valid,
        SearchResult::Stuck { entry, states } => {
            let stuck = operations.iter().find(|operation| operation.id == entries[entry].id);
            let stuck = stuck.expect("the entries are of these operations");
            Ruling::Invalid(explain(&text, key, stuck, &states))
        }
        SearchResult::Exhausted { limit, furthest } => {
            match garbage_reads::find_garbage_read(operations) {
                Some(read) => {
                    let error = OrderError::GarbageRead(read);
                    Ruling::Invalid(contradictory(key, operations, &AppendOrder::default(), error))
                }
                None => undecided(key, &entries, limit, furthest),
            }
        }
    }
}

/// An operation on a key, in words.
fn describe(key: &Data, operation: &Operation<'_>) -> String {
    let Operation { id, op: Op::Kv(op), outcome, .. } = operation else {
        unreachable!("a history holds operations of its model only");
    };
    match (op, outcome) {
        (KvOp::Get { .. }, Outcome::Ok(OpResult::Kv(KvResult::Get { value: Some(value) }))) => {
            format!("operation {id} (get {key}) answered {value}")
        }
        (KvOp::Get { .. }, _) => format!("operation {id} (get {key})"),
        (KvOp::Put { value, .. }, _) => format!("operation {id} (put {key} = {value}) completed"),
        (KvOp::Append { value, .. }, _) => {
            format!("operation {id} (append {value} to {key}) completed")
        }
        (KvOp::Txn { .. }, _) => unreachable!("`multi_key` checks transactions"),
    }
}

pub(crate) fn contradictory(
    key: &Data,
    operations: &[&Operation<'_>],
    append_order: &AppendOrder<'_>,
    error: OrderError,
) -> Refutation {
    let words = |index: usize| describe(key, operations[index]);
    let (mut message, mut named) = match error {
        OrderError::Ambiguous => unreachable!("an ambiguous history goes to the search"),
        OrderError::GarbageRead(read) => {
            (format!("{}, which no order of the writes leaves there", words(read)), vec![read])
        }
        OrderError::IncompatibleOrder(one, other) => {
            let (one_said, other_said) = (words(one), words(other));
            let why = "they begin with the same write, and neither can have become the other";
            (format!("{one_said}, and {other_said}: {why}"), vec![one, other])
        }
        OrderError::RealTimeInversion(late, early) => {
            (format!("{} after {}", words(late), words(early)), vec![late, early])
        }
        OrderError::ZoneConflict(contradiction) => contradiction.explain(words),
    };
    if let OrderError::RealTimeInversion(..) | OrderError::ZoneConflict(_) = error {
        let shown = append_order.shown_by(&named);
        shown.iter().for_each(|&read| message += &format!(", while {}", words(read)));
        named.extend(shown);
    }
    let class = match error {
        OrderError::GarbageRead(_) => AnomalyClass::GarbageRead,
        OrderError::IncompatibleOrder(..) => AnomalyClass::IncompatibleOrder,
        OrderError::ZoneConflict(contradiction) => contradiction.class(),
        OrderError::RealTimeInversion(..) | OrderError::Ambiguous => AnomalyClass::NoOrder,
    };
    Refutation {
        guarantee: Guarantee::Linearizability,
        class,
        message,
        operations: named.into_iter().map(|index| operations[index].id).collect(),
    }
}

fn explain(text: &Text, key: &Data, operation: &Operation<'_>, states: &[State]) -> Refutation {
    let what = describe(key, operation);
    let message = if matches!(operation.op, Op::Kv(KvOp::Get { .. })) {
        let current = states.iter().map(|&state| text.texts[state as usize].to_string());
        format!(
            "{what}, but every order of the operations on {key} that explains all earlier completions \
             leaves it at {}",
            current.collect::<Vec<_>>().join(" or "),
        )
    } else {
        // A write has no answer that could be wrong.
        format!(
            "no order of the operations on {key} explains all answers: none gets further than to when \
             {what}"
        )
    };
    Refutation {
        guarantee: Guarantee::Linearizability,
        class: AnomalyClass::NoOrder,
        message,
        operations: vec![operation.id],
    }
}

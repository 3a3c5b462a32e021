//! Judges long histories of registers and texts while they are read, a window of each key at a time: as
//! [`etcd::Windows`](crate::etcd::Windows) does with stores.
//!
//! The beginning of an order that explains all answers so far is settled: it is taken to come before all
//! later operations. The next window only needs the value that it leaves. If a later answer contradicts
//! that, the last windows are judged again together with it, and if that does not help, the history has to
//! be judged as a whole.

use std::borrow::Cow;
use std::collections::VecDeque;

use quorate_history::{ClientId, Data, Event, KvOp, Model, Op, OperationId, RegisterOp, Value};

use super::witness::order_of;
use crate::budget::{Budget, Options};
use crate::hash_table::Table;
use crate::operations::{NEVER, Operation, Outcome, key_of, moment};
use crate::window_buffer::{Held, KEPT, NeedsWholeHistory, Said, State, in_windows, take_old};

/// No window of a key is shorter, however many keys there are.
const SHORTEST: usize = 64;

/// One register or text.
struct Key<'h> {
    /// What it holds at first.
    start: Value,
    /// In order of invocation.
    held: Vec<Held<'h>>,
    /// It is judged once so many are held.
    full: usize,
    /// By so many times is a window longer than it would be at first.
    patience: usize,
    /// The last windows that were settled, each with the value before it.
    settled: VecDeque<(Value, Vec<Held<'h>>)>,
}

/// A history as far as it has been read.
pub(crate) struct Windows<'h, 'o> {
    options: Options<'o>,
    model: Model,
    keys: Vec<Key<'h>>,
    places: Table<Data, usize>,
    /// The key of each client's open operation, and where it is among those held.
    open: Table<ClientId, (usize, usize)>,
    operations: usize,
    steps: u64,
}

impl<'h, 'o> Windows<'h, 'o> {
    pub(crate) fn new(model: Model, options: &Options<'o>) -> Self {
        let options = in_windows(options);
        let (keys, places, open) = (Vec::new(), Table::default(), Table::default());
        Self { options, model, keys, places, open, operations: 0, steps: 0 }
    }

    pub(crate) fn add(&mut self, event: Cow<'h, Event>) -> Result<(), NeedsWholeHistory> {
        let time = moment(event.time);
        let Some((client, id, said)) = Said::by(event) else { return Ok(()) };
        let op = match said {
            Said::Invoked(_) if id == START => return Err(NeedsWholeHistory),
            // Keys are not apart any more.
            Said::Invoked(op) if matches!(*op, Op::Kv(KvOp::Txn { .. })) => {
                return Err(NeedsWholeHistory);
            }
            Said::Invoked(op) => op,
            said => return self.complete(client, time, said),
        };
        let name = key_of(&op);
        let at = if let Some(&at) = self.places.get(name) {
            at
        } else {
            self.places.insert(name.clone(), self.keys.len());
            let is_text = self.model == Model::Kv;
            let start = if is_text { Value::Data(Data::default()) } else { Value::Null };
            let (held, settled) = (Vec::new(), VecDeque::new());
            self.keys.push(Key { start, held, full: self.window(), patience: 1, settled });
            self.keys.len() - 1
        };
        self.operations += 1;
        self.open.insert(client, (at, self.keys[at].held.len()));
        self.keys[at].held.push(Held::new(id, client, time, op));
        Ok(())
    }

    /// The more keys, the less is held of each.
    fn window(&self) -> usize {
        (self.options.window / self.keys.len().max(1)).max(SHORTEST.min(self.options.window)).max(1)
    }

    fn complete(
        &mut self,
        client: ClientId,
        time: u64,
        said: Said<'h>,
    ) -> Result<(), NeedsWholeHistory> {
        let (at, place) = self.open.remove(&client).expect("a completion has an invocation");
        let held = &mut self.keys[at].held[place];
        (held.state, held.completed) = match said {
            Said::Answered(answer) => (State::Answered(answer), time),
            Said::Failed(_) => (State::Failed, time),
            _ => (State::Unknown, NEVER),
        };
        if self.keys[at].held.len() >= self.keys[at].full { self.judge_held(at) } else { Ok(()) }
    }

    /// Judges the held operations on a key, and sets the settled ones aside.
    fn judge_held(&mut self, at: usize) -> Result<(), NeedsWholeHistory> {
        let order = self.explain(at)?;
        let window = self.window();
        let key = &mut self.keys[at];
        let places = key.held.iter().enumerate().map(|(place, held)| (held.id, place));
        let places: Table<OperationId, usize> = places.collect();
        // Later reads will show most of the writes that none has shown yet. So the newest operations wait.
        let early = &order[..order.len() - order.len() / 8];
        let early = early.iter().map(|id| places[id]);
        // An answered operation without a place in the order explains nothing.
        let is_answered = |held: &Held<'_>| !held.is_open() && !held.is_unknown();
        let mut is_settled: Vec<bool> = key.held.iter().map(is_answered).collect();
        order.iter().for_each(|id| is_settled[places[id]] = false);
        let mut left = Contents::of(&key.start);
        for place in early.take_while(|place| !key.held[*place].is_open()) {
            left.change(&key.held[place].op);
            is_settled[place] = true;
        }
        let mut is_settled = is_settled.into_iter();
        let settled = key.held.extract_if(.., |_| is_settled.next() == Some(true));
        let settled = settled.collect();
        key.settled.push_back((std::mem::replace(&mut key.start, left.into_value()), settled));
        if key.settled.len() > KEPT {
            key.settled.pop_front();
        }
        let fresh = window.saturating_mul(key.patience);
        drop(take_old(&mut key.held, fresh / 2));
        key.full = key.held.len() + fresh.max(key.held.len());
        self.find_open(at);
        Ok(())
    }

    fn find_open(&mut self, at: usize) {
        for (place, held) in
            self.keys[at].held.iter().enumerate().filter(|(_, held)| held.is_open())
        {
            self.open.insert(held.client, (at, place));
        }
    }

    /// An order of the held operations on a key that explains all answers. Takes up earlier windows again
    /// where there is none.
    fn explain(&mut self, at: usize) -> Result<Vec<OperationId>, NeedsWholeHistory> {
        loop {
            let key = &mut self.keys[at];
            let start = key.write_start(self.model);
            let operations: Vec<Operation<'_>> = key.operations(start.as_ref()).collect();
            let operations: Vec<&Operation<'_>> = operations.iter().collect();
            let mut budget = Budget::new(&self.options, operations.len());
            let order = order_of(self.model, &operations, &mut budget);
            self.steps += budget.spent();
            if let Some(mut order) = order {
                order.retain(|id| *id != START);
                return Ok(order);
            }
            let (start, settled) = key.settled.pop_back().ok_or(NeedsWholeHistory)?;
            key.start = start;
            key.held.extend(settled);
            key.held.sort_by_key(|held| (held.invoked, held.id));
            key.patience = key.patience.saturating_mul(2);
            self.find_open(at);
        }
    }

    /// Judges the rest. Says how many operations there are, and how many steps it took.
    pub(crate) fn finish(mut self) -> Result<(usize, u64), NeedsWholeHistory> {
        for at in 0..self.keys.len() {
            self.explain(at)?;
        }
        Ok((self.operations, self.steps))
    }
}

/// The id of the write that stands for the first value of a key. No held operation has it.
const START: OperationId = OperationId(u64::MAX);

impl Key<'_> {
    /// The write that stands for the first value of the key; `None` if that is the usual one.
    fn write_start(&self, model: Model) -> Option<Op> {
        let key = Data::default();
        match (model, self.start.clone()) {
            (_, Value::Null) => None,
            (Model::Kv, Value::Data(value)) => {
                (!value.is_empty()).then(|| KvOp::Put { key, value }.into())
            }
            (_, value) => Some(RegisterOp::Write { key, value }.into()),
        }
    }

    /// The held operations, after the write of the first value. Times count from 1, so that this write
    /// comes first.
    fn operations<'k>(&'k self, start: Option<&'k Op>) -> impl Iterator<Item = Operation<'k>> {
        let start = start.map(|op| Operation {
            id: START,
            client: ClientId(0),
            invoked: 0,
            completed: 0,
            op,
            outcome: Outcome::Unknown,
            told: Vec::new(),
        });
        let held = self.held.iter().filter_map(Held::operation).map(|operation| Operation {
            invoked: operation.invoked.saturating_add(1),
            completed: operation.completed.saturating_add(1),
            ..operation
        });
        start.into_iter().chain(held)
    }
}

/// What a key holds while it changes.
enum Contents {
    Text(Vec<u8>),
    Register(Value),
}

impl Contents {
    fn of(start: &Value) -> Self {
        match start {
            Value::Data(text) => Self::Text(text.to_vec()),
            other => Self::Register(other.clone()),
        }
    }

    fn change(&mut self, op: &Op) {
        match (self, op) {
            (Self::Text(text), Op::Kv(KvOp::Append { value, .. })) => text.extend_from_slice(value),
            (this, Op::Kv(KvOp::Put { value, .. })) => *this = Self::Text(value.to_vec()),
            (this, Op::Register(RegisterOp::Write { value, .. })) => *this = Self::of(value),
            (this, Op::Register(RegisterOp::Cas { old, new, .. })) if this.is(old) => {
                *this = Self::of(new);
            }
            (this, Op::Register(RegisterOp::Add { value, .. })) => {
                let number = if let Self::Register(held) = this { held } else { &Value::Null };
                *this = Self::Register(number.plus(*value));
            }
            _ => {}
        }
    }

    fn is(&self, value: &Value) -> bool {
        match (self, value) {
            (Self::Text(text), Value::Data(data)) => text[..] == data[..],
            (Self::Register(held), value) => held == value,
            (Self::Text(_), _) => false,
        }
    }

    fn into_value(self) -> Value {
        match self {
            Self::Text(text) => Value::Data(text.into()),
            Self::Register(value) => value,
        }
    }
}

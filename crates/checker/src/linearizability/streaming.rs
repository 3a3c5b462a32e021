//! Checks long histories of registers and texts while they are read, one window of each key at a
//! time, like [`etcd::Windows`](crate::etcd::Windows).
//!
//! The check finds an order for the answers so far, and *settles* a prefix of it: it assumes that
//! this prefix precedes all later operations. The next window needs only the resulting value. If a
//! later answer contradicts that, the check reopens the last windows. If that fails too, the
//! history has to be checked as a whole.

use std::borrow::Cow;
use std::collections::VecDeque;

use quorate_history::{ClientId, Data, Event, KvOp, Model, Op, OperationId, RegisterOp, Value};

use super::witness::order_of;
use crate::budget::{Budget, Options};
use crate::hash_table::Table;
use crate::operation_intervals::{NEVER, Operation, Outcome, key_of, moment};
use crate::window_buffer::{
    BufferedOp, MAX_SETTLED_WINDOWS, NeedsWholeHistory, OpEvent, OpStatus, take_old_unknown,
    window_limits,
};

/// No window of a key is shorter, however many keys there are.
const MIN_WINDOW_OPERATIONS: usize = 64;

/// The current window of one register or text.
struct KeyWindow<'h> {
    /// The key's value before the window.
    start: Value,
    /// In order of invocation.
    buffered: Vec<BufferedOp<'h>>,
    /// The length of `buffered` at which the window is checked.
    next_check_at: usize,
    /// Multiplies the window size, and doubles whenever a window is reopened.
    window_factor: usize,
    /// The last windows that were settled, each with the value before it.
    settled: VecDeque<(Value, Vec<BufferedOp<'h>>)>,
}

/// The state of the streaming check.
pub(crate) struct Windows<'h, 'o> {
    options: Options<'o>,
    model: Model,
    keys: Vec<KeyWindow<'h>>,
    positions: Table<Data, usize>,
    /// For each client's pending operation, its key and its index in `buffered`.
    open: Table<ClientId, (usize, usize)>,
    operations: usize,
    steps: u64,
}

impl<'h, 'o> Windows<'h, 'o> {
    pub(crate) fn new(model: Model, options: &Options<'o>) -> Self {
        let options = window_limits(options);
        let (keys, positions, open) = (Vec::new(), Table::default(), Table::default());
        Self { options, model, keys, positions, open, operations: 0, steps: 0 }
    }

    pub(crate) fn add(&mut self, event: Cow<'h, Event>) -> Result<(), NeedsWholeHistory> {
        let time = moment(event.time);
        let Some((client, id, op_event)) = OpEvent::by(event) else { return Ok(()) };
        let op = match op_event {
            OpEvent::Invoked(_) if id == INITIAL_WRITE_ID => return Err(NeedsWholeHistory),
            // With transactions, keys are no longer independent.
            OpEvent::Invoked(op) if matches!(*op, Op::Kv(KvOp::Txn { .. })) => {
                return Err(NeedsWholeHistory);
            }
            OpEvent::Invoked(op) => op,
            op_event => return self.complete(client, time, op_event),
        };
        let name = key_of(&op);
        let at = if let Some(&at) = self.positions.get(name) {
            at
        } else {
            self.positions.insert(name.clone(), self.keys.len());
            let is_text = self.model == Model::Kv;
            let start = if is_text { Value::Data(Data::default()) } else { Value::Null };
            let (buffered, settled) = (Vec::new(), VecDeque::new());
            self.keys.push(KeyWindow {
                start,
                buffered,
                next_check_at: self.window(),
                window_factor: 1,
                settled,
            });
            self.keys.len() - 1
        };
        self.operations += 1;
        self.open.insert(client, (at, self.keys[at].buffered.len()));
        self.keys[at].buffered.push(BufferedOp::new(id, client, time, op));
        Ok(())
    }

    /// The window size of each key, which shrinks as keys are added.
    fn window(&self) -> usize {
        (self.options.window / self.keys.len().max(1))
            .max(MIN_WINDOW_OPERATIONS.min(self.options.window))
            .max(1)
    }

    fn complete(
        &mut self,
        client: ClientId,
        time: u64,
        op_event: OpEvent<'h>,
    ) -> Result<(), NeedsWholeHistory> {
        let (at, position) = self.open.remove(&client).expect("a completion has an invocation");
        let buffered = &mut self.keys[at].buffered[position];
        (buffered.state, buffered.completed) = match op_event {
            OpEvent::Answered(answer) => (OpStatus::Answered(answer), time),
            OpEvent::Failed(_) => (OpStatus::Failed, time),
            _ => (OpStatus::Unknown, NEVER),
        };
        if self.keys[at].buffered.len() >= self.keys[at].next_check_at {
            self.judge_window(at)
        } else {
            Ok(())
        }
    }

    /// Checks the buffered operations on a key, and settles as many as possible.
    fn judge_window(&mut self, at: usize) -> Result<(), NeedsWholeHistory> {
        let order = self.explain(at)?;
        let window = self.window();
        let key = &mut self.keys[at];
        let positions =
            key.buffered.iter().enumerate().map(|(position, buffered)| (buffered.id, position));
        let positions: Table<OperationId, usize> = positions.collect();
        // Later reads will show most of the unobserved writes. So the newest operations stay
        // unsettled.
        let early = &order[..order.len() - order.len() / 8];
        let early = early.iter().map(|id| positions[id]);
        // An answered operation that is not in the order explains nothing.
        let is_answered = |buffered: &BufferedOp<'_>| !buffered.is_open() && !buffered.is_unknown();
        let mut is_settled: Vec<bool> = key.buffered.iter().map(is_answered).collect();
        order.iter().for_each(|id| is_settled[positions[id]] = false);
        let mut left = Contents::of(&key.start);
        for position in early.take_while(|position| !key.buffered[*position].is_open()) {
            left.change(&key.buffered[position].op);
            is_settled[position] = true;
        }
        let mut is_settled = is_settled.into_iter();
        let settled = key.buffered.extract_if(.., |_| is_settled.next() == Some(true));
        let settled = settled.collect();
        key.settled.push_back((std::mem::replace(&mut key.start, left.into_value()), settled));
        if key.settled.len() > MAX_SETTLED_WINDOWS {
            key.settled.pop_front();
        }
        let fresh = window.saturating_mul(key.window_factor);
        drop(take_old_unknown(&mut key.buffered, fresh / 2));
        key.next_check_at = key.buffered.len() + fresh.max(key.buffered.len());
        self.find_open(at);
        Ok(())
    }

    fn find_open(&mut self, at: usize) {
        for (position, buffered) in
            self.keys[at].buffered.iter().enumerate().filter(|(_, buffered)| buffered.is_open())
        {
            self.open.insert(buffered.client, (at, position));
        }
    }

    /// An order of the buffered operations on a key that explains all answers. Reopens earlier
    /// windows until there is one.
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
                order.retain(|id| *id != INITIAL_WRITE_ID);
                return Ok(order);
            }
            let (start, settled) = key.settled.pop_back().ok_or(NeedsWholeHistory)?;
            key.start = start;
            key.buffered.extend(settled);
            key.buffered.sort_by_key(|buffered| (buffered.invoked, buffered.id));
            key.window_factor = key.window_factor.saturating_mul(2);
            self.find_open(at);
        }
    }

    /// Checks the last windows. Returns the numbers of operations and of search steps.
    pub(crate) fn finish(mut self) -> Result<(usize, u64), NeedsWholeHistory> {
        for at in 0..self.keys.len() {
            self.explain(at)?;
        }
        Ok((self.operations, self.steps))
    }
}

/// The id of the write that stands for a key's value before its window. No buffered operation has
/// this id.
const INITIAL_WRITE_ID: OperationId = OperationId(u64::MAX);

impl KeyWindow<'_> {
    /// The write that stands for `start`; `None` if that is the model's initial value.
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

    /// The buffered operations, after the write of `start`. Times count from 1, so that this write
    /// comes first.
    fn operations<'k>(&'k self, start: Option<&'k Op>) -> impl Iterator<Item = Operation<'k>> {
        let start = start.map(|op| Operation {
            id: INITIAL_WRITE_ID,
            client: ClientId(0),
            invoked: 0,
            completed: 0,
            op,
            outcome: Outcome::Unknown,
            responses: Vec::new(),
        });
        let buffered =
            self.buffered.iter().filter_map(BufferedOp::operation).map(|operation| Operation {
                invoked: operation.invoked.saturating_add(1),
                completed: operation.completed.saturating_add(1),
                ..operation
            });
        start.into_iter().chain(buffered)
    }
}

/// A key's value while operations are applied to it.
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
                let number =
                    if let Self::Register(current) = this { current } else { &Value::Null };
                *this = Self::Register(number.plus(*value));
            }
            _ => {}
        }
    }

    fn is(&self, value: &Value) -> bool {
        match (self, value) {
            (Self::Text(text), Value::Data(data)) => text[..] == data[..],
            (Self::Register(current), value) => current == value,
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

//! Draws the operations of clients, for the models `register` and `kv`, and answers them as a
//! single store does. It knows no world and no system.

mod transactions;

use std::collections::BTreeMap;

use quorate_history::{
    Data, KvOp, KvResult, Model, Op, OpResult, RegisterOp, RegisterResult, Value,
};
use serde::{Deserialize, Serialize};

pub use self::transactions::{TransactionKind, Transactions};
use crate::Stream;

/// The maximum number of operations in a transaction.
const MAX_TRANSACTION_OPERATIONS: u64 = 4;

/// A kind of operations, named as the field `f` of a history names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum OperationKind {
    /// [`RegisterOp::Read`]
    Read,
    /// [`RegisterOp::Write`]
    Write,
    /// [`RegisterOp::Cas`]
    Cas,
    /// [`RegisterOp::Add`]
    Add,
    /// [`KvOp::Get`]
    Get,
    /// [`KvOp::Put`]
    Put,
    /// [`KvOp::Append`]
    Append,
    /// [`KvOp::Txn`] of gets and appends.
    Txn,
}

impl OperationKind {
    /// The model to which this kind belongs.
    #[must_use]
    pub fn model(self) -> Model {
        match self {
            Self::Read | Self::Write | Self::Cas | Self::Add => Model::Register,
            Self::Get | Self::Put | Self::Append | Self::Txn => Model::Kv,
        }
    }
}

/// The source of the operations of all clients in one run. It writes each value once, so that a
/// read tells which write it saw.
#[derive(Clone, Debug)]
pub struct Workload {
    kinds: Vec<OperationKind>,
    keys: u32,
    last_value: i64,
    /// What each register probably holds, so that compare-and-set often succeeds.
    likely: BTreeMap<Data, Value>,
    /// If set, this draws all operations.
    transactions: Option<Transactions>,
}

impl Workload {
    /// Operations of these kinds on the keys `k0`, `k1` and so on. A kind that is listed twice is
    /// twice as likely.
    ///
    /// # Errors
    /// The problem and its remedy, separated by `; `.
    pub fn new(kinds: &[OperationKind], keys: u32) -> Result<Workload, String> {
        match kinds.first().map(|kind| kind.model()) {
            None => Err("clients have nothing to do; give at least one kind of operations".into()),
            Some(model) if kinds.iter().any(|kind| kind.model() != model) => {
                Err("the operations are of two models; give those of registers or of strings"
                    .into())
            }
            Some(_) if keys == 0 => Err("operations need keys; give at least one".into()),
            Some(_) => Ok(Workload {
                kinds: kinds.to_vec(),
                keys,
                last_value: 0,
                likely: BTreeMap::new(),
                transactions: None,
            }),
        }
    }

    /// Reads and writes of three registers.
    #[must_use]
    pub fn register() -> Workload {
        Workload::new(&[OperationKind::Read, OperationKind::Write], 3)
            .expect("they are of one model")
    }

    /// Gets, puts and appends of three texts.
    #[must_use]
    pub fn kv() -> Workload {
        use OperationKind::{Append, Get, Put};
        Workload::new(&[Get, Get, Put, Append], 3).expect("they are of one model")
    }

    /// Elle's transactions on `keys` active keys. `Fuzz::consistency` chooses their level.
    ///
    /// # Errors
    /// The problem and its remedy, separated by `; `.
    pub fn transactions(kind: TransactionKind, keys: u32) -> Result<Workload, String> {
        let transactions = Some(Transactions::new(kind, keys));
        Ok(Workload { transactions, ..Workload::new(&[OperationKind::Txn], keys)? })
    }

    /// The `source` of its histories, which tells the checker that they are Elle's.
    #[must_use]
    pub fn source(&self) -> serde_json::Map<String, serde_json::Value> {
        let kind = self.transactions.iter().map(|drawn| serde_json::json!(drawn.kind));
        kind.map(|kind| ("workload".to_owned(), kind)).collect()
    }

    /// The model that judges its histories.
    #[must_use]
    pub fn model(&self) -> Model {
        self.kinds[0].model()
    }

    /// Draws the next operation.
    pub fn draw(&mut self, stream: &mut Stream) -> Op {
        if let Some(transactions) = &mut self.transactions {
            return transactions.draw(stream).into();
        }
        let (kind, key) = (*stream.pick(&self.kinds), stream.below(self.keys.into()) as u32);
        self.draw_on(kind, key, stream)
    }

    /// Draws an operation of a kind, on the key with this number.
    pub fn draw_on(&mut self, kind: OperationKind, key: u32, stream: &mut Stream) -> Op {
        let key = Data::from(format!("k{key}"));
        self.last_value += 1;
        let (number, text) = (Value::Integer(self.last_value), format!("{},", self.last_value));
        match kind {
            OperationKind::Read => RegisterOp::Read { key }.into(),
            OperationKind::Write => {
                self.likely.insert(key.clone(), number.clone());
                RegisterOp::Write { key, value: number }.into()
            }
            OperationKind::Cas => {
                let old = self.likely.insert(key.clone(), number.clone()).unwrap_or_default();
                RegisterOp::Cas { key, old, new: number }.into()
            }
            OperationKind::Add => RegisterOp::Add { key, value: 1 + stream.below(9) as i64 }.into(),
            OperationKind::Get => KvOp::Get { key }.into(),
            OperationKind::Put => KvOp::Put { key, value: text.into() }.into(),
            OperationKind::Append => KvOp::Append { key, value: text.into() }.into(),
            OperationKind::Txn => {
                let ops = (0..=stream.below(MAX_TRANSACTION_OPERATIONS)).map(|_| {
                    let kind = *stream.pick(&[OperationKind::Get, OperationKind::Append]);
                    match self.draw_on(kind, stream.below(self.keys.into()) as u32, stream) {
                        Op::Kv(op) => op,
                        other => unreachable!("{other:?} is not an operation on a string"),
                    }
                });
                KvOp::Txn { ops: ops.collect() }.into()
            }
        }
    }

    /// Takes note of an answer, which may show what a register holds.
    pub fn observe(&mut self, op: &Op, result: &OpResult) {
        if let (Op::Register(op), OpResult::Register(RegisterResult::Read { value: Some(value) })) =
            (op, result)
        {
            self.likely.insert(op.key().clone(), value.clone());
        }
    }
}

/// Registers and texts in memory: a state machine for a system that only replicates a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Store {
    registers: BTreeMap<Data, Value>,
    texts: BTreeMap<Data, Vec<u8>>,
}

impl Store {
    /// Carries an operation out, and returns its answer.
    ///
    /// # Panics
    /// For an operation of the model `etcd`.
    pub fn apply(&mut self, op: impl Into<Op>) -> OpResult {
        match op.into() {
            Op::Register(op) => self.apply_to_register(op).into(),
            Op::Kv(op) => self.apply_to_text(op).into(),
            Op::Etcd(op) => panic!("this store has registers and strings, and cannot do {op:?}"),
        }
    }

    fn apply_to_register(&mut self, op: RegisterOp) -> RegisterResult {
        let held = self.registers.entry(op.key().clone()).or_default();
        match op {
            RegisterOp::Read { .. } => RegisterResult::Read { value: Some(held.clone()) },
            RegisterOp::Write { value, .. } => {
                *held = value;
                RegisterResult::Write {}
            }
            RegisterOp::Cas { old, new, .. } => {
                let succeeded = *held == old;
                if succeeded {
                    *held = new;
                }
                RegisterResult::Cas { succeeded: Some(succeeded) }
            }
            RegisterOp::Add { value, .. } => {
                *held = held.plus(value);
                let value = if let Value::Integer(sum) = held { Some(*sum) } else { None };
                RegisterResult::Add { value }
            }
        }
    }

    fn apply_to_text(&mut self, op: KvOp) -> KvResult {
        match op {
            KvOp::Get { key } => KvResult::Get {
                value: Some(self.texts.get(&key).cloned().unwrap_or_default().into()),
            },
            KvOp::Put { key, value } => {
                self.texts.insert(key, value.to_vec());
                KvResult::Put {}
            }
            KvOp::Append { key, value } => {
                self.texts.entry(key).or_default().extend_from_slice(&value);
                KvResult::Append {}
            }
            KvOp::Txn { ops } => {
                let responses = ops.into_iter().map(|op| self.apply_to_text(op)).collect();
                KvResult::Txn { responses: Some(responses) }
            }
        }
    }
}

/// The store after these operations, such as the writes in a snapshot.
impl<O: Into<Op>> FromIterator<O> for Store {
    fn from_iter<I: IntoIterator<Item = O>>(ops: I) -> Store {
        let mut store = Store::default();
        ops.into_iter().for_each(|op| drop(store.apply(op)));
        store
    }
}

#[cfg(test)]
mod tests {
    use quorate_history::{ClientId, Recorder, Time};

    use super::OperationKind::*;
    use super::*;
    use crate::NoiseSeed;
    use crate::campaign::Failure;

    /// Whether the checker accepts a store that forgets all after `forgets_after` of 300
    /// operations.
    fn is_valid(kinds: &[OperationKind], forgets_after: u64) -> bool {
        let (mut workload, mut store) = (Workload::new(kinds, 2).unwrap(), Store::default());
        let mut seen = Recorder::new(workload.model(), Default::default());
        let mut stream = Stream::new(NoiseSeed(1), "test", 0, 0);
        for number in 1..=300_u64 {
            let op = workload.draw(&mut stream);
            let id = seen.invoke(Time(2 * number), ClientId(0), op.clone());
            let result = store.apply(op.clone());
            workload.observe(&op, &result);
            seen.ok(Time(2 * number + 1), id, result);
            if number.is_multiple_of(forgets_after) {
                store = Store::default();
            }
        }
        Failure::of_history(&seen.into_history()).is_none()
    }

    #[test]
    fn every_kind_is_answered_as_the_checker_expects_and_shows_a_loss() {
        for kinds in [&[Read, Write][..], &[Cas], &[Read, Add], &[Get, Put], &[Get, Append], &[Txn]]
        {
            assert!(is_valid(kinds, u64::MAX) && !is_valid(kinds, 50), "{kinds:?}");
        }
    }

    #[test]
    fn a_workload_without_operations_or_keys_or_of_two_models_is_refused() {
        for (kinds, keys) in [(&[][..], 1), (&[Read], 0), (&[Read, Get], 1)] {
            assert!(Workload::new(kinds, keys).is_err_and(|error| error.contains("; give ")));
        }
    }
}

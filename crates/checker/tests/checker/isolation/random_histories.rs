//! Small histories of a database that makes mistakes, as many or as few as the seed says.

use quorate_history::{
    ClientId, Data, History, KvOp, KvResult, Model, Op, OpResult, OperationId, Recorder,
    RegisterOp, RegisterResult, Time, Value,
};

use crate::common::Random;

pub(super) const KEYS: usize = 3;

/// A list, or a register with one element at most.
pub(super) type Contents = Vec<u8>;
pub(super) type State = [Contents; KEYS];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Lists,
    Registers,
    /// Registers with two values in all.
    RepeatedValues,
    /// The same without transactions, and with compare-and-sets.
    SingleOperations,
}

#[derive(Clone, Debug)]
pub(super) enum MicroOp {
    Read(Contents),
    /// A compare-and-set that found another value.
    Mismatch(Contents),
    Write(u8),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Ok,
    Fail,
    Info,
}

#[derive(Clone, Debug)]
pub(super) struct Txn {
    pub(super) client: u64,
    pub(super) invoked: u64,
    pub(super) completed: u64,
    pub(super) outcome: Outcome,
    pub(super) ops: Vec<(usize, MicroOp)>,
}

#[derive(Clone, Debug)]
pub(super) struct Case {
    pub(super) shape: Shape,
    /// In order of invocation.
    pub(super) txns: Vec<Txn>,
}

impl Shape {
    pub(super) fn write(self, held: &mut Contents, value: u8) {
        if self != Self::Lists {
            held.clear();
        }
        held.push(value);
    }
}

impl Case {
    pub(super) fn draw(shape: Shape, max_transactions: u64, random: &mut Random) -> Self {
        let mut case = Self { shape, txns: Vec::new() };
        let mut free_at = vec![0; 1 + random.below(4) as usize];
        let (keys, min_pause) =
            (*random.pick(&[1, 2, 2, KEYS as u64]), u64::from(random.percent(90)));
        let mut values = [0; KEYS];
        // Chains of causality take many short transactions, and internal anomalies long ones.
        let lengths = *random.pick(&[&[1, 2, 2][..], &[1, 2, 3, 4]]);
        for _ in 0..max_transactions.min(2 + random.below(2 * max_transactions)) {
            let client = random.below(free_at.len() as u64);
            let invoked = free_at[client as usize] + min_pause + random.below(4);
            let completed = invoked + 1 + random.below(8);
            free_at[client as usize] = completed;
            let outcome = [Outcome::Fail, Outcome::Info]
                .get(random.below(10) as usize)
                .copied()
                .unwrap_or(Outcome::Ok);
            let length = if shape == Shape::SingleOperations { 1 } else { *random.pick(lengths) };
            let mut ops = Vec::new();
            for _ in 0..length {
                let key = random.below(keys) as usize;
                // The elements 1, 11 and 21 end alike.
                values[key] += 5;
                let is_unique = matches!(shape, Shape::Lists | Shape::Registers);
                let value = if is_unique { values[key] - 4 } else { 1 + random.below(2) as u8 };
                let is_swap = shape == Shape::SingleOperations && random.percent(40);
                let is_read = random.percent(55);
                ops.extend((is_read || is_swap).then_some((key, MicroOp::Read(Contents::new()))));
                ops.extend((!is_read || is_swap).then_some((key, MicroOp::Write(value))));
            }
            case.txns.push(Txn { client, invoked, completed, outcome, ops });
        }
        case.txns.sort_by_key(|txn| txn.invoked);
        if shape != Shape::SingleOperations && random.percent(20) {
            case.interleave(random);
        } else {
            case.execute(random);
        }
        case
    }

    /// The operations of all transactions take effect one by one, without any isolation.
    fn interleave(&mut self, random: &mut Random) {
        let mut state = State::default();
        let mut open: Vec<_> = self.txns.iter_mut().map(|txn| txn.ops.iter_mut()).collect();
        while !open.is_empty() {
            let next = random.below(open.len() as u64) as usize;
            match open[next].next() {
                Some((key, MicroOp::Write(value))) => self.shape.write(&mut state[*key], *value),
                Some((key, op)) => *op = MicroOp::Read(state[*key].clone()),
                None => {
                    let _ = open.swap_remove(next);
                }
            }
        }
    }

    /// Each transaction reads the writes of some of those before it.
    fn execute(&mut self, random: &mut Random) {
        let shape = self.shape;
        let [stale, partial, fractured] =
            [[0, 0, 70], [0, 20, 40], [0, 0, 30]].map(|it| *random.pick(&it));
        let (wild, skew) = (*random.pick(&[0, 0, 0, 15]), *random.pick(&[0, 0, 20]));
        let mut order: Vec<&mut Txn> = self.txns.iter_mut().collect();
        order.sort_by_cached_key(|txn| {
            txn.invoked + random.below(txn.completed - txn.invoked + skew)
        });
        let mut log: Vec<Vec<(usize, MicroOp)>> = Vec::new();
        for txn in order {
            let view = |random: &mut Random| {
                let missed = if random.percent(stale) { 1 + random.below(2) as usize } else { 0 };
                let mut state = State::default();
                let visible = log[..log.len().saturating_sub(missed)]
                    .iter()
                    .filter(|_| !random.percent(partial));
                for (key, op) in visible.flatten() {
                    if let MicroOp::Write(value) = op {
                        shape.write(&mut state[*key], *value);
                    }
                }
                state
            };
            let mut state = view(random);
            for (key, op) in &mut txn.ops {
                if random.percent(fractured) {
                    state = view(random);
                }
                if let MicroOp::Write(value) = op {
                    shape.write(&mut state[*key], *value);
                    continue;
                }
                let mut held = state[*key].clone();
                match random.percent(wild).then(|| random.below(3)) {
                    Some(0) => held.reverse(),
                    Some(1) => drop(held.pop()),
                    Some(_) => shape.write(&mut held, 1 + 5 * random.below(4) as u8),
                    None => {}
                }
                *op = MicroOp::Read(held);
            }
            if shape == Shape::SingleOperations && txn.outcome == Outcome::Ok && random.percent(15)
            {
                txn.ops = vec![(
                    txn.ops[0].0,
                    MicroOp::Mismatch(random.pick(&[vec![], vec![1], vec![2]]).clone()),
                )];
            }
            if random.percent([100, wild, 60][txn.outcome as usize]) {
                log.push(txn.ops.clone());
            }
        }
    }

    pub(super) fn history(&self) -> History {
        let model = if self.shape == Shape::SingleOperations { Model::Register } else { Model::Kv };
        let mut recorder = Recorder::new(model, serde_json::Map::new());
        let events = self.txns.iter().enumerate();
        let mut events: Vec<_> = events
            .flat_map(|(i, txn)| [(txn.invoked, true, i), (txn.completed, false, i)])
            .collect();
        events.sort_unstable();
        let mut ids: Vec<OperationId> = Vec::new();
        for (time, is_invocation, index) in events {
            let (time, txn) = (Time(time), &self.txns[index]);
            let (op, answer) = if model == Model::Kv { self.transaction(txn) } else { single(txn) };
            match txn.outcome {
                _ if is_invocation => ids.push(recorder.invoke(time, ClientId(txn.client), op)),
                Outcome::Ok => recorder.ok(time, ids[index], answer),
                Outcome::Fail => recorder.fail(time, ids[index], "conflict"),
                Outcome::Info => recorder.info(time, ids[index], "timeout"),
            }
        }
        recorder.into_history()
    }

    fn transaction(&self, txn: &Txn) -> (Op, OpResult) {
        let is_list = self.shape == Shape::Lists;
        let element = |value: &u8| if is_list { format!("{value} ") } else { value.to_string() };
        let text = |held: &[u8]| Data::from(held.iter().map(element).collect::<String>());
        let parts = txn.ops.iter().map(|(key, op)| {
            let key = key.to_string().into();
            match op {
                &MicroOp::Write(it) if is_list => {
                    (KvOp::Append { key, value: text(&[it]) }, KvResult::Append {})
                }
                &MicroOp::Write(it) => (KvOp::Put { key, value: text(&[it]) }, KvResult::Put {}),
                MicroOp::Read(held) | MicroOp::Mismatch(held) => {
                    (KvOp::Get { key }, KvResult::Get { value: Some(text(held)) })
                }
            }
        });
        let (ops, responses) = parts.unzip();
        (KvOp::Txn { ops }.into(), KvResult::Txn { responses: Some(responses) }.into())
    }
}

fn single(txn: &Txn) -> (Op, OpResult) {
    let key = Data::from(txn.ops[0].0.to_string());
    let value = |held: &[u8]| held.first().map_or(Value::Null, |&it| Value::Integer(it.into()));
    let swap = |old, new, succeeded| {
        let op = RegisterOp::Cas { key: key.clone(), old: value(old), new: Value::Integer(new) };
        (op, RegisterResult::Cas { succeeded: Some(succeeded) })
    };
    let (op, answer) = match (&txn.ops[0].1, txn.ops.get(1)) {
        (MicroOp::Read(old), Some(&(_, MicroOp::Write(new)))) => swap(old, new.into(), true),
        (MicroOp::Mismatch(old), _) => swap(old, 99, false),
        (MicroOp::Read(held), _) => {
            (RegisterOp::Read { key }, RegisterResult::Read { value: Some(value(held)) })
        }
        (&MicroOp::Write(new), _) => {
            (RegisterOp::Write { key, value: Value::Integer(new.into()) }, RegisterResult::Write {})
        }
    };
    (op.into(), answer.into())
}

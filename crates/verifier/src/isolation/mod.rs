//! Certificates for a consistency level. `replay_commit_order` follows an order of commits, and
//! `refutation` shows that a few transactions have none.

mod order_constraint_solver;
mod refutation;
mod replay_commit_order;

use std::collections::BTreeMap;

use quorate_history::{
    Certificate, ClientId, Consistency, Data, EventKind, History, KvOp, KvResult, Model, Op,
    OpResult, OperationId, Precedence, RegisterOp, RegisterResult, Step, Value,
};

use crate::{Budget, MAX_MEMORY_BYTES, Verifier, memory_estimates};

/// Checks a certificate for the verdict at a consistency level.
///
/// # Errors
/// Why it proves nothing, in one sentence.
pub fn verify_at(
    history: &History,
    level: Consistency,
    certificate: &Certificate,
) -> Result<(), String> {
    verify_at_within(
        history,
        level,
        certificate,
        &mut Budget::new(u64::MAX, MAX_MEMORY_BYTES, &|| false),
    )
}

/// Like [`verify_at`], but gives up when the search for a contradiction reaches a limit.
///
/// # Errors
/// Why it proves nothing, in one sentence.
pub fn verify_at_within(
    history: &History,
    level: Consistency,
    certificate: &Certificate,
    budget: &mut Budget<'_>,
) -> Result<(), String> {
    if history.model() == Model::Etcd {
        return Err(format!("{level} is no level of an etcd store"));
    }
    if let Some(workload) = history.header().own_rules() {
        return Err(format!("there are no certificates for the workload {workload}"));
    }
    budget.hold_history(memory_estimates::as_transactions(history, budget.free_bytes()))?;
    let all = Transactions::of(history);
    let mut is_at_limit = false;
    let (result, strict_suffices) = match certificate {
        Certificate::Valid { order } => {
            let needs_sessions =
                level.precedence() == Precedence::Session && all.has_touching_intervals();
            (replay_commit_order::follow(&all, level, order), !needs_sessions)
        }
        Certificate::Invalid { operations } => {
            let is_refuted = refutation::refute(&all, level, operations);
            is_at_limit = is_refuted.is_none();
            let result = match is_refuted {
                Some(true) => Ok(()),
                Some(false) => Err(format!("no contradiction to {level} is seen in these answers")),
                None => Err("these transactions have too many orders to try them all".to_owned()),
            };
            (result, level.is_strict())
        }
    };
    drop(all);
    // The verifier of linearizability also knows counters, and orders that go key by key.
    result.or_else(|reason| {
        if strict_suffices {
            match Verifier::within(history, budget)?.verify_within(certificate, budget) {
                Err(_) if !budget.is_exhausted() => {}
                proved_or_at_limit => return proved_or_at_limit,
            }
        }
        if is_at_limit {
            budget.give_up::<()>();
        }
        Err(reason)
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Function {
    Read,
    /// A compare-and-set found any other value.
    ReadOther,
    Write,
    Append,
    /// A change whose result is not known here.
    Other,
}

/// A register's value is its JSON, and null the empty text.
struct MicroOp {
    f: Function,
    key: Data,
    value: Data,
}

impl MicroOp {
    const fn is_read(&self) -> bool {
        matches!(self.f, Function::Read | Function::ReadOther)
    }

    fn accepts(&self, held: &[u8]) -> bool {
        (self.value[..] == *held) == (self.f == Function::Read)
    }
}

struct Transaction {
    id: OperationId,
    client: ClientId,
    invoked: u64,
    /// `None` unless it is known to have committed.
    completed: Option<u64>,
    has_failed: bool,
    ops: Vec<MicroOp>,
}

/// A write: the position of its transaction, and its own position there.
type WriteId = (usize, usize);

struct Transactions {
    /// In order of invocation.
    all: Vec<Transaction>,
    positions: BTreeMap<OperationId, usize>,
    /// The operations that only set initial values, and these values.
    setup: Vec<OperationId>,
    initial: BTreeMap<Data, Data>,
    writes: BTreeMap<Data, Writes>,
}

/// All writes of one key.
#[derive(Default)]
struct Writes {
    /// Sorted.
    by_value: Vec<(Data, WriteId)>,
    /// Every text has at most one parse as a sequence of these appends.
    is_list: bool,
    /// All writes replace the value.
    is_register: bool,
}

impl Writes {
    fn with_value(&self, value: &Data) -> impl Iterator<Item = WriteId> {
        let first = self.by_value.partition_point(|write| write.0 < *value);
        self.by_value[first..]
            .iter()
            .take_while(move |write| write.0 == *value)
            .map(|write| write.1)
    }

    /// The appends that make up a text; `None` if it has something else, or one of them twice.
    fn elements(&self, mut text: &[u8]) -> Option<Vec<WriteId>> {
        let mut elements = Vec::new();
        while !text.is_empty() {
            let after = self.by_value.partition_point(|write| write.0[..] <= *text);
            let (value, write) = &self.by_value[after.checked_sub(1)?];
            text = text.strip_prefix(&value[..])?;
            elements.push(*write);
        }
        let mut sorted = elements.clone();
        sorted.sort_unstable();
        sorted.windows(2).all(|pair| pair[0] != pair[1]).then_some(elements)
    }
}

impl Transactions {
    fn of(history: &History) -> Self {
        let (mut all, mut open) =
            (Vec::<Transaction>::with_capacity(history.operations()), BTreeMap::new());
        let setup = history.initial_writes();
        for event in history.events() {
            let &EventKind::Operation { id, client, ref step } = &event.kind else { continue };
            let time = event.time.0;
            if let Step::Invoke(op) = step {
                open.insert(client, (all.len(), op));
                let ops = micro_ops(op, None);
                all.push(Transaction {
                    id,
                    client,
                    invoked: time,
                    completed: None,
                    has_failed: false,
                    ops,
                });
            }
            let (position, op) = open[&client];
            all[position].has_failed = matches!(step, Step::Fail(_));
            if let Step::Ok(answer) = step {
                (all[position].completed, all[position].ops) =
                    (Some(time), micro_ops(op, Some(answer)));
            }
            all[position].ops.shrink_to_fit();
        }
        let setup: Vec<_> = all.drain(..setup.min(all.len())).collect();
        let initial =
            setup.iter().flat_map(|txn| &txn.ops).map(|op| (op.key.clone(), op.value.clone()));
        let mut this = Self {
            positions: all.iter().map(|txn| txn.id).zip(0..).collect(),
            all,
            initial: initial.collect(),
            setup: setup.iter().map(|txn| txn.id).collect(),
            writes: BTreeMap::new(),
        };
        this.writes = this.writes_by_key();
        this
    }

    fn writes_by_key(&self) -> BTreeMap<Data, Writes> {
        let mut keys = BTreeMap::<Data, Writes>::new();
        for (txn, transaction) in self.all.iter().enumerate() {
            for (index, op) in transaction.ops.iter().enumerate() {
                let writes = &mut keys.entry(op.key.clone()).or_default().by_value;
                writes.extend((!op.is_read()).then(|| (op.value.clone(), (txn, index))));
            }
        }
        for (key, Writes { by_value, is_list, is_register }) in &mut keys {
            by_value.sort();
            let are_all =
                |f| by_value.iter().all(|&(_, (txn, index))| self.all[txn].ops[index].f == f);
            *is_register = are_all(Function::Write);
            *is_list = are_all(Function::Append)
                && self.initial(key).is_empty()
                && by_value.first().is_some_and(|write| !write.0.is_empty())
                && by_value.windows(2).all(|pair| !pair[1].0.starts_with(&pair[0].0));
        }
        keys
    }

    /// Whether some client invoked an operation at the time at which its last one completed.
    fn has_touching_intervals(&self) -> bool {
        let mut completions = BTreeMap::new();
        self.all.iter().filter(|txn| !txn.has_failed).any(|txn| {
            let last: &mut Option<u64> = completions.entry(txn.client).or_default();
            let touches = *last == Some(txn.invoked);
            *last = txn.completed.or(*last);
            touches
        })
    }

    fn initial(&self, key: &Data) -> &[u8] {
        self.initial.get(key).map_or(&[], |value| value)
    }

    /// A transaction's writes of a key, in order.
    fn writes_of(&self, txn: usize, key: &Data) -> impl DoubleEndedIterator<Item = WriteId> {
        let ops = self.all[txn].ops.iter().enumerate();
        ops.filter(move |(_, op)| !op.is_read() && op.key == *key)
            .map(move |(index, _)| (txn, index))
    }

    /// Whether a level orders two transactions by their session or by real time.
    fn precedes(&self, level: Consistency, first: usize, second: usize) -> bool {
        let (earlier, later) = (&self.all[first], &self.all[second]);
        earlier.completed.is_some_and(|completed| match level.precedence() {
            Precedence::Unordered => false,
            Precedence::Session => earlier.client == later.client && first < second,
            Precedence::RealTime => completed < later.invoked,
        })
    }
}

/// The writes of an operation, and its observed reads.
fn micro_ops(op: &Op, answer: Option<&OpResult>) -> Vec<MicroOp> {
    match (op, answer) {
        (Op::Kv(op), Some(OpResult::Kv(answer))) => of_texts(op, Some(answer)),
        (Op::Kv(op), _) => of_texts(op, None),
        (Op::Register(op), Some(OpResult::Register(answer))) => of_register(op, Some(answer)),
        (Op::Register(op), _) => of_register(op, None),
        (Op::Etcd(_), _) => Vec::new(),
    }
}

fn of_texts(op: &KvOp, answer: Option<&KvResult>) -> Vec<MicroOp> {
    let one = |f, value: &Data| vec![MicroOp { f, key: op.key().clone(), value: value.clone() }];
    match (op, answer) {
        (KvOp::Get { .. }, Some(KvResult::Get { value: Some(value) })) => {
            one(Function::Read, value)
        }
        (KvOp::Get { .. }, _) => Vec::new(),
        (KvOp::Put { value, .. }, _) => one(Function::Write, value),
        (KvOp::Append { value, .. }, _) => one(Function::Append, value),
        (KvOp::Txn { ops }, Some(KvResult::Txn { responses: Some(answers) })) => ops
            .iter()
            .enumerate()
            .flat_map(|(index, op)| of_texts(op, answers.get(index)))
            .collect(),
        (KvOp::Txn { ops }, _) => ops.iter().flat_map(|op| of_texts(op, None)).collect(),
    }
}

fn of_register(op: &RegisterOp, answer: Option<&RegisterResult>) -> Vec<MicroOp> {
    let part = |f, value: &Value| {
        let text = if *value == Value::Null { String::new() } else { value.to_string() };
        MicroOp { f, key: op.key().clone(), value: text.into() }
    };
    match (op, answer) {
        (_, Some(RegisterResult::Read { value: Some(value) })) => vec![part(Function::Read, value)],
        (RegisterOp::Read { .. }, _) => Vec::new(),
        (RegisterOp::Write { value, .. }, _) => vec![part(Function::Write, value)],
        (
            RegisterOp::Cas { old, new, .. },
            None | Some(RegisterResult::Cas { succeeded: Some(true) }),
        ) => {
            vec![part(Function::Read, old), part(Function::Write, new)]
        }
        (RegisterOp::Cas { old, .. }, Some(RegisterResult::Cas { succeeded: Some(false) })) => {
            vec![part(Function::ReadOther, old)]
        }
        _ => vec![part(Function::Other, &Value::Null)],
    }
}

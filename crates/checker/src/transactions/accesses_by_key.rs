//! Takes operations apart into their reads and writes, and groups these by key. An operation
//! outside of a transaction counts as a transaction by itself.

use std::fmt;

use quorate_history::{Data, KvOp, KvResult, Op, OpResult, RegisterOp, RegisterResult, Value};

use crate::hash_table::Table;
use crate::operation_intervals::{Operation, Outcome};

/// The position of a transaction among all of them, which are in order of invocation.
pub(super) type Txn = u32;

/// A value of either model. The text of a list has all its elements, one after another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Item<'a> {
    Text(&'a Data),
    Register(&'a Value),
}

static EMPTY: Data = Data::short(b"");
static NULL: Value = Value::Null;

impl<'a> Item<'a> {
    pub(super) fn bytes(self) -> &'a [u8] {
        match self {
            Self::Text(text) => text,
            Self::Register(_) => unreachable!("only texts are appended to"),
        }
    }
}

impl fmt::Display for Item<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) if text.is_empty() => f.write_str("nil"),
            Self::Text(text) => f.write_str(&printable(text)),
            Self::Register(value) => value.fmt(f),
        }
    }
}

/// A user's bytes for a sentence: without control characters, and with the middle left out if they
/// are many.
pub(super) fn printable(bytes: &[u8]) -> String {
    const MAX_HALF: usize = 60;
    if bytes.len() > 2 * MAX_HALF {
        let (head, tail) = (&bytes[..MAX_HALF], &bytes[bytes.len() - MAX_HALF..]);
        return format!("{} … {}", printable(head), printable(tail));
    }
    let escaped =
        |c: char| if c.is_control() { c.escape_default().collect() } else { c.to_string() };
    String::from_utf8_lossy(bytes).trim_matches(' ').chars().map(escaped).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Read,
    /// The key held any other value: a compare-and-set that did not swap.
    ReadOther,
    Write,
    Append,
    /// A change whose result depends on a value that was not observed, such as an addition.
    Modify,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Access<'a> {
    pub(super) txn: Txn,
    pub(super) action: Action,
    pub(super) value: Item<'a>,
}

impl Access<'_> {
    pub(super) const fn is_read(&self) -> bool {
        matches!(self.action, Action::Read | Action::ReadOther)
    }
}

/// All accesses of one key, by transaction, and within a transaction in its order.
#[derive(Debug)]
pub(super) struct KeyAccesses<'a> {
    pub(super) name: &'a Data,
    pub(super) initial: Item<'a>,
    pub(super) all: Vec<Access<'a>>,
}

impl<'a> KeyAccesses<'a> {
    pub(super) fn by_transaction(&self) -> impl Iterator<Item = &[Access<'a>]> {
        self.all.chunk_by(|a, b| a.txn == b.txn)
    }

    pub(super) fn has(&self, action: Action) -> bool {
        self.all.iter().any(|access| access.action == action)
    }
}

/// The accesses of `operations`, to keys that start with the values which `setup` writes.
pub(super) fn by_key<'a>(
    setup: &[&Operation<'a>],
    operations: &[&Operation<'a>],
) -> Vec<KeyAccesses<'a>> {
    let (mut numbers, mut keys) = (Table::default(), Vec::new());
    for (index, operation) in setup.iter().chain(operations).enumerate() {
        visit(operation, |name, action, value| {
            let number = *numbers.entry(name).or_insert_with(|| {
                let initial = match value {
                    Item::Text(_) => Item::Text(&EMPTY),
                    Item::Register(_) => Item::Register(&NULL),
                };
                keys.push(KeyAccesses { name, initial, all: Vec::new() });
                keys.len() - 1
            });
            match index.checked_sub(setup.len()) {
                Some(txn) => keys[number].all.push(Access { txn: txn as Txn, action, value }),
                None => keys[number].initial = value,
            }
        });
    }
    keys
}

/// Passes on each write of an operation, and each read that was observed.
fn visit<'a>(operation: &Operation<'a>, mut each: impl FnMut(&'a Data, Action, Item<'a>)) {
    match (operation.op, operation.outcome) {
        (Op::Kv(op), Outcome::Ok(OpResult::Kv(answer))) => visit_kv(op, Some(answer), &mut each),
        (Op::Kv(op), _) => visit_kv(op, None, &mut each),
        (Op::Register(op), outcome) => {
            visit_register(op, outcome, |action, value| {
                each(op.key(), action, Item::Register(value))
            });
        }
        (Op::Etcd(_), _) => unreachable!("an etcd store has a checker of its own"),
    }
}

fn visit_kv<'a>(
    op: &'a KvOp,
    answer: Option<&'a KvResult>,
    each: &mut impl FnMut(&'a Data, Action, Item<'a>),
) {
    match (op, answer) {
        (KvOp::Get { key }, Some(KvResult::Get { value: Some(value) })) => {
            each(key, Action::Read, Item::Text(value));
        }
        (KvOp::Get { .. }, _) => {}
        (KvOp::Put { key, value }, _) => each(key, Action::Write, Item::Text(value)),
        (KvOp::Append { key, value }, _) => each(key, Action::Append, Item::Text(value)),
        (KvOp::Txn { ops }, answer) => {
            let answers = match answer {
                Some(KvResult::Txn { responses: Some(answers) }) => &answers[..],
                _ => &[],
            };
            for (index, op) in ops.iter().enumerate() {
                visit_kv(op, answers.get(index), each);
            }
        }
    }
}

fn visit_register<'a>(
    op: &'a RegisterOp,
    outcome: Outcome<'a>,
    mut each: impl FnMut(Action, &'a Value),
) {
    let answer = match outcome {
        Outcome::Ok(OpResult::Register(answer)) => Some(answer),
        _ => None,
    };
    match (op, answer) {
        (RegisterOp::Read { .. }, Some(RegisterResult::Read { value: Some(value) })) => {
            each(Action::Read, value);
        }
        (RegisterOp::Read { .. }, _) => {}
        (RegisterOp::Write { value, .. }, _) => each(Action::Write, value),
        (RegisterOp::Cas { old, .. }, Some(RegisterResult::Cas { succeeded: Some(false) })) => {
            each(Action::ReadOther, old);
        }
        (RegisterOp::Add { .. }, _) | (_, Some(RegisterResult::Cas { succeeded: None })) => {
            each(Action::Modify, &NULL);
        }
        (RegisterOp::Cas { old, new, .. }, _) => {
            // If its outcome is unknown, the read binds only in an order in which it takes effect.
            if !matches!(outcome, Outcome::Failed(_)) {
                each(Action::Read, old);
            }
            each(Action::Write, new);
        }
    }
}

//! Transactions of Elle's and Knossos' tests: appends to lists, and reads and writes of registers.
//! Each key holds a text of the model `kv`: a list with a space after each element, or a register's
//! value in EDN. `nil` is the empty text.

use std::collections::BTreeSet;

use super::register::Values;
use crate::import::ImportError;
use crate::import::canonical_values::{ListWriter, canonical};
use crate::import::edn::{Form, Kind};
use crate::import::event_pairing::{ProcessEvent, Workload, invocations, of_clients};
use crate::import::independent_keys::qualified;
use crate::import::micro_ops::{Function, MicroOp, is_keyed_transaction, is_transaction};
use crate::{Data, KvOp, KvResult, Model, Op, OpResult, RegisterOp, RegisterResult, WorkloadKind};

fn micro_ops<'a>(
    event: &ProcessEvent<'a>,
) -> Result<impl Iterator<Item = Result<MicroOp<'a>, ImportError>> + use<'a>, ImportError> {
    if event.f != "txn" && !is_transaction(event.value) {
        return Err(event.unknown_function(":txn"));
    }
    if event.value.kind != Kind::Sequence {
        let what = format!("{} is not a list of operations, as in [[:r 5 nil]]", event.value.text);
        return Err(event.value.error(what));
    }
    Ok(event.value.items().map(|form| {
        MicroOp::of(form).ok_or_else(|| {
            form.error(format!(
                "{} is not an append, read or write, as in [:append 5 1], [:r 5 nil] and [:w 5 1]",
                form.text
            ))
        })
    }))
}

/// An event's transaction, also while it is still paired with an independent key.
pub(super) fn transaction<'a>(event: &ProcessEvent<'a>) -> Form<'a> {
    let keyed = event.value.pair().filter(|_| is_keyed_transaction(event.value));
    keyed.map_or(event.value, |(_, inner)| inner)
}

fn all_micro_ops<'a>(events: &[ProcessEvent<'a>]) -> impl Iterator<Item = MicroOp<'a>> {
    of_clients(events).flat_map(|event| transaction(event).items()).filter_map(MicroOp::of)
}

/// Detects the workload from the transactions' writes, if there are any.
pub(in crate::import) fn workload_by_writes(events: &[ProcessEvent<'_>]) -> Option<WorkloadKind> {
    let has = |f| all_micro_ops(events).any(|op| op.f == f);
    if has(Function::Append) {
        return Some(WorkloadKind::ListAppend);
    }
    has(Function::Write).then_some(WorkloadKind::RwRegister)
}

/// Detects the workload of transactions.
pub(super) fn workload(events: &[ProcessEvent<'_>]) -> WorkloadKind {
    workload_by_writes(events).unwrap_or_else(|| {
        match all_micro_ops(events).all(|op| matches!(op.value.kind, Kind::Nil | Kind::Sequence)) {
            true => WorkloadKind::ListAppend,
            false => WorkloadKind::RwRegister,
        }
    })
}

/// Whether these are the transactions of Jepsen's test for long forks: a `:write` writes one key
/// for the first time, and a `:read` only reads.
pub(super) fn are_long_fork(events: &[ProcessEvent<'_>]) -> bool {
    let mut written = BTreeSet::new();
    workload(events) == WorkloadKind::RwRegister
        && are_multi_op(events)
        && invocations(events).all(|event| {
            let value = transaction(event);
            let keyed = event.value.pair().filter(|_| is_keyed_transaction(event.value));
            let event =
                ProcessEvent { key: keyed.map(|(name, _)| name).or(event.key), value, ..*event };
            match event.f {
                "read" => value.items().filter_map(MicroOp::of).all(|op| op.f == Function::Read),
                "write" => only_micro_op(&event).is_ok_and(|op| {
                    op.f == Function::Write && written.insert(qualified(&event, op.key))
                }),
                _ => false,
            }
        })
}

/// Whether some transaction has several operations, or none.
pub(in crate::import) fn are_multi_op(events: &[ProcessEvent<'_>]) -> bool {
    invocations(events).any(|event| transaction(event).tuple::<1>().is_none())
}

/// Whether these are transactions of Elle, which writes `:r` and `:w` where Knossos writes `:read`
/// and `:write`.
pub(in crate::import) fn are_of_elle(events: &[ProcessEvent<'_>]) -> bool {
    let first = of_clients(events).find_map(|event| event.value.items().next());
    let f = first.filter(|op| MicroOp::of(*op).is_some()).and_then(|op| op.items().next());
    matches!(f.and_then(Form::word), Some("r" | "w"))
}

/// Transactions in the model `kv`.
pub(in crate::import) struct Transactions {
    workload: WorkloadKind,
    /// If false, each transaction has one operation, and becomes that operation.
    are_multi_op: bool,
    lists: ListWriter,
    /// A scratch buffer, so that each transaction gets a vector without spare capacity.
    ops: Vec<KvOp>,
}

impl Transactions {
    pub(in crate::import) fn new(workload: WorkloadKind, are_multi_op: bool) -> Self {
        Self { workload, are_multi_op, lists: ListWriter::default(), ops: Vec::new() }
    }

    /// Converts a key's value to a text.
    fn text_of(&mut self, value: Form<'_>) -> Data {
        match (value.kind, self.workload) {
            (Kind::Nil, _) => Data::default(),
            (Kind::Sequence, WorkloadKind::ListAppend) => self.lists.of_items(value),
            _ => canonical(value).as_ref().into(),
        }
    }
}

impl Workload for Transactions {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        for op in micro_ops(event)? {
            let op = op?;
            let key = qualified(event, op.key);
            let op = match op.f {
                Function::Read => KvOp::Get { key },
                Function::Write => KvOp::Put { key, value: self.text_of(op.value) },
                Function::Append if self.workload == WorkloadKind::ListAppend => {
                    KvOp::Append { key, value: self.lists.of([op.value]) }
                }
                Function::Append => return Err(append_to_register(&op)),
            };
            self.ops.push(op);
        }
        if !self.are_multi_op {
            return Ok(self.ops.remove(0).into());
        }
        let mut ops = Vec::with_capacity(self.ops.len());
        ops.append(&mut self.ops);
        Ok(KvOp::Txn { ops }.into())
    }

    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        let ops = match invoked {
            Op::Kv(KvOp::Txn { ops }) => &ops[..],
            Op::Kv(only) => std::slice::from_ref(only),
            _ => unreachable!("the invocation has this model"),
        };
        let mut answers = micro_ops(event)?;
        let mut responses = Vec::with_capacity(ops.len());
        for (op, answer) in ops.iter().zip(&mut answers) {
            let answer = answer?;
            answer.expect(event, matches!(op, KvOp::Get { .. }), op.key())?;
            responses.push(match op {
                KvOp::Get { .. } => {
                    KvResult::Get { value: answer.has_value.then(|| self.text_of(answer.value)) }
                }
                KvOp::Put { value, .. } if *value == self.text_of(answer.value) => KvResult::Put {},
                KvOp::Append { value, .. } if *value == self.lists.of([answer.value]) => {
                    KvResult::Append {}
                }
                _ => return Err(other_value(&answer)),
            });
        }
        let answered = responses.len() + answers.count();
        if answered != ops.len() {
            let what = format!("this answers {answered} operations of {}", ops.len());
            return Err(event.value.error(what));
        }
        Ok(match self.are_multi_op {
            true => KvResult::Txn { responses: Some(responses) }.into(),
            false => responses.remove(0).into(),
        })
    }
}

impl MicroOp<'_> {
    /// Refuses a completion that is about another key or function than its invocation.
    fn expect(
        &self,
        event: &ProcessEvent<'_>,
        is_read: bool,
        invoked: &Data,
    ) -> Result<(), ImportError> {
        if is_read == (self.f == Function::Read) && qualified(event, self.key) == *invoked {
            return Ok(());
        }
        let verb = if is_read { "reads" } else { "writes" };
        Err(self
            .key
            .error(format!("this does not match its invocation, which {verb} {invoked} here")))
    }
}

fn other_value(op: &MicroOp<'_>) -> ImportError {
    op.value.error("this does not match its invocation, which writes another value here")
}

fn append_to_register(op: &MicroOp<'_>) -> ImportError {
    op.key.error("this appends to a list, and the history is read as one of registers")
}

/// Transactions that each read or write one register, in the model `register`.
pub(super) struct SingleRegisters(Values);

impl SingleRegisters {
    pub(super) fn of(events: &[ProcessEvent<'_>]) -> Self {
        Self(Values::among(all_micro_ops(events).map(|op| op.value)))
    }
}

fn only_micro_op<'a>(event: &ProcessEvent<'a>) -> Result<MicroOp<'a>, ImportError> {
    let mut ops = micro_ops(event)?;
    match (ops.next(), ops.next()) {
        (Some(only), None) => only,
        _ => Err(event.value.error("the completion needs one operation, like its invocation")),
    }
}

impl Workload for SingleRegisters {
    const MODEL: Model = Model::Register;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let op = only_micro_op(event)?;
        let key = qualified(event, op.key);
        match op.f {
            Function::Read => Ok(RegisterOp::Read { key }.into()),
            Function::Write => Ok(RegisterOp::Write { key, value: self.0.of(op.value) }.into()),
            Function::Append => Err(append_to_register(&op)),
        }
    }

    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        let answer = only_micro_op(event)?;
        let Op::Register(invoked) = invoked else { unreachable!("the invocation has this model") };
        answer.expect(event, matches!(invoked, RegisterOp::Read { .. }), invoked.key())?;
        let answered = self.0.of(answer.value);
        match invoked {
            RegisterOp::Write { value, .. } if *value != answered => Err(other_value(&answer)),
            RegisterOp::Write { .. } => Ok(RegisterResult::Write {}.into()),
            _ => Ok(RegisterResult::Read { value: answer.has_value.then_some(answered) }.into()),
        }
    }
}

//! Jepsen's `long-fork`: each key is written once, and of two reads of the same keys one sees all
//! writes that the other sees. So the reads of a group, sorted by how many writes they see, each
//! contain their predecessor.

use quorate_history::{Data, KvOp, KvResult, Op, OpResult, OperationId};

use super::{Checked, misfit, pass, unknown};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::{Set, Table};
use crate::operation_intervals::{Operation, Outcome};
use crate::ruling::{Refutation, Ruling};
use crate::verdict::Guarantee;

/// The order of the fields sorts reads by group, and then by how much they see.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Read<'a> {
    group: Vec<&'a Data>,
    count: usize,
    /// The keys that were not nil, in order.
    seen: Vec<&'a Data>,
    id: OperationId,
}

impl Read<'_> {
    /// A key whose write this read sees, and the other does not.
    fn beyond(&self, other: &Self) -> Option<String> {
        self.seen.iter().find(|key| other.seen.binary_search(key).is_err()).map(|key| name(key))
    }
}

fn name(key: &Data) -> String {
    String::from_utf8_lossy(key).into_owned()
}

pub(super) fn check(operations: &[Operation<'_>], budget: &mut Budget<'_>) -> Checked {
    let mut reads = reads(operations, budget)?;
    if reads.is_empty() {
        return Err(unknown("nothing was observed: no key was ever read"));
    }
    reads.sort_unstable();
    for (one, other) in
        reads.iter().zip(&reads[1..]).filter(|(one, other)| one.group == other.group)
    {
        let (early, late) = if one.id < other.id { (one, other) } else { (other, one) };
        if let (Some(x), Some(y)) = (late.beyond(early), early.beyond(late)) {
            let message = format!(
                "operation {} saw the write of key {x} and not that of key {y}, and operation {} saw the write of key {y} \
                 and not that of key {x}",
                late.id, early.id
            );
            return Err(Ruling::Invalid(Refutation {
                guarantee: Guarantee::NoLongFork,
                class: AnomalyClass::LongFork,
                message,
                operations: vec![late.id, early.id],
            }));
        }
    }
    Ok(())
}

/// The answered transactions that only read, provided that no key has two values.
fn reads<'a>(operations: &[Operation<'a>], budget: &mut Budget<'_>) -> Checked<Vec<Read<'a>>> {
    let ambiguous = |key, how: &str| {
        unknown(format!(
            "key {} {how}, so this is no test of long forks: judge it as rw-register",
            name(key)
        ))
    };
    let (mut reads, mut written, mut values) = (Vec::new(), Set::default(), Table::default());
    for operation in operations {
        pass(budget)?;
        let Op::Kv(KvOp::Txn { ops }) = operation.op else { return Err(misfit(operation)) };
        let mut writes = ops.iter().filter(|op| !matches!(op, KvOp::Get { .. })).peekable();
        if writes.peek().is_some() {
            match writes.find(|op| !written.insert(op.key())) {
                Some(again) => return Err(ambiguous(again.key(), "is written twice")),
                None => continue,
            }
        }
        let Outcome::Ok(OpResult::Kv(KvResult::Txn { responses: Some(responses) })) =
            operation.outcome
        else {
            continue;
        };
        let (mut group, mut seen) = (Vec::new(), Vec::new());
        for (key, response) in ops.iter().map(KvOp::key).zip(responses) {
            let KvResult::Get { value: Some(value) } = response else {
                return Err(misfit(operation));
            };
            group.push(key);
            if !value.is_empty() {
                seen.push(key);
                if *values.entry(key).or_insert(value) != value {
                    return Err(ambiguous(key, "is read with two values"));
                }
            }
        }
        for keys in [&mut group, &mut seen] {
            keys.sort_unstable();
            keys.dedup();
        }
        reads.push(Read { group, count: seen.len(), seen, id: operation.id });
    }
    Ok(reads)
}

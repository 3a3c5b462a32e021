//! Explains a wrong read of a text, which has lost an element, has one that was never written, or
//! has one in the wrong position.

use quorate_history::{Data, KvOp, KvResult, Model, Op, OpResult, OperationId, Value};

use super::{Cause, MAX_OPERATIONS_ON_KEY, Reasons, Recheck};
use crate::budget::{Budget, Options};
use crate::hash_table::{Set, Table};
use crate::linearizability::witness::order_of;
use crate::operation_intervals::{Operation, Outcome};

/// Limits the bytes that are compared to split a text, or to search it for each write.
const MAX_SCANNED_BYTES: usize = 100_000_000;

/// A put or an append, which may have failed.
#[derive(Clone, Copy, Debug)]
struct Write<'a> {
    id: OperationId,
    invoked: u64,
    completed: u64,
    value: &'a Data,
    is_put: bool,
    has_failed: bool,
}

pub(super) fn reasons(recheck: &mut Recheck<'_, '_>) -> Option<Reasons> {
    let (operations, wrong) = (recheck.operations, recheck.wrong);
    let text = read(&operations[wrong])?;
    let writes: Vec<Write<'_>> = operations.iter().filter_map(write).collect();
    let (failed, writes): (Vec<_>, Vec<_>) = writes.into_iter().partition(|it| it.has_failed);
    let cause = match elements(text, &writes) {
        Err(from) => Some(unwritten(text, from, &failed)),
        Ok(elements) => lost(text, elements.as_deref(), operations, wrong, &writes)
            .or_else(|| {
                let elements = elements.as_deref()?;
                misplaced(elements, &writes)
                    .or_else(|| outdated(elements, operations, &operations[wrong], &writes))
            })
            .or_else(|| apart(text, operations, wrong, &writes))
            .or_else(|| recheck.minimal_conflict()),
    }?;
    let is_small = operations.len() <= MAX_OPERATIONS_ON_KEY;
    let right = is_small.then(|| fitting(operations, wrong, &recheck.options)).flatten();
    let possible = right.map(Value::Data).into_iter().collect();
    Some(Reasons { cause, possible, possible_late: Vec::new(), is_all: false })
}

fn read<'a>(operation: &Operation<'a>) -> Option<&'a Data> {
    match operation.outcome {
        Outcome::Ok(OpResult::Kv(KvResult::Get { value })) => value.as_ref(),
        _ => None,
    }
}

fn write<'a>(operation: &Operation<'a>) -> Option<Write<'a>> {
    let Operation { id, invoked, completed, op: Op::Kv(op), outcome, .. } = operation else {
        return None;
    };
    let (value, is_put) = match op {
        KvOp::Get { .. } | KvOp::Txn { .. } => return None,
        KvOp::Put { value, .. } => (value, true),
        KvOp::Append { value, .. } => (value, false),
    };
    let (id, invoked, completed) = (*id, *invoked, *completed);
    let has_failed = matches!(outcome, Outcome::Failed(_));
    Some(Write { id, invoked, completed, value, is_put, has_failed })
}

/// Splits a text into written elements. `None` if there are several parses, or the search is too
/// long; without any, the error is the offset up to which the text can be parsed.
fn elements<'t>(text: &'t [u8], writes: &[Write<'_>]) -> Result<Option<Vec<&'t [u8]>>, usize> {
    let values: Set<&[u8]> = writes.iter().map(|it| &it.value[..]).collect();
    let mut lengths: Vec<usize> = writes.iter().map(|it| it.value.len()).collect();
    lengths.sort_unstable();
    lengths.dedup();
    lengths.retain(|length| *length > 0);
    // For each offset, the length of the element that ends there.
    let mut last = vec![0; text.len() + 1];
    let mut is_clear = true;
    let (mut furthest, mut scanned) = (0, 0);
    for from in 0..text.len() {
        if from > 0 && last[from] == 0 {
            continue;
        }
        furthest = from;
        for length in lengths.iter().take_while(|length| from + **length <= text.len()) {
            scanned += length;
            if scanned > MAX_SCANNED_BYTES {
                return Ok(None);
            }
            if values.contains(&text[from..from + length]) {
                is_clear &= last[from + length] == 0;
                last[from + length] = *length;
            }
        }
    }
    if !text.is_empty() && last[text.len()] == 0 {
        return Err(furthest);
    }
    let (mut elements, mut end) = (Vec::new(), text.len());
    while end > 0 {
        elements.push(&text[end - last[end]..end]);
        end -= last[end];
    }
    elements.reverse();
    Ok(is_clear.then_some(elements))
}

fn unwritten(text: &[u8], from: usize, failed: &[Write<'_>]) -> Cause {
    let rest = &text[from..];
    let is_there = |it: &&Write<'_>| !it.value.is_empty() && rest.starts_with(it.value);
    let failed = failed.iter().rev().find(is_there);
    let part = failed.map_or_else(|| rest.into(), |it| it.value.clone());
    Cause::Unwritten { part: Value::Data(part), failed: failed.map(|it| it.id) }
}

/// Finds an element that has disappeared, though no put can have replaced the text.
fn lost(
    text: &[u8],
    elements: Option<&[&[u8]]>,
    operations: &[Operation<'_>],
    wrong: usize,
    writes: &[Write<'_>],
) -> Option<Cause> {
    let wrong_op = &operations[wrong];
    let mut puts: Vec<&Write<'_>> = writes.iter().filter(|it| it.is_put).collect();
    puts.sort_by_key(|put| std::cmp::Reverse(put.completed));
    puts.truncate(2);
    let stays = |id: OperationId, invoked: u64| {
        puts.iter().all(|put| put.id == id || put.completed < invoked)
    };
    let elements: Option<Set<&[u8]>> = elements.map(|all| all.iter().copied().collect());
    let is_too_long = writes.len() * text.len() > MAX_SCANNED_BYTES;
    let has = |part: &[u8]| match &elements {
        _ if part.is_empty() => true,
        Some(elements) => elements.contains(part),
        None => is_too_long || text.windows(part.len()).any(|it| it == part),
    };
    let written = writes.iter().find(|it| {
        let is_there = if it.is_put { text.starts_with(it.value) } else { has(it.value) };
        it.completed < wrong_op.invoked && stays(it.id, it.invoked) && !is_there
    });
    if let Some(Write { id, value, .. }) = written {
        return Some(Cause::Lost { by: *id, part: Value::Data((*value).clone()) });
    }
    let mut reads = operations.iter().filter(|it| it.completed < wrong_op.invoked);
    reads.find_map(|it| {
        let before = read(it)?;
        let is_lost = stays(it.id, it.invoked) && !text.starts_with(before);
        is_lost.then(|| Cause::Lost { by: it.id, part: Value::Data(before.clone()) })
    })
}

/// Finds an element that appears more often than it was written, or before an older one.
fn misplaced(elements: &[&[u8]], writes: &[Write<'_>]) -> Option<Cause> {
    let mut writers: Table<&[u8], Vec<&Write<'_>>> = Table::default();
    writes.iter().for_each(|it| writers.entry(&it.value[..]).or_default().push(it));
    let mut seen: Table<&[u8], usize> = Table::default();
    for element in elements {
        let times = seen.entry(element).or_default();
        *times += 1;
        if *times > writers[element].len() {
            let by = writers[element].iter().map(|it| it.id).collect();
            return Some(Cause::Repeated { part: Value::Data((*element).into()), by });
        }
    }
    let mut latest: Option<&Write<'_>> = None;
    for element in elements {
        let [writer] = writers[element][..] else { return None };
        if let Some(second) = latest.filter(|latest| writer.completed < latest.invoked) {
            return Some(Cause::Reordered { first: writer.id, second: second.id });
        }
        latest = latest.filter(|latest| latest.invoked >= writer.invoked).or(Some(writer));
    }
    None
}

/// Finds a missing write that came after an element of the text, and before the read. A put cannot
/// explain that, since it would have replaced the whole text. Applies only if each element was
/// written once.
fn outdated(
    elements: &[&[u8]],
    operations: &[Operation<'_>],
    wrong_op: &Operation<'_>,
    writes: &[Write<'_>],
) -> Option<Cause> {
    let all: Set<&[u8]> = elements.iter().copied().collect();
    let is_there = |value: &[u8]| all.contains(value);
    if writes.iter().filter(|it| is_there(it.value)).count() != elements.len() {
        return None;
    }
    let first = *elements.first()?;
    let shows_it = |it: &&Operation<'_>| {
        write(it).is_some_and(|it| !it.has_failed && is_there(it.value))
            || read(it).is_some_and(|text| text.starts_with(first))
    };
    let shown = || operations.iter().filter(shows_it);
    let since = shown().map(|it| it.completed).min()?;
    let is_missing = |it: &&Write<'_>| {
        it.invoked > since && it.completed < wrong_op.invoked && !is_there(it.value)
    };
    let by = writes.iter().filter(is_missing).max_by_key(|it| it.invoked)?;
    let since = shown().filter(|it| it.completed < by.invoked).max_by_key(|it| it.completed)?;
    Some(Cause::Outdated { since: since.id, by: by.id })
}

/// Finds an incompatible read, with no put between it and the wrong one.
fn apart(
    text: &[u8],
    operations: &[Operation<'_>],
    wrong: usize,
    writes: &[Write<'_>],
) -> Option<Cause> {
    let until = writes.iter().filter(|it| it.is_put).map(|it| it.completed).max();
    let is_after = |it: &Operation<'_>| until.is_none_or(|until| it.invoked > until);
    let mut others = operations.iter().filter(|it| is_after(it) && is_after(&operations[wrong]));
    let other = others.find(|it| {
        read(it).is_some_and(|other| !other.starts_with(text) && !text.starts_with(other))
    });
    other.map(|it| Cause::Apart(it.id))
}

/// A text that would have been right.
fn fitting(operations: &[Operation<'_>], wrong: usize, options: &Options<'_>) -> Option<Data> {
    let others = operations.iter().enumerate().filter(|(at, _)| *at != wrong);
    let others: Vec<&Operation<'_>> = others.map(|(_, it)| it).collect();
    let order = order_of(Model::Kv, &others, &mut Budget::new(options, others.len()))?;
    let by_id: Table<OperationId, &Operation<'_>> = others.iter().map(|it| (it.id, *it)).collect();
    let mut text = Vec::new();
    for write in order.iter().filter_map(|id| write(by_id[id])) {
        if write.is_put {
            text.clear();
        }
        text.extend_from_slice(write.value);
    }
    Some(text.into())
}

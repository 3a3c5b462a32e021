//! Explains a wrong answer of a register. Usually an operation shows another value, and the
//! answered value was not written after it.

use quorate_history::{Op, OpResult, OperationId, RegisterOp, RegisterResult, Value};

use super::register_values::{Precondition, is_without_effect, precondition, value_after, written};
use super::{
    Cause, Late, MAX_ALTERNATIVE_ANSWERS, MAX_OPERATIONS_ON_KEY, Reasons, Recheck,
    conflicting_answers,
};
use crate::operation_intervals::{NEVER, Operation, Outcome};

/// Limits the possibly late writes that are explained one by one.
const MAX_LATE_WRITES: usize = 3;

pub(super) fn reasons(recheck: &mut Recheck<'_, '_>) -> Option<Reasons> {
    let (operations, wrong) = (recheck.operations, recheck.wrong);
    let adds = |it: &Operation<'_>| matches!(it.op, Op::Register(RegisterOp::Add { .. }));
    // For counters, the violation's own message says more.
    if operations.iter().any(adds) {
        return None;
    }
    let precondition = precondition(&operations[wrong])?;
    let cause = simple(operations, wrong, precondition)
        .or_else(|| several(recheck, precondition))
        .or_else(|| recheck.minimal_conflict())?;
    Some(possible(recheck, cause))
}

/// Finds one operation that shows another value, after which the required value was not written.
fn simple(
    operations: &[Operation<'_>],
    wrong: usize,
    precondition: Precondition<'_>,
) -> Option<Cause> {
    let wrong_op = &operations[wrong];
    let (failed, writers) = writers(operations, wrong, precondition);
    let was_there = precondition.has(&Value::Null);
    if let (Precondition::This(value), true, false) = (precondition, writers.is_empty(), was_there)
    {
        let failed = failed.last().map(|it| it.id);
        return Some(Cause::Unwritten { part: value.clone(), failed });
    }
    // No write of the required value takes effect after this time.
    let until = writers.iter().map(|it| it.completed).max();
    let is_after = |it: &Operation<'_>| until.is_none_or(|until| it.invoked > until);
    let before = operations.iter().filter(|it| it.completed < wrong_op.invoked);
    let shown = before.filter(|it| is_after(it) && precondition.is_refuted_by(it));
    // Prefer an operation that shows the other value to a failed compare-and-set, and then the
    // latest one.
    let by = shown.max_by_key(|it| (value_after(it).is_some(), it.invoked));
    if by.is_none() && (was_there || until.is_some()) {
        return None;
    }
    Some(replaced(by, &failed, &writers, Vec::new(), Vec::new()))
}

/// The operations that tried to write the required value: those that certainly had no effect, and
/// all others.
fn writers<'o, 'a>(
    operations: &'o [Operation<'a>],
    wrong: usize,
    precondition: Precondition<'_>,
) -> (Vec<&'o Operation<'a>>, Vec<&'o Operation<'a>>) {
    let others = operations.iter().enumerate().filter(|(at, _)| *at != wrong).map(|(_, it)| it);
    let changes = |it: &Operation<'_>| match it.op {
        Op::Register(RegisterOp::Cas { old, new, .. }) => old != new,
        _ => true,
    };
    let writers =
        others.filter(|it| written(it).is_some_and(|value| precondition.has(value)) && changes(it));
    let (mut failed, writers): (Vec<_>, _) = writers.partition(|it| is_without_effect(it));
    // If any other value would do, no failed write matters more than the rest.
    failed.retain(|_| matches!(precondition, Precondition::This(_)));
    (failed, writers)
}

fn replaced(
    by: Option<&Operation<'_>>,
    failed: &[&Operation<'_>],
    writers: &[&Operation<'_>],
    late: Vec<Late>,
    besides: Vec<OperationId>,
) -> Cause {
    let since = by.map_or(0, |by| by.invoked);
    let failed = failed.iter().rev().find(|it| it.completed >= since);
    let last = writers.iter().filter(|it| it.completed < since).max_by_key(|it| it.invoked);
    let [by, last, failed] = [by, last.copied(), failed.copied()].map(|it| it.map(|it| it.id));
    Cause::Replaced { by, last, failed, late, besides }
}

/// Finds several answers that together rule out the wrong one. Usually a write could have come
/// late, but was observed earlier or required another old value.
fn several(recheck: &Recheck<'_, '_>, precondition: Precondition<'_>) -> Option<Cause> {
    let (operations, wrong) = (recheck.operations, recheck.wrong);
    let wrong_op = &operations[wrong];
    let kept = conflicting_answers::reasons(operations, wrong, &recheck.options)?;
    let (failed, writers) = writers(operations, wrong, precondition);
    let before =
        kept.iter().map(|at| &operations[*at]).filter(|it| it.completed < wrong_op.invoked);
    let by = before.filter(|it| precondition.is_refuted_by(it)).max_by_key(|it| it.invoked);
    if let ([other], None, Precondition::This(value)) = (&kept[..], by, precondition)
        && matches!(self::precondition(&operations[*other]), Some(Precondition::This(same)) if same == value)
    {
        return Some(Cause::Both(operations[*other].id));
    }
    let since = by.map_or(0, |by| by.invoked);
    let open: Vec<_> = writers.iter().filter(|it| it.completed >= since).collect();
    // The operation that observed the value may be the one that replaced it.
    let sees = |it: &&Operation<'_>| {
        (it.completed < since || by.is_some_and(|by| by.id == it.id))
            && matches!(self::precondition(it), Some(Precondition::This(it)) if precondition.has(it))
    };
    let seen_by = kept.iter().map(|at| &operations[*at]).find(sees).map(|it| it.id);
    let is_cas = |it: &Operation<'_>| matches!(it.op, Op::Register(RegisterOp::Cas { .. }));
    let is_clear = matches!(precondition, Precondition::This(_))
        && (open.len() == 1 && seen_by.is_some()
            || kept.len() == 1 && open.iter().all(|it| is_cas(it)));
    if let (Some(by), true, 1..=MAX_LATE_WRITES) = (by, is_clear, open.len()) {
        let late = open.iter().map(|it| Late { write: it.id, seen_by }).collect();
        let besides = kept.iter().map(|at| operations[*at].id).collect();
        return Some(replaced(Some(by), &failed, &writers, late, besides));
    }
    let first = kept.first().map_or(0, |at| operations[*at].invoked);
    let open = writers.iter().filter(|it| it.completed >= first).map(|it| it.id);
    Some(Cause::Together(kept.iter().map(|at| operations[*at].id).chain(open).collect()))
}

/// Adds to a cause the values that the register can have held instead.
fn possible(recheck: &mut Recheck<'_, '_>, cause: Cause) -> Reasons {
    let (possible, possible_late) = (Vec::new(), Vec::new());
    let mut reasons = Reasons { cause, possible, possible_late, is_all: false };
    if recheck.operations.len() > MAX_OPERATIONS_ON_KEY {
        return reasons;
    }
    let mut candidates = candidates(recheck.operations, recheck.wrong);
    reasons.is_all = candidates.len() <= MAX_ALTERNATIVE_ANSWERS;
    candidates.truncate(MAX_ALTERNATIVE_ANSWERS);
    for (value, is_late) in candidates {
        match would_be_valid(recheck, value) {
            Some(true) if is_late => reasons.possible_late.push(value.clone()),
            Some(true) => reasons.possible.push(value.clone()),
            Some(false) => {}
            None => reasons.is_all = false,
        }
    }
    reasons.possible.sort();
    reasons.possible_late.sort();
    reasons
}

/// The values that the register may have held: the one that the last completed operation left, and
/// those of writes that may have taken effect after it. Each with whether only an operation without
/// an answer writes it.
fn candidates<'a>(operations: &[Operation<'a>], wrong: usize) -> Vec<(&'a Value, bool)> {
    let wrong_op = &operations[wrong];
    let others = || operations.iter().enumerate().filter(|(at, _)| *at != wrong).map(|(_, it)| it);
    let before = others().filter(|it| it.completed < wrong_op.invoked && value_after(it).is_some());
    let last = before.max_by_key(|it| it.invoked);
    let since = last.map_or(0, |last| last.invoked);
    let mut candidates = vec![(last.and_then(value_after).unwrap_or(&Value::Null), false)];
    // Equal times count as concurrent, but the client began its next operation after the answer.
    let is_next = |it: &Operation<'_>| {
        it.client == wrong_op.client && it.id > wrong_op.id && it.invoked >= wrong_op.completed
    };
    let may_follow =
        |it: &&Operation<'_>| it.completed >= since && !is_without_effect(it) && !is_next(it);
    let mut writers: Vec<_> = others().filter(may_follow).collect();
    writers.sort_by_key(|it| it.completed == NEVER);
    for (operation, value) in writers.into_iter().filter_map(|it| Some((it, written(it)?))) {
        if !candidates.iter().any(|(known, _)| *known == value) {
            candidates.push((value, operation.completed == NEVER));
        }
    }
    candidates
}

/// Whether the history would be valid if the wrong answer had found this value. `None` if that
/// takes too long.
fn would_be_valid(recheck: &mut Recheck<'_, '_>, value: &Value) -> Option<bool> {
    let wrong_op = &recheck.operations[recheck.wrong];
    let Op::Register(op) = wrong_op.op else { return None };
    let (key, value) = (op.key().clone(), value.clone());
    let (op, answer) = match (op, precondition(wrong_op)) {
        (RegisterOp::Cas { new, .. }, Some(Precondition::This(_))) => (
            RegisterOp::Cas { key, old: value, new: new.clone() },
            RegisterResult::Cas { succeeded: Some(true) },
        ),
        _ => (RegisterOp::Read { key }, RegisterResult::Read { value: Some(value) }),
    };
    let (op, answer) = (Op::from(op), OpResult::from(answer));
    let mut operations: Vec<Operation<'_>> = recheck.operations.to_vec();
    let wrong_op = &mut operations[recheck.wrong];
    (wrong_op.op, wrong_op.outcome) = (&op, Outcome::Ok(&answer));
    recheck.is_valid(operations)
}

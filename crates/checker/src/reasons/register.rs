//! Why an answer of a register is wrong: mostly some operation shows that another value was there, and the
//! answered one was not written after that.

use quorate_history::{Op, OpResult, OperationId, RegisterOp, RegisterResult, Value};

use super::register_values::{Needs, is_without_effect, left, needs, written};
use super::{Cause, Late, MOST_ANSWERS, MOST_OPERATIONS, Reasons, Trial, conflicting_answers};
use crate::operations::{NEVER, Operation, Outcome};

/// So many operations that might have been late are told by themselves.
const MOST_LATE: usize = 3;

pub(super) fn reasons(trial: &mut Trial<'_, '_>) -> Option<Reasons> {
    let (operations, wrong) = (trial.operations, trial.wrong);
    let adds = |it: &Operation<'_>| matches!(it.op, Op::Register(RegisterOp::Add { .. }));
    // Of sums the violation says more.
    if operations.iter().any(adds) {
        return None;
    }
    let needs = needs(&operations[wrong])?;
    let cause = simple(operations, wrong, needs)
        .or_else(|| several(trial, needs))
        .or_else(|| trial.few())?;
    Some(possible(trial, cause))
}

/// One operation that shows that another value was there, after which the needed one was not written.
fn simple(operations: &[Operation<'_>], wrong: usize, needs: Needs<'_>) -> Option<Cause> {
    let asked = &operations[wrong];
    let (failed, writers) = writers(operations, wrong, needs);
    let was_there = needs.has(&Value::Null);
    if let (Needs::This(value), true, false) = (needs, writers.is_empty(), was_there) {
        let failed = failed.last().map(|it| it.id);
        return Some(Cause::Unwritten { part: value.clone(), failed });
    }
    // After that the needed value is not written any more.
    let until = writers.iter().map(|it| it.completed).max();
    let is_after = |it: &Operation<'_>| until.is_none_or(|until| it.invoked > until);
    let before = operations.iter().filter(|it| it.completed < asked.invoked);
    let shown = before.filter(|it| is_after(it) && needs.is_refuted_by(it));
    // An operation that found the other value says more than a refused one, and the last says more than
    // those before.
    let by = shown.max_by_key(|it| (left(it).is_some(), it.invoked));
    if by.is_none() && (was_there || until.is_some()) {
        return None;
    }
    Some(replaced(by, &failed, &writers, Vec::new(), Vec::new()))
}

/// The operations that were to write the needed value: those that certainly had no effect, and all others.
fn writers<'o, 'a>(
    operations: &'o [Operation<'a>],
    wrong: usize,
    needs: Needs<'_>,
) -> (Vec<&'o Operation<'a>>, Vec<&'o Operation<'a>>) {
    let others = operations.iter().enumerate().filter(|(at, _)| *at != wrong).map(|(_, it)| it);
    let changes = |it: &Operation<'_>| match it.op {
        Op::Register(RegisterOp::Cas { old, new, .. }) => old != new,
        _ => true,
    };
    let writers =
        others.filter(|it| written(it).is_some_and(|value| needs.has(value)) && changes(it));
    let (mut failed, writers): (Vec<_>, _) = writers.partition(|it| is_without_effect(it));
    // Of those that would have written anything else, none matters more than others.
    failed.retain(|_| matches!(needs, Needs::This(_)));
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

/// Several answers that forbid one together: mostly, an operation could have written the value late, but
/// was seen before, or needed another value.
fn several(trial: &Trial<'_, '_>, needs: Needs<'_>) -> Option<Cause> {
    let (operations, wrong) = (trial.operations, trial.wrong);
    let asked = &operations[wrong];
    let told = conflicting_answers::reasons(operations, wrong, &trial.options)?;
    let (failed, writers) = writers(operations, wrong, needs);
    let before = told.iter().map(|at| &operations[*at]).filter(|it| it.completed < asked.invoked);
    let by = before.filter(|it| needs.is_refuted_by(it)).max_by_key(|it| it.invoked);
    if let ([other], None, Needs::This(value)) = (&told[..], by, needs)
        && matches!(self::needs(&operations[*other]), Some(Needs::This(same)) if same == value)
    {
        return Some(Cause::Both(operations[*other].id));
    }
    let since = by.map_or(0, |by| by.invoked);
    let open: Vec<_> = writers.iter().filter(|it| it.completed >= since).collect();
    // That may be the one that then changed it.
    let sees = |it: &&Operation<'_>| {
        (it.completed < since || by.is_some_and(|by| by.id == it.id))
            && matches!(self::needs(it), Some(Needs::This(it)) if needs.has(it))
    };
    let seen_by = told.iter().map(|at| &operations[*at]).find(sees).map(|it| it.id);
    let is_cas = |it: &Operation<'_>| matches!(it.op, Op::Register(RegisterOp::Cas { .. }));
    let is_clear = matches!(needs, Needs::This(_))
        && (open.len() == 1 && seen_by.is_some()
            || told.len() == 1 && open.iter().all(|it| is_cas(it)));
    if let (Some(by), true, 1..=MOST_LATE) = (by, is_clear, open.len()) {
        let late = open.iter().map(|it| Late { write: it.id, seen_by }).collect();
        let besides = told.iter().map(|at| operations[*at].id).collect();
        return Some(replaced(Some(by), &failed, &writers, late, besides));
    }
    let first = told.first().map_or(0, |at| operations[*at].invoked);
    let open = writers.iter().filter(|it| it.completed >= first).map(|it| it.id);
    Some(Cause::Together(told.iter().map(|at| operations[*at].id).chain(open).collect()))
}

/// Adds to a cause the values that the register can have held instead.
fn possible(trial: &mut Trial<'_, '_>, cause: Cause) -> Reasons {
    let (possible, possible_late) = (Vec::new(), Vec::new());
    let mut reasons = Reasons { cause, possible, possible_late, is_all: false };
    if trial.operations.len() > MOST_OPERATIONS {
        return reasons;
    }
    let mut candidates = candidates(trial.operations, trial.wrong);
    reasons.is_all = candidates.len() <= MOST_ANSWERS;
    candidates.truncate(MOST_ANSWERS);
    for (value, is_late) in candidates {
        match would_be_valid(trial, value) {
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

/// The values that the register may have held: the one that the last completed operation left, and those of
/// writes that may have taken effect after it. Each with whether only an operation without an answer writes
/// it.
fn candidates<'a>(operations: &[Operation<'a>], wrong: usize) -> Vec<(&'a Value, bool)> {
    let asked = &operations[wrong];
    let others = || operations.iter().enumerate().filter(|(at, _)| *at != wrong).map(|(_, it)| it);
    let before = others().filter(|it| it.completed < asked.invoked && left(it).is_some());
    let last = before.max_by_key(|it| it.invoked);
    let since = last.map_or(0, |last| last.invoked);
    let mut candidates = vec![(last.and_then(left).unwrap_or(&Value::Null), false)];
    let may_follow = |it: &&Operation<'_>| it.completed >= since && !is_without_effect(it);
    let mut writers: Vec<_> = others().filter(may_follow).collect();
    writers.sort_by_key(|it| it.completed == NEVER);
    for (operation, value) in writers.into_iter().filter_map(|it| Some((it, written(it)?))) {
        if !candidates.iter().any(|(known, _)| *known == value) {
            candidates.push((value, operation.completed == NEVER));
        }
    }
    candidates
}

/// Whether the history would be valid if the wrong answer had found this value. `None` if that takes too
/// long.
fn would_be_valid(trial: &mut Trial<'_, '_>, value: &Value) -> Option<bool> {
    let asked = &trial.operations[trial.wrong];
    let Op::Register(op) = asked.op else { return None };
    let (key, value) = (op.key().clone(), value.clone());
    let (op, answer) = match (op, needs(asked)) {
        (RegisterOp::Cas { new, .. }, Some(Needs::This(_))) => (
            RegisterOp::Cas { key, old: value, new: new.clone() },
            RegisterResult::Cas { succeeded: Some(true) },
        ),
        _ => (RegisterOp::Read { key }, RegisterResult::Read { value: Some(value) }),
    };
    let (op, answer) = (Op::from(op), OpResult::from(answer));
    let mut operations: Vec<Operation<'_>> = trial.operations.to_vec();
    let asked = &mut operations[trial.wrong];
    (asked.op, asked.outcome) = (&op, Outcome::Ok(&answer));
    trial.is_valid(operations)
}

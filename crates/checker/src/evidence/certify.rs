//! Builds certificates: a linearization for a valid history, and a few operations whose answers
//! contradict each other for an invalid one.
//!
//! This is a separate pass, so a plain verdict does not pay for it.

use quorate_history::{
    Certificate, Effect, History, KvOp, KvResult, Model, Op, OpResult, OperationId, RegisterOp,
    RegisterResult, Value,
};

use super::minimize::minimize;
use crate::budget::{Budget, Options};
use crate::delta_debugging::shrink_while;
use crate::etcd;
use crate::hash_table::Set;
use crate::linearizability::multi_key;
use crate::linearizability::witness::order_by_key;
use crate::operation_intervals::{Operation, Operations, Outcome};
use crate::verdict::Verdict;

/// Limits the neighboring operations that are tried when those of the violation are not enough.
const MAX_RELATED_OPERATIONS: usize = 2_000;

/// The evidence for a verdict of [`check`](crate::check), for others to check. `None` where the
/// history was not decided, or is not decided again with these limits.
///
/// The evidence against an invalid history is a set of operations that `accepts` confirms as a
/// contradiction, shrunk until each is needed or the time is up. `None` if it confirms none of the
/// tried sets.
#[must_use]
pub fn certify(
    history: &History,
    verdict: &Verdict,
    options: &Options<'_>,
    accepts: impl Fn(&Certificate) -> bool,
) -> Option<Certificate> {
    if history.header().own_rules().is_some() {
        return None;
    }
    let violation = match verdict {
        Verdict::Valid => return order(history, options).map(|order| Certificate::Valid { order }),
        Verdict::Invalid(violation) => violation,
        Verdict::Unknown { .. } => return None,
    };
    let refutes = |subset: &[OperationId]| {
        !options.is_out_of_time() && accepts(&Certificate::Invalid { operations: subset.to_vec() })
    };
    let mut subset = violation.operations.clone();
    if !refutes(&subset) && history.model() != Model::Etcd {
        subset = with_writers(history, minimize(history, violation, options).operations);
    }
    if !refutes(&subset) {
        subset = around(history, &subset);
        if !refutes(&subset) {
            return None;
        }
    }
    shrink_while(&mut subset, |rest| (!options.is_out_of_time()).then(|| refutes(rest)));
    let subset: Set<_> = subset.into_iter().collect();
    let in_order = Operations::of(history).0.into_iter().map(|operation| operation.id);
    Some(Certificate::Invalid { operations: in_order.filter(|id| subset.contains(id)).collect() })
}

/// The operations around the `named` ones; for registers and texts, only those on the same key.
fn around(history: &History, named: &[OperationId]) -> Vec<OperationId> {
    let operations = Operations::of(history);
    let named: Set<_> = named.iter().copied().collect();
    let is_named = |operation: &&Operation<'_>| named.contains(&operation.id);
    let all: Vec<&Operation<'_>> = if history.model() == Model::Etcd {
        operations.0.iter().collect()
    } else {
        let mut keys = operations.by_key().into_iter().map(|(_, operations)| operations);
        keys.find(|operations| operations.iter().any(is_named)).unwrap_or_default()
    };
    let first = all.iter().position(is_named).unwrap_or(0);
    let from = first
        .saturating_sub(MAX_RELATED_OPERATIONS / 2)
        .min(all.len().saturating_sub(MAX_RELATED_OPERATIONS));
    all.iter().skip(from).take(MAX_RELATED_OPERATIONS).map(|operation| operation.id).collect()
}

/// Adds to `subset` all operations that may have written the values that it read. A verifier may
/// let an unnamed operation take effect several times, so the certificate names the writers.
fn with_writers(history: &History, subset: Vec<OperationId>) -> Vec<OperationId> {
    if subset.len() > MAX_RELATED_OPERATIONS {
        return subset;
    }
    let operations = Operations::of(history);
    let mut keys = operations.by_key().into_iter().map(|(_, operations)| operations);
    let on_key = keys.find(|all| all.iter().any(|operation| subset.contains(&operation.id)));
    let on_key = on_key.unwrap_or_default();
    let shown = on_key.iter().filter(|operation| subset.contains(&operation.id));
    let (mut values, mut texts): (Vec<&Value>, Vec<_>) = Default::default();
    for operation in shown {
        match operation.outcome {
            Outcome::Ok(OpResult::Register(RegisterResult::Read { value })) => values.extend(value),
            Outcome::Ok(OpResult::Kv(_)) => {
                texts.extend(multi_key::parts(operation).into_iter().filter_map(
                    |part| match part {
                        (op, Some(KvResult::Get { value: Some(text) })) => Some((op.key(), text)),
                        _ => None,
                    },
                ));
            }
            _ => {}
        }
    }
    let is_shown = |op: &KvOp| {
        texts.iter().filter(|(key, _)| *key == op.key()).any(|(_, text)| match op {
            KvOp::Put { value, .. } => text.starts_with(value),
            KvOp::Append { value, .. } => {
                !value.is_empty() && text.windows(value.len()).any(|part| part == &value[..])
            }
            _ => false,
        })
    };
    let has_written = |operation: &&&Operation<'_>| match operation.op {
        Op::Register(RegisterOp::Write { value, .. } | RegisterOp::Cas { new: value, .. }) => {
            values.contains(&value)
        }
        Op::Kv(_) => multi_key::parts(operation).iter().any(|(op, _)| is_shown(op)),
        _ => false,
    };
    let writers = on_key.iter().filter(has_written).map(|operation| operation.id);
    let writers: Vec<_> = writers.filter(|id| !subset.contains(id)).collect();
    [subset, writers].concat()
}

/// An order of the operations of a valid history that explains all answers.
fn order(history: &History, options: &Options<'_>) -> Option<Vec<Effect>> {
    if history.model() == Model::Etcd {
        return etcd::order(
            &Operations::of(history),
            &mut Budget::new(options, history.operations()),
        );
    }
    Some(order_by_key(history, options)?.into_iter().map(Effect::Operation).collect())
}

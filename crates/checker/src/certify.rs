//! The evidence for a verdict: of a valid history an order in which everything may have taken effect, of
//! an invalid one a few operations whose answers contradict each other.
//!
//! It is found in a pass of its own, so that a verdict need not pay for it.

use std::collections::BTreeMap;

use quorate_history::{
    Certificate, Effect, History, KvOp, KvResult, Model, Op, OpResult, OperationId, RegisterOp,
    RegisterResult, Value,
};

use crate::budget::{Budget, Options};
use crate::eras::{Doubt, Eras};
use crate::etcd;
use crate::joint;
use crate::kv::Text;
use crate::minimize::minimize;
use crate::operations::{NEVER, Operation, Operations, Outcome};
use crate::register::{self, Register};
use crate::search::{Entry, Finding, Object, State, entries, search};
use crate::shrink::shrink_while;
use crate::table::Set;
use crate::transactions::{Decision, decide_strict};
use crate::verdict::Verdict;
use crate::zones::{self, Access};

/// Among so many operations contradictions are sought where those that a violation names are not enough.
const MOST_RELATED: usize = 2_000;

/// The evidence for a verdict of [`check`](crate::check), for others to check. `None` where the history
/// was not decided, or is not decided again with these limits.
///
/// The evidence against an invalid history is a set of operations that `accepts` takes for a contradiction,
/// shrunk until each of them is needed or the time is up; `None` if it takes none of the tried sets.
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
    let refutes = |few: &[OperationId]| {
        !options.is_out_of_time() && accepts(&Certificate::Invalid { operations: few.to_vec() })
    };
    let mut few = violation.operations.clone();
    if !refutes(&few) && history.model() != Model::Etcd {
        few = with_writers(history, minimize(history, violation, options).operations);
    }
    if !refutes(&few) {
        few = around(history, &few);
        if !refutes(&few) {
            return None;
        }
    }
    shrink_while(&mut few, |rest| (!options.is_out_of_time()).then(|| refutes(rest)));
    let few: Set<_> = few.into_iter().collect();
    let in_order = Operations::of(history).0.into_iter().map(|operation| operation.id);
    Some(Certificate::Invalid { operations: in_order.filter(|id| few.contains(id)).collect() })
}

/// The operations around some of them: of registers and texts, those on the same key.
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
    let from = first.saturating_sub(MOST_RELATED / 2).min(all.len().saturating_sub(MOST_RELATED));
    all.iter().skip(from).take(MOST_RELATED).map(|operation| operation.id).collect()
}

/// A few operations on a register or a text, and all that may have written the values that these read. A
/// verifier may let an operation that is not named take effect several times, so the writers are named.
fn with_writers(history: &History, few: Vec<OperationId>) -> Vec<OperationId> {
    if few.len() > MOST_RELATED {
        return few;
    }
    let operations = Operations::of(history);
    let mut keys = operations.by_key().into_iter().map(|(_, operations)| operations);
    let on_key = keys.find(|all| all.iter().any(|operation| few.contains(&operation.id)));
    let on_key = on_key.unwrap_or_default();
    let shown = on_key.iter().filter(|operation| few.contains(&operation.id));
    let (mut values, mut texts): (Vec<&Value>, Vec<_>) = Default::default();
    for operation in shown {
        match operation.outcome {
            Outcome::Ok(OpResult::Register(RegisterResult::Read { value })) => values.extend(value),
            Outcome::Ok(OpResult::Kv(_)) => {
                texts.extend(joint::parts(operation).into_iter().filter_map(|part| match part {
                    (op, Some(KvResult::Get { value: Some(text) })) => Some((op.key(), text)),
                    _ => None,
                }));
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
        Op::Kv(_) => joint::parts(operation).iter().any(|(op, _)| is_shown(op)),
        _ => false,
    };
    let writers = on_key.iter().filter(has_written).map(|operation| operation.id);
    let writers: Vec<_> = writers.filter(|id| !few.contains(id)).collect();
    [few, writers].concat()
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

/// The same of registers or texts: the orders of their keys, one after another.
pub(crate) fn order_by_key(history: &History, options: &Options<'_>) -> Option<Vec<OperationId>> {
    let operations = Operations::of(history);
    let mut budget = Budget::new(options, history.operations());
    let mut order = Vec::with_capacity(operations.0.len());
    for (_, operations) in operations.by_key() {
        order.extend(order_of(history.model(), &operations, &mut budget)?);
    }
    Some(order)
}

/// The same of the operations on one register or text.
pub(crate) fn order_of(
    model: Model,
    operations: &[&Operation<'_>],
    budget: &mut Budget<'_>,
) -> Option<Vec<OperationId>> {
    if operations.iter().any(|operation| joint::is_txn(operation)) {
        match decide_strict(operations, budget) {
            Decision::Holds(order) => return Some(order),
            Decision::Refuted(_) => return None,
            Decision::Open(_) => {}
        }
        let mut texts = joint::Texts::of(operations);
        let entries = entries(operations, |operation| texts.call(operation));
        return searched(&mut texts, &entries, budget);
    }
    if model == Model::Kv {
        let mut eras = Eras::default();
        match eras.explain(operations) {
            Ok(()) => return Some(eras.order(operations)),
            Err(Doubt::Unclear) => {}
            Err(_) => return None,
        }
        let mut text = Text::default();
        let entries = entries(operations, |operation| text.call(operation));
        return searched(&mut text, &entries, budget);
    }
    let mut register = Register::default();
    let entries = entries(operations, |operation| register.call(operation));
    let initial = register.initial();
    match zones::judge(&entries, register::access, initial) {
        Some(judged) => judged.ok().map(|()| by_zones(&entries, initial)),
        None => searched(&mut register, &entries, budget),
    }
}

fn searched<O: Object>(
    object: &mut O,
    entries: &[Entry<O::Call>],
    budget: &mut Budget<'_>,
) -> Option<Vec<OperationId>> {
    match search(object, entries, budget) {
        Finding::Linearizable(order) => Some(order.into_iter().map(|at| entries[at].id).collect()),
        Finding::Stuck { .. } | Finding::Exhausted { .. } => None,
    }
}

/// An order of operations that [zones] found to have one: value after value, the initial one first. Of
/// two others the one comes first of which an operation has ended, or all have begun, first: then no
/// operation of a later value has ended before one of an earlier value began.
fn by_zones(entries: &[Entry<register::Call>], initial: State) -> Vec<OperationId> {
    let value = |entry: &Entry<_>| match register::access(&entry.call) {
        Some(Access::Write(value) | Access::Read(value)) => value,
        None => unreachable!("zones are of reads and writes alone"),
    };
    let is_read = |entry: &Entry<_>| matches!(register::access(&entry.call), Some(Access::Read(_)));
    let mut values = BTreeMap::new();
    for entry in entries {
        let (begins, ends) = values.entry(value(entry)).or_insert((0, NEVER));
        (*begins, *ends) = (entry.invoked.max(*begins), entry.completed.min(*ends));
    }
    let mut order: Vec<&Entry<_>> = entries.iter().collect();
    // A write of unknown outcome whose value was never read is taken not to have happened.
    order.retain(|entry| values[&value(entry)].1 != NEVER);
    order.sort_by_cached_key(|entry| {
        let (begins, ends) = values[&value(entry)];
        let place = (begins.min(ends), begins > ends, value(entry));
        (value(entry) != initial, place, is_read(entry), entry.invoked)
    });
    order.into_iter().map(|entry| entry.id).collect()
}

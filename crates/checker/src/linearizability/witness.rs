//! Finds a witness for registers and texts: an order of the operations that explains all answers.

use std::collections::BTreeMap;

use quorate_history::{History, Model, OperationId};

use super::append_order::{AppendOrder, OrderError};
use super::kv::Text;
use super::multi_key;
use super::register::{self, Register};
use super::register_zones::{self, Access};
use crate::budget::{Budget, Options};
use crate::linearization_search::{Entry, Object, SearchResult, State, entries, search};
use crate::operation_intervals::{NEVER, Operation, Operations};
use crate::transactions::{Decision, decide_strict};

/// The witnesses of all keys of a valid history, one after another.
pub(crate) fn order_by_key(history: &History, options: &Options<'_>) -> Option<Vec<OperationId>> {
    let operations = Operations::of(history);
    let mut budget = Budget::new(options, history.operations());
    let mut order = Vec::with_capacity(operations.0.len());
    for (_, operations) in operations.by_key() {
        order.extend(order_of(history.model(), &operations, &mut budget)?);
    }
    Some(order)
}

/// A witness for the operations on one register or text.
pub(crate) fn order_of(
    model: Model,
    operations: &[&Operation<'_>],
    budget: &mut Budget<'_>,
) -> Option<Vec<OperationId>> {
    if operations.iter().any(|operation| multi_key::is_txn(operation)) {
        match decide_strict(operations, budget) {
            Decision::Holds(order) => return Some(order),
            Decision::Refuted(_) => return None,
            Decision::Open(_) => {}
        }
        let mut texts = multi_key::Texts::of(operations);
        let entries = entries(operations, |operation| texts.call(operation));
        return searched(&mut texts, &entries, budget);
    }
    if model == Model::Kv {
        let mut append_order = AppendOrder::default();
        match append_order.explain(operations) {
            Ok(()) => return Some(append_order.order(operations)),
            Err(OrderError::Ambiguous) => {}
            Err(_) => return None,
        }
        let mut text = Text::default();
        let entries = entries(operations, |operation| text.call(operation));
        return searched(&mut text, &entries, budget);
    }
    let mut register = Register::default();
    let entries = entries(operations, |operation| register.call(operation));
    let initial = register.initial();
    match register_zones::judge(&entries, register::access, initial) {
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
        SearchResult::Linearizable(order) => {
            Some(order.into_iter().map(|at| entries[at].id).collect())
        }
        SearchResult::Stuck { .. } | SearchResult::Exhausted { .. } => None,
    }
}

/// The witness for a register that [zones] found linearizable: value after value, the initial one
/// first. The others are sorted by the start of their zones, so no operation of a later value
/// completes before one of an earlier value is invoked.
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
        let position = (begins.min(ends), begins > ends, value(entry));
        (value(entry) != initial, position, is_read(entry), entry.invoked)
    });
    order.into_iter().map(|entry| entry.id).collect()
}

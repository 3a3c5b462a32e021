//! Decides in bounded steps which branches a transaction takes.
//!
//! No key is compared twice, even if a step fails at a record that is not read yet. So the work is
//! linear however often the disk interrupts it.

use crate::error::Failure;
use crate::range::revision_view::{RemainingKeys, View, WalkControl};
use crate::request::{Compare, CompareTarget, RequestOp};
use crate::response::KeyValue;
use crate::txn::compare;

/// A walk through the operations that will run, in their order.
#[derive(Clone, Debug)]
pub(crate) struct Branches {
    /// A stack of the operations that the walk has not passed.
    undecided: Vec<RequestOp>,
    /// How many conditions of the top transaction have held.
    held: usize,
    /// Whether the next condition has found a key.
    has_key: bool,
    /// The branches that transactions take, the outer one first.
    path: Vec<bool>,
    compared_keys: u64,
}

impl Branches {
    pub(crate) fn of(request: RequestOp) -> Branches {
        let undecided = vec![request];
        Branches { undecided, held: 0, has_key: false, path: Vec::new(), compared_keys: 0 }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.undecided.is_empty()
    }

    pub(crate) fn path(&self) -> &[bool] {
        &self.path
    }

    pub(crate) fn compared_keys(&self) -> u64 {
        self.compared_keys
    }

    /// The next operation, which may be a transaction.
    pub(crate) fn peek(&self) -> Option<&RequestOp> {
        self.undecided.last()
    }

    /// Returns the next range, put or delete. If a transaction comes first, continues with one of
    /// its conditions instead. `view` has to show the same revision in each step.
    pub(crate) fn step(&mut self, view: View<'_>) -> Result<Option<RequestOp>, Failure> {
        let Some(RequestOp::Txn(txn)) = self.undecided.last_mut() else {
            return Ok(self.undecided.pop());
        };
        let holds = match txn.compare.get_mut(self.held) {
            None => true,
            Some(condition) => {
                match evaluate(condition, &mut self.has_key, &mut self.compared_keys, view)? {
                    None => return Ok(None),
                    Some(true) => {
                        self.held += 1;
                        return Ok(None);
                    }
                    Some(false) => false,
                }
            }
        };
        let branch = std::mem::take(if holds { &mut txn.success } else { &mut txn.failure });
        self.undecided.pop();
        self.undecided.extend(branch.into_iter().rev());
        self.path.push(holds);
        self.held = 0;
        Ok(None)
    }
}

/// Continues to evaluate a condition, and removes the compared keys from its range. Returns whether
/// it holds, once that is known.
fn evaluate(
    condition: &mut Compare,
    has_key: &mut bool,
    compared_keys: &mut u64,
    view: View<'_>,
) -> Result<Option<bool>, Failure> {
    let needs_value = matches!(condition.target, CompareTarget::Value(_));
    let keys = RemainingKeys { key: condition.key.clone(), range_end: condition.range_end.clone() };
    let mut holds = true;
    let rest = view.visit(&keys, false, |found| {
        let record = view.keyspace.log().get_needed(found.location(), needs_value, view.disk);
        let record = record.inspect_err(|_| condition.key = found.key())?;
        *has_key = true;
        *compared_keys += 1;
        holds = compare(condition, &record.kv);
        Ok(if holds { WalkControl::CONTINUE } else { WalkControl::Stop })
    })?;
    if let Some(rest) = rest {
        condition.key = rest.key;
        return Ok(None);
    }
    if !std::mem::take(has_key) {
        holds = !needs_value && compare(condition, &KeyValue::default());
    }
    Ok(Some(holds))
}

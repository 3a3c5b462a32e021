//! Chooses the check for a history's model.

use quorate_history::Model;

use crate::budget::Budget;
use crate::etcd;
use crate::linearizability::{kv, multi_key, register};
use crate::operation_intervals::Operations;
use crate::ruling::Ruling;

/// Judges all operations of a history by its model.
pub(crate) fn judge(model: Model, operations: &Operations<'_>, budget: &mut Budget<'_>) -> Ruling {
    match model {
        Model::Register => register::check(operations, budget),
        Model::Kv if multi_key::has_transactions(&operations.0) => {
            multi_key::check(operations, budget)
        }
        Model::Kv => kv::check(operations, budget),
        Model::Etcd => etcd::check(operations, budget),
    }
}

//! Rechecks a history with some of its answers excused.

use quorate_history::{EtcdOp, Op};

use crate::budget::{Budget, Options};
use crate::etcd::pipeline;
use crate::etcd::prepare::lease_operations::op_of;
use crate::etcd::report::findings::OpRef;
use crate::operation_intervals::{Operation, Operations};
use crate::ruling::{Refutation, Ruling};

/// A history, and the budget for all rechecks of it.
pub(crate) struct Recheck<'t, 'a> {
    pub(crate) operations: &'t Operations<'a>,
    pub(crate) options: &'t Options<'t>,
    /// Each operation of a recheck also counts as a step.
    pub(crate) steps_left: u64,
}

impl<'a> Recheck<'_, 'a> {
    /// Whether the steps or the time are too few for another recheck.
    pub(crate) fn is_spent(&self) -> bool {
        self.steps_left < self.operations.0.len() as u64 || self.options.is_out_of_time()
    }

    /// The verdict on a variant of the history; `None` if a limit was reached.
    pub(crate) fn judge(&mut self, operations: &Operations<'_>) -> Option<Result<(), Refutation>> {
        let count = operations.0.len();
        self.steps_left = self.steps_left.checked_sub(count as u64)?;
        let steps = self.steps_left.min(10_000 + count as u64);
        let options = Options { steps, ..*self.options };
        let mut budget = Budget::new(&options, count);
        let verdict = pipeline::check(operations, &mut budget);
        self.steps_left = self.steps_left.saturating_sub(budget.spent());
        match verdict {
            Ruling::Valid => Some(Ok(())),
            Ruling::Invalid(violation) => Some(Err(violation)),
            Ruling::Unknown { .. } => None,
        }
    }

    /// Whether a variant of the history is valid; `None` if a limit was reached.
    pub(crate) fn fits(&mut self, operations: &Operations<'_>) -> Option<bool> {
        self.judge(operations).map(|judged| judged.is_ok())
    }

    pub(crate) fn without(&self, excused: &[usize]) -> Operations<'a> {
        let mut operations = self.operations.0.clone();
        for &at in excused {
            let operation = &mut operations[at];
            let completed = operation.completed;
            operation.excuse();
            // Even a wrong answer bounds the write in time: it cannot take effect later.
            if let Op::Etcd(EtcdOp::Put(_) | EtcdOp::DeleteRange(_) | EtcdOp::Txn(_)) = operation.op
            {
                operation.completed = completed;
            }
        }
        Operations(operations)
    }
}

/// A reference to the operation for a finding.
pub(crate) fn op_ref<'a>(operation: &Operation<'a>) -> OpRef<'a> {
    OpRef::new(operation.id, op_of(operation), operation.revision().unwrap_or(0))
}

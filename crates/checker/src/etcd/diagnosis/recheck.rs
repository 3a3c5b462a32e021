//! A history that is judged again, without some of its answers.

use quorate_history::{EtcdOp, Op};

use crate::budget::{Budget, Options};
use crate::etcd::pipeline;
use crate::etcd::prepare::lease_operations::op_of;
use crate::etcd::report::findings::OpRef;
use crate::operations::{Operation, Operations};
use crate::verdict::{Verdict, Violation};

/// What it may still cost to judge a history otherwise.
pub(crate) struct Recheck<'t, 'a> {
    pub(crate) operations: &'t Operations<'a>,
    pub(crate) options: &'t Options<'t>,
    /// Every operation that is judged counts as a step as well.
    pub(crate) steps_left: u64,
}

impl<'a> Recheck<'_, 'a> {
    /// The verdict on other operations; `None` if a limit was reached.
    pub(crate) fn judge(&mut self, operations: &Operations<'_>) -> Option<Result<(), Violation>> {
        let count = operations.0.len();
        self.steps_left = self.steps_left.checked_sub(count as u64)?;
        let steps = self.steps_left.min(10_000 + count as u64);
        let options = Options { steps, ..*self.options };
        let mut budget = Budget::new(&options, count);
        let verdict = pipeline::check(operations, &mut budget);
        self.steps_left = self.steps_left.saturating_sub(budget.spent());
        match verdict {
            Verdict::Valid => Some(Ok(())),
            Verdict::Invalid(violation) => Some(Err(violation)),
            Verdict::Unknown { .. } => None,
        }
    }

    /// Whether other operations can all have been answered so; `None` if a limit was reached.
    pub(crate) fn fits(&mut self, operations: &Operations<'_>) -> Option<bool> {
        self.judge(operations).map(|judged| judged.is_ok())
    }

    pub(crate) fn without(&self, excused: &[usize]) -> Operations<'a> {
        let mut operations = self.operations.0.clone();
        for &at in excused {
            let operation = &mut operations[at];
            let completed = operation.completed;
            operation.excuse();
            // A wrong answer still came when it came: the write cannot take effect later.
            if let Op::Etcd(EtcdOp::Put(_) | EtcdOp::DeleteRange(_) | EtcdOp::Txn(_)) = operation.op
            {
                operation.completed = completed;
            }
        }
        Operations(operations)
    }
}

/// An operation as findings name it.
pub(crate) fn op_ref<'a>(operation: &Operation<'a>) -> OpRef<'a> {
    OpRef::new(operation.id, op_of(operation), operation.revision().unwrap_or(0))
}

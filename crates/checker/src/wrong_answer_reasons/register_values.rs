//! The value of a register before and after an operation, as far as its answer shows it.

use quorate_history::{Op, OpResult, RegisterOp, RegisterResult, Value};

use crate::operation_intervals::{Operation, Outcome};

/// The value that the register must have held for an answer to be right.
#[derive(Clone, Copy, Debug)]
pub(super) enum Precondition<'a> {
    This(&'a Value),
    AnyBut(&'a Value),
}

impl Precondition<'_> {
    /// Whether an operation shows a value that does not meet this precondition.
    pub(super) fn is_refuted_by(self, operation: &Operation<'_>) -> bool {
        match (self, value_after(operation), precondition(operation)) {
            (_, Some(value), _) => !self.has(value),
            (Self::This(value), None, Some(Precondition::AnyBut(other))) => value == other,
            _ => false,
        }
    }

    pub(super) fn has(self, value: &Value) -> bool {
        match self {
            Self::This(needed) => value == needed,
            Self::AnyBut(other) => value != other,
        }
    }
}

/// The value before an operation, as its answer shows it; `None` if that shows nothing.
pub(super) fn precondition<'a>(operation: &Operation<'a>) -> Option<Precondition<'a>> {
    let Outcome::Ok(OpResult::Register(result)) = operation.outcome else { return None };
    match (operation.op, result) {
        (_, RegisterResult::Read { value: Some(value) }) => Some(Precondition::This(value)),
        (Op::Register(RegisterOp::Cas { old, .. }), RegisterResult::Cas { succeeded }) => succeeded
            .map(|held| if held { Precondition::This(old) } else { Precondition::AnyBut(old) }),
        _ => None,
    }
}

/// The value after an operation, if that is known.
pub(super) fn value_after<'a>(operation: &Operation<'a>) -> Option<&'a Value> {
    let Op::Register(op) = operation.op else { return None };
    match (op, operation.outcome) {
        (RegisterOp::Write { value, .. }, Outcome::Ok(_)) => Some(value),
        (RegisterOp::Cas { new, .. }, Outcome::Ok(_)) => match precondition(operation) {
            Some(Precondition::This(_)) => Some(new),
            _ => None,
        },
        _ => match precondition(operation) {
            Some(Precondition::This(value)) => Some(value),
            _ => None,
        },
    }
}

/// The value that an operation writes if it takes effect.
pub(super) fn written<'a>(operation: &Operation<'a>) -> Option<&'a Value> {
    match operation.op {
        Op::Register(RegisterOp::Write { value, .. } | RegisterOp::Cas { new: value, .. }) => {
            Some(value)
        }
        _ => None,
    }
}

/// Whether it certainly wrote nothing: it failed, or the compare did not hold.
pub(super) fn is_without_effect(operation: &Operation<'_>) -> bool {
    matches!(operation.outcome, Outcome::Failed(_))
        || matches!(precondition(operation), Some(Precondition::AnyBut(_)))
}

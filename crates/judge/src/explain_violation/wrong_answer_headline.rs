//! The headline for one wrong answer whose cause is known.

use quorate_checker::{Cause, Reasons};
use quorate_history::{KvOp, Op, OperationId, RegisterOp, Value};
use quorate_page::{Ending, Wording};

use super::{Explainer, either};
use crate::headline::of_key;

/// A longer list of right answers is left to the explanation.
const MAX_POSSIBLE_VALUES: usize = 3;

impl Explainer<'_> {
    pub(super) fn headline(&self, reasons: &Reasons) -> String {
        match self.op(self.wrong) {
            Op::Kv(KvOp::Txn { ops }) => self.headline_of_transaction(ops),
            Op::Register(RegisterOp::Cas { key, .. }) if self.wording == Wording::Queues => {
                match self.is_refused() {
                    true => format!("the queue was drained without {key}, which was still in it"),
                    false => self.headline_of_change("", "the element", reasons),
                }
            }
            Op::Register(RegisterOp::Cas { .. }) => {
                let it = if self.wording == Wording::Locks { "the lock" } else { "the value" };
                self.headline_of_change(&self.of_its_key(), it, reasons)
            }
            _ => self.headline_of_read(reasons),
        }
    }

    fn headline_of_transaction(&self, ops: &[KvOp]) -> String {
        let Some((key, part)) = self.unwritten(ops) else {
            return "no order of the transactions explains what they read".to_owned();
        };
        let part = self.wording.part(&Value::Data(part));
        let key = Wording::bare_key(key);
        format!("a transaction read {part} from {key}, which nobody had written")
    }

    /// For a compare-and-set, which also stands for the operations of locks and queues.
    fn headline_of_change(&self, of_key: &str, it: &str, reasons: &Reasons) -> String {
        let action = self.row(self.wrong).phrase.action();
        let expected = self.value();
        let outcome = match self.right_values(reasons) {
            _ if self.is_refused() => format!("failed, but {it} was {expected}"),
            Some(right) => format!("succeeded, but {it} was {right}"),
            None => format!("succeeded, but {it} cannot have been {expected}"),
        };
        format!("a client's {action}{of_key} {outcome}")
    }

    fn headline_of_read(&self, reasons: &Reasons) -> String {
        let gave = format!("gave {}", self.written_by(self.wrong));
        let is_text = matches!(self.op(self.wrong), Op::Kv(_));
        let gave_part = |part| match is_text {
            true => format!("contained {}", self.wording.part(part)),
            false => gave.clone(),
        };
        let lacked = |part: String, by| format!("lacked {part}, which had been {}", self.did(by));
        let wrong = match &reasons.cause {
            Cause::Unwritten { part, failed: None } => {
                format!("{}, which nobody had written", gave_part(part))
            }
            Cause::Unwritten { part, failed: Some(_) } => {
                format!("{}, whose write had failed", gave_part(part))
            }
            Cause::Replaced { by: Some(by), .. } => match self.newer_value(*by) {
                Some(newer) => format!("{gave}, but {newer}"),
                None => format!("{gave}, which had been replaced"),
            },
            Cause::Lost { by, part } if matches!(self.op(*by), Op::Kv(KvOp::Get { .. })) => {
                format!("contradicts an earlier one, which gave {}", self.wording.value(part))
            }
            Cause::Lost { by, part } => lacked(self.wording.part(part), *by),
            Cause::Outdated { by, .. } => lacked(self.written_by(*by), *by),
            Cause::Repeated { part, .. } => {
                format!("{} more often than it had been written", gave_part(part))
            }
            Cause::Reordered { first, second } => {
                let [first, second] = [first, second].map(|id| self.written_by(*id));
                match self.wording {
                    Wording::Sets => format!("had {second} without {first}, which was added first"),
                    _ => format!("had {second} before {first}, which was written first"),
                }
            }
            Cause::Apart(_) => format!("{gave}, which contradicts another read"),
            Cause::Replaced { by: None, .. } | Cause::Both(_) | Cause::Together(_) => {
                match self.right_values(reasons) {
                    Some(right) => format!("{gave}, but it can only have been {right}"),
                    None => format!("{gave}, which contradicts the other answers"),
                }
            }
        };
        format!("a read{} {wrong}", self.of_its_key())
    }

    /// What an earlier operation has shown the value to be. A failed comparison shows none.
    fn newer_value(&self, by: OperationId) -> Option<String> {
        let value = self.written_by(by);
        Some(match self.op(by) {
            _ if self.row(by).is_start => format!("it was {value} from the beginning"),
            Op::Register(RegisterOp::Read { .. }) | Op::Kv(KvOp::Get { .. }) => {
                format!("the newer {value} had been read already")
            }
            Op::Register(RegisterOp::Write { .. }) | Op::Kv(KvOp::Put { .. }) => {
                format!("{value} had been written")
            }
            Op::Register(RegisterOp::Cas { new, .. })
                if self.row(by).phrase.ending == Ending::Plain =>
            {
                format!("{} had been written", self.wording.value(new))
            }
            _ => return None,
        })
    }

    /// All values that would have been right, if they are known and few.
    fn right_values(&self, reasons: &Reasons) -> Option<String> {
        let values = reasons.possible.iter().chain(&reasons.possible_late);
        let values = Vec::from_iter(values.map(|value| self.wording.value(value)));
        let are_few = (1..=MAX_POSSIBLE_VALUES).contains(&values.len());
        (reasons.is_all && are_few).then(|| either(&values))
    }

    fn of_its_key(&self) -> String {
        match (self.key(), self.op(self.wrong)) {
            (Some(_), Op::Register(op)) => of_key(op.key()),
            (Some(_), Op::Kv(op)) => of_key(op.key()),
            _ => String::new(),
        }
    }
}

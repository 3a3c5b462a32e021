//! Explains a wrong answer of a register or a text: the answers that were possible, and the one
//! fact, or the few answers, that exclude all others.
//!
//! [`minimize`](crate::minimize) assumes nothing about excused operations, so it names every write
//! that might have come late. A reader knows that a write takes effect within its interval, if at
//! all, and that a failed compare-and-set changes nothing. That usually leaves a single operation
//! to name.
//!
//! This module chooses the reasons to show, and judges nothing: its caller knows that the answer is
//! wrong, and gets `None` if there is no simple reason.

mod appended_text;
mod conflicting_answers;
mod dependency_cycle;
mod register;
mod register_values;

use quorate_history::{Event, EventKind, History, Model, OperationId, Step, Value};

use crate::budget::{Budget, Options};
use crate::delta_debugging::shrink_while;
use crate::dispatch_by_model::judge;
use crate::hash_table::Set;
use crate::linearizability::multi_key::has_transactions;
use crate::operation_intervals::{NEVER, Operation, Operations, Outcome, key_of};
use crate::ruling::Ruling;

/// Limits all searches for alternative answers together.
const MAX_SEARCH_STEPS: u64 = 50_000;
/// If there is no simple reason, a minimal conflict is sought only on keys with at most this many
/// operations.
const MAX_RELATED_OPERATIONS: usize = 200;
/// Alternative answers are tried only on keys with at most `MAX_OPERATIONS_ON_KEY` operations.
const MAX_ALTERNATIVE_ANSWERS: usize = 6;
const MAX_OPERATIONS_ON_KEY: usize = 20_000;

/// Why an answer is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reasons {
    /// The fact that rules the answer out.
    pub cause: Cause,
    /// The values that would have been right; empty if they are not known.
    pub possible: Vec<Value>,
    /// The values that would have been right only if an unanswered operation took effect late.
    pub possible_late: Vec<Value>,
    /// Whether these two lists are complete.
    pub is_all: bool,
}

/// An operation that could have written a value late, and did not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Late {
    /// The write.
    pub write: OperationId,
    /// The operation that had already observed the write; `None` if the write is a compare-and-set
    /// whose old value did not match.
    pub seen_by: Option<OperationId>,
}

/// The fact that rules an answer out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No operation had begun to write the value, or this part of the text.
    Unwritten {
        /// The unwritten part of a text, or the value of a register.
        part: Value,
        /// The failed operation that tried to write it.
        failed: Option<OperationId>,
    },
    /// The register had another value earlier, and the answered value was not written after that.
    /// For a failed compare-and-set: the register had its old value, and no other was written.
    Replaced {
        /// The operation that wrote or read the other value; `None` if that is the initial value.
        by: Option<OperationId>,
        /// The last operation that had written the value.
        last: Option<OperationId>,
        /// A failed operation that tried to write the value later.
        failed: Option<OperationId>,
        /// The operations that could have written the value later, if other answers did not rule
        /// that out.
        late: Vec<Late>,
        /// Further answers that the argument needs.
        besides: Vec<OperationId>,
    },
    /// Another operation got the same answer, which can be right for one of them only.
    Both(OperationId),
    /// Another text was read, and neither is a prefix of the other.
    Apart(OperationId),
    /// These answers and the wrong one have no valid order.
    Together(Vec<OperationId>),
    /// A text lacks an element that was written earlier, and no put had replaced the text since.
    Lost {
        /// The operation that had written or read the element.
        by: OperationId,
        /// The lost element.
        part: Value,
    },
    /// A text has an older element, and lacks one that was written after it.
    Outdated {
        /// The operation that wrote or read the older element.
        since: OperationId,
        /// The operation that wrote the missing element.
        by: OperationId,
    },
    /// A text has an element more often than it was written.
    Repeated {
        /// The duplicated element.
        part: Value,
        /// The operations that wrote it, in order of invocation.
        by: Vec<OperationId>,
    },
    /// Two elements of a text are in the wrong order.
    Reordered {
        /// The write that completed before `second` was invoked, but follows it in the text.
        first: OperationId,
        /// The later write.
        second: OperationId,
    },
}

impl Cause {
    /// The operations that the cause names, besides the one with the wrong answer.
    #[must_use]
    pub fn operations(&self) -> Vec<OperationId> {
        match self {
            Self::Unwritten { failed, .. } => failed.iter().copied().collect(),
            Self::Replaced { by, last, failed, late, besides } => {
                let late = late.iter().map(|late| Some(late.write));
                let named = [*by, *last, *failed].into_iter().chain(late).flatten();
                named.chain(besides.iter().copied()).collect()
            }
            Self::Both(other) | Self::Apart(other) => vec![*other],
            Self::Together(operations) => operations.clone(),
            Self::Lost { by, .. } => vec![*by],
            Self::Outdated { since, by } => vec![*since, *by],
            Self::Repeated { by, .. } => by.clone(),
            Self::Reordered { first, second } => vec![*first, *second],
        }
    }
}

/// Explains why the answer of `wrong` is impossible after the events before it. `None` for etcd
/// histories, whose violations explain themselves, and if there is no simple reason.
#[must_use]
pub fn reasons(history: &History, wrong: OperationId, options: &Options<'_>) -> Option<Reasons> {
    if history.model() == Model::Etcd || history.header().own_rules().is_some() {
        return None;
    }
    let all = Operations::of(history).0;
    // Transactions are judged together.
    let is_multi_key = has_transactions(&all);
    let found = all.iter().find(|operation| operation.id == wrong)?;
    let (key, until) = (key_of(found.op), found.completed);
    let on_key = |operation: &Operation<'_>| {
        operation.invoked <= until && (is_multi_key || key_of(operation.op) == key)
    };
    let mut operations: Vec<Operation<'_>> = all.iter().filter(|it| on_key(it)).cloned().collect();
    // Of two events at the same time, that of the later line comes later.
    let is_answer = |event: &Event| match event.kind {
        EventKind::Operation { id, step: Step::Ok(_) | Step::Fail(_), .. } => Some(id),
        _ => None,
    };
    let answers = history.events().iter().rev().filter_map(is_answer);
    let later: Set<OperationId> = answers.take_while(|id| *id != wrong).collect();
    for operation in &mut operations {
        // A later answer counts only if it says that the operation had no effect.
        if later.contains(&operation.id) {
            let is_idle = register_values::is_without_effect(operation);
            operation.outcome = if is_idle { Outcome::Failed("") } else { Outcome::Unknown };
            operation.completed = NEVER;
        }
    }
    let wrong = operations.iter().position(|operation| operation.id == wrong)?;
    let model = history.model();
    let options = Options { steps: options.steps.min(MAX_SEARCH_STEPS), ..*options };
    let mut recheck = Recheck { model, operations: &operations, wrong, options };
    if is_multi_key {
        let others = dependency_cycle::around(&operations, wrong);
        let others = others.map(|all| all.into_iter().map(|at| operations[at].id).collect());
        let cause = others.map(Cause::Together).or_else(|| recheck.minimal_conflict())?;
        return Some(Reasons { cause, possible: vec![], possible_late: vec![], is_all: false });
    }
    match model {
        Model::Register => register::reasons(&mut recheck),
        _ => appended_text::reasons(&mut recheck),
    }
}

/// The operations on one key, and the budget for rechecking them with other answers.
struct Recheck<'t, 'a> {
    model: Model,
    /// In order of invocation, as they were when the wrong one was answered.
    operations: &'t [Operation<'a>],
    wrong: usize,
    options: Options<'t>,
}

impl Recheck<'_, '_> {
    /// Whether the operations are valid; `None` if a limit is reached.
    fn is_valid(&mut self, operations: Vec<Operation<'_>>) -> Option<bool> {
        let every = operations.len() as u64;
        let mut budget = Budget::new(&self.options, operations.len());
        let verdict = judge(self.model, &Operations(operations), &mut budget);
        let searched = budget.spent().saturating_sub(every);
        self.options.steps = self.options.steps.saturating_sub(searched);
        match verdict {
            Ruling::Valid => Some(true),
            Ruling::Invalid(_) => Some(false),
            Ruling::Unknown { .. } => None,
        }
    }

    /// A few operations whose answers rule out the wrong one, whatever the outcomes of all others.
    fn minimal_conflict(&mut self) -> Option<Cause> {
        let (all, wrong) = (self.operations, self.wrong);
        let is_answered = |at: &usize| *at != wrong && all[*at].completed != NEVER;
        let mut kept: Vec<usize> = (0..all.len()).filter(is_answered).collect();
        if all.len() > MAX_RELATED_OPERATIONS {
            return None;
        }
        shrink_while(&mut kept, |kept| {
            let mut operations = all.to_vec();
            for (at, operation) in operations.iter_mut().enumerate() {
                if is_answered(&at) && kept.binary_search(&at).is_err() {
                    (operation.outcome, operation.completed) = (Outcome::Unknown, NEVER);
                }
            }
            (!self.options.is_out_of_time()).then(|| self.is_valid(operations) == Some(false))
        });
        Some(Cause::Together(kept.into_iter().map(|at| all[at].id).collect()))
    }
}

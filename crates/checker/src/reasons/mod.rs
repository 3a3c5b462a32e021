//! Why an answer of a register or a text is wrong, as people see it: the answers that were possible, and
//! the one fact, or the few answers, that exclude all others.
//!
//! [`minimize`](crate::minimize) takes nothing for granted, so that it names every write that might have
//! come late. People do know that a write takes effect between its call and its answer, if at all, and that
//! a refused compare-and-set changes nothing. Mostly a single operation is then left to be named.
//!
//! This module chooses the reasons to show, and judges nothing: its caller knows that the answer is wrong,
//! and gets `None` if there is no simple reason.

mod conflicting_answers;
mod dependency_cycle;
mod register;
mod register_values;
mod text;

use quorate_history::{Event, EventKind, History, Model, OperationId, Step, Value};

use crate::budget::{Budget, Options};
use crate::delta_debugging::shrink_while;
use crate::dispatch::judge;
use crate::hash_table::Set;
use crate::linearizability::multi_key::has_transactions;
use crate::operations::{NEVER, Operation, Operations, Outcome, key_of};
use crate::verdict::Verdict;

/// So many steps are searched at most, in all, for answers that would be valid.
const MAX_SEARCH_STEPS: u64 = 50_000;
/// Among so many operations on a key a few are sought that leave no possibility, if nothing simpler is found.
const MAX_RELATED_OPERATIONS: usize = 200;
/// So many other answers are tried at most, and only if there are no more operations on the key.
const MAX_ALTERNATIVE_ANSWERS: usize = 6;
const MAX_OPERATIONS_ON_KEY: usize = 20_000;

/// Why an answer is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reasons {
    /// Why it cannot be.
    pub cause: Cause,
    /// The values that could have been there instead; empty if that was not found out.
    pub possible: Vec<Value>,
    /// The same, but only if an operation without an answer took effect late.
    pub possible_late: Vec<Value>,
    /// Whether no other value could.
    pub is_all: bool,
}

/// An operation that could have written a value late, and did not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Late {
    /// Which operation.
    pub write: OperationId,
    /// The operation that had seen its effect before; `None` if it is a compare-and-set whose old value was
    /// not there.
    pub seen_by: Option<OperationId>,
}

/// What forbids an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No operation had begun to write the value, or this part of the text.
    Unwritten {
        /// The part; of a register, the value.
        part: Value,
        /// The operation that was to write it, and failed.
        failed: Option<OperationId>,
    },
    /// Another value was there before, and this one was not written after that. If a compare-and-set was
    /// refused: its old value was there, and no other was written.
    Replaced {
        /// The operation that left or found the other value; `None` if it was there from the beginning.
        by: Option<OperationId>,
        /// The last operation that had written the value.
        last: Option<OperationId>,
        /// The operation that was to write it after that, and failed.
        failed: Option<OperationId>,
        /// The operations that could have written it after that, but for other answers.
        late: Vec<Late>,
        /// Other answers without which that would not be certain.
        besides: Vec<OperationId>,
    },
    /// Another operation got the same answer, which can be right for one of them only.
    Both(OperationId),
    /// Another text was read, and neither can have become the other.
    Apart(OperationId),
    /// These answers leave no possibility together, nor with the wrong one.
    Together(Vec<OperationId>),
    /// A text lacks a piece that was written to it before, and no put had replaced the text since.
    Lost {
        /// The operation that had written the piece, or found it there.
        by: OperationId,
        /// The piece.
        part: Value,
    },
    /// A text has a piece that was there before another one was written, and lacks the other.
    Outdated {
        /// The operation that wrote the piece that the text has, or found it there.
        since: OperationId,
        /// The operation that wrote the other piece.
        by: OperationId,
    },
    /// A text has a piece more often than it was written.
    Repeated {
        /// The piece.
        part: Value,
        /// The operations that wrote it, in order of invocation.
        by: Vec<OperationId>,
    },
    /// Two parts of a text stand in the wrong order.
    Reordered {
        /// The write that was over before the other began, and stands behind it.
        first: OperationId,
        /// The other.
        second: OperationId,
    },
}

impl Cause {
    /// The operations that it is about, besides the one that was answered wrongly.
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

/// Why the answer of the operation `wrong` cannot be, after all that happened before it. `None` for a store
/// of etcd, whose violations say it, and where no simple reason is found.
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
        _ => text::reasons(&mut recheck),
    }
}

/// The operations on one key, and what it may still cost to judge them with other answers.
struct Recheck<'t, 'a> {
    model: Model,
    /// In order of invocation, as they were when the wrong one was answered.
    operations: &'t [Operation<'a>],
    wrong: usize,
    options: Options<'t>,
}

impl Recheck<'_, '_> {
    /// Whether operations can all have been answered so. `None` if that takes too long.
    fn is_valid(&mut self, operations: Vec<Operation<'_>>) -> Option<bool> {
        let every = operations.len() as u64;
        let mut budget = Budget::new(&self.options, operations.len());
        let verdict = judge(self.model, &Operations(operations), &mut budget);
        let searched = budget.spent().saturating_sub(every);
        self.options.steps = self.options.steps.saturating_sub(searched);
        match verdict {
            Verdict::Valid => Some(true),
            Verdict::Invalid(_) => Some(false),
            Verdict::Unknown { .. } => None,
        }
    }

    /// Few operations whose answers leave the wrong one no possibility, whatever became of all others.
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

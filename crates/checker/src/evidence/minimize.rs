//! Reduces an invalid history to a few answers that refute it.
//!
//! Deleting operations would be wrong: a correct read looks wrong without its write. So an
//! operation is *excused* instead: its outcome counts as unknown. An excused operation may still
//! take effect whenever it really did, and its answer constrains nothing. So every order that
//! explains a history also explains it with any operations excused, and a history that stays
//! invalid is refuted by the remaining answers alone. For the model `etcd` this also preserves the
//! revisions: an excused write can still be the writer of its revision.
//!
//! The search for the writers of all revisions before a wrong answer can take long. If it does,
//! excused writes keep the revisions of their answers, and nothing else.
//!
//! This module owns the choice of operations to excuse; it judges nothing itself.

use std::collections::BTreeSet;

use quorate_history::{
    DeleteRangeResponse, EtcdOp, EtcdResponse, EtcdResult, History, Op, OpResult, OperationId,
    PutResponse, TxnResponse,
};

use crate::budget::{Budget, Options};
use crate::delta_debugging::shrink_while;
use crate::dispatch_by_model::judge;
use crate::operation_intervals::{Operation, Operations, Outcome, may_be_excused};
use crate::verdict::{Counterexample, Guarantee, Verdict, Violation};

/// So many looks at an excused operation take as long as a step of an easy search.
const LOOKS_PER_STEP: u64 = 100;

/// Finds a few operations of an invalid history whose answers break the same guarantee as
/// `violation`, whatever the outcomes of all others. If the violation's first answer is impossible
/// by itself, the result may be that answer alone, whichever guarantee it breaks.
///
/// All tries together stay within the steps and the time that `options` allows for one check. At a
/// limit the result is still a counterexample, but not a minimal one. A single try gets a small
/// multiple of the steps that the whole history took, and counts as not refuted beyond that:
/// excusing operations can make an easy search hard.
///
/// # Panics
/// If [`crate::check`] with these limits finds this history valid, or another guarantee broken.
#[must_use]
pub fn minimize(history: &History, violation: &Violation, options: &Options<'_>) -> Counterexample {
    if history.header().own_rules().is_some() {
        return crate::workloads::counterexample(history, violation);
    }
    let operations = Operations::of(history);
    let mut minimizer = Minimizer {
        history,
        operations,
        violation,
        guarantee: None,
        options,
        steps_left: 0,
        steps_per_try: 0,
        looks_left: u64::MAX,
        hit_limit: false,
        revisions: None,
    };
    let all: Vec<usize> = (0..minimizer.operations.0.len())
        .filter(|&index| may_be_excused(&minimizer.operations.0[index]))
        .collect();
    (minimizer.steps_left, minimizer.steps_per_try) = (u64::MAX, options.steps);
    let Some(steps) = minimizer.refutes(&all) else {
        assert!(minimizer.hit_limit, "the history does not break the guarantee of {violation:?}");
        let operations = minimizer.ids(&all);
        return Counterexample { operations, minimal: false, given_revisions: false };
    };
    minimizer.steps_left = options.steps.saturating_add(2 * all.len() as u64);
    minimizer.looks_left = minimizer.steps_left.saturating_mul(LOOKS_PER_STEP);
    minimizer.steps_per_try = steps.saturating_mul(8).saturating_add(10_000).min(options.steps);
    let subset = minimizer.named();
    let mut subset_refutes = minimizer.refutes(&subset).is_some();
    if !subset_refutes && minimizer.hit_limit {
        minimizer.revisions = Some(minimizer.operations.0.iter().map(revision_alone).collect());
        minimizer.hit_limit = false;
        subset_refutes = minimizer.refutes(&subset).is_some();
    }
    let mut kept = if subset_refutes { subset } else { all };
    shrink_while(&mut kept, |rest| {
        minimizer.may_go_on().then(|| !rest.is_empty() && minimizer.refutes(rest).is_some())
    });
    Counterexample {
        operations: minimizer.ids(&kept),
        minimal: !minimizer.hit_limit,
        given_revisions: minimizer.revisions.is_some(),
    }
}

/// The answer to an etcd write, reduced to its revision.
fn revision_alone(operation: &Operation<'_>) -> Option<OpResult> {
    let Outcome::Ok(OpResult::Etcd(EtcdResult { revision, .. })) = operation.outcome else {
        return None;
    };
    let response = match operation.op {
        Op::Etcd(EtcdOp::Put(_)) => EtcdResponse::Put(PutResponse::default()),
        Op::Etcd(EtcdOp::DeleteRange(_)) => {
            EtcdResponse::DeleteRange(DeleteRangeResponse::default())
        }
        Op::Etcd(EtcdOp::Txn(_)) => EtcdResponse::Txn(TxnResponse::default()),
        Op::Etcd(EtcdOp::LeaseRevoke { .. }) => EtcdResponse::Done {},
        _ => return None,
    };
    Some(OpResult::Etcd(EtcdResult { revision: *revision, member: None, term: None, response }))
}

/// The state and the budget of a minimization.
struct Minimizer<'h, 'o> {
    history: &'h History,
    operations: Operations<'h>,
    violation: &'o Violation,
    /// The guarantee that the check of the whole history finds broken. It may differ from that of
    /// `violation`: the check sees a wrong expiry only as a revision without a writer.
    guarantee: Option<Guarantee>,
    options: &'o Options<'o>,
    /// Steps that all tries together may still take.
    steps_left: u64,
    /// Steps that one try may take, beyond those that every history has.
    steps_per_try: u64,
    /// The same as `steps_left` for [looks](Budget::with_looks).
    looks_left: u64,
    /// Whether some try was not decided.
    hit_limit: bool,
    /// The answers that excused operations keep, if they keep any.
    revisions: Option<Vec<Option<OpResult>>>,
}

impl Minimizer<'_, '_> {
    fn ids(&self, kept: &[usize]) -> Vec<OperationId> {
        kept.iter().map(|&index| self.operations.0[index].id).collect()
    }

    /// The operations that the violation names, which are usually enough.
    fn named(&self) -> Vec<usize> {
        let named: BTreeSet<_> = self.violation.operations.iter().collect();
        let operations = self.operations.0.iter().enumerate();
        let named = operations.filter(|(_, operation)| named.contains(&operation.id));
        named.filter(|(_, operation)| may_be_excused(operation)).map(|(index, _)| index).collect()
    }

    /// Whether a try found the violation again: the same guarantee is broken, or the wrong answer
    /// is refuted by itself, like a garbage read.
    fn is_same(&self, found: &Violation) -> bool {
        let Violation { guarantee: asked, operations: named, .. } = self.violation;
        let is_broken = match self.guarantee {
            Some(guarantee) => found.guarantee == guarantee,
            None => found.guarantee == *asked || *asked == Guarantee::Leases,
        };
        is_broken || found.operations.len() == 1 && found.operations.first() == named.first()
    }

    fn may_go_on(&mut self) -> bool {
        let is_spent =
            self.steps_left == 0 || self.looks_left == 0 || self.options.is_out_of_time();
        self.hit_limit |= is_spent;
        !is_spent
    }

    /// Checks the history with all answers excused but `kept`, which is sorted. Returns the steps
    /// spent if that refutes it.
    fn refutes(&mut self, kept: &[usize]) -> Option<u64> {
        if !self.may_go_on() {
            return None;
        }
        let mut operations: Vec<Operation<'_>> = self.operations.0.clone();
        for (index, operation) in operations.iter_mut().enumerate() {
            if may_be_excused(operation) && kept.binary_search(&index).is_err() {
                let revision = self.revisions.as_ref().and_then(|all| all[index].as_ref());
                operation.excuse();
                operation.outcome = revision.map_or(Outcome::Unknown, Outcome::Ok);
            }
        }
        let count = operations.len();
        let options = Options { steps: self.steps_per_try.min(self.steps_left), ..*self.options };
        let mut budget = Budget::new(&options, count).with_looks(self.looks_left);
        let verdict = judge(self.history.model(), &Operations(operations), &mut budget);
        self.looks_left = budget.looks_left();
        // A try that searches nothing still reads every operation.
        let spent = budget.spent();
        self.steps_left = self.steps_left.saturating_sub(spent.max(count as u64));
        match verdict.into() {
            Verdict::Invalid(found) if self.is_same(&found) => {
                self.guarantee.get_or_insert(found.guarantee);
                Some(spent)
            }
            Verdict::Valid | Verdict::Invalid(_) => None,
            Verdict::Unknown { .. } => {
                self.hit_limit = true;
                None
            }
        }
    }
}

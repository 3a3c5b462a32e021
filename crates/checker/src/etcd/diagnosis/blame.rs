//! Which answers are to blame for a contradiction.
//!
//! The replay ends at some answer that does not fit, which need not be the wrong one. An answer is *suspect*
//! if all others would fit without it. If one answer of a history is wrong, it is a suspect: every set of
//! answers that refutes the history holds all suspects. So a violation has to name them. A single suspect is
//! the wrong answer; several contradict each other.
//!
//! Whether the history would fit otherwise is found out by judging it again, with the answers in question
//! excused: what they say counts as unknown. That is done for invalid histories alone, and within limits.

use std::cmp::Reverse;

use quorate_history::OperationId;

use super::recheck::{Recheck, op_ref};
use super::wrong_lease_expiry;
use crate::budget::Options;
use crate::etcd::report::findings::{Finding, OpRef};
use crate::etcd::report::messages;
use crate::operations::{Operations, may_be_excused};
use crate::verdict::Violation;

/// So many answers are excused at once at first. More would leave too much to choose.
const INITIAL_GROUP_SIZE: usize = 16;
/// So many suspects are sought at most.
const MAX_SUSPECTS: usize = 10;
/// So often a violation is sought that names a suspect.
const MAX_ROUNDS: usize = 8;

/// A violation that names the answers to blame.
pub(crate) struct Blame {
    pub(crate) violation: Violation,
    /// The answers without any one of which all others would fit; empty if that was not found out.
    pub(crate) suspects: Vec<OperationId>,
}

/// Finds out whom to blame for a violation that the last answer of `operations` completes. `whole` is the
/// history that they begin.
pub(crate) fn blame(
    operations: &Operations<'_>,
    full_history: &Operations<'_>,
    last: OperationId,
    mut violation: Violation,
    options: &Options<'_>,
) -> Blame {
    let mut recheck = Recheck { operations, options, steps_left: options.steps };
    let mut suspects = recheck.suspects(&violation.operations);
    let ids = |suspects: &[usize]| -> Vec<OperationId> {
        suspects.iter().map(|&at| operations.0[at].id).collect()
    };
    if let Some(end) = wrong_lease_expiry::find(&mut recheck, full_history, last, &ids(&suspects)) {
        violation = messages::violation(&Finding::WrongExpiry(end));
    } else {
        recheck.name_suspects(&mut violation, &suspects);
    }
    suspects.sort_by_key(|&at| operations.0[at].completed);
    let is_named = |at: &usize| violation.operations.contains(&operations.0[*at].id);
    if !suspects.iter().all(is_named) {
        let all: Vec<OpRef<'_>> = suspects.iter().map(|&at| op_ref(&operations.0[at])).collect();
        violation = messages::with_suspects(violation, &all);
    }
    let suspects = ids(&suspects);
    violation.operations.sort_by_key(|id| !suspects.contains(id));
    Blame { violation, suspects }
}

impl Recheck<'_, '_> {
    /// The suspects, sought among the named operations first and then from the last answer back: where the
    /// history does not fit without a group of answers, the group holds no suspect.
    fn suspects(&mut self, named: &[OperationId]) -> Vec<usize> {
        let operations = self.operations;
        let all = &operations.0;
        let mut candidates: Vec<usize> =
            (0..all.len()).filter(|&at| may_be_excused(&all[at])).collect();
        candidates.sort_by_key(|&at| {
            let answered_at = all[at].responses.last().map_or(all[at].completed, |(time, _)| *time);
            (!named.contains(&all[at].id), Reverse(answered_at))
        });
        let mut groups: Vec<&[usize]> = candidates.chunks(INITIAL_GROUP_SIZE).rev().collect();
        let mut suspects = Vec::new();
        while let Some(group) = groups.pop() {
            if self.steps_left == 0 || suspects.len() == MAX_SUSPECTS {
                break;
            }
            let others = self.without(group);
            let fits = self.fits(&others);
            match group {
                _ if fits == Some(false) => {}
                [only] => suspects.extend(fits.map(|_| *only)),
                _ => {
                    let (first, second) = group.split_at(group.len() / 2);
                    groups.extend([second, first]);
                }
            }
        }
        suspects
    }

    /// Looks for a violation that names a suspect, if this one names none: without the answers that it names
    /// the history is as wrong.
    fn name_suspects(&mut self, violation: &mut Violation, suspects: &[usize]) {
        let operations = self.operations;
        let all = &operations.0;
        let mut excused: Vec<usize> = Vec::new();
        for _ in 0..MAX_ROUNDS {
            let named = (0..all.len()).filter(|&at| violation.operations.contains(&all[at].id));
            let named: Vec<usize> = named.collect();
            if suspects.is_empty() || named.iter().any(|at| suspects.contains(at)) {
                return;
            }
            excused.extend(named);
            let others = self.without(&excused);
            let Some(Err(other)) = self.judge(&others) else { return };
            *violation = other;
        }
    }
}

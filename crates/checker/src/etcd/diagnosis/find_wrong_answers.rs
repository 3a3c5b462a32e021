//! Finds the answers that are to blame for a violation.
//!
//! The replay stops at some answer that does not fit, which need not be the wrong one. An answer is
//! a *suspect* if the history is valid without it. If a single answer is wrong, it is a suspect,
//! and every set of answers that refutes the history contains all suspects. So a violation has to
//! name them. A single suspect is the wrong answer; several contradict each other.
//!
//! This module finds suspects by rechecking the history with some answers excused, that is, with
//! their outcomes unknown. It runs only on invalid histories, and within the limits.

use std::cmp::Reverse;

use quorate_history::OperationId;

use super::recheck_without_answers::{Recheck, op_ref};
use super::wrong_lease_expiry;
use crate::budget::Options;
use crate::etcd::report::findings::{Finding, OpRef};
use crate::etcd::report::messages;
use crate::hash_table::Set;
use crate::operation_intervals::{Operations, may_be_excused};
use crate::ruling::Refutation;

/// The number of answers that are excused together at first.
const INITIAL_GROUP_SIZE: usize = 16;
/// Each recheck reads the whole history, so groups grow by this factor until one is too hard.
const GROUP_GROWTH: usize = 8;
const MAX_SUSPECTS: usize = 10;
/// A violation that names a suspect seldom leaves one out. The search among the other answers then
/// gets this many steps, which are enough for all of a short history.
const STEPS_FOR_FURTHER_SUSPECTS: u64 = 100_000;
/// Limits the rechecks that look for a violation which names a suspect.
const MAX_ROUNDS: usize = 8;

/// A violation that names the answers to blame.
pub(crate) struct Blame {
    pub(crate) violation: Refutation,
    /// Excusing any one of these answers makes the history valid. Empty if none was found.
    pub(crate) suspects: Vec<OperationId>,
}

/// Assigns the blame for a violation that the last answer of `operations` completes. `operations`
/// is a prefix of `full_history`.
pub(crate) fn blame(
    operations: &Operations<'_>,
    full_history: &Operations<'_>,
    last: OperationId,
    mut violation: Refutation,
    options: &Options<'_>,
) -> Blame {
    let mut recheck = Recheck { operations, options, steps_left: options.steps };
    let mut suspects = recheck.suspects(&violation.operations);
    let ids = |suspects: &[usize]| -> Vec<OperationId> {
        suspects.iter().map(|&at| operations.0[at].id).collect()
    };
    if let Some(end) = wrong_lease_expiry::find(&mut recheck, full_history, last, &ids(&suspects)) {
        violation = messages::refutation(&Finding::WrongExpiry(end));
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
    /// Finds the suspects by bisection, among the `named` operations first and then from the last
    /// answer backwards. A group contains no suspect if the history stays invalid without it.
    fn suspects(&mut self, named: &[OperationId]) -> Vec<usize> {
        let operations = self.operations;
        let all = &operations.0;
        let named: Set<OperationId> = named.iter().copied().collect();
        let mut candidates: Vec<usize> =
            (0..all.len()).filter(|&at| may_be_excused(&all[at])).collect();
        candidates.sort_by_key(|&at| {
            let answered_at = all[at].responses.last().map_or(all[at].completed, |(time, _)| *time);
            (!named.contains(&all[at].id), Reverse(answered_at))
        });
        let named = candidates.partition_point(|&at| named.contains(&all[at].id));
        let (named, mut rest) = candidates.split_at(named);
        let mut groups: Vec<&[usize]> = named.chunks(INITIAL_GROUP_SIZE).rev().collect();
        let (mut size, mut max_size) = (INITIAL_GROUP_SIZE, usize::MAX);
        let mut suspects = Vec::new();
        let mut reserved_steps = 0;
        while !self.is_spent() && self.steps_left > reserved_steps && suspects.len() < MAX_SUSPECTS
        {
            if groups.is_empty() && !rest.is_empty() {
                let follows_named = size == INITIAL_GROUP_SIZE;
                if follows_named && !suspects.is_empty() {
                    reserved_steps = self.steps_left.saturating_sub(STEPS_FOR_FURTHER_SUSPECTS);
                }
                groups.extend(rest.split_off(..size.min(max_size).min(rest.len())));
                size = size.saturating_mul(GROUP_GROWTH);
            }
            let Some(group) = groups.pop() else { break };
            let others = self.without(group);
            let fits = self.fits(&others);
            if fits != Some(false) {
                max_size = max_size.min(INITIAL_GROUP_SIZE.max(group.len() / 2));
            }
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

    /// Replaces a violation that names no suspect. The history stays invalid without the answers
    /// that such a violation names, so a recheck finds another violation.
    fn name_suspects(&mut self, violation: &mut Refutation, suspects: &[usize]) {
        let operations = self.operations;
        let all = &operations.0;
        let mut excused: Vec<usize> = Vec::new();
        for _ in 0..MAX_ROUNDS {
            let named = (0..all.len()).filter(|&at| violation.operations.contains(&all[at].id));
            let named: Vec<usize> = named.collect();
            if suspects.is_empty()
                || named.iter().any(|at| suspects.contains(at))
                || self.is_spent()
            {
                return;
            }
            excused.extend(named);
            let others = self.without(&excused);
            let Some(Err(other)) = self.judge(&others) else { return };
            *violation = other;
        }
    }
}

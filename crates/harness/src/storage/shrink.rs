//! Makes a failing case smaller: first its list of operations, and then each of them.

use super::case::{Case, Move};
use crate::model::Model;
use crate::random;

/// Each attempt is a sweep, which takes a second or more.
const MAX_REMOVAL_ATTEMPTS: u32 = 60;
const MAX_VALUE_ATTEMPTS: usize = 40;

pub(super) fn shrink<M: Model>(mut case: Case, fails: &mut dyn FnMut(&Case) -> bool) -> Case {
    remove_operations(&mut case, fails);
    let attempts = MAX_VALUE_ATTEMPTS / case.0.len();
    for position in 0..case.0.len() {
        simplify_operation::<M>(&mut case, position, attempts, fails);
    }
    case
}

/// Removes ever shorter stretches, from the end, since nothing after the fault matters.
fn remove_operations(case: &mut Case, fails: &mut dyn FnMut(&Case) -> bool) {
    let mut attempts = 0;
    let mut stretch = case.0.len();
    while stretch > 1 {
        stretch = stretch.div_ceil(2);
        let mut end = case.0.len();
        while end > 0 && attempts < MAX_REMOVAL_ATTEMPTS {
            let start = end.saturating_sub(stretch);
            let mut smaller = case.clone();
            smaller.0.drain(start..end);
            if !smaller.0.is_empty() {
                attempts += 1;
                if fails(&smaller) {
                    *case = smaller;
                }
            }
            end = start;
        }
    }
}

/// This is proptest's own search: simpler while it fails, and back while it does not.
fn simplify_operation<M: Model>(
    case: &mut Case,
    position: usize,
    attempts: usize,
    fails: &mut dyn FnMut(&Case) -> bool,
) {
    let mut tree = random::tree_of(&M::operations(), case.0[position].seed);
    let mut candidate = case.clone();
    let mut next = Move::Simplify;
    for _ in 0..attempts {
        if !next.apply(&mut tree) {
            break;
        }
        candidate.0[position].moves.push(next);
        next = Move::Complicate;
        if fails(&candidate) {
            case.clone_from(&candidate);
            next = Move::Simplify;
        }
    }
}

//! Makes a failing case smaller: first its list of operations, and then each of them.

use super::case::{Case, Move};
use crate::model::Model;

/// Each attempt is a sweep, which takes a second or more.
const MAX_REMOVAL_ATTEMPTS: u32 = 60;
const MAX_VALUE_ATTEMPTS: usize = 40;

/// `begun` is the number of operations that had begun at the fault, if that is known.
pub(super) fn shrink<M: Model>(
    mut case: Case,
    begun: Option<usize>,
    fails: &mut dyn FnMut(&Case) -> bool,
) -> Case {
    if let Some(begun) = begun.filter(|begun| (1..case.0.len()).contains(begun)) {
        try_change(&mut case, fails, |case| case.0.truncate(begun));
    }
    remove_operations(&mut case, fails);
    for position in 0..case.0.len() {
        if case.0[position].restart.is_some() {
            try_change(&mut case, fails, |case| case.0[position].restart = None);
        }
    }
    let attempts = MAX_VALUE_ATTEMPTS / case.0.len();
    for position in 0..case.0.len() {
        simplify_operation::<M>(&mut case, position, attempts, fails);
    }
    case
}

fn try_change(
    case: &mut Case,
    fails: &mut dyn FnMut(&Case) -> bool,
    change: impl FnOnce(&mut Case),
) {
    let mut smaller = case.clone();
    change(&mut smaller);
    if fails(&smaller) {
        *case = smaller;
    }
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
            if end - start < case.0.len() {
                attempts += 1;
                try_change(case, fails, |case| _ = case.0.drain(start..end));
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
    let mut state = M::default();
    case.steps::<M>()[..position].iter().for_each(|step| _ = state.apply(&step.operation));
    let recipe = case.0[position].clone();
    let mut tree = recipe.tree(&state);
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

//! Reduces the stalls of a cluster's threads, of which a run draws hundreds.

use std::collections::BTreeSet;

use quorate_engine::{Nanos, minimize};
use quorate_linux::machine_settings::Stall;

use super::attempts::Attempts;
use super::times::{BOLD_DIVISOR, divide_lead, remove_entries_before};
use crate::Plan;

const MAX_FUNCTION_ATTEMPTS: u32 = 24;
/// The stalls that matter are mostly the last ones.
const LAST_STALLS: [usize; 6] = [1, 2, 4, 8, 16, 48];
/// Fewer stalls than this are also tried by themselves, soon after the start.
const FEW_STALLS: usize = 8;

/// Leaves no stalls, or else a list with whole groups of them removed.
pub(super) fn reduce(attempts: &mut Attempts<'_>) {
    let mut listed = attempts.best().clone();
    // A limit of steps would end the faults at another time in each candidate.
    if listed.branches.iter().any(|it| it.steps.is_some()) {
        listed.branches.iter_mut().for_each(|it| it.steps = None);
        listed.end_after(attempts.time_to_failure());
    }
    let mut without = listed.clone();
    without.set_stalls(Vec::new());
    if attempts.attempt(without) || !listed.has_stalls() {
        return;
    }
    if listed.draws_stalls() {
        listed.set_stalls(attempts.stalls());
    }
    let is_short = with_last_stalls(&listed).any(|mut plan| {
        let first = plan.threads.stalls[0].from;
        remove_entries_before(&mut plan, first);
        let cut = divide_lead(&mut plan, BOLD_DIVISOR);
        plan.threads.stalls.len() < FEW_STALLS
            && cut >= plan.world.fault_time
            && attempts.attempt(plan)
    });
    if !is_short {
        attempts.attempt(listed);
        remove_by_function(attempts);
        let _ = with_last_stalls(&attempts.best().clone()).any(|plan| attempts.attempt(plan));
    }
}

/// Copies with ever more of the last stalls, and never all.
fn with_last_stalls(whole: &Plan) -> impl Iterator<Item = Plan> {
    let longest = whole.threads.stalls.iter().map(|stall| stall.lasts).max().unwrap_or_default();
    let counts = LAST_STALLS.into_iter().filter(|count| *count < whole.threads.stalls.len());
    // Without the earlier stalls the threads meet at other times, for which longer ones wait.
    counts.flat_map(move |count| [(count, Nanos::ZERO), (count, longest)]).map(|(count, min)| {
        let mut plan = whole.clone();
        plan.threads.stalls.drain(..whole.threads.stalls.len() - count);
        plan.threads.stalls.iter_mut().for_each(|stall| stall.lasts = stall.lasts.max(min));
        plan.world.fault_time = plan.world.fault_time.saturating_add(min * count as u64);
        plan
    })
}

/// The stalls in one function mostly matter together, or not at all.
fn remove_by_function(attempts: &mut Attempts<'_>) {
    let function = |stall: &Stall| stall.function.as_ref().unwrap_or(&stall.place).clone();
    let functions = BTreeSet::from_iter(attempts.best().threads.stalls.iter().map(function));
    let mut left = 0..MAX_FUNCTION_ATTEMPTS;
    minimize(&Vec::from_iter(functions), |kept| {
        left.next().is_some()
            && attempts
                .attempt_with(|plan| plan.threads.stalls.retain(|it| kept.contains(&function(it))))
    });
}

pub(super) fn remove_singly(attempts: &mut Attempts<'_>) {
    attempts.remove_from(|plan| &mut plan.threads.stalls);
    attempts
        .attempt_with(|plan| plan.threads.stalls.iter_mut().for_each(|it| it.hands_over = false));
}

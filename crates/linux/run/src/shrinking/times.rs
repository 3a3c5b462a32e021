//! Cuts a plan to the time around its failure.
//!
//! An *entry* is a fault that has had an effect, a trigger or an action. The *lead* is the time
//! before the first entry or stall, and the *tail* the time after the last entry.

use std::collections::BTreeSet;

use quorate_engine::campaign::FailureKind;
use quorate_engine::{Nanos, WorldTime};

use super::attempts::Attempts;
use crate::Plan;
use crate::plan::run_mode::Stage;
use crate::workloads::maelstrom::Workload;

/// No tail and no fault gets shorter than this.
const MIN_TIME: Nanos = Nanos::from_millis(1);
/// A lead or a tail is first divided by this. Short candidates are cheap, and one that fails saves
/// three halvings.
pub(super) const BOLD_DIVISOR: u64 = 8;
/// A cut is worth a run if it takes away one in this many parts of the plan's time.
const MIN_CUT_ONE_IN: u64 = 8;
/// Cuts end once one has saved less than one in this many steps: the start and the recovery are then
/// nearly all that is left.
const MIN_GAIN_ONE_IN: u64 = 16;
/// How many of the last entries are tried by themselves, and the divisor of their lead. One entry is
/// the commonest result, and often fails only by luck, so it gets several chances.
const LAST_ENTRIES: [(usize, u64); 8] =
    [(1, 16), (2, 8), (1, 64), (1, 32), (4, 8), (1, 4), (8, 8), (16, 8)];
/// Each fault costs one run that passes, and ends within this factor of what the failure needs.
const DURATION_DIVISOR: u64 = 3;

/// Ends the faults as early as the failure allows. These candidates repeat the best plan's run up to
/// their end, so each costs little more than a recovery.
pub(super) fn cut_end(attempts: &mut Attempts<'_>) {
    let end = attempts.time_to_failure();
    let has_shown_early = end < attempts.best().world.fault_time;
    let settle = if needs_settling(attempts) { attempts.best().settling.time } else { Nanos::ZERO };
    attempts.attempt_with(|plan| {
        plan.end_after(end);
        plan.settling.time = settle;
    });
    attempts.attempt_with(|plan| plan.settling.time = settle);
    attempts.attempt_with(|plan| plan.end_after(end));
    // A run that has ended amid its faults has nothing left to cut.
    if attempts.stage() > Stage::Faults {
        cut_last_entries(attempts, has_shown_early);
        cut_tail(attempts);
    }
}

/// Other changes may have moved the failure, or removed the last entry.
pub(super) fn cut_end_again(attempts: &mut Attempts<'_>) {
    let end = attempts.time_to_failure();
    attempt_end(attempts, end);
    if attempts.stage() > Stage::Faults {
        cut_tail(attempts);
    }
}

/// A command or a final read may fail only because the cluster has not settled.
fn needs_settling(attempts: &Attempts<'_>) -> bool {
    let plan = attempts.best();
    let has_only_history = plan.clients.has_history() && plan.criteria.check.is_none();
    let may_skip = attempts.failure().kind == FailureKind::History
        || has_only_history && attempts.stage() == Stage::Faults;
    !may_skip || plan.maelstrom_workload().is_some_and(Workload::has_final_reads)
}

/// Bisects the entries for the first one before which the plan can end. A failure that has shown
/// early mostly has its cause just before, so the search then begins at the end.
fn cut_last_entries(attempts: &mut Attempts<'_>, has_shown_early: bool) {
    let mut times = entry_times(&attempts.with_effective_faults());
    times.retain(|time| *time > Nanos::ZERO);
    let mut untried = 0..times.len();
    let mut stride = if has_shown_early { 1 } else { times.len() };
    while !untried.is_empty() {
        let position = untried.end - stride.min(untried.len().div_ceil(2));
        match attempts.attempt_with(|plan| plan.end_after(times[position])) {
            true => untried.end = position,
            false => untried.start = position + 1,
        }
        stride *= 2;
    }
}

fn cut_tail(attempts: &mut Attempts<'_>) {
    let last_entry = entry_times(&attempts.with_effective_faults()).pop();
    if last_entry.is_some_and(|time| attempts.attempt_with(|plan| end_soon_after(plan, time))) {
        return;
    }
    let begin = last_entry.unwrap_or_default();
    divide_while_gaining(attempts, |attempts, divisor| {
        let tail = attempts.best().world.fault_time.saturating_sub(begin);
        let shorter = Nanos::from_millis(tail.as_millis() / divisor).max(MIN_TIME);
        attempt_end(attempts, begin + shorter)
    });
}

fn end_soon_after(plan: &mut Plan, time: Nanos) {
    let end = Nanos::from_millis(time.as_millis()) + MIN_TIME;
    plan.end_after(end.min(plan.world.fault_time));
}

fn attempt_end(attempts: &mut Attempts<'_>, end: Nanos) -> bool {
    let cut = attempts.best().world.fault_time.saturating_sub(end);
    is_worth_a_run(attempts.best(), cut) && attempts.attempt_with(|plan| plan.end_after(end))
}

fn is_worth_a_run(plan: &Plan, cut: Nanos) -> bool {
    cut.as_nanos() > plan.world.fault_time.as_nanos() / MIN_CUT_ONE_IN
}

/// Divides a time boldly while `attempt` succeeds, and then halves it up to twice: a third halving
/// would be the division that has just failed.
fn divide_while_gaining(
    attempts: &mut Attempts<'_>,
    attempt: impl Fn(&mut Attempts<'_>, u64) -> bool,
) {
    for (divisor, max_times) in [(BOLD_DIVISOR, u32::MAX), (2, 2)] {
        for _ in 0..max_times {
            let steps = attempts.outcome().events;
            if !attempt(attempts, divisor) {
                break;
            } else if attempts.outcome().events.abs_diff(steps) < steps / MIN_GAIN_ONE_IN {
                return;
            }
        }
    }
}

/// Tries the last few entries without any stall, soon after the start. That spares a long plan all
/// further runs of its whole length.
pub(super) fn keep_last_entries(attempts: &mut Attempts<'_>) {
    let mut whole = attempts.with_effective_faults();
    whole.set_stalls(Vec::new());
    let times = entry_times(&whole);
    // The more entries there are, the more runs a success saves.
    let choices = LAST_ENTRIES.into_iter().take(times.len());
    for (count, divisor) in choices.filter(|(count, _)| *count < times.len()) {
        let mut plan = whole.clone();
        remove_entries_before(&mut plan, WorldTime::ZERO + times[times.len() - count]);
        divide_lead(&mut plan, divisor);
        if plan.world.fault_time * 2 <= whole.world.fault_time && attempts.attempt(plan) {
            return;
        }
    }
}

pub(super) fn remove_entries_before(plan: &mut Plan, time: WorldTime) {
    plan.world.faults.retain(|it| it.at >= time);
    plan.actions.retain(|it| it.at >= time);
    plan.triggers.retain(|it| it.at >= time);
}

pub(super) fn cut_lead(attempts: &mut Attempts<'_>) {
    divide_while_gaining(attempts, |attempts, divisor| {
        let mut plan = attempts.best().clone();
        let cut = divide_lead(&mut plan, divisor);
        is_worth_a_run(attempts.best(), cut) && attempts.attempt(plan)
    });
}

/// Returns the time that it has cut, in whole milliseconds.
pub(super) fn divide_lead(plan: &mut Plan, divisor: u64) -> Nanos {
    let times = (plan.world.faults.iter_mut().map(|fault| &mut fault.at))
        .chain(plan.triggers.iter_mut().map(|it| &mut it.at))
        .chain(plan.actions.iter_mut().map(|it| &mut it.at))
        .chain(plan.threads.stalls.iter_mut().map(|it| &mut it.from));
    let times = Vec::from_iter(times);
    let lead_ms = times.iter().map(|at| at.since(WorldTime::ZERO).as_millis()).min().unwrap_or(0);
    let cut = Nanos::from_millis(lead_ms - lead_ms / divisor);
    for at in times.into_iter().chain(plan.branches.iter_mut().map(|it| &mut it.at)) {
        *at = WorldTime::from_nanos(at.as_nanos().saturating_sub(cut.as_nanos()));
    }
    plan.world.fault_time = plan.world.fault_time.saturating_sub(cut);
    cut
}

pub(super) fn shorten_faults(attempts: &mut Attempts<'_>) {
    let end = WorldTime::ZERO + attempts.best().world.fault_time;
    attempts.attempt_with(|plan| limit_durations(plan, |_| MIN_TIME));
    // All faults end with the plan anyway.
    let outlasting = |at| Nanos::from_millis(end.since(at).as_millis()) + MIN_TIME;
    attempts.attempt_with(|plan| limit_durations(plan, outlasting));
    for index in 0..durations(&mut attempts.best().clone()).count() {
        while attempts.attempt_with(|plan| {
            let Some((_, time)) = durations(plan).nth(index) else { return };
            let shorter = Nanos::from_millis(time.as_millis() / DURATION_DIVISOR);
            if shorter >= MIN_TIME {
                *time = shorter;
            }
        }) {}
    }
}

/// `limit` gets the time at which a fault begins.
fn limit_durations(plan: &mut Plan, limit: impl Fn(WorldTime) -> Nanos) {
    for (at, time) in durations(plan) {
        *time = limit(at).min(*time);
    }
}

/// When each lasting fault begins, and how long it lasts.
fn durations(plan: &mut Plan) -> impl Iterator<Item = (WorldTime, &mut Nanos)> {
    let faults =
        plan.world.faults.iter_mut().filter_map(|it| Some((it.at, it.fault.duration_mut()?)));
    faults.chain(plan.triggers.iter_mut().filter_map(|it| Some((it.at, it.lasts.as_mut()?))))
}

/// Each time once, in order.
fn entry_times(plan: &Plan) -> Vec<Nanos> {
    let faults =
        plan.world.faults.iter().map(|it| it.at).chain(plan.triggers.iter().map(|it| it.at));
    let times = BTreeSet::from_iter(faults.chain(plan.actions.iter().map(|it| it.at)));
    times.into_iter().map(|at| at.since(WorldTime::ZERO)).collect()
}

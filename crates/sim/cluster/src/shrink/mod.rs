//! Shrinks a failing schedule to a smaller one that fails in the same way.
//!
//! The [engine](campaign::shrink_schedule) runs the candidates, and this module chooses them. The search
//! first removes the special settings of the run, as many at once as it can, and lowers those that
//! stay. It removes most operations while the faults are still there, since the runs get cheaper,
//! and since faults give a failure more chances. Then it removes faults, the plans of the operator,
//! watchers and lockers, single operations and members, until nothing more goes. At last it makes
//! the faults shorter.
//!
//! An invalid history is first made [clearer](clarity), and then never gets less clear.
//!
//! If an invariant broke, a candidate runs only a little past that time, so most runs are short.

mod clarity;
mod simplifications;

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_engine::{Nanos, WorldTime, campaign, minimize};
use simplifications::{
    SIMPLIFICATIONS, THRESHOLD_REDUCTIONS, lower_file_sizes, without_last_member,
};

use crate::run::{self, Failure, FailureKind};
use crate::schedule::{Action, ClientPlan, Floors, PlannedOperation, Schedule, Tuning};

/// A fault phase shorter than an election would not make the failure easier to understand.
const MIN_FAULT_PHASE: Nanos = Nanos::from_millis(100);
/// A candidate may take this much longer than the best schedule did until the violation shows.
const CANDIDATE_EXTRA_TIME: Nanos = Nanos::from_millis(500);

/// Early passes remove at least this fraction (1/n) of the operations at once.
const COARSE_PARTS: usize = 8;
/// File sizes shrink only above this many operations, since each new file lengthens the trace.
const FEW_OPERATIONS: usize = 10;

type Shrinker = campaign::Shrinker<Schedule>;

/// The index of a client, and of one of its operations.
type OperationIndex = (usize, usize);

pub(crate) fn search(shrinker: &mut Shrinker) {
    // Floors do not affect a run, and a shrunk run need not reach them.
    shrinker.best.floors = Floors::default();
    if shrinker.best.component_drills().have_caused(&shrinker.failure) {
        // The drill fails before the cluster starts. Its own steps shrink in a run without entries.
        shrinker.attempt_with(|schedule| {
            schedule.faults.clear();
            schedule.operator.operations.clear();
            schedule.clients.fill(ClientPlan::default());
        });
        return;
    }
    name_aimed_states(shrinker);
    remove_what_comes_later(shrinker);
    clarity::prefer_plain_requests(shrinker);
    shrinker.simplify(&SIMPLIFICATIONS);
    shrinker.attempt_with(|schedule| schedule.clients.fill(ClientPlan::default()));
    lower(shrinker, &THRESHOLD_REDUCTIONS);
    remove_clients(shrinker);
    remove_operations(shrinker, COARSE_PARTS);
    shrinker.remove_faults();
    heal_earlier(shrinker);
    lower(shrinker, &THRESHOLD_REDUCTIONS);
    remove_plans(shrinker);
    remove_clients(shrinker);
    remove_reads(shrinker);
    remove_operations(shrinker, COARSE_PARTS);
    remove_members(shrinker);
    if operations_by_time(&shrinker.best).len() > FEW_OPERATIONS {
        lower(shrinker, &[lower_file_sizes]);
    }
    // Removing one entry may make others unnecessary, so repeat until nothing changes.
    let mut before = None;
    while before.replace(shrinker.best.clone()).as_ref() != Some(&shrinker.best) {
        remove_operations(shrinker, usize::MAX);
        remove_what_comes_later(shrinker);
        shrinker.remove_from(|schedule| &mut schedule.faults);
        remove_plans(shrinker);
        remove_members(shrinker);
        shrinker.simplify(&SIMPLIFICATIONS);
        lower(shrinker, &THRESHOLD_REDUCTIONS);
    }
    shrinker.remove_from(|schedule| &mut schedule.aftermath.outsiders);
    shrinker.remove_from(|schedule| &mut schedule.upgrades);
    for node in 0..shrinker.best.tunings.len() {
        shrinker.attempt_with(|schedule| schedule.tunings[node] = Tuning::default());
    }
    shrinker.shorten_faults();
    clarity::renumber_values(shrinker);
}

/// The time by which a candidate fails like `failure`, if at all; `None` for its whole run.
pub(crate) fn long_enough(candidate: &Schedule, failure: &Failure) -> Option<WorldTime> {
    let until = failure.at + Nanos::from_nanos(failure.at.as_nanos() / 4) + CANDIDATE_EXTRA_TIME;
    let is_early = until < WorldTime::ZERO + candidate.phases.heal_at;
    // Only a whole run has the drills of components.
    let is_of_cluster = !candidate.component_drills().have_caused(failure);
    (is_seen_at_once(failure.kind) && is_early && is_of_cluster).then_some(until)
}

/// Which pair of states is new changes with nearly every entry that goes. So the aim gets the names
/// of the states in which it was met, and keeps those that matter.
fn name_aimed_states(shrinker: &mut Shrinker) {
    if shrinker.best.aftermath.aim.is_none() {
        return;
    }
    let Some((states, _)) = run::meeting_of_aim(&Arc::new(shrinker.best.clone())) else { return };
    let mut attempt = |states: &[String]| {
        !states.is_empty()
            && shrinker.attempt_with(|schedule| {
                let aim = schedule.aftermath.aim.as_mut().expect("it was met");
                (aim.states, aim.skips) = (states.to_vec(), 0);
            })
    };
    if attempt(&states) {
        minimize(&states, attempt);
    }
}

/// Faults and operations after the violation cannot have caused it.
fn remove_what_comes_later(shrinker: &mut Shrinker) {
    if !is_seen_at_once(shrinker.failure.kind) {
        return;
    }
    let at = shrinker.failure.at;
    shrinker.attempt_with(|schedule| {
        schedule.faults.retain(|fault| fault.at <= at);
        let operations = &mut schedule.operator.operations;
        operations.retain(|planned| WorldTime::ZERO + planned.not_before <= at);
        for client in &mut schedule.clients {
            cut_operations(client, at);
        }
    });
}

/// Removes the plans of the operator, watchers, lockers and callers.
fn remove_plans(shrinker: &mut Shrinker) {
    shrinker.remove_from(|schedule| &mut schedule.operator.operations);
    shrinker.remove_from(|schedule| &mut schedule.watchers);
    for at in 0..shrinker.best.watchers.len() {
        shrinker.remove_from(|schedule| &mut schedule.watchers[at].watches);
    }
    shrinker.remove_from(|schedule| &mut schedule.lockers);
    for at in 0..shrinker.best.lockers.len() {
        shrinker.remove_from(|schedule| &mut schedule.lockers[at].turns);
    }
    shrinker.remove_from(|schedule| &mut schedule.callers);
    for at in 0..shrinker.best.callers.len() {
        shrinker.remove_from(|schedule| &mut schedule.callers[at].calls);
    }
}

/// A client without operations stays, so that the others keep their numbers.
fn remove_clients(shrinker: &mut Shrinker) {
    let plans = shrinker.best.clients.clone();
    let busy: Vec<usize> =
        (0..plans.len()).filter(|client| !plans[*client].operations.is_empty()).collect();
    minimize(&busy, |part| {
        shrinker.attempt_with(|schedule| {
            for (index, client) in schedule.clients.iter_mut().enumerate() {
                let stays = part.contains(&index);
                *client = if stays { plans[index].clone() } else { ClientPlan::default() };
            }
        })
    });
}

/// Lowers each setting as far as possible, so that fewer operations reach the failure.
fn lower(shrinker: &mut Shrinker, settings: &[fn(&mut Schedule, u64)]) {
    if operations_by_time(&shrinker.best).is_empty() {
        return;
    }
    for divide in settings {
        for by in [16, 4, 2] {
            while shrinker.attempt_with(|schedule| divide(schedule, by)) {
                remove_what_comes_later(shrinker);
            }
        }
    }
}

/// Removes stretches of time from the operations: halves, then quarters, down to one of `parts`.
/// Unlike [`minimize`], it tries all long stretches before any short one.
fn remove_operations(shrinker: &mut Shrinker, parts: usize) {
    let count = |shrinker: &Shrinker| operations_by_time(&shrinker.best).len();
    let mut length = count(shrinker).div_ceil(2);
    while length > 0 && count(shrinker) / length <= parts && !shrinker.is_over() {
        // Start at the end, so that earlier operations keep their indexes.
        for end in (1..=count(shrinker)).rev().step_by(length) {
            shrinker.attempt_with(|it| {
                remove(it, &operations_by_time(it)[end.saturating_sub(length)..end])
            });
        }
        length = if length == 1 { 0 } else { length.min(count(shrinker)).div_ceil(2) };
    }
}

fn remove_reads(shrinker: &mut Shrinker) {
    shrinker.attempt_with(|schedule| {
        let mut reads = operations_by_time(schedule);
        reads.retain(|(client, at)| {
            let action = &schedule.clients[*client].operations[*at].action;
            action.reading() == *action && !matches!(action, Action::Auth(_))
        });
        remove(schedule, &reads);
    });
}

/// All operations, ordered by their earliest start.
fn operations_by_time(schedule: &Schedule) -> Vec<OperationIndex> {
    let mut all = Vec::new();
    for (client, plan) in schedule.clients.iter().enumerate() {
        let mut time = Nanos::ZERO;
        for (at, operation) in plan.operations.iter().enumerate() {
            time += operation.think;
            all.push((time, (client, at)));
        }
    }
    all.sort_unstable();
    all.into_iter().map(|(_, index)| index).collect()
}

fn remove(schedule: &mut Schedule, operations: &[OperationIndex]) {
    let gone: BTreeSet<&OperationIndex> = operations.iter().collect();
    for (client, plan) in schedule.clients.iter_mut().enumerate() {
        plan.operations = keep_operations(&plan.operations, |at| !gone.contains(&(client, at)));
    }
}

/// Removes members, two at a time if possible: removing one may leave the quorum's size unchanged.
fn remove_members(shrinker: &mut Shrinker) {
    loop {
        let one = without_last_member(&shrinker.best);
        let two = one.as_ref().and_then(without_last_member);
        let smaller = [two, one].into_iter().flatten().any(|fewer| shrinker.attempt(fewer));
        if !smaller {
            return;
        }
    }
}

fn heal_earlier(shrinker: &mut Shrinker) {
    let Failure { kind, at, .. } = shrinker.failure;
    if is_seen_at_once(kind) && at < WorldTime::ZERO + shrinker.best.phases.heal_at {
        // The run ends with the violation anyway.
        return;
    }
    for (cut, of) in [(1, 2), (3, 4)] {
        let shorter = |schedule: &mut Schedule| {
            let shorter = schedule.phases.heal_at.as_nanos() / of * cut;
            if shorter < MIN_FAULT_PHASE.as_nanos() {
                return;
            }
            schedule.phases.heal_at = Nanos::from_nanos(shorter);
            let end = WorldTime::ZERO + schedule.phases.heal_at;
            schedule.faults.retain(|fault| fault.at < end);
        };
        while shrinker.attempt_with(shorter) {}
    }
}

/// Whether a failure of this kind is seen when it happens, and not only at the end.
fn is_seen_at_once(kind: FailureKind) -> bool {
    match kind {
        FailureKind::Invariant | FailureKind::Panic | FailureKind::Storm => true,
        FailureKind::History | FailureKind::Liveness | FailureKind::Undecided => false,
    }
}

/// Drops the operations that cannot have begun by `end`.
fn cut_operations(client: &mut ClientPlan, end: WorldTime) {
    let mut at = WorldTime::ZERO;
    client.operations.retain(|operation| {
        at = at + operation.think;
        at <= end
    });
}

/// Keeps the chosen operations at about the same times, by adding the others' think times.
fn keep_operations(
    operations: &[PlannedOperation],
    chosen: impl Fn(usize) -> bool,
) -> Vec<PlannedOperation> {
    let mut kept = Vec::new();
    let mut thought = Nanos::ZERO;
    for (at, operation) in operations.iter().enumerate() {
        thought += operation.think;
        if chosen(at) {
            kept.push(PlannedOperation { think: thought, ..operation.clone() });
            thought = Nanos::ZERO;
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operations_that_remain_of_a_client_keep_their_times() {
        let operation = |think, member| {
            let text = format!("{think}us n{member} get k1");
            text.parse::<PlannedOperation>().expect("it is one")
        };
        let operations = [operation(5, 0), operation(7, 1), operation(11, 2), operation(13, 0)];
        let kept = keep_operations(&operations, |at| at == 1 || at == 3);
        assert_eq!(kept, [operation(12, 1), operation(24, 0)]);
        let mut client = ClientPlan { user: None, operations: operations.to_vec() };
        cut_operations(&mut client, WorldTime::from_nanos(12_000));
        assert_eq!(client.operations, operations[..2]);
    }
}

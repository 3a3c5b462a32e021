//! From a schedule that fails to a smaller one that fails in the same way.
//!
//! 'The same way' means the same violation: the same invariant, or the same guarantee. Every candidate
//! is run. A schedule's draws are keyed, so the remaining entries behave much as they did before. The
//! search first removes the special settings of the run, as many at once as it can. Then it removes
//! faults, the plans of the operator, watchers and lockers, clients and their operations, and members.
//! At last it makes the remaining entries shorter.
//!
//! Where an invariant broke, a candidate runs only a little further than up to that moment, and not to
//! its end. So most runs of a search are short.

mod simpler;

pub use quorate_engine::minimize;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::campaign::signature;
use crate::engine::{Fault, Nanos, WorldTime};
use crate::run::{self, Failure, FailureKind, Outcome, Prefix, RunOptions};
use crate::schedule::{ClientPlan, Floors, PlannedOperation, Schedule};
use crate::stopwatch::Stopwatch;

use simpler::{SIMPLER, without_last_member};

/// The search tries no fault phase shorter than an election: it would not make the failure easier to
/// understand.
const SHORTEST_FAULT_PHASE: Nanos = Nanos::from_millis(100);
/// A candidate may take this much longer than the best schedule did until the violation shows.
const PATIENCE: Nanos = Nanos::from_millis(500);

/// At most this many schedules that lack one entry are run to find one that passes.
const MOST_COMPARED: usize = 4;

/// The limits of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShrinkLimits {
    /// Runs, at most.
    pub reruns: u32,
    /// Steps of all runs after which no further run is begun. Unlike a time, it gives the same
    /// schedule on every machine.
    pub steps: u64,
    /// Real time after which no further run is begun.
    pub time: Option<Duration>,
}

impl Default for ShrinkLimits {
    /// A few seconds.
    fn default() -> ShrinkLimits {
        ShrinkLimits { reruns: 100, steps: 2_000_000, time: None }
    }
}

/// The smallest schedule that was found.
#[derive(Debug)]
pub struct Shrunk {
    /// The schedule.
    pub schedule: Arc<Schedule>,
    /// The outcome of the schedule, with a trace.
    pub outcome: Outcome,
    /// The failure of the schedule.
    pub failure: Failure,
    /// The number of runs that the search took.
    pub reruns: u32,
    /// The longest part of the schedule that passes, if one was found: the entry that it lacks makes
    /// the difference.
    pub passing: Option<Passing>,
}

/// A schedule that passes, and lacks one entry of a schedule that fails.
#[derive(Debug)]
pub struct Passing {
    /// The entry, in words.
    pub without: String,
    /// The outcome of the schedule, with a trace.
    pub outcome: Outcome,
}

/// Makes `schedule`, which fails as `failure` says, smaller.
///
/// # Errors
/// If the schedule does not fail like that when it is run again. Then the run is not deterministic, or
/// the schedule belongs to another version. The text names the actual outcome.
///
/// # Panics
/// If the smallest schedule fails differently when it is run once more.
pub fn shrink(
    schedule: &Schedule,
    failure: &Failure,
    limits: ShrinkLimits,
) -> Result<Shrunk, String> {
    let mut shrinker = Shrinker {
        best: schedule.clone(),
        took_effect: Vec::new(),
        failure: failure.clone(),
        limits,
        reruns: 0,
        steps: 0,
        watch: Stopwatch::start(),
    };
    if !shrinker.attempt(schedule.clone()) {
        return Err(format!(
            "the schedule of {} with seed {} does not fail with {} when it is run again",
            schedule.scenario, schedule.seed, failure.violation
        ));
    }
    if shrinker.is_over() {
        // Finding candidates takes time as well.
        return shrinker.finish(None);
    }
    // The search no longer asks whether a run tested enough. No run depends on the floors.
    shrinker.best.floors = Floors::default();
    shrinker.remove_what_comes_later();
    shrinker.simplify();
    shrinker.remove_faults();
    shrinker.heal_earlier();
    shrinker.remove_plans();
    shrinker.remove_clients();
    shrinker.remove_operations();
    shrinker.remove_members();
    // Some special settings may no longer be needed now that other entries are gone.
    shrinker.simplify();
    shrinker.shorten_faults();
    let passing = longest_passing(&shrinker.best);
    shrinker.finish(passing)
}

struct Shrinker {
    best: Schedule,
    /// Whether each of its faults takes effect.
    took_effect: Vec<bool>,
    /// The failure of the schedule.
    failure: Failure,
    limits: ShrinkLimits,
    reruns: u32,
    steps: u64,
    watch: Stopwatch,
}

/// Where an operation stands: its client's and its own index.
type Place = (usize, usize);

impl Shrinker {
    fn is_over(&self) -> bool {
        let ShrinkLimits { reruns, steps, time } = self.limits;
        self.reruns >= reruns || self.steps >= steps || self.watch.is_over(time)
    }

    /// Runs a candidate, and takes it if it fails in the same way.
    fn attempt(&mut self, candidate: Schedule) -> bool {
        if self.is_over() {
            return false;
        }
        self.reruns += 1;
        let candidate = Arc::new(candidate);
        // A schedule that describes no world does not fail, so it is no candidate.
        let Ok(prefix) = self.run_candidate(&candidate) else { return false };
        self.steps += prefix.events;
        match prefix.failure {
            Some(failure) if is_the_same(&failure, &self.failure) => {
                self.failure = failure;
                self.took_effect = prefix.took_effect;
                self.best = Arc::unwrap_or_clone(candidate);
                true
            }
            _ => false,
        }
    }

    /// Runs a candidate for as long as it may take to fail in the same way.
    fn run_candidate(&self, candidate: &Arc<Schedule>) -> Result<Prefix, String> {
        let Failure { kind, at, .. } = self.failure;
        let until = at + Nanos::from_nanos(at.as_nanos() / 4) + PATIENCE;
        if is_seen_at_once(kind) && until < WorldTime::ZERO + candidate.phases.heal_at {
            return run::run_prefix(candidate, until);
        }
        let Outcome { failure, events, took_effect, .. } =
            run::run(candidate, RunOptions::default())?;
        Ok(Prefix { failure, events, took_effect })
    }

    /// Changes the schedule and tries it. An unchanged schedule is not run.
    fn attempt_with(&mut self, change: impl FnOnce(&mut Schedule)) -> bool {
        if self.is_over() {
            return false;
        }
        let mut candidate = self.best.clone();
        change(&mut candidate);
        candidate != self.best && self.attempt(candidate)
    }

    /// Removes as many entries as it can from the list that `list` finds in a schedule.
    fn remove_from<T: Clone>(&mut self, list: impl Fn(&mut Schedule) -> &mut Vec<T>) {
        let items = list(&mut self.best).clone();
        if !items.is_empty() {
            minimize(&items, |part| self.attempt_with(|plan| *list(plan) = part.to_vec()));
        }
    }

    /// Faults and operations after the violation cannot have caused it.
    fn remove_what_comes_later(&mut self) {
        if !is_seen_at_once(self.failure.kind) {
            return;
        }
        let at = self.failure.at;
        self.attempt_with(|schedule| {
            schedule.faults.retain(|fault| fault.at <= at);
            let operations = &mut schedule.operator.operations;
            operations.retain(|planned| WorldTime::ZERO + planned.not_before <= at);
            for client in &mut schedule.clients {
                cut_operations(client, at);
            }
        });
    }

    /// Removes the special settings of the run.
    fn simplify(&mut self) {
        let base = self.best.clone();
        let changes_something = |at: &usize| {
            let mut simpler = base.clone();
            SIMPLER[*at](&mut simpler);
            simpler != base
        };
        let special: Vec<usize> = (0..SIMPLER.len()).filter(changes_something).collect();
        if special.is_empty() {
            return;
        }
        minimize(&special, |kept| {
            let mut candidate = base.clone();
            let goes = |at: &&usize| !kept.contains(at);
            special.iter().filter(goes).for_each(|at| SIMPLER[*at](&mut candidate));
            self.attempt(candidate)
        });
    }

    fn remove_faults(&mut self) {
        let took_effect = std::mem::take(&mut self.took_effect);
        self.attempt_with(|schedule| {
            let mut took_effect = took_effect.iter();
            schedule.faults.retain(|_| *took_effect.next().expect("one for each fault"));
        });
        self.remove_from(|schedule| &mut schedule.faults);
    }

    /// Removes the plans of the operator, watchers and lockers.
    fn remove_plans(&mut self) {
        self.remove_from(|schedule| &mut schedule.operator.operations);
        self.remove_from(|schedule| &mut schedule.watchers);
        for at in 0..self.best.watchers.len() {
            self.remove_from(|schedule| &mut schedule.watchers[at].watches);
        }
        self.remove_from(|schedule| &mut schedule.lockers);
        for at in 0..self.best.lockers.len() {
            self.remove_from(|schedule| &mut schedule.lockers[at].turns);
        }
    }

    /// A client without operations stays, so that the others keep their numbers.
    fn remove_clients(&mut self) {
        let plans = self.best.clients.clone();
        let busy: Vec<usize> =
            (0..plans.len()).filter(|client| !plans[*client].operations.is_empty()).collect();
        minimize(&busy, |part| {
            self.attempt_with(|schedule| {
                for (index, client) in schedule.clients.iter_mut().enumerate() {
                    let stays = part.contains(&index);
                    *client = if stays { plans[index].clone() } else { ClientPlan::default() };
                }
            })
        });
    }

    fn remove_operations(&mut self) {
        let plans = self.best.clients.clone();
        let places =
            |client: usize| (0..plans[client].operations.len()).map(move |at| (client, at));
        // The operations are roughly in the order of time, so that a part is a stretch of time.
        let mut all: Vec<Place> = (0..plans.len()).flat_map(places).collect();
        all.sort_by_key(|(client, at)| (*at, *client));
        minimize(&all, |part| {
            let kept: BTreeSet<Place> = part.iter().copied().collect();
            self.attempt_with(|schedule| {
                for (client, plan) in schedule.clients.iter_mut().enumerate() {
                    plan.operations = keep_operations(&plans[client].operations, |at| {
                        kept.contains(&(client, at))
                    });
                }
            })
        });
    }

    /// Removes members, at first two at a time: with one member less, a majority is as large as before.
    fn remove_members(&mut self) {
        loop {
            let one = without_last_member(&self.best);
            let two = one.as_ref().and_then(without_last_member);
            let smaller = [two, one].into_iter().flatten().any(|fewer| self.attempt(fewer));
            if !smaller {
                return;
            }
        }
    }

    fn heal_earlier(&mut self) {
        if is_seen_at_once(self.failure.kind) {
            // The run ends with the violation anyway.
            return;
        }
        for (cut, of) in [(1, 2), (3, 4)] {
            let shorter = |schedule: &mut Schedule| {
                let shorter = schedule.phases.heal_at.as_nanos() / of * cut;
                if shorter < SHORTEST_FAULT_PHASE.as_nanos() {
                    return;
                }
                schedule.phases.heal_at = Nanos::from_nanos(shorter);
                let end = WorldTime::ZERO + schedule.phases.heal_at;
                schedule.faults.retain(|fault| fault.at < end);
            };
            while self.attempt_with(shorter) {}
        }
    }

    fn shorten_faults(&mut self) {
        for index in 0..self.best.faults.len() {
            for by in [10, 2] {
                while self.attempt_with(|plan| shorten(&mut plan.faults[index].fault, by)) {}
            }
        }
    }

    fn finish(self, passing: Option<Passing>) -> Result<Shrunk, String> {
        let schedule = Arc::new(self.best);
        let outcome = run::run(&schedule, RunOptions { trace: true })?;
        assert_eq!(
            outcome.failure.as_ref(),
            Some(&self.failure),
            "a schedule gives the same run each time, also with a trace"
        );
        Ok(Shrunk { schedule, outcome, failure: self.failure, reruns: self.reruns, passing })
    }
}

/// Looks for a schedule that passes and lacks only one entry: a fault if there are any, else an action
/// of the operator or of a client. It tries the last entries first, as they are the nearest to the
/// failure.
fn longest_passing(schedule: &Schedule) -> Option<Passing> {
    let without_fault = (0..schedule.faults.len()).rev().map(|at| {
        let mut less = schedule.clone();
        (less.faults.remove(at).to_string(), less)
    });
    let without_change = (0..schedule.operator.operations.len()).rev().map(|at| {
        let mut less = schedule.clone();
        (format!("operator: {}", less.operator.operations.remove(at)), less)
    });
    let without_operation = (0..schedule.clients.len()).rev().filter_map(|client| {
        let mut less = schedule.clone();
        let operation = less.clients[client].operations.pop()?;
        Some((format!("client {client}: {operation}"), less))
    });
    without_fault.chain(without_change).chain(without_operation).take(MOST_COMPARED).find_map(
        |(without, less)| {
            let outcome = run::run(&Arc::new(less), RunOptions { trace: true }).ok()?;
            outcome.failure.is_none().then_some(Passing { without, outcome })
        },
    )
}

/// Whether a failure of this kind is seen when it happens, and not only at the end.
fn is_seen_at_once(kind: FailureKind) -> bool {
    match kind {
        FailureKind::Invariant | FailureKind::Panic | FailureKind::Storm => true,
        FailureKind::History | FailureKind::Liveness | FailureKind::Undecided => false,
    }
}

/// Whether two failures are the same violation. All panics have one name, so the place of a panic
/// counts.
fn is_the_same(failure: &Failure, other: &Failure) -> bool {
    let is_panic = failure.kind == FailureKind::Panic;
    failure.violation == other.violation && (!is_panic || signature(failure) == signature(other))
}

/// Drops the operations that cannot have begun by `end`.
fn cut_operations(client: &mut ClientPlan, end: WorldTime) {
    let mut at = WorldTime::ZERO;
    client.operations.retain(|operation| {
        at = at + operation.think;
        at <= end
    });
}

/// The chosen operations. The think time of removed operations is kept, so that the others stay at
/// about the same time.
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

/// Divides a fault's duration, down to a millisecond.
fn shorten(fault: &mut Fault, by: u64) {
    let Some(time) = fault.duration_mut() else { return };
    let shorter = Nanos::from_micros(time.as_nanos() / by / 1_000);
    if shorter >= Nanos::from_millis(1) {
        *time = shorter;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::NodeId;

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

    #[test]
    fn a_duration_is_not_made_shorter_than_a_millisecond() {
        let mut fault = Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(5) };
        shorten(&mut fault, 10);
        assert_eq!(fault.duration(), Some(Nanos::from_millis(5)));
        shorten(&mut fault, 2);
        assert_eq!(fault.duration(), Some(Nanos::from_micros(2_500)));
    }
}

//! Shrinks a failing schedule to a smaller one that fails in the same way.
//!
//! 'The same way' means the same invariant, or the same guarantee. Every candidate is run. A
//! schedule's draws are keyed, so the remaining entries behave much as they did before. The
//! [subject](Schedule::shrink) says which candidates there are.

use std::sync::Arc;
use std::time::Duration;

use super::{Failure, FailureKind, Outcome, RunOptions, Schedule, nondeterminism};
use crate::stopwatch::Stopwatch;
use crate::{Fault, Nanos, minimize};

/// At most this many schedules that lack one entry are run to find one that passes.
const MAX_PASSING_CANDIDATES: usize = 4;

/// The limits of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShrinkLimits {
    /// The maximum number of runs.
    pub reruns: u32,
    /// The limit on the steps of all runs together. Unlike a time limit, it gives the same result
    /// on every machine.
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
#[non_exhaustive]
pub struct Shrunk<S> {
    /// The schedule.
    pub schedule: Arc<S>,
    /// The outcome of the schedule, with a trace.
    pub outcome: Outcome,
    /// The failure of the schedule; [nondeterminism](Failure::is_nondeterminism) if it did not
    /// repeat.
    pub failure: Failure,
    /// The number of runs that the search took.
    pub reruns: u32,
    /// An entry in words, and the schedule without it, which passes.
    pub passing: Option<(String, Arc<S>)>,
}

/// Makes `schedule`, which fails as `failure` says, smaller.
///
/// # Errors
/// If the schedule cannot be run.
pub fn shrink<S: Schedule>(
    schedule: &S,
    failure: &Failure,
    limits: ShrinkLimits,
) -> Result<Shrunk<S>, String> {
    let mut shrinker = Shrinker {
        best: schedule.clone(),
        took_effect: Vec::new(),
        failure: failure.clone(),
        limits,
        reruns: 0,
        steps: 0,
        watch: Stopwatch::start(),
    };
    let repeats = !failure.is_nondeterminism();
    let mut passing = None;
    if repeats && shrinker.attempt(schedule.clone()) && !shrinker.is_over() {
        S::shrink(&mut shrinker);
        passing = longest_passing(&shrinker.best);
    }
    let Shrinker { best, mut failure, reruns, .. } = shrinker;
    let schedule = Arc::new(best);
    let outcome = schedule.run(RunOptions { trace: true })?;
    if repeats && outcome.failure.as_ref() != Some(&failure) {
        failure = nondeterminism::explain(&schedule, [Some(&failure), outcome.failure.as_ref()]);
    }
    Ok(Shrunk { schedule, outcome, failure, reruns, passing })
}

/// A search for a smaller schedule, within its limits.
#[derive(Debug)]
pub struct Shrinker<S> {
    /// The smallest failing schedule so far. Callers may change only fields that do not affect a
    /// run.
    pub best: S,
    /// The failure of `best`.
    pub failure: Failure,
    /// Whether each fault of `best` takes effect.
    took_effect: Vec<bool>,
    limits: ShrinkLimits,
    reruns: u32,
    steps: u64,
    watch: Stopwatch,
}

impl<S: Schedule> Shrinker<S> {
    /// Whether a limit is reached. No attempt succeeds from then on.
    pub fn is_over(&self) -> bool {
        let ShrinkLimits { reruns, steps, time } = self.limits;
        self.reruns >= reruns || self.steps >= steps || self.watch.is_over(time)
    }

    /// Runs a candidate, and takes it if it fails in the same way.
    pub fn attempt(&mut self, candidate: S) -> bool {
        if self.is_over() {
            return false;
        }
        self.reruns += 1;
        let candidate = Arc::new(candidate);
        // A schedule that cannot be run does not fail, so it is no candidate.
        let Ok(outcome) = candidate.run_candidate(&self.failure) else { return false };
        self.steps += outcome.events;
        let Some(failure) = outcome.failure.filter(|other| self.is_the_same(other)) else {
            return false;
        };
        (self.failure, self.took_effect) = (failure, outcome.took_effect);
        self.best = Arc::unwrap_or_clone(candidate);
        true
    }

    /// Compares violations by name. Panics and unnamed invariants share a name, so their signatures
    /// have to match too.
    fn is_the_same(&self, other: &Failure) -> bool {
        let is_unnamed = other.kind == FailureKind::Panic || other.violation == Failure::INVARIANT;
        self.failure.violation == other.violation
            && (!is_unnamed || S::signature(&self.failure) == S::signature(other))
    }

    /// Changes the best schedule and tries it. An unchanged schedule is not run.
    pub fn attempt_with(&mut self, change: impl FnOnce(&mut S)) -> bool {
        if self.is_over() {
            return false;
        }
        let mut candidate = self.best.clone();
        change(&mut candidate);
        candidate != self.best && self.attempt(candidate)
    }

    /// Removes as many entries as it can from the list that `list` finds in a schedule.
    pub fn remove_from<T: Clone>(&mut self, list: impl Fn(&mut S) -> &mut Vec<T>) {
        let items = list(&mut self.best).clone();
        minimize(&items, |part| self.attempt_with(|plan| *list(plan) = part.to_vec()));
    }

    /// Makes as many of these changes as it can, each of which removes a special setting.
    pub fn simplify(&mut self, changes: &[fn(&mut S)]) {
        let base = self.best.clone();
        let changed = |chosen: &mut dyn Iterator<Item = &usize>| {
            let mut simpler = base.clone();
            chosen.for_each(|at| changes[*at](&mut simpler));
            simpler
        };
        let mut special: Vec<usize> = (0..changes.len()).collect();
        special.retain(|at| changed(&mut std::iter::once(at)) != base);
        minimize(&special, |kept| {
            self.attempt(changed(&mut special.iter().filter(|at| !kept.contains(at))))
        });
    }

    /// Removes the faults without an effect, and then as many of the others as it can.
    pub fn remove_faults(&mut self) {
        let mut took_effect = std::mem::take(&mut self.took_effect).into_iter();
        self.attempt_with(|it| it.faults_mut().retain(|_| took_effect.next().unwrap_or(true)));
        self.remove_from(S::faults_mut);
    }

    /// Makes each fault as short as it can.
    pub fn shorten_faults(&mut self) {
        for index in 0..self.best.faults().len() {
            for by in [10, 2] {
                while self.attempt_with(|plan| shorten(&mut plan.faults_mut()[index].fault, by)) {}
            }
        }
    }
}

/// Looks for a schedule that passes and lacks only one entry, a fault if there are any. It tries
/// the last entries first, as they are the nearest to the failure.
fn longest_passing<S: Schedule>(schedule: &S) -> Option<(String, Arc<S>)> {
    let without_fault = (0..schedule.faults().len()).rev().map(|at| {
        let mut less = schedule.clone();
        (less.faults_mut().remove(at).to_string(), less)
    });
    let candidates = without_fault.chain(schedule.without_one_entry()).take(MAX_PASSING_CANDIDATES);
    candidates
        .map(|(without, less)| (without, Arc::new(less)))
        .find(|(_, less)| less.run(RunOptions::default()).is_ok_and(|run| run.failure.is_none()))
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
    use crate::NodeId;

    #[test]
    fn a_duration_is_not_made_shorter_than_a_millisecond() {
        let mut fault = Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(5) };
        shorten(&mut fault, 10);
        assert_eq!(fault.duration(), Some(Nanos::from_millis(5)));
        shorten(&mut fault, 2);
        assert_eq!(fault.duration(), Some(Nanos::from_micros(2_500)));
    }
}

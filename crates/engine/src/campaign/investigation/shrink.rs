//! Shrinks a failing schedule to a smaller one that fails in the same way.
//!
//! 'The same way' means the same [group](Schedule::group). Every candidate is run. A
//! schedule's draws are keyed, so the remaining entries behave much as they did before. The
//! [subject](crate::campaign::subject::Shrink::shrink) says which candidates there are.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quorate_base::stopwatch::Stopwatch;
use quorate_base::{Cancellation, Error};

use super::{nondeterminism, twin};
use crate::campaign::subject::{RunFor, Schedule};
use crate::campaign::{Failure, Outcome};
use crate::{Fault, Nanos, ScheduledFault, TraceHash, minimize};

/// After a cancellation, the traced run of the best schedule may still take this long.
const TRACE_TIMEOUT: Duration = Duration::from_secs(2);

/// The limits of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShrinkLimits {
    /// The maximum number of runs.
    pub reruns: u32,
    /// The limit on the steps of all runs together. Unlike a time limit, it gives the same result
    /// on every machine.
    pub steps: u64,
    /// Real time after which the search ends.
    pub time: Option<Duration>,
}

impl Default for ShrinkLimits {
    /// A few seconds.
    fn default() -> ShrinkLimits {
        ShrinkLimits { reruns: 100, steps: 2_000_000, time: None }
    }
}

impl ShrinkLimits {
    /// No limit but this much real time. The result then depends on the machine.
    #[must_use]
    pub fn of_time(time: Duration) -> ShrinkLimits {
        ShrinkLimits { reruns: u32::MAX, steps: u64::MAX, time: Some(time) }
    }
}

/// The smallest schedule that was found.
#[derive(Debug)]
#[non_exhaustive]
pub struct Shrunk<S> {
    /// The schedule.
    pub schedule: Arc<S>,
    /// The outcome of the schedule, with a trace unless a [`Cancellation`] left no time for one.
    pub outcome: Outcome,
    /// The failure of the schedule; [nondeterminism](Failure::is_nondeterminism) if it did not
    /// repeat.
    pub failure: Failure,
    /// The number of runs that the search took.
    pub reruns: u32,
    /// An entry in words, and the schedule without it, which passes.
    pub passing: Option<(String, Arc<S>)>,
    /// The traced run of that schedule.
    pub(crate) passing_outcome: Option<Outcome>,
    /// Whether the traced run was cancelled.
    pub(crate) lacks_trace: bool,
    /// The trace hash of the schedule before shrinking, if a run of it has ended.
    pub(crate) original_hash: Option<TraceHash>,
}

/// Makes `schedule`, which fails as `failure` says, smaller. Once the thread's [`Cancellation`] is
/// due, it returns the best schedule so far.
///
/// # Errors
/// If the schedule cannot be run.
pub fn shrink_schedule<S: Schedule>(
    schedule: &S,
    failure: &Failure,
    limits: ShrinkLimits,
) -> Result<Shrunk<S>, Error> {
    let stop = Cancellation::current();
    let end = end_of_search(stop.clone(), limits.time);
    let mut shrinker = Shrinker {
        best: schedule.clone(),
        failure: failure.clone(),
        progress: Progress::default(),
        limits,
        end: end.clone(),
        run: |candidate, failure| candidate.run(RunFor::Shrinking { failure }).ok(),
        group: S::group,
        faults: S::faults_mut,
        clarity: None,
    };
    let repeats = !failure.is_nondeterminism();
    let mut candidates = Vec::new();
    end.scope(|| {
        // The traced run repeats the failure too, so a single attempt would add nothing.
        let may_shrink = repeats && limits.reruns > 1;
        if may_shrink && shrinker.search() {
            candidates = twin::candidates(&shrinker.best);
        }
        S::drop_checkpoints();
    });
    let Shrinker { best, mut failure, progress, .. } = shrinker;
    let Progress { outcome: untraced, mut original_hash, reruns, .. } = progress;
    let is_original = best == *schedule;
    let schedule = Arc::new(best);
    let timeout = delayed(stop.clone(), TRACE_TIMEOUT);
    let twins = Vec::from_iter(candidates.iter().map(|(_, less)| &**less));
    let traced = timeout.scope(|| schedule.run(RunFor::Report { twins: &twins }));
    if !traced.as_ref().is_ok_and(|it| it.repeats(&failure)) {
        candidates.clear();
    }
    // The twin gets as much time as the search had, which may have used all of its own.
    let twin = end_of_search(stop, limits.time).scope(|| twin::find(candidates));
    let (passing, passing_outcome) = twin.unzip();
    S::drop_checkpoints();
    let lacks_trace = traced.is_err() && timeout.is_due();
    let outcome = if lacks_trace {
        untraced.unwrap_or_else(|| Outcome { failure: Some(failure.clone()), ..Outcome::default() })
    } else {
        let outcome = traced?;
        original_hash = original_hash.or(is_original.then_some(outcome.trace_hash));
        outcome
    };
    if outcome.repeats(&failure) {
        failure = outcome.failure.clone().unwrap_or(failure);
    } else if repeats {
        failure = nondeterminism::explain(&schedule, [Some(&failure), outcome.failure.as_ref()]);
    }
    Ok(Shrunk {
        schedule,
        outcome,
        failure,
        reruns,
        passing,
        passing_outcome,
        lacks_trace,
        original_hash,
    })
}

/// Due with `stop`, or once `time` has passed.
pub(crate) fn end_of_search(stop: Cancellation, time: Option<Duration>) -> Cancellation {
    let watch = Stopwatch::start();
    Cancellation::when(move || stop.is_due() || watch.is_over(time))
}

/// Due `delay` after `stop` was first seen to be.
fn delayed(stop: Cancellation, delay: Duration) -> Cancellation {
    let since = OnceLock::new();
    Cancellation::when(move || {
        stop.is_due() && since.get_or_init(Stopwatch::start).is_over(Some(delay))
    })
}

/// A search for a smaller schedule, within its limits.
#[derive(Debug)]
pub struct Shrinker<S> {
    /// The smallest failing schedule so far. Callers may change only fields that do not affect a
    /// run.
    pub best: S,
    /// The failure of `best`.
    pub failure: Failure,
    pub(crate) progress: Progress,
    pub(crate) limits: ShrinkLimits,
    pub(crate) end: Cancellation,
    // These three are all that it needs of a schedule, so its methods ask for none of our traits.
    pub(crate) run: fn(&Arc<S>, &Failure) -> Option<Outcome>,
    pub(crate) group: fn(&Failure) -> Option<String>,
    pub(crate) faults: fn(&mut S) -> &mut Vec<ScheduledFault>,
    /// See [`Shrinker::prefer`]. The number is that of the best schedule.
    pub(crate) clarity: Option<(Clarity, u8)>,
}

/// How easy the failure of a run is to understand: the higher, the easier.
type Clarity = fn(&Outcome) -> u8;

/// What a shrinker's runs have shown, and what they have cost.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The key of the original failure's group, once a run has repeated it.
    group: Option<String>,
    /// The outcome of the best schedule, once it has run.
    outcome: Option<Outcome>,
    original_hash: Option<TraceHash>,
    reruns: u32,
    steps: u64,
}

impl<S: Schedule> Shrinker<S> {
    /// Returns whether the original schedule has failed again, and has left room for other runs.
    fn search(&mut self) -> bool {
        if S::SHRINK_RUNS_ORIGINAL
            || self.attempt_by(self.best.clone(), |it, _| it.run(RunFor::QuickVerdict).ok())
                && !self.is_over()
        {
            S::shrink(self);
        }
        self.progress.outcome.is_some() && (self.progress.reruns > 1 || !self.is_over())
    }
}

impl<S: Clone + PartialEq> Shrinker<S> {
    /// The outcome of the best schedule, once it has run.
    #[doc(hidden)]
    pub fn outcome(&self) -> Option<&Outcome> {
        self.progress.outcome.as_ref()
    }

    /// From now on, takes no candidate whose failure is less clear than the best schedule's.
    #[doc(hidden)]
    pub fn prefer(&mut self, clarity: Clarity) {
        self.clarity = Some((clarity, self.outcome().map_or(0, clarity)));
    }

    /// Whether a limit is reached. No attempt succeeds from then on.
    pub fn is_over(&self) -> bool {
        self.progress.reruns >= self.limits.reruns
            || self.progress.steps >= self.limits.steps
            || self.end.is_due()
    }

    /// Runs a candidate, and takes it if it fails in the same way.
    pub fn attempt(&mut self, candidate: S) -> bool {
        self.attempt_by(candidate, self.run)
    }

    /// Like [`Shrinker::attempt`], with another way to run the candidate.
    #[doc(hidden)]
    pub fn attempt_by(
        &mut self,
        candidate: S,
        run: impl FnOnce(&Arc<S>, &Failure) -> Option<Outcome>,
    ) -> bool {
        if self.is_over() {
            return false;
        }
        self.progress.reruns += 1;
        let candidate = Arc::new(candidate);
        // A schedule that cannot be run does not fail, so it is no candidate.
        let Some(outcome) = run(&candidate, &self.failure) else { return false };
        self.progress.steps += outcome.events;
        let group = outcome.group(self.group);
        // The first run is that of the original schedule, and tells the group.
        let is_the_same = |other: &Failure| {
            other.violation == self.failure.violation
                && (self.progress.group.is_none() || group == self.progress.group)
        };
        let Some(failure) = outcome.failure.clone().filter(is_the_same) else { return false };
        if let Some((clarity, best)) = &mut self.clarity {
            let own = clarity(&outcome);
            if own < *best {
                return false;
            }
            *best = own;
        }
        self.progress.group = group;
        self.progress.original_hash.get_or_insert(outcome.trace_hash);
        self.failure = failure;
        self.progress.outcome = Some(outcome);
        self.best = Arc::unwrap_or_clone(candidate);
        true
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
        let took_effect =
            self.progress.outcome.as_mut().map(|it| std::mem::take(&mut it.took_effect));
        let mut took_effect = took_effect.into_iter().flatten();
        let faults = self.faults;
        self.attempt_with(|it| faults(it).retain(|_| took_effect.next().unwrap_or(true)));
        self.remove_from(faults);
    }

    /// Makes each fault as short as it can.
    pub fn shorten_faults(&mut self) {
        let faults = self.faults;
        for index in 0..faults(&mut self.best).len() {
            for by in [10, 2] {
                while self.attempt_with(|plan| shorten(&mut faults(plan)[index].fault, by)) {}
            }
        }
    }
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

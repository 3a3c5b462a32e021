//! Wraps a type that has the released traits in one that has today's.

use std::borrow::Cow;
use std::io;
use std::ops::{Deref, RangeInclusive};
use std::path::Path;
use std::sync::Arc;

use quorate_history::Error;
use serde::{Deserialize, Serialize};

use super::traits as old;
use crate::campaign::subject::{Describe, Guide, RunFor, Schedule, Shrink, Store, Subject};
use crate::campaign::{
    BranchPoint, Counted, Coverage, Expected, Failure, Fork, Happening, Limits, LineHits, Outcome,
    Program, RunName, RunRequest, ShrinkLimits, Shrinker, Size, SourceCoverage,
};
use crate::trace::TraceEvent;
use crate::{NodeId, ScheduledFault, Seed};

/// A pointer to a released subject.
pub(super) struct SubjectAdapter<P>(pub(super) P);

/// A released schedule.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Adapter<S>(pub(super) Arc<S>);

impl<S: Clone> Adapter<S> {
    pub(crate) fn new(schedule: S) -> Adapter<S> {
        Adapter(Arc::new(schedule))
    }

    pub(crate) fn into_inner(self) -> S {
        Arc::unwrap_or_clone(self.0)
    }
}

impl<P: Deref<Target: old::Subject> + Send + Sync> Subject for SubjectAdapter<P> {
    type Schedule = ScheduleOf<P>;

    fn name(&self) -> &str {
        old::Subject::name(&*self.0)
    }

    fn schedule(&self, seed: Seed) -> Self::Schedule {
        Adapter::new(old::Subject::schedule(&*self.0, seed))
    }

    fn digest(&self) -> String {
        old::Subject::digest(&*self.0)
    }

    fn must_reach(&self) -> Vec<String> {
        old::Subject::must_reach(&*self.0)
    }

    fn limits(&self) -> Limits {
        old::Subject::limits(&*self.0)
    }

    fn hang_factor(&self, seed: Seed) -> u32 {
        old::Subject::hang_factor(&*self.0, seed)
    }

    fn guide(&self) -> Option<&dyn Guide<Self::Schedule>> {
        old::Subject::is_guided(&*self.0).then_some(self)
    }
}

type ScheduleOf<P> = Adapter<<<P as Deref>::Target as old::Subject>::Schedule>;

impl<P: Deref<Target: old::Subject>> Guide<ScheduleOf<P>> for SubjectAdapter<P> {
    fn fork(&self, parent: &ScheduleOf<P>, fork: &Fork, seed: Seed) -> Option<ScheduleOf<P>> {
        old::Subject::fork(&*self.0, &parent.0, fork, seed).map(Adapter::new)
    }

    fn shares_any_start(&self) -> bool {
        old::Subject::shares_any_start(&*self.0)
    }

    fn source_coverage(&self, hits: &LineHits) -> SourceCoverage {
        old::Subject::source_coverage(&*self.0, hits)
    }

    fn coverage(&self, program: &str, is_reached: &dyn Fn(u64) -> bool) -> Option<Coverage> {
        old::Subject::coverage(&*self.0, program, is_reached)
    }
}

impl<S: old::Schedule> Schedule for Adapter<S> {
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<Outcome, Error> {
        match purpose {
            RunFor::Verdict | RunFor::Trace => S::try_run(&self.0, purpose.options()),
            RunFor::QuickVerdict => S::rerun(&self.0).map_err(Error::new),
            RunFor::Search { common } => S::try_explore_shared(&self.0, common),
            RunFor::Shrinking { failure } => S::run_candidate(&self.0, failure).map_err(Error::new),
            RunFor::Report { twins } => {
                S::run_traced(&self.0, &Vec::from_iter(twins.iter().map(|twin| &*twin.0)))
            }
            RunFor::Comparison => S::run_twin(&self.0),
            RunFor::PostMortem => {
                S::run_until_error(&self.0).ok_or_else(|| Error::new("the run left no trace"))
            }
        }
    }

    /// The released method has no `None`. It declines by returning the failure's own signature.
    fn group(failure: &Failure) -> Option<String> {
        Some(S::signature(failure)).filter(|key| *key != failure.signature())
    }

    fn abridged(&self) -> Option<Self> {
        S::abridged(&self.0).map(Adapter::new)
    }

    fn delegate(
        self: &Arc<Self>,
        request: &RunRequest,
        jobs: usize,
    ) -> Option<Result<Counted, Error>> {
        S::run_in_job_process(&self.0, request, jobs)
    }

    fn checkpoints(&self) -> Vec<(Seed, BranchPoint)> {
        S::checkpoints(&self.0)
    }

    fn drop_checkpoints() {
        S::drop_checkpoints()
    }
}

impl<S: old::Schedule> Store for Adapter<S> {
    const SUBJECT: &'static str = S::SUBJECT;
    const FORMATS: RangeInclusive<u32> = S::FORMATS;
    const FILE: &'static str = S::FILE;
    const NAMED_FILES: &'static [(&'static str, &'static str)] = S::NAMED_FILES;
    const OTHER_FILES: &'static [&'static str] = S::OTHER_FILES;

    fn origin(&self) -> (&str, Seed) {
        S::origin(&self.0)
    }

    fn run_name(&self) -> RunName {
        S::run_name(&self.0)
    }

    fn with_run_name(self, name: RunName) -> Self {
        Adapter::new(S::with_run_name(self.into_inner(), name))
    }

    fn to_text(&self, expected: &Expected) -> String {
        S::to_text(&self.0, expected)
    }

    fn saved_in(&self, folder: &Path) -> Cow<'_, Self> {
        Cow::Owned(Adapter::new(S::saved_in(&self.0, folder).into_owned()))
    }

    fn read_from(self, file: &Path) -> Self {
        Adapter::new(S::read_from(self.into_inner(), file))
    }

    fn replay_command(&self, file: &Path) -> String {
        S::replay_command(&self.0, file)
    }
}

impl<S: old::Schedule> Shrink for Adapter<S> {
    const SHRINK_RUNS_ORIGINAL: bool = S::SHRINK_RUNS_ORIGINAL;

    fn faults(&self) -> &[ScheduledFault] {
        S::faults(&self.0)
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        S::faults_mut(Arc::make_mut(&mut self.0))
    }

    fn shrink(shrinker: &mut Shrinker<Self>) {
        let mut inner = Shrinker {
            best: S::clone(&shrinker.best.0),
            failure: shrinker.failure.clone(),
            progress: std::mem::take(&mut shrinker.progress),
            limits: shrinker.limits,
            end: shrinker.end.clone(),
            run: |candidate, failure| S::run_candidate(candidate, failure).ok(),
            group: shrinker.group,
            faults: S::faults_mut,
            clarity: None,
        };
        S::shrink(&mut inner);
        shrinker.best = Adapter::new(inner.best);
        shrinker.failure = inner.failure;
        shrinker.progress = inner.progress;
    }

    fn without_one_entry(&self) -> impl Iterator<Item = (String, Self)> {
        S::without_one_entry(&self.0).map(|(entry, less)| (entry, Adapter::new(less)))
    }
}

impl<S: old::Schedule> Describe for Adapter<S> {
    const NONDETERMINISM: &'static str = S::NONDETERMINISM;

    fn size(&self) -> Size {
        S::size(&self.0)
    }

    fn describe(&self) -> Vec<String> {
        S::describe(&self.0)
    }

    fn on_clock_of(&self, run: &Outcome) -> Option<Self> {
        S::on_clock_of(&self.0, run).map(Adapter::new)
    }

    fn describe_fault(&self, fault: &ScheduledFault) -> String {
        S::with_node_names(&self.0, &S::describe_fault(&self.0, fault))
    }

    fn node_name(&self, node: NodeId) -> String {
        S::node_name(&self.0, node)
    }

    fn chronicle(trace: &[TraceEvent]) -> Vec<Happening> {
        S::chronicle(trace)
    }

    fn max_reported_steps(&self, trace: &[TraceEvent]) -> Option<usize> {
        S::max_reported_steps(&self.0, trace)
    }

    fn try_variants(
        &self,
        outcome: &Outcome,
        limits: ShrinkLimits,
        folder: &Path,
        program: &Program,
    ) -> io::Result<Option<String>> {
        S::try_variants(&self.0, outcome, limits, folder, program)
    }
}

//! Gives the released traits to each type that has today's.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use quorate_history::Error;

use super::traits as old;
use crate::campaign::subject::{Describe, RunFor, Schedule, Shrink, Store, Subject};
use crate::campaign::{
    BranchPoint, Counted, Coverage, Expected, Failure, Fork, Happening, Limits, LineHits, Outcome,
    Program, RunName, RunOptions, RunRequest, ShrinkLimits, Shrinker, Size, SourceCoverage,
};
use crate::trace::TraceEvent;
use crate::{NodeId, ScheduledFault, Seed};

impl<S: Subject> old::Subject for S {
    type Schedule = <S as Subject>::Schedule;

    fn name(&self) -> &str {
        <S as Subject>::name(self)
    }

    fn schedule(&self, seed: Seed) -> Self::Schedule {
        <S as Subject>::schedule(self, seed)
    }

    fn digest(&self) -> String {
        <S as Subject>::digest(self)
    }

    fn must_reach(&self) -> Vec<String> {
        <S as Subject>::must_reach(self)
    }

    fn limits(&self) -> Limits {
        <S as Subject>::limits(self)
    }

    fn hang_factor(&self, seed: Seed) -> u32 {
        <S as Subject>::hang_factor(self, seed)
    }

    fn is_guided(&self) -> bool {
        self.guide().is_some()
    }

    fn fork(&self, parent: &Self::Schedule, fork: &Fork, seed: Seed) -> Option<Self::Schedule> {
        self.guide()?.fork(parent, fork, seed)
    }

    fn shares_any_start(&self) -> bool {
        self.guide().is_some_and(|guide| guide.shares_any_start())
    }

    fn source_coverage(&self, hits: &LineHits) -> SourceCoverage {
        self.guide().map(|guide| guide.source_coverage(hits)).unwrap_or_default()
    }

    fn coverage(&self, program: &str, is_reached: &dyn Fn(u64) -> bool) -> Option<Coverage> {
        self.guide()?.coverage(program, is_reached)
    }
}

impl<S: Schedule> old::Schedule for S {
    const SUBJECT: &'static str = <S as Store>::SUBJECT;
    const FORMATS: RangeInclusive<u32> = <S as Store>::FORMATS;
    const FILE: &'static str = <S as Store>::FILE;
    const NAMED_FILES: &'static [(&'static str, &'static str)] = <S as Store>::NAMED_FILES;
    const OTHER_FILES: &'static [&'static str] = <S as Store>::OTHER_FILES;
    const SHRINK_RUNS_ORIGINAL: bool = <S as Shrink>::SHRINK_RUNS_ORIGINAL;
    const NONDETERMINISM: &'static str = <S as Describe>::NONDETERMINISM;

    fn origin(&self) -> (&str, Seed) {
        <S as Store>::origin(self)
    }

    fn run_name(&self) -> RunName {
        <S as Store>::run_name(self)
    }

    fn with_run_name(self, name: RunName) -> Self {
        <S as Store>::with_run_name(self, name)
    }

    fn run(self: &Arc<Self>, options: RunOptions) -> Result<Outcome, String> {
        Schedule::run(self, options.into()).map_err(|error| error.to_string())
    }

    fn try_run(self: &Arc<Self>, options: RunOptions) -> Result<Outcome, Error> {
        Schedule::run(self, options.into())
    }

    fn explore(self: &Arc<Self>, common: BTreeSet<u64>) -> Result<Outcome, String> {
        old::Schedule::try_explore(self, common).map_err(|error| error.to_string())
    }

    fn try_explore(self: &Arc<Self>, common: BTreeSet<u64>) -> Result<Outcome, Error> {
        Schedule::run(self, RunFor::Search { common: &Arc::new(common) })
    }

    fn try_explore_shared(self: &Arc<Self>, common: &Arc<BTreeSet<u64>>) -> Result<Outcome, Error> {
        Schedule::run(self, RunFor::Search { common })
    }

    fn run_in_job_process(
        self: &Arc<Self>,
        request: &RunRequest,
        jobs: usize,
    ) -> Option<Result<Counted, Error>> {
        self.delegate(request, jobs)
    }

    fn checkpoints(&self) -> Vec<(Seed, BranchPoint)> {
        <S as Schedule>::checkpoints(self)
    }

    fn run_until_error(self: &Arc<Self>) -> Option<Outcome> {
        Schedule::run(self, RunFor::PostMortem).ok()
    }

    fn abridged(&self) -> Option<Self> {
        <S as Schedule>::abridged(self)
    }

    fn faults(&self) -> &[ScheduledFault] {
        <S as Shrink>::faults(self)
    }

    fn faults_mut(&mut self) -> &mut Vec<ScheduledFault> {
        <S as Shrink>::faults_mut(self)
    }

    fn to_text(&self, expected: &Expected) -> String {
        <S as Store>::to_text(self, expected)
    }

    fn saved_in(&self, folder: &Path) -> Cow<'_, Self> {
        <S as Store>::saved_in(self, folder)
    }

    fn read_from(self, file: &Path) -> Self {
        <S as Store>::read_from(self, file)
    }

    fn size(&self) -> Size {
        <S as Describe>::size(self)
    }

    fn describe(&self) -> Vec<String> {
        <S as Describe>::describe(self)
    }

    fn on_clock_of(&self, run: &Outcome) -> Option<Self> {
        <S as Describe>::on_clock_of(self, run)
    }

    fn describe_fault(&self, fault: &ScheduledFault) -> String {
        <S as Describe>::describe_fault(self, fault)
    }

    fn node_name(&self, node: NodeId) -> String {
        <S as Describe>::node_name(self, node)
    }

    fn shrink(shrinker: &mut Shrinker<Self>) {
        <S as Shrink>::shrink(shrinker)
    }

    fn rerun(self: &Arc<Self>) -> Result<Outcome, String> {
        Schedule::run(self, RunFor::QuickVerdict).map_err(|error| error.to_string())
    }

    fn run_traced(self: &Arc<Self>, next: &[&Self]) -> Result<Outcome, Error> {
        Schedule::run(self, RunFor::Report { twins: next })
    }

    fn run_twin(self: &Arc<Self>) -> Result<Outcome, Error> {
        Schedule::run(self, RunFor::Comparison)
    }

    fn drop_checkpoints() {
        <S as Schedule>::drop_checkpoints()
    }

    fn run_candidate(self: &Arc<Self>, failure: &Failure) -> Result<Outcome, String> {
        Schedule::run(self, RunFor::Shrinking { failure }).map_err(|error| error.to_string())
    }

    fn without_one_entry(&self) -> impl Iterator<Item = (String, Self)> {
        <S as Shrink>::without_one_entry(self)
    }

    fn chronicle(trace: &[TraceEvent]) -> Vec<Happening> {
        <S as Describe>::chronicle(trace)
    }

    fn max_reported_steps(&self, trace: &[TraceEvent]) -> Option<usize> {
        <S as Describe>::max_reported_steps(self, trace)
    }

    fn try_variants(
        &self,
        outcome: &Outcome,
        limits: ShrinkLimits,
        folder: &Path,
        program: &Program,
    ) -> io::Result<Option<String>> {
        <S as Describe>::try_variants(self, outcome, limits, folder, program)
    }

    fn signature(failure: &Failure) -> String {
        S::group(failure).unwrap_or_else(|| failure.signature())
    }

    fn replay_command(&self, file: &Path) -> String {
        <S as Store>::replay_command(self, file)
    }
}

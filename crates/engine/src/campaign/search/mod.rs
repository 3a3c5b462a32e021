//! The guided search: a coverage-guided fuzzer whose inputs are runs.
//!
//! A run reports its [features](Feature). The [corpus](self::corpus) keeps the runs that had rare
//! ones, with the branch points at which they appeared. A later run repeats such a run up to a
//! branch point, and goes on from there with another seed. This module plans each run:
//!
//! 1. The [budgets](self::budget) say which kind of feature gets the run.
//! 2. The corpus draws a branch point of that kind, by its power schedule. The branch point of an
//!    aimed fault comes from the [table of fault points](self::point_table) instead.
//! 3. A run without one is unguided. It shares only the start of the system with an earlier run,
//!    or starts the system anew.
//!
//! A run is planned from the results of the runs that lie [some distance](self::window) before it,
//! whichever have ended meanwhile. So the runs do not depend on the number of threads.
//!
//! This part knows nothing of Linux. It works for any subject that reports features and has a
//! `Guide`, which forks its schedules. That of `quorate run` is in
//! `crates/linux/run/src/cluster/fork_plan.rs`. `docs/concepts/search.md` says what a user sees.
//!
//! # The idea
//!
//! Suppose that a bug needs four steps, and random faults take each one time in twenty. A run from
//! a fresh start then takes all four one time in 160,000. A campaign that notices each step, and
//! goes on from there, needs about 80 runs. It can do so because a run is deterministic: repeating
//! its schedule up to some time restores its exact state.
//!
//! | in a fuzzer | here |
//! | --- | --- |
//! | an input | a *lineage*: a seed, and the forks that have led on from its run |
//! | an edge of coverage | a *feature*, such as a block of code or a state of a file |
//! | an entry of the corpus | a run with the *branch point* at which it had a rare feature |
//! | a mutation | a *fork*, which goes on from a branch point with another seed |
//! | a random input | an *unguided run*, which shares at most the start of the system |
//!
//! A *soak run* is a fork without faults, whose clients are busy or idle for long.
//!
//! # Rules that hold throughout
//!
//! - A campaign is deterministic. Costs are steps, never seconds, and no decision uses floating
//!   point. So a first seed gives the same runs with any number of jobs, and after a resume.
//! - A checkpoint is only a shortcut. The search does not know which checkpoints exist.
//! - The state is plain data. A campaign's record stores lineages, not schedules, so a change of a
//!   subject's draws changes what a stored corpus means. Repro files are not affected. A field that
//!   has been renamed keeps its old name in records.
//!
//! # Starts
//!
//! An unguided run boots the system afresh only if the budget for starts can pay for it. Otherwise
//! it reuses the latest compatible start, which is the likeliest to have a checkpoint. For
//! `quorate run`, a start is compatible if it has the same commands of a test template, and the
//! cluster file does not use `{seed}`. The run takes over that start's variables and numbers of
//! processors. Only the first few runs, planned before the cost of a start is known, need the same
//! variables.
//!
//! # How to judge a change
//!
//! No constant of the search has a measurement of its own. They were chosen by judgement, and the
//! whole was tuned with two planted bugs: one behind five rare steps, and one after 5,000 writes.
//!
//! Judge a change by the time to a first report, not by the number of runs or features. Luck
//! dominates one campaign, so compare several first seeds. Easy bugs must not get slower.
//!
//! - `campaign/tests/searches.rs` searches a chain of rare steps without any process.
//! - `crates/linux/tests/programs/search.rs` searches small C programs.
//! - `benches/compare_builds.py` compares two builds.
//!
//! A change that is meant to keep the behaviour must leave `searches` in a record as it was.

mod budget;
pub(super) mod corpus;
mod point_table;
pub(super) mod shared_searches;
mod window;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use self::budget::{Budgets, PendingRun};
use self::corpus::{Corpus, Lineage};
use self::point_table::PointTable;
use self::window::Window;
use super::outcome::calls::CallTable;
use super::seeds::seed_queue::Task;
use super::subject::{Guide, Subject};
use super::{
    BranchPoint, Coverage, Failure, Feature, FeatureKind, Fork, LineHits, NO_CHECK, Outcome,
    PointClass, PointCounts, PointsOfRun, RunName, SourceCoverage,
};
use crate::{Nanos, NoiseSeed, Seed, Stream};

/// New starts of the system may use one in this many of the campaign's steps. See
/// [`Search::can_afford_new_start`].
const STEPS_PER_START_STEP: u64 = 8;
/// Each of the first `RUNS_WITH_START_CREDIT` runs allows them `START_CREDIT_STEPS` more. Python
/// takes about as many to start, and all of the credit is used up within some seconds. That gives
/// it about a hundred starts, enough for a bug that one start in twenty has. The credit comes run
/// by run, so that a large program does not begin by booting again and again.
const START_CREDIT_STEPS: u64 = 500;
const RUNS_WITH_START_CREDIT: u64 = 200;
/// A run looks for a start that suits it among this many, since each try builds a schedule.
const MAX_STARTS_KEPT: usize = 16;
/// One in this many runs for work or age is a soak run. The others inject faults into the state
/// that a soak run has built up.
const SOAK_ONE_IN: u64 = 3;
/// A soak run may add the campaign's steps so far, divided by these. So a short campaign has only
/// short ones. An idle system needs fewer steps than a busy one to grow older.
const BUSY_SOAK_DIVISOR: u64 = 6;
const IDLE_SOAK_DIVISOR: u64 = 16;
/// The most steps that one soak run adds to its parent's. Runs are counted in order, so a long one
/// holds up those after it. The subject limits the sum over a whole lineage.
const MAX_STEPS_ADDED_BY_SOAK: u64 = 400_000;
/// For its [penalty](budget::penalty), each earlier attempt at a pair of a point and a fault counts as
/// this many hits of a feature. So the second round has half of the budget, and the fifth an eighth.
const HITS_PER_ATTEMPT: u64 = 4;
/// The curve of discoveries has at most this many points, so that a record stays small.
const MAX_DISCOVERY_SAMPLES: usize = 256;

/// The state of one scenario's search, as plain data that can be saved and pooled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    /// The number of runs that were counted.
    runs: u64,
    /// The runs that come after those.
    planned: VecDeque<PlannedRun>,
    /// The number of forks that were planned so far.
    #[serde(default)]
    forks: u64,
    /// Long runs that are planned further ahead, by their indexes.
    #[serde(default)]
    postponed: BTreeMap<u64, PlannedRun>,
    /// One run in this many is [independent](window::is_independent). It is 0 until the cost of a
    /// start is known, and never changes afterwards.
    #[serde(default)]
    independent_interval: u64,
    corpus: Corpus,
    #[serde(default, skip_serializing_if = "PointTable::is_empty")]
    fault_points: PointTable,
    #[serde(default, skip_serializing_if = "CallTable::is_empty")]
    calls: CallTable,
    /// The latest seeds that have started the system, each with the point at which it was up.
    starts: Vec<(Seed, BranchPoint)>,
    /// What all starts have cost, in steps.
    #[serde(default)]
    start_steps: u64,
    #[serde(rename = "accounts")]
    budgets: Budgets,
    /// The number of runs, and of the features that were known after them.
    discovered: Vec<(u64, u64)>,
    programs: BTreeSet<String>,
    coverage: Vec<Coverage>,
    #[serde(default)]
    line_hits: LineHits,
    #[serde(default)]
    sources: SourceCoverage,
    /// The names of the runs that have failed, by their own seeds.
    #[serde(default)]
    names: BTreeMap<Seed, RunName>,
    /// The last run that has failed, until it is taken.
    #[serde(skip)]
    pub(crate) failed: Option<(Lineage, RunName, Failure)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PlannedRun {
    lineage: Lineage,
    /// See [`budget::penalty`].
    #[serde(rename = "price")]
    penalty: u64,
}

impl PlannedRun {
    fn unguided(lineage: Lineage) -> PlannedRun {
        PlannedRun { lineage, penalty: 1 }
    }

    /// The same fork with the future of another seed, or a new start if the subject refuses that.
    fn with_seed(self, seed: Seed, subject: &impl Subject) -> PlannedRun {
        let lineage = self.lineage.with_own_seed(seed);
        let may_be_refused = lineage != self.lineage && self.kind() == FeatureKind::Start;
        if may_be_refused && !has_schedule(&lineage, subject) {
            return PlannedRun::unguided(Lineage::of(seed));
        }
        PlannedRun { lineage, ..self }
    }

    /// The kind whose budget it uses.
    fn kind(&self) -> FeatureKind {
        self.lineage.kind()
    }

    fn as_pending(&self) -> PendingRun {
        let soak_steps = self.lineage.last_fork().and_then(Fork::soak_steps);
        PendingRun { kind: self.kind(), soak_steps, penalty: self.penalty }
    }
}

/// A planned run, and how long it may take.
#[derive(Debug)]
pub(crate) struct Forecast {
    pub(crate) lineage: Lineage,
    /// The steps that are expected after its branch point.
    pub(crate) own_steps: u64,
    /// Those of the mean run so far.
    pub(crate) mean_steps: u64,
}

/// What the search needs of a run's outcome.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Observed {
    pub(crate) features: Vec<Feature>,
    fault_points: PointsOfRun,
    programs: Vec<String>,
    line_hits: LineHits,
    pub(crate) steps: u64,
}

impl Observed {
    /// The ids of its features and lines.
    pub(crate) fn ids(&self) -> Vec<u64> {
        self.features.iter().map(|it| it.id).chain(self.line_hits.ids.iter().copied()).collect()
    }

    /// A run that has failed, or has tested nothing, offers no branch points: its forks would mostly
    /// end in the same way. Its features still count as seen.
    pub(crate) fn take(outcome: &mut Outcome, has_failed: bool) -> Observed {
        let mut features = std::mem::take(&mut outcome.features);
        if has_failed || outcome.empty.is_some_and(|why| why != NO_CHECK) {
            features.iter_mut().for_each(|feature| feature.moment = None);
            outcome.visited.fault_points.passed.clear();
        }
        Observed {
            features,
            fault_points: std::mem::take(&mut outcome.visited.fault_points),
            programs: std::mem::take(&mut outcome.programs),
            line_hits: std::mem::take(&mut outcome.visited.line_hits),
            steps: outcome.events,
        }
    }
}

impl Search {
    /// The number of different features that the runs have had.
    #[must_use]
    pub fn features(&self) -> u64 {
        self.corpus.len()
    }

    /// How many pairs of a fault point and a fault it knows, and has not tried.
    #[must_use]
    pub fn fault_points(&self) -> PointCounts {
        self.fault_points.counts()
    }

    /// The calls that its runs have made, and the faults that those have met.
    #[doc(hidden)]
    #[must_use]
    pub fn calls(&self) -> &CallTable {
        &self.calls
    }

    /// Samples of the number of runs, and of the features that were known after them. The last is
    /// that of the last run with a new feature.
    #[must_use]
    pub fn discovered(&self) -> &[(u64, u64)] {
        &self.discovered
    }

    /// How many runs have had no new feature since the last one that had.
    #[must_use]
    pub fn runs_since_discovery(&self) -> u64 {
        self.runs.saturating_sub(self.discovered.last().map_or(0, |(runs, _)| *runs))
    }

    /// What [`Guide::coverage`] said when the campaign last ended.
    #[must_use]
    pub fn coverage(&self) -> &[Coverage] {
        &self.coverage
    }

    /// What had run of the project's own files when the campaign last ended.
    #[doc(hidden)]
    #[must_use]
    pub fn sources(&self) -> &SourceCoverage {
        &self.sources
    }

    /// The name of a run that has failed, which a [report](super::Finding) lists by this seed.
    #[must_use]
    pub fn name_of_failed(&self, seed: Seed) -> Option<RunName> {
        self.names.get(&seed).copied()
    }

    /// The part that other shards need, to pool it while the campaign goes on.
    #[doc(hidden)]
    #[must_use]
    pub fn for_other_shards(&self) -> Search {
        let LineHits { programs, ids, .. } = self.line_hits.clone();
        Search {
            corpus: self.corpus.clone(),
            fault_points: self.fault_points.clone(),
            budgets: self.budgets.clone(),
            programs: self.programs.clone(),
            line_hits: LineHits { programs, ids, ..LineHits::default() },
            ..Search::default()
        }
    }

    /// Like [`Search::pool`], in the running search of the shard with this number.
    pub(crate) fn pool_in_shard(&mut self, number: u64, other: &Search) {
        self.pool(other);
        // A run that is under way may or may not report what has just become common. So all that
        // would follow from such a report is taken over too.
        self.budgets.open_kinds_of(&other.budgets);
        self.line_hits.programs.extend(other.line_hits.programs.iter().cloned());
        self.corpus.attempt_offset = Stream::new(NoiseSeed(number), "attempts", 0, 0).next_u64();
    }

    /// Adds what another search of the same scenario has learnt.
    pub fn pool(&mut self, other: &Search) {
        self.corpus.pool(&other.corpus, self.runs);
        self.fault_points.pool(&other.fault_points);
        self.calls.pool(&other.calls);
        self.programs.extend(other.programs.iter().cloned());
        // The ids hold only for one build. Scripts may have changed, so their lines are left out.
        self.line_hits.ids.extend(&other.line_hits.ids);
        self.sources.add(&other.sources);
        for (seed, name) in &other.names {
            self.names.entry(*seed).or_insert(*name);
        }
        for theirs in &other.coverage {
            match self.coverage.iter_mut().find(|own| own.program == theirs.program) {
                Some(own) => {
                    let unreached = BTreeSet::from_iter(&theirs.unreached);
                    own.unreached.retain(|name| unreached.contains(name));
                }
                None => self.coverage.push(theirs.clone()),
            }
        }
    }

    /// Goes on after `runs` runs, and plans the next ones. Saved plans hold only if the campaign
    /// resumes where the search has stopped.
    pub(crate) fn resume_after(
        &mut self,
        runs: u64,
        subject: &impl Subject,
        seed_of: impl Fn(u64) -> Seed,
    ) {
        if self.runs != runs {
            self.runs = runs;
            self.planned.clear();
            self.postponed.clear();
        }
        self.corpus.refresh_all();
        self.plan_ahead(subject, seed_of);
    }

    /// The number of runs that were counted.
    pub(crate) fn runs(&self) -> u64 {
        self.runs
    }

    /// The lineage of the run that comes `ahead` runs after the counted ones, if it is planned.
    pub(crate) fn planned(&self, ahead: u64) -> Option<&Lineage> {
        self.planned.get(ahead as usize).map(|run| &run.lineage)
    }

    /// The run of a task, if it is planned and not counted.
    pub(crate) fn forecast(&self, task: Task) -> Option<Forecast> {
        let near = self.planned(task.index.checked_sub(self.runs)?);
        let planned = near.or(self.postponed.get(&task.index).map(|run| &run.lineage)).cloned();
        let lineage =
            planned.or(self.is_independent(task.index).then(|| Lineage::of(task.seed)))?;
        let own_steps = self.expected_steps(&lineage);
        Some(Forecast { lineage, own_steps, mean_steps: self.window().mean_steps() })
    }

    /// The indexes that have a [forecast](Search::forecast), at least up to `last`.
    pub(crate) fn planned_indexes(&self, last: u64) -> impl Iterator<Item = u64> {
        let end = self.runs + self.planned.len() as u64;
        let independent = window::independent_indexes(end..=last, self.independent_interval);
        (self.runs..end).chain(self.postponed.keys().copied()).chain(independent)
    }

    /// Whether an id is one of the [common ones](Search::common_features).
    pub(crate) fn is_common(&self, id: u64) -> bool {
        self.corpus.common().contains(&id) || self.line_hits.ids.contains(&id)
    }

    /// The ids of the features and lines that runs need not report any more.
    pub(crate) fn common_features(&self) -> BTreeSet<u64> {
        self.corpus.common() | &self.line_hits.ids
    }

    /// Asks the subject which functions the features of all runs cover.
    pub(crate) fn update_coverage<S>(&mut self, guide: &dyn Guide<S>) {
        let of_program = |program: &String| guide.coverage(program, &|id| self.corpus.has(id));
        self.coverage = self.programs.iter().filter_map(of_program).collect();
        self.sources = guide.source_coverage(&self.line_hits);
    }

    /// Learns from the first of the planned runs, which has ended. Returns its lineage.
    pub(crate) fn count(&mut self, observed: Observed) -> Option<Lineage> {
        let run = self.planned.pop_front()?;
        let Observed { mut features, programs, line_hits, steps, .. } = observed;
        if run.lineage.is_new_start() {
            let start = features.iter().find(|feature| feature.kind == FeatureKind::Start);
            if let Some(point) = start.and_then(|feature| feature.moment) {
                self.starts.push((run.lineage.root, point));
                self.starts.drain(..self.starts.len().saturating_sub(MAX_STARTS_KEPT));
                self.start_steps = self.start_steps.saturating_add(cost_of_start(point));
            }
        }
        features.retain(|feature| feature.kind != FeatureKind::Start);
        for feature in &features {
            self.budgets.open(feature.kind);
        }
        let cost = budget::cost_of_run(steps, self.inherited_steps(&run.lineage));
        self.budgets.spend(run.kind(), cost, run.penalty);
        self.programs.extend(programs);
        self.line_hits.add(line_hits);
        self.runs += 1;
        if self.corpus.learn(self.runs, &run.lineage, &features) {
            self.note_discovery();
        }
        Some(run.lineage)
    }

    /// Learns the fault points of the run that was counted last.
    fn learn_points<S>(&mut self, guide: &dyn Guide<S>, lineage: &Lineage, points: PointsOfRun) {
        self.calls.pool(&points.calls);
        self.fault_points.learn(lineage, points, guide);
        for class in self.fault_points.classes() {
            self.budgets.open(class.kind());
        }
    }

    /// Notes whether the run that was counted last has failed.
    pub(crate) fn note_failure(&mut self, lineage: &Lineage, failure: Option<(RunName, &Failure)>) {
        self.names.extend(failure.map(|(name, _)| (lineage.own_seed(), name)));
        self.failed = failure.map(|(name, failure)| (lineage.clone(), name, failure.clone()));
    }

    /// How many of a run's steps repeat its parent's, or belong to the start, which has a budget of
    /// its own. The first forks were planned before the length of their start was known, so their
    /// branch points say 0. A run that interrupts the start pays for the rest of it.
    fn inherited_steps(&self, lineage: &Lineage) -> u64 {
        let forked_at = lineage.last_fork().map_or(0, |fork| fork.moment.step);
        if lineage.kind() == FeatureKind::StartPoints {
            return forked_at;
        }
        let start = self.starts.iter().rfind(|(root, _)| *root == lineage.root);
        forked_at.max(start.map_or(0, |(_, point)| point.step))
    }

    fn note_discovery(&mut self) {
        if self.discovered.len() == MAX_DISCOVERY_SAMPLES {
            self.discovered = self.discovered.iter().copied().step_by(2).collect();
        }
        self.discovered.push((self.runs, self.corpus.len()));
    }

    /// Plans as many runs as may be under way. `seed_of` has the seed of each number.
    pub(crate) fn plan_ahead(&mut self, subject: &impl Subject, seed_of: impl Fn(u64) -> Seed) {
        if let (0, Some((_, up))) = (self.independent_interval, self.starts.last()) {
            let other_steps = cost_of_start(*up).saturating_mul(STEPS_PER_START_STEP);
            self.independent_interval = self.window().independent_interval(other_steps);
        }
        while (self.planned.len() as u64) < self.window().width() {
            let index = self.runs + self.planned.len() as u64;
            let next = match self.postponed.remove(&index) {
                Some(run) => run,
                None if self.is_independent(index) => {
                    PlannedRun::unguided(Lineage::of(seed_of(index)))
                }
                None => self.plan_short_run(index, subject, &seed_of),
            };
            self.planned.push_back(next);
        }
    }

    /// Plans the run with this index. Any that would hold up the runs after it is postponed, and
    /// another is drawn in its place.
    fn plan_short_run(
        &mut self,
        index: u64,
        subject: &impl Subject,
        seed_of: impl Fn(u64) -> Seed,
    ) -> PlannedRun {
        let mut seed = seed_of(index);
        loop {
            let new_start = || PlannedRun::unguided(Lineage::of(seed));
            let mut run = self.plan_fork(subject, seed).unwrap_or_else(new_start);
            if let Some(fork) = run.lineage.last_fork_mut() {
                fork.number = Some(self.forks);
                self.forks = self.forks.saturating_add(1);
            }
            let Some(later) = self.later_index(index, &run.lineage) else {
                return run.with_seed(seed_of(index), subject);
            };
            // No run will be drawn for the later index, so its seed is free for the next draw.
            seed = seed_of(later);
            self.postponed.insert(later, run.with_seed(seed, subject));
        }
    }

    /// The last free index after this one that is within the distance for a run. The job that gets
    /// the run may have no checkpoint, so the steps that it inherits after the start count too.
    fn later_index(&self, index: u64, lineage: &Lineage) -> Option<u64> {
        let start_steps = self.starts.last().map_or(0, |(_, up)| up.step);
        let replay_steps = lineage.inherited_steps().saturating_sub(start_steps);
        let steps = self.expected_steps(lineage).saturating_add(replay_steps);
        let last = self.runs.saturating_add(self.window().distance_for(steps));
        let is_free = |it: &u64| !self.postponed.contains_key(it) && !self.is_independent(*it);
        (index + 1..=last).rfind(is_free)
    }

    fn expected_steps(&self, lineage: &Lineage) -> u64 {
        let soak_steps = lineage.last_fork().and_then(Fork::soak_steps);
        soak_steps.or(self.budgets.mean_steps(lineage.kind())).unwrap_or(self.window().mean_steps())
    }

    fn is_independent(&self, index: u64) -> bool {
        window::is_independent(index, self.independent_interval)
    }

    fn window(&self) -> Window {
        Window { runs: self.runs, steps: self.budgets.total_steps() }
    }

    /// The runs that are planned, and whose costs are not known yet.
    fn pending(&self) -> impl Iterator<Item = &PlannedRun> {
        self.planned.iter().chain(self.postponed.values())
    }

    /// Plans the run of a seed as a fork of an earlier one; `None` if it has to start the system.
    fn plan_fork(&mut self, subject: &impl Subject, seed: Seed) -> Option<PlannedRun> {
        let pending = Vec::from_iter(self.pending().map(PlannedRun::as_pending));
        let Some(kind) = self.budgets.least_used(&pending) else {
            return self.share_planned_start(subject, seed).map(PlannedRun::unguided);
        };
        let chance = &mut Stream::new(NoiseSeed(seed.0), "search", 0, 0);
        if let Some(class) = PointClass::of(kind) {
            return self.plan_aimed_run(class, seed, chance);
        }
        let soak_steps = self.draw_soak_steps(kind, chance);
        if let Some(choice) = self.corpus.choose(kind, chance) {
            let fork = Fork::new(kind, choice.point, choice.attempt, soak_steps);
            let lineage = choice.parent.forked(Fork { is_first: choice.is_first, ..fork }, seed);
            let penalty = budget::penalty(kind, choice.hits, self.runs);
            return Some(PlannedRun { lineage, penalty });
        }
        if kind == FeatureKind::Start && self.can_afford_new_start() {
            return None;
        }
        // The run is unguided, or its kind has no rare feature, so it branches off at a start. The
        // latest start is the likeliest to have a checkpoint.
        let mut lineages = self.starts.iter().rev().map(|&(root, point)| {
            Lineage::of(root).forked(Fork::new(kind, point, seed.0, soak_steps), seed)
        });
        let lineage = lineages.find(|lineage| has_schedule(lineage, subject))?;
        Some(PlannedRun { lineage, penalty: budget::penalty(kind, u64::MAX, self.runs) })
    }

    fn plan_aimed_run(
        &mut self,
        class: PointClass,
        seed: Seed,
        chance: &mut Stream,
    ) -> Option<PlannedRun> {
        let target = self.fault_points.choose(class, chance)?;
        let kind = class.kind();
        let fork = Fork::new(kind, target.at, seed.0, None);
        let hits = target.earlier_attempts.saturating_mul(HITS_PER_ATTEMPT).max(1);
        Some(PlannedRun {
            lineage: target.parent.aimed(fork, target.aim, seed),
            penalty: budget::penalty(kind, hits, self.runs),
        })
    }

    /// Until a run has ended, the cost of a start is unknown, and may be most of a short campaign.
    /// So the first runs share a start that is only planned, if the subject lets them.
    fn share_planned_start(&self, subject: &impl Subject, seed: Seed) -> Option<Lineage> {
        let point = BranchPoint { at: Nanos::ZERO, step: 0 };
        let fork = Fork::new(FeatureKind::Start, point, seed.0, None);
        self.planned_starts()
            .map(|start| start.forked(fork, seed))
            .find(|lineage| has_schedule(lineage, subject))
    }

    fn planned_starts(&self) -> impl Iterator<Item = &Lineage> {
        self.pending().map(|run| &run.lineage).filter(|lineage| lineage.is_new_start())
    }

    /// Decides whether a run is a soak run, and returns the limit of its steps if it is.
    fn draw_soak_steps(&self, kind: FeatureKind, chance: &mut Stream) -> Option<u64> {
        let divisor = match kind {
            FeatureKind::Work => BUSY_SOAK_DIVISOR,
            FeatureKind::Age => IDLE_SOAK_DIVISOR,
            _ => return None,
        };
        let steps = (self.budgets.total_steps() / divisor).min(MAX_STEPS_ADDED_BY_SOAK);
        (chance.below(SOAK_ONE_IN) == 0).then_some(steps)
    }

    /// Whether an unguided run may start the system anew.
    ///
    /// Runs that share a start share all that a program draws there: the seeds of its generators and
    /// hash tables, and its ids. The clocks differ only between starts too. But booting tests little
    /// else. With a fixed part of the steps, a small program starts for most runs, and one that is
    /// slow to boot seldom. The planned starts and this one are taken to cost as much as the latest.
    fn can_afford_new_start(&self) -> bool {
        let cost = self.starts.last().map_or(0, |(_, up)| cost_of_start(*up));
        let planned = cost.saturating_mul(self.planned_starts().count() as u64 + 1);
        let runs = self.runs + self.planned.len() as u64;
        let credit = runs.min(RUNS_WITH_START_CREDIT) * START_CREDIT_STEPS;
        let share = self.budgets.total_steps() / STEPS_PER_START_STEP;
        self.start_steps.saturating_add(planned) < credit + share
    }
}

fn has_schedule(lineage: &Lineage, subject: &impl Subject) -> bool {
    subject.guide().is_some_and(Guide::shares_any_start) || lineage.schedule(subject).is_some()
}

/// The cost, in steps, of a start that is over at this point. It has processes to create, and a
/// checkpoint to take, however few steps it has.
fn cost_of_start(up: BranchPoint) -> u64 {
    up.step.saturating_add(Fork::OVERHEAD_STEPS)
}

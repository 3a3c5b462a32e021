//! The guided search: runs go back to the moments at which rare [features](Feature) appeared, and
//! draw another future from there.
//!
//! A run is planned from the results of the runs that lie a fixed distance before it, whichever
//! have ended meanwhile. So the runs do not depend on the number of threads.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::corpus::{Corpus, Lineage};
use super::features::{Coverage, Feature, FeatureKind, Fork, Moment};
use super::seed_queue::Task;
use super::{Failure, Found, NO_CHECK, Outcome, Subject};
use crate::{Cancellation, Nanos, NoiseSeed, Seed, Stream};

/// This many runs can be under way at first, and twice the root of their number later. More would
/// delay each step of a bug that lies deep.
const MIN_RUNS_AHEAD: u64 = 4;
/// Starts of the system get one in this many steps, and so many beside: a quick one comes often.
const START_SHARE: u64 = 64;
const START_STEPS: u64 = 4_000;
/// What a run costs beside its steps, in steps.
const RUN_OVERHEAD: u64 = 500;
/// A step that a run inherits costs one in this many, since some runs are repeated from the start.
const INHERITED_SHARE: u64 = 16;
const MAX_PRICE: u64 = 8;
/// At first all features look rare, so guided runs cost more for a few times this many runs.
const LEARNING_RUNS: u64 = 16;
/// A life grows by one part in this many of the steps so far, so a short campaign has short ones.
const BUSY_SHARE: u64 = 6;
const IDLE_SHARE: u64 = 16;
const MAX_LIFE_STEPS: u64 = 400_000;
/// A blind run looks for a start that suits it among this many.
const MAX_STARTS: usize = 16;
const MAX_SAMPLES: usize = 256;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A kind's parts of the steps. Those of [`FeatureKind::Start`] go to blind runs.
fn share(kind: FeatureKind) -> u64 {
    match kind {
        FeatureKind::Start => 3,
        FeatureKind::Age => 1,
        _ => 2,
    }
}

/// The state of one scenario's search, as plain data that can be saved and pooled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    /// The number of runs that were counted.
    runs: u64,
    /// The runs that come after those.
    planned: VecDeque<Planned>,
    corpus: Corpus,
    /// The seeds whose system has started, and when it had.
    starts: Vec<(Seed, Moment)>,
    accounts: BTreeMap<FeatureKind, Account>,
    /// The number of runs, and of the features that were known after them.
    discovered: Vec<(u64, u64)>,
    programs: BTreeSet<String>,
    coverage: Vec<Coverage>,
    /// The last run that has failed, until it is taken.
    #[serde(skip)]
    failed: Option<(Lineage, Failure)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Planned {
    lineage: Lineage,
    /// How often its steps are charged to its kind. So a kind without rare features leaves most of
    /// its share to the others.
    price: u64,
}

impl Planned {
    fn kind(&self) -> FeatureKind {
        self.lineage.forks.last().map_or(FeatureKind::Start, |(fork, _)| fork.kind)
    }
}

/// What the runs of one kind have cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Account {
    runs: u64,
    steps: u64,
    charged: u64,
}

/// What the search needs of a run's outcome.
#[derive(Debug, Default)]
pub(super) struct Observed {
    features: Vec<Feature>,
    programs: Vec<String>,
    steps: u64,
}

impl Observed {
    /// No run goes back into one that has failed, since it would mostly fail in the same way.
    pub(super) fn take(outcome: &mut Outcome, has_failed: bool) -> Observed {
        let mut features = std::mem::take(&mut outcome.features);
        if has_failed || outcome.empty.is_some_and(|why| why != NO_CHECK) {
            features.iter_mut().for_each(|feature| feature.moment = None);
        }
        Observed {
            features,
            programs: std::mem::take(&mut outcome.programs),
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

    /// What [`Subject::coverage`] said when the campaign last ended.
    #[must_use]
    pub fn coverage(&self) -> &[Coverage] {
        &self.coverage
    }

    /// Adds what another search of the same scenario has learnt.
    pub fn pool(&mut self, other: &Search) {
        self.corpus.pool(&other.corpus, self.runs);
        self.programs.extend(other.programs.iter().cloned());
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

    fn count(&mut self, planned: &Planned, Observed { mut features, programs, steps }: Observed) {
        let lineage = &planned.lineage;
        let start =
            features.iter().find(|it| it.kind == FeatureKind::Start).and_then(|it| it.moment);
        self.starts.extend(start.filter(|_| lineage.forks.is_empty()).map(|it| (lineage.root, it)));
        features.retain(|feature| feature.kind != FeatureKind::Start);
        let start = self.starts.iter().rfind(|(root, _)| *root == lineage.root);
        for feature in &features {
            self.accounts.entry(feature.kind).or_default();
        }
        let inherited = lineage.forks.last().map_or(0, |(fork, _)| {
            fork.moment.step.max(start.map_or(0, |(_, moment)| moment.step))
        });
        let cost = steps.saturating_sub(inherited) + inherited / INHERITED_SHARE + RUN_OVERHEAD;
        let Account { runs, steps, charged } = self.accounts.entry(planned.kind()).or_default();
        for (sum, more) in [(runs, 1), (steps, cost), (charged, cost.saturating_mul(planned.price))]
        {
            *sum = sum.saturating_add(more);
        }
        self.programs.extend(programs);
        self.runs += 1;
        if self.corpus.learn(self.runs, lineage, &features) {
            if self.discovered.len() == MAX_SAMPLES {
                self.discovered = self.discovered.iter().copied().step_by(2).collect();
            }
            self.discovered.push((self.runs, self.corpus.len()));
        }
    }

    /// Plans as many runs as may be under way. `seed_of` has the seed of each number.
    fn plan_ahead(&mut self, subject: &impl Subject, seed_of: impl Fn(u64) -> Seed) {
        while (self.planned.len() as u64) < MIN_RUNS_AHEAD.max(2 * self.runs.isqrt()) {
            let seed = seed_of(self.runs + self.planned.len() as u64);
            let next = self
                .plan(subject, seed)
                .unwrap_or(Planned { lineage: Lineage::of(seed), price: 1 });
            self.planned.push_back(next);
        }
    }

    /// `None` if the seed is to start the system itself.
    fn plan(&mut self, subject: &impl Subject, seed: Seed) -> Option<Planned> {
        let spent = self.accounts.values().fold(0, |sum: u64, it| sum.saturating_add(it.steps));
        let Some(kind) = self.neediest_kind() else {
            // Nothing is known yet, not even what a start costs, so all share the first.
            let moment = Moment { at: Nanos::ZERO, step: 0 };
            let roots = self.planned.iter().filter(|it| it.lineage.forks.is_empty());
            let fork = Fork { kind: FeatureKind::Start, moment, attempt: seed.0, life: None };
            let mut forks = roots.map(|it| it.lineage.forked(fork, seed));
            let lineage = forks.find(|it| it.schedule(subject).is_some())?;
            return Some(Planned { lineage, price: 1 });
        };
        let chance = &mut Stream::new(NoiseSeed(seed.0), "search", 0, 0);
        let life = match kind {
            FeatureKind::Work => Some(spent / BUSY_SHARE),
            FeatureKind::Age => Some(spent / IDLE_SHARE),
            _ => None,
        };
        let life = life.filter(|_| chance.below(3) == 0).map(|steps| steps.min(MAX_LIFE_STEPS));
        let price = |runs: u64| {
            let stale = if kind.is_of_life() { 1 } else { runs.div_ceil(2).min(MAX_PRICE) };
            let early = 1 + 4 * LEARNING_RUNS / (LEARNING_RUNS + self.runs);
            if kind == FeatureKind::Start { 1 } else { stale * early }
        };
        if let Some((lineage, fork, runs)) = self.corpus.choose(kind, chance) {
            let lineage = lineage.forked(Fork { life, ..fork }, seed);
            return Some(Planned { lineage, price: price(runs) });
        } else if kind == FeatureKind::Start && self.needs_start(spent) {
            return None;
        }
        // The latest start is the likeliest to have a checkpoint.
        let fork = |(root, moment): &(Seed, Moment)| {
            Lineage::of(*root).forked(Fork { kind, moment: *moment, attempt: seed.0, life }, seed)
        };
        let lineage = self
            .starts
            .iter()
            .rev()
            .take(MAX_STARTS)
            .map(fork)
            .find(|it| it.schedule(subject).is_some())?;
        Some(Planned { lineage, price: price(u64::MAX) })
    }

    /// The kind that is furthest behind its share. Planned runs count as average ones.
    fn neediest_kind(&self) -> Option<FeatureKind> {
        let mean = |account: &Account| account.steps.checked_div(account.runs);
        let usual = self.accounts.get(&FeatureKind::Start).and_then(mean)?;
        let load = |(kind, account): &(&FeatureKind, &Account)| {
            let cost = |planned: &Planned| {
                let life = planned.lineage.forks.last().and_then(|(fork, _)| fork.life);
                life.or(mean(account)).unwrap_or(usual).saturating_mul(planned.price)
            };
            let planned = self.planned.iter().filter(|it| it.kind() == **kind).map(cost);
            planned.fold(account.charged, u64::saturating_add) / share(**kind)
        };
        self.accounts.iter().min_by_key(load).map(|(kind, _)| *kind)
    }

    /// Whether there were too few starts. Some of a run's settings differ only between them.
    fn needs_start(&self, spent: u64) -> bool {
        let planned = self.planned.iter().filter(|it| it.lineage.forks.is_empty()).count();
        let count = (self.starts.len() + planned) as u64;
        let steps =
            self.starts.last().map_or(0, |(_, moment)| moment.step.saturating_add(RUN_OVERHEAD));
        count.saturating_mul(steps) < START_STEPS + spent / START_SHARE
    }
}

/// The searches of a campaign by the names of their scenarios, which its threads share. Clones are
/// handles of the same ones.
#[derive(Clone, Debug, Default)]
pub struct Searches(Arc<(Mutex<BTreeMap<String, Search>>, Condvar)>);

impl From<BTreeMap<String, Search>> for Searches {
    fn from(searches: BTreeMap<String, Search>) -> Searches {
        Searches(Arc::new((Mutex::new(searches), Condvar::new())))
    }
}

impl Searches {
    /// Looks at the searches. The campaign's threads wait meanwhile.
    pub fn read<T>(&self, look: impl FnOnce(&BTreeMap<String, Search>) -> T) -> T {
        look(&self.lock())
    }

    /// Takes the last run of a subject that has failed. Its seed alone may not repeat it.
    pub fn take_failure<S: Subject>(&self, subject: &S) -> Option<Found<S::Schedule>> {
        let (lineage, failure) = self.lock().get_mut(subject.name())?.failed.take()?;
        Some(Found::new(Arc::new(lineage.schedule(subject)?), failure))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Search>> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Plans the first runs of a subject that has had `runs` already.
    pub(super) fn begin(&self, subject: &impl Subject, runs: u64, seed_of: impl Fn(u64) -> Seed) {
        if subject.is_guided() {
            let mut all = self.lock();
            let search = all.entry(subject.name().to_owned()).or_default();
            if std::mem::replace(&mut search.runs, runs) != runs {
                search.planned.clear();
            }
            search.plan_ahead(subject, seed_of);
        }
    }

    /// Waits until a task is planned. Returns its lineage and the features that it need not report,
    /// or `None` if the wait is cancelled.
    pub(super) fn wait_for(&self, name: &str, task: Task) -> Option<(Lineage, BTreeSet<u64>)> {
        let mut all = self.lock();
        while !Cancellation::current().is_due() {
            let search = all.get(name)?;
            if let Some(Planned { lineage, .. }) =
                search.planned.get(task.index.checked_sub(search.runs)? as usize)
            {
                return Some((lineage.clone(), search.corpus.common.clone()));
            }
            all =
                self.0.1.wait_timeout(all, POLL_INTERVAL).unwrap_or_else(PoisonError::into_inner).0;
        }
        None
    }

    /// Counts the next run of a subject, plans further ones, and returns the lineage of the run.
    pub(super) fn count(
        &self,
        subject: &impl Subject,
        observed: Observed,
        failure: Option<&Failure>,
        seed_of: impl Fn(u64) -> Seed,
    ) -> Option<Lineage> {
        let mut all = self.lock();
        let search = all.get_mut(subject.name()).filter(|_| subject.is_guided())?;
        let planned = search.planned.pop_front()?;
        search.count(&planned, observed);
        search.failed = failure.map(|it| (planned.lineage.clone(), it.clone()));
        search.plan_ahead(subject, seed_of);
        self.0.1.notify_all();
        Some(planned.lineage)
    }

    pub(super) fn end(&self, subject: &impl Subject) {
        if let Some(Search { programs, corpus, coverage, .. }) = self.lock().get_mut(subject.name())
        {
            let of_program = |program: &String| subject.coverage(program, &|id| corpus.has(id));
            *coverage = programs.iter().filter_map(of_program).collect();
        }
    }
}

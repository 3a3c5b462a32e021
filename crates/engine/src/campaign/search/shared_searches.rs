//! Shares the [searches](Search) of a campaign among its threads.
//!
//! The thread that counts the runs plans the next ones, and a worker waits here until its run is
//! planned.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_base::Cancellation;

use super::corpus::Lineage;
use super::{Observed, Search};
use crate::Seed;
use crate::campaign::seeds::seed_queue::Task;
use crate::campaign::subject::{Store as _, Subject};
use crate::campaign::{Failure, Found, RunName, Shard};

/// A waiting worker looks this often whether it has been cancelled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The searches of a campaign by the names of their scenarios, which its threads share. Clones are
/// handles of the same ones.
#[derive(Clone, Debug, Default)]
pub struct Searches(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    by_scenario: Mutex<BTreeMap<String, Search>>,
    /// Wakes the workers when further runs are planned.
    has_planned: Condvar,
    /// Its lock is taken after that of the searches.
    common: Mutex<BTreeMap<String, CommonFeatures>>,
}

/// The ids of the features that runs need not report. A large program has tens of thousands, so a
/// job fetches only those that were added since its last run.
#[derive(Debug, Default)]
struct CommonFeatures {
    all: BTreeSet<u64>,
    in_order: Vec<u64>,
}

impl From<BTreeMap<String, Search>> for Searches {
    fn from(searches: BTreeMap<String, Search>) -> Searches {
        let by_scenario = Mutex::new(searches);
        Searches(Arc::new(Shared { by_scenario, ..Shared::default() }))
    }
}

impl Searches {
    /// Looks at the searches. The campaign's threads wait meanwhile.
    pub fn read<T>(&self, look: impl FnOnce(&BTreeMap<String, Search>) -> T) -> T {
        look(&self.lock())
    }

    /// Adds what another shard has learnt of a scenario to the search of the shard `own`. It guides
    /// the runs that are planned from now on, so only the campaign's observer may call this.
    #[doc(hidden)]
    pub fn pool_in_shard(&self, scenario: &str, own: Shard, other: &Search) {
        if let Some(search) = self.lock().get_mut(scenario) {
            search.pool_in_shard(own.number(), other);
        }
    }

    /// Takes the last run of a subject that has failed. Its seed alone may not repeat it.
    pub fn take_found<S: Subject>(&self, subject: &S) -> Option<Found<S::Schedule>> {
        let (lineage, name, failure) = self.lock().get_mut(subject.name())?.failed.take()?;
        Some(Found::new(Arc::new(lineage.schedule(subject)?.with_run_name(name)), failure))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Search>> {
        self.0.by_scenario.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Plans the first runs of a subject that has had `runs` already.
    pub(crate) fn begin(&self, subject: &impl Subject, runs: u64, seed_of: impl Fn(u64) -> Seed) {
        if subject.guide().is_some() {
            let mut all = self.lock();
            let search = all.entry(subject.name().to_owned()).or_default();
            search.resume_after(runs, subject, seed_of);
            self.add_common(subject.name(), search.common_features());
        }
    }

    fn add_common(&self, name: &str, ids: impl IntoIterator<Item = u64>) {
        let mut common = self.0.common.lock().unwrap_or_else(PoisonError::into_inner);
        let CommonFeatures { all, in_order } = common.entry(name.to_owned()).or_default();
        in_order.extend(ids.into_iter().filter(|id| all.insert(*id)));
    }

    /// The common features of a subject, without the first `known` ones.
    pub(crate) fn common_after(&self, name: &str, known: usize) -> Vec<u64> {
        let common = self.0.common.lock().unwrap_or_else(PoisonError::into_inner);
        common.get(name).map(|it| it.in_order[known..].to_vec()).unwrap_or_default()
    }

    /// Waits until a task is planned; `None` if the wait is cancelled.
    pub(crate) fn wait_for(&self, name: &str, task: Task) -> Option<Lineage> {
        let mut all = self.lock();
        while !Cancellation::current().is_due() {
            let search = all.get(name).filter(|search| task.index >= search.runs())?;
            if let Some(run) = search.forecast(task) {
                return Some(run.lineage);
            }
            let woken = self.0.has_planned.wait_timeout(all, POLL_INTERVAL);
            all = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
        None
    }

    /// Whether the run of a subject that is counted next continues an earlier one.
    pub(crate) fn is_next_a_fork(&self, name: &str) -> bool {
        let all = self.lock();
        all.get(name).and_then(|search| search.planned(0)).is_some_and(|it| !it.is_new_start())
    }

    /// Counts the next run of a subject, plans further ones, and returns the lineage of the run.
    pub(crate) fn count(
        &self,
        subject: &impl Subject,
        mut observed: Observed,
        failure: Option<(RunName, &Failure)>,
        fails_abridged: bool,
        seed_of: impl Fn(u64) -> Seed,
    ) -> Option<Lineage> {
        let mut all = self.lock();
        let guide = subject.guide()?;
        let search = all.get_mut(subject.name())?;
        let points = std::mem::take(&mut observed.fault_points);
        let reported = observed.ids();
        let mut lineage = search.count(observed)?;
        search.learn_points(guide, &lineage, points);
        lineage.is_abridged = fails_abridged;
        self.add_common(subject.name(), reported.into_iter().filter(|id| search.is_common(*id)));
        search.note_failure(&lineage, failure);
        search.plan_ahead(subject, seed_of);
        self.0.has_planned.notify_all();
        Some(lineage)
    }

    /// Notes what the campaign has covered of a subject.
    pub(crate) fn end(&self, subject: &impl Subject) {
        if let Some(search) = self.lock().get_mut(subject.name())
            && let Some(guide) = subject.guide()
        {
            search.update_coverage(guide);
        }
    }
}

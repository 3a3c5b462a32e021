//! What a campaign is asked to do, and which runs are left of that.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use super::seeds::seed_queue::{Order, Queue, Task};
use super::subject::Subject;
use super::{MAX_RUNS_FOR_MARKS, Report, RunName, Searches, Shard, Weight};
use crate::Seed;

/// How many seeds of a scenario to run.
#[derive(Clone, Debug)]
pub struct Batch<S> {
    /// The scenario.
    pub scenario: Arc<S>,
    /// How many seeds; `u64::MAX` for no end. From [a limit](super::Limits::extend_from) on,
    /// more are run while the scenario misses a mark that it has to reach or has too many empty
    /// runs, up to [`MAX_RUNS_FOR_MARKS`].
    pub seeds: u64,
}

impl<S: Subject> Batch<S> {
    /// Divides `runs` among scenarios, by their [weights](super::Limits::weight).
    pub fn divide(scenarios: Vec<S>, runs: u64) -> Vec<Batch<S>> {
        let weights = Vec::from_iter(scenarios.iter().map(|scenario| scenario.limits().weight));
        let batches = scenarios.into_iter().zip(Weight::divide(runs, &weights));
        batches
            .map(|(mut scenario, seeds)| {
                scenario.share_campaign(runs);
                Batch { scenario: Arc::new(scenario), seeds }
            })
            .collect()
    }
}

/// The runs of a campaign, and its limits.
#[derive(Clone, Debug)]
pub struct CampaignOptions<S> {
    /// The scenarios, which take turns.
    pub batches: Vec<Batch<S>>,
    /// The first seed of each batch; the others are consecutive.
    pub from: Seed,
    /// Which part of the seeds to run.
    pub shard: Shard,
    /// How many threads to use.
    pub jobs: NonZeroUsize,
    /// No run is begun after this time.
    pub time_limit: Option<Duration>,
    /// The campaign ends after this many different failures.
    pub max_failures: NonZeroUsize,
}

impl<S> CampaignOptions<S> {
    /// How many runs there are if no mark is missing after them; `None` without an end.
    pub fn planned(&self) -> Option<u64> {
        let shares = (0..self.batches.len()).map(|batch| self.share(batch));
        (!self.is_endless()).then(|| shares.fold(0, u64::saturating_add))
    }

    /// How many seeds of a scenario there are in this part of the campaign.
    pub fn share(&self, scenario: usize) -> u64 {
        self.shard.share(self.batches[scenario].seeds)
    }

    /// The seed of each batch's run with this index.
    pub(super) fn seed(&self, index: u64) -> Seed {
        self.shard.seed(self.from, index)
    }

    /// The name of a run that its seed alone does not repeat.
    pub(super) fn name_in_campaign(&self, task: Task) -> RunName {
        RunName::InCampaign { from: self.from, shard: self.shard, number: task.index + 1 }
    }

    fn is_endless(&self) -> bool {
        self.batches.iter().any(|batch| batch.seeds == u64::MAX)
    }

    /// Scenarios take turns if the campaign may well end before the last one has begun.
    fn order(&self) -> Order {
        let ends_at_first_failure = self.max_failures == NonZeroUsize::MIN;
        if self.time_limit.is_some() || self.is_endless() || ends_at_first_failure {
            Order::InTurns
        } else {
            Order::OneByOne
        }
    }
}

impl<S: Subject> CampaignOptions<S> {
    /// The runs that come next: those of the batches, and then further ones of the first scenario
    /// that falls short.
    pub(super) fn queue(&self, report: &Report) -> Queue {
        let mut seeds: Vec<u64> = self.batches.iter().map(|batch| batch.seeds).collect();
        if self.queue_up_to(&seeds, report).left() == Some(0)
            && let Some(batch) =
                (0..seeds.len()).find(|batch| self.needs_more_seeds(*batch, report))
        {
            seeds[batch] = MAX_RUNS_FOR_MARKS;
        }
        self.queue_up_to(&seeds, report)
    }

    fn queue_up_to(&self, seeds: &[u64], report: &Report) -> Queue {
        let done = report.scenarios.iter().map(|scenario| scenario.runs.seeds);
        let weights = self.batches.iter().map(|batch| batch.scenario.limits().weight);
        Queue::new(seeds, self.from, self.shard, self.order(), done).weighted(weights)
    }

    /// Whether a batch needs extra seeds: it has not failed, but falls short, perhaps by chance. A
    /// shard cannot see the others' marks, so it continues until it has reached each mark itself.
    pub(super) fn needs_more_seeds(&self, batch: usize, report: &Report) -> bool {
        let scenario = &report.scenarios[batch];
        (scenario.falls_short() || scenario.is_too_small_to_judge(self.batches[batch].seeds))
            && report.failures.is_empty()
            && self.batches[batch].seeds >= self.batches[batch].scenario.limits().extend_from
            && scenario.runs.seeds < self.shard.share(MAX_RUNS_FOR_MARKS)
    }

    /// The name of the run that the campaign is about to count.
    pub(super) fn name_of_next_run(&self, task: Task, searches: &Searches) -> RunName {
        if searches.is_next_a_fork(self.batches[task.batch].scenario.name()) {
            self.name_in_campaign(task)
        } else {
            RunName::Seed(task.seed)
        }
    }

    /// The time after which a run hangs, given how long the campaign has waited for it.
    pub(super) fn hang_after(&self, task: Task, waited: Duration) -> Duration {
        let subject = &self.batches[task.batch].scenario;
        let usual = subject.limits().hang_after;
        // `hang_factor` generates a schedule, so it is called only for slow runs.
        if waited <= usual { usual } else { usual.saturating_mul(subject.hang_factor(task.seed)) }
    }
}

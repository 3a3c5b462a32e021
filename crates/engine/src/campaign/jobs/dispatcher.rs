//! Decides which job gets which of the planned runs. This never changes a campaign's result.
//!
//! A checkpoint is a set of stopped processes, which only the job that traces them can copy. Any
//! other job has to replay the run up to there. So a run goes to the job that has the nearest
//! checkpoint, unless waiting for that job takes longer. All times are estimates, in steps.

use std::collections::BTreeMap;

use super::held_checkpoints::HeldCheckpoints;
use crate::Seed;
use crate::campaign::BranchPoint;
use crate::campaign::search::corpus::Lineage;
use crate::campaign::search::{Forecast, Search};
use crate::campaign::seeds::seed_queue::{Queue, Task};

/// Jobs work at most this many runs ahead of the counted ones, for each job. A campaign that ends
/// early has done such runs in vain, and their results take memory.
const HORIZON_RUNS_PER_JOB: u64 = 128;

#[derive(Debug)]
pub(super) struct Dispatcher {
    /// The tasks beyond the horizon.
    queue: Queue,
    /// The number of the tasks that were taken from the queue.
    horizon: u64,
    /// For each batch, the tasks that its search has not planned yet, by their indexes.
    unplanned: Vec<BTreeMap<u64, Task>>,
    /// By the number of counted tasks at which each should begin, and then by its own number.
    ready: BTreeMap<(u64, u64), ReadyRun>,
    jobs: Vec<JobState>,
    /// Whether a run has become ready, or a job idle, since runs were last assigned.
    has_changed: bool,
}

#[derive(Debug)]
struct ReadyRun {
    task: Task,
    run: Forecast,
    /// What each job would have to replay.
    replay_steps: Vec<u64>,
}

#[derive(Clone, Debug)]
struct JobState {
    /// The expected length of its present run; `None` if it is idle.
    busy_steps: Option<u64>,
    /// The task of that run, until the job takes it.
    assigned: Option<Task>,
    /// For each batch.
    checkpoints: Vec<HeldCheckpoints>,
}

impl Dispatcher {
    pub(super) fn new(queue: Queue, batches: usize, jobs: usize) -> Dispatcher {
        let checkpoints = vec![HeldCheckpoints::default(); batches];
        Dispatcher {
            queue,
            horizon: 0,
            unplanned: vec![BTreeMap::new(); batches],
            ready: BTreeMap::new(),
            jobs: vec![JobState { busy_steps: None, assigned: None, checkpoints }; jobs],
            has_changed: false,
        }
    }

    /// Takes in the runs that are planned after `counted` tasks. Each guided batch has a search.
    pub(super) fn refill(&mut self, counted: u64, searches: &[Option<&Search>]) {
        let jobs = self.jobs.len() as u64;
        let runs = searches.iter().flatten().map(|search| search.runs()).sum::<u64>().max(counted);
        // A few jobs may never get far, so their horizon grows with the campaign.
        let ahead = runs.saturating_add(2 * jobs * jobs).min(HORIZON_RUNS_PER_JOB * jobs);
        while self.horizon < counted + ahead
            && let Some(task) = self.queue.next()
        {
            self.horizon += 1;
            self.offer(task, counted, searches[task.batch]);
        }
        for (batch, search) in searches.iter().enumerate() {
            let last = self.unplanned[batch].last_key_value().map_or(0, |(index, _)| *index);
            for index in search.iter().flat_map(|search| search.planned_indexes(last)) {
                if let Some(task) = self.unplanned[batch].remove(&index) {
                    self.offer(task, counted, *search);
                }
            }
        }
    }

    fn offer(&mut self, task: Task, counted: u64, search: Option<&Search>) {
        let plain = || Forecast { lineage: Lineage::of(task.seed), own_steps: 0, mean_steps: 1 };
        let Some(run) = search.map_or_else(|| Some(plain()), |it| it.forecast(task)) else {
            self.unplanned[task.batch].insert(task.index, task);
            return;
        };
        // A long run begins early, by as many runs as the other jobs finish meanwhile.
        let steps = run.own_steps.saturating_add(run.lineage.inherited_steps());
        let lead = steps.saturating_mul(self.jobs.len() as u64 - 1) / run.mean_steps;
        let begin = task.number.saturating_sub(lead).max(counted);
        self.add_ready(begin, task, run);
    }

    fn add_ready(&mut self, begin: u64, task: Task, run: Forecast) {
        let held = self.jobs.iter().map(|job| &job.checkpoints[task.batch]);
        let replay_steps = held.map(|held| held.replay_steps(&run.lineage)).collect();
        self.ready.insert((begin, task.number), ReadyRun { task, run, replay_steps });
        self.has_changed = true;
    }

    /// Whether every task has been taken.
    pub(super) fn is_exhausted(&self) -> bool {
        self.ready.is_empty()
            && self.unplanned.iter().all(BTreeMap::is_empty)
            && self.queue.left() == Some(0)
            && self.jobs.iter().all(|job| job.assigned.is_none())
    }

    /// The next task of an idle job; `None` if it should wait.
    pub(super) fn take(&mut self, job: usize) -> Option<Task> {
        self.assign();
        self.jobs[job].assigned.take()
    }

    /// Gives runs to idle jobs, and returns whether any has got one.
    pub(super) fn assign(&mut self) -> bool {
        if !std::mem::take(&mut self.has_changed) {
            return false;
        }
        let chosen = self.choose();
        for (&job, key) in &chosen {
            let ReadyRun { task, run, replay_steps } = self.ready.remove(key).expect("it is ready");
            let state = &mut self.jobs[job];
            state.busy_steps = Some(run.own_steps.saturating_add(replay_steps[job]));
            state.assigned = Some(task);
            state.checkpoints[task.batch].begin(&run.lineage);
        }
        !chosen.is_empty()
    }

    /// This is list scheduling: from the most urgent run on, each falls to the job that gets to its
    /// branch point first. Returns the first run of each idle job. The rest is decided anew next time.
    fn choose(&self) -> BTreeMap<usize, (u64, u64)> {
        // On average a job is halfway through its run.
        let wait = |job: &JobState| job.busy_steps.map_or(0, |steps| steps / 2 + 1);
        let mut waits = Vec::from_iter(self.jobs.iter().map(wait));
        let idle = self.jobs.iter().filter(|job| job.busy_steps.is_none()).count();
        let mut chosen = BTreeMap::new();
        for (key, ReadyRun { run, replay_steps, .. }) in &self.ready {
            if chosen.len() == idle {
                break;
            }
            let cost = |job: &usize| replay_steps[*job].saturating_add(waits[*job]);
            let job = (0..waits.len()).min_by_key(cost).expect("a job is idle");
            if self.jobs[job].busy_steps.is_none() {
                chosen.entry(job).or_insert(*key);
            }
            let steps = replay_steps[job].saturating_add(run.own_steps);
            waits[job] = waits[job].saturating_add(steps.max(1));
        }
        chosen
    }

    /// Notes that a job has ended a task, and has these checkpoints of its subject now.
    pub(super) fn finish(&mut self, job: usize, task: Task, checkpoints: &[(Seed, BranchPoint)]) {
        self.jobs[job].busy_steps = None;
        let held = &mut self.jobs[job].checkpoints[task.batch];
        held.replace(checkpoints);
        let forks = self.ready.values_mut().filter(|it| !it.run.lineage.is_new_start());
        for ready in forks.filter(|it| it.task.batch == task.batch) {
            ready.replay_steps[job] = held.replay_steps(&ready.run.lineage);
        }
        self.has_changed = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Nanos;
    use crate::campaign::seeds::seed_queue::Order;
    use crate::campaign::{FeatureKind, Fork, Shard};

    const POINT: BranchPoint = BranchPoint { at: Nanos::from_secs(1), step: 1_000 };

    fn add(dispatcher: &mut Dispatcher, lineage: Lineage, own_steps: u64) {
        let seed = lineage.own_seed();
        let task = Task { number: seed.0, batch: 0, index: seed.0, seed };
        let run = Forecast { lineage, own_steps, mean_steps: 1 };
        dispatcher.add_ready(0, task, run);
    }

    /// Whether job 1 takes a fork of a run of job 0, which is busy for so many steps.
    fn is_taken_over(checkpoints: &[(Seed, BranchPoint)], busy_steps: u64) -> bool {
        let queue = Queue::new(&[0], Seed(0), Shard::WHOLE, Order::InTurns, [0]);
        let mut dispatcher = Dispatcher::new(queue, 1, 2);
        add(&mut dispatcher, Lineage::of(Seed(1)), 2_000);
        let parent = dispatcher.take(0).unwrap();
        dispatcher.finish(0, parent, checkpoints);
        add(&mut dispatcher, Lineage::of(Seed(2)), busy_steps);
        dispatcher.take(0).unwrap();
        let fork = Fork::new(FeatureKind::Code, POINT, 1, None);
        add(&mut dispatcher, Lineage::of(Seed(1)).forked(fork, Seed(3)), 100);
        dispatcher.take(1).is_some()
    }

    #[test]
    fn a_run_waits_for_the_job_with_its_checkpoint_unless_replaying_is_quicker() {
        assert!(!is_taken_over(&[(Seed(1), POINT)], 500));
        assert!(is_taken_over(&[(Seed(1), POINT)], 50_000));
    }

    #[test]
    fn no_run_waits_for_a_checkpoint_that_is_gone_or_lies_after_its_branch_point() {
        let later = BranchPoint { at: Nanos::from_secs(2), step: 1_500 };
        assert!(is_taken_over(&[], 500));
        assert!(is_taken_over(&[(Seed(1), later)], 500));
    }
}

//! The jobs and the counting thread of a campaign, as a discrete-event simulation.

use std::collections::{BTreeMap, VecDeque};

use super::workload::Workload;
use crate::campaign::jobs::dispatcher::Dispatcher;
use crate::campaign::jobs::held_checkpoints::HeldCheckpoints;
use crate::campaign::search::Observed;
use crate::campaign::search::corpus::Lineage;
use crate::campaign::seeds::seed_queue::{Order, Queue, Task};
use crate::campaign::{BranchPoint, Search, Shard};
use crate::stopwatch::CpuStopwatch;
use crate::{EventQueue, Seed, WorldTime};

/// One run in this many is repeated from its start, which no plan foresees.
const REPEAT_ONE_IN: u64 = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Policy {
    /// The window is twice the square root of the runs, and any idle job takes the next run.
    NarrowInOrder,
    /// The real window without the dispatcher.
    WideInOrder,
    /// What campaigns do.
    WideByCheckpoint,
}

#[derive(Clone, Copy)]
pub(super) struct Settings {
    pub(super) policy: Policy,
    pub(super) jobs: usize,
    pub(super) time_us: u64,
    /// Whether counting and planning take the processor time that they really take here.
    pub(super) counting_takes_time: bool,
}

/// What happened within the time limit. The runs that are under way then still get counted.
#[derive(Default)]
pub(super) struct Usage {
    pub(super) runs: u64,
    pub(super) busy_us: u64,
    /// The part of that in runs which were counted.
    pub(super) counted_us: u64,
    /// The part of that which no other run had done before.
    pub(super) new_us: u64,
    pub(super) counting_us: u64,
}

enum Event {
    Ended { job: usize, task: Task, result: Box<RunResult> },
    Counted,
}

struct RunResult {
    observed: Observed,
    busy_us: u64,
    new_us: u64,
}

#[derive(Clone, Default)]
struct Job {
    has_run: bool,
    held: HeldCheckpoints,
    /// The oldest goes first. A run leaves one at its branch point, so those in use stay.
    checkpoints: Vec<(Seed, BranchPoint)>,
}

pub(super) struct Machine<'a> {
    workload: &'a Workload,
    settings: Settings,
    from: Seed,
    search: Search,
    queue: Queue,
    dispatcher: Dispatcher,
    jobs: Vec<Job>,
    idle: VecDeque<usize>,
    now_us: u64,
    events: EventQueue<Event>,
    results: BTreeMap<u64, RunResult>,
    is_counting: bool,
    counted: Vec<Lineage>,
    usage: Usage,
}

impl Machine<'_> {
    pub(super) fn new(workload: &Workload, settings: Settings, from: Seed) -> Machine<'_> {
        let queue = Queue::new(&[u64::MAX], from, Shard::WHOLE, Order::InTurns, [0]);
        let mut search = Search::default();
        search.is_narrow = settings.policy == Policy::NarrowInOrder;
        Machine {
            workload,
            settings,
            from,
            search,
            dispatcher: Dispatcher::new(queue.clone(), 1, settings.jobs),
            queue,
            jobs: vec![Job::default(); settings.jobs],
            idle: (0..settings.jobs).collect(),
            now_us: 0,
            events: EventQueue::new(),
            results: BTreeMap::new(),
            is_counting: false,
            counted: Vec::new(),
            usage: Usage::default(),
        }
    }

    /// Returns the counted runs too.
    pub(super) fn run(mut self) -> (Usage, Vec<Lineage>) {
        self.plan();
        self.dispatch();
        while let Some((time, event)) = self.events.pop_until(WorldTime::from_nanos(u64::MAX)) {
            self.now_us = time.as_nanos() / 1_000;
            match event {
                Event::Ended { job, task, result } => {
                    self.dispatcher.finish(job, task, &self.jobs[job].checkpoints);
                    self.idle.push_back(job);
                    self.results.insert(task.index, *result);
                }
                Event::Counted => self.is_counting = false,
            }
            // The counting thread holds the lock of the search.
            if !self.is_counting {
                self.dispatch();
                self.count();
            }
        }
        (self.usage, self.counted)
    }

    fn after(&mut self, delay_us: u64, event: Event) {
        self.events.push(WorldTime::from_nanos((self.now_us + delay_us) * 1_000), event);
    }

    fn plan(&mut self) {
        self.search.plan_ahead(self.workload, |index| Shard::WHOLE.seed(self.from, index));
        if self.settings.policy == Policy::WideByCheckpoint {
            self.dispatcher.refill(self.search.runs(), &[Some(&self.search)]);
        }
    }

    fn count(&mut self) {
        let Some(result) = self.results.remove(&self.search.runs()) else { return };
        let cpu = CpuStopwatch::start();
        self.counted.extend(self.search.count(result.observed));
        self.plan();
        let took_us = cpu.elapsed().as_micros() as u64;
        self.usage.runs += 1;
        self.usage.counted_us += result.busy_us;
        self.usage.new_us += result.new_us;
        self.usage.counting_us += took_us;
        self.is_counting = true;
        self.after(if self.settings.counting_takes_time { took_us } else { 0 }, Event::Counted);
    }

    /// Lets the idle jobs ask for tasks, until none gets one.
    fn dispatch(&mut self) {
        let mut refused = 0;
        while self.now_us < self.settings.time_us
            && refused < self.idle.len()
            && let Some(job) = self.idle.pop_front()
        {
            if let Some(task) = self.take(job) {
                self.begin(job, task);
                refused = 0;
            } else {
                self.idle.push_back(job);
                refused += 1;
            }
        }
    }

    fn take(&mut self, job: usize) -> Option<Task> {
        if self.settings.policy == Policy::WideByCheckpoint {
            return self.dispatcher.take(job);
        }
        self.search.forecast(self.queue.clone().next()?)?;
        self.queue.next()
    }

    fn begin(&mut self, job: usize, task: Task) {
        let workload = self.workload;
        let lineage = self.search.forecast(task).expect("it is planned").lineage;
        let run = workload.draw(&lineage);
        let state = &mut self.jobs[job];
        let replay_steps = state.held.replay_steps(&lineage);
        let mut replay_us = replay_steps * workload.step_ns / 1_000;
        if !std::mem::replace(&mut state.has_run, true) {
            replay_us += workload.first_run_us;
        }
        state.leave_checkpoints(workload, &lineage, replay_steps, run.last_point);
        let mut took_us = replay_us + run.own_us;
        if (task.index + 1).is_multiple_of(REPEAT_ONE_IN) {
            took_us += run.observed.steps * workload.step_ns / 1_000;
        }
        let busy_us = took_us.min(self.settings.time_us - self.now_us);
        self.usage.busy_us += busy_us;
        let new_us = busy_us.saturating_sub(replay_us).min(run.own_us);
        let result = Box::new(RunResult { observed: run.observed, busy_us, new_us });
        self.after(took_us, Event::Ended { job, task, result });
    }
}

impl Job {
    fn leave_checkpoints(
        &mut self,
        workload: &Workload,
        lineage: &Lineage,
        replayed: u64,
        until: u64,
    ) {
        let branch = lineage.inherited_steps().max(workload.start_steps);
        let from = branch.saturating_sub(replayed).max(workload.start_steps);
        let regular = (from..until).step_by(workload.steps_per_checkpoint as usize);
        let steps = regular.filter(|step| *step != branch).chain([branch]);
        self.checkpoints.extend(steps.map(|step| (lineage.own_seed(), workload.point_at(step))));
        self.checkpoints.drain(..self.checkpoints.len().saturating_sub(workload.max_checkpoints));
        self.held.begin(lineage);
        self.held.replace(&self.checkpoints);
    }
}

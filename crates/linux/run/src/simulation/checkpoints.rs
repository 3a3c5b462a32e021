//! The checkpoints of one thread's runs, within a budget of memory.
//!
//! They are only a shortcut: a run from one is the run from the start. So real time may decide
//! which are taken and kept, and one that cannot be taken or restored is simply missing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_engine::campaign::BranchPoint;
use quorate_engine::{Seed, WorldTime};
use quorate_linux::host_check::has_checkpoints;
use quorate_linux::supervisor::SavedSupervisor;

use super::checkpoint_memory::{MemoryBudget, max_processes};
use super::{Simulation, State, first_start};
use crate::Plan;

/// Beside those that it is asked for, a run takes one after this many times the last one's cost.
const INTERVAL_FACTOR: u32 = 20;
/// The same at the entries of a shrinker's plan, where the next runs are likely to begin.
const ENTRY_INTERVAL_FACTOR: u32 = 8;
const MIN_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Checkpoints {
    all: Vec<Checkpoint>,
    memory: MemoryBudget,
    /// The worth of the last one that was dropped. New ones begin above it, so old ones age.
    floor: Duration,
    /// When the present run has begun or taken its last one, and what that has cost.
    last: (Instant, Duration),
    /// The plan's time of the checkpoint at which the present run has begun, or of its last one.
    saved_until: Option<WorldTime>,
}

struct Checkpoint {
    /// The run has had the entries of this plan before this time, and no others.
    plan: Arc<Plan>,
    until: WorldTime,
    state: State,
    supervisor: SavedSupervisor,
    bytes: u64,
    /// The real time from the checkpoint before, which each use saves.
    saves: Duration,
    worth: Duration,
}

impl Checkpoints {
    pub(super) fn new() -> Checkpoints {
        // Each mapped file of each checkpoint takes a descriptor.
        let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
        let raised = rustix::process::Rlimit { current: limit.maximum, ..limit };
        let _ = rustix::process::setrlimit(rustix::process::Resource::Nofile, raised);
        Checkpoints {
            all: Vec::new(),
            memory: MemoryBudget::new(),
            floor: Duration::ZERO,
            last: (Instant::now(), Duration::ZERO),
            saved_until: None,
        }
    }

    /// The run of a plan from its latest checkpoint that is not after `latest`, if that is a time.
    pub(super) fn restore<'a>(
        &mut self,
        plan: &'a Plan,
        latest: Option<WorldTime>,
    ) -> Option<Simulation<'a>> {
        self.begin_run();
        let start = plan.start();
        let fits = |it: &Checkpoint| {
            !it.state.is_in_undisturbed_start()
                && Some(it.until) <= latest
                && it.plan.agrees_until(plan, it.until)
                && it.plan.start() == start
        };
        self.all.sort_by_key(|it| std::cmp::Reverse(it.until));
        let Some(position) = self.all.iter().position(fits) else {
            return self.restore_in_start(plan);
        };
        let until = self.all[position].until;
        let mut run = self.resume(position, plan)?;
        run.state.phases.timeline.plan_from(plan, until);
        Arc::make_mut(&mut run.state.kernel.world.config).loss_seed = plan.machines.loss_seed;
        Some(run)
    }

    /// The run of a plan from the latest checkpoint before the fault that interrupts its start.
    fn restore_in_start<'a>(&mut self, plan: &'a Plan) -> Option<Simulation<'a>> {
        let fitting = self.all.iter().enumerate().filter(|(_, it)| it.precedes_start_fault(plan));
        let (position, _) = fitting.max_by_key(|(_, it)| it.state.kernel.world.steps)?;
        let mut run = self.resume(position, plan)?;
        self.saved_until = None;
        first_start::arm(&mut run.dispatcher().cx);
        Arc::make_mut(&mut run.state.kernel.world.config).loss_seed = plan.machines.loss_seed;
        Some(run)
    }

    /// The run from the latest checkpoint up to a step. All checkpoints have to be of this plan.
    pub(super) fn restore_at_step<'a>(
        &mut self,
        plan: &'a Plan,
        step: u64,
    ) -> Option<Simulation<'a>> {
        self.begin_run();
        let last = self.last_step_up_to(step);
        self.resume(self.all.iter().position(|it| it.state.kernel.world.steps == last)?, plan)
    }

    /// The step of that checkpoint, or 0.
    pub(super) fn last_step_up_to(&self, step: u64) -> u64 {
        let steps = self.all.iter().map(|it| it.state.kernel.world.steps);
        steps.filter(|it| *it <= step).max().unwrap_or(0)
    }

    /// Drops those from which neither plan's run can go on.
    pub(super) fn keep_only_for(&mut self, plans: [&Plan; 2]) {
        let plans = plans.map(|plan| (plan, plan.start()));
        self.all.retain(|it| {
            let own = it.plan.start();
            plans.iter().any(|(plan, start)| it.plan.agrees_until(plan, it.until) && own == *start)
        });
    }

    /// Drops all but the last one up to each of these times.
    pub(super) fn keep_only_nearest(&mut self, times: &BTreeSet<WorldTime>) {
        let saved = BTreeSet::from_iter(self.all.iter().map(|it| it.until));
        let nearest = Vec::from_iter(times.iter().filter_map(|it| saved.range(..=it).next_back()));
        self.all.retain(|it| nearest.contains(&&it.until));
    }

    /// Drops those from which a plan's run could go on after a step.
    pub(super) fn drop_after(&mut self, plan: &Plan, step: u64) {
        let start = plan.start();
        self.all.retain(|it| {
            let fits = it.plan.agrees_until(plan, it.until) && it.plan.start() == start;
            it.state.kernel.world.steps <= step || !(fits || it.precedes_start_fault(plan))
        });
    }

    /// Where those of a scenario are, each with the seed of the run that has left it.
    pub(super) fn points_of(&self, scenario: &str) -> Vec<(Seed, BranchPoint)> {
        let point = |it: &Checkpoint| {
            let at = it.until.since(WorldTime::ZERO);
            (it.plan.origin.seed, BranchPoint { at, step: it.state.kernel.world.steps })
        };
        self.all.iter().filter(|it| it.plan.origin.scenario == scenario).map(point).collect()
    }

    fn begin_run(&mut self) {
        self.last.0 = Instant::now();
        self.saved_until = None;
    }

    fn resume<'a>(&mut self, position: usize, plan: &'a Plan) -> Option<Simulation<'a>> {
        let checkpoint = &mut self.all[position];
        let restored =
            Simulation::with_state(plan, checkpoint.state.clone()).and_then(|mut run| {
                run.supervisor.restore(&mut checkpoint.supervisor, &mut run.state.kernel)?;
                self.saved_until = Some(checkpoint.until);
                Ok(run)
            });
        checkpoint.worth = checkpoint.worth.max(self.floor) + checkpoint.saves;
        restored.inspect_err(|_| drop(self.all.remove(position))).ok()
    }

    pub(super) fn is_due(&self) -> bool {
        self.last.0.elapsed() > MIN_INTERVAL.max(self.last.1 * INTERVAL_FACTOR)
    }

    pub(super) fn is_due_at_entry(&self) -> bool {
        self.last.0.elapsed() > self.last.1 * ENTRY_INTERVAL_FACTOR
    }

    /// Saves a run if that is due, or if it is about to be needed.
    pub(super) fn offer(&mut self, run: &mut Simulation<'_>, plan: &Arc<Plan>, is_needed: bool) {
        if is_needed {
            // It must not be the first to go.
            self.floor = self.all.iter().map(|it| it.worth).fold(self.floor, Duration::max);
        }
        if is_needed || self.is_due() {
            self.save(run, plan, run.state.plan_time());
        }
    }

    /// Saves a run before its plan's times begin, which therefore cannot tell its checkpoints apart.
    pub(super) fn save_in_start(&mut self, run: &mut Simulation<'_>, plan: &Arc<Plan>) {
        self.save(run, plan, WorldTime::ZERO);
        self.saved_until = None;
    }

    /// Saves a run that has had its plan's entries before `until`.
    pub(super) fn save(&mut self, run: &mut Simulation<'_>, plan: &Arc<Plan>, until: WorldTime) {
        if !has_checkpoints(plan.machines.hides_host) {
            return;
        }
        let saves = self.last.0.elapsed();
        let began = Instant::now();
        // A run may have been cancelled in the middle of a turn.
        if run.supervisor.is_cancelled() || self.saved_until.replace(until) == Some(until) {
            return;
        }
        // The features that this run has found are no part of a run that goes on from here.
        let features = std::mem::take(&mut run.state.kernel.world.features);
        let mut state = run.state.clone();
        state.kernel.world.features.faults_began = features.faults_began;
        run.state.kernel.world.features = features;
        if let Ok(supervisor) = run.supervisor.save(&mut state.kernel) {
            let bytes = supervisor.bytes + state.kernel.storage.bytes() + state.history.bytes();
            self.all.push(Checkpoint {
                plan: Arc::clone(plan),
                until,
                state,
                supervisor,
                bytes,
                saves,
                worth: self.floor + saves,
            });
            self.keep_to_budget();
        }
        self.last = (Instant::now(), began.elapsed());
    }

    /// Drops those that save the least, as the cache GreedyDual does.
    fn keep_to_budget(&mut self) {
        let sum = self.all.iter().map(|it| it.bytes).sum();
        let measure = || self.all.iter_mut().map(Checkpoint::proportional_bytes).sum();
        let budget = self.memory.limit(sum, measure);
        self.all.sort_by_key(|it| std::cmp::Reverse(it.worth));
        while (self.all.iter().map(|it| it.bytes).sum::<u64>() > budget
            || self.all.iter().map(|it| it.supervisor.processes()).sum::<usize>() > max_processes())
            && let Some(dropped) = self.all.pop()
        {
            self.floor = self.floor.max(dropped.worth);
        }
    }
}

impl Checkpoint {
    fn precedes_start_fault(&self, plan: &Plan) -> bool {
        let Some(fault) = &plan.start_fault else { return false };
        let log = &self.state.kernel.world.start_log;
        fault.trigger.node.is_some_and(|node| log.nodes.contains(&node))
            && first_start::steps_left(fault, log).is_some()
            && self.plan.undisturbed_start() == plan.undisturbed_start()
    }

    fn proportional_bytes(&mut self) -> u64 {
        let files = self.state.kernel.storage.proportional_bytes();
        self.supervisor.proportional_bytes() + files + self.state.history.bytes()
    }
}

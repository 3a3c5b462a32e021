//! What the plan has for the time of the faults. It stands apart from the agenda, so that a run's
//! state at any moment depends only on the part of the plan before that moment.

use quorate_engine::campaign::{Inherited, owned_names};
use quorate_engine::{EventQueue, Nanos, NodeId, NoiseSeed, Seed, WorldTime};
use quorate_linux::machine_settings::{Preemption, Stall};

use super::agenda::Phase;
use super::context::Context;
use crate::plan::{Branch, Plan};

#[derive(Clone, Debug)]
pub struct Timeline {
    entries: EventQueue<Planned>,
    /// When the faults have begun. The plan's times count from here.
    pub(super) began: WorldTime,
    /// The step at which the faults end early.
    last_step: u64,
    /// The run's counts at its last branch.
    pub(super) inherited: Inherited,
}

/// The entries of the plan, by their numbers. Those of one time come in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Planned {
    Begin,
    Branch(usize),
    Fault(usize),
    Trigger(usize),
    Action(usize),
    Stall(usize),
    End,
}

impl Planned {
    /// Whether other runs are likely to begin just before this entry, which is due at `at`.
    pub(super) fn is_first_at_fork(self, plan: &Plan, at: WorldTime) -> bool {
        match self {
            Planned::Begin => true,
            Planned::Branch(number) => {
                at > WorldTime::ZERO && plan.branches[..number].iter().all(|it| it.at != at)
            }
            _ => false,
        }
    }
}

impl Timeline {
    pub(super) fn new() -> Timeline {
        Timeline {
            entries: EventQueue::new(),
            began: WorldTime::ZERO,
            last_step: u64::MAX,
            inherited: Inherited::default(),
        }
    }

    /// Begins the phase of the faults.
    pub fn begin(&mut self, cx: &mut Context<'_>) {
        *cx.phase = Phase::Faults;
        cx.kernel.world.features.faults_began = Some(cx.now());
        self.began = cx.now();
        self.plan_from(cx.plan, WorldTime::ZERO);
    }

    /// Replaces the entries by those of a plan, from one of its times on.
    pub(super) fn plan_from(&mut self, plan: &Plan, first: WorldTime) {
        let branches = plan.branches.iter().map(|it| it.at).zip((0..).map(Planned::Branch));
        let faults = plan.world.faults.iter().map(|it| it.at).zip((0..).map(Planned::Fault));
        let triggers = plan.triggers.iter().map(|it| it.at).zip((0..).map(Planned::Trigger));
        let actions = plan.actions.iter().map(|it| it.at).zip((0..).map(Planned::Action));
        let stalls = plan.threads.stalls.iter().map(|it| it.from).zip((0..).map(Planned::Stall));
        let entries = std::iter::once((WorldTime::ZERO, Planned::Begin))
            .chain(branches)
            .chain(faults)
            .chain(triggers)
            .chain(actions)
            .chain(stalls)
            .chain([(WorldTime::ZERO + plan.world.fault_time, Planned::End)]);
        self.entries = EventQueue::new();
        for (at, entry) in entries.filter(|(at, _)| *at >= first) {
            self.entries.push(self.began.saturating_add(at.since(WorldTime::ZERO)), entry);
        }
    }

    pub(super) fn end(&mut self) {
        self.entries = EventQueue::new();
        self.last_step = u64::MAX;
    }

    /// A time of the run, as the plan counts.
    pub(super) fn plan_time(&self, time: WorldTime) -> WorldTime {
        WorldTime::ZERO + time.since(self.began)
    }

    pub(super) fn next_time(&self) -> Option<WorldTime> {
        self.entries.next_time()
    }

    pub(super) fn last_step(&self) -> u64 {
        self.last_step
    }

    /// The next entry that is due by a time of the run, with its time in the plan.
    pub(super) fn pop_until(&mut self, time: WorldTime) -> Option<(WorldTime, Planned)> {
        let (at, entry) = self.entries.pop_until(time)?;
        Some((self.plan_time(at), entry))
    }

    /// Gives the machines the seed and the settings of a branch.
    pub(super) fn begin_branch(&mut self, cx: &mut Context<'_>, branch: &Branch) {
        if let Some(wait) = branch.conditions.wait.filter(|_| branch.at == WorldTime::ZERO) {
            self.postpone(cx, wait);
        }
        self.inherited = Inherited {
            events: cx.kernel.world.steps,
            lived: cx.now().since(WorldTime::ZERO),
            operations: cx.history.operations,
            faults: owned_names(cx.kernel.world.faults.counts().clone()),
            marks: cx.checks.marks.clone(),
        };
        cx.note(|| format!("the run continues with seed {}", branch.seed));
        cx.kernel.branch(NoiseSeed(branch.seed.0), |config| {
            config.scheduling = branch.scheduling;
            config.network = branch.network.clone();
            config.disk = branch.disk.clone();
            config.conditions = branch.conditions.clone();
        });
        self.draw_stalls(cx, branch.preemption.as_ref(), branch.seed);
        self.last_step =
            branch.steps.map_or(u64::MAX, |it| cx.kernel.world.steps.saturating_add(it));
    }

    /// Lets time pass before the plan's time zero, so that its entries keep their places in the run.
    fn postpone(&mut self, cx: &mut Context<'_>, wait: Nanos) {
        cx.kernel.world.now = cx.now() + wait;
        self.began = self.began + wait;
        cx.kernel.world.features.faults_began = Some(self.began);
        let mut earlier = std::mem::replace(&mut self.entries, EventQueue::new());
        while let Some((at, entry)) = earlier.pop_until(WorldTime::from_nanos(u64::MAX)) {
            self.entries.push(at.saturating_add(wait), entry);
        }
    }

    /// From now on threads stall at places that a seed draws.
    pub(super) fn draw_stalls(
        &self,
        cx: &mut Context<'_>,
        settings: Option<&Preemption>,
        seed: Seed,
    ) {
        let plan = cx.plan;
        let is_spared = |id: &NodeId| {
            let node = plan.nodes.get(id.index());
            node.is_some_and(|it| it.is_spared(Stall::KIND) || it.is_spared("pause"))
        };
        let nodes = (0..plan.tested_machines()).map(NodeId).filter(|id| !is_spared(id)).collect();
        // The clients get going before the first stall, but a rare state may need one at once.
        let is_first = self.plan_time(cx.now()) < WorldTime::from_millis(1);
        let quiet = (cx.now(), if is_first { cx.kernel.world.steps } else { 0 });
        cx.supervisor.breakpoints().stalls.draw(settings, NoiseSeed(seed.0), nodes, quiet);
    }
}

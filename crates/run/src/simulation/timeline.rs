//! What the plan has for the time of the faults. It stands apart from the agenda, so that a run's
//! state at any moment depends only on the part of the plan before that moment.

use quorate_engine::campaign::{BranchPoint, Feature, FeatureKind};
use quorate_engine::{EventQueue, Nanos, NodeId, NoiseSeed, Seed, WorldTime};
use quorate_linux::kernel::features::{magnitude, name_of};
use quorate_linux::machine_settings::{Preemption, Stall};
use quorate_linux::supervisor::CodeWatch;

use super::{Phase, RunResult, Simulation};

/// The entries of the plan, by their numbers. Those of one time come in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Planned {
    Begin,
    Branch(usize),
    Fault(usize),
    Action(usize),
    Stall(usize),
    End,
}

impl Simulation<'_> {
    /// Schedules the plan's entries from one of its times on.
    pub(super) fn plan_from(&mut self, first: WorldTime) {
        let (plan, mut timeline) = (self.plan, EventQueue::new());
        let entries = [(WorldTime::ZERO, Planned::Begin)]
            .into_iter()
            .chain(
                plan.branches.iter().zip(0..).map(|(it, number)| (it.at, Planned::Branch(number))),
            )
            .chain(
                plan.world
                    .faults
                    .iter()
                    .zip(0..)
                    .map(|(it, number)| (it.at, Planned::Fault(number))),
            )
            .chain(
                plan.actions.iter().zip(0..).map(|(it, number)| (it.at, Planned::Action(number))),
            )
            .chain(
                plan.stalls.iter().zip(0..).map(|(it, number)| (it.from, Planned::Stall(number))),
            )
            .chain([(WorldTime::ZERO + plan.world.fault_time, Planned::End)]);
        for (at, entry) in entries.filter(|(at, _)| *at >= first) {
            timeline.push(self.began.saturating_add(at.since(WorldTime::ZERO)), entry);
        }
        self.timeline = timeline;
    }

    /// The present time, as the plan counts.
    pub(super) fn plan_time(&self) -> WorldTime {
        WorldTime::ZERO + self.kernel.now().since(self.began)
    }

    pub(super) fn handle_planned(&mut self, entry: Planned) -> RunResult {
        match entry {
            Planned::Begin => {
                self.draw_stalls(self.plan.preemption, self.plan.world.noise_seed);
                let world = &mut self.kernel.world;
                let start = BranchPoint { at: Nanos::ZERO, step: world.steps };
                let start = world
                    .features
                    .is_on
                    .then(|| Feature::new(FeatureKind::Start, 0, 0, Some(start)));
                world.features.found.extend(start);
            }
            Planned::Branch(number) => self.begin_branch(number),
            Planned::Fault(number) => return self.begin_or_wait(number),
            Planned::Action(number) => return self.begin_action(number),
            Planned::Stall(number) => {
                self.supervisor.breakpoints().stalls.expect(self.plan.stalls[number].clone());
            }
            Planned::End => return self.end_faults(),
        }
        Ok(())
    }

    /// The machines whose programs are under test. Commands of the user's own may have the system
    /// in them, as a library.
    fn tested_machines(&self) -> u32 {
        (if self.plan.clients.has_history() {
            self.nodes.len()
        } else {
            self.plan.world.nodes.len()
        }) as u32
    }

    fn draw_stalls(&mut self, settings: Option<Preemption>, seed: Seed) {
        let is_spared = |id: &NodeId| {
            self.plan
                .nodes
                .get(id.index())
                .is_some_and(|it| it.is_spared(Stall::KIND) || it.is_spared("pause"))
        };
        let nodes = (0..self.tested_machines()).map(NodeId).filter(|id| !is_spared(id)).collect();
        // The clients get going before the first stall, but a rare state may need one at once.
        let is_first = self.plan_time() < WorldTime::from_millis(1);
        let quiet = (self.kernel.now(), if is_first { self.kernel.world.steps } else { 0 });
        self.supervisor.breakpoints().stalls.draw(settings, NoiseSeed(seed.0), nodes, quiet);
    }

    fn begin_branch(&mut self, number: usize) {
        let branch = &self.plan.branches[number];
        if number + 1 == self.plan.branches.len() {
            self.collect_features();
        }
        self.note(|| format!("the run goes on with seed {}", branch.seed));
        self.kernel.branch(NoiseSeed(branch.seed.0), |config| {
            (config.scheduling, config.network, config.disk) =
                (branch.scheduling, branch.network.clone(), branch.disk.clone());
        });
        self.draw_stalls(branch.preemption, branch.seed);
        self.last_step =
            branch.steps.map_or(u64::MAX, |it| self.kernel.world.steps.saturating_add(it));
        // A fault that still waits for its moment would strike in every future.
        self.drop_waiting_faults();
        self.drivers.branch(branch.seed);
        self.branch_clients(branch);
    }

    /// From now on a run that explores collects its features.
    pub(super) fn collect_features(&mut self) {
        if let Some(common) = self.common.take() {
            self.kernel.world.features.is_on = true;
            let machines = NodeId(self.tested_machines());
            self.supervisor.breakpoints().watch(Some(CodeWatch {
                common,
                machines,
                programs: Default::default(),
            }));
        }
    }

    /// Notes how much work the run has done, and how old it is.
    pub(super) fn note_work_and_age(&mut self) {
        if self.kernel.world.features.is_on && self.phase == Phase::Faults {
            let seconds = self.plan_time().as_nanos() / 1_000_000_000;
            let work =
                (!self.clients.is_empty()).then_some((FeatureKind::Work, self.history.operations));
            for (kind, amount) in work.into_iter().chain([(FeatureKind::Age, seconds)]) {
                self.kernel.world.note_feature(kind, name_of((kind as u8, magnitude(amount))), 0);
            }
        }
    }

    /// The features of a run that is over. Of work and age, only the last is worth a fork.
    pub(super) fn take_features(&mut self) -> Vec<Feature> {
        let mut features = std::mem::take(&mut self.kernel.world.features.found);
        for kind in [FeatureKind::Work, FeatureKind::Age] {
            features
                .iter_mut()
                .rev()
                .filter(|it| it.kind == kind)
                .skip(1)
                .for_each(|it| it.moment = None);
        }
        features
    }
}

//! Adds the upgrade to each plan of a campaign, and the rollback to some.
//!
//! Most bugs of an upgrade need no fault, and are easiest to read without one. So a run that starts
//! the cluster has only the upgrade, and its forks add the faults. That run also shows the search
//! the fault points of the migration and of the new version. A fork keeps what has begun before its
//! branch point, and draws the rest anew.

use quorate_base::Error;
use quorate_engine::campaign::{FeatureKind, Fork};
use quorate_engine::{
    DiskConfig, Nanos, NetworkConfig, NodeId, NoiseSeed, Seed, Stream, WorldTime,
};
use quorate_linux::container::VolumeSource;

use super::{Cluster, Group};
use crate::plan::{ActionStep, NodePlan, Plan, Replacement, ScheduledAction, Strategy, Version};

/// After the first runs, one in this many unguided forks has no faults. It tries other moments and
/// another order.
const FAULTLESS_ONE_IN: u64 = 5;
/// In tenths of the cluster's `length`: the time in which the old version gathers data, and the
/// pause after each step. An upgrade of three nodes then takes about as long as the faults.
const LEAD_TENTHS: [u64; 2] = [2, 5];
const PAUSE_TENTHS: [u64; 2] = [1, 3];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rollback {
    Never,
    AfterUpgrade,
    Halfway,
}

impl Cluster {
    /// Lets some runs go back to the old version, after the upgrade or from half way.
    ///
    /// # Errors
    /// If the cluster has no upgrade.
    pub fn add_rollback(&mut self) -> Result<(), Error> {
        if !self.description.has_upgrade() {
            return Err(Error::with_remedy(
                format!("{} has no upgrade to roll back", self.name),
                "add --upgrade-to for a Compose file, or the table [nodes.upgrade] to a cluster file",
            ));
        }
        self.description.has_rollback = true;
        // A resumed campaign compares this source to detect a changed cluster.
        self.text += "\n# rollback";
        Ok(())
    }

    /// Completes the plan of a new start, or of a fork.
    pub(crate) fn with_rollouts(&self, mut plan: Plan, fork: Option<&Fork>) -> Plan {
        if !plan.is_upgradable() {
            return plan;
        }
        let chance = &mut Stream::new(NoiseSeed(plan.origin.seed.0), "cluster/rollouts", 0, 0);
        let (is_faultless, rollback) = self.draw_kind_of_run(fork, chance);
        if is_faultless {
            self.remove_faults(&mut plan);
        }
        let branch_point = plan.branches.last().map_or(WorldTime::ZERO, |branch| branch.at);
        let upgrade = plan.rollout_to(Version::New).cloned().unwrap_or_else(|| {
            // A soak run may use up its steps at any time.
            let is_soak = plan.branches.last().is_some_and(|branch| branch.steps.is_some());
            let lead = if is_soak { Nanos::ZERO } else { self.draw_time(LEAD_TENTHS, chance) };
            let at = branch_point.max(WorldTime::ZERO + lead);
            let order = self.draw_order(&plan, chance);
            let upgrade = self.rollout(&plan, Version::New, at, &order, chance);
            insert(&mut plan, upgrade.clone());
            upgrade
        });
        if rollback != Rollback::Never && plan.rollout_to(Version::Old).is_none() {
            let mut undone = Vec::from_iter(upgrade.replacements());
            // An orchestrator goes back without running a job, whereas Compose only knows `up`.
            if upgrade.strategy == Strategy::Rolling {
                undone.retain(|it| plan.has_two_versions_of(it.node));
                undone.reverse();
            }
            let order = Vec::from_iter(undone.iter().map(|it| it.node));
            // The last step cannot begin before the pauses of all others have passed.
            let pauses = undone.iter().skip(1).map(|it| it.pause);
            let before_last_step = pauses.fold(Nanos::ZERO, Nanos::saturating_add);
            let at = branch_point.max(upgrade.at + chance.between(Nanos::ZERO, before_last_step));
            let mut action = self.rollout(&plan, Version::Old, at, &order, chance);
            action.interrupts = rollback == Rollback::Halfway;
            insert(&mut plan, action);
        }
        plan
    }

    /// The first forks refuse a start with other variables than their own. The search would make new
    /// starts of them, and a short campaign would then have no faults at all.
    pub(crate) fn early_run_with_own_start(&self, fork: &Fork, seed: Seed) -> Option<Plan> {
        let is_early = fork.kind == FeatureKind::Start && fork.moment.step == 0;
        (is_early && self.description.has_upgrade()).then(|| self.plan(seed))
    }

    /// Whether a run has no faults, and its rollback. The first runs try each kind of rollback once.
    fn draw_kind_of_run(&self, fork: Option<&Fork>, chance: &mut Stream) -> (bool, Rollback) {
        let kinds: &[Rollback] = match self.description.upgrade_strategy {
            _ if !self.description.has_rollback => &[Rollback::Never],
            Strategy::Rolling => &[Rollback::AfterUpgrade, Rollback::Never, Rollback::Halfway],
            Strategy::Recreate => &[Rollback::AfterUpgrade, Rollback::Never],
        };
        let Some(fork) = fork else { return (true, kinds[0]) };
        let is_unguided = fork.kind == FeatureKind::Start;
        match fork.number.and_then(|number| kinds[1..].get(number as usize)) {
            Some(rollback) if is_unguided => (true, *rollback),
            _ => (is_unguided && chance.below(FAULTLESS_ONE_IN) == 0, *chance.pick(kinds)),
        }
    }

    /// For a plan that has no past but its start, on which the settings of a branch have no effect.
    fn remove_faults(&self, plan: &mut Plan) {
        plan.world.faults.clear();
        plan.triggers.clear();
        plan.actions.clear();
        plan.set_stalls(Vec::new());
        let (network, disk, scheduling) = match plan.branches.last_mut() {
            Some(branch) => (&mut branch.network, &mut branch.disk, &mut branch.scheduling),
            None => (&mut plan.world.network, &mut plan.world.disk, &mut plan.threads.scheduling),
        };
        scheduling.stall_ppm = 0;
        if self.description.network.is_none() {
            *network = NetworkConfig::default();
        }
        if self.description.disk.is_none() {
            *disk = DiskConfig::default();
        }
    }

    fn rollout(
        &self,
        plan: &Plan,
        version: Version,
        at: WorldTime,
        order: &[NodeId],
        chance: &mut Stream,
    ) -> ScheduledAction {
        let strategy = self.description.upgrade_strategy;
        let steps = order.iter().map(|&node| {
            let has_pause = match strategy {
                Strategy::Rolling => plan.has_two_versions_of(node),
                Strategy::Recreate => order.last() == Some(&node),
            };
            let pause = if has_pause { self.draw_time(PAUSE_TENTHS, chance) } else { Nanos::ZERO };
            ActionStep::Replace(Replacement { node, version, pause })
        });
        ScheduledAction {
            at,
            name: version.rollout_name().to_owned(),
            node: order[0],
            group: None,
            is_procedure: true,
            interrupts: false,
            strategy,
            steps: steps.collect(),
        }
    }

    /// The nodes that change, each after those on which its new version depends. All services of a
    /// Compose file are among them, since only a run shows which are jobs.
    fn draw_order(&self, plan: &Plan, chance: &mut Stream) -> Vec<NodeId> {
        let new = |id: &NodeId| plan.nodes[id.index()].in_version(Version::New);
        let (removed, remaining) = plan.node_ids().partition(|id| new(id).is_absent);
        let mut order = dependencies_first(plan, remaining, chance);
        order.retain(|id| {
            plan.has_two_versions_of(*id)
                || self.description.group_of(*id).is_some_and(Group::is_service)
        });
        // The old versions of the others may need a service to their end, so it is removed last. But
        // one that has only got another name must not run twice on its files.
        for id in dependencies_first(plan, removed, chance).into_iter().rev() {
            let own = &plan.nodes[id.index()];
            let successor = order.iter().position(|other| {
                plan.nodes[other.index()].is_absent && share_files(own, new(other))
            });
            order.insert(successor.unwrap_or(order.len()), id);
        }
        order
    }

    fn draw_time(&self, [least, most]: [u64; 2], chance: &mut Stream) -> Nanos {
        let tenth = Nanos::from_nanos(self.description.length.as_nanos() / 10);
        chance.between(tenth * least, tenth * most)
    }
}

/// The plan has to last only until a rollout begins, since the clients then work until it is over.
fn insert(plan: &mut Plan, rollout: ScheduledAction) {
    let begun = rollout.at.since(WorldTime::ZERO) + Nanos::from_millis(1);
    plan.world.fault_time = plan.world.fault_time.max(begun);
    plan.actions.insert(plan.actions.partition_point(|it| it.at <= rollout.at), rollout);
}

/// The nodes have their dependencies from one Compose file, which has no cycles.
fn dependencies_first(plan: &Plan, mut left: Vec<NodeId>, chance: &mut Stream) -> Vec<NodeId> {
    let mut order = Vec::new();
    while !left.is_empty() {
        let mut free = left.clone();
        free.retain(|id| !left.iter().any(|other| plan.depends_on(*id, *other, Version::New)));
        let next = *chance.pick(&free);
        left.retain(|id| *id != next);
        order.push(next);
    }
    order
}

fn share_files(one: &NodePlan, other: &NodePlan) -> bool {
    writable_disks(one).any(|disk| writable_disks(other).any(|it| it == disk))
}

fn writable_disks(node: &NodePlan) -> impl Iterator<Item = &VolumeSource> {
    let volumes = node.container.iter().flat_map(|it| &it.machine.volumes);
    let writable = volumes.filter(|it| !it.is_read_only).map(|it| &it.source);
    writable.filter(|it| matches!(it, VolumeSource::Disk { .. } | VolumeSource::Bind { .. }))
}

//! The nodes of all groups, and the faults that groups have or are spared.

use quorate_engine::nemesis::{FaultKind, Nemesis};
use quorate_engine::{Fault, Nanos, NodeId, NoiseSeed, ScheduledFault, Seed, Stream};
use quorate_linux::machine_settings::Stall;

use super::description::Description;
use super::fault_tables::FaultTables;
use super::fault_targets::Targets;
use super::node_specs::Group;
use crate::plan::containers::ServicePlan;
use crate::plan::{ACTION_FAULTS, NodePlan};

/// The faults that name the nodes whose links they strike.
pub(crate) const LINK_FAULTS: [&str; 3] = ["partition", "one_way", "slow_link"];

/// These strike between groups too, so they are the cluster's and not a group's.
pub(super) fn is_network_fault(kind: &str) -> bool {
    LINK_FAULTS.contains(&kind) || kind == "noise"
}

impl Description {
    /// The names that `leave_out` may have.
    pub(super) fn fault_names(&self) -> Vec<&'static str> {
        let usual = Nemesis::swarm(self.time_unit, self.length).faults.kinds();
        usual.into_iter().map(FaultKind::name).chain(ACTION_FAULTS).chain([Stall::KIND]).collect()
    }

    /// Whether the cluster's own `leave_out` has this kind.
    pub(super) fn leaves_out(&self, kind: &str) -> bool {
        self.leave_out.iter().any(|it| it == kind)
    }

    /// A client has none.
    pub(super) fn group_of(&self, machine: NodeId) -> Option<&Group> {
        let mut by_node =
            self.groups.iter().flat_map(|it| std::iter::repeat_n(it, it.count() as usize));
        by_node.nth(machine.index())
    }

    pub(crate) fn node_plans(&self) -> Vec<NodePlan> {
        let mut nodes = Vec::new();
        for group in &self.groups {
            let mut leave_out = self.fault_names();
            leave_out.retain(|kind| {
                group.leaves_out(kind) || group.faults.is_some() && !is_network_fault(kind)
            });
            let mut environment = self.machines.environment.clone();
            environment.extend(group.environment.clone());
            let own = |position: u32| group.containers.get(position as usize);
            nodes.extend((0..group.count()).map(|position| {
                NodePlan {
                    group: group.name.clone(),
                    name: own(position).and_then(|it| it.name.clone()).or(group.name_of(position)),
                    image: own(position).and_then(|it| it.image.clone()),
                    container: own(position).map(|it| it.container.clone()),
                    service: own(position)
                        .and_then(|it| it.service.clone())
                        .map(|it| ServicePlan { is_spared: group.is_spared(), ..it }),
                    command: group.command.clone(),
                    prepare: group.prepare.clone(),
                    ready: group.ready.clone(),
                    program: group.program.clone(),
                    leave_out: leave_out.iter().map(|kind| (*kind).to_owned()).collect(),
                    interrupt_start: self.interrupt_start_of(group),
                    environment: environment.clone(),
                    is_absent: false,
                    upgraded: None,
                }
            }));
        }
        for (id, own) in self.overrides.clone() {
            let Some(node) = nodes.get_mut(id as usize) else { continue };
            node.service.take_if(|_| own.command.is_some());
            node.command = own.command.or(node.command.take());
            node.prepare = own.prepare.or(node.prepare.take());
            node.ready = own.ready.or(node.ready.take());
            node.environment.extend(own.environment);
        }
        self.add_new_versions(&mut nodes);
        nodes
    }

    pub(super) fn nemesis_of_group(&self, faults: &FaultTables) -> Nemesis {
        let mut nemesis = self.nemesis();
        nemesis.faults = faults.of_engine();
        nemesis.swarm = None;
        nemesis.worlds = None;
        nemesis.triggers = None;
        nemesis
    }

    /// Draws each group's own faults, as if it were a cluster.
    pub(super) fn faults_of_groups(
        &self,
        seed: Seed,
        nodes: &[NodePlan],
        fault_time: Nanos,
    ) -> Vec<ScheduledFault> {
        let mut all = Vec::new();
        for group in &self.groups {
            let Some(faults) = &group.faults else { continue };
            let first = nodes.iter().take_while(|it| it.group != group.name).count() as u32;
            let seed = Stream::new(NoiseSeed(seed.0), "cluster/group", first.into(), 0).next_u64();
            let mut nemesis = self.nemesis_of_group(faults);
            // The default mixture makes some runs shorter than `length`.
            nemesis.fault_time = fault_time;
            let victims = (first..first + group.count()).map(NodeId).collect();
            all.extend(Targets { victims, clients: Vec::new() }.draw(&nemesis, Seed(seed)));
        }
        all
    }
}

/// Takes the nodes out of a fault that are spared its kind. Returns whether anything is left of it.
pub(super) fn spare(nodes: &[NodePlan], fault: &mut Fault) -> bool {
    let kind = fault.kind();
    let is_struck = |id: &NodeId| nodes.get(id.index()).is_none_or(|node| !node.is_spared(kind));
    if fault.nodes().iter().all(is_struck) {
        return true;
    }
    let keep = |ids: &mut Vec<NodeId>| {
        ids.retain(is_struck);
        !ids.is_empty()
    };
    match fault {
        Fault::PowerLoss { nodes, .. } => keep(nodes),
        Fault::OneWay { from, to, .. } => keep(from) && keep(to),
        Fault::Partition { groups, .. } => {
            groups.retain_mut(keep);
            groups.len() > 1
        }
        _ => false,
    }
}

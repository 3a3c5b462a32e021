//! Draws the faults that a file names among the machines that can get them. A fault that was drawn
//! for a spared node would be lost, and the run would have fewer than the file asks for.
//!
//! If only one node is left, a `partition`, `one_way` or `slow_link` comes between it and its
//! clients.

use quorate_engine::nemesis::{FaultKind, Nemesis, PartitionShape, WorldPlan};
use quorate_engine::quantity::{Choices, Ppm};
use quorate_engine::{NodeId, ScheduledFault, Seed};

use super::description::Description;
use crate::plan::NodePlan;

/// In a smaller ring all nodes are neighbours, so it cuts no link.
pub(super) const MIN_RING_NODES: usize = 4;

/// The machines among which faults are drawn.
pub(super) struct Targets {
    pub(super) victims: Vec<NodeId>,
    /// A fault of the network may affect these too.
    pub(super) clients: Vec<NodeId>,
}

impl Description {
    pub(super) fn draw_world(&self, seed: Seed, nodes: &[NodePlan]) -> WorldPlan {
        let mut nemesis = self.nemesis();
        let mut separate = Vec::new();
        for kind in nemesis.faults.kinds().into_iter().filter(|_| !self.has_default_faults()) {
            let targets = self.targets_of_kind(kind, nodes);
            if kind == FaultKind::Partition && targets.victims.len() < MIN_RING_NODES {
                replace_rings(&mut nemesis);
            }
            if targets.victims != Vec::from_iter((0..nodes.len() as u32).map(NodeId)) {
                separate.extend(targets.draw(&with_only(kind, &nemesis), seed));
                nemesis.faults.leave_out(kind);
            }
        }
        let mut world = nemesis.draw(seed, nodes.len() as u32, self.clients.count());
        world.faults.extend(separate);
        world
    }

    /// Whether the cluster or a group has a table for this kind.
    pub(super) fn lists(&self, kind: &str) -> bool {
        let of_groups = self.groups.iter().flat_map(|group| &group.faults);
        self.faults.iter().chain(of_groups).any(|tables| tables.kinds().contains(&kind))
    }

    pub(super) fn targets_of_kind(&self, kind: FaultKind, nodes: &[NodePlan]) -> Targets {
        let mut ids = (0..).map(NodeId);
        let mut victims = Vec::from_iter(ids.by_ref().take(nodes.len()));
        victims.retain(|id| !nodes[id.index()].is_spared(kind.name()));
        let mut clients = Vec::from_iter(ids.take(self.clients.count() as usize));
        // A single node has links only to its clients.
        if kind.needs_two_servers() && victims.len() == 1 && self.clients.have_working_machines() {
            victims.push(clients.remove(0));
        }
        Targets { victims, clients }
    }
}

impl Targets {
    /// Draws faults as if these machines were a whole cluster.
    pub(super) fn draw(&self, nemesis: &Nemesis, seed: Seed) -> Vec<ScheduledFault> {
        if self.victims.is_empty() {
            return Vec::new();
        }
        let machines = [&self.victims[..], &self.clients].concat();
        let mut world = nemesis.draw(seed, self.victims.len() as u32, self.clients.len() as u32);
        for machine in world.faults.iter_mut().flat_map(|planned| planned.fault.nodes_mut()) {
            *machine = machines[machine.index()];
        }
        world.faults
    }
}

fn with_only(kind: FaultKind, whole: &Nemesis) -> Nemesis {
    let mut nemesis = whole.clone();
    for other in whole.faults.kinds().into_iter().filter(|other| *other != kind) {
        nemesis.faults.leave_out(other);
    }
    // The draw of the remaining kinds has that crash.
    if let Some(triggers) = &mut nemesis.triggers {
        triggers.last_death = Ppm(0);
    }
    nemesis
}

/// Puts the first other shape in their place.
fn replace_rings(nemesis: &mut Nemesis) {
    let Some(partition) = &mut nemesis.faults.partition else { return };
    let shapes = partition.shapes.all();
    let Some(&other) = shapes.iter().find(|it| **it != PartitionShape::Ring) else { return };
    let replaced = shapes.iter().map(|it| if *it == PartitionShape::Ring { other } else { *it });
    partition.shapes = Choices::new(replaced.collect());
}

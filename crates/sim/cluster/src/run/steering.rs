//! The nodes and faults that [interventions](Intervention) add to a run.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::{Fault, Nanos, NodeId, WorldTime};

use crate::nodes::NodeKind;
use crate::schedule::{Intervention, LockerPlan, PlannedChange, Schedule};

/// A run's interventions in the order of time, each with the node that it adds to the run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Steering(pub(super) Vec<(Intervention, Option<NodeId>)>);

impl Steering {
    /// Appends the nodes that the interventions need to `nodes`, so that the others keep their ids.
    pub(crate) fn new(interventions: &[Intervention], nodes: &mut Vec<NodeKind>) -> Steering {
        let mut all = Vec::new();
        for intervention in interventions {
            let clients = nodes.iter().filter(|it| matches!(it, NodeKind::Client(_))).count();
            let lockers = nodes.iter().filter(|it| matches!(it, NodeKind::Locker(_))).count();
            let kind = match intervention {
                Intervention::Request(_) | Intervention::Proposal { .. } => {
                    Some(NodeKind::Client(clients))
                }
                Intervention::Locker(_) => Some(NodeKind::Locker(lockers)),
                Intervention::Change(_) => Some(NodeKind::Operator),
                Intervention::Fault(_) | Intervention::Drop { .. } => None,
            };
            let added = kind.filter(|kind| !nodes.contains(kind));
            all.push((intervention.clone(), added.map(|_| NodeId(nodes.len() as u32))));
            nodes.extend(added);
        }
        all.sort_by_key(|(intervention, _)| intervention.at());
        Steering(all)
    }

    /// The schedule by which the checks go: they have to know of all faults and lockers.
    pub(super) fn add_to(&self, plan: &Arc<Schedule>) -> Arc<Schedule> {
        let mut schedule = Arc::clone(plan);
        let mut lockers = BTreeMap::new();
        for (intervention, added) in &self.0 {
            match intervention {
                Intervention::Fault(fault) => {
                    Arc::make_mut(&mut schedule).faults.push(fault.clone());
                }
                // Its node starts only when it is due.
                Intervention::Locker(locker) => {
                    lockers.insert(added, LockerPlan { begin_at: Nanos::ZERO, ..locker.clone() });
                }
                _ => {}
            }
        }
        for locker in lockers.into_values() {
            Arc::make_mut(&mut schedule).lockers.push(locker);
        }
        schedule
    }

    pub(super) fn added_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.0.iter().filter_map(|(_, added)| *added)
    }

    /// The intervention that has added a node.
    pub(super) fn cause_of(&self, node: NodeId) -> Option<&Intervention> {
        self.0.iter().find(|(_, added)| *added == Some(node)).map(|(intervention, _)| intervention)
    }

    /// Whether somebody has asked by now for rot on the disk of this node.
    pub(super) fn has_rotted(&self, node: NodeId, now: WorldTime) -> bool {
        self.0.iter().any(|(intervention, _)| {
            matches!(intervention, Intervention::Fault(it)
                if it.at <= now && matches!(it.fault, Fault::BitRot { node: own, .. } if own == node))
        })
    }

    pub(super) fn changes(&self) -> impl Iterator<Item = &PlannedChange> {
        self.0.iter().filter_map(|(intervention, _)| match intervention {
            Intervention::Change(change) => Some(change),
            _ => None,
        })
    }
}

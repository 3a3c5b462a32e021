//! The nodes and faults that [interventions](Intervention) add to a run.

use std::sync::Arc;

use quorate_engine::NodeId;

use crate::nodes::NodeKind;
use crate::schedule::{Intervention, PlannedChange, PlannedOperation, Schedule};

/// A run's interventions in the order of time, each with the node that it adds to the run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Steering(pub(super) Vec<(Intervention, Option<NodeId>)>);

impl Steering {
    /// Appends the nodes that the interventions need to `nodes`, so that the others keep their ids.
    pub(crate) fn new(interventions: &[Intervention], nodes: &mut Vec<NodeKind>) -> Steering {
        let mut all = Vec::new();
        for intervention in interventions {
            let clients = nodes.iter().filter(|it| matches!(it, NodeKind::Client(_))).count();
            let kind = match intervention {
                Intervention::Request(_) => Some(NodeKind::Client(clients)),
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

    /// The schedule by which the checks go: they have to know of all faults.
    pub(super) fn with_faults(&self, plan: &Arc<Schedule>) -> Arc<Schedule> {
        let mut schedule = Arc::clone(plan);
        for (intervention, _) in &self.0 {
            if let Intervention::Fault(fault) = intervention {
                Arc::make_mut(&mut schedule).faults.push(fault.clone());
            }
        }
        schedule
    }

    pub(super) fn added_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.0.iter().filter_map(|(_, added)| *added)
    }

    pub(super) fn request_of(&self, client: NodeId) -> Option<&PlannedOperation> {
        self.0.iter().find_map(|it| match it {
            (Intervention::Request(request), Some(added)) if *added == client => Some(request),
            _ => None,
        })
    }

    pub(super) fn changes(&self) -> impl Iterator<Item = &PlannedChange> {
        self.0.iter().filter_map(|(intervention, _)| match intervention {
            Intervention::Change(change) => Some(change),
            _ => None,
        })
    }
}

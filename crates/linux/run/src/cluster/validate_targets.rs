//! Refuses a fault that a file asks for, and that no run could have. Its campaign would pass without
//! the test that the file describes.

use quorate_engine::nemesis::{FaultKind, PartitionShape};

use super::description::Description;
use super::fault_tables::FaultTables;
use super::fault_targets::MIN_RING_NODES;
use super::node_specs::Group;
use super::triggered_faults::TriggeredSpec;
use super::validate::{Checked, require};
use crate::plan::NodePlan;

const SPARED_REMEDY: &str = "remove it, or let a node have it; a group or service is spared by its \
    `leave_out`, by `faults` of its own, and by running the workload";

impl Description {
    pub(super) fn check_fault_targets(&self) -> Checked {
        let nodes = self.node_plans();
        for (position, spec) in self.triggered.iter().enumerate() {
            self.check_trigger_can_fire(&format!("triggered.{position}"), spec, &nodes)?;
        }
        for group in &self.groups {
            let table = format!("{}.faults", group.path());
            group
                .faults
                .iter()
                .try_for_each(|faults| self.check_routes(&table, faults, Some(group)))?;
        }
        let Some(faults) = &self.faults else { return Ok(()) };
        self.check_routes("faults", faults, None)?;
        let mut kinds = faults.enabled().kinds();
        // A second file may turn a kind off on purpose, which only gets a warning.
        kinds.retain(|kind| !self.leaves_out(kind));
        // Releases have accepted a single node with a warning, and it still gets only that.
        if nodes.len() > 1 {
            self.check_link_faults(&nodes)?;
        }
        let of_groups = self.groups.iter().flat_map(|group| &group.faults);
        let overridden = Vec::from_iter(of_groups.flat_map(|faults| faults.kinds()));
        kinds.retain(|kind| !overridden.contains(kind));
        kinds.iter().try_for_each(|kind| require_victim(&format!("faults.{kind}"), kind, &nodes))
    }

    fn check_routes(&self, table: &str, faults: &FaultTables, group: Option<&Group>) -> Checked {
        for named in faults.enabled().of_requests() {
            let kind = named.fault.name();
            require(
                !self.allowed_routes(named.fault, group).is_empty() || self.leaves_out(kind),
                &format!("{table}.{kind}"),
                format!("every request is spared the fault '{kind}'"),
                SPARED_REMEDY,
            )?;
        }
        Ok(())
    }

    pub(super) fn check_link_faults(&self, nodes: &[NodePlan]) -> Checked {
        for kind in self.faults.iter().flat_map(|faults| faults.enabled().of_engine().kinds()) {
            if kind.needs_two_servers() && !self.leaves_out(kind.name()) {
                self.check_links(kind, nodes)?;
            }
        }
        Ok(())
    }

    fn check_links(&self, kind: FaultKind, nodes: &[NodePlan]) -> Checked {
        let count = self.targets_of_kind(kind, nodes).victims.len();
        require(
            count > 1,
            &format!("faults.{}", kind.name()),
            "these faults need two nodes that do not leave them out, or one and a client",
            "add a node or clients, or remove the table",
        )?;
        let partition = self.nemesis().faults.partition.filter(|_| kind == FaultKind::Partition);
        let has_only_rings = partition
            .is_some_and(|it| it.shapes.all().iter().all(|it| *it == PartitionShape::Ring));
        require(
            !has_only_rings || count >= MIN_RING_NODES,
            "faults.partition.shapes",
            format!("a ring of fewer than {MIN_RING_NODES} nodes cuts no link"),
            "add nodes, or choose another shape",
        )
    }

    fn check_trigger_can_fire(
        &self,
        table: &str,
        spec: &TriggeredSpec,
        nodes: &[NodePlan],
    ) -> Checked {
        require(
            // With `worlds`, some runs are longer.
            spec.after.least < self.length || self.worlds.is_some(),
            &format!("{table}.after"),
            format!("the faults are over after {}", self.length),
            "lower `after`, or raise `length`",
        )?;
        spec.fault.of_engine().map_or(Ok(()), |kind| require_victim(table, kind.name(), nodes))
    }
}

fn require_victim(path: &str, kind: &str, nodes: &[NodePlan]) -> Checked {
    let has_victim = nodes.iter().any(|node| !node.is_spared(kind));
    require(has_victim, path, format!("every node is spared the fault '{kind}'"), SPARED_REMEDY)
}

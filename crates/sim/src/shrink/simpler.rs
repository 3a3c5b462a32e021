//! Changes that make a schedule simpler as a whole, and do not touch single planned entries: less
//! chance, a cluster with usual settings, fewer members.

use crate::engine::{Fault, NodeId};
use crate::schedule::{LimitsPlan, Schedule, SnapshotPlan};

/// Each function removes one special feature of the run, if the schedule has it.
pub(super) const SIMPLER: [fn(&mut Schedule); 20] = [
    |schedule| schedule.watchers.clear(),
    |schedule| schedule.lockers.clear(),
    |schedule| schedule.operator.operations.clear(),
    |schedule| schedule.phases.absent.clear(),
    |schedule| schedule.phases.at_rest.clear(),
    |schedule| (schedule.phases.quiet, schedule.phases.at_rest) = (false, Vec::new()),
    |schedule| schedule.phases.altered = None,
    |schedule| schedule.clocks.clear(),
    |schedule| schedule.disk.tail_ppm = 0,
    |schedule| schedule.network.tail_ppm = 0,
    |schedule| schedule.network.loss_ppm = 0,
    |schedule| schedule.network.duplicate_ppm = 0,
    |schedule| schedule.network.reorder_ppm = 0,
    |schedule| schedule.network.replay_ppm = 0,
    |schedule| schedule.cluster.limits = LimitsPlan::default(),
    |schedule| schedule.cluster.lease = None,
    |schedule| schedule.cluster.quota = None,
    |schedule| schedule.cluster.priorities.clear(),
    |schedule| schedule.cluster.snapshots = SnapshotPlan::default(),
    |schedule| schedule.clients.iter_mut().for_each(|client| client.user = None),
];

/// The schedule without the last spare, or if there is none, the last member; `None` if the operator's
/// plan names that node, or no member would be left.
///
/// Nodes are numbered, so the nodes behind it move up, and the network's effects on them change.
pub(super) fn without_last_member(schedule: &Schedule) -> Option<Schedule> {
    let mut smaller = schedule.clone();
    let cluster = &mut smaller.cluster;
    *(if cluster.spares > 0 { &mut cluster.spares } else { &mut cluster.members }) -= 1;
    let left = cluster.member_nodes();
    let gone = NodeId(left);
    let planned = &schedule.operator.operations;
    if cluster.members == 0 || planned.iter().any(|plan| plan.action.members().contains(&gone)) {
        return None;
    }
    cluster.priorities.truncate(left as usize);
    smaller.clocks.truncate(left as usize);
    smaller.phases.absent.retain(|node| *node != gone);
    smaller.faults.retain_mut(|scheduled| remove_node(&mut scheduled.fault, gone));
    smaller.phases.at_rest.retain_mut(|fault| remove_node(fault, gone));
    // Clients, watchers and lockers that asked this node ask another one.
    let asked = smaller.clients.iter_mut().flat_map(|client| &mut client.operations);
    (asked.map(|operation| &mut operation.member))
        .chain(smaller.watchers.iter_mut().map(|watcher| &mut watcher.member))
        .chain(smaller.lockers.iter_mut().map(|locker| &mut locker.member))
        .for_each(|member| member.0 %= left);
    Some(smaller)
}

/// Removes a node from a fault, and returns whether anything is left of the fault.
fn remove_node(fault: &mut Fault, gone: NodeId) -> bool {
    let named = fault.nodes();
    match fault {
        Fault::PowerLoss { nodes, .. } | Fault::Intercept { to: nodes, .. } => {
            nodes.retain(|node| *node != gone)
        }
        Fault::Partition { groups, .. } => {
            groups.iter_mut().for_each(|group| group.retain(|node| *node != gone));
            groups.retain(|group| !group.is_empty());
        }
        Fault::OneWay { from, to, .. } => {
            from.retain(|node| *node != gone);
            to.retain(|node| *node != gone);
        }
        _ if named.contains(&gone) => return false,
        _ => {}
    }
    for node in fault.nodes_mut() {
        if *node > gone {
            node.0 -= 1;
        }
    }
    match fault {
        Fault::PowerLoss { nodes, .. } | Fault::Intercept { to: nodes, .. } => !nodes.is_empty(),
        Fault::Partition { groups, .. } => groups.len() > 1,
        Fault::OneWay { from, to, .. } => !from.is_empty() && !to.is_empty(),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::Nanos;

    #[test]
    fn a_fault_loses_a_removed_node_and_renumbers_the_later_ones() {
        let nodes = |numbers: &[u32]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
        let lasts = Nanos::from_millis(5);
        let partition = |groups: &[&[u32]]| Fault::Partition {
            groups: groups.iter().map(|group| nodes(group)).collect(),
            lasts,
        };
        let mut fault = partition(&[&[0, 2], &[1, 3, 4]]);
        assert!(remove_node(&mut fault, NodeId(3)));
        assert_eq!(fault, partition(&[&[0, 2], &[1, 3]]));
        assert!(!remove_node(&mut partition(&[&[0, 1], &[2]]), NodeId(2)));
        assert!(!remove_node(&mut Fault::Pause { node: NodeId(2), lasts }, NodeId(2)));
        let mut behind = Fault::Pause { node: NodeId(7), lasts };
        assert!(remove_node(&mut behind, NodeId(2)));
        assert_eq!(behind, Fault::Pause { node: NodeId(6), lasts });
    }
}

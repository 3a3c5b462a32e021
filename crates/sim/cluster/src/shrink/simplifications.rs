//! Simplifications of a whole schedule: less noise, default or lower settings, fewer members.

use quorate_engine::{Fault, Nanos, NodeId};

use crate::schedule::{Delays, DiskDelays, LimitsPlan, Schedule, SnapshotPlan, WAL_SEGMENT_BYTES};

/// Each function removes one special feature of the run, if the schedule has it.
pub(super) const SIMPLIFICATIONS: [fn(&mut Schedule); 44] = [
    |schedule| schedule.watchers.clear(),
    |schedule| schedule.lockers.clear(),
    |schedule| schedule.lockers.iter_mut().for_each(|locker| locker.service = None),
    |schedule| {
        let services = schedule.lockers.iter_mut().flat_map(|locker| &mut locker.service);
        services.for_each(|service| service.unnoticed = Nanos::ZERO);
    },
    |schedule| schedule.callers.clear(),
    |schedule| schedule.callers.iter_mut().for_each(|caller| caller.reconnects = false),
    |schedule| schedule.budgets = None,
    |schedule| schedule.operator.operations.clear(),
    |schedule| (schedule.phases.absent, schedule.aftermath.outsiders) = (Vec::new(), Vec::new()),
    |schedule| schedule.aftermath.outsiders.clear(),
    |schedule| schedule.aftermath.hung_disk = None,
    |schedule| schedule.aftermath.rollback = None,
    |schedule| schedule.upgrades.clear(),
    |schedule| schedule.aftermath.aim = None,
    |schedule| schedule.aftermath.aim.iter_mut().for_each(|aim| aim.after = Nanos::ZERO),
    |schedule| schedule.aftermath.aim.iter_mut().for_each(|aim| aim.rot = 0),
    |schedule| schedule.aftermath.aim.iter_mut().for_each(|aim| aim.last_copy = None),
    |schedule| schedule.aftermath.aim.iter_mut().for_each(|aim| aim.cut_off = Nanos::ZERO),
    |schedule| schedule.aftermath.unlimited_damage = false,
    |schedule| schedule.aftermath.removed_members_stop = false,
    |schedule| schedule.disk_delays = DiskDelays::default(),
    |schedule| schedule.disk_delays.log = Delays::default(),
    |schedule| schedule.disk_delays.store = Delays::default(),
    |schedule| schedule.disk_delays.reads = Delays::default(),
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
    |schedule| schedule.steps = None,
    |schedule| schedule.tunings.clear(),
    |schedule| schedule.tunings.iter_mut().for_each(|tuning| tuning.background_delay = None),
    |schedule| schedule.component = None,
    |schedule| schedule.cluster.priorities.clear(),
    |schedule| schedule.cluster.snapshots = SnapshotPlan::default(),
    |schedule| schedule.clients.iter_mut().for_each(|client| client.user = None),
];

/// A store with a smaller quota could be full with its members and users alone, which no client deletes.
const MIN_QUOTA_BYTES: u64 = 1_000;

/// Each function divides a threshold (snapshot interval, quota), so that fewer operations reach it.
pub(super) const THRESHOLD_REDUCTIONS: [fn(&mut Schedule, u64); 2] = [
    |schedule, by| {
        let snapshots = &mut schedule.cluster.snapshots;
        if *snapshots != SnapshotPlan::default() {
            *snapshots =
                SnapshotPlan { every: (snapshots.every / by).max(1), keep: snapshots.keep / by };
        }
    },
    |schedule, by| {
        if let Some(quota) = &mut schedule.cluster.quota {
            *quota = (*quota / by).max(MIN_QUOTA_BYTES).min(*quota);
        }
    },
];

/// Divides the size of the log's files, from which those of the store's files and chunks follow.
pub(super) fn lower_file_sizes(schedule: &mut Schedule, by: u64) {
    let bytes = &mut schedule.cluster.wal_segment_bytes;
    *bytes = (*bytes / by).max(*WAL_SEGMENT_BYTES.start());
}

/// The schedule without the last spare, or if there is none, the last member; `None` if the
/// operator's plan names that node, or no member would be left.
///
/// Later nodes are renumbered, which changes the network's draws for them.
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
    smaller.tunings.truncate(left as usize);
    smaller.aftermath.remove_node(gone);
    smaller.upgrades.retain(|upgrade| upgrade.node != gone);
    smaller.phases.absent.retain(|node| *node != gone);
    smaller.faults.retain_mut(|scheduled| remove_node(&mut scheduled.fault, gone));
    smaller.phases.at_rest.retain_mut(|fault| remove_node(fault, gone));
    // Clients of any kind that asked this node ask another one.
    let asked = smaller.clients.iter_mut().flat_map(|client| &mut client.operations);
    (asked.filter(|operation| !operation.is_aimed()).map(|operation| &mut operation.member))
        .chain(smaller.watchers.iter_mut().map(|watcher| &mut watcher.member))
        .chain(smaller.lockers.iter_mut().map(|locker| &mut locker.member))
        .chain(smaller.callers.iter_mut().flat_map(|it| &mut it.calls).map(|call| &mut call.member))
        .for_each(|member| member.0 %= left);
    Some(smaller)
}

/// Removes a node from a fault, and returns whether anything is left of the fault.
fn remove_node(fault: &mut Fault, gone: NodeId) -> bool {
    let remove_from = |nodes: &mut Vec<NodeId>| {
        nodes.retain(|node| *node != gone);
        !nodes.is_empty()
    };
    let is_left = match fault {
        Fault::PowerLoss { nodes, .. } | Fault::Intercept { to: nodes, .. } => remove_from(nodes),
        Fault::Partition { groups, .. } => {
            groups.retain_mut(remove_from);
            groups.len() > 1
        }
        Fault::OneWay { from, to, .. } => remove_from(from) && remove_from(to),
        _ => !fault.nodes().contains(&gone),
    };
    fault.nodes_mut().into_iter().filter(|node| **node > gone).for_each(|node| node.0 -= 1);
    is_left
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowered_settings_stay_possible_and_usual_ones_stay_as_they_are() {
        let mut schedule = crate::schedule::fixture::three_members();
        let lower = |schedule: &mut Schedule, by| {
            THRESHOLD_REDUCTIONS.iter().for_each(|lower| lower(schedule, by));
            lower_file_sizes(schedule, by);
            schedule.check().expect("it is possible");
            (schedule.cluster.snapshots.clone(), schedule.cluster.quota)
        };
        (schedule.cluster.snapshots, schedule.cluster.quota) = (SnapshotPlan::default(), None);
        assert_eq!(lower(&mut schedule, 2), (SnapshotPlan::default(), None));
        schedule.cluster.snapshots = SnapshotPlan { every: 192, keep: 40 };
        schedule.cluster.quota = Some(16_000);
        assert_eq!(lower(&mut schedule, 16), (SnapshotPlan { every: 12, keep: 2 }, Some(1_000)));
        let least = (SnapshotPlan { every: 1, keep: 0 }, Some(MIN_QUOTA_BYTES));
        assert_eq!(lower(&mut schedule, u64::MAX), least);
    }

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

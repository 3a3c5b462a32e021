//! The faults that the search aims at operations on files, and at requests.

use quorate_engine::campaign::{Aim, Fork, PointName};
use quorate_engine::nemesis::{Extent, FaultsSpec};
use quorate_engine::quantity::{Choices, Within};
use quorate_engine::{Nanos, NodeId, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::fault_points::{OperationKind, PointFault};

use super::Cluster;
use super::description::Description;
use crate::plan::requests::request_named;
use crate::plan::{FaultTrigger, Plan};

/// Later work may overwrite what a fault has damaged, but an ignored error may show only after a
/// further fault. So one in this many aimed runs ends with its fault, and the others go on.
const ENDS_AT_ONCE_ONE_IN: u64 = 2;

/// A fault that the description allows at a point.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AllowedFault {
    pub(crate) fault: PointFault,
    pub(super) lasts: Option<Within<Nanos>>,
}

impl AllowedFault {
    pub(super) fn all_in(tables: FaultsSpec, point: &PointName) -> Vec<AllowedFault> {
        let operation = OperationKind::named(&point.operation);
        let is_sync = operation.is_some_and(OperationKind::is_sync);
        let errors = if is_sync { tables.sync_error } else { tables.write_error };
        let applies = |fault: PointFault| match operation {
            Some(operation) => fault.applies_to(operation),
            None => matches!(fault, PointFault::Kill | PointFault::PowerLoss),
        };
        let all = [
            tables.crash.map(|it| (PointFault::Kill, it.count, Some(it.down))),
            tables.power_loss.map(|it| (PointFault::PowerLoss, it.count, Some(it.down))),
            tables.disk_full.map(|it| (PointFault::DiskFull, it.count, Some(it.lasts))),
            errors.map(|it| (PointFault::IoError, it.count, None)),
        ];
        all.into_iter()
            .flatten()
            .filter(|(fault, count, _)| count.most > 0 && applies(*fault))
            .map(|(fault, _, lasts)| AllowedFault { fault, lasts })
            .collect()
    }
}

impl Description {
    /// Only those that could strike the node alone at a random time too.
    pub(crate) fn faults_at(&self, point: &PointName) -> Vec<AllowedFault> {
        if let Some(request) = request_named(point) {
            let allowed =
                self.faults_at_request(&request).into_iter().map(|(fault, lasts)| AllowedFault {
                    fault: PointFault::AtRequest(fault),
                    lasts: (!fault.is_reset()).then_some(lasts),
                });
            return allowed.collect();
        }
        AllowedFault::all_in(self.fault_tables_of(point.node), point)
    }

    /// For how long a run goes on after the fault of a request, since timeouts and retries begin only
    /// while that lasts. A `down` beyond `length` just means until the faults end.
    fn time_to_wait(
        &self,
        point: &PointName,
        fault: PointFault,
        lasts: Option<Nanos>,
    ) -> Option<Nanos> {
        let is_death = fault.at_request()?.victim(request_named(point)?.route).is_some();
        lasts.map(|lasts| if is_death { lasts.min(self.length) } else { lasts })
    }

    /// Those of the machine's group, or else the cluster's that it is not spared. A client has none.
    pub(super) fn fault_tables_of(&self, machine: NodeId) -> FaultsSpec {
        let nodes = self.node_plans();
        let Some(node) = nodes.get(machine.index()) else { return FaultsSpec::default() };
        if let Some(group) = self.group_of(machine)
            && let Some(own) = &group.faults
        {
            return for_single_nodes(own.of_engine(), group.count() as usize);
        }
        let mut tables = self.nemesis().faults;
        for kind in tables.kinds().into_iter().filter(|kind| node.is_spared(kind.name())) {
            tables.leave_out(kind);
        }
        for_single_nodes(tables, nodes.len())
    }
}

/// A trigger strikes one node, so it cannot stand for a fault that always has several victims.
pub(super) fn for_single_nodes(mut tables: FaultsSpec, node_count: usize) -> FaultsSpec {
    let has_several = |victims: &Choices<Extent>| {
        node_count > 1
            && !victims.all().iter().any(|it| matches!(it, Extent::One | Extent::Minority))
    };
    tables.crash.take_if(|it| has_several(&it.victims));
    tables.power_loss.take_if(|it| has_several(&it.victims));
    tables.disk_full.take_if(|it| has_several(&it.victims));
    tables
}

impl Cluster {
    /// A guided fork that begins with a trigger. At the branch point a thread has made the call
    /// already, so the trigger finds it whatever the new seed draws.
    pub(crate) fn aimed_plan(
        &self,
        parent: &Plan,
        fork: &Fork,
        aim: &Aim,
        seed: Seed,
    ) -> Option<Plan> {
        let allowed = self.description.faults_at(&aim.point);
        let AllowedFault { fault, lasts } =
            *allowed.iter().find(|it| it.fault.name() == aim.fault)?;
        let chance = &mut Stream::new(NoiseSeed(seed.0), "cluster/aim", 0, 0);
        let lasts = lasts.map(|range| range.draw_magnitude(chance));
        let at = WorldTime::ZERO + fork.moment.at;
        let mut plan = self.fork_plan(parent, fork, seed)?;
        if chance.below(ENDS_AT_ONCE_ONE_IN) == 0 {
            plan.world.faults.retain(|it| it.at < at);
            plan.actions.retain(|it| it.at < at);
            plan.triggers.retain(|it| it.at < at);
            let lasting =
                self.description.time_to_wait(&aim.point, fault, lasts).unwrap_or_default();
            plan.end_after(fork.moment.at + lasting + self.description.time_unit);
        }
        let trigger = trigger_at(&aim.point, at, fault, lasts);
        plan.triggers.insert(plan.triggers.partition_point(|it| it.at < at), trigger);
        Some(plan)
    }
}

/// A trigger for the first repeat of a point from a time on.
fn trigger_at(
    point: &PointName,
    at: WorldTime,
    fault: PointFault,
    lasts: Option<Nanos>,
) -> FaultTrigger {
    if let Some((request, fault)) = request_named(point).zip(fault.at_request()) {
        return FaultTrigger::at_request(at, request.filter(), fault, lasts.unwrap_or_default());
    }
    FaultTrigger {
        at,
        node: Some(point.node),
        operation: OperationKind::named(&point.operation),
        path: Some(point.object.clone()),
        request: None,
        times: 1,
        fault,
        lasts,
        loss: None,
        onset: None,
        may_repeat_kill: false,
    }
}

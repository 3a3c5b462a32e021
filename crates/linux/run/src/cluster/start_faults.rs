//! The faults that the search aims at first starts and jobs, and the plans of such runs.

use quorate_engine::campaign::{Aim, PointName};
use quorate_engine::nemesis::FaultsSpec;
use quorate_engine::quantity::Within;
use quorate_engine::{Nanos, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::fault_points::{OperationKind, PointFault};

use super::Cluster;
use super::aimed_faults::{AllowedFault, for_single_nodes};
use super::description::Description;
use super::fault_tables::FaultTables;
use super::node_specs::Group;
use super::validate::{Checked, require};
use crate::plan::requests::request_named;
use crate::plan::start_fault::{EXIT, INTERRUPTED_START, InterruptStart, StartFault};
use crate::plan::{FaultTrigger, KILL, Plan};

/// After an interrupted start the clients work for this many `time_unit`s. What the start has left
/// undone mostly shows at their first request.
const WORKLOAD_UNITS: u64 = 2;
/// The kinds that can wait for a fault point. A job is over too soon for a fault at a random time.
const KINDS_FOR_JOBS: [&str; 6] =
    ["crash", KILL, "power_loss", "disk_full", "write_error", "sync_error"];

impl Group {
    fn own_faults_at_start(&self) -> Option<&FaultTables> {
        if self.is_job() && self.upgrade.is_none() {
            self.faults_of_job.as_ref()
        } else {
            self.faults.as_ref()
        }
    }
}

impl Description {
    pub(super) fn interrupt_start_of(&self, group: &Group) -> InterruptStart {
        let has_no_faults = group.own_faults_at_start().is_some_and(|it| it.kinds().is_empty());
        if group.leaves_out(INTERRUPTED_START) || has_no_faults {
            InterruptStart::Never
        } else if group.interrupt_start || group.faults_of_job.is_some() {
            InterruptStart::Always
        } else if group.is_application && !self.leaves_out(INTERRUPTED_START) {
            InterruptStart::UnlessStock
        } else {
            InterruptStart::Never
        }
    }

    pub(super) fn check_faults_of_job(&self, group: &Group) -> Checked {
        for kind in group.faults_of_job.iter().flat_map(|faults| faults.enabled().kinds()) {
            let path = format!("{}.faults.{kind}", group.path());
            let remedy = format!("give a job only {}", KINDS_FOR_JOBS.join(", "));
            let what = "these faults cannot be injected into a job";
            require(KINDS_FOR_JOBS.contains(&kind), &path, what, &remedy)?;
            let what = "these faults are never injected, since `leave_out` has `interrupted_start`";
            require(
                !self.interrupt_start_of(group).is_never(),
                &path,
                what,
                "remove one of the two",
            )?;
        }
        Ok(())
    }

    pub(super) fn check_start_has_fault(&self, group: &Group) -> Checked {
        let has_fault = !self.interrupt_start_of(group).is_never()
            && (group.faults_of_job.is_some() || !self.tables_at_start(group).kinds().is_empty());
        require(
            has_fault || !group.interrupt_start,
            &format!("{}.interrupt_start", group.path()),
            "no fault is allowed that could interrupt this start",
            "list `crash` among the `faults`, and keep it and `interrupted_start` out of `leave_out`",
        )
    }

    pub(crate) fn faults_at_start(&self, point: &PointName) -> Vec<AllowedFault> {
        let Some(group) = self.group_of(point.node) else {
            return Vec::new();
        };
        // The test of an upgrade should not spend its runs on the old version.
        if self.has_upgrade() && self.interrupt_start_of(group) != InterruptStart::Always {
            return Vec::new();
        }
        let mut faults = AllowedFault::all_in(self.tables_at_start(group), point);
        // A job is one program, so to kill that is to crash it.
        let kills = group.faults_of_job.iter().flat_map(FaultTables::of_actions);
        faults.extend(kills.filter(|it| it.count.most > 0).map(|it| AllowedFault {
            fault: PointFault::Kill,
            lasts: it.down.or(Some(Within::new(Nanos::ZERO, self.time_unit))),
        }));
        if request_named(point).is_some() {
            faults.retain(|it| it.fault == PointFault::Kill);
            faults.iter_mut().for_each(|it| it.fault = StartFault::AT_REQUEST);
        }
        faults
    }

    /// Beside crashes, a start gets only what its file has asked for. Few programs sync their first
    /// files, and without `strict_disks` they need not.
    fn tables_at_start(&self, group: &Group) -> FaultsSpec {
        if let Some(named) = &group.faults_of_job {
            return named.of_engine();
        }
        let usual = match group.own_faults_at_start() {
            Some(own) => for_single_nodes(own.of_engine(), group.count() as usize),
            None => {
                let nodes: u32 = self.groups.iter().map(Group::count).sum();
                for_single_nodes(self.nemesis().faults, nodes as usize)
            }
        };
        let mut tables = FaultsSpec::default();
        tables.crash = usual.crash;
        tables.power_loss = usual.power_loss.filter(|_| self.machines.strict_disks);
        for kind in tables.kinds() {
            if group.leaves_out(kind.name()) {
                tables.leave_out(kind);
            }
        }
        tables
    }
}

impl Cluster {
    /// The parent's start with one fault, and then a short run without any.
    pub(crate) fn interrupted_start(&self, parent: &Plan, aim: &Aim, seed: Seed) -> Option<Plan> {
        let Aim { point, .. } = aim;
        let allowed = self.description.faults_at_start(point);
        let AllowedFault { fault, lasts } =
            *allowed.iter().find(|it| it.fault.name() == aim.fault)?;
        let chance = &mut Stream::new(NoiseSeed(seed.0), "cluster/start", 0, 0);
        let operation = OperationKind::named(&point.operation);
        let trigger = FaultTrigger {
            at: WorldTime::ZERO,
            node: Some(point.node),
            operation,
            path: operation.map(|_| point.object.clone()),
            request: request_named(point).map(|it| it.filter()),
            times: point.occurrence?,
            fault,
            lasts: lasts.map(|range| range.draw_magnitude(chance)),
            loss: None,
            onset: None,
            may_repeat_kill: false,
        };
        let mut plan = parent.clone();
        plan.end_after(Nanos::ZERO);
        plan.start_fault = Some(StartFault { at_exit: point.operation == EXIT, trigger });
        plan.origin.seed = seed;
        plan.world.fault_time =
            parent.world.fault_time.min(self.description.time_unit * WORKLOAD_UNITS);
        plan.clients.floor = 0;
        self.draw_settling_of_fork(&mut plan);
        Some(plan)
    }
}

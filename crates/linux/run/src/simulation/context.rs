//! What each part of a run borrows while it handles an event.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::campaign::MarkKind;
use quorate_engine::trace::{Entity, Kind, TraceEvent};
use quorate_engine::{Count, EventQueue, Nanos, NodeId, WorldTime};
use quorate_frames::native::is_own_frame;
use quorate_linux::kernel::{DiskVersions, JobId, Kernel};
use quorate_linux::request_points::Route;
use quorate_linux::supervisor::{LivingProcess, Supervisor};
use regex_lite::Regex;
use serde_json::Value;

use super::agenda::{Phase, ScheduledEvent};
use super::history::ClientHistory;
use super::jobs::Jobs;
use super::pending_errors::PendingErrors;
use super::rules::Rules;
use super::versions::Versions;
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::findings::ClusterFindings;
use crate::plan::containers::ContainerPlan;
use crate::plan::{Machine, NodePlan, Plan};

/// An error ends the run early.
pub type RunResult<T = ()> = Result<T, EarlyExit>;

pub struct Context<'a> {
    pub plan: &'a Plan,
    pub(crate) rules: &'a Rules,
    pub(crate) supervisor: &'a mut Supervisor,
    pub kernel: &'a mut Kernel,
    /// All parts read it, and only `Phases` and its lifecycle change it.
    pub phase: &'a mut Phase,
    /// The end of the last quiet period that a program has asked for.
    pub(super) quiet_until: &'a mut WorldTime,
    pub(super) agenda: &'a mut EventQueue<ScheduledEvent>,
    pub jobs: &'a mut Jobs,
    pub(super) versions: &'a mut Versions,
    pub(crate) history: &'a mut ClientHistory,
    pub checks: &'a mut Checks,
}

/// What judges a run beside its history.
#[derive(Clone, Debug)]
pub struct Checks {
    /// A line of output that matches this fails the run.
    pub(super) fails_on: Option<Regex>,
    /// Whether anything but a history could have failed the run.
    pub has_checked: bool,
    /// How often the run has reached each situation that some run has to reach.
    pub(super) marks: BTreeMap<String, u64>,
    pub(crate) findings: ClusterFindings,
    pub(super) uncaught: PendingErrors,
    /// The programs that have crashed while their command went on.
    pub(super) crashes: BTreeSet<String>,
    /// The first crash of each program that will fail the run.
    pub(super) crashes_on_nodes: BTreeMap<String, Symptom>,
    /// The nodes that only put load on the others, and the disks of those others. Both are known once
    /// all are ready.
    pub(super) loads: Vec<NodeId>,
    pub(super) disks_at_start: Option<DiskVersions>,
    /// After one, a start that fails is a bug of the system, and no mistake in its description.
    pub(super) interruption: Option<Interruption>,
    /// When the control has sent the nodes through a second recovery.
    pub(super) second_recovery: Option<WorldTime>,
}

/// The fault that has interrupted a first start.
#[derive(Clone, Debug)]
pub(super) struct Interruption {
    pub(super) node: NodeId,
    /// When the fault is over.
    pub(super) ends: WorldTime,
    /// When the node has become ready after it, if it is a service.
    pub(super) recovered: Option<WorldTime>,
}

impl Checks {
    pub(super) fn new(plan: &Plan) -> Checks {
        let known = plan.criteria.known_failures.iter().map(|it| MarkKind::KnownFailure.key_of(it));
        let required = plan.criteria.required_triggers.iter().map(|it| MarkKind::Named.key_of(it));
        Checks {
            fails_on: plan.criteria.fails_on.as_ref().and_then(|pattern| Regex::new(pattern).ok()),
            interruption: None,
            second_recovery: None,
            findings: ClusterFindings::default(),
            uncaught: PendingErrors::default(),
            crashes: BTreeSet::new(),
            crashes_on_nodes: BTreeMap::new(),
            loads: Vec::new(),
            disks_at_start: None,
            has_checked: plan.criteria.fails_on.is_some(),
            marks: known.chain(required).map(|key| (key, 0)).collect(),
        }
    }
}

impl<'a> Context<'a> {
    /// The plan of a node, in the version that it runs now.
    pub(super) fn node(&self, id: NodeId) -> &'a NodePlan {
        self.plan.nodes[id.index()].in_version(self.versions.of(id))
    }

    /// The container that a machine has now.
    pub(super) fn container_of(&self, machine: NodeId) -> Option<&'a ContainerPlan> {
        match self.plan.machine(machine) {
            Machine::Node(_) => self.node(machine).container.as_ref(),
            Machine::Client(_) => self.plan.clients.container.as_ref(),
        }
    }

    /// The first machine of a group or of the clients, which stands for them all.
    pub(super) fn service_of(&self, machine: NodeId) -> NodeId {
        self.kernel.world.requests.services[machine.index()]
    }

    /// The route between the services of two machines.
    pub(super) fn route_of(&self, Route { caller, callee }: Route) -> Route {
        Route { caller: self.service_of(caller), callee: self.service_of(callee) }
    }

    pub fn now(&self) -> WorldTime {
        self.kernel.now()
    }

    pub(crate) fn phase(&self) -> Phase {
        *self.phase
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.now() < *self.quiet_until
    }

    /// Whether a fault or an action may begin.
    pub(super) fn may_disrupt(&self) -> bool {
        self.phase() == Phase::Faults && !self.is_quiet()
    }

    /// Schedules an event. Those of one time come in the order of these calls.
    pub fn after(&mut self, time: Nanos, event: impl Into<ScheduledEvent>) {
        self.agenda.push(self.kernel.now().saturating_add(time), event.into());
    }

    /// The living processes, the oldest first, with those frames of their stacks that a report shows.
    pub fn living_processes(&self) -> Vec<LivingProcess> {
        let mut processes = self.supervisor.living_processes(self.kernel);
        for thread in processes.iter_mut().flat_map(|it| &mut it.threads) {
            thread.frames.retain(|frame| is_own_frame(frame));
        }
        processes
    }

    /// Kills a job. Its end is not reported.
    pub fn kill_job(&mut self, job: JobId) {
        self.kernel.kill_job(job);
        self.jobs.remove(job);
    }

    /// Adds to one of the counts of faults and their effects.
    pub(super) fn count(&mut self, name: &'static str, amount: u64) {
        self.kernel.world.faults.count_name(name, amount);
    }

    /// Counts a trigger that has fired.
    pub(super) fn count_trigger(&mut self, name: Option<String>) {
        self.count(Count::FaultTriggered.name(), 1);
        if let Some(name) = name.filter(|it| self.plan.criteria.required_triggers.contains(it)) {
            *self.checks.marks.entry(MarkKind::Named.key_of(&name)).or_default() += 1;
        }
    }

    /// Adds an event to the trace that belongs to no machine.
    pub(crate) fn trace_event(&mut self, kind: impl FnOnce() -> Kind) {
        self.kernel.world.trace.event(self.kernel.now(), kind);
    }

    /// Adds a step of a machine to the trace.
    pub(crate) fn trace_step(
        &mut self,
        node: NodeId,
        kind: Kind,
        fill: impl FnOnce(&mut TraceEvent),
    ) {
        self.kernel.world.trace.step(self.kernel.now(), node, kind, fill);
    }

    pub fn note(&mut self, text: impl FnOnce() -> String) {
        self.trace_event(|| Kind::Note { text: text() });
    }

    pub(super) fn note_step(&mut self, node: NodeId, text: String, about: Vec<Entity>) {
        self.trace_step(node, Kind::Run, |step| {
            step.note(text, about);
        });
    }

    /// Records the beginning or the end of a fault, or of a step of an action.
    pub fn record_fault(&mut self, fault: Value, text: String, begins: bool) {
        if begins {
            self.history.fault(self.kernel.now(), &fault);
            self.trace_event(|| Kind::Fault { fault, text });
        } else {
            self.trace_event(|| Kind::FaultOver { fault, text });
        }
    }
}

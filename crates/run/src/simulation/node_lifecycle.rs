//! The life of a node: it is prepared, starts, gets ready, is kept down, and starts again.

use quorate_engine::trace::Kind;
use quorate_engine::{Count, Nanos, NodeId};
use regex_lite::Regex;

use super::command_execution::{Job, Role};
use super::operator_actions::StepId;
use super::{Phase, RunResult, ScheduledEvent, Simulation};
use crate::early_exit::EarlyExit;
use crate::kernel::{ExitStatus, JobId};
use crate::plan::NodePlan;

/// How long a service manager waits before it starts a node again whose disk has failed.
const RESTART_DELAY: Nanos = Nanos::from_millis(500);

/// A server mostly listens before it has made its files.
const SETTLING_TIME: Nanos = Nanos::from_millis(200);

#[derive(Debug)]
pub(super) struct Node {
    pub(super) command: String,
    prepare: Option<String>,
    ready: Option<Regex>,
    pub(super) job: Option<JobId>,
    starts: u32,
    /// How many faults and actions keep the node down.
    pub(super) holds: u32,
    is_ready: bool,
    /// Whether it has refused its damaged disk, and stays down.
    pub(super) is_lost: bool,
    /// The step of an action that is under way at it.
    pub(super) step: Option<StepId>,
}

impl Node {
    pub(super) fn new(plan: &NodePlan) -> Node {
        Node {
            command: plan.command.clone(),
            prepare: plan.prepare.clone(),
            ready: plan.ready.as_ref().and_then(|pattern| Regex::new(pattern).ok()),
            job: None,
            starts: 0,
            holds: 0,
            is_ready: false,
            is_lost: false,
            step: None,
        }
    }

    pub(super) fn is_ready_by(&self, line: &str) -> bool {
        !self.is_ready && self.ready.as_ref().is_some_and(|pattern| pattern.is_match(line))
    }
}

impl Simulation<'_> {
    pub(super) fn start_node(&mut self, id: NodeId) -> RunResult {
        let node = &mut self.nodes[id.index()];
        if let Some(command) = node.prepare.take() {
            return self.start_job(id, Role::Prepare, &command, 0).map(drop);
        }
        let (command, start) = (node.command.clone(), node.starts);
        (node.starts, node.is_ready) = (start + 1, false);
        let storage = &mut self.kernel.storage[id.index()];
        storage.disk.take_failure(self.kernel.world.now);
        storage.usage.was_full = false;
        self.kernel.world.faults.count_name(Count::Restart.name(), (start > 0).into());
        self.nodes[id.index()].job = Some(self.start_job(id, Role::Node, &command, start)?);
        Ok(())
    }

    pub(super) fn set_ready(&mut self, id: NodeId) -> RunResult {
        self.nodes[id.index()].is_ready = true;
        if self.phase == Phase::Starting && self.nodes.iter().all(|node| node.is_ready) {
            self.phase = Phase::Setup;
            self.after(SETTLING_TIME, ScheduledEvent::Setup);
        }
        Ok(())
    }

    /// Ends one hold on a node, and starts it after the last.
    pub(super) fn release(&mut self, id: NodeId) -> RunResult {
        let node = &mut self.nodes[id.index()];
        node.holds -= 1;
        if node.holds == 0 && node.job.is_none() { self.start_node(id) } else { Ok(()) }
    }

    pub(super) fn handle_end_of_node(&mut self, job: &Job, status: ExitStatus) -> RunResult {
        let (id, node) = (job.node, &mut self.nodes[job.node.index()]);
        node.job = None;
        self.kernel
            .world
            .trace
            .step(self.kernel.now(), id, Kind::Halt, |step| step.error = Some(status.to_string()));
        if let Some(step) = node.step.filter(|step| self.step(*step).down.is_some()) {
            return self.run_step_command(step, id);
        }
        let node = &mut self.nodes[id.index()];
        if self.kernel.storage[id.index()].disk.take_failure(self.kernel.world.now) {
            self.kernel.world.faults.count_name(Count::Halt.name(), 1);
            node.holds += 1;
            self.after(RESTART_DELAY, ScheduledEvent::Release(id));
            return Ok(());
        }
        if self.kernel.storage[id.index()].disk.has_lost_data && !self.plan.machines.strict_disks {
            self.kernel.world.faults.count_name(Count::StartRefused.name(), 1);
            (node.holds, node.is_lost) = (node.holds + 1, true);
            self.note(|| {
                format!("{id} stays down: it may refuse a disk on which a sync has failed")
            });
            self.shorten_recovery();
            return Ok(());
        }
        let reason = job.last_lines.reason().map(|line| format!(": {line}")).unwrap_or_default();
        let mut text = format!("{id} has ended with {status}{reason}{}", job.last_lines.quoted());
        if self.kernel.storage[id.index()].usage.was_full {
            text += "\n  Its files have filled its disk or its temporary folders. If it needs more \
                     space, raise `disk_size` in [nodes].";
        }
        if self.phase == Phase::Starting {
            text += "\n  No fault has struck yet. If all seeds fail like this, correct the node's command.";
        }
        Err(EarlyExit::NodeEnded(text))
    }

    pub(super) fn not_ready(&self) -> EarlyExit {
        let timeout = self.plan.machines.start_timeout;
        let late = self.node_ids().find(|id| !self.nodes[id.index()].is_ready);
        let is_late = |job: &&Job| late.map_or(job.role == Role::Setup, |late| job.node == late);
        let job = self.jobs.values().find(is_late);
        let what = match (late, job.map(|job| job.role)) {
            (None, _) => "`setup` has not ended".to_owned(),
            (Some(id), Some(Role::Prepare)) => format!("`prepare` has not ended on {id}"),
            (Some(id), _) => match &self.plan.nodes[id.index()].ready {
                Some(pattern) => format!("{id} has printed no line that matches `{pattern}`"),
                None => format!(
                    "{id} has not listened on {} or 0.0.0.0",
                    self.plan.machine(id).address()
                ),
            },
        };
        let lines = job.map(|job| job.last_lines.quoted()).unwrap_or_default();
        EarlyExit::NotReady(format!(
            "{what} within {timeout}{lines}\n  No fault has struck yet. If all seeds fail like this, correct the cluster file."
        ))
    }
}

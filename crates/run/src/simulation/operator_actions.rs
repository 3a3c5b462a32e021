//! Operator actions: stopping nodes, running commands on their machines, and restarting them.

use nix::sys::signal::Signal;
use quorate_engine::{Nanos, NodeId};
use quorate_linux::kernel::{ExitStatus, JobId};

use super::command_execution::Role;
use super::{Phase, RunResult, ScheduledEvent, Simulation};
use crate::plan::{ActionStep, ScheduledAction, StepNodes};

/// How long a node may take to stop before it is killed.
const STOP_TIMEOUT: Nanos = Nanos::from_secs(10);
/// How long an action waits when its node is down or busy with another one, or its command has
/// failed.
const RETRY_DELAY: Nanos = Nanos::from_millis(200);

/// One step of one of the plan's actions, by their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StepId {
    action: usize,
    step: usize,
}

impl<'a> Simulation<'a> {
    pub(super) fn step(&self, id: StepId) -> &'a ActionStep {
        &self.plan.actions[id.action].steps[id.step]
    }

    /// The step for which a node has been told to stop.
    pub(super) fn stopping_step(&self, id: NodeId) -> Option<StepId> {
        self.nodes[id.index()].step.filter(|step| self.step(*step).down.is_some())
    }

    pub(super) fn procedure_under_way(&self) -> Option<&'a ScheduledAction> {
        let mut actions = self.unfinished_nodes.keys().map(|number| &self.plan.actions[*number]);
        actions.find(|action| action.is_procedure)
    }

    pub(super) fn begin_action(&mut self, number: usize) -> RunResult {
        if self.plan.actions[number].is_procedure && self.procedure_under_way().is_some() {
            self.after(RETRY_DELAY, ScheduledEvent::Action(number));
            return Ok(());
        }
        self.begin_step(StepId { action: number, step: 0 })
    }

    fn begin_step(&mut self, id: StepId) -> RunResult {
        let nodes: Vec<_> = match self.step(id).on {
            StepNodes::One => vec![self.plan.actions[id.action].node],
            StepNodes::All => {
                let group = &self.plan.actions[id.action].group;
                let is_meant =
                    |it: &NodeId| group.is_none() || self.plan.nodes[it.index()].group == *group;
                self.node_ids().filter(is_meant).collect()
            }
        };
        self.unfinished_nodes.insert(id.action, nodes.len());
        nodes.into_iter().try_for_each(|node| self.begin_step_at(id, node))
    }

    pub(super) fn begin_step_at(&mut self, id: StepId, at: NodeId) -> RunResult {
        // A procedure that is left halfway may leave a cluster that cannot recover.
        if self.phase != Phase::Faults && !self.plan.actions[id.action].is_procedure {
            return Ok(());
        }
        let (step, node) = (self.step(id), &mut self.nodes[at.index()]);
        let jobs = node.jobs();
        if jobs.len() < node.programs.len() || node.step.is_some() {
            self.after(RETRY_DELAY, ScheduledEvent::ActionStep(id, at));
            return Ok(());
        }
        node.step = Some(id);
        node.holds += u32::from(step.down.is_some());
        if let Some(command) = &step.then {
            node.programs[0].command.clone_from(command);
        }
        self.record_step(id, at, true);
        if step.resets {
            let connections =
                self.kernel.with_network(|net, world| net.reset_connections(world, at));
            self.kernel.world.faults.count_name("connection_reset", connections as u64);
        }
        if let Some(number) = step.fails_read.filter(|_| self.phase == Phase::Faults) {
            self.kernel.storage[at.index()].disk.fail_read(number);
        }
        step.kills.iter().for_each(|kill| self.kill_program(at, kill));
        if step.down.is_none() {
            return self.run_step_command(id, at);
        }
        self.kernel.world.faults.count_name("stop", 1);
        for job in jobs {
            self.kernel.signal_job(job, Signal::SIGTERM);
            self.after(STOP_TIMEOUT, ScheduledEvent::Kill(job));
        }
        Ok(())
    }

    pub(super) fn kill_stopping(&mut self, job: JobId) -> RunResult {
        self.kernel.signal_job(job, Signal::SIGKILL);
        Ok(())
    }

    /// Runs a step's command as soon as no fault keeps the machine down.
    pub(super) fn run_step_command(&mut self, id: StepId, at: NodeId) -> RunResult {
        let (step, node) = (self.step(id), &self.nodes[at.index()]);
        let is_running = self.jobs.values().any(|job| job.node == at && job.role == Role::Action);
        if node.step != Some(id) || is_running {
            return Ok(());
        }
        let Some(command) = &step.command else { return self.finish_step(id, at) };
        if node.holds > u32::from(step.down.is_some()) {
            self.after(RETRY_DELAY, ScheduledEvent::ActionCommand(id, at));
            return Ok(());
        }
        self.start_job(at, Role::Action, command, id.action as u32).map(drop)
    }

    /// `status` is that of the step's command, unless a fault has killed all jobs on the machine.
    pub(super) fn handle_end_of_step(
        &mut self,
        at: NodeId,
        status: Option<ExitStatus>,
    ) -> RunResult {
        let Some(id) = self.nodes[at.index()].step else { return Ok(()) };
        let action = &self.plan.actions[id.action];
        if let Some(status) = status {
            let count = if status.is_success() { "command_done" } else { "command_failed" };
            self.kernel.world.faults.count_name(count, 1);
            let at = self.plan.name_of(at);
            self.note(|| {
                format!("the command of '{}' on {at} has ended with {status}", action.name)
            });
        }
        if action.is_procedure && !status.is_some_and(ExitStatus::is_success) {
            self.after(RETRY_DELAY, ScheduledEvent::ActionCommand(id, at));
            return Ok(());
        }
        self.finish_step(id, at)
    }

    fn finish_step(&mut self, id: StepId, at: NodeId) -> RunResult {
        self.nodes[at.index()].step = None;
        self.record_step(id, at, false);
        if let Some(down) = self.step(id).down {
            self.after(down, ScheduledEvent::Release(at, None));
        }
        let left = self.unfinished_nodes.entry(id.action).or_default();
        *left -= 1;
        if *left > 0 {
            return Ok(());
        }
        let action = &self.plan.actions[id.action];
        if id.step + 1 < action.steps.len() {
            return self.begin_step(StepId { step: id.step + 1, ..id });
        }
        self.unfinished_nodes.remove(&id.action);
        self.kernel.world.faults.count_name("procedure_done", action.is_procedure.into());
        self.recover_after_procedures()
    }

    fn record_step(&mut self, id: StepId, at: NodeId, begins: bool) {
        let name = &self.plan.actions[id.action].name;
        let text = format!("{name} of {}: {}", self.plan.name_of(at), self.step(id));
        self.record_fault(serde_json::json!({ "kind": name, "node": at }), text, begins);
    }
}

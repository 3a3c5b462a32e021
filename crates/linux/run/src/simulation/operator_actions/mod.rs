//! Operator actions: stopping nodes, running commands on their machines, and restarting them.

mod recreation;
mod rollouts;

use std::collections::BTreeMap;

use nix::sys::signal::Signal;
use quorate_engine::{Count, Nanos, NodeId};
use quorate_linux::kernel::ExitStatus;

use self::recreation::Recreation;
use self::rollouts::Rollouts;
use super::agenda::{ActionEvent, StepId};
use super::context::{Context, RunResult};
use super::jobs::Role;
use super::nodes::Nodes;
use crate::plan::{ActionStep, Operation, Plan, ScheduledAction, StepNodes};

/// How long a node may take to stop before it is killed.
const STOP_TIMEOUT: Nanos = Nanos::from_secs(10);
/// How long an action waits when its node is down or busy with another one, or its command has
/// failed.
const RETRY_DELAY: Nanos = Nanos::from_millis(200);
/// A server may fork only for a task. So the kill of a child looks for one at this interval, for
/// five seconds.
const CHILD_INTERVAL: Nanos = Nanos::from_millis(10);
const CHILD_ATTEMPTS: u32 = 500;

/// The actions that are under way.
#[derive(Clone, Debug, Default)]
pub(super) struct Actions {
    /// For each of them, the number of nodes that have not finished its present step.
    unfinished_nodes: BTreeMap<usize, usize>,
    /// A node takes part in one step at a time.
    steps: BTreeMap<NodeId, StepId>,
    rollouts: Rollouts,
    /// Until all its nodes have stopped.
    recreation: Option<Recreation>,
}

impl Actions {
    pub(super) fn procedure_under_way<'a>(&self, plan: &'a Plan) -> Option<&'a ScheduledAction> {
        let mut actions = self.unfinished_nodes.keys().map(|number| &plan.actions[*number]);
        actions.find(|action| action.is_procedure)
    }

    pub(super) fn handle(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        event: ActionEvent,
    ) -> RunResult {
        match event {
            ActionEvent::Begin(number) => self.begin(cx, nodes, number),
            ActionEvent::Step(id, at) => self.begin_step_at(cx, nodes, id, at),
            ActionEvent::Command(id, at) => self.run_command(cx, nodes, id, at),
            ActionEvent::KillChild { action, attempt } => {
                kill_child(cx, nodes, action, attempt);
                Ok(())
            }
            ActionEvent::Stopped => self.advance_recreation(cx, nodes),
            ActionEvent::AwaitReady(id) => {
                self.await_readiness(cx, nodes, id);
                Ok(())
            }
            ActionEvent::EndPause(id) => self.count_node_as_done(cx, nodes, id),
            ActionEvent::Kill(job) => {
                cx.kernel.signal_job(job, Signal::SIGKILL);
                Ok(())
            }
        }
    }

    pub(super) fn begin(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        number: usize,
    ) -> RunResult {
        if cx.plan.actions[number].rolls_out().is_some() {
            return self.queue_rollout(cx, nodes, number);
        } else if !cx.may_disrupt() {
            return Ok(());
        }
        if cx.plan.actions[number].child_kill().is_some() {
            kill_child(cx, nodes, number, 1);
            return Ok(());
        }
        if cx.plan.actions[number].is_procedure && self.procedure_under_way(cx.plan).is_some() {
            cx.after(RETRY_DELAY, ActionEvent::Begin(number));
            return Ok(());
        }
        self.begin_step(cx, nodes, StepId { action: number, step: 0 })
    }

    fn begin_step(&mut self, cx: &mut Context<'_>, nodes: &mut Nodes, id: StepId) -> RunResult {
        let plan = cx.plan;
        let action = &plan.actions[id.action];
        let is_in_group =
            |it: &NodeId| action.group.is_none() || plan.nodes[it.index()].group == action.group;
        let targets: Vec<_> = match step(plan, id) {
            ActionStep::Replace(replacement) => vec![replacement.node],
            ActionStep::Operate(Operation { on: StepNodes::One, .. }) => vec![action.node],
            ActionStep::Operate(Operation { on: StepNodes::All, .. }) => {
                plan.node_ids().filter(is_in_group).collect()
            }
        };
        self.unfinished_nodes.insert(id.action, targets.len());
        targets.into_iter().try_for_each(|at| self.begin_step_at(cx, nodes, id, at))
    }

    fn begin_step_at(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        id: StepId,
        at: NodeId,
    ) -> RunResult {
        // A procedure that is left halfway may leave a cluster that cannot recover.
        if !cx.may_disrupt() && !cx.plan.actions[id.action].is_procedure {
            return Ok(());
        }
        let step = match step(cx.plan, id) {
            ActionStep::Replace(replacement) => {
                return self.begin_replacement(cx, nodes, id, *replacement);
            }
            ActionStep::Operate(operation) => operation,
        };
        if nodes[at].has_finished() {
            return self.count_node_as_done(cx, nodes, id);
        }
        if !nodes[at].is_running() || self.steps.contains_key(&at) {
            cx.after(RETRY_DELAY, ActionEvent::Step(id, at));
            return Ok(());
        }
        self.steps.insert(at, id);
        if let Some(command) = &step.then {
            nodes.replace_command(at, command);
        }
        record(cx, id, step, at, true);
        if step.resets {
            let connections = cx.kernel.with_network(|net, world| net.reset_connections(world, at));
            cx.count(Count::ConnectionReset.name(), connections as u64);
        }
        if let Some(number) = step.fails_read.filter(|_| cx.may_disrupt()) {
            cx.kernel.storage.disk_mut(at).fail_read(number);
        }
        if let Some(kill) = &step.kills {
            nodes.kill_program(cx, at, kill);
        }
        if step.down.is_none() {
            return self.run_command(cx, nodes, id, at);
        }
        cx.count(Count::Stop.name(), 1);
        self.stop(cx, nodes, at)
    }

    /// Asks a node's programs to end, and keeps it down until its step is finished.
    fn stop(&mut self, cx: &mut Context<'_>, nodes: &mut Nodes, at: NodeId) -> RunResult {
        nodes.begin_stop(at);
        self.send_stop_signals(cx, nodes, at)
    }

    fn send_stop_signals(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        at: NodeId,
    ) -> RunResult {
        let jobs = nodes[at].jobs();
        if jobs.is_empty() {
            return self.handle_stop(cx, nodes, at);
        } else if cx.node(at).service.is_some() {
            return nodes.stop_service(cx, at);
        }
        for job in jobs {
            cx.kernel.signal_job(job, Signal::SIGTERM);
            cx.after(STOP_TIMEOUT, ActionEvent::Kill(job));
        }
        Ok(())
    }

    /// The last program of a node that a step has asked to stop has ended.
    pub(super) fn handle_stop(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        at: NodeId,
    ) -> RunResult {
        self.run_command(cx, nodes, self.steps[&at], at)
    }

    /// Runs a step's command as soon as no fault keeps the machine down.
    fn run_command(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        id: StepId,
        at: NodeId,
    ) -> RunResult {
        if self.steps.get(&at) != Some(&id) || cx.jobs.with_role(at, Role::Action).is_some() {
            return Ok(());
        }
        let ActionStep::Operate(Operation { command: Some(command), .. }) = step(cx.plan, id)
        else {
            return self.finish_step(cx, nodes, id, at);
        };
        if nodes[at].is_machine_down() {
            cx.after(RETRY_DELAY, ActionEvent::Command(id, at));
            return Ok(());
        }
        cx.start_job(at, Role::Action, command, id.action as u32).map(drop)
    }

    /// `status` is that of the step's command, unless a fault has killed all jobs on the machine.
    pub(super) fn handle_end_of_step(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        at: NodeId,
        status: Option<ExitStatus>,
    ) -> RunResult {
        let Some(&id) = self.steps.get(&at) else { return Ok(()) };
        let action = &cx.plan.actions[id.action];
        if let Some(status) = status {
            cx.count(if status.is_success() { "command_done" } else { "command_failed" }, 1);
            let at = cx.plan.name_of(at);
            cx.note(|| format!("the command of '{}' on {at} has ended with {status}", action.name));
        }
        if action.is_procedure && !status.is_some_and(ExitStatus::is_success) {
            cx.after(RETRY_DELAY, ActionEvent::Command(id, at));
            return Ok(());
        }
        self.finish_step(cx, nodes, id, at)
    }

    fn finish_step(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        id: StepId,
        at: NodeId,
    ) -> RunResult {
        self.steps.remove(&at);
        let step = match step(cx.plan, id) {
            ActionStep::Replace(replacement) => {
                let Some(recreation) = &mut self.recreation else {
                    return self.replace_stopped(cx, nodes, id, vec![*replacement]);
                };
                recreation.note_stop(cx, at);
                return Ok(());
            }
            ActionStep::Operate(operation) => operation,
        };
        record(cx, id, step, at, false);
        if let Some(down) = step.down {
            nodes.end_stop(cx, at, if cx.is_quiet() { Nanos::ZERO } else { down });
        }
        self.count_node_as_done(cx, nodes, id)
    }

    /// Goes on to the next step after the last of this one's nodes.
    fn count_node_as_done(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        id: StepId,
    ) -> RunResult {
        let left = self.unfinished_nodes.entry(id.action).or_default();
        *left -= 1;
        if *left > 0 {
            return Ok(());
        }
        let action = &cx.plan.actions[id.action];
        let is_complete = id.step + 1 == action.steps.len();
        if !is_complete && !self.is_interrupted(cx.plan, action) {
            return self.begin_step(cx, nodes, StepId { step: id.step + 1, ..id });
        }
        self.unfinished_nodes.remove(&id.action);
        cx.count("procedure_done", action.is_procedure.into());
        if let Some(version) = action.rolls_out() {
            rollouts::note_end(cx, version, is_complete);
        }
        self.begin_queued_rollout(cx, nodes)
    }
}

/// Carries out the action with this number. It takes no time, so it need not wait for other steps.
fn kill_child(cx: &mut Context<'_>, nodes: &mut Nodes, number: usize, attempt: u32) {
    let action = &cx.plan.actions[number];
    let Some(kill) = action.child_kill().filter(|_| cx.may_disrupt()) else { return };
    if let Some(what) = nodes.kill_child(cx, action.node, kill) {
        let text = format!("{}: {what}", action.title(&cx.plan.name_of(action.node)));
        let fault = serde_json::json!({ "kind": action.name, "node": action.node });
        cx.record_fault(fault.clone(), text.clone(), true);
        cx.record_fault(fault, text, false);
    } else if attempt < CHILD_ATTEMPTS {
        cx.after(CHILD_INTERVAL, ActionEvent::KillChild { action: number, attempt: attempt + 1 });
    }
}

fn step(plan: &Plan, id: StepId) -> &ActionStep {
    &plan.actions[id.action].steps[id.step]
}

fn record(cx: &mut Context<'_>, id: StepId, step: &Operation, at: NodeId, begins: bool) {
    let action = &cx.plan.actions[id.action];
    let text = format!("{}: {step}", action.title(&cx.plan.name_of(at)));
    cx.record_fault(serde_json::json!({ "kind": action.name, "node": at }), text, begins);
}

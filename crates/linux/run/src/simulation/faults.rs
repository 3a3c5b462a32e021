//! When the plan's faults begin and end, and what that means for the nodes.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_engine::trace::Kind;
use quorate_engine::{Count, Fault, NodeId, ScheduledFault};
use quorate_linux::fault_points::{FileOperation, PointFault};
use quorate_linux::kernel::Connection;
use quorate_linux::kernel::file_operations::ArmedTrigger;
use quorate_linux::kernel::requests::RequestTrigger;
use quorate_linux::machine_settings::Moment;
use quorate_linux::path_shapes::matches;
use quorate_linux::request_points::{FiredTrigger, Route};
use regex_lite::Regex;
use serde_json::json;

use super::agenda::ScheduledEvent;
use super::clients::Clients;
use super::context::{Context, RunResult};
use super::line_extent::Extent;
use super::nodes::Nodes;
use super::operator_actions::Actions;
use crate::plan::requests::describe_request_fault;
use crate::plan::start_fault::StartFault;
use crate::plan::{FaultTrigger, Plan, file_pattern, output_pattern, trigger_name};

/// The faults of triggers are numbered from here, since plans with different numbers of faults share
/// checkpoints.
const FIRST_TRIGGER_NUMBER: usize = usize::MAX / 2;

#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    waiting: Vec<PendingTrigger>,
    /// Those that have begun and not ended, by their numbers in the plan. Their nodes are the ones
    /// that they have really struck.
    lasting: BTreeMap<usize, ScheduledFault>,
    /// The nodes whose moments do not count for now.
    spared: Vec<NodeId>,
}

/// A fault that waits for a moment.
#[derive(Clone, Debug)]
pub(super) struct PendingTrigger {
    number: usize,
    moment: String,
    pattern: Option<Regex>,
    /// How many such moments are still to come, its own included.
    left: u32,
}

impl PendingTrigger {
    pub(super) fn is_for(&self, moment: Moment) -> bool {
        self.moment == moment.name()
    }

    pub(super) fn is_for_file(&self, moment: Moment, path: &Path) -> bool {
        file_pattern(&self.moment)
            .is_some_and(|(name, pattern)| name == moment.name() && matches(pattern, path))
    }

    pub(super) fn is_for_line(&self, line: &str) -> bool {
        self.pattern.as_ref().is_some_and(|pattern| Extent::Whole.matches(pattern, line))
    }
}

impl Faults {
    pub(super) fn begin_or_wait(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        actions: &mut Actions,
        number: usize,
    ) -> RunResult {
        let planned = &cx.plan.world.faults[number];
        let Some(trigger) = &planned.on else {
            if cx.is_quiet() {
                return Ok(());
            }
            return self.begin(cx, nodes, actions, number, planned.clone());
        };
        let pattern = output_pattern(&trigger.moment).and_then(|pattern| Regex::new(pattern).ok());
        self.waiting.push(PendingTrigger {
            number,
            moment: trigger.moment.clone(),
            pattern,
            left: trigger.times,
        });
        self.announce_targets(cx);
        Ok(())
    }

    /// Lets the plan's trigger with this number count operations or requests.
    pub(super) fn arm(cx: &mut Context<'_>, number: usize) {
        Faults::arm_for(cx, number, cx.plan.trigger(number).times);
    }

    pub(super) fn disarm(cx: &mut Context<'_>) {
        cx.kernel.world.file_operations.triggers.clear();
        cx.kernel.world.requests.triggers.clear();
    }

    /// Like [`Faults::arm`], for a trigger that has only this many operations `left` to count.
    pub(super) fn arm_for(cx: &mut Context<'_>, number: usize, left: u32) {
        let trigger = cx.plan.trigger(number);
        if let Some((filter, fault)) = trigger.request.clone().zip(trigger.fault.at_request()) {
            let lasts = trigger.lasts.unwrap_or_default();
            let armed = RequestTrigger { filter, left, fault, lasts };
            cx.kernel.world.requests.triggers.insert(number, armed);
            return;
        }
        let armed = ArmedTrigger {
            nodes: targets_of(cx.plan, trigger),
            filter: trigger.filter(),
            left,
            fails: trigger.fault == PointFault::IoError,
            onset: trigger.onset,
        };
        cx.kernel.world.file_operations.triggers.insert(number, armed);
    }

    /// Injects the fault of the trigger with this number, for which the kernel holds a call back.
    pub(super) fn strike(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        actions: &mut Actions,
        number: usize,
        operation: &FileOperation,
    ) -> RunResult {
        let trigger = cx.plan.trigger(number);
        let node = operation.node;
        let path = operation.path.to_string_lossy();
        let text = trigger.describe_at(&cx.plan.name_of(node), operation.kind.action(), &path);
        cx.count_trigger(trigger.name());
        cx.kernel.world.features.struck_points.push((operation.point(), trigger.fault));
        let Some(fault) = trigger.world_fault(node, Some(operation.kind)) else {
            // Stored traces have this word for Ctrl-C.
            let kind = "interrupt";
            cx.record_fault(json!({ "at_ns": cx.now(), "kind": kind, "node": node }), text, true);
            cx.kernel.interrupt_job_of(operation.process);
            return Ok(());
        };
        let planned = ScheduledFault { at: cx.now(), on: None, fault };
        cx.record_fault(json!(planned), text, true);
        if trigger.fault == PointFault::IoError {
            // The kernel fails the held call itself. As a fault it could strike another thread's.
            cx.count(planned.fault.kind(), 1);
            cx.count(Count::DiskFailure.name(), 1);
            return Ok(());
        }
        if let Some(state) = trigger.loss.filter(|_| trigger.fault == PointFault::PowerLoss) {
            cx.kernel.choose_loss(node, state);
        }
        let number = FIRST_TRIGGER_NUMBER + number;
        inject(cx, nodes, actions, number, &planned.fault)?;
        if trigger.lasts.is_some() {
            self.schedule_end(cx, number, planned);
        }
        Ok(())
    }

    /// Records the fault of a trigger that has found its request. The kernel has injected it
    /// already, unless it is a reset or a death.
    pub(super) fn inject_at_request(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        actions: &mut Actions,
        fired: &FiredTrigger,
        connection: Connection,
    ) -> RunResult {
        let trigger = cx.plan.trigger(fired.number);
        let Route { caller, callee } = fired.machines;
        let names = [caller, callee].map(|node| cx.plan.name_of(node));
        let text = describe_request_fault(fired.fault, trigger.lasts, names, &fired.point.shape);
        cx.count_trigger(trigger.name());
        let victim = fired.fault.victim(fired.machines);
        let Some(fault) = victim.and_then(|node| trigger.world_fault(node, None)) else {
            let kind = fired.fault.name();
            cx.count(kind, 1);
            cx.record_fault(
                json!({ "at_ns": cx.now(), "kind": kind, "from": caller, "to": callee }),
                text,
                true,
            );
            if fired.fault.is_reset() {
                cx.kernel.with_network(|net, world| net.reset_connection(world, connection));
            }
            return Ok(());
        };
        let planned = ScheduledFault { at: cx.now(), on: None, fault };
        cx.record_fault(json!(planned), text, true);
        let number = FIRST_TRIGGER_NUMBER + fired.number;
        inject(cx, nodes, actions, number, &planned.fault)?;
        self.schedule_end(cx, number, planned);
        Ok(())
    }

    /// Injects a fault in the place of the successful end of a node's program.
    pub(super) fn inject_at_exit(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        actions: &mut Actions,
        start_fault: &StartFault,
        node: NodeId,
    ) -> RunResult {
        let Some(fault) = start_fault.trigger.world_fault(node, None) else { return Ok(()) };
        let planned = ScheduledFault { at: cx.now(), on: None, fault };
        cx.record_fault(json!(planned), start_fault.describe(|id| cx.plan.name_of(id)), true);
        // The kernel finds no process left to kill, and so records no crash.
        if start_fault.trigger.fault == PointFault::Kill {
            cx.count(Count::Crash.name(), 1);
            cx.trace_step(node, Kind::Crash, |_| {});
        }
        let number = FIRST_TRIGGER_NUMBER + StartFault::TRIGGER_NUMBER;
        inject(cx, nodes, actions, number, &planned.fault)?;
        self.schedule_end(cx, number, planned);
        Ok(())
    }

    pub(super) fn drop_waiting(&mut self, cx: &mut Context<'_>) {
        self.waiting.clear();
        Faults::disarm(cx);
        self.announce_targets(cx);
    }

    /// Follows each event, since any may begin or end the start of a service.
    pub(super) fn note_spared(&mut self, cx: &mut Context<'_>, nodes: &Nodes) {
        let spared = Vec::from_iter(cx.plan.node_ids().filter(|id| nodes.is_spared_now(cx, *id)));
        if spared != self.spared {
            self.spared = spared;
            self.announce_targets(cx);
        }
    }

    /// Tells the kernel whether the triggers need paths, which nodes they spare, and which crash at
    /// their next write, which they may then not complete.
    pub(super) fn announce_targets(&self, cx: &mut Context<'_>) {
        let plan = cx.plan;
        cx.kernel.world.faults.awaits_path =
            self.waiting.iter().any(|it| file_pattern(&it.moment).is_some());
        let spared = plan.node_ids().filter(|id| cx.is_quiet() || self.spared.contains(id));
        cx.kernel.world.file_operations.spared = spared.collect();
        cx.kernel.world.requests.are_spared = cx.is_quiet();
        let faults = self.waiting.iter().filter(|it| it.left == 1 && it.is_for(Moment::Write));
        let mut faults = faults.map(|it| &plan.world.faults[it.number].fault);
        let crash = faults.find(|fault| matches!(fault, Fault::Crash { .. }) && !cx.is_quiet());
        let nodes = plan.node_ids().zip(&plan.nodes).filter(|(id, _)| !self.spared.contains(id));
        let struck = nodes.filter(|(_, node)| crash.is_some_and(|it| !node.is_spared(it.kind())));
        cx.kernel.world.faults.crash_at_write = struck.map(|(id, _)| id).collect();
    }

    /// Begins the faults for which a node has reached their moment. That node replaces the first
    /// node in each.
    pub(super) fn reach(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        actions: &mut Actions,
        node: NodeId,
        is_for_it: impl Fn(&PendingTrigger) -> bool,
    ) -> RunResult {
        let plan = cx.plan;
        // No fault waits for a client, so its many lines need not be matched.
        let Some(own) = plan.nodes.get(node.index()) else { return Ok(()) };
        if !self.waiting.iter().any(&is_for_it) || cx.is_quiet() || self.spared.contains(&node) {
            return Ok(());
        }
        let is_due = |waiting: &mut PendingTrigger| {
            let counts = is_for_it(waiting)
                && !own.is_spared(plan.world.faults[waiting.number].fault.kind());
            waiting.left = waiting.left.saturating_sub(counts.into());
            waiting.left == 0
        };
        for PendingTrigger { number, .. } in Vec::from_iter(self.waiting.extract_if(.., is_due)) {
            let mut planned = plan.world.faults[number].clone();
            planned.fault.nodes().first().inspect(|named| planned.fault.exchange(**named, node));
            cx.count_trigger(trigger_name(&planned));
            self.begin(cx, nodes, actions, number, planned)?;
        }
        self.announce_targets(cx);
        Ok(())
    }

    fn begin(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        actions: &mut Actions,
        number: usize,
        mut planned: ScheduledFault,
    ) -> RunResult {
        let has_victims = !victims(&planned.fault).is_empty();
        if has_victims && victims(&planned.fault).iter().all(|id| nodes.is_spared_now(cx, *id)) {
            return Ok(());
        } else if let Fault::PowerLoss { nodes: struck, .. } = &mut planned.fault {
            struck.retain(|id| !nodes.is_spared_now(cx, *id));
        }
        planned.at = cx.now();
        record(cx, &planned, true);
        inject(cx, nodes, actions, number, &planned.fault)?;
        self.schedule_end(cx, number, planned);
        Ok(())
    }

    fn schedule_end(&mut self, cx: &mut Context<'_>, number: usize, planned: ScheduledFault) {
        if let Some(lasts) = planned.fault.duration() {
            cx.after(lasts, ScheduledEvent::FaultOver(number));
            self.lasting.insert(number, planned);
        }
    }

    pub(super) fn end(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        clients: &mut dyn Clients,
        number: usize,
    ) -> RunResult {
        let Some(planned) = self.lasting.remove(&number) else { return Ok(()) };
        record(cx, &planned, false);
        cx.kernel.end_fault(number);
        victims(&planned.fault).iter().try_for_each(|node| nodes.release(cx, clients, *node, None))
    }

    /// Ends all faults for good.
    pub(super) fn heal(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        clients: &mut dyn Clients,
    ) -> RunResult {
        self.drop_waiting(cx);
        self.end_all(cx, nodes, clients)?;
        let machines = (0..cx.plan.world.nodes.len() as u32).collect();
        cx.trace_event(|| Kind::Healed { nodes: machines });
        Ok(())
    }

    /// Ends the faults that have begun.
    pub(super) fn end_all(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        clients: &mut dyn Clients,
    ) -> RunResult {
        while let Some(number) = self.lasting.keys().next() {
            self.end(cx, nodes, clients, *number)?;
        }
        cx.kernel.heal();
        self.announce_targets(cx);
        Ok(())
    }
}

/// The node that a trigger names, or else all that are not spared its kind of fault.
fn targets_of(plan: &Plan, trigger: &FaultTrigger) -> Vec<NodeId> {
    if let Some(node) = trigger.node {
        return vec![node];
    }
    let mut nodes = Vec::from_iter(plan.node_ids());
    nodes.retain(|id| {
        let fault = trigger.world_fault(*id, trigger.operation);
        !fault.is_some_and(|it| plan.nodes[id.index()].is_spared(it.kind()))
    });
    nodes
}

fn inject(
    cx: &mut Context<'_>,
    nodes: &mut Nodes,
    actions: &mut Actions,
    number: usize,
    fault: &Fault,
) -> RunResult {
    cx.kernel.begin_fault(number, fault);
    for id in victims(fault) {
        nodes.crash(cx, *id);
        actions.handle_end_of_step(cx, nodes, *id, None)?;
    }
    Ok(())
}

/// The nodes that a fault keeps down.
fn victims(fault: &Fault) -> &[NodeId] {
    match fault {
        Fault::Crash { node, .. } => std::slice::from_ref(node),
        Fault::PowerLoss { nodes, .. } => nodes,
        _ => &[],
    }
}

fn record(cx: &mut Context<'_>, planned: &ScheduledFault, begins: bool) {
    let fault = serde_json::to_value(planned).expect("a fault is data");
    let text = planned.fault.describe(&|node| cx.plan.name_of(node));
    cx.record_fault(fault, text, begins);
}

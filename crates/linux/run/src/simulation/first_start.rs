//! Watches the first start of the nodes, and interrupts it if the plan says so.
//!
//! An undisturbed run logs what its nodes do until all are ready, and offers the search
//! [points](super::start_points) among that. A run that is aimed at one has a trigger from its first
//! instruction on. Up to that trigger all such runs are the same, so they share checkpoints.

use quorate_base::user_text::printable;
use quorate_engine::NodeId;
use quorate_linux::kernel::start_log::{StartLog, StartStep};

use super::context::{Context, Interruption, RunResult};
use super::faults::Faults;
use super::parts::Parts;
use super::start_points;
use crate::plan::Plan;
use crate::plan::start_fault::{INTERRUPTED_START, StartFault};

pub(super) fn begin(cx: &mut Context<'_>, parts: &mut Parts) {
    let plan = cx.plan;
    let watched = plan.node_ids().filter(|id| !plan.nodes[id.index()].interrupt_start.is_never());
    cx.kernel.world.start_log.nodes = watched.collect();
    parts.faults.note_spared(cx, &parts.nodes);
    arm(cx);
}

/// Lets the plan's trigger wait for what is left, in the place of that of a checkpoint.
pub(super) fn arm(cx: &mut Context<'_>) {
    let Some(fault) = &cx.plan.start_fault else { return };
    Faults::disarm(cx);
    if let Some(left) = steps_left(fault, &cx.kernel.world.start_log).filter(|_| !fault.at_exit) {
        Faults::arm_for(cx, StartFault::TRIGGER_NUMBER, left);
    }
}

/// How many steps the fault still has to count after a log. `None` if it belongs within the log.
pub(super) fn steps_left(fault: &StartFault, log: &StartLog) -> Option<u32> {
    let filter = fault.trigger.filter();
    let counted = log.entries.iter().filter(|entry| match (&entry.step, &fault.trigger.request) {
        (StartStep::Answer(point), Some(request)) => request.accepts(point),
        _ if Some(entry.node) != fault.trigger.node => false,
        (StartStep::File(operation), None) => !fault.at_exit && filter.accepts(operation),
        (StartStep::Exit, _) => fault.at_exit,
        _ => false,
    });
    fault.trigger.times.checked_sub(counted.count() as u32).filter(|left| *left > 0)
}

/// A node's program has ended with success. Returns whether the plan's fault has come first.
pub(super) fn interrupt_exit(
    cx: &mut Context<'_>,
    parts: &mut Parts,
    node: NodeId,
) -> RunResult<bool> {
    cx.kernel.world.note_start_step(node, || StartStep::Exit);
    let Some(fault) = &cx.plan.start_fault else { return Ok(false) };
    let is_due = fault.at_exit && steps_left(fault, &cx.kernel.world.start_log).is_none();
    if is_due {
        parts.faults.inject_at_exit(cx, &mut parts.nodes, &mut parts.actions, fault, node)?;
        handle_trigger(cx, parts, StartFault::TRIGGER_NUMBER, node);
    }
    Ok(is_due)
}

/// The fault of the trigger with this number has been injected.
pub(super) fn handle_trigger(cx: &mut Context<'_>, parts: &mut Parts, number: usize, node: NodeId) {
    if number != StartFault::TRIGGER_NUMBER {
        return;
    }
    let trigger = cx.plan.trigger(number);
    let ends = cx.now().saturating_add(trigger.lasts.unwrap_or_default());
    cx.checks.interruption = Some(Interruption { node, ends, recovered: None });
    cx.kernel.world.start_log = StartLog::default();
    cx.count(INTERRUPTED_START, 1);
    parts.nodes.forget_start(node);
}

/// All nodes are ready, and the commands that follow count on that.
pub(super) fn end(cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
    let log = std::mem::take(&mut cx.kernel.world.start_log);
    if cx.kernel.world.features.has_points {
        let entries = log.entries.iter().map(|it| &**it);
        let own = Vec::from_iter(entries.filter(|it| parts.nodes.may_interrupt_start(cx, it.node)));
        cx.kernel.world.features.start_points = start_points::choose(&own);
    }
    if cx.plan.start_fault.is_none() {
        return Ok(());
    }
    Faults::disarm(cx);
    parts.faults.end_all(cx, &mut parts.nodes, &mut *parts.clients)
}

/// Further lines for the message of any failure that follows.
pub(super) fn explain(plan: &Plan, interruption: &Interruption) -> String {
    let name = plan.name_of(interruption.node);
    let fault =
        plan.start_fault.as_ref().map(|it| it.describe(|id| plan.name_of(id))).unwrap_or_default();
    format!(
        "\n  The first start of {name} was interrupted: {}.\n  A start has to cope with what an earlier \
         one has left. If this one need not, add `{INTERRUPTED_START}` to its `leave_out`.",
        printable(&fault)
    )
}

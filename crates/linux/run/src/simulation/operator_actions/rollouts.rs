//! Upgrades and rollbacks. Each step stops nodes, replaces them, waits until they are ready, and
//! pauses. A rolling step has one node, and `recreation` makes one step of all.

use std::collections::VecDeque;

use quorate_engine::{Count, Nanos, WorldTime};

use super::{Actions, RETRY_DELAY, step};
use crate::plan::{ActionStep, Plan, Replacement, ScheduledAction, Strategy, Version};
use crate::simulation::agenda::{ActionEvent, Phase, ServiceEvent, StepId};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::nodes::Nodes;

/// The clients work on while a stop or a start takes up to this part of `recovery_timeout`. A slow
/// network may be what holds it up, and waiting costs little once they have ended.
const OVERTIME_DIVISOR: u64 = 4;

#[derive(Clone, Debug, Default)]
pub(super) struct Rollouts {
    /// The numbers of those that wait for another procedure. Unlike other actions, none is dropped.
    queued: VecDeque<usize>,
    /// The replacements whose nodes are not ready yet, each after those that it depends on.
    awaited: Vec<Replacement>,
    /// When one has last got further. During a pause, it is the end of that.
    last_progress: Option<WorldTime>,
}

impl Actions {
    /// Whether a rollout is unfinished, and does not seem to be stuck.
    pub(in crate::simulation) fn is_rollout_advancing(&self, cx: &Context<'_>) -> bool {
        let is_under_way =
            self.procedure_under_way(cx.plan).is_some_and(|it| it.rolls_out().is_some());
        let deadline =
            self.rollouts.last_progress.map(|time| time.saturating_add(max_wait(cx.plan)));
        (is_under_way || !self.rollouts.queued.is_empty()) && Some(cx.now()) < deadline
    }

    pub(in crate::simulation) fn last_progress_of_rollout(&self) -> Option<WorldTime> {
        self.rollouts.last_progress
    }

    pub(in crate::simulation) fn awaited_replacement(&self) -> Option<Replacement> {
        self.rollouts.awaited.first().copied()
    }

    pub(super) fn queue_rollout(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        number: usize,
    ) -> RunResult {
        self.rollouts.queued.push_back(number);
        self.note_progress(cx, Nanos::ZERO);
        self.begin_queued_rollout(cx, nodes)
    }

    pub(super) fn begin_queued_rollout(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
    ) -> RunResult {
        if self.procedure_under_way(cx.plan).is_some() {
            return Ok(());
        }
        let Some(action) = self.rollouts.queued.pop_front() else { return Ok(()) };
        let step = match cx.plan.actions[action].strategy {
            Strategy::Rolling => 0,
            Strategy::Recreate => cx.plan.actions[action].steps.len() - 1,
        };
        self.begin_step(cx, nodes, StepId { action, step })
    }

    /// Whether an action is an upgrade that has to make way for a rollback.
    pub(super) fn is_interrupted(&self, plan: &Plan, action: &ScheduledAction) -> bool {
        action.rolls_out() == Some(Version::New)
            && self.rollouts.queued.iter().any(|number| plan.actions[*number].interrupts)
    }

    /// A node that is down is replaced as it is, so the new version may find the files of a crash.
    pub(super) fn begin_replacement(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        id: StepId,
        replacement: Replacement,
    ) -> RunResult {
        let Replacement { node, version, .. } = replacement;
        if cx.plan.actions[id.action].strategy == Strategy::Recreate {
            return self.begin_recreation(cx, nodes, id, replacement);
        } else if !nodes.needs_replacement(cx, node, version) {
            return self.count_node_as_done(cx, nodes, id);
        } else if self.steps.contains_key(&node) || cx.is_quiet() && cx.phase() == Phase::Faults {
            cx.after(RETRY_DELAY, ActionEvent::Step(id, node));
            return Ok(());
        }
        self.steps.insert(node, id);
        record(cx, replacement, true);
        self.stop(cx, nodes, node)
    }

    pub(super) fn replace_stopped(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &mut Nodes,
        id: StepId,
        replacements: Vec<Replacement>,
    ) -> RunResult {
        for Replacement { node, version, .. } in &replacements {
            nodes.replace(cx, *node, *version)?;
            nodes.end_stop(cx, *node, Nanos::ZERO);
        }
        self.rollouts.awaited = replacements;
        self.note_progress(cx, Nanos::ZERO);
        cx.after(RETRY_DELAY, ActionEvent::AwaitReady(id));
        Ok(())
    }

    pub(super) fn await_readiness(&mut self, cx: &mut Context<'_>, nodes: &mut Nodes, id: StepId) {
        let (late, ready): (Vec<_>, Vec<_>) =
            self.rollouts.awaited.iter().partition(|it| nodes.is_late(it.node));
        self.rollouts.awaited = late;
        for replacement in &ready {
            nodes.end_replacement(cx, replacement.node);
            record(cx, *replacement, false);
        }
        if self.rollouts.awaited.is_empty() {
            let pause = pause_after(cx.plan, id);
            self.note_progress(cx, pause);
            return cx.after(pause, ActionEvent::EndPause(id));
        } else if !ready.is_empty() {
            self.note_progress(cx, Nanos::ZERO);
        }
        cx.after(RETRY_DELAY, ActionEvent::AwaitReady(id));
    }

    pub(super) fn note_progress(&mut self, cx: &mut Context<'_>, pause: Nanos) {
        let time = Some(cx.now().saturating_add(pause));
        self.rollouts.last_progress = self.rollouts.last_progress.max(time);
        // Without an event, the run would not notice that it has waited long enough.
        cx.after(pause.saturating_add(max_wait(cx.plan)), ServiceEvent::Look);
    }
}

fn pause_after(plan: &Plan, id: StepId) -> Nanos {
    match step(plan, id) {
        ActionStep::Replace(replacement) => replacement.pause,
        ActionStep::Operate(_) => Nanos::ZERO,
    }
}

fn max_wait(plan: &Plan) -> Nanos {
    Nanos::from_nanos(plan.machines.recovery_timeout.as_nanos() / OVERTIME_DIVISOR)
}

pub(super) fn note_end(cx: &mut Context<'_>, version: Version, is_complete: bool) {
    let (counter, text) = match version {
        Version::New if is_complete => (Count::UpgradeDone, "the upgrade is complete"),
        Version::New => (Count::UpgradeInterrupted, "the upgrade is given up half way"),
        Version::Old => (Count::RollbackDone, "the rollback is complete"),
    };
    cx.count(counter.name(), 1);
    cx.note(|| text.to_owned());
}

pub(super) fn record(
    cx: &mut Context<'_>,
    Replacement { node, version, .. }: Replacement,
    begins: bool,
) {
    let plan = &cx.plan.nodes[node.index()];
    let what = if plan.upgraded.is_none() {
        "it is unchanged, and starts again".to_owned()
    } else if plan.in_version(version).is_absent {
        "it is stopped and removed".to_owned()
    } else if plan.versions().any(|it| it.is_absent) {
        format!("it is added in {}", plan.describe_version(version))
    } else {
        format!("it is replaced by {}", plan.describe_version(version))
    };
    let kind = version.rollout_name();
    let text = format!("{kind} of {}: {what}", cx.plan.name_of(node));
    cx.record_fault(serde_json::json!({ "kind": kind, "node": node }), text, begins);
}

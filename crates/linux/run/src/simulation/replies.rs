//! Counts what has become of the calls between machines.
//!
//! The kernel only lists the steps of calls. They are taken before each event of the run, since only an
//! event changes the phase or makes a node ready. Taking them at other times would let the places of
//! checkpoints change the counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::{Count, NodeId};
use quorate_linux::kernel::RequestKind;
use quorate_linux::request_points::{CallEvent, CallEventKind, Route};
use quorate_traffic::{Reply, Shapes, Status};

use super::agenda::Phase;
use super::context::{Context, RunResult};
use super::disturbances::has_met_faults;
use super::nodes::Nodes;
use super::operator_actions::Actions;
use super::upgrade_errors::UpgradeErrors;
use crate::findings::{ReplyCounts, WorkloadCalls};

#[derive(Clone, Debug, Default)]
pub(super) struct Replies {
    workload: WorkloadCalls,
    /// By the route between two services, and the shape.
    counts: BTreeMap<(Route, Arc<str>), ReplyCounts>,
    /// By the callee's service.
    shapes: BTreeMap<NodeId, Shapes>,
    /// A slow network leaves no count behind, so this remembers it.
    has_met_faults: bool,
    upgrade: UpgradeErrors,
}

impl Replies {
    /// Takes the steps of calls since the last event.
    pub(super) fn update(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &Nodes,
        actions: &Actions,
    ) -> RunResult {
        let Some(events) = cx.kernel.world.requests.events.as_mut().map(std::mem::take) else {
            return Ok(());
        };
        self.has_met_faults =
            self.has_met_faults || cx.phase() >= Phase::Faults && is_disturbed(cx);
        let judges_upgrade = !self.has_met_faults && cx.plan.is_upgradable();
        if judges_upgrade && actions.last_progress_of_rollout().is_some() {
            self.upgrade.note_rollout(cx, nodes);
        }
        for event in events {
            if (Phase::Faults..=Phase::Recovery).contains(cx.phase)
                && is_workload(cx, event.machines.caller)
            {
                self.count_work(&event.kind);
            }
            // Services poll each other while they start, and a migration has shapes of its own.
            if let CallEventKind::Reply(reply) = &event.kind
                && cx.phase() >= Phase::WarmUp
            {
                self.count_reply(cx, nodes, &event, reply);
            }
            if judges_upgrade {
                self.upgrade.handle(cx, nodes, &event)?;
            }
        }
        Ok(())
    }

    /// A fork has its past from its parent, with which the campaign has counted it.
    pub(super) fn forget_counts(&mut self) {
        self.workload = WorkloadCalls::default();
        self.counts.clear();
    }

    pub(super) fn add_to_findings(&self, cx: &mut Context<'_>, nodes: &Nodes) {
        let mut workload = self.workload.clone();
        workload.is_expected =
            cx.plan.clients.has_commands() && nodes.has_server() && cx.phase() > Phase::Faults;
        if workload.is_expected {
            let unmet = cx.kernel.world.unmet_requests.iter();
            let lookups =
                unmet.filter(|it| it.kind == RequestKind::Host && is_workload(cx, it.node));
            workload.connection_attempts += lookups.count() as u64;
        }
        cx.checks.findings.workload = workload;
        for ((route, shape), counts) in &self.counts {
            let [caller, callee] =
                [route.caller, route.callee].map(|it| cx.plan.name_of_service(it));
            cx.checks
                .findings
                .replies
                .insert(format!("{shape} ({caller} → {callee})"), counts.clone());
        }
    }

    fn count_work(&mut self, kind: &CallEventKind) {
        let calls = &mut self.workload;
        *match kind {
            CallEventKind::Connect => &mut calls.connection_attempts,
            CallEventKind::Established => &mut calls.connections,
            CallEventKind::Request => &mut calls.requests,
            CallEventKind::Reply(Reply { status: Status::Success, .. }) => &mut calls.successes,
            CallEventKind::OpaqueRequest => &mut calls.opaque_requests,
            CallEventKind::Reply(_) | CallEventKind::OpaqueReply => return,
        } += 1;
    }

    fn count_reply(&mut self, cx: &Context<'_>, nodes: &Nodes, event: &CallEvent, reply: &Reply) {
        let route = cx.route_of(event.machines);
        let shape = self.shapes.entry(route.callee).or_default().bounded(&reply.shape);
        let counts = self.counts.entry((route, shape)).or_default();
        let (Status::Error(code) | Status::ServerError(code)) = &reply.status else {
            counts.successes += 1;
            return;
        };
        // Tests that pass although the server fails are more likely blind to that than asking for it.
        let is_server_error = matches!(reply.status, Status::ServerError(_));
        counts.is_provoked |=
            cx.plan.clients.is_suite && cx.phase() == Phase::WarmUp && !is_server_error;
        let is_expected = self.has_met_faults
            || cx.phase() < Phase::Faults
            || cx.plan.node_ids().any(|id| nodes.is_out_of_service(id));
        let errors =
            if is_expected { &mut counts.errors_under_faults } else { &mut counts.other_errors };
        *errors.entry(code.clone()).or_default() += 1;
        counts.has_server_error |= !is_expected && is_server_error;
    }
}

/// An operator's command may do anything, so it counts as a fault here.
fn is_disturbed(cx: &Context<'_>) -> bool {
    let counts = cx.kernel.world.faults.counts();
    let others = [Count::ReadError.name(), "command_done", "command_failed"];
    has_met_faults(cx) || others.iter().any(|name| counts.contains_key(name))
}

/// The clients are the workload. Without any, it is the nodes that put load on the others.
fn is_workload(cx: &Context<'_>, machine: NodeId) -> bool {
    let clients = &cx.plan.clients;
    if !clients.template_nodes.is_empty() {
        clients.template_nodes.values().any(|nodes| nodes.contains(&machine))
    } else if clients.has_commands() {
        machine.index() >= cx.plan.nodes.len()
    } else {
        cx.checks.loads.contains(&machine)
    }
}

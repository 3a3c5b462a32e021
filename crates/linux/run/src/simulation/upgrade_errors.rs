//! Fails a run without faults in which an upgrade breaks a request.
//!
//! A workload has to tolerate errors, so it would never say that a migration has broken the old
//! version. But without faults, a ready node has no excuse for failing what it did before, except that
//! the upgrade restarts a service that it needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_engine::NodeId;
use quorate_engine::campaign::{Case, Source};
use quorate_engine::trace::Entity;
use quorate_linux::request_points::{CallEvent, CallEventKind, Route};
use quorate_traffic::{Reply, Status};

use super::agenda::Phase;
use super::context::{Context, RunResult};
use super::nodes::Nodes;
use crate::failures::early_exit::{EarlyExit, Symptom};

/// A pool still has broken connections when its first new one works. So after the restart of a service,
/// its callers fail a run only with so many errors in a row.
const ERRORS_AFTER_RESTART: u32 = 3;

#[derive(Clone, Debug, Default)]
pub(super) struct UpgradeErrors {
    has_begun: bool,
    /// Which services call which.
    routes: BTreeSet<Route>,
    /// By the callee's service and the shape.
    before: BTreeMap<(NodeId, Arc<str>), Record>,
    /// The services that have been out of service, each with whether it has answered a node since.
    restarted: BTreeMap<NodeId, bool>,
    /// How often those services have answered a node.
    answers_of_restarted: u64,
    /// The errors since the last success, by the callee's machine and the shape.
    errors_in_a_row: BTreeMap<(NodeId, Arc<str>), Errors>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Errors {
    count: u32,
    /// [`UpgradeErrors::answers_of_restarted`] at the last of them.
    answers: u64,
}

/// How a shape has fared before the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Record {
    Works,
    HasFailed,
}

impl UpgradeErrors {
    /// Follows each event from the beginning of the upgrade on.
    pub(super) fn note_rollout(&mut self, cx: &Context<'_>, nodes: &Nodes) {
        self.has_begun = true;
        for id in cx.plan.node_ids().filter(|id| nodes.is_out_of_service(*id)) {
            self.restarted.insert(cx.service_of(id), false);
        }
    }

    pub(super) fn handle(
        &mut self,
        cx: &mut Context<'_>,
        nodes: &Nodes,
        event: &CallEvent,
    ) -> RunResult {
        let Route { caller, callee } = event.machines;
        if caller == callee || callee.index() >= cx.plan.nodes.len() {
            return Ok(());
        }
        let route = cx.route_of(event.machines);
        self.routes.insert(route);
        if matches!(event.kind, CallEventKind::Reply(_) | CallEventKind::OpaqueReply)
            && caller.index() < cx.plan.nodes.len()
            && let Some(has_answered) = self.restarted.get_mut(&route.callee)
        {
            let mut own = cx.plan.node_ids().filter(|id| cx.service_of(*id) == route.callee);
            *has_answered = !own.any(|id| nodes.is_out_of_service(id));
            self.answers_of_restarted += 1;
        }
        let CallEventKind::Reply(Reply { shape, status }) = &event.kind else { return Ok(()) };
        let of_service = (route.callee, Arc::clone(shape));
        let of_machine = (callee, Arc::clone(shape));
        match status {
            Status::Success if self.has_begun => _ = self.errors_in_a_row.remove(&of_machine),
            Status::Success => _ = self.before.entry(of_service).or_insert(Record::Works),
            Status::ServerError(_) if cx.phase() < Phase::Faults => {}
            Status::ServerError(_) if !self.has_begun => {
                self.before.insert(of_service, Record::HasFailed);
            }
            Status::ServerError(code) => {
                if self.before.get(&of_service) == Some(&Record::Works)
                    && !nodes.is_out_of_service(callee)
                    && let Some(allowed) = self.allowed_errors(route.callee)
                {
                    let errors = self.errors_in_a_row.entry(of_machine).or_default();
                    // A proxy refuses by itself until several of its health checks have passed.
                    let has_asked = errors.answers != self.answers_of_restarted;
                    errors.count += u32::from(has_asked || allowed == 0);
                    errors.answers = self.answers_of_restarted;
                    if errors.count > allowed {
                        return cx.fail_unless_known(failure(cx, event, shape, code));
                    }
                }
            }
            Status::Error(_) => {}
        }
        Ok(())
    }

    /// How many errors in a row the restarts of the services that one needs can explain. `None` for any
    /// number: such a service is not back yet, or its nodes may still be electing a leader.
    fn allowed_errors(&self, service: NodeId) -> Option<u32> {
        let mut allowed = 0;
        for needed in self.needed_by(service) {
            let Some(has_answered) = self.restarted.get(&needed) else { continue };
            let has_peers = self.routes.contains(&Route { caller: needed, callee: needed });
            if !has_answered || has_peers {
                return None;
            }
            allowed = ERRORS_AFTER_RESTART - 1;
        }
        Some(allowed)
    }

    /// The services that one calls, also through others.
    fn needed_by(&self, service: NodeId) -> BTreeSet<NodeId> {
        let mut needed = BTreeSet::new();
        let mut callers = vec![service];
        while let Some(caller) = callers.pop() {
            let callees = self.routes.iter().filter(|it| it.caller == caller).map(|it| it.callee);
            callers.extend(callees.filter(|callee| needed.insert(*callee)));
        }
        needed
    }
}

fn failure(cx: &Context<'_>, event: &CallEvent, shape: &str, code: &str) -> EarlyExit {
    let node = event.machines.callee;
    let name = cx.plan.name_of(node);
    let message = format!(
        "{name} has answered `{shape}` with {code}, which succeeded before the upgrade\n  \
         That was at {}, when {name} was ready.",
        event.time
    );
    let text = cx.plan.within_group(node, &format!("{shape} gets {code}"));
    let symptom = Symptom {
        case: Case::of_foreign_text(&text, Source::Output),
        about: vec![Entity::Text(text)],
        ..Symptom::new(message)
    };
    EarlyExit::UpgradeBreaksRequest(symptom.on([node]))
}

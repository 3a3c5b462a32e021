//! Faults that strike just before an operation on a file, or at a request.

use std::collections::BTreeSet;

use quorate_engine::{Fault, Nanos, NodeId, ScheduledFault, WorldTime};
use quorate_linux::fault_points::{
    FileOperation, Onset, OperationFilter, OperationKind, PointFault,
};
use quorate_linux::loss_states::LossState;
use quorate_linux::request_points::{RequestFault, RequestFilter};
use serde::{Deserialize, Serialize};

use super::requests::describe_request_fault;

/// From its time on it counts operations, and strikes just before one of them takes effect. Until
/// then the run equals the one without it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultTrigger {
    #[serde(rename = "at_ns")]
    pub at: WorldTime,
    /// By default the operations of all nodes count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<OperationKind>,
    /// A pattern for the end of the path, in which `*` is any part of a name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// With this it counts requests instead, and has one of their faults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<RequestFilter>,
    /// At which of these operations it strikes, counted from 1.
    pub times: u32,
    pub fault: PointFault,
    /// How long the node stays down, or its disk full. Without it no node starts again by itself,
    /// and the front end has to heal the kernel.
    #[serde(rename = "for_ns", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<Nanos>,
    /// What a loss of power leaves. By default that is drawn. After an I/O error, a sweep cuts the
    /// power when its command has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loss: Option<LossState>,
    /// Without it, how much a full disk or a failed sync still writes is drawn.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub onset: Option<Onset>,
    /// Whether its sweep has a kill at each point, whose result it shares if it leaves the same files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_repeat_kill: bool,
}

impl FaultTrigger {
    /// The latest trigger that strikes the operation with this number in a run's log. `zero` is the
    /// time of that run from which its plan counts.
    pub fn before(
        log: &[FileOperation],
        number: usize,
        zero: WorldTime,
        fault: PointFault,
    ) -> FaultTrigger {
        let target = &log[number];
        let mut trigger = FaultTrigger {
            at: WorldTime::ZERO + target.time.since(zero),
            node: Some(target.node),
            operation: Some(target.kind),
            path: Some(target.path.to_string_lossy().into_owned()),
            request: None,
            times: 1,
            fault,
            lasts: None,
            loss: None,
            onset: None,
            may_repeat_kill: false,
        };
        // The calls of several threads can be handled at one time.
        let filter = trigger.filter();
        let earlier = log[..number].iter().rev().take_while(|it| it.time == target.time);
        trigger.times +=
            earlier.filter(|it| it.node == target.node && filter.accepts(it)).count() as u32;
        trigger
    }

    /// A trigger for the first such request from a time on.
    pub(crate) fn at_request(
        at: WorldTime,
        filter: RequestFilter,
        fault: RequestFault,
        lasts: Nanos,
    ) -> FaultTrigger {
        FaultTrigger {
            at,
            node: None,
            operation: None,
            path: None,
            request: Some(filter),
            times: 1,
            fault: PointFault::AtRequest(fault),
            lasts: (!fault.is_reset()).then_some(lasts),
            loss: None,
            onset: None,
            may_repeat_kill: false,
        }
    }

    /// A fault of a request needs one, and no other may have one. No client may die.
    pub(super) fn has_fitting_request(&self, node_count: usize) -> bool {
        match (self.fault.at_request(), &self.request) {
            (Some(fault), Some(filter)) => {
                let mut victims = filter.routes.iter().filter_map(|route| fault.victim(*route));
                victims.all(|node| node.index() < node_count)
            }
            (fault, filter) => fault.is_none() && filter.is_none(),
        }
    }

    pub fn filter(&self) -> OperationFilter {
        OperationFilter { kind: self.operation, path: self.path.clone() }
    }

    /// The fault of the world as which it counts. An interrupt is none. At a request, `node` is
    /// the side that dies.
    pub(crate) fn world_fault(&self, node: NodeId, kind: Option<OperationKind>) -> Option<Fault> {
        let lasts = self.lasts.unwrap_or_default();
        Some(match self.fault {
            PointFault::Interrupt => return None,
            PointFault::PowerLoss | PointFault::AtRequest(RequestFault::CalleePowerLoss) => {
                Fault::PowerLoss { nodes: vec![node], down_for: lasts }
            }
            PointFault::Kill | PointFault::AtRequest(_) => Fault::Crash { node, down_for: lasts },
            PointFault::DiskFull => Fault::DiskFull { node, lasts },
            PointFault::IoError if kind.is_some_and(OperationKind::is_sync) => {
                Fault::SyncError { node }
            }
            PointFault::IoError => Fault::WriteError { node },
        })
    }

    /// Like [`trigger_name`].
    pub(crate) fn name(&self) -> Option<String> {
        if let Some(request) = &self.request {
            return Some(format!("{} at {}", self.fault.name(), request.shape));
        }
        let kind = self.world_fault(NodeId(0), self.operation)?.kind();
        let path = self.path.as_ref().map(|path| format!(":{path}")).unwrap_or_default();
        Some(format!("{kind} before {}{path}", self.operation?.name()))
    }

    /// The trigger in words. `node` is the name of its node, or says that it is any.
    pub(crate) fn describe(&self, node: &str) -> String {
        let action = self.operation.map_or("changes or syncs", OperationKind::action);
        let text = self.describe_at(node, action, self.path.as_deref().unwrap_or("*"));
        self.with_occurrence(text)
    }

    /// `None` unless it waits for a request.
    pub(crate) fn describe_request(
        &self,
        name_of_service: impl Fn(NodeId) -> String,
    ) -> Option<String> {
        let RequestFilter { routes, shape } = self.request.as_ref()?;
        let callers = BTreeSet::from_iter(routes.iter().map(|it| it.caller));
        let callees = BTreeSet::from_iter(routes.iter().map(|it| it.callee));
        let names = [(callers, "a caller"), (callees, "a callee")].map(|(services, any)| {
            let only = services.first().filter(|_| services.len() == 1);
            only.map_or_else(|| any.to_owned(), |it| name_of_service(*it))
        });
        Some(self.with_occurrence(describe_request_fault(
            self.fault.at_request()?,
            self.lasts,
            names,
            shape,
        )))
    }

    fn with_occurrence(&self, text: String) -> String {
        if self.times == 1 { text } else { format!("{text} (occurrence {})", self.times) }
    }

    /// What it does to a node that is about to do something to a path.
    pub(crate) fn describe_at(&self, node: &str, action: &str, path: &str) -> String {
        let lasts = self.lasts.map(|time| format!(" for {time}")).unwrap_or_default();
        let when = if self.onset == Some(Onset::Halfway) { "while" } else { "just before" };
        let fault = match self.fault {
            PointFault::Kill => format!("crash {node}{lasts} {when}"),
            PointFault::Interrupt => format!("interrupt {node} just before"),
            PointFault::PowerLoss => format!("cut the power of {node}{lasts} just before"),
            PointFault::DiskFull => format!("fill the disk of {node}{lasts} {when}"),
            PointFault::IoError => format!("give {node} an I/O error when"),
            PointFault::AtRequest(fault) => format!("give {node} {} when", fault.name()),
        };
        format!("{fault} it {action} {path}")
    }
}

/// A fault that waits for a moment, in the words of its `[[triggered]]`. It is the same in each run.
pub(crate) fn trigger_name(planned: &ScheduledFault) -> Option<String> {
    Some(format!("{} on {}", planned.fault.kind(), planned.on.as_ref()?.moment))
}

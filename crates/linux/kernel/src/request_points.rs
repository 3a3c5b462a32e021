//! The requests between machines, and the faults that can wait for one.
//!
//! TCP sends a lost packet again, so a request or an answer is lost only together with its
//! connection. Each fault here is therefore one that could also come at a random time: a reset, a
//! delay, a crash or a loss of power. Only the error answers need more, namely a proxy.

use std::sync::Arc;

use quorate_traffic::Reply;
use quorate_world::{Count, NodeId, WorldTime};
use serde::{Deserialize, Serialize};

use crate::path_shapes::name_matches;

/// The caller is the one that has opened the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "[NodeId; 2]", into = "[NodeId; 2]")]
pub struct Route {
    pub caller: NodeId,
    pub callee: NodeId,
}

/// The same step of the requests that count as repeats of each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestPoint {
    /// Between two services, each of which goes by its first machine.
    pub route: Route,
    /// The request without its values, such as `POST /orders/*`.
    pub shape: Arc<str>,
    pub step: RequestStep,
}

/// Each is a point of its own, since an answer may come hours after its request, or never.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestStep {
    /// The caller begins a request that a proxy could refuse.
    Admission,
    /// The caller begins any request.
    Request,
    /// The callee begins its answer.
    Answer,
    EndOfAnswer,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestFault {
    /// The connection is reset before the request arrives.
    LostRequest,
    /// The connection is reset before the answer arrives.
    LostAnswer,
    LateAnswer,
    Unavailable,
    TooManyRequests,
    /// The request never leaves.
    CallerCrashBefore,
    /// The callee has answered, and the caller never reads that.
    CallerCrashAfter,
    /// The callee never reads the request.
    CalleeCrashBefore,
    /// The whole answer has left.
    CalleeCrashAfter,
    /// The answer never leaves, and nothing tells the caller that the connection is gone.
    CalleePowerLoss,
}

/// The requests that a trigger counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestFilter {
    /// Between services, as in a [`RequestPoint`].
    pub routes: Vec<Route>,
    /// A pattern for the whole shape, in which `*` is any text.
    pub shape: String,
}

/// Where and when a trigger has found its request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FiredTrigger {
    /// The simulation's number for the trigger.
    pub number: usize,
    pub time: WorldTime,
    pub fault: RequestFault,
    pub point: RequestPoint,
    /// The two machines of the connection.
    pub machines: Route,
}

/// A step of a call, from which the simulation learns whether calls succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallEvent {
    pub time: WorldTime,
    pub machines: Route,
    pub kind: CallEventKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallEventKind {
    /// The caller asks for a connection.
    Connect,
    Established,
    Request,
    Reply(Reply),
    /// The caller sends what no decoder reads: TLS, an unknown protocol, a datagram, or anything to
    /// its own machine.
    OpaqueRequest,
    OpaqueReply,
}

impl From<[NodeId; 2]> for Route {
    fn from([caller, callee]: [NodeId; 2]) -> Route {
        Route { caller, callee }
    }
}

impl From<Route> for [NodeId; 2] {
    fn from(route: Route) -> [NodeId; 2] {
        [route.caller, route.callee]
    }
}

impl RequestPoint {
    pub fn filter(&self) -> RequestFilter {
        RequestFilter { routes: vec![self.route], shape: self.shape.to_string() }
    }
}

impl RequestFilter {
    pub fn accepts(&self, point: &RequestPoint) -> bool {
        self.routes.contains(&point.route) && name_matches(&self.shape, &point.shape)
    }
}

impl RequestFault {
    pub const ALL: [RequestFault; 10] = [
        RequestFault::LostRequest,
        RequestFault::LostAnswer,
        RequestFault::LateAnswer,
        RequestFault::Unavailable,
        RequestFault::TooManyRequests,
        RequestFault::CallerCrashBefore,
        RequestFault::CallerCrashAfter,
        RequestFault::CalleeCrashBefore,
        RequestFault::CalleeCrashAfter,
        RequestFault::CalleePowerLoss,
    ];

    /// As in files. The faults that kill nobody are also counted under these names.
    pub fn name(self) -> &'static str {
        match self {
            RequestFault::LostRequest => Count::LostRequest.name(),
            RequestFault::LostAnswer => Count::LostAnswer.name(),
            RequestFault::LateAnswer => Count::LateAnswer.name(),
            RequestFault::Unavailable => Count::Unavailable.name(),
            RequestFault::TooManyRequests => Count::TooManyRequests.name(),
            RequestFault::CallerCrashBefore => "caller_crash_before",
            RequestFault::CallerCrashAfter => "caller_crash_after",
            RequestFault::CalleeCrashBefore => "callee_crash_before",
            RequestFault::CalleeCrashAfter => "callee_crash_after",
            RequestFault::CalleePowerLoss => "callee_power_loss",
        }
    }

    pub fn named(name: &str) -> Option<RequestFault> {
        RequestFault::ALL.into_iter().find(|fault| fault.name() == name)
    }

    /// The step at which it is injected.
    pub fn step(self) -> RequestStep {
        match self {
            RequestFault::Unavailable | RequestFault::TooManyRequests => RequestStep::Admission,
            RequestFault::LostRequest
            | RequestFault::CallerCrashBefore
            | RequestFault::CalleeCrashBefore => RequestStep::Request,
            RequestFault::LostAnswer
            | RequestFault::LateAnswer
            | RequestFault::CallerCrashAfter
            | RequestFault::CalleePowerLoss => RequestStep::Answer,
            RequestFault::CalleeCrashAfter => RequestStep::EndOfAnswer,
        }
    }

    /// The side that dies, if one does.
    pub fn victim(self, route: Route) -> Option<NodeId> {
        match self {
            RequestFault::CallerCrashBefore | RequestFault::CallerCrashAfter => Some(route.caller),
            RequestFault::CalleeCrashBefore
            | RequestFault::CalleeCrashAfter
            | RequestFault::CalleePowerLoss => Some(route.callee),
            _ => None,
        }
    }

    pub fn is_error_answer(self) -> bool {
        self.step() == RequestStep::Admission
    }

    /// These are over at once, and all others last for a time.
    pub fn is_reset(self) -> bool {
        matches!(self, RequestFault::LostRequest | RequestFault::LostAnswer)
    }
}

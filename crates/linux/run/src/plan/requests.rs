//! How the search and the reports name requests, and their faults.

use quorate_engine::campaign::{PointClass, PointName};
use quorate_engine::{Nanos, NodeId};
use quorate_linux::request_points::{RequestFault, RequestPoint, RequestStep, Route};
use serde::{Deserialize, Serialize};

const STEPS: [RequestStep; 4] =
    [RequestStep::Admission, RequestStep::Request, RequestStep::Answer, RequestStep::EndOfAnswer];
/// The first words of requests that mostly change nothing, in HTTP, SQL and Redis.
const READING_VERBS: [&str; 22] = [
    "BEGIN",
    "CLIENT",
    "EXISTS",
    "GET",
    "HEAD",
    "HGET",
    "HGETALL",
    "HMGET",
    "INFO",
    "LLEN",
    "LRANGE",
    "MGET",
    "OPTIONS",
    "ROLLBACK",
    "SELECT",
    "SHOW",
    "SMEMBERS",
    "START",
    "TTL",
    "WATCH",
    "ZRANGE",
    "ZRANGEBYSCORE",
];

/// The faults that a file allows at the requests from each of some services to each of others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AllowedRequestFaults {
    pub(crate) callers: Vec<NodeId>,
    pub(crate) callees: Vec<NodeId>,
    pub(crate) faults: Vec<RequestFault>,
}

impl AllowedRequestFaults {
    pub(crate) fn covers(&self, route: Route) -> bool {
        self.callers.contains(&route.caller) && self.callees.contains(&route.callee)
    }
}

pub(crate) fn verb_of(point: &RequestPoint) -> &str {
    first_word(&point.shape)
}

fn first_word(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
}

/// A request of SQL may have several statements, and then all of them have to be reads.
pub(crate) fn is_read(point: &RequestPoint) -> bool {
    point.shape.split("; ").all(|statement| READING_VERBS.contains(&first_word(statement)))
}

/// Its node is the caller, so a request comes later in the search if another caller has had it.
pub(crate) fn name_of_request(point: &RequestPoint) -> PointName {
    let operation = format!("{}:{}", name_of_step(point.step), point.route.callee.0);
    PointName::new(point.route.caller, &operation, &point.shape).with_class(PointClass::Requests)
}

/// `None` if the name is that of an operation on a file.
pub(crate) fn request_named(name: &PointName) -> Option<RequestPoint> {
    let (step, callee) = name.operation.split_once(':')?;
    Some(RequestPoint {
        route: Route { caller: name.node, callee: NodeId(callee.parse().ok()?) },
        shape: name.object.as_str().into(),
        step: STEPS.into_iter().find(|it| name_of_step(*it) == step)?,
    })
}

fn name_of_step(step: RequestStep) -> &'static str {
    match step {
        RequestStep::Admission => "admission",
        RequestStep::Request => "request",
        RequestStep::Answer => "answer",
        RequestStep::EndOfAnswer => "end-of-answer",
    }
}

/// A fault in words, with the names of the caller and the callee.
pub(crate) fn describe_request_fault(
    fault: RequestFault,
    lasts: Option<Nanos>,
    [caller, callee]: [String; 2],
    shape: &str,
) -> String {
    let lasts = lasts.unwrap_or_default();
    let request = if shape == "*" { "a request".to_owned() } else { format!("`{shape}`") };
    let answer = format!("the answer of {callee} to {request} from {caller}");
    match fault {
        RequestFault::LostRequest => {
            format!("lose {request} from {caller} to {callee}, by a reset")
        }
        RequestFault::LostAnswer => format!("lose {answer}, by a reset"),
        RequestFault::LateAnswer => format!("delay {answer} by {lasts}"),
        RequestFault::Unavailable => {
            format!("let {callee} answer \"unavailable\" to {request} from {caller} for {lasts}")
        }
        RequestFault::TooManyRequests => {
            format!(
                "let {callee} answer \"too many requests\" to {request} from {caller} for {lasts}"
            )
        }
        RequestFault::CallerCrashBefore => {
            format!("crash {caller} for {lasts} just before it sends {request} to {callee}")
        }
        RequestFault::CallerCrashAfter => {
            format!(
                "crash {caller} for {lasts} just before it gets the answer of {callee} to {request}"
            )
        }
        RequestFault::CalleeCrashBefore => {
            format!("crash {callee} for {lasts} just before it gets {request} from {caller}")
        }
        RequestFault::CalleeCrashAfter => {
            format!("crash {callee} for {lasts} just after it answers {request} from {caller}")
        }
        RequestFault::CalleePowerLoss => {
            format!(
                "cut the power of {callee} for {lasts} just before it answers {request} from {caller}"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_a_read_if_all_its_statements_are() {
        let route = Route { caller: NodeId(0), callee: NodeId(1) };
        for (shape, expected) in [
            ("GET /orders/*", true),
            ("START TRANSACTION", true),
            ("BEGIN; SELECT orders", true),
            ("SELECT orders; UPDATE orders", false),
            ("COMMIT", false),
        ] {
            let point = RequestPoint { route, shape: shape.into(), step: RequestStep::Answer };
            assert_eq!(is_read(&point), expected, "{shape}");
        }
    }
}

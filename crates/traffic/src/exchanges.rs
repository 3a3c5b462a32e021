//! Says what became of each request, given how its connection has ended.

use quorate_page::trace::capture::{Connection, Ending, Side};
use quorate_page::trace::{Answer, Exchange};

use crate::conversation::{Call, Reply, Steps};
use crate::text;

/// Returns each exchange with the step to which it belongs.
pub(crate) fn of_connection(
    number: u64,
    connection: &Connection,
    mut calls: Vec<Call>,
) -> Vec<(u64, Exchange)> {
    if !connection.is_udp && !connection.is_established {
        calls = Vec::from_iter(failed_connect(connection));
    } else if !calls.iter().any(is_unfinished) {
        calls.extend(broken_while_idle(connection));
    }
    let with_step = |call: Call| (call.request.steps.sent_in, exchange(number, connection, call));
    calls.into_iter().map(with_step).collect()
}

fn is_unfinished(call: &Call) -> bool {
    match &call.reply {
        Reply::Awaited | Reply::Partial => true,
        Reply::Ok(answer) | Reply::Error(answer) => answer.steps.arrived_in.is_none(),
        Reply::NotExpected | Reply::Cancelled => false,
    }
}

fn failed_connect(connection: &Connection) -> Option<Call> {
    let steps = Steps { sent_in: connection.opened_in?, arrived_in: connection.reached_in };
    let reply = match (connection.client.ending, connection.reached_in) {
        (Some(Ending::Refused), Some(sent_in)) => {
            let steps = Steps { sent_in, arrived_in: connection.client.failed_in };
            Reply::Error(steps.message("connection refused"))
        }
        _ => Reply::Awaited,
    };
    let request = steps.message(format!("connect to port {}", connection.port));
    Some(Call { from: Side::Client, request, reply })
}

/// A session or a transaction may be lost with an idle connection. The client's next write fails
/// without a packet, so nothing else would show that.
fn broken_while_idle(connection: &Connection) -> Option<Call> {
    let steps = Steps { sent_in: connection.client.failed_in?, arrived_in: None };
    let request = steps.message(format!("connection to port {}", connection.port));
    Some(Call { from: Side::Client, request, reply: Reply::Awaited })
}

fn exchange(number: u64, connection: &Connection, call: Call) -> Exchange {
    let missing = |when| match why_ended(connection) {
        Some(reason) => Answer::Missing(format!("{reason}{when}")),
        None => Answer::Pending,
    };
    let (answer, message) = match &call.reply {
        Reply::NotExpected => (Answer::NotExpected, None),
        Reply::Awaited => (missing(""), None),
        Reply::Partial => (missing(" amid the answer"), None),
        Reply::Cancelled => (Answer::Missing("the client cancels the request".to_owned()), None),
        Reply::Ok(message) => (Answer::Ok(text::line(&message.text)), Some(message)),
        Reply::Error(message) => (Answer::Error(text::line(&message.text)), Some(message)),
    };
    Exchange {
        to: connection[call.from.other()].node,
        connection: number,
        request: text::line(&call.request.text),
        answer,
        is_opaque: call.request.is_opaque && message.is_none_or(|it| it.is_opaque),
        received_in: call.request.steps.arrived_in,
        answered_in: message.map(|it| it.steps.sent_in),
        completed_in: message.and_then(|it| it.steps.arrived_in),
    }
}

/// What the client has seen. If it still waits, what has happened to the server.
fn why_ended(connection: &Connection) -> Option<&'static str> {
    use Ending::{Closed, ClosedByPeer, PowerLoss, Refused, Reset, TimedOut};
    Some(match (connection.client.ending, connection.server.ending) {
        // Without power it sends nothing, so a client that ends the connection has waited in vain.
        (None | Some(Closed | TimedOut), Some(PowerLoss)) => "the server loses power",
        (Some(Closed), _) if !connection.is_established => "the client gives up",
        (Some(Closed), _) => "the client closes the connection",
        (Some(PowerLoss), _) => "the client loses power",
        (Some(ClosedByPeer), _) | (None, Some(Closed)) => "the server closes the connection",
        (Some(Reset | Refused), _) | (None, Some(Reset | Refused)) => "the connection is reset",
        (Some(TimedOut), _) | (None, Some(TimedOut)) => "the connection times out",
        (None, None | Some(ClosedByPeer)) => return None,
    })
}

//! Says what became of each request, given how its connection has ended.

use quorate_trace::capture::{Connection, Ending, Side};
use quorate_trace::{Answer, Exchange, TraceEvent};

use crate::conversation::{CANCELLED, Call, Reply, Steps};
use crate::text;

/// Linux waits at least this long before it takes a segment for lost (`TCP_RTO_MIN`).
const MAX_FLIGHT_NANOS: u64 = 200_000_000;

/// The first step that is so near the end of the run that its packets may still be on their way.
pub(crate) fn first_recent_step(events: &[TraceEvent]) -> u64 {
    let since = events.last().map_or(0, |last| last.time.saturating_sub(MAX_FLIGHT_NANOS));
    let recent = events.iter().rev().take_while(|event| event.time >= since);
    recent.filter_map(|event| event.step).min().unwrap_or(u64::MAX)
}

/// Returns each exchange with the step to which it belongs.
pub(crate) fn of_connection(
    number: u64,
    connection: &Connection,
    mut calls: Vec<Call>,
    first_recent_step: u64,
) -> Vec<(u64, Exchange)> {
    if !connection.is_udp && !connection.is_established {
        calls = Vec::from_iter(failed_connect(connection));
    } else if !calls.iter().any(is_unfinished) {
        calls.extend(broken_while_idle(connection));
    }
    let with_step = |call: Call| {
        (call.request.steps.sent_in, exchange(number, connection, &call, first_recent_step))
    };
    calls.into_iter().map(with_step).collect()
}

fn is_unfinished(call: &Call) -> bool {
    match &call.reply {
        Reply::Awaited | Reply::Partial | Reply::Incomplete { .. } | Reply::Broken => true,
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
    Some(Call { from: Side::Client, request, reply: Reply::Broken })
}

fn exchange(number: u64, connection: &Connection, call: &Call, first_recent_step: u64) -> Exchange {
    let reason = why_ended(connection);
    let missing = |when| match reason {
        Some(reason) => Answer::Missing(format!("{reason}{when}")),
        None => Answer::Pending,
    };
    let (answer, message) = match &call.reply {
        Reply::NotExpected => (Answer::NotExpected, None),
        Reply::Awaited => (missing(""), None),
        Reply::Partial => (missing(" amid the answer"), None),
        Reply::Incomplete { beginning, is_error } => {
            let line =
                text::line(&beginning.marked_incomplete(reason.unwrap_or("the run ends")).text);
            // Many clients close the connection once they have read all that they need.
            let is_cut_off = reason.is_some() && connection.client.ending != Some(Ending::Closed);
            let answer =
                if *is_error || is_cut_off { Answer::Error(line) } else { Answer::Ok(line) };
            (answer, Some(beginning))
        }
        Reply::Broken => (Answer::Error(reason.unwrap_or_default().to_owned()), None),
        Reply::Cancelled => (Answer::Missing(CANCELLED.to_owned()), None),
        Reply::Ok(message) => (Answer::Ok(text::line(&message.text)), Some(message)),
        Reply::Error(message) => (Answer::Error(text::line(&message.text)), Some(message)),
    };
    let (sender, last) = match message {
        Some(answer) => (call.from.other(), answer.steps),
        None => (call.from, call.request.steps),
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
        is_in_flight: last.sent_in >= first_recent_step
            && can_arrive(connection, sender, last.sent_in),
    }
}

/// Whether the packet of a step has not arrived, but would if the run went on.
fn can_arrive(connection: &Connection, sender: Side, step: u64) -> bool {
    let packets = &connection[sender].packets;
    let index = packets.binary_search_by_key(&step, |packet| packet.sent_in);
    index.is_ok_and(|index| packets[index].arrived_in.is_none())
        && !connection.is_udp
        && connection[sender.other()].ending.is_none()
        && matches!(connection[sender].ending, None | Some(Ending::Closed | Ending::ClosedByPeer))
}

/// What the client has seen. If it still waits, what has happened to the server.
fn why_ended(connection: &Connection) -> Option<&'static str> {
    use Ending::{Closed, ClosedByPeer, PowerLoss, Refused, Reset, TimedOut};
    Some(match (connection.client.ending, connection.server.ending) {
        // Without power it sends nothing, so a client that ends the connection has waited in vain.
        (None | Some(Closed | TimedOut), Some(PowerLoss)) => "the server loses power",
        (Some(Closed), _) if !connection.is_established => "the sender gives up",
        (Some(Closed), _) => "the client closes the connection",
        (Some(PowerLoss), _) => "the client loses power",
        (Some(ClosedByPeer), _) | (None, Some(Closed)) => "the server closes the connection",
        (Some(Reset | Refused), _) | (None, Some(Reset | Refused)) => "the connection is reset",
        (Some(TimedOut), _) | (None, Some(TimedOut)) => "the connection times out",
        (None, None | Some(ClosedByPeer)) => return None,
    })
}

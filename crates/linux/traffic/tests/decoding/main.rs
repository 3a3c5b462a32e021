//! Decodes connections that are written as text. A line is a write of the client after `> `, or of
//! the server after `< `, in percent-encoding.

mod endings;
mod live;
mod recorded;
mod refusals;
mod statuses;
mod unusual_peers;

use std::sync::Arc;

use percent_encoding::percent_decode_str;
use quorate_trace::capture::{Connection, Packet, Side};
use quorate_trace::{Answer, Exchange, Kind, TraceEvent};

type Write = (Side, Vec<u8>);

fn writes(script: &str) -> Vec<Write> {
    let write = |line: &str| {
        let side = if line.starts_with('>') { Side::Client } else { Side::Server };
        (side, percent_decode_str(&line[2..]).collect())
    };
    script.lines().filter(|line| !line.starts_with('#')).map(write).collect()
}

/// Each packet arrives in the step after the one that sent it.
fn connection(writes: &[Write], packet_bytes: usize) -> Connection {
    let mut connection = Connection { is_established: true, ..Connection::default() };
    connection.server.node = 1;
    let mut number = 0;
    for (side, bytes) in writes {
        let mut parts = bytes.chunks(packet_bytes);
        while let Some(part) = parts.next() {
            connection[*side].packets.push(Packet {
                number,
                bytes: part.into(),
                len: part.len(),
                ends_write: parts.len() == 0,
                sent_in: 2 * number,
                arrived_in: Some(2 * number + 1),
            });
            number += 1;
        }
    }
    connection
}

fn exchanges(connection: Connection) -> Vec<Exchange> {
    exchanges_with_steps_of(0, connection)
}

fn exchanges_with_steps_of(nanos: u64, connection: Connection) -> Vec<Exchange> {
    let packets = connection.client.packets.len() + connection.server.packets.len();
    let step = |step| TraceEvent::of_node(step * nanos, step, 0, Kind::Run);
    let mut events = Vec::from_iter((0..2 * packets as u64).map(step));
    quorate_traffic::add_exchanges(&[Arc::new(connection)], &mut events);
    events.into_iter().flat_map(|event| event.exchanges).collect()
}

fn lines(connection: Connection) -> Vec<String> {
    let line = |Exchange { to, request, answer, is_opaque, .. }| {
        let answer = match answer {
            Answer::NotExpected => String::new(),
            Answer::Ok(text) => format!(" → {text}"),
            Answer::Error(text) => format!(" → error: {text}"),
            Answer::Missing(reason) => format!(" → missing: {reason}"),
            Answer::Pending => " → pending".to_owned(),
        };
        let direction = if to == 1 { '>' } else { '<' };
        format!("{direction} {request}{answer}{}", if is_opaque { " (opaque)" } else { "" })
    };
    exchanges(connection).into_iter().map(line).collect()
}

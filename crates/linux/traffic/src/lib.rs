//! Decodes the packets of a run into requests and their answers.
//!
//! A connection's first bytes choose its decoder. That reads as far as it understands, and the rest
//! is shown as text or by its size. So no input is an error. Only `quorate run` uses this crate, and
//! its API may change with any release.
//!
//! | module | job |
//! | --- | --- |
//! | `live` | finds and refuses requests while a connection runs, and tells successes from errors |
//! | `exchanges` | says what became of a request, given how its connection ended |
//! | `http` | HTTP/1, HTTP/2, gRPC and WebSocket |
//! | `sql` | PostgreSQL and MySQL |
//! | `redis`, `resp` | Redis' commands, and the values that they consist of |
//! | `unknown` | all other bytes |
//! | `conversation` | the two streams of a connection, and the calls that were found in them |
//! | `reader` | takes numbers and strings from bytes |
//! | `file_writes` | gives the writes to files a line of text too |
//! | `text`, `secrets` | make one short line without passwords |
//!
//! A request and an answer are each cut to 200 characters. HTTP shows only the headers that change
//! what a request does, and SQL the first three rows of a result. Connection attempts, logins and
//! pings appear only if they fail. Only traced runs capture packets, which changes no run.
//!
//! # Limits
//!
//! - TLS, Brotli and MySQL's compression are not decoded, nor is a compressed WebSocket from its
//!   first message of 1 MiB on.
//! - MySQL's binary log is an unknown protocol, and the server push of HTTP/2 is left out.
//! - Without a schema, a `sint64` appears zigzag-encoded, and a packed list as bytes.
//! - After 128 MiB a run keeps only the first KiB of each packet, and a connection with a larger
//!   one goes on as an unknown protocol.
//! - An aborted run has no requests if its trace is so long that the middle is cut.
#![doc(hidden)]

mod conversation;
mod exchanges;
mod file_writes;
mod http;
mod live;
mod reader;
mod redis;
mod resp;
mod secrets;
mod sql;
mod text;
mod unknown;

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_trace::TraceEvent;
use quorate_trace::capture::Connection;
pub use quorate_trace::capture::Side;

use crate::conversation::{Call, Conversation, Payload};
pub use crate::file_writes::add_written_texts;
use crate::http::{http1, http2};
pub use crate::live::boundaries::{Boundary, Refusal, Relayed, Request, Stage};
pub use crate::live::connection::LiveConnection;
pub use crate::live::shapes::Shapes;
pub use crate::live::statuses::{Reply, Status};
pub use crate::secrets::hide_in as hide_secrets_in;
use crate::sql::{mysql, postgres};

/// Adds each request of these connections to the step that sent its last byte.
pub fn add_exchanges(connections: &[Arc<Connection>], events: &mut [TraceEvent]) {
    let first_recent_step = exchanges::first_recent_step(events);
    let mut steps = Vec::from_iter(events.iter_mut().filter(|event| event.step.is_some()));
    let answered = connections.iter().filter(|it| !it.server.packets.is_empty());
    let answering_ports = BTreeSet::from_iter(answered.map(|it| it.port));
    for (number, connection) in (0..).zip(connections) {
        let calls = calls(connection, answering_ports.contains(&connection.port));
        for (step, exchange) in
            exchanges::of_connection(number, connection, calls, first_recent_step)
        {
            if let Ok(index) = steps.binary_search_by_key(&Some(step), |event| event.step) {
                steps[index].exchanges.push(exchange);
            }
        }
    }
}

/// `port_answers` says whether a server at this port has sent anything in the run.
fn calls(connection: &Connection, port_answers: bool) -> Vec<Call> {
    if connection.is_udp {
        return unknown::datagrams(&connection.client);
    }
    let client = Payload::of(&connection.client);
    let server = Payload::of(&connection.server);
    let mut conversation = Conversation::new(&client, &server);
    let asked = conversation.client.rest();
    let answered = conversation.server.rest();
    if http2::begins(asked) {
        http2::decode(&mut conversation, None);
    } else if http1::begins(asked) {
        http1::decode(&mut conversation);
    } else if postgres::begins(asked) {
        postgres::decode(&mut conversation);
    } else if mysql::begins(answered) {
        mysql::decode(&mut conversation);
    } else if redis::begins(asked, answered) {
        redis::decode(&mut conversation);
    }
    unknown::decode_rest(&mut conversation, port_answers);
    conversation.calls
}

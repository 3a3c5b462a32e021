//! Which answers of a live connection are successes, and which are errors.

use quorate_traffic::{LiveConnection, Reply, Status};

use crate::recorded::RECORDINGS;
use crate::writes;

fn replies(script: &str) -> Vec<String> {
    let mut connection = LiveConnection::new(7);
    let line = |Reply { shape, status }| match status {
        Status::Success => format!("{shape}: ok"),
        Status::Error(code) => format!("{shape}: {code}"),
        Status::ServerError(code) => format!("{shape}: {code} of the server"),
    };
    let fed = writes(script).into_iter().map(|(side, bytes)| connection.feed(side, &bytes));
    fed.flat_map(|relayed| relayed.replies).map(line).collect()
}

#[test]
fn the_answers_in_real_traffic_have_their_statuses() {
    let mut shown = String::new();
    for (name, file) in RECORDINGS {
        shown += &format!("# {name}\n");
        shown.extend(file.split("\n\n").flat_map(replies).map(|line| line + "\n"));
    }
    insta::assert_snapshot!(shown);
}

#[test]
fn an_answer_that_lasts_until_the_close_has_its_status_at_once() {
    let found = replies("> GET /a HTTP/1.0%0A%0A\n< HTTP/1.0 502 Bad Gateway%0A%0Asorry");
    assert_eq!(found, ["GET /a: 502 of the server"]);
}

#[test]
fn a_statement_that_postgres_cannot_prepare_has_failed() {
    let found = replies(
        "> %00%00%00%10%00%03%00%00user%00a%00%00\n\
         < Z%00%00%00%05I\n\
         > P%00%00%00%17%00SELECT a FROM b%00%00%00S%00%00%00%04\n\
         < E%00%00%00%13SERROR%00C42703%00%00Z%00%00%00%05I",
    );
    assert_eq!(found, ["SELECT b: SQLSTATE 42703"]);
}

#[test]
fn an_unknown_protocol_has_no_statuses() {
    let mut connection = LiveConnection::new(7);
    for (side, bytes) in writes("> take tea\n< -ERR no tea") {
        let relayed = connection.feed(side, &bytes);
        assert!(relayed.is_opaque && relayed.replies.is_empty());
    }
}

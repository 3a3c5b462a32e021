//! The boundaries and shapes that a live connection finds.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::Index;
use quorate_traffic::{Boundary, LiveConnection, Refusal, Shapes, Side, Stage};

use crate::recorded::{CONNECTIONS, PASSWORD, RECORDINGS, damaged_writes};
use crate::{Write, writes};

/// With offsets in the whole stream of their side. Each piece goes to a clone, as after a checkpoint.
fn boundaries(writes: &[Write], piece_bytes: usize) -> Vec<Boundary> {
    let mut connection = LiveConnection::new(7);
    let mut sent = [0, 0];
    let mut all = Vec::new();
    for (number, (side, bytes)) in writes.iter().enumerate() {
        for piece in bytes.chunks(if number == 0 { usize::MAX } else { piece_bytes }) {
            connection = connection.clone();
            let relayed = connection.feed(*side, piece);
            assert_eq!(relayed.bytes, piece);
            assert!(relayed.to_client.is_empty());
            let before = &mut sent[*side as usize];
            for found in relayed.boundaries {
                all.push(Boundary { offset: *before + found.offset, ..found });
            }
            *before += piece.len();
        }
    }
    all
}

/// A line for each request, with its bytes and those of its answer.
fn lines(writes: &[Write]) -> Vec<String> {
    let mut lines = BTreeMap::<u64, [String; 4]>::new();
    for Boundary { offset, stage, request } in boundaries(writes, usize::MAX) {
        lines.entry(request.number).or_default()[stage as usize] += &match stage {
            Stage::RequestBegins => format!("{}: {offset}..", request.shape),
            Stage::AnswerBegins => format!(" → {offset}.."),
            Stage::RequestEnds | Stage::AnswerEnds => offset.to_string(),
        };
    }
    lines.values().map(|parts| parts.concat()).collect()
}

fn shape(bytes: Vec<u8>) -> String {
    let found = boundaries(&[(Side::Client, bytes)], usize::MAX);
    found.first().map(|it| it.request.shape.to_string()).unwrap_or_default()
}

/// What the server and the client get if each request for `/no` is refused.
fn relay_refusing(script: &str) -> [Vec<u8>; 2] {
    let mut connection = LiveConnection::new(7);
    let mut from = [Vec::new(), Vec::new()];
    for (side, bytes) in writes(script) {
        let relayed = connection.feed_refusing(side, &bytes, |request| {
            request.shape.ends_with("/no").then_some(Refusal::Unavailable)
        });
        from[side as usize].extend(relayed.bytes);
        from[Side::Server as usize].extend(relayed.to_client);
    }
    from
}

#[test]
fn real_traffic_is_cut_into_requests_and_answers() {
    let mut shown = String::new();
    for (name, file) in RECORDINGS {
        for writes in file.split("\n\n").map(writes) {
            let [asked, answered] = [Side::Client, Side::Server].map(|side| {
                writes.iter().filter(|it| it.0 == side).map(|it| it.1.len()).sum::<usize>()
            });
            shown += &format!("# {name}, {asked} → {answered} bytes\n");
            shown.extend(lines(&writes).into_iter().map(|line| line + "\n"));
        }
    }
    assert!(!shown.contains(PASSWORD), "{shown}");
    insta::assert_snapshot!(shown);
}

#[test]
fn a_path_loses_its_ids_and_secrets() {
    for (path, expected) in [
        ("/v1/orders/17/lineItems?key=x", "/v1/orders/*/lineItems"),
        ("/jobs/abcdefab-abcd-12d3-a456-426614174000", "/jobs/*"),
        ("/users/ann.lee@example.com/feed", "/users/*/feed"),
        ("/password/swordfish", "/password/*"),
        ("/s/kQzPwaXb/report-2027.pdf", "/s/*/report-*"),
        ("http://ann:swordfish@shop/cart", "/cart"),
    ] {
        let request = format!("GET {path} HTTP/1.1\r\n\r\n");
        assert_eq!(shape(request.into()), format!("GET {expected}"));
    }
}

#[test]
fn a_command_of_redis_keeps_its_name_and_the_words_of_its_key() {
    for (command, expected) in [
        ("brpop jobs 5", "BRPOP jobs"),
        ("HSET rq:job:4f2a:meta state done", "HSET rq:job:*:meta"),
        ("GET celery-task-meta-123e4567-abcd", "GET celery-task-meta-*"),
        ("EVALSHA 9c01 1 lock:7 owner", "EVALSHA lock:*"),
        ("EVALSHA 9c01 0 value", "EVALSHA"),
        ("XREADGROUP GROUP a b STREAMS events >", "XREADGROUP events"),
        ("AUTH swordfish", ""),
    ] {
        let words =
            Vec::from_iter(command.split(' ').map(|it| format!("${}\r\n{it}\r\n", it.len())));
        assert_eq!(shape(format!("*{}\r\n{}", words.len(), words.concat()).into()), expected);
    }
}

#[test]
fn a_statement_keeps_its_verb_and_its_table() {
    let long = format!("INSERT INTO orders VALUES ('{}')", "x".repeat(100_000));
    for (sql, expected) in [
        ("/* a; b */ insert into \"shop\".\"orders\" values ('; DROP x')", "INSERT orders"),
        ("SELECT extract(day FROM at), 'FROM x' FROM events_2027_01", "SELECT events*"),
        ("SELECT count(*) FROM (SELECT 1 FROM orders) it", "SELECT orders"),
        ("SELECT pg_advisory_lock(7)", "SELECT pg_advisory_lock"),
        ("WITH a AS (SELECT 1 FROM b FOR UPDATE) DELETE FROM jobs", "DELETE jobs"),
        ("CREATE TABLE IF NOT EXISTS orders (id int)", "CREATE TABLE orders"),
        ("create unique index by_id on orders (id)", "CREATE INDEX"),
        ("SAVEPOINT s140_x1", "SAVEPOINT"),
        ("SET x = 1; -- ping", ""),
        (&long, "INSERT orders"),
    ] {
        let len = (sql.len() as u32 + 5).to_be_bytes();
        let login = b"\0\0\0\x10\0\x03\0\0user\0a\0\0".as_slice();
        assert_eq!(shape([login, b"Q", &len, sql.as_bytes(), b"\0"].concat()), expected);
    }
}

#[test]
fn an_unknown_protocol_has_a_request_for_each_turn() {
    let found = lines(&writes("< hi\n> take\n> tea\n< do\n< ne\n> bye"));
    assert_eq!(found, ["bytes on port 7: 0..4 → 2..4", "bytes on port 7: 7..10"]);
}

#[test]
fn a_connection_is_followed_through_its_upgrade_to_http2() {
    let found = lines(&writes(
        "> GET /a HTTP/1.1%0A%0A\n\
         < HTTP/1.1 101 A%0AUpgrade: h2c%0A%0A%00%00%01%01%05%00%00%00%01%88\n\
         > PRI * HTTP/2.0%0D%0A%0D%0ASM%0D%0A%0D%0A%00%00%02%01%05%00%00%00%03%82%84",
    ));
    assert_eq!(found, ["GET /a: 0..17 → 0..39", "GET /: 41..52"]);
}

#[test]
fn a_message_to_a_subscriber_answers_no_command() {
    let found = lines(&writes(
        "> *2%0A+SUBSCRIBE%0A+a%0A\n\
         < *3%0A+subscribe%0A+a%0A:1%0A\n\
         > UNSUBSCRIBE%0AGET b%0A\n\
         < *3%0A+message%0A+a%0A+x%0A*3%0A+unsubscribe%0A+a%0A:0%0A_%0A",
    ));
    assert_eq!(found[1..], ["UNSUBSCRIBE: 17..29 → 38..60", "GET b: 29..35 → 60..62"]);
}

#[test]
fn a_server_has_a_bounded_number_of_shapes() {
    let mut shapes = Shapes::default();
    let names = (0..200).map(|it| format!("GET {it}")).chain((0..200).map(|it| format!("{it} x")));
    let bounded = Vec::from_iter(names.map(|it| shapes.bounded(&it.into())));
    assert_eq!([0, 199, 200, 399].map(|it| &*bounded[it]), ["GET 0", "GET *", "0 x", "*"]);
    assert_eq!(&*shapes.bounded(&"GET 1".into()), "GET 1");
}

#[test]
fn a_refusal_in_a_pipeline_waits_for_its_turn() {
    let [asked, answered] = relay_refusing(
        "> GET /a HTTP/1.1%0A%0APUT /no HTTP/1.1%0AContent-Length: 2%0A%0Ax\n\
         > yGET /b HTTP/1.1%0A%0A\n\
         < HTTP/1.1 204 A%0A%0AHTTP/1.1 204 B%0A%0A",
    );
    assert_eq!(asked, b"GET /a HTTP/1.1\n\nGET /b HTTP/1.1\n\n");
    let refusal = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n";
    assert_eq!(answered, format!("HTTP/1.1 204 A\n\n{refusal}HTTP/1.1 204 B\n\n").as_bytes());
}

#[test]
fn a_request_whose_beginning_the_server_has_is_not_refused() {
    let [asked, answered] = relay_refusing("> GET /no HTTP/1.1%0A\n> Host: a%0A%0A");
    assert_eq!(asked, b"GET /no HTTP/1.1\nHost: a\n\n");
    assert_eq!(answered, b"");
}

#[test]
fn a_refusal_waits_for_the_end_of_the_servers_frame() {
    let [_, answered] = relay_refusing(
        "< %00%00%00%04%00%00%00%00%00%00%00%08%06%00%00%00%00%00ping\n\
         > PRI * HTTP/2.0%0D%0A%0D%0ASM%0D%0A%0D%0A%00%00%06%01%05%00%00%00%01%82%04%03/no\n\
         < pong",
    );
    assert!(answered.ends_with(b"pingpong\0\0\x0d\x01\x05\0\0\0\x01\0\x07:status\x03503"));
}

proptest! {
    #![proptest_config(quorate_testing::proptest_config())]

    #[test]
    fn the_size_of_the_writes_changes_no_shape_and_no_end(chosen: Index, bytes in 1..100_usize) {
        let [whole, split] = [usize::MAX, bytes].map(|bytes| {
            let all = boundaries(chosen.get::<Vec<Write>>(&CONNECTIONS), bytes).into_iter();
            let decoded = all.filter(|it| !it.request.shape.ends_with("on port 7"));
            let ends = decoded.filter(|it| it.stage == Stage::AnswerEnds);
            Vec::from_iter(ends.map(|it| (it.request.shape, it.offset)))
        });
        prop_assert_eq!(whole, split);
    }

    #[test]
    fn damaged_traffic_passes_unchanged(writes in damaged_writes(), bytes in 10..500_usize) {
        for Boundary { request, .. } in boundaries(&writes, bytes) {
            prop_assert!(!request.shape.contains(char::is_control));
            prop_assert!(request.shape.chars().count() < 100);
        }
    }

    #[test]
    fn refusals_in_damaged_traffic_leave_each_boundary_in_its_write(writes in damaged_writes(), refused: u8) {
        let mut connection = LiveConnection::new(7);
        for (side, bytes) in writes {
            let relayed = connection.feed_refusing(side, &bytes, |request| {
                (refused >> (request.number % 8) & 1 == 1).then_some(Refusal::Unavailable)
            });
            prop_assert!(relayed.boundaries.iter().all(|it| it.offset <= relayed.bytes.len()));
        }
    }
}

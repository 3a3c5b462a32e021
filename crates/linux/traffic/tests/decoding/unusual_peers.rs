//! Peers that bend a protocol, or speak one of their own.

use quorate_trace::capture::Ending;

use crate::{connection, exchanges, lines, writes};

const GET: &str = "> *2%0D%0A$3%0D%0AGET%0D%0A$1%0D%0Ak%0D%0A";

#[track_caller]
fn check(script: &[&str], expected: &[&str]) {
    for packet_bytes in [1, usize::MAX] {
        assert_eq!(lines(connection(&writes(&script.join("\n")), packet_bytes)), expected);
    }
}

#[test]
fn a_body_without_a_length_ends_when_the_other_side_speaks() {
    check(
        &["> POST /a HTTP/1.1%0A%0A47", "< HTTP/1.1 200 OK%0A%0Apaid", "> PUT /b HTTP/1.1%0A%0A48"],
        &["> POST /a 47 → 200 paid", "> PUT /b 48 → pending"],
    );
}

#[test]
fn pipelined_requests_have_the_steps_of_their_own_answers() {
    let script = "> GET /a HTTP/1.1%0A%0AGET /b HTTP/1.1%0A%0A\n\
                  < HTTP/1.1 204 No Content%0A%0AHTTP/1.1 404 Not Found%0AContent-Length: 2%0A%0An\n\
                  < o";
    check(&[script], &["> GET /a → 204", "> GET /b → error: 404 no"]);
    let exchanges = exchanges(connection(&writes(script), usize::MAX));
    let steps = exchanges.iter().map(|it| [it.received_in, it.answered_in, it.completed_in]);
    assert_eq!(Vec::from_iter(steps), [[1, 2, 3].map(Some), [1, 4, 5].map(Some)]);
}

#[test]
fn the_request_for_an_upgrade_is_answered_in_http2() {
    check(
        &[
            "> GET /a HTTP/1.1%0AUpgrade: h2c%0A%0A",
            "< HTTP/1.1 101 Switching Protocols%0AUpgrade: h2c%0A%0A",
            "> PRI * HTTP/2.0%0D%0A%0D%0ASM%0D%0A%0D%0A",
            "< %00%00%01%01%05%00%00%00%01%88",
        ],
        &["> GET /a → 200"],
    );
}

#[test]
fn half_an_answer_is_none() {
    let mut reset = connection(&writes(&format!("{GET}\n< $3%0D%0At")), usize::MAX);
    reset.client.ending = Some(Ending::Reset);
    assert_eq!(lines(reset), ["> GET k → missing: the connection is reset amid the answer"]);
}

#[test]
fn an_answer_that_is_not_understood_is_shown_as_it_is() {
    check(&[GET, "< :1%0D%0A", GET, "< what?"], &["> GET k → 1", "> GET k → what?"]);
}

#[test]
fn an_answer_that_a_full_capture_has_shortened_is_not_missing() {
    let script = format!("{GET}\n< $5000%0D%0Atea\n{GET}\n< :1%0D%0A");
    let mut shortened = connection(&writes(&script), usize::MAX);
    shortened.server.packets[0].len = 5009;
    assert_eq!(lines(shortened), ["> GET k → $5000 tea", "> GET k → :1"]);
}

#[test]
fn deep_nesting_does_not_exhaust_the_stack() {
    let script = format!("{GET}\n< {}", "*1%0D%0A".repeat(100_000));
    assert!(lines(connection(&writes(&script), usize::MAX))[0].starts_with("> GET k → *1 *1"));
}

#[test]
fn sides_that_take_turns_are_paired() {
    check(
        &["< hello", "> take ", "> tea%1B[0m", "< done", "> %00%01%02jobs", "< %00", "> bye"],
        &[
            "< hello",
            "> take tea·[0m → done",
            "> 7 bytes: jobs → 1 byte (opaque)",
            "> bye → pending",
        ],
    );
}

#[test]
fn a_stream_of_messages_is_not_paired() {
    let script = ["> a", "> b", "> c", "> d", "> e", "< f"];
    check(&script, &script);
}

#[test]
fn credentials_are_hidden_in_any_text() {
    check(
        &[r#"> {"apiKey": "a\"b", "token": 7}"#, "> db://ann:pw@host/a", "> Cookie: a; b%0Anext"],
        &[r#"> {"apiKey": "***", "token": 7}"#, "> db://ann:***@host/a", "> Cookie: *** next"],
    );
}

#[test]
fn a_statement_that_names_a_credential_shows_no_strings() {
    let query = |sql: &str| format!("> Q%00%00%00%{:02X}{sql}%00", sql.len() + 5);
    check(
        &[
            "> %00%00%00%10%00%03%00%00user%00a%00%00",
            "< Z%00%00%00%05I",
            &query("INSERT INTO t (api_key) VALUES ('k')"),
            &query("SELECT 'cookie'"),
            &query(r#"ALTER USER "ann" PASSWORD $$a'b$$; SELECT $1, $t$c$$d$t$"#),
        ],
        &[
            "> INSERT INTO t (api_key) VALUES ('***') → pending",
            "> SELECT 'cookie' → pending",
            r#"> ALTER USER "ann" PASSWORD $$***$$; SELECT $1, $t$***$t$ → pending"#,
        ],
    );
}

#[test]
fn a_password_in_the_double_quotes_of_mysql_is_hidden() {
    let login = include_str!("../../testdata/mysql_client.txt").lines().take(4);
    let sql = r#"CREATE USER ann IDENTIFIED BY "it's""#;
    let query = format!("> %{:02X}%00%00%00%03{sql}", sql.len() + 1);
    check(
        &Vec::from_iter(login.chain([query.as_str()])),
        &[r#"> CREATE USER ann IDENTIFIED BY "***" → pending"#],
    );
}

#[test]
fn a_body_in_zstandard_is_shown() {
    check(
        &[
            "> GET /a HTTP/1.1%0A%0A",
            "< HTTP/1.1 200 OK%0AContent-Encoding: zstd%0AContent-Length: 23%0A%0A",
            "< %28%B5/%FD%04XU%00%00%20tea%20%01%00%87%8E%08%5Ev9%FA",
        ],
        &["> GET /a → 200 tea tea tea tea tea tea tea tea"],
    );
}

/// The second message only refers to the first.
#[test]
fn compressed_messages_of_a_websocket_are_shown_until_one_is_damaged() {
    let repetition = "< %C1%05%F2%00%11%00%00";
    check(
        &[
            "> GET /a HTTP/1.1%0AUpgrade: websocket%0A%0A",
            "< HTTP/1.1 101 Switching Protocols%0AUpgrade: websocket%0A%0A",
            "< %C1%07%F2%48%CD%C9%C9%07%00",
            repetition,
            "< %C1%01%FF",
            repetition,
        ],
        &["> GET /a → 101", "< Hello", "< Hello", "< 1 byte (opaque)", "< 5 bytes (opaque)"],
    );
}

//! `x-quorate.requests` with a HAR file.

use quorate_testing::require;
use serde_json::{Value, json};

use super::{CRASH, RUN, assert_has, notes};
use crate::prerequisites::need_ptrace;
use crate::secrets::{assert_no_secret, assert_replays};

const TOKEN: &str = "recorded0token0123";

fn entry(method: &str, url: &str, body: &str, answer: &str) -> Value {
    let headers = json!([
        { "name": "Authorization", "value": format!("Bearer {TOKEN}") },
        { "name": "Content-Length", "value": "999" },
    ]);
    let mut request = json!({ "method": method, "url": url, "headers": headers });
    if url.ends_with("login") {
        request["headers"] = json!([]);
    }
    if !body.is_empty() {
        request["postData"] = json!({ "mimeType": "application/json", "text": body });
    }
    let kind = if url.ends_with(".js") { "text/javascript" } else { "application/json" };
    let content = json!({ "mimeType": kind, "text": answer });
    json!({ "request": request, "response": { "status": 200, "headers": [], "content": content } })
}

fn recording() -> String {
    let own = |path: &str| format!("http://localhost:8080{path}");
    let note = r#"{"id":41,"text":"milk","state":"open"}"#;
    let entries = [
        entry("GET", &own("/app.js"), "", "alert()"),
        entry("GET", &own("/settings"), "", "{}"),
        entry("POST", "http://statistics.test/events", r#"{"name":"visit"}"#, "{}"),
        entry(
            "POST",
            &own("/login"),
            r#"{"password":"sesame"}"#,
            &format!(r#"{{"access_token":"{TOKEN}"}}"#),
        ),
        entry("POST", &own("/notes"), r#"{"text":"milk for {name} "}"#, note),
        entry("GET", &own("/notes"), "", &format!("[{note}]")),
        entry("GET", &own("/notes/41"), "", note),
        entry("PUT", &own("/notes/41"), r#"{"id":41,"text":"tea"}"#, note),
        entry("DELETE", &own("/notes/41"), "", "{}"),
    ];
    json!({ "log": { "version": "1.2", "entries": entries } }).to_string()
}

#[test]
fn a_recording_gives_the_login_the_write_its_changes_and_the_reads() {
    require!(need_ptrace());
    for (bug, seeds, code, parts) in [
        (
            "none",
            1,
            0,
            &["shows in GET localhost:8080/notes and GET localhost:8080/notes/{id}"][..],
        ),
        ("forget-set", 3, 1, &["a confirmed update is lost", "Its update: PUT"][..]),
        ("forget-del", 3, 1, &["a confirmed deletion is lost", "milk for {name} uniq00"][..]),
    ] {
        let folder = notes(&format!("LOGIN: 1, BUG: {bug}"), CRASH, "requests: {har: visit.har}");
        folder.write("visit.har", &recording());
        let run = folder.run(&format!(
            "{RUN} --runs {seeds} --max-failures 1 --no-shrink --known-failure GET*/settings"
        ));
        assert_has(&run.expect_code(code), parts);
    }
}

#[test]
fn the_credentials_of_requests_are_not_saved_and_a_replay_reads_them_again() {
    require!(need_ptrace());
    let read = r#"curl localhost:8080/notes -H "X-Api-Key: qzxjvk-of-curl""#;
    let settings = format!("requests: {{har: visit.har, read: '{read}'}}");
    let folder = notes("BUG: forget-set", CRASH, &settings);
    let recording =
        recording().replace("sesame", "qzxjvk-sesame").replace(TOKEN, "qzxjvk0token0123");
    folder.write("visit.har", &recording);
    let run = folder.run(&format!("{RUN} --runs 3 --max-failures 1 --no-shrink")).expect_code(1);
    assert_no_secret(&folder, &run);
    let failure = run.stdout.split_whitespace().find(|word| word.ends_with("/repro.toml"));
    assert_replays(&folder, failure.expect("the report names its file"), &[]);
}

#[test]
fn a_recording_of_https_is_refused_with_that_reason() {
    let folder = notes("", "", "requests: {har: visit.har}");
    folder.write("visit.har", &format!("\u{feff}{}", recording().replace("http:", "https:")));
    assert_has(&folder.run(RUN).expect_refusal(), &["has no `write`", "not https"]);
}

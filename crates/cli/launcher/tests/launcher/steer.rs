//! The server of `quorate steer`. `tests/pages` tries its page in a browser.
#![expect(clippy::disallowed_methods, reason = "it asks a program")]

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate-quickstart");

struct Server {
    child: Child,
    address: String,
}

impl Server {
    fn start(folder: &Path, words: &str) -> Server {
        let mut command = Command::new(PROGRAM);
        command.args(words.split(' ')).current_dir(folder).stdout(Stdio::piped());
        let mut child = command.spawn().expect("it is built");
        let mut line = String::new();
        let stdout = child.stdout.as_mut().expect("it is piped");
        BufReader::new(stdout).read_line(&mut line).expect("it prints text");
        let (_, address) = line.trim().split_once("http://").expect(&line);
        Server { address: address.to_owned(), child }
    }

    /// The status and the body of the answer.
    fn ask(&self, request: &str, headers: &str, body: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(&self.address).expect("it listens");
        let length = body.len();
        write!(stream, "{request} HTTP/1.0\r\n{headers}Content-Length: {length}\r\n\r\n{body}")
            .expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("it answers");
        let (head, body) = answer.split_once("\r\n\r\n").expect(&answer);
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        (status.expect(head), body.to_owned())
    }

    #[track_caller]
    fn json(&self, request: &str, body: &Value) -> Value {
        let (status, answer) = self.ask(request, "", &body.to_string());
        assert_eq!(status, 200, "{answer}");
        serde_json::from_str(&answer).expect(&answer)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.child.kill().and_then(|()| self.child.wait()).expect("it is our child");
    }
}

#[test]
fn a_steered_stale_read_is_saved_replayed_and_shrunk_and_can_be_undone() {
    let folder = TempDir::new().unwrap();
    let server = Server::start(folder.path(), "steer --mistake stale-read");
    let isolation = json!({
        "at_ns": 1_000_000_000, "kind": "partition", "groups": [[2], [0, 1]], "for_ns": 1_000_000_000,
    });
    let write = json!([{ "fault": isolation }, { "request": "1400000us n0 put k0 v1" }]);
    assert_eq!(server.json("POST /edit", &json!({ "add": write }))["caption"]["is_sound"], true);
    let read = json!({ "add": [{ "request": "1900000us n2 get k0" }] });
    let shown = server.json("POST /edit", &read);
    assert_eq!(shown["picture"]["violation"]["members"], json!([2]));
    assert_eq!(shown["interventions"][2]["effect"]["text"], "no key at revision 1");

    let saved = server.json("POST /save", &json!({}));
    let run = |command: &str| {
        let mut program = Command::new(PROGRAM);
        program.args([command, saved["repro"].as_str().unwrap()]).current_dir(&folder);
        let output = program.output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    assert!(run("replay").contains("trace    the same"));
    assert!(run("shrink").contains("ask n2: get k0"));

    assert_eq!(server.ask("POST /edit", "", r#"{"add":[{"request":"1us n9 get k0"}]}"#).0, 400);
    assert_eq!(server.json("POST /edit", &json!("undo"))["caption"]["is_sound"], true);
}

#[test]
fn it_listens_on_loopback_and_refuses_other_origins() {
    let folder = TempDir::new().unwrap();
    let server = Server::start(folder.path(), "steer");
    let own = &server.address;
    assert!(own.starts_with("127.0.0.1:"), "{own}");
    for headers in [
        format!("Host: {own}\r\nOrigin: http://example.org\r\n"),
        format!("Host: {own}\r\nOrigin: null\r\n"),
        format!("Host: {own}\r\nSec-Fetch-Site: same-site\r\n"),
        "Host: example.org:80\r\nOrigin: http://example.org:80\r\n".to_owned(),
    ] {
        assert_eq!(server.ask("POST /save", &headers, "").0, 403, "{headers}");
    }
    assert!(!folder.path().join("out").exists());
    let headers = format!("Host: {own}\r\nOrigin: http://{own}\r\nSec-Fetch-Site: same-origin\r\n");
    assert_eq!(server.ask("POST /save", &headers, "").0, 200);
}

#[test]
fn the_routes_of_view_stay_and_call_no_client_a_member() {
    let folder = TempDir::new().unwrap();
    let scenario = "about = ''\n[cluster]\nmembers = 3\nclients = 3\n[phases]\nfault_time = '600ms'\n\
                    [faults.partition]\ncount = 3\nlasts = '100ms'";
    std::fs::write(folder.path().join("small.toml"), scenario).unwrap();
    let mut replay = Command::new(PROGRAM);
    replay.args(["replay", "small.toml", "--seed", "1", "--out", "run"]).current_dir(&folder);
    assert!(replay.output().unwrap().status.success());

    let server = Server::start(folder.path(), "view run --serve");
    let get = |path: &str| server.json(&format!("GET {path}"), &Value::Null);
    let faults = get("/faults").to_string() + &get("/picture")["picture"]["faults"].to_string();
    assert!(faults.contains("client 0") && !faults.contains("n3"), "{faults}");
    assert_eq!(get("/outcome?off=0&at=1:5")["text"], "no violation");
    assert_eq!(get("/state?step=0&to=election")["members"].as_array().unwrap().len(), 3);
}

#[test]
fn a_repeated_change_has_its_own_outcome_and_no_step_is_too_large_to_ask_for() {
    let folder = TempDir::new().unwrap();
    let server = Server::start(folder.path(), "steer");
    let changes =
        ["1000000us", "1000500us"].map(|at| json!({ "change": format!("{at} add-voter n3") }));
    let shown = server.json("POST /edit", &json!({ "add": changes }));
    let effects = [0, 1].map(|index| &shown["interventions"][index]["effect"]["text"]);
    assert_eq!(effects, ["done", "skipped: nothing would change"]);

    let (_, answer) = server.ask(&format!("GET /state?step={}", i64::MAX), "", "");
    assert!(answer.contains("there is no such step"), "{answer}");
}

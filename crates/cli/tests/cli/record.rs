//! Tests `quorate record` and `quorate etcd-client` against a running `quorate serve`.
#![expect(clippy::disallowed_methods, reason = "it reads histories, and a proxy has threads")]

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Lines, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
    LeaseLeasesRequest, PutRequest, RangeRequest,
};
use quorate_server::client::{self, AuthClient, KvClient, LeaseClient};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;
use tonic::transport::Channel;

use crate::common::{Run, finish, quorate, run, write};
use crate::serve::{Serving, serve};

/// The machine may be busy, and no test here is about speed.
const TIMEOUT: &str = "30s";

/// A cluster of one member.
struct Store {
    serving: Serving,
    url: String,
    folder: TempDir,
}

impl Store {
    fn start() -> Self {
        Self::of(serve)
    }

    fn of(command: impl FnOnce(&std::path::Path) -> Command) -> Self {
        let folder = TempDir::new().expect("a folder");
        let serving =
            Serving::start(command(&folder.path().join("data")).args(["--format", "json"]));
        let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
        let url = ready["client_urls"][0].as_str().expect("a URL").to_owned();
        Self { serving, url, folder }
    }

    fn history(&self) -> PathBuf {
        self.folder.path().join("history.jsonl")
    }

    fn events(&self) -> Vec<Value> {
        let text = fs::read_to_string(self.history()).expect("the history was written");
        text.lines().map(|line| serde_json::from_str(line).expect("a line of JSON")).collect()
    }

    fn command(&self, endpoints: &str, args: &[&str]) -> Command {
        let mut command = quorate();
        command.args(["record", "--endpoints", endpoints]);
        command.args(["--clients", "3", "--think", "2ms", "--out"]).arg(self.history()).args(args);
        for (option, usual) in [("--request-timeout", TIMEOUT), ("--for", "1500ms")] {
            if !args.contains(&option) {
                command.args([option, usual]);
            }
        }
        command
    }

    fn record(&self, args: &[&str]) -> Run {
        finish(&mut self.command(&self.url, args), "")
    }

    /// Starts a long recording, and returns once it has keys in the store.
    fn keep_recording(&self, args: &[&str]) -> Child {
        let mut command = self.command(&self.url, &[args, &["--for", "5m"]].concat());
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = child.expect("the binary starts");
        while self.keys("quorate-record/", 0).is_empty() {
            assert_eq!(child.try_wait().expect("it can be asked"), None, "it ended early");
        }
        child
    }

    fn ask<T>(&self, request: impl AsyncFnOnce(Channel) -> T) -> T {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime").block_on(async {
            request(client::connect(&self.url, Duration::from_secs(60)).expect("a URL")).await
        })
    }

    /// The keys and values from a key on, at a revision.
    fn keys(&self, from: &'static str, revision: i64) -> Vec<(String, String)> {
        let (key, range_end) = (from.into(), "\0".into());
        let range = RangeRequest { key, range_end, revision, ..RangeRequest::default() };
        let answer = self.ask(async |channel| KvClient::new(channel).range(range).await);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let kvs = answer.expect("it can be read").into_inner().kvs;
        kvs.iter().map(|kv| (text(&kv.key), text(&kv.value))).collect()
    }

    fn leases(&self) -> usize {
        let list =
            async |channel| LeaseClient::new(channel).lease_leases(LeaseLeasesRequest {}).await;
        self.ask(list).expect("they can be listed").into_inner().leases.len()
    }
}

/// A `quorate etcd-client` that ends with the test.
struct ClientProcess(Child);

impl ClientProcess {
    fn start(endpoints: &str, stdout: Stdio, args: &[&str]) -> Self {
        let mut command = quorate();
        command.args([
            "etcd-client",
            "--endpoints",
            endpoints,
            "--think",
            "2ms",
            "--request-timeout",
            TIMEOUT,
        ]);
        let command =
            command.args(args).stdin(Stdio::piped()).stdout(stdout).stderr(Stdio::piped());
        Self(command.spawn().expect("the binary starts"))
    }

    fn lines(&mut self) -> Lines<BufReader<ChildStdout>> {
        BufReader::new(self.0.stdout.take().expect("it was piped")).lines()
    }

    /// Standard input stays open, so that only the line `finish` can end the client.
    fn finish(&mut self) {
        self.0.stdin.as_mut().expect("it was piped").write_all(b"finish\n").expect("it reads");
    }

    /// Waits for a number of events and then for the final round, and returns all events.
    fn events(mut self, before_finish: usize) -> Vec<Value> {
        let mut events = self.lines().map(|line| {
            serde_json::from_str(&line.expect("a line of JSON")).expect("a line of JSON")
        });
        let mut all: Vec<Value> = events.by_ref().take(before_finish).collect();
        self.finish();
        all.extend(events);
        assert_eq!(self.0.wait().expect("it ends").code(), Some(0));
        all
    }
}

impl Drop for ClientProcess {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A loopback address without a listener, for as long as the socket exists.
fn closed_port() -> (tokio::net::TcpSocket, String) {
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let address = socket.local_addr().expect("it is bound").to_string();
    (socket, address)
}

/// What the store has answered: each kind of operation, and each of its options as `kind.option`.
fn answered(events: &[Value]) -> BTreeSet<String> {
    let op_of =
        |answer: &Value| events.iter().find(|it| it["id"] == answer["id"]).map(|it| &it["op"]);
    let mut found = BTreeSet::new();
    for answer in
        events.iter().filter(|it| it["result"]["member"].is_u64() || it["type"] == "watch")
    {
        let op = op_of(answer).and_then(Value::as_object).expect("an answer has an invocation");
        let kind = op["f"].as_str().expect("a name");
        found.extend(op.keys().map(|option| format!("{kind}.{option}")));
        found.insert(kind.to_owned());
    }
    found
}

#[test]
fn every_kind_of_operation_is_answered_and_valid_beside_a_client_that_writes_and_compacts() {
    let store = Store::start();
    let other = ["--seed", "2", "--number", "0", "--clients", "1", "--prefix", "other/"];
    let _other = ClientProcess::start(&store.url, Stdio::null(), &other);
    let mut missing = BTreeSet::from(
        [
            "put.prev_kv",
            "put.lease",
            "put.ignore_value",
            "put.ignore_lease",
            "range.at",
            "range.limit",
            "range.serializable",
            "range.sort",
            "range.min_mod",
            "range.keys_only",
            "range.count_only",
            "delete_range.range_end",
            "txn",
            "compact",
            "lease_grant",
            "lease_keep_alive",
            "lease_time_to_live",
            "lease_revoke",
            "watch.start",
            "watch.prev_kv",
            "watch.filters",
            "watch.fragment",
        ]
        .map(str::to_owned),
    );
    let mut is_shared = false;
    for seed in 1.. {
        assert!(seed < 60, "nobody has answered {missing:?}");
        let seed = seed.to_string();
        let run = store.record(&["--seed", &seed, "--compact", "--defragment", "--format", "json"]);
        let run = run.expect_code(0);
        assert_eq!(run.json_lines()[0]["verdict"], "valid");
        let events = store.events();
        is_shared |= events[0]["source"]["revisions"].as_array().expect("pairs").len() > 5;
        missing = &missing - &answered(&events);
        if missing.is_empty() && is_shared {
            break;
        }
    }
    run(["check".as_ref(), store.history().as_os_str()]).expect_code(0);
}

#[test]
fn deletions_can_be_left_out() {
    let store = Store::start();
    let deletions = |args: &[&str]| {
        store.record(args).expect_code(0);
        store.events().iter().filter(|it| it["op"].to_string().contains("delete_range")).count()
    };
    let seed = (1..60).map(|it| it.to_string()).find(|seed| deletions(&["--seed", seed]) > 2);
    let seed = seed.expect("clients delete by default");
    assert_eq!(deletions(&["--seed", &seed, "--without", "deletions"]), 0);
}

#[test]
fn a_recording_leaves_the_store_as_it_was_also_after_an_interrupt() {
    let store = Store::start();
    for key in ["k", "k0", "quorate-record", "quorate-record.", "quorate-record-k0"] {
        let put = PutRequest { key: key.into(), value: "theirs".into(), ..PutRequest::default() };
        store.ask(async |channel| KvClient::new(channel).put(put).await).expect("it is written");
    }
    let before = store.keys("\0", 0);
    for seed in ["1", "2", "3"] {
        store.record(&["--seed", seed]).expect_code(0);
        assert_eq!((store.keys("\0", 0), store.leases()), (before.clone(), 0), "seed {seed}");
        assert!(store.events().iter().all(|event| event["type"] != "note"), "no defragmentation");
    }

    let mut recording = store.keep_recording(&["--seed", "1"]);
    while store.leases() == 0 {
        assert_eq!(recording.try_wait().expect("it can be asked"), None, "it granted no lease");
    }
    kill_process(Pid::from_child(&recording), Signal::INT).expect("it can be told");
    let output = recording.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert!(output.stdout.starts_with(b"valid"), "{output:?}");
    assert_eq!((store.keys("\0", 0), store.leases()), (before, 0));
    assert_eq!(store.keys("\0", 2).len(), 1, "nothing was compacted");
}

/// Passes connections on to `url`, and replaces `from` by `to` in what the store sends.
fn altering_proxy(url: &str, from: &'static [u8], to: &'static [u8]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("it is bound").to_string();
    let store = url.trim_start_matches("http://").to_owned();
    let pass = move |mut source: TcpStream, mut target: TcpStream, alters: bool| {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = source.read(&mut buffer) {
            for at in (0..length).filter(|_| alters) {
                if buffer[at..length].starts_with(from) {
                    buffer[at..at + to.len()].copy_from_slice(to);
                }
            }
            if target.write_all(&buffer[..length]).is_err() {
                break;
            }
        }
        let _ = target.shutdown(Shutdown::Both);
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(store) = TcpStream::connect(&store) else { return };
            let (to_client, to_store) =
                (client.try_clone().expect("a copy"), store.try_clone().expect("a copy"));
            thread::spawn(move || pass(client, to_store, false));
            thread::spawn(move || pass(store, to_client, true));
        }
    });
    address
}

#[test]
fn a_wrong_value_in_an_answer_is_a_violation() {
    let store = Store::start();
    // The values of client 1 come back as if a client 7 had written them.
    let proxy = altering_proxy(&store.url, b"1.0.", b"7.0.");
    let run = finish(&mut store.command(&proxy, &["--seed", "1"]), "").expect_code(1);
    assert!(run.stdout.starts_with("invalid") && run.stdout.contains("7.0."), "{run:#?}");
    assert_eq!(store.keys("\0", 0), []);
}

#[test]
fn a_cluster_that_stops_answering_is_no_pass() {
    let store = Store::start();
    let recording = store.keep_recording(&["--request-timeout", "2s", "--seed", "1"]);
    store.serving.stop(Signal::KILL);
    kill_process(Pid::from_child(&recording), Signal::INT).expect("it can be told");
    let output = recording.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert!(output.stdout.starts_with(b"unknown"), "{output:?}");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("etcdctl del --prefix -- quorate-record/"), "{said}");
}

#[test]
fn a_recording_without_any_answer_is_no_pass() {
    let run = Store::start().record(&["--seed", "1", "--for", "1ns"]).expect_code(3);
    assert!(run.stdout.contains("no request was answered"), "{run:#?}");
}

#[test]
fn bad_input_is_named_and_changes_nothing() {
    let store = Store::start();
    let second = Store::of(|data| {
        let mut command = serve(data);
        command.args(["--initial-cluster-token", "second"]);
        command
    });
    let (_socket, closed) = closed_port();
    let earlier = write(store.folder.path(), "history.jsonl", "an earlier history");
    let (url, both) = (&*store.url, format!("{},{}", store.url, second.url));
    let https = url.replace("http:", "https:");
    for (endpoints, args, what) in [
        (&*closed, &[][..], "the cluster does not answer"),
        (&both, &[], "different clusters"),
        ("localhost", &[], "'localhost' is not an endpoint"),
        (url, &["--user", "ann"], "has no password"),
        (url, &["--without", "watchs"], "watches"),
        (url, &["--keys", "0"], "--keys"),
        (url, &["--cert", "c.pem"], "--key"),
        (&https, &["--cacert", "no-such.pem"], "no-such.pem"),
        (&https, &["--cacert", earlier.to_str().unwrap()], "there is no certificate in it"),
    ] {
        let run = finish(&mut store.command(endpoints, args), "").expect_code(2);
        assert!(run.stderr.contains(what) && run.stdout.is_empty(), "'{what}': {run:#?}");
    }
    assert_eq!(fs::read_to_string(earlier).unwrap(), "an earlier history");
    let unwritable = store.folder.path().join("no/history.jsonl");
    let args = [
        "record",
        "--request-timeout",
        TIMEOUT,
        "--endpoints",
        url,
        "--out",
        unwritable.to_str().unwrap(),
    ];
    assert!(run(args).expect_code(2).stderr.contains("there is no folder"));
    assert_eq!(store.keys("\0", 0), []);
}

#[test]
fn clients_log_in_and_a_wrong_password_is_bad_input() {
    let store = Store::of(|data| {
        let mut command = serve(data);
        command.args(["--bcrypt-cost", "4"]);
        command
    });
    store.ask(async |channel| {
        let (mut auth, root) = (AuthClient::new(channel), || "root".to_owned());
        let user =
            AuthUserAddRequest { name: root(), password: "a:b".into(), ..Default::default() };
        auth.user_add(user).await.unwrap();
        auth.role_add(AuthRoleAddRequest { name: root() }).await.unwrap();
        auth.user_grant_role(AuthUserGrantRoleRequest { user: root(), role: root() })
            .await
            .unwrap();
        auth.auth_enable(AuthEnableRequest {}).await.unwrap();
    });
    store.record(&["--seed", "1", "--user", "root:a:b"]).expect_code(0);
    for args in [&["--user", "root", "--password", "a"][..], &[]] {
        assert!(store.record(args).expect_code(2).stderr.contains("refuses the clients"));
    }
}

#[test]
fn a_certificate_that_nobody_has_signed_is_refused_unless_verification_is_skipped() {
    let store = Store::of(|data| {
        let mut command = quorate();
        command.args(["serve", "--auto-tls", "--listen-client-urls", "https://127.0.0.1:0"]);
        command.args(["--listen-peer-urls", "http://127.0.0.1:0", "--data-dir"]).arg(data);
        command
    });
    assert!(store.record(&[]).expect_code(2).stderr.contains("certificate"));
    store.record(&["--seed", "1", "--insecure-skip-tls-verify"]).expect_code(0);
}

#[test]
fn the_events_of_a_client_process_are_a_valid_history_once_they_have_times() {
    let store = Store::start();
    let args = ["--seed", "3", "--number", "0", "--clients", "1"];
    let events = ClientProcess::start(&store.url, Stdio::piped(), &args).events(1_500);
    let of_type = |name: &str| events.iter().filter(|event| event["type"] == name).count();
    assert_eq!(of_type("invoke"), of_type("ok") + of_type("fail"), "every operation is complete");

    let header = json!({"format": "quorate-history", "version": 1, "model": "etcd", "source": {}});
    let mut text = format!("{header}\n");
    for (index, mut event) in events.into_iter().enumerate() {
        // A minute for each, so that leases may have expired whenever they did.
        let time = json!(index as u64 * 60_000_000_000);
        assert_eq!(event.as_object_mut().unwrap().insert("time".into(), time), None);
        text += &format!("{event}\n");
    }
    let file = write(store.folder.path(), "history.jsonl", &text);
    run(["check".as_ref(), file.as_os_str()]).expect_code(0);
}

#[test]
fn values_and_leases_differ_between_clients_and_between_starts() {
    let store = Store::start();
    let (mut values, mut leases) = (BTreeSet::new(), BTreeSet::new());
    for (number, start) in [("0", "0"), ("1", "0"), ("0", "1")] {
        let args = ["--seed", "1", "--clients", "2", "--number", number, "--start", start];
        let before = (values.len(), leases.len());
        for event in ClientProcess::start(&store.url, Stdio::piped(), &args).events(600) {
            let op = &event["op"];
            if op["f"] == "put" && op["value"] != "" {
                assert!(values.insert(op["value"].to_string()), "{op}");
            } else if op["f"] == "lease_grant" {
                assert!(leases.insert(op["id"].to_string()), "{op}");
            }
        }
        assert!(values.len() > before.0 && leases.len() > before.1);
    }
}

#[test]
fn a_long_lease_is_renewed_after_the_final_round_unless_renewals_are_left_out() {
    for (without, is_held) in [("watches", true), ("watches,keep-alive", false)] {
        let store = Store::start();
        let args = ["--seed", "1", "--number", "1", "--clients", "2", "--without", without];
        let events = ClientProcess::start(&store.url, Stdio::piped(), &args).events(200);
        let last = events.last().expect("there are events");
        assert_eq!(last["result"]["ttl"] == 600, is_held, "{last}");
    }
}

#[test]
fn the_final_round_waits_for_each_endpoint_unless_a_quorum_is_enough() {
    let store = Store::start();
    let (_socket, closed) = closed_port();
    let endpoints = format!("{},{closed}", store.url);
    let args = ["--seed", "1", "--number", "1", "--clients", "2", "--quorum-only"];
    let events = ClientProcess::start(&endpoints, Stdio::piped(), &args).events(20);
    assert!(events.iter().all(|event| event["type"] != "info"), "what was not sent has failed");

    let mut waiting = ClientProcess::start(&endpoints, Stdio::piped(), &args[..6]);
    waiting.finish();
    let is_refused = |line: &String| line.contains("not connected");
    assert_eq!(
        waiting.lines().map_while(Result::ok).filter(is_refused).take(20).count(),
        20,
        "it tries on"
    );
    let said = BufReader::new(waiting.0.stderr.take().unwrap()).lines().next().unwrap().unwrap();
    assert!(
        said.starts_with(&format!("waiting for {closed} to answer a linearizable read")),
        "{said}"
    );
}

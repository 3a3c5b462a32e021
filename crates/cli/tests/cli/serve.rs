//! Tests `quorate serve` as a process: its messages, its end, and its refusals.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use insta::assert_snapshot;
use quorate_proto::etcdserverpb::{
    DefragmentRequest, MemberListRequest, PutRequest, RangeRequest, StatusRequest,
};
use quorate_server::client::{self, KvClient};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tonic::transport::Channel;

use crate::common::{Run, Workdir, finish, quorate};
use crate::transcript::transcript;

const ANY_PORT: &str = "http://127.0.0.1:0";

pub(crate) fn serve(data_dir: &Path) -> Command {
    let mut command = quorate();
    command
        .args(["serve", "--listen-client-urls", ANY_PORT, "--listen-peer-urls", ANY_PORT])
        .arg("--data-dir")
        .arg(data_dir);
    command
}

/// A server that ends with the test.
pub(crate) struct Serving {
    process: Child,
    pub(crate) ready: String,
}

impl Serving {
    pub(crate) fn start(command: &mut Command) -> Serving {
        let mut process = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary starts");
        let mut ready = String::new();
        let stdout = process.stdout.as_mut().expect("it was piped");
        BufReader::new(stdout).read_line(&mut ready).expect("it says UTF-8");
        Serving { process, ready }
    }

    /// The next line on standard error that has this text.
    pub(crate) fn says(&mut self, text: &str) -> String {
        // Reads one byte at a time, so that the rest stays for the next reader.
        let stderr = self.process.stderr.as_mut().expect("it was piped");
        let lines = BufReader::with_capacity(1, stderr).lines();
        let mut lines = lines.map(|line| line.expect("it says UTF-8"));
        lines.find(|line| line.contains(text)).expect("it ended without a word")
    }

    pub(crate) fn stop(mut self, signal: Signal) -> (Option<i32>, String) {
        kill_process(Pid::from_child(&self.process), signal).expect("it can be told");
        let code = self.process.wait().expect("it ends").code();
        let mut said = String::new();
        let stderr = self.process.stderr.as_mut().expect("it was piped");
        stderr.read_to_string(&mut said).expect("it says UTF-8");
        (code, said)
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn serve_prints_one_line_when_ready_and_stops_on_a_signal() {
    let folder = TempDir::new().expect("a folder");
    for signal in [Signal::TERM, Signal::INT] {
        // On a busy machine any step may be long.
        let serving = Serving::start(serve(folder.path()).arg("--warning-apply-duration=1h"));
        let begin = "ready: member 18872ab49415b7e4 (default) of cluster e75700c5e2c7c3ee, \
                     clients at http://127.0.0.1:";
        assert!(serving.ready.starts_with(begin), "{}", serving.ready);
        assert!(serving.ready.trim_end().ends_with(&folder.path().display().to_string()));
        let (code, said) = serving.stop(signal);
        assert_eq!(code, Some(0), "{signal:?}: {said}");
        // The log has a line for each event, with its time. It has no warning, and no line from
        // libraries.
        let release = concat!("(quorate ", env!("CARGO_PKG_VERSION"), ")");
        for event in [release, "leads the cluster in term", "stops, as a signal"] {
            assert!(said.contains(event), "{event}: {said}");
        }
        for line in said.lines() {
            let (time, event) = line.split_once(' ').expect("a time and an event");
            assert!(time.ends_with('Z') && event.trim_start().starts_with("INFO "), "{line}");
        }
    }
    let mut command = serve(folder.path());
    command.args(["--format", "json", "--listen-metrics-urls", ANY_PORT]);
    let serving = Serving::start(&mut command);
    let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
    assert_eq!(ready["ready"], true);
    assert_eq!(ready["member_id"], "18872ab49415b7e4");
    for field in ["client_urls", "metrics_urls"] {
        let urls = ready[field].as_array().expect("a list");
        assert!(!urls.is_empty(), "{field}");
        assert!(urls.iter().all(|url| url != ANY_PORT), "the real port: {urls:?}");
    }
    serving.stop(Signal::TERM);
}

#[expect(clippy::disallowed_methods, reason = "a test that writes files")]
#[test]
fn serve_names_what_it_cannot_use_and_exits_with_2() {
    let folder = Workdir::with("file", "in the way");
    let refused = |data_dir: &str, more: &[&str]| {
        let mut command = serve(Path::new(data_dir));
        let run = finish(command.current_dir(folder.path()).args(more), "").expect_refusal();
        // The transcript leaves out the flags that are the same each time.
        let words = ["quorate", "serve", "--data-dir", data_dir].into_iter();
        Run { words: words.chain(more.iter().copied()).map(str::to_owned).collect(), ..run }
    };
    let mut runs = vec![refused("file", &[]), refused("file/data", &[])];

    // The path contains a semicolon, which must not split the error message.
    let data = "here; and there";
    runs.push(refused(data, &["--name", "other", "--initial-cluster", "one=http://h:1"]));
    runs.push(refused(data, &["--election-timeout", "200"]));
    assert!(!folder.join(data).exists(), "what is refused leaves nothing behind");

    let serving = Serving::start(serve(&folder.join(data)).args(["--format", "json"]));
    runs.push(refused(data, &[]));
    let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
    let taken = ready["client_urls"][0].as_str().expect("a URL");
    let urls = format!("--listen-client-urls {taken} --listen-peer-urls {ANY_PORT}");
    let in_use = folder.run(&format!("serve --data-dir other {urls}")).expect_refusal();
    // The rest of the message is the operating system's.
    assert!(in_use.stderr.starts_with("error: cannot listen at"), "{in_use}");
    assert!(!folder.join("other").exists());
    serving.stop(Signal::TERM);

    let log = folder.join("default.etcd/member/wal/0000000000000000-0000000000000000.wal");
    let image = "../store/wal/testdata/etcd-3.4/0000000000000000-0000000000000000.wal.prefix";
    let image = Path::new(env!("CARGO_MANIFEST_DIR")).join(image);
    std::fs::create_dir_all(log.parent().expect("a directory")).expect("there is room");
    std::fs::copy(image, log).expect("there is room");
    runs.push(refused("default.etcd", &[]));

    runs.push(folder.run("serve --listen-client-urls https://127.0.0.1:2379").expect_refusal());
    assert_snapshot!(transcript(runs));
}

#[tokio::test]
async fn a_slow_request_is_logged_with_its_key_and_client_and_without_its_value() {
    for (limit, lines) in [("1ns", 1), ("1h", 0)] {
        let folder = TempDir::new().expect("a folder");
        let mut command = serve(folder.path());
        command.args(["--format=json", "--log-format=json", "--warning-apply-duration", limit]);
        let serving = Serving::start(command.env("ETCD_WARNING_UNARY_REQUEST_DURATION", limit));
        let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
        let mut client = kv_client(ready["client_urls"][0].as_str().expect("a URL"));
        let put = PutRequest { key: "/slow".into(), value: "secret".into(), ..Default::default() };
        client.put(put).await.expect("it is written");
        let (_, log) = serving.stop(Signal::KILL);
        let events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let slow = Vec::from_iter(events.filter(|event| event["msg"] == "request stats"));
        assert_eq!(slow.len(), lines, "{log}");
        for event in slow {
            assert_eq!(event["request"], r#"Put key:"/slow" size:11"#);
            assert!(event["remote"].as_str().is_some_and(|it| it.starts_with("127.0.0.1:")));
        }
        assert_eq!(log.contains("apply request took too long"), lines > 0, "{log}");
        assert!(!log.contains("secret"));
    }
}

#[tokio::test]
async fn a_slow_call_is_logged_once_whichever_part_of_the_server_answers_it() {
    let folder = TempDir::new().expect("a folder");
    let mut command = serve(folder.path());
    command.args(["--format=json", "--log-format=json", "--warning-unary-request-duration=1ns"]);
    let serving = Serving::start(&mut command);
    let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
    let url = ready["client_urls"][0].as_str().expect("a URL");
    let channel = client::connect(url, Duration::from_secs(60)).expect("the URL is fine");
    let mut maintenance = client::MaintenanceClient::new(channel.clone());
    maintenance.status(StatusRequest {}).await.expect("it answers");
    maintenance.defragment(DefragmentRequest {}).await.expect("it answers");
    let local = MemberListRequest { linearizable: false };
    client::ClusterClient::new(channel).member_list(local).await.expect("it answers");
    let (_, log) = serving.stop(Signal::KILL);
    let events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let slow = events.filter(|event| event["msg"] == "request stats");
    let methods = Vec::from_iter(slow.map(|event| event["request"].clone()));
    assert_eq!(methods, ["Status", "Defragment", "MemberList"], "{log}");
}

#[test]
fn a_member_with_data_needs_no_flag_of_its_first_start() {
    let folder = TempDir::new().expect("a folder");
    let mut first = serve(folder.path());
    first.args([
        "--initial-cluster-token",
        "one",
        "--initial-cluster",
        "default=http://127.0.0.1:0",
    ]);
    let identity = |serving: &Serving| {
        let (identity, _) = serving.ready.split_once(", clients at").expect("a line");
        identity.to_owned()
    };
    let serving = Serving::start(&mut first);
    let before = identity(&serving);
    assert!(before.starts_with("ready: member "), "{before}");
    serving.stop(Signal::TERM);
    let other = "one=http://127.0.0.1:1,two=http://127.0.0.1:2";
    for flags in [
        &[][..],
        &["--initial-cluster", other, "--initial-cluster-state", "existing"],
        &["--initial-cluster-token", "two", "--initial-advertise-peer-urls", "http://127.0.0.1:3"],
    ] {
        let serving = Serving::start(serve(folder.path()).args(flags));
        assert_eq!(identity(&serving), before, "{flags:?}");
        let (code, said) = serving.stop(Signal::TERM);
        assert!(code == Some(0) && !said.contains("warning"), "{flags:?}: {said}");
    }
}

#[test]
fn an_advertised_peer_url_without_a_listener_causes_a_warning() {
    let folder = TempDir::new().expect("a folder");
    let mut command = serve(folder.path());
    // The member is alone, so it serves all the same.
    command.args(["--initial-cluster", "default=http://127.0.0.1:1"]);
    let (code, said) = Serving::start(&mut command).stop(Signal::TERM);
    assert_eq!(code, Some(0), "{said}");
    let warning = "reach this member at http://127.0.0.1:1, where it does not listen";
    assert!(said.contains("warning: ") && said.contains(warning), "{said}");
}

#[test]
fn a_member_without_a_quorum_says_what_it_waits_for() {
    let folder = TempDir::new().expect("a folder");
    let mut command = serve(folder.path());
    let members = "default=http://127.0.0.1:1,two=http://127.0.0.1:2,three=http://127.0.0.1:3";
    command.args(["--election-timeout", "500", "--initial-cluster", members]);
    let mut process =
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary starts");
    let stderr = BufReader::new(process.stderr.take().expect("it was piped"));
    let waits = stderr.lines().map(|line| line.expect("it says UTF-8")).find(|line| {
        line.contains("not ready: waits for a leader, for which 2 of 3 voting members")
    });
    assert!(waits.is_some(), "it ended without a word");
    kill_process(Pid::from_child(&process), Signal::TERM).expect("it can be told");
    let output = process.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(0));
    assert!(output.stdout.is_empty(), "it was never ready");
}

/// A member alone, which takes a snapshot every three writes.
fn with_snapshots(data_dir: &Path) -> Serving {
    let mut command = serve(data_dir);
    Serving::start(command.args(["--format", "json", "--snapshot-count", "3"]))
}

pub(crate) fn kv_client(url: &str) -> KvClient<Channel> {
    KvClient::new(client::connect(url, Duration::from_secs(20)).expect("the URL is fine"))
}

/// Starts a member, writes a thousand bytes to one key ten times, and stops it.
fn write_and_stop(data_dir: &Path) {
    let serving = with_snapshots(data_dir);
    write_ten_times(&serving);
    let (_, said) = serving.stop(Signal::TERM);
    assert!(said.contains("took a snapshot, as of entry"), "{said}");
}

fn write_ten_times(serving: &Serving) {
    let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
    let url = ready["client_urls"][0].as_str().expect("a URL").to_owned();
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    runtime.expect("the system gives threads").block_on(async {
        let mut client = kv_client(&url);
        for _ in 0..10 {
            let value = vec![b'v'; 1000].into();
            let put = PutRequest { key: "key".into(), value, ..PutRequest::default() };
            client.put(put).await.expect("it is ready");
        }
    });
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test that counts files")]
fn the_size_of_the_logs_files_may_change_between_starts() {
    let folder = TempDir::new().expect("a folder");
    let mut files = Vec::new();
    for (size, revision) in [("64MiB", 11), ("4KiB", 21), ("1MiB", 31)] {
        let flags = ["--format", "json", "--wal-segment-bytes", size];
        let serving = Serving::start(serve(folder.path()).args(flags));
        write_ten_times(&serving);
        assert_eq!(read_key(&serving.ready).0, revision);
        serving.stop(Signal::TERM);
        files.push(std::fs::read_dir(folder.path().join("member/wal")).expect("a log").count());
    }
    // One of the files is the witness.
    assert!(files[0] == 2 && files[1] >= 4 && files[2] == files[1], "{files:?}");
}

#[test]
fn damage_is_repaired_from_the_log_and_reported_while_the_member_serves() {
    let folder = TempDir::new().expect("a folder");
    write_and_stop(folder.path());
    flip(&first(&folder.path().join("member/store"), "data"), &[b'v'; 100]);

    let mut serving = with_snapshots(folder.path());
    assert!(serving.ready.contains("\"ready\":true"), "{}", serving.ready);
    let mut said = serving.says("found damage in");
    assert!(said.contains("WARN"), "{said}");
    // The scrubber's read ends between two upkeeps, so the repair may get a line of its own.
    if !said.ends_with("one place of the store, and repaired it") {
        said = serving.says("repaired");
        assert!(said.ends_with("one place of the store: all that was damaged"), "{said}");
    }
}

#[test]
fn a_member_restarts_if_its_open_store_is_beyond_repair() {
    let folder = TempDir::new().expect("a folder");
    write_and_stop(folder.path());
    // The member takes no further snapshot, which would contain the damage too.
    let flags = ["--format", "json", "--scrub-interval", "1ms"];
    let mut serving = Serving::start(serve(folder.path()).args(flags));
    // The last change is damaged in both files, and only the newest snapshot has it.
    for extension in ["data", "keys"] {
        flip_at_end(&first(&folder.path().join("member/store"), extension));
    }
    let said = serving.says("starts anew");
    assert!(said.contains("damaged beyond repair while it is open"), "{said}");
    let said = serving.says("the member goes on from an older snapshot");
    assert!(said.contains("is damaged twice"), "{said}");
    let mut ready = String::new();
    let stdout = serving.process.stdout.as_mut().expect("it was piped");
    BufReader::new(stdout).read_line(&mut ready).expect("it says UTF-8");
    let (revision, value) = read_key(&ready);
    assert_eq!((revision, value), (11, vec![b'v'; 1000]), "nothing is lost");
}

/// Reads the revision and value of [`write_and_stop`]'s key from the server with this ready line.
fn read_key(ready: &str) -> (i64, Vec<u8>) {
    let ready: Value = serde_json::from_str(ready).expect("a line of JSON");
    let url = ready["client_urls"][0].as_str().expect("a URL").to_owned();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("the system gives what it needs").block_on(async {
        let range = RangeRequest { key: "key".into(), ..RangeRequest::default() };
        let found = kv_client(&url).range(range).await.expect("it is ready").into_inner();
        let revision = found.header.expect("there always is one").revision;
        (revision, found.kvs[0].value.to_vec())
    })
}

#[test]
fn harmless_damage_is_reported_as_harmless() {
    let folder = TempDir::new().expect("a folder");
    write_and_stop(folder.path());
    // The damage is in the log before its newest snapshot, and in a file that can be written anew.
    // Two bits of the log are flipped, since recovery would correct a single one.
    for _ in 0..2 {
        flip(&first(&folder.path().join("member/wal"), "wal"), &[b'v'; 100]);
    }
    flip(&first(&folder.path().join("member/store"), "keys"), b"key");

    let (code, said) = with_snapshots(folder.path()).stop(Signal::TERM);
    assert_eq!(code, Some(0), "{said}");
    for part in [
        "; nothing that the member needs was in it\n",
        "set aside: member/wal/0000000000000000-0000000000000000.wal.damaged\n",
        "its keys file was damaged, and is written anew from its data\n",
    ] {
        assert!(said.contains(part), "{part}: {said}");
    }
    assert!(!said.contains("the others"), "there are none: {said}");
}

/// The first file with that extension.
#[expect(clippy::disallowed_methods, reason = "a test that damages files")]
fn first(dir: &Path, extension: &str) -> PathBuf {
    let files = std::fs::read_dir(dir).expect("the member's directory");
    let files = files.map(|file| file.expect("a file").path());
    let files = files.filter(|path| path.extension().is_some_and(|own| own == extension));
    files.min().expect("there is one")
}

/// Flips bits in two of a file's last bytes, while a process may have the file open.
#[expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a test that damages files"
)]
fn flip_at_end(file: &Path) {
    let bytes = std::fs::read(file).expect("it is there");
    let open = std::fs::OpenOptions::new().write(true).open(file).expect("it is there");
    for back in [3, 5] {
        let at = bytes.len() - back;
        open.write_all_at(&[bytes[at] ^ 0x11], at as u64).expect("there is room");
    }
}

/// Flips a bit in the first occurrence of these bytes in a file.
#[expect(clippy::disallowed_methods, reason = "a test that damages files")]
fn flip(file: &Path, what: &[u8]) {
    let mut bytes = std::fs::read(file).expect("it is there");
    let place = bytes.windows(what.len()).position(|window| window == what).expect("it has them");
    bytes[place + what.len() / 2] ^= 1;
    std::fs::write(file, bytes).expect("there is room");
}

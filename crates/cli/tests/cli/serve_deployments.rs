//! Tests `quorate serve` with the flags of real deployments, and under resource limits.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use quorate_proto::etcdserverpb::PutRequest;
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::common::{quorate, write};
use crate::serve::{Serving, kv_client, serve};

fn client_url(serving: &Serving) -> String {
    first_url(serving, "client_urls")
}

fn first_url(serving: &Serving, field: &str) -> String {
    let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
    ready[field][0].as_str().expect("a URL").to_owned()
}

fn connect(url: &str) -> TcpStream {
    TcpStream::connect(url.split_once("://").expect("a URL").1).expect("it listens")
}

#[test]
fn a_file_with_the_settings_of_several_versions_of_etcd_starts_with_warnings() {
    let folder = TempDir::new().expect("a folder");
    let text = format!(
        "name: one
data-dir: {0}/data
wal-dir:
listen-client-urls: unix://{0}/clients, http://127.0.0.1:0
listen-client-http-urls: https://127.0.0.1:0
listen-peer-urls: https://127.0.0.1:0
initial-cluster: one=https://127.0.0.1:0,
client-transport-security: {{auto-tls: true, cert-file: '', allowed-cn: }}
peer-transport-security: {{auto-tls: true, client-cert-auth: true}}
socket-options: {{reuse-address: true, reuse-port: true}}
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
auto-compaction-mode: revision
auto-compaction-retention: 5m
cipher-suites: [TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305, TLS_RSA_WITH_AES_128_GCM_SHA256]
tls-min-version: TLS1.2
log-outputs: [stderr]
proxy: 'off'
strict-reconfig-check: false
unsafe-no-fsync: true
of-the-future: 1
",
        folder.path().display()
    );
    let file = write(folder.path(), "etcd.yaml", &text);
    let serving = Serving::start(quorate().args(["serve", "--config-file"]).arg(file));
    let ready = serving.ready.clone();
    let (code, said) = serving.stop(Signal::TERM);
    assert!(code == Some(0) && ready.contains("clients at unix://"), "{ready}{said}");
    for warning in [
        "there is no setting 'of-the-future'",
        "--experimental-initial-corrupt-check has no meaning here",
        "--auto-compaction-retention=5m keeps 300000000000 revisions",
        "does not have the weak TLS_RSA_WITH_AES_128_GCM_SHA256",
        "peers get in without a certificate",
        "--strict-reconfig-check=false: ",
        "--unsafe-no-fsync: ",
    ] {
        assert!(said.contains(warning), "{warning}: {said}");
    }
}

#[test]
fn a_refused_handshake_is_logged_with_its_reason_and_a_probe_of_the_port_is_not() {
    let folder = TempDir::new().expect("a folder");
    let mut command = quorate();
    command.args([
        "serve",
        "--format=json",
        "--auto-tls",
        "--listen-client-urls=https://127.0.0.1:0",
    ]);
    command.args(["--listen-peer-urls=http://127.0.0.1:0", "--data-dir"]).arg(folder.path());
    let mut serving = Serving::start(&mut command);
    drop(connect(&client_url(&serving)));
    let mut plain = connect(&client_url(&serving));
    plain.write_all(b"GET / HTTP/1.1\r\n\r\n").expect("it is open");
    let said = serving.says("rejected connection on client endpoint");
    let from = plain.local_addr().expect("it is connected").to_string();
    assert!(said.contains("it does not speak TLS") && said.contains(&from), "{said}");
}

/// A member that takes snapshots often, started after these commands of the shell.
fn limited(folder: &TempDir, limits: &str) -> Serving {
    let mut serve = serve(folder.path());
    serve.arg("--listen-metrics-urls=http://127.0.0.1:0");
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{limits} && exec \"$@\""), "sh"]).arg(serve.get_program());
    Serving::start(command.args(serve.get_args()).args(["--format=json", "--snapshot-count=5"]))
}

#[test]
fn more_connections_than_files_do_not_end_the_member_which_raises_its_limit_if_it_may() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("the system gives what it needs");
    for (limits, is_full) in [("ulimit -n 200", true), ("ulimit -n 1000 && ulimit -Sn 200", false)]
    {
        let folder = TempDir::new().expect("a folder");
        let serving = limited(&folder, limits);
        let url = client_url(&serving);
        let put = PutRequest { key: "key".into(), ..PutRequest::default() };
        runtime.block_on(async {
            let mut client = kv_client(&url);
            client.put(put.clone()).await.expect("it is ready");
            let _idle: Vec<TcpStream> = (0..220).map(|_| connect(&url)).collect();
            for _ in 0..30 {
                client.put(put.clone()).await.expect("the store has its files");
            }
        });
        let (code, said) = serving.stop(Signal::TERM);
        assert_eq!(code, Some(0), "{said}");
        assert_eq!(said.contains("too many connections"), is_full, "{said}");
    }
}

#[test]
fn beyond_limits_of_their_own_the_port_for_peers_evicts_strangers_and_that_for_metrics_refuses() {
    let folder = TempDir::new().expect("a folder");
    let serving = limited(&folder, "ulimit -n 200");
    // Sends the first bytes, and waits for the member's reply. The member may close at once.
    let open = |field, first: &[u8]| {
        let (mut socket, mut answer) = (connect(&first_url(&serving, field)), [0; 12]);
        let _ = socket.write_all(first).and_then(|()| socket.read_exact(&mut answer));
        (socket, answer)
    };
    let ask = |field| open(field, b"GET /version HTTP/1.1\r\nhost: test\r\n\r\n").1;
    let mut held = Vec::new();
    for (field, status) in [("peer_urls", b"404"), ("metrics_urls", b"503")] {
        let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
        held.extend((0..10).map(|_| open(field, preface).0));
        // While the member is refusing one connection, it closes further ones without a reply.
        #[expect(clippy::disallowed_methods, reason = "a test that waits for a process")]
        let is_answered = (0..400).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(50));
            ask(field).ends_with(status)
        });
        assert!(is_answered, "{field}");
    }
    assert_eq!(&ask("client_urls"), b"HTTP/1.1 200");
    let (_, said) = serving.stop(Signal::TERM);
    for kind in ["peer", "metrics"] {
        assert!(said.contains(&format!("rejected connection on {kind} endpoint")), "{said}");
    }
}

//! Measures how much memory a server takes: a single member, after a client has put keys.
//! `cargo bench -p quorate-cli --bench memory -- 100000`
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::print_stdout,
    reason = "a bench measures a process, and says so"
)]

use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use quorate_proto::etcdserverpb::PutRequest;
use quorate_server::client::{self, KvClient};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;

const VALUE_BYTES: usize = 256;
/// The number of concurrent puts.
const CONCURRENT_PUTS: usize = 64;
/// Coprime to any sensible number of keys, so every key comes once, out of order.
const STRIDE: u64 = 618_033_989;

struct Server {
    process: Child,
    url: String,
}

impl Server {
    /// Starts a server on free ports, and waits until it serves.
    async fn start(folder: &TempDir) -> Server {
        let mut process = Command::new(env!("CARGO_BIN_EXE_quorate"))
            .args(["serve", "--format", "json"])
            .args(["--listen-client-urls", "http://127.0.0.1:0"])
            .args(["--listen-peer-urls", "http://127.0.0.1:0"])
            .arg("--data-dir")
            .arg(folder.path().join("data"))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("the binary starts");
        let stdout = process.stdout.take().expect("it was piped");
        let mut line = String::new();
        BufReader::new(stdout).read_line(&mut line).await.expect("it is UTF-8");
        let ready: Value = serde_json::from_str(&line).expect("it says that it is ready");
        let url = ready["client_urls"][0].as_str().expect("it listens").to_owned();
        Server { process, url }
    }

    fn pid(&self) -> u32 {
        self.process.id().expect("it runs")
    }

    /// Prints the process's memory as the system reports it.
    fn report(&self, when: &str) {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid()));
        let status = status.expect("this is Linux");
        let mb = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
            let kib = line.expect("it is there").trim().trim_end_matches(" kB");
            kib.parse::<f64>().expect("a number") * 1024.0 / 1e6
        };
        println!(
            "{when}: {:.1} MB resident, {:.1} of it its own and {:.1} of files; {:.1} at the most",
            mb("VmRSS"),
            mb("RssAnon"),
            mb("RssFile"),
            mb("VmHWM"),
        );
    }

    /// Puts all keys, each once.
    async fn fill(&self, keys: u64) {
        let channel = client::connect(&self.url, Duration::from_secs(60)).expect("the URL is fine");
        let client = KvClient::new(channel);
        let next = Arc::new(AtomicU64::new(0));
        let mut writers = JoinSet::new();
        for _ in 0..CONCURRENT_PUTS {
            let (mut client, next) = (client.clone(), Arc::clone(&next));
            writers.spawn(async move {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= keys {
                        break;
                    }
                    let key = format!("/registry/pods/default/{:08}", number * STRIDE % keys);
                    let value = vec![number as u8; VALUE_BYTES].into();
                    let put = PutRequest { key: key.into(), value, ..PutRequest::default() };
                    client.put(put).await.expect("it is written");
                }
            });
        }
        while let Some(ended) = writers.join_next().await {
            ended.expect("no writer panics");
        }
    }

    async fn stop(mut self) {
        let pid = Pid::from_raw(self.pid().cast_signed()).expect("it is no group of processes");
        kill_process(pid, Signal::TERM).expect("it can be told");
        let status = self.process.wait().await.expect("it can be waited for");
        assert!(status.success(), "{status}");
    }
}

#[tokio::main]
async fn main() {
    let keys = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(100_000);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&folder).await;
    server.report("at the start");
    let begun = Instant::now();
    server.fill(keys).await;
    server.report(&format!("after {keys} puts in {:.1?}", begun.elapsed()));
    tokio::time::sleep(Duration::from_secs(10)).await;
    server.report("ten seconds later");
    server.stop().await;

    let server = Server::start(&folder).await;
    server.report("after a restart");
    server.stop().await;
}

//! Runs servers as real processes, each of which ends with the test in any case.

use std::fs::File;
use std::net::TcpListener;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use quorate_proto::etcdserverpb::{
    HashKvRequest, MemberAddRequest, MemberListRequest, MemberRemoveRequest,
};
use quorate_server::client::{self, ClusterClient, MaintenanceClient};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

/// How long a server may take to come up, or to stop.
const START_STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// All members of a cluster.
pub(crate) struct Group(Vec<Member>);

struct Member {
    program: PathBuf,
    folder: PathBuf,
    name: String,
    client_url: String,
    peer_url: String,
    cluster: String,
    /// Whether the member joined an existing cluster.
    joins: bool,
    process: Option<Child>,
}

impl Group {
    /// Starts a new cluster of this program, and waits until its members serve.
    pub(crate) async fn start(folder: &Path, members: usize, program: &Path) -> Group {
        let urls = free_urls(2 * members);
        let (client_urls, peer_urls) = urls.split_at(members);
        let names: Vec<String> = (1..=members).map(|number| format!("m{number}")).collect();
        let cluster: Vec<_> =
            names.iter().zip(peer_urls).map(|(name, url)| format!("{name}={url}")).collect();
        let cluster = cluster.join(",");
        let member = |((name, client_url), peer_url): ((&String, &String), &String)| Member {
            program: program.to_owned(),
            folder: folder.to_owned(),
            name: name.clone(),
            client_url: client_url.clone(),
            peer_url: peer_url.clone(),
            cluster: cluster.clone(),
            joins: false,
            process: None,
        };
        let all: Vec<usize> = (0..members).collect();
        let members = names.iter().zip(client_urls).zip(peer_urls).map(member);
        let mut group = Group(members.collect());
        group.restart(&all).await;
        group
    }

    pub(crate) fn client_urls(&self) -> Vec<String> {
        self.0.iter().map(|member| member.client_url.clone()).collect()
    }

    /// Each member's revision and hash, if all answer.
    async fn hashes(&self) -> Option<Vec<(i64, u32)>> {
        let mut hashes = Vec::new();
        for url in self.client_urls() {
            let channel = client::connect(&url, START_STOP_TIMEOUT).expect("it is a URL");
            let answer =
                MaintenanceClient::new(channel).hash_kv(HashKvRequest { revision: 0 }).await;
            let answer = answer.ok()?.into_inner();
            hashes.push((answer.header?.revision, answer.hash));
        }
        Some(hashes)
    }

    /// Waits until all members have made this many more revisions.
    pub(crate) async fn advances_by(&self, revisions: i64) {
        let mut goal = None;
        loop {
            let lowest = self.hashes().await.and_then(|all| Some(all.iter().min()?.0));
            if lowest.is_some_and(|lowest| lowest >= *goal.get_or_insert(lowest + revisions)) {
                return;
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    pub(crate) async fn stores_agree(&self) {
        while !self.hashes().await.is_some_and(|all| all.iter().all(|hash| *hash == all[0])) {
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// `kill -9`.
    pub(crate) async fn kill(&mut self, member: usize) {
        let mut process = self.0[member].process.take().expect("it runs");
        let ended = process.try_wait().expect("it can be asked");
        assert_eq!(ended, None, "the server ended by itself: {}", self.0[member].said());
        process.kill().await.expect("it can be killed");
    }

    /// Starts members that do not run, and waits until they serve: one alone may need another one
    /// for that.
    pub(crate) async fn restart(&mut self, members: &[usize]) {
        let outputs: Vec<_> = members.iter().map(|member| self.0[*member].start()).collect();
        for (member, output) in members.iter().zip(outputs) {
            self.0[*member].is_ready(output).await;
        }
    }

    /// Removes a member from the cluster, and lets another one in at its address, with an empty
    /// disk.
    pub(crate) async fn replace(&mut self, member: usize) {
        let others = (0..self.0.len()).filter(|other| *other != member);
        let other = others.map(|other| &self.0[other].client_url).next().expect("it is not alone");
        let channel = client::connect(other, START_STOP_TIMEOUT).expect("it is a URL");
        let cluster = ClusterClient::new(channel);
        let peer_url = self.0[member].peer_url.clone();
        let known = async |cluster: &mut ClusterClient<Channel>| {
            let members =
                cluster.member_list(MemberListRequest { linearizable: true }).await.ok()?;
            let mut members = members.into_inner().members.into_iter();
            Some(
                members
                    .find(|member| member.peer_ur_ls.contains(&peer_url))
                    .map(|member| member.id),
            )
        };
        // A refused request may have taken effect all the same, so the list decides.
        let changed = async |wanted: bool| loop {
            let mut cluster = cluster.clone();
            let _ = match known(&mut cluster).await {
                Some(found) if found.is_some() == wanted => return,
                Some(Some(id)) => cluster.member_remove(MemberRemoveRequest { id }).await.map(drop),
                Some(None) => {
                    let peer_ur_ls = vec![peer_url.clone()];
                    cluster
                        .member_add(MemberAddRequest { peer_ur_ls, is_learner: false })
                        .await
                        .map(drop)
                }
                None => Ok(()),
            };
            sleep(Duration::from_millis(20)).await;
        };
        timeout(START_STOP_TIMEOUT, changed(false)).await.expect("it is removed in time");
        let has_older_members = self.0.iter().any(|it| it.program != Path::new(crate::PROGRAM));
        let member = &mut self.0[member];
        let mut process = member.process.take().expect("it runs");
        // Members of 0.2.0 do not tell one that has fallen silent of its removal.
        if has_older_members {
            terminate(&process);
        }
        let ended = timeout(START_STOP_TIMEOUT, process.wait()).await.expect("it hears of it");
        let status = ended.expect("it can be waited for");
        assert_eq!(status.code(), Some(0), "{}", member.said());
        std::fs::remove_dir_all(member.folder.join(&member.name)).expect("it has a folder");
        timeout(START_STOP_TIMEOUT, changed(true)).await.expect("another one is let in");
        member.joins = true;
        let output = member.start();
        member.is_ready(output).await;
    }

    /// The member runs this program from its next start on.
    pub(crate) fn install(&mut self, member: usize, program: &Path) {
        program.clone_into(&mut self.0[member].program);
    }

    /// Asks members to stop, as an operator would.
    pub(crate) async fn stop(&mut self, members: Range<usize>) {
        for member in &self.0[members.clone()] {
            terminate(member.process.as_ref().expect("it runs"));
        }
        for member in &mut self.0[members] {
            let mut process = member.process.take().expect("it runs");
            let ended =
                timeout(START_STOP_TIMEOUT, process.wait()).await.expect("it stops in time");
            let status = ended.expect("it can be waited for");
            assert_eq!(status.code(), Some(0), "{}", member.said());
        }
    }
}

impl Member {
    fn start(&mut self) -> ChildStdout {
        let mut process = self.command().spawn().expect("the binary starts");
        let stdout = process.stdout.take().expect("it was piped");
        self.process = Some(process);
        stdout
    }

    /// Waits for the line that reports it as ready.
    async fn is_ready(&self, stdout: ChildStdout) {
        let (mut stdout, mut line) = (BufReader::new(stdout), String::new());
        let read = timeout(START_STOP_TIMEOUT, stdout.read_line(&mut line)).await;
        let read = read.unwrap_or_else(|_| panic!("it is ready in time: {}", self.said()));
        read.expect("it is UTF-8");
        let ready: Value = serde_json::from_str(&line)
            .unwrap_or_else(|error| panic!("{line:?}: {error}: {}", self.said()));
        assert_eq!(ready["client_urls"], serde_json::json!([self.client_url]));
    }

    fn command(&self) -> Command {
        let errors = File::options().create(true).append(true).open(self.errors());
        let mut command = Command::new(&self.program);
        command
            .args(["serve", "--format", "json", "--name", &self.name])
            .args(["--listen-client-urls", &self.client_url])
            .args(["--listen-peer-urls", &self.peer_url])
            .args(["--initial-cluster", &self.cluster])
            // The election timeout is short, so that there is a new leader soon. Snapshots are
            // frequent, so that kills interrupt them as well.
            .args(["--heartbeat-interval", "20", "--election-timeout", "150"])
            .args(["--snapshot-count", "100"])
            .arg("--data-dir")
            .arg(self.folder.join(&self.name))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(errors.expect("the test's folder can be written"))
            .args(["--initial-cluster-state", if self.joins { "existing" } else { "new" }])
            // This kills the processes that a failing test leaves behind.
            .kill_on_drop(true);
        command
    }

    fn errors(&self) -> PathBuf {
        self.folder.join(format!("{}.stderr", self.name))
    }

    fn said(&self) -> String {
        std::fs::read_to_string(self.errors()).unwrap_or_default()
    }
}

fn terminate(process: &Child) {
    let pid = process.id().expect("nobody has waited for it");
    let pid = Pid::from_raw(pid.cast_signed()).expect("it is no group of processes");
    kill_process(pid, Signal::TERM).expect("it can be told");
}

/// Addresses that were free a moment ago. Their ports are below those that the system gives to
/// connections: one of those could be taken while its member is down.
fn free_urls(count: usize) -> Vec<String> {
    static NEXT: AtomicU16 = AtomicU16::new(21_000);
    let ports = std::iter::repeat_with(|| NEXT.fetch_add(1, Ordering::Relaxed));
    let is_free = |port: &u16| TcpListener::bind(("127.0.0.1", *port)).is_ok();
    ports.filter(is_free).take(count).map(|port| format!("http://127.0.0.1:{port}")).collect()
}

//! One client as a process of its own, under a supervisor that collects the events of all clients.

use std::io::{self, Read as _};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use quorate_history::EventKind;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::task::JoinSet;

use crate::connections::Cluster;
use crate::error::Error;
use crate::event_log::EventLog;
use crate::lease_holder::LeaseHolder;
use crate::request_loop::{Requester, RequiredEndpoints};
use crate::settings::{Access, Feature, Workload};
use crate::shared_state::{Client, RunContext};
use crate::watcher::{self, Watcher};

/// The identity and options of a client process.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ClientProcess {
    /// The client's number, counted from 0.
    pub number: u32,
    /// How often this client was started before.
    pub start: u32,
    /// Whether one endpoint that answers is enough for the final round.
    pub quorum_only: bool,
}

/// Runs one client against a store that started empty, and that only the workload's clients use.
///
/// `event` gets an invocation before the request is sent, and a completion after the answer has
/// arrived. Client and operation ids are local to the process. A defragmentation is a note.
///
/// After the line `finish` on standard input, or at its end, the client runs the final round: it
/// reads all keys at each endpoint, writes them, lets its watches catch up, and returns. It retries
/// for ever, and reports to `status` what it waits for.
///
/// # Errors
/// If a certificate cannot be used, or the event loop cannot be created.
pub fn run_client(
    access: Access,
    workload: Workload,
    process: ClientProcess,
    event: impl FnMut(EventKind) + Send + 'static,
    status: impl Fn(&str) + Send + Sync + 'static,
) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let client = run_client_until(wait_for_finish(), access, workload, process, event, status);
    runtime.block_on(client).map(drop)
}

/// Like [`run_client`], in the caller's runtime. The final round begins when `finish` is ready.
/// Returns whether all watches have caught up with it.
///
/// # Errors
/// If a certificate cannot be used.
pub async fn run_client_until(
    finish: impl Future<Output = ()> + Send + 'static,
    access: Access,
    workload: Workload,
    process: ClientProcess,
    event: impl FnMut(EventKind) + Send + 'static,
    status: impl Fn(&str) + Send + Sync + 'static,
) -> Result<bool, Error> {
    let mut run =
        RunContext::new(workload, Cluster::new(access)?, EventLog::new(event), Box::new(status));
    (run.start, run.first_lease) = (process.start, (i64::from(process.start) << 31) + 1);
    let run = Arc::new(run);
    let mut tasks = JoinSet::new();
    let client = Client::new(&run, process.number);
    watcher::spawn_all(&client, &mut tasks);
    if process.number == 0 && !run.workload.without.contains(&Feature::Watches) {
        Watcher::of_all_keys(&client).spawn(&mut tasks);
    }
    if run.mix.has_lease_holders() {
        tasks.spawn(LeaseHolder::new(&client).run());
    }
    let required =
        if process.quorum_only { RequiredEndpoints::Any } else { RequiredEndpoints::Every };
    tasks.spawn(Requester::new(&client).run(required));
    tasks.spawn(async move {
        finish.await;
        client.run.is_finishing.send_replace(true);
    });
    tasks.join_all().await;
    Ok(!run.has_lagging_watch.load(Relaxed))
}

/// Reads standard input without a thread: each read follows a notification, and so does not block.
async fn wait_for_finish() {
    // A file has no notifications, and never blocks.
    #[expect(deprecated, reason = "its successor is unsafe; standard input stays open for ever")]
    let notifications = AsyncFd::with_interest(io::stdin(), Interest::READABLE).ok();
    let (mut input, mut buffer) = (Vec::new(), vec![0; 1 << 16]);
    while !input.split(|&byte| byte == b'\n').any(|line| line.trim_ascii() == b"finish") {
        if let Some(notifications) = &notifications {
            let Ok(mut ready) = notifications.readable().await else { return };
            ready.clear_ready();
        }
        match io::stdin().read(&mut buffer) {
            Ok(length @ 1..) => input.extend(&buffer[..length]),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            _ => return,
        }
    }
}

//! All clients of a workload in one process, in real time, against a cluster that others may use
//! too.
//!
//! # Limits
//!
//! This is no load generator: the clients share one thread, and the history is kept in memory. If
//! anyone compacts during a recording, "compacted" errors, watches that a compaction cancels, and
//! events without a previous value are not checked. An unanswered write may take effect after the
//! cleanup, and leave a key behind.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use quorate_history::{Event, EventKind, Header, History, Model, OpResult, Step, Time};
use serde_json::json;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::connections::Cluster;
use crate::error::Error;
use crate::event_log::EventLog;
use crate::operation_mix::OperationMix;
use crate::prefix_projection::{Projection, excuse_compactions, shown_revision};
use crate::request_loop::{Requester, RequiredEndpoints};
use crate::settings::{Access, Workload};
use crate::setup_and_cleanup;
use crate::shared_state::{Client, RunContext};
use crate::watcher::{self, Watcher};

/// How often the recorder checks the stop flag.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The final round's time limit, in request timeouts. Each endpoint adds one more.
const FINAL_ROUND_TIMEOUTS: u32 = 10;

/// Clients that have reached a cluster, and have changed nothing yet.
pub struct Recorder {
    runtime: Runtime,
    run: Arc<RunContext>,
    events: mpsc::Receiver<Event>,
}

/// What the clients saw, and how their work ended.
#[derive(Debug)]
#[non_exhaustive]
pub struct Recording {
    /// The history, projected onto the clients' keys. Its header has the cluster's own revisions.
    pub history: History,
    /// How many requests were answered before the final round.
    pub answered: usize,
    /// Whether the cluster answered the final round in time.
    pub has_recovered: bool,
    /// How many events the history leaves out at its end, since the watch of all keys did not get
    /// there.
    pub omitted_events: usize,
    /// Why keys or leases may be left in the cluster.
    pub cleanup_error: Option<String>,
}

impl Recorder {
    /// Makes sure that the cluster answers, and that the clients may read and write their keys.
    /// These lie under the workload's prefix and a name made of `nonce`, which no earlier recording
    /// may have used. `status` gets the endpoints that do not answer, now and in the final round.
    ///
    /// # Errors
    /// If a certificate cannot be used, no endpoint answers, the user is refused, or the endpoints
    /// belong to several clusters.
    pub fn connect(
        access: Access,
        mut workload: Workload,
        nonce: u64,
        status: impl Fn(&str) + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        workload.prefix += &format!("{:012x}/", nonce >> 16);
        let cluster = Cluster::new(access)?;
        let keys = OperationMix::draw(&workload).keys;
        let first_revision =
            runtime.block_on(setup_and_cleanup::check_access(&cluster, &keys, &status))?;
        let (sender, events) = mpsc::channel();
        let began = Instant::now();
        let log = EventLog::new(move |kind| {
            let _ = sender.send(Event { time: Time(began.elapsed().as_nanos() as u64), kind });
        });
        let mut run = RunContext::new(workload, cluster, log, Box::new(status));
        (run.first_revision, run.max_compaction) = (first_revision, first_revision.into());
        // Many JSON readers keep only 53 bits of an integer.
        run.first_lease = (nonce >> 12) as i64 + 1;
        Ok(Self { runtime, run: Arc::new(run), events })
    }

    /// The prefix of all the clients' keys.
    #[must_use]
    pub fn prefix(&self) -> &str {
        &self.run.workload.prefix
    }

    /// Runs the clients for `duration` or until `stop` is set, then their final round. Then it
    /// removes their keys and leases.
    #[must_use]
    pub fn record(self, duration: Duration, stop: &AtomicBool) -> Recording {
        self.runtime.block_on(self.work(duration, stop))
    }

    async fn work(&self, duration: Duration, stop: &AtomicBool) -> Recording {
        let run = &self.run;
        let auditor = Client::new(run, run.workload.clients);
        let audit = tokio::spawn(Watcher::of_all_keys(&auditor).limiting_compactions().run());
        let mut tasks = JoinSet::new();
        for number in 0..run.workload.clients {
            let client = Client::new(run, number);
            watcher::spawn_all(&client, &mut tasks);
            tasks.spawn(Requester::new(&client).run(RequiredEndpoints::Any));
        }
        let began = Instant::now();
        while began.elapsed() < duration && !stop.load(Relaxed) {
            sleep(STOP_POLL_INTERVAL.min(duration.saturating_sub(began.elapsed()))).await;
        }
        run.is_finishing.send_replace(true);
        let mut events: Vec<Event> = self.events.try_iter().collect();
        let answered = count_answers(&events);

        let limit =
            run.cluster.access.timeout * (FINAL_ROUND_TIMEOUTS + run.cluster.members() as u32);
        let final_round = async {
            while let Some(ended) = tasks.join_next().await {
                ended.expect("no client panics");
            }
            // This write's revision is above all in earlier answers, so a watch that reaches it
            // covers them all.
            Requester::new(&auditor).put_last().await
        };
        let last_revision = timeout(limit, final_round).await.ok();
        tasks.shutdown().await;
        auditor.final_revision.send_replace(Some(last_revision.unwrap_or(0)));
        let audited = audit.await.expect("no client panics");
        events.extend(self.events.try_iter());

        let (cluster, keys) = (&run.cluster, &run.mix.keys);
        let cleanup = setup_and_cleanup::clean_up(cluster, keys, &events).await;
        let is_uncompacted =
            setup_and_cleanup::is_readable(cluster, keys, run.first_revision).await;
        let recorded = events.len();
        if last_revision.is_none_or(|last| audited < last) {
            events.truncate(events.iter().take_while(|it| shown_revision(it) <= audited).count());
        }
        Recording {
            omitted_events: recorded - events.len(),
            history: self.history(events, is_uncompacted),
            answered,
            has_recovered: last_revision.is_some(),
            cleanup_error: cleanup.err().map(|failure| failure.message),
        }
    }

    fn history(&self, mut events: Vec<Event>, is_uncompacted: bool) -> History {
        let RunContext { workload, cluster, first_revision, .. } = &*self.run;
        excuse_compactions(&mut events, *first_revision, is_uncompacted);
        let projection = Projection::of(&mut events, &workload.prefix);
        projection.apply(&mut events);
        let endpoints: Vec<_> = cluster.access.endpoints.iter().map(ToString::to_string).collect();
        let source = [
            ("endpoints", json!(endpoints)),
            ("seed", json!(workload.seed.to_string())),
            ("prefix", json!(workload.prefix)),
            ("revisions", json!(projection.revision_pairs())),
        ];
        let source = source.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        History::new(Header { model: Model::Etcd, source }, events)
            .expect("the event log is well formed")
    }
}

/// Counts the members' answers. A watch that the client closed is `ok` without one.
fn count_answers(events: &[Event]) -> usize {
    let is_answer = |event: &&Event| match &event.kind {
        EventKind::Operation { step: Step::Ok(OpResult::Etcd(result)), .. } => {
            result.member.is_some()
        }
        _ => false,
    };
    events.iter().filter(is_answer).count()
}

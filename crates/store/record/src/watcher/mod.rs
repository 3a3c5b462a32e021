//! A client's watcher tasks. Each keeps one stream with some watches, changes them now and then,
//! and resumes them after a disconnect, as etcd's own client does.

mod stream;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use quorate_history::{EtcdOp, Range, Revision, Watch, WatchFilter};
use quorate_proto::etcdserverpb::WatchResponse;
use rand::RngExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::connections::Connections;
use crate::error_classification::Failure;
use crate::operation_mix::{Rng, around, choose};
use crate::protobuf_conversion;
use crate::settings::Feature;
use crate::shared_state::{Client, Route};
use stream::WatchStream;

const MAX_WATCHES_PER_STREAM: usize = 6;
/// How long a slow reader reads nothing, on average.
const MEAN_STALL: Duration = Duration::from_secs(2);
/// The mean pauses after each response, of which a slow reader draws one.
const MEAN_READ_PAUSES_MS: [u64; 3] = [0, 5, 50];
/// The flow-control window of a slow reader, so that the member has to hold events back soon.
const SLOW_WINDOW_BYTES: u32 = 4_096;
/// The time for watches to catch up with the final write, in request timeouts.
const CATCH_UP_TIMEOUTS: u32 = 5;

/// Starts the watchers that the seed gives a client. They end after its final write.
pub(crate) fn spawn_all(client: &Arc<Client>, tasks: &mut JoinSet<()>) {
    let count = choose(&mut client.rng(2), &[0, 1, 1, 2]);
    for number in (0..count).filter(|_| client.run.mix.has(Feature::Watches)) {
        Watcher::varied(client, client.rng(3 + number)).spawn(tasks);
    }
}

pub(crate) struct Watcher {
    client: Arc<Client>,
    rng: Rng,
    connections: Connections,
    route: Route,
    stream: WatchStream,
    /// Whether the watcher changes its watches and its member at random.
    is_varied: bool,
    is_slow: bool,
    read_pause: Duration,
    /// Whether the watcher rereads all revisions after a disconnect, to see what a recovery has
    /// kept.
    rewinds: bool,
    limits_compactions: bool,
    final_revision: watch::Receiver<Option<u64>>,
    /// The watcher gives up at this time, if the final write has been answered.
    deadline: Option<Instant>,
    /// The highest revision that all watches have passed since the final write.
    furthest: u64,
}

impl Watcher {
    /// One watch of all keys from the beginning of the run, at any member that has a leader. It
    /// shows what each write of unknown outcome did, which spares the checker a search.
    pub(crate) fn of_all_keys(client: &Arc<Client>) -> Self {
        let mut watcher = Self::new(client, client.rng(u8::MAX), false);
        let (key, range_end) = client.run.mix.keys.all();
        let start = Some(Revision(client.run.first_revision + 1));
        watcher.stream.add(Watch { key, range_end, start, ..Watch::default() });
        watcher.connections.requires_leader = true;
        watcher
    }

    /// Keeps the clients from compacting revisions that this watcher has not received.
    pub(crate) fn limiting_compactions(self) -> Self {
        Self { limits_compactions: true, ..self }
    }

    pub(crate) fn spawn(self, tasks: &mut JoinSet<()>) {
        tasks.spawn(async move {
            self.run().await;
        });
    }

    fn varied(client: &Arc<Client>, mut rng: Rng) -> Self {
        let mix = &client.run.mix;
        let is_sticky = rng.random_ratio(mix.sticky_percent, 100);
        let mut watcher = Self::new(client, rng, is_sticky);
        watcher.is_varied = true;
        watcher.is_slow = watcher.rng.random_ratio(mix.slow_percent, 100);
        watcher.rewinds = watcher.rng.random();
        watcher.connections.requires_leader = watcher.rng.random_ratio(1, 3);
        if watcher.is_slow {
            watcher.connections.window_bytes = SLOW_WINDOW_BYTES;
            watcher.read_pause =
                Duration::from_millis(choose(&mut watcher.rng, &MEAN_READ_PAUSES_MS));
        }
        for _ in 0..watcher.rng.random_range(1..=3) {
            watcher.add_watch();
        }
        watcher
    }

    fn new(client: &Arc<Client>, mut rng: Rng, is_sticky: bool) -> Self {
        let run = &client.run;
        Self {
            client: Arc::clone(client),
            connections: Connections::new(&run.cluster),
            route: Route::new(run, rng.random_range(0..run.cluster.members()), is_sticky),
            rng,
            stream: WatchStream::new(client),
            is_varied: false,
            is_slow: false,
            read_pause: Duration::ZERO,
            rewinds: false,
            limits_compactions: false,
            final_revision: client.final_revision.subscribe(),
            deadline: None,
            furthest: 0,
        }
    }

    /// Watches until each watch has caught up with the client's final write, or the time for that
    /// is over. Returns the revision up to which its watches have received everything.
    pub(crate) async fn run(mut self) -> u64 {
        while !self.is_done() {
            let member = self.route.member;
            if let Err(failure) = self.follow(member).await {
                self.stream.break_off(&failure);
                if self.rewinds {
                    self.stream.rewind(Revision(self.client.run.first_revision + 1));
                }
                self.connections.recover(member, &failure);
                sleep(self.route.back_off(&mut self.rng)).await;
            }
        }
        let (run, member) = (&self.client.run, self.route.member);
        let missed = self.final_revision.borrow().filter(|it| !self.stream.has_reached(*it));
        if let Some(revision) = missed {
            run.has_lagging_watch.store(true, Relaxed);
            let endpoint = &run.cluster.access.endpoints[member];
            run.report(member, format!("a watch at {endpoint} did not reach revision {revision}"));
        }
        self.stream.close();
        self.stream.complete_through()
    }

    fn is_done(&mut self) -> bool {
        let Some(revision) = *self.final_revision.borrow_and_update() else { return false };
        self.route.unstick();
        let limit = self.client.run.cluster.access.timeout * CATCH_UP_TIMEOUTS;
        // A slow watcher may have much left to read, so the time counts from its last advance.
        let through = self.stream.complete_through();
        if through > self.furthest {
            (self.furthest, self.deadline) = (through, None);
        }
        let deadline = *self.deadline.get_or_insert_with(|| Instant::now() + limit);
        self.stream.has_reached(revision) || Instant::now() >= deadline
    }

    /// Reads one stream until it breaks, the watcher leaves it, or the watcher is done.
    async fn follow(&mut self, member: usize) -> Result<(), Failure> {
        let silence = self.client.run.cluster.access.timeout;
        self.stream.open();
        let mut call = self.connections.stream(member, "/etcdserverpb.Watch/Watch").await?;
        let (mut action_at, mut heard_at) = (self.next_action_at(), Instant::now());
        // One timer serves for many responses: setting it anew would cost system calls.
        let mut timer = Box::pin(sleep_until(action_at.min(heard_at + silence)));
        while !self.is_done() {
            self.stream.take_requests().for_each(|request| call.send(&request, false));
            tokio::select! {
                biased;
                _ = self.final_revision.changed() => {}
                () = &mut timer => {
                    if action_at <= Instant::now() {
                        if !self.act().await {
                            return Ok(());
                        }
                        action_at = self.next_action_at();
                    }
                    if heard_at.elapsed() >= silence {
                        self.probe(member).await?;
                        heard_at = Instant::now();
                    }
                    timer.as_mut().reset(action_at.min(heard_at + silence));
                }
                message = call.receive() => {
                    self.receive(message?)?;
                    self.stall(self.read_pause).await;
                    heard_at = Instant::now();
                }
            }
        }
        Ok(())
    }

    fn receive(&mut self, message: Bytes) -> Result<(), Failure> {
        let response = WatchResponse::decode(message).map_err(|it| Failure::of_transport(&it))?;
        self.stream.receive(&response)?;
        self.route.note_answer();
        if self.limits_compactions {
            self.client.run.max_compaction.store(self.stream.complete_through(), Relaxed);
        }
        Ok(())
    }

    /// Distinguishes a dead connection from an idle store, by a serializable read. etcd closes
    /// connections that ping often, and a partitioned member still answers this read.
    async fn probe(&mut self, member: usize) -> Result<(), Failure> {
        let key = self.client.run.mix.keys.key(0);
        let count = Range { key, serializable: true, count_only: true, ..Range::default() };
        self.connections
            .call(member, protobuf_conversion::call(&EtcdOp::Range(count), false))
            .await
            .map(drop)
    }

    fn next_action_at(&mut self) -> Instant {
        let run = &self.client.run;
        let wait = around(&mut self.rng, run.mix.watcher_think);
        Instant::now() + if self.is_varied { wait } else { run.cluster.access.timeout }
    }

    /// Takes a random action. Returns false if the watcher has left the stream.
    async fn act(&mut self) -> bool {
        let run = Arc::clone(&self.client.run);
        if !self.is_varied || *run.is_finishing.borrow() {
            return true;
        }
        let watches = self.stream.len();
        match self.rng.random_range(0..20) {
            0 => {
                self.stream.close();
                self.route.switch_member(&mut self.rng);
                return false;
            }
            1..6 if watches < MAX_WATCHES_PER_STREAM => self.add_watch(),
            1..9 if watches > 1 => self.stream.cancel(self.rng.random_range(0..watches)),
            9..13 if self.is_slow => self.stall(MEAN_STALL).await,
            9.. if run.mix.has(Feature::ProgressRequests) => self.stream.request_progress(),
            _ => {}
        }
        true
    }

    /// Reads nothing for a while, unless the run is finishing.
    async fn stall(&mut self, mean: Duration) {
        if !mean.is_zero() {
            let mut is_finishing = self.client.run.is_finishing.subscribe();
            let _ = timeout(around(&mut self.rng, mean), is_finishing.wait_for(|it| *it)).await;
        }
    }

    fn add_watch(&mut self) {
        let (rng, mix) = (&mut self.rng, &self.client.run.mix);
        let (key, range_end) = if rng.random_ratio(1, 3) {
            (mix.keys.any(rng), None)
        } else {
            mix.keys.any_range(rng)
        };
        let start = self.client.observed().any_revision(rng, mix.max_revisions_back);
        let filters = match rng.random_range(0..10) {
            0 => vec![WatchFilter::NoPut],
            1 => vec![WatchFilter::NoDelete],
            _ => Vec::new(),
        };
        let is_from_now = rng.random_ratio(1, 3) && mix.has(Feature::WatchesFromNow);
        self.stream.add(Watch {
            key,
            range_end,
            start: (!is_from_now).then_some(start),
            prev_kv: rng.random(),
            progress: rng.random::<bool>() && mix.allows(Feature::ProgressRequests),
            fragment: rng.random_ratio(1, 3),
            filters,
        });
    }
}

//! The task of a client that sends one request after the other, and at the end the final round.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use quorate_history::{ClientId, EtcdOp, EtcdResponse, EtcdResult, Range, Revision, Step};
use rand::RngExt as _;
use tokio::time::{sleep, timeout};

use crate::connections::Connections;
use crate::error_classification::{Failure, FailureKind};
use crate::operation_mix::{RequestKind, Rng, around};
use crate::protobuf_conversion;
use crate::request_generator::{Action, Generator};
use crate::shared_state::{Client, Route};

const MAX_BURST_REQUESTS: u32 = 40;
const MEAN_PAUSE: Duration = Duration::from_secs(1);
/// In most runs, a client only reads after an error until a quorum answers, except for one request
/// in this many. Writes would mostly have an unknown outcome, and each of those slows the checker.
const WRITES_ANYWAY_ONE_IN: u32 = 6;

/// Which endpoints have to answer in the final round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequiredEndpoints {
    Every,
    /// The client tries each endpoint, and one has to answer.
    Any,
}

pub(crate) struct Requester {
    client: Arc<Client>,
    generator: Generator,
    rng: Rng,
    connections: Connections,
    route: Route,
    /// The client's ids in the history. Serializable reads get a separate id for each member, since
    /// they need not reflect what the client saw elsewhere.
    sessions: BTreeMap<Option<usize>, ClientId>,
    /// Whether no quorum has answered since the last error.
    suspects_outage: bool,
    /// The number of requests left in the current burst.
    burst: u32,
}

impl Requester {
    pub(crate) fn new(client: &Arc<Client>) -> Self {
        let (run, mut rng) = (&client.run, client.rng(0));
        let is_sticky = rng.random_ratio(run.mix.sticky_percent, 100);
        let mut connections = Connections::new(&run.cluster);
        connections.requires_leader = rng.random();
        Self {
            client: Arc::clone(client),
            generator: Generator::new(Arc::clone(&run.mix), client.rng(1), client.unique_ids()),
            rng,
            connections,
            route: Route::new(run, client.number as usize, is_sticky),
            sessions: BTreeMap::new(),
            // The cluster may have no leader yet.
            suspects_outage: true,
            burst: 0,
        }
    }

    /// Sends requests until the run is finishing, and then the final round, however long that
    /// takes: it reads all keys at the endpoints, and writes them all.
    pub(crate) async fn run(mut self, required: RequiredEndpoints) {
        self.work().await;
        self.read_everywhere(required).await;
        let revision = self.write_until_answered(Generator::final_writes).await;
        self.client.final_revision.send_replace(Some(revision));
    }

    /// Puts a key, however long that takes, and returns the revision.
    pub(crate) async fn put_last(mut self) -> u64 {
        self.write_until_answered(Generator::single_write).await
    }

    async fn work(&mut self) {
        let run = Arc::clone(&self.client.run);
        let mut is_finishing = run.is_finishing.subscribe();
        while !*is_finishing.borrow() {
            if self.rng.random_ratio(run.mix.move_percent, 100) {
                self.route.switch_member(&mut self.rng);
            }
            let action = self.draw();
            let wait = match self.perform(action).await {
                Err(failure) if failure.kind != FailureKind::Refused => {
                    self.route.back_off(&mut self.rng)
                }
                _ => {
                    self.route.note_answer();
                    self.think()
                }
            };
            if !wait.is_zero() {
                let _ = timeout(wait, is_finishing.changed()).await;
            }
        }
    }

    async fn read_everywhere(&mut self, required: RequiredEndpoints) {
        let list = EtcdOp::Range(self.client.run.mix.keys.list());
        let mut silent: Vec<usize> = (0..self.client.run.cluster.members()).collect();
        loop {
            let mut has_answer = false;
            for member in std::mem::take(&mut silent) {
                if self.final_request(member, &list).await.is_some() {
                    (has_answer, self.route.member) = (true, member);
                } else {
                    silent.push(member);
                }
            }
            if silent.is_empty() || has_answer && required == RequiredEndpoints::Any {
                break;
            }
            sleep(self.route.back_off(&mut self.rng)).await;
        }
    }

    /// Returns the revision of the first of the writes, once all are answered.
    async fn write_until_answered(&mut self, draw: fn(&mut Generator) -> Vec<EtcdOp>) -> u64 {
        self.route.unstick();
        loop {
            let writes = draw(&mut self.generator);
            if let Some(revision) = self.write_all(&writes).await {
                return revision.0;
            }
            sleep(self.route.back_off(&mut self.rng)).await;
        }
    }

    async fn write_all(&mut self, writes: &[EtcdOp]) -> Option<Revision> {
        let member = self.route.member;
        if self.suspects_outage {
            let list = EtcdOp::Range(self.client.run.mix.keys.list());
            self.final_request(member, &list).await?;
        }
        let mut first = None;
        for write in writes {
            first = first.or(self.final_request(member, write).await?.revision);
        }
        first
    }

    async fn final_request(&mut self, member: usize, op: &EtcdOp) -> Option<EtcdResult> {
        let failure = match self.request(member, op).await {
            Ok(result) => return Some(result),
            Err(failure) => failure,
        };
        let run = &self.client.run;
        let what = if is_read(op) { "a linearizable read" } else { "a write" };
        let endpoint = &run.cluster.access.endpoints[member];
        run.report(member, format!("waiting for {endpoint} to answer {what}: {}", failure.message));
        None
    }

    fn draw(&mut self) -> Action {
        let run = &self.client.run;
        let only_reads = self.suspects_outage
            && !run.mix.writes_in_outages
            && !self.rng.random_ratio(1, WRITES_ANYWAY_ONE_IN);
        let is_quiet = run.mix.is_quiet(run.began.elapsed());
        let is_allowed = |kind: RequestKind| match kind {
            _ if kind.only_reads() => true,
            RequestKind::Compact | RequestKind::Defragment => !only_reads,
            _ => !only_reads && !is_quiet,
        };
        let mut action = self.generator.next(&self.client.observed(), is_allowed);
        if let Action::Request(EtcdOp::Compact { at }) = &mut action {
            at.0 = at.0.min(run.max_compaction.load(Relaxed));
        }
        action
    }

    fn think(&mut self) -> Duration {
        let mix = &self.client.run.mix;
        if self.burst > 0 {
            self.burst -= 1;
            return Duration::ZERO;
        }
        if self.rng.random_ratio(mix.bursts_permille, 1_000) {
            self.burst = self.rng.random_range(1..=MAX_BURST_REQUESTS);
        }
        let pauses = self.rng.random_ratio(mix.pauses_permille, 1_000);
        around(&mut self.rng, if pauses { MEAN_PAUSE } else { mix.think })
    }

    async fn perform(&mut self, action: Action) -> Result<(), Failure> {
        let member = self.route.member;
        match action {
            Action::Request(op) => self.request(member, &op).await.map(drop),
            Action::ListInPages(range) => self.list_in_pages(member, range).await,
            Action::Defragment => {
                // The model has no such operation: it changes nothing that a client can see.
                let run = &self.client.run;
                run.log.note(format!("defragmenting {}", run.cluster.access.endpoints[member]));
                match self.connections.call(member, protobuf_conversion::defragment()).await {
                    // Defragmentation needs the role `root`.
                    Err(failure) if failure.kind == FailureKind::Denied => Ok(()),
                    outcome => outcome.map(drop),
                }
            }
        }
    }

    async fn list_in_pages(&mut self, member: usize, mut range: Range) -> Result<(), Failure> {
        for _ in 0..self.client.run.mix.keys.count {
            let result = self.request(member, &EtcdOp::Range(range.clone())).await?;
            let EtcdResponse::Range(page) = result.response else { break };
            let last = page.kvs.iter().flatten().last();
            let Some(last) = last.filter(|kv| page.more == Some(true) && kv.key >= range.key)
            else {
                break;
            };
            range.key = [&last.key[..], &[0]].concat().into();
            range.at = range.at.or(result.revision);
        }
        Ok(())
    }

    /// Sends one request, and records it with its outcome.
    async fn request(&mut self, member: usize, op: &EtcdOp) -> Result<EtcdResult, Failure> {
        let log = &self.client.run.log;
        let is_local = is_serializable(op);
        let session = self.sessions.entry(is_local.then_some(member));
        let invocation = log.invoke(*session.or_insert_with(|| log.new_client()), op.clone());
        let answer =
            self.connections.call(member, protobuf_conversion::call(op, self.rng.random())).await;
        let outcome = answer.and_then(|answer| {
            protobuf_conversion::result(op, answer).map_err(|error| Failure::of_transport(&error))
        });
        match &outcome {
            Ok(result) => {
                log.step(invocation, Step::Ok(result.clone().into()));
                self.client.observed().note_answer(op, result);
                self.generator.note_outcome(op, Ok(&result.response));
                // A leader answers about a lease without a quorum.
                self.suspects_outage &=
                    is_local || matches!(result.response, EtcdResponse::Lease(_));
            }
            Err(failure) => {
                let is_unknown = failure.may_take_effect() && !is_read(op);
                let step = if is_unknown { Step::Info } else { Step::Fail };
                log.step(invocation, step(failure.message.clone().into()));
                self.generator.note_outcome(op, Err(&failure.message));
                self.suspects_outage |= failure.kind != FailureKind::Refused;
            }
        }
        outcome
    }
}

/// Whether the operation is read-only, so that it has no effect whatever its outcome.
fn is_read(op: &EtcdOp) -> bool {
    match op {
        EtcdOp::Range(_) | EtcdOp::LeaseTimeToLive { .. } => true,
        EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).all(is_read),
        _ => false,
    }
}

fn is_serializable(op: &EtcdOp) -> bool {
    match op {
        EtcdOp::Range(range) => range.serializable,
        EtcdOp::Txn(txn) => txn.then.iter().chain(&txn.or_else).all(is_serializable),
        _ => false,
    }
}

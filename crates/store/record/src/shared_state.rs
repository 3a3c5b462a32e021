//! The state that clients share, the state that one client's tasks share, and their choice of
//! member.

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use rand::RngExt as _;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::connections::Cluster;
use crate::event_log::EventLog;
use crate::observed_state::ObservedState;
use crate::operation_mix::{self, OperationMix, Rng, around};
use crate::request_generator::UniqueIds;
use crate::settings::Workload;

/// The mean wait after a first error. Further errors double it, up to `MAX_BACKOFF_DOUBLINGS`
/// times.
const INITIAL_BACKOFF: Duration = Duration::from_millis(25);
const MAX_BACKOFF_DOUBLINGS: u32 = 3;

/// The state that the clients of a process share.
pub(crate) struct RunContext {
    pub(crate) workload: Workload,
    pub(crate) mix: Arc<OperationMix>,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) log: EventLog,
    pub(crate) began: Instant,
    /// The store's revision before the run.
    pub(crate) first_revision: u64,
    /// How often the process was started before, so that its values differ from the earlier ones.
    pub(crate) start: u32,
    /// The first lease id of the process.
    pub(crate) first_lease: i64,
    /// True once the clients have to start the final round.
    pub(crate) is_finishing: watch::Sender<bool>,
    /// No client compacts beyond this revision.
    pub(crate) max_compaction: AtomicU64,
    /// Whether a watch has not reached its client's final write in time.
    pub(crate) has_lagging_watch: AtomicBool,
    status: StatusSink,
    /// The last status about each member.
    last_status: Mutex<Vec<String>>,
}

/// Receives the status messages of the final round.
pub(crate) type StatusSink = Box<dyn Fn(&str) + Send + Sync>;

impl RunContext {
    /// The state for a first start against an empty store.
    pub(crate) fn new(
        workload: Workload,
        cluster: Arc<Cluster>,
        log: EventLog,
        status: StatusSink,
    ) -> Self {
        Self {
            mix: Arc::new(OperationMix::draw(&workload)),
            last_status: Mutex::new(vec![String::new(); cluster.members()]),
            workload,
            cluster,
            log,
            began: Instant::now(),
            first_revision: 1,
            start: 0,
            first_lease: 1,
            is_finishing: watch::Sender::new(false),
            max_compaction: AtomicU64::new(u64::MAX),
            has_lagging_watch: AtomicBool::new(false),
            status,
        }
    }

    /// Reports a member's status, unless it repeats the previous one.
    pub(crate) fn report(&self, member: usize, status: String) {
        let mut last = self.last_status.lock().expect("the lock is not poisoned");
        if last[member] != status {
            (self.status)(&status);
            last[member] = status;
        }
    }
}

/// The state that the tasks of one client share.
pub(crate) struct Client {
    pub(crate) run: Arc<RunContext>,
    pub(crate) number: u32,
    observed: Mutex<ObservedState>,
    /// The revision of the client's final write, once that is answered.
    pub(crate) final_revision: watch::Sender<Option<u64>>,
}

impl Client {
    pub(crate) fn new(run: &Arc<RunContext>, number: u32) -> Arc<Self> {
        let observed = Mutex::new(ObservedState::new(run.first_revision));
        let final_revision = watch::Sender::new(None);
        Arc::new(Self { run: Arc::clone(run), number, observed, final_revision })
    }

    pub(crate) fn observed(&self) -> MutexGuard<'_, ObservedState> {
        self.observed.lock().expect("the lock is not poisoned")
    }

    /// The random numbers for one purpose of this client.
    pub(crate) fn rng(&self, purpose: u8) -> Rng {
        let stream = (u64::from(self.number) + 1) << 8 | u64::from(purpose);
        operation_mix::rng(self.run.workload.seed, stream)
    }

    pub(crate) fn unique_ids(&self) -> UniqueIds {
        let RunContext { start, first_lease, workload, .. } = &*self.run;
        UniqueIds {
            value_prefix: format!("{}.{start}", self.number),
            first_lease: first_lease + i64::from(self.number),
            lease_step: workload.clients.into(),
        }
    }
}

/// The member that a task sends to, and its backoff after errors.
pub(crate) struct Route {
    pub(crate) member: usize,
    members: usize,
    is_sticky: bool,
    errors_in_a_row: u32,
}

impl Route {
    pub(crate) fn new(run: &RunContext, member: usize, is_sticky: bool) -> Self {
        let members = run.cluster.members();
        Self { member: member % members, members, is_sticky, errors_in_a_row: 0 }
    }

    /// Switches to a random member, unless the route is sticky.
    pub(crate) fn switch_member(&mut self, rng: &mut Rng) {
        let member = rng.random_range(0..self.members);
        if !self.is_sticky {
            self.member = member;
        }
    }

    /// From now on the task leaves a member that does not answer.
    pub(crate) const fn unstick(&mut self) {
        self.is_sticky = false;
    }

    pub(crate) const fn note_answer(&mut self) {
        self.errors_in_a_row = 0;
    }

    /// Switches to the next member, unless the route is sticky. Returns the time to wait.
    pub(crate) fn back_off(&mut self, rng: &mut Rng) -> Duration {
        if !self.is_sticky {
            self.member = (self.member + 1) % self.members;
        }
        let wait = around(rng, INITIAL_BACKOFF * (1 << self.errors_in_a_row));
        self.errors_in_a_row = (self.errors_in_a_row + 1).min(MAX_BACKOFF_DOUBLINGS);
        wait
    }
}

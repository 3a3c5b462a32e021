//! Fuzzes a program that runs on tokio, with one call in an ordinary test.
//!
//! ```ignore
//! #[test]
//! fn the_register_keeps_its_word() {
//!     Simulation::of(1, |_| my_service::serve("0.0.0.0:80", "data"))
//!         .clients(3, Model::Register, my_client)
//!         .run(1_000);
//! }
//! ```
//!
//! Each seed has faults of its own, which strike the servers and are over in the last third of a
//! run: dead processes, losses of power that discard unsynced data, pauses, partitions, slow
//! networks and disks. A seed fails if a server or a client panics, if no store could give the
//! clients' history, or if two runs of it differ. The fuzzer then shrinks it, saves it with a page
//! that shows the run, and ends the test with the command that replays it, as
//! [`quorate_engine::fuzz`] does for every system.
//!
//! The simulation leaves out what madsim cannot do: clocks that differ from machine to machine, and
//! delays of single links. It [warns](Simulation::warnings) where it notices that a program reaches
//! past it.

mod client;
mod detect_real_io;
pub(crate) mod disks;
mod faults;

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::net::{IpAddr, Ipv4Addr};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use madsim::runtime::{Handle, Runtime};
use madsim::task::NodeId as Machine;
use madsim::time::{TimeHandle, sleep};
use quorate_engine::campaign::{self, Failure, RunOptions};
use quorate_engine::fuzz::{FaultMix, Plan, Subject};
use quorate_engine::history::Model;
use quorate_engine::{Nanos, NoiseSeed, Seed, WorldTime, fuzz, panics};

pub use self::client::Client;
use self::detect_real_io::RealIoDetector;
use self::disks::Disks;
use self::faults::Machines;
pub use quorate_engine::fuzz::FaultKind;
/// The code of the clients, and the model that judges their history.
pub use quorate_engine::history;

type Process = Pin<Box<dyn Future<Output = ()>>>;

/// A program in the simulation, and the parameters of its runs.
pub struct Simulation {
    server: Arc<dyn Fn(u32) -> Process + Send + Sync>,
    servers: u32,
    client: Arc<dyn Fn(Client) -> Process + Send + Sync>,
    clients: u32,
    model: Model,
    lasts: Duration,
    within: Option<Duration>,
    faults: FaultMix,
    /// Whether a server of any run has written a file.
    has_files: AtomicBool,
    warnings: Mutex<BTreeSet<&'static str>>,
}

/// The address of a server, from 0.
#[must_use]
pub fn address(server: u32) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(10, 0, (server >> 8) as u8, server as u8 + 1))
}

impl Simulation {
    /// Fuzzes a program that runs on this many servers, each on a machine with a disk. A server's
    /// process gets its number, and is started again after it died. A run lasts for ten seconds.
    pub fn of<F: Future<Output = ()> + 'static>(
        servers: u32,
        server: impl Fn(u32) -> F + Send + Sync + 'static,
    ) -> Simulation {
        Simulation {
            server: Arc::new(move |number| Box::pin(server(number))),
            servers,
            client: Arc::new(|_| Box::pin(async {})),
            clients: 0,
            model: Model::Register,
            lasts: Duration::from_secs(10),
            within: None,
            faults: FaultMix::default(),
            has_files: AtomicBool::new(false),
            warnings: Mutex::default(),
        }
    }

    /// Adds this many clients, each on a machine that no fault strikes. The model judges the
    /// history that they record.
    #[must_use]
    pub fn clients<F: Future<Output = ()> + 'static>(
        self,
        clients: u32,
        model: Model,
        client: impl Fn(Client) -> F + Send + Sync + 'static,
    ) -> Simulation {
        let client = Arc::new(move |it| Box::pin(client(it)) as Process);
        Simulation { client, clients, model, ..self }
    }

    /// Sets how long a run lasts, in simulated time.
    #[must_use]
    pub fn lasting(self, lasts: Duration) -> Simulation {
        Simulation { lasts, ..self }
    }

    /// Begins no further run after this much real time.
    #[must_use]
    pub fn within(self, limit: Duration) -> Simulation {
        Simulation { within: Some(limit), ..self }
    }

    /// Says that the servers keep nothing in files, so that no fault strikes their disks.
    #[must_use]
    pub fn without_disks(mut self) -> Simulation {
        self.faults.diskless = true;
        self
    }

    /// Leaves a kind of faults out.
    #[must_use]
    pub fn without(self, kind: FaultKind) -> Simulation {
        self.weigh(kind, 0)
    }

    /// Multiplies the frequency of a kind of fault by `weight`.
    #[must_use]
    pub fn weigh(mut self, kind: FaultKind, weight: u32) -> Simulation {
        self.faults.weights.push((kind, weight));
        self
    }

    /// Scales the faults to the time after which the program gives a server up, such as its
    /// election timeout. Otherwise that is taken to be a thirtieth of a run.
    #[must_use]
    pub fn time_unit(mut self, unit: Duration) -> Simulation {
        self.faults.unit = Some(nanos(unit));
        self
    }

    /// Runs this many seeds on all processors, and prints what they did.
    ///
    /// # Panics
    /// If a seed fails: with the failure, the fewest faults that show it, and the command that
    /// replays it. And if the seeds [prove nothing](campaign::Report::proves_nothing).
    #[track_caller]
    pub fn run(&self, seeds: u64) {
        fuzz::run(self, seeds, self.within);
        self.warn_without_files();
    }

    /// Finds the first seed that fails, and shrinks it.
    #[must_use]
    pub fn find(&self, first: u64, seeds: u64) -> Option<fuzz::Found> {
        let found = fuzz::find(self, first, seeds, self.within);
        if found.is_none() {
            self.warn_without_files();
        }
        found
    }

    /// The ways in which the runs so far have reached past the simulation: real files, real sockets
    /// that stay open, and blocking in real time, all on Linux only; and servers that never wrote
    /// to their simulated disks. Each is printed when it is first noticed.
    #[must_use]
    pub fn warnings(&self) -> Vec<&'static str> {
        lock(&self.warnings).iter().copied().collect()
    }

    fn warn_without_files(&self) {
        if !self.faults.diskless && !self.has_files.load(Relaxed) {
            self.warn(detect_real_io::NO_FILES);
        }
    }

    fn warn(&self, warning: &'static str) {
        if lock(&self.warnings).insert(warning) {
            // Bypass the test harness, which would hide the output of a passing test.
            let _ = writeln!(io::stderr(), "warning: quorate-tokio: {warning}");
        }
    }

    /// Returns the outcome of a run, and the ways in which it seems to have reached past the
    /// simulation. madsim does not show its messages, so every fault that began counts as one that
    /// took effect.
    #[expect(clippy::disallowed_methods, reason = "a run has a thread of its own")]
    fn run_once(&self, plan: &Plan, options: RunOptions) -> (campaign::Outcome, Vec<&'static str>) {
        if let Some(fault) = plan.faults.iter().find(|fault| !faults::can_strike(&fault.fault)) {
            panic!("madsim cannot do this: {fault}");
        }
        let recording = client::SharedRecording::new(self.model, options.trace);
        let run = || {
            let detector = RealIoDetector::begin();
            let runtime =
                Runtime::with_seed_and_config(plan.noise_seed.0, madsim::Config::default());
            runtime.add_simulator::<Disks>();
            let clock = runtime.block_on(async { TimeHandle::current() });
            let ended = panics::catch_with_place(|| {
                runtime.block_on(self.run_plan(plan, &recording, options.trace))
            });
            let noticed = detector.end();
            let lived = nanos(clock.elapsed());
            // The program's destructors run here, and may panic too.
            let dropped = panics::catch_with_place(|| drop(runtime));
            (ended.and_then(|is_running| dropped.map(|()| is_running)), lived, noticed)
        };
        // Each run has a thread of its own: the order of a hash map depends on the maps that its
        // thread made before.
        let run = std::thread::scope(|scope| scope.spawn(run).join());
        let (ended, lived, noticed) = run.expect("panics are caught");
        let (history, trace) = recording.take();
        let mut outcome = campaign::Outcome::default();
        (outcome.lived, outcome.trace) = (lived, trace);
        outcome.events = history.events().len() as u64;
        outcome.empty = (ended == Ok(false)).then_some(campaign::NO_SERVER);
        let end = WorldTime::ZERO + lived;
        let panic = ended.err().map(Failure::of_caught_panic);
        outcome.set_failure(panic.map(|panic| panic.at(end, outcome.events)));
        for begun in plan.faults.iter().filter(|fault| fault.at <= end) {
            *outcome.faults.entry(begun.fault.kind().to_owned()).or_default() += 1;
        }
        if self.clients > 0 {
            outcome.judge(history, plan.faults_end());
        }
        (outcome, noticed)
    }

    /// Starts the machines, applies the faults, and waits for the end of the run. Returns whether a
    /// server still runs.
    async fn run_plan(
        &self,
        plan: &Plan,
        recording: &client::SharedRecording,
        wants_trace: bool,
    ) -> bool {
        let handle = Handle::current();
        let disks = madsim::plugin::simulator::<Disks>();
        let mut ids: Vec<Machine> = Vec::new();
        for number in 0..self.servers {
            let server = self.server.clone();
            let node = handle.create_node().name(format!("server {number}")).ip(address(number));
            let node = node.init(move || server(number)).build();
            let disk = disks.of(node.id());
            let log = wants_trace.then(|| recording.clone());
            lock(&disk).begin(NoiseSeed(plan.noise_seed.0), number, log);
            ids.push(node.id());
        }
        for number in 0..self.clients {
            let [high, low] = (number as u16 + 1).to_be_bytes();
            let node = handle.create_node().name(format!("client {number}"));
            let node = node.ip(IpAddr::V4(Ipv4Addr::new(10, 1, high, low)));
            let (client, it) =
                (self.client.clone(), Client::new(number, self.servers, recording.clone()));
            node.init(move || client(it.clone())).build();
        }
        let mut machines = Machines::new(ids.clone());
        for (at, index, begins) in Machines::events(&plan.faults) {
            sleep(at.saturating_sub(TimeHandle::current().elapsed())).await;
            if begins {
                recording.fault(&plan.faults[index]);
                machines.begin(index, plan.faults[index].fault.clone());
            } else {
                recording.event(plan.faults[index].ends());
                machines.end(index);
            }
        }
        sleep(self.lasts.saturating_sub(TimeHandle::current().elapsed())).await;
        if ids.iter().any(|id| lock(&disks.of(*id)).is_written) {
            self.has_files.store(true, Relaxed);
        }
        ids.iter().any(|id| !handle.is_exit(*id))
    }
}

fn nanos(duration: Duration) -> Nanos {
    Nanos::from_nanos(duration.as_nanos() as u64)
}

impl Subject for Simulation {
    fn plan(&self, seed: u64) -> Plan {
        let mut faults = self.faults.draw(seed, self.servers, nanos(self.lasts));
        faults.retain(|fault| faults::can_strike(&fault.fault));
        Plan { noise_seed: Seed(seed), faults }
    }

    fn outcome(&self, plan: &Plan, options: RunOptions) -> campaign::Outcome {
        let (outcome, mut noticed) = self.run_once(plan, options);
        noticed.retain(|warning| !lock(&self.warnings).contains(warning));
        if !noticed.is_empty() {
            // The allocator reads some files once in a process, and a loaded machine may stall a
            // thread. What the program itself does shows in a second run as well.
            let again = self.run_once(plan, RunOptions::default()).1;
            noticed.into_iter().filter(|it| again.contains(it)).for_each(|it| self.warn(it));
        }
        outcome
    }
}

/// Ignores poisoning: the simulation reports a panic of the program under test, and the state is
/// still needed.
pub(crate) fn lock<T: ?Sized>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

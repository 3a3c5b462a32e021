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
//! run: dead processes, losses of power that take what was not synced, pauses, partitions, slow
//! networks and disks. A seed fails if a server or a client panics, or if no store could give the
//! clients' history. The fuzzer then shrinks it, writes it down with a page that shows the run, and
//! ends the test with the command that replays it, as [`quorate_engine::fuzz`] does for every
//! system.
//!
//! The simulation leaves out what madsim cannot do: clocks that differ from machine to machine, and
//! delays of single links.

mod client;
pub(crate) mod disks;
mod faults;

use std::net::{IpAddr, Ipv4Addr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use madsim::runtime::{Handle, Runtime};
use madsim::task::NodeId as Machine;
use madsim::time::{TimeHandle, sleep};
use quorate_engine::fuzz::{Failure, Kind, Outcome, Plan, Subject};
use quorate_engine::history::Model;
use quorate_engine::{Nanos, NoiseSeed, Seed, fuzz, panics, trace};

pub use self::client::Client;
use self::disks::{Disks, lock};
use self::faults::Machines;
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

    /// Runs this many seeds on all processors.
    ///
    /// # Panics
    /// If a seed fails: with the failure, the fewest faults that show it, and the command that
    /// replays it.
    pub fn run(&self, seeds: u64) {
        fuzz::run(self, seeds, self.within);
    }

    /// Finds the first seed that fails, and shrinks it.
    #[must_use]
    pub fn find(&self, first: u64, seeds: u64) -> Option<fuzz::Found> {
        fuzz::find(self, first, seeds, self.within)
    }

    /// Starts the machines, applies the faults, and waits for the end of the run.
    async fn run_plan(&self, plan: &Plan, seen: &client::Seen, wants_trace: bool) {
        let handle = Handle::current();
        let disks = madsim::plugin::simulator::<Disks>();
        let mut ids: Vec<Machine> = Vec::new();
        for number in 0..self.servers {
            let server = self.server.clone();
            let node = handle.create_node().name(format!("server {number}")).ip(address(number));
            let node = node.init(move || server(number)).build();
            let disk = disks.of(node.id());
            let log = wants_trace.then(|| seen.clone());
            lock(&disk).begin(NoiseSeed(plan.noise_seed.0), number, log);
            ids.push(node.id());
        }
        for number in 0..self.clients {
            let [high, low] = (number as u16 + 1).to_be_bytes();
            let node = handle.create_node().name(format!("client {number}"));
            let node = node.ip(IpAddr::V4(Ipv4Addr::new(10, 1, high, low)));
            let (client, it) =
                (self.client.clone(), Client::new(number, self.servers, seen.clone()));
            node.init(move || client(it.clone())).build();
        }
        let mut machines = Machines::new(ids);
        for (at, index, begins) in Machines::events(&plan.faults) {
            sleep(at.saturating_sub(TimeHandle::current().elapsed())).await;
            if begins {
                seen.fault(&plan.faults[index]);
                machines.begin(index, plan.faults[index].fault.clone());
            } else {
                seen.event(plan.faults[index].ends());
                machines.end(index);
            }
        }
        sleep(self.lasts.saturating_sub(TimeHandle::current().elapsed())).await;
    }
}

impl Subject for Simulation {
    fn plan(&self, seed: u64) -> Plan {
        let lasts = Nanos::from_nanos(self.lasts.as_nanos() as u64);
        let mut faults = fuzz::draw_faults(seed, self.servers, true, lasts);
        faults.retain(|fault| faults::can_strike(&fault.fault));
        Plan { noise_seed: Seed(seed), faults }
    }

    #[expect(clippy::disallowed_methods, reason = "a run has a thread of its own")]
    fn live(&self, plan: &Plan, wants_trace: bool) -> Outcome {
        if let Some(fault) = plan.faults.iter().find(|fault| !faults::can_strike(&fault.fault)) {
            panic!("madsim cannot do this: {fault}");
        }
        let seen = client::Seen::new(self.model, wants_trace);
        // Each run has a thread of its own: the order of a hash map depends on the maps that its
        // thread made before.
        let lived = std::thread::scope(|scope| {
            let run = || {
                panics::catch(|| {
                    let runtime =
                        Runtime::with_seed_and_config(plan.noise_seed.0, madsim::Config::default());
                    runtime.add_simulator::<Disks>();
                    runtime.block_on(self.run_plan(plan, &seen, wants_trace));
                })
            };
            scope.spawn(run).join().expect("panics are caught")
        });
        let failure = lived.err().map(|message| Failure {
            kind: Kind::Panic,
            message,
            at: None,
            operations: Vec::new(),
        });
        let (history, trace) = seen.take();
        Outcome::judged(failure, (self.clients > 0).then_some(history), trace::to_lines(&trace))
    }
}

//! Fuzzing of any system in one call, inside an ordinary test.
//!
//! ```no_run
//! # use quorate_history::{History, Recorder};
//! # use quorate_engine::{Input, Io, NoStart, System};
//! # struct MySystem { seen: Recorder }
//! # impl MySystem { fn new() -> MySystem { unimplemented!() } }
//! # impl System for MySystem {
//! #     type Node = (); type Message = (); type Violation = String;
//! #     fn boot(&mut self, _: &mut Io<'_, ()>) -> Result<(), NoStart> { Ok(()) }
//! #     fn handle(&mut self, _: &mut (), _: Input<()>, _: &mut Io<'_, ()>) {}
//! # }
//! use quorate_engine::fuzz::Fuzz;
//!
//! // #[test]
//! fn my_system_keeps_its_word() {
//!     Fuzz::of(MySystem::new).servers(3).clients(5).judging(|it| it.seen.into_history()).run(1_000);
//! }
//! ```
//!
//! Each seed has faults of its own: crashes, losses of power, pauses, partitions, slow links and
//! disks, clocks that jump and drift. They strike servers, and are over in the last third of a run.
//! A seed fails by a violation of [`System::observe`], by a panic, or by a history that no store
//! could give. A history that the checker cannot decide does not fail its seed.
//!
//! The fuzzer shrinks a failing seed, writes it down with a page that shows the run, explains it in
//! the system's own events, and ends the test with the command that replays it.
//!
//! The first seed is fresh, and printed; `QUORATE_SEED` sets it. `QUORATE_REPLAY=FILE` runs the
//! plan that a failure has left.

mod faults;
mod hunt;
mod report;

use std::fmt::Display;
use std::time::Duration;

use quorate_history::History;

pub use self::faults::{FaultMix, draw as draw_faults};
pub use self::hunt::{Failure, Found, Kind, Outcome, Plan, Subject, find, run};
pub use crate::nemesis::FaultKind;
use crate::{
    DiskConfig, Nanos, NetworkConfig, NodeConfig, NoiseSeed, Seed, Stop, System, World,
    WorldConfig, WorldTime, panics,
};

/// Judges a system at the end of its run. It returns a history that is still to be judged, if there
/// is one, or what is wrong.
type Judge<S> = Box<dyn Fn(S) -> Result<Option<History>, String> + Sync>;

/// A fuzzer for one system.
pub struct Fuzz<S> {
    build: Box<dyn Fn() -> S + Sync>,
    judge: Judge<S>,
    servers: u32,
    clients: u32,
    faults: FaultMix,
    lasts: Nanos,
    network: NetworkConfig,
    within: Option<Duration>,
}

impl<S: System<Violation: Display>> Fuzz<S> {
    /// Fuzzes the system that `build` makes anew for each run. A run has one server with a disk and
    /// no client, and lasts for three seconds.
    pub fn of(build: impl Fn() -> S + Sync + 'static) -> Fuzz<S> {
        Fuzz {
            build: Box::new(build),
            judge: Box::new(|_| Ok(None)),
            servers: 1,
            clients: 0,
            faults: FaultMix::default(),
            lasts: Nanos::from_secs(3),
            network: NetworkConfig::connections(),
            within: None,
        }
    }

    /// Makes the first `servers` nodes servers, which faults strike.
    #[must_use]
    pub fn servers(self, servers: u32) -> Fuzz<S> {
        Fuzz { servers, ..self }
    }

    /// Adds this many clients behind the servers. No fault strikes them, and their clocks are
    /// perfect.
    #[must_use]
    pub fn clients(self, clients: u32) -> Fuzz<S> {
        Fuzz { clients, ..self }
    }

    /// Runs the servers without disks.
    #[must_use]
    pub fn without_disks(mut self) -> Fuzz<S> {
        self.faults.diskless = true;
        self
    }

    /// Lets writes and syncs fail, and disks be full. A server has to expect errors from its disk
    /// then: it may [halt](crate::Io::halt), or [fail to start](crate::NoStart::DiskFailed).
    #[must_use]
    pub fn with_failing_disks(mut self) -> Fuzz<S> {
        self.faults.failing_disks = true;
        self
    }

    /// Leaves a kind of faults out.
    #[must_use]
    pub fn without(self, kind: FaultKind) -> Fuzz<S> {
        self.weigh(kind, 0)
    }

    /// Makes the faults of a kind `weight` times as many.
    #[must_use]
    pub fn weigh(mut self, kind: FaultKind, weight: u32) -> Fuzz<S> {
        self.faults.weights.push((kind, weight));
        self
    }

    /// Scales the faults to the time after which the system gives a server up, such as its election
    /// timeout. Otherwise that is taken to be a thirtieth of a run.
    #[must_use]
    pub fn time_unit(mut self, unit: Nanos) -> Fuzz<S> {
        self.faults.unit = Some(unit);
        self
    }

    /// Lets some faults wait for one of these [moments](crate::Io::moment), and strike the server
    /// that reports it.
    #[must_use]
    pub fn at_moments(mut self, moments: &[&str]) -> Fuzz<S> {
        self.faults.moments = moments.iter().map(|&moment| moment.to_owned()).collect();
        self
    }

    /// Sets how long a run lasts, in the world's time.
    #[must_use]
    pub fn lasting(self, lasts: Nanos) -> Fuzz<S> {
        Fuzz { lasts, ..self }
    }

    /// Replaces the network, which otherwise has [connections](NetworkConfig::connections) as in a
    /// data centre.
    #[must_use]
    pub fn network(mut self, network: NetworkConfig) -> Fuzz<S> {
        self.faults.packets = !network.connections;
        Fuzz { network, ..self }
    }

    /// Begins no further run after this much real time.
    #[must_use]
    pub fn within(self, limit: Duration) -> Fuzz<S> {
        Fuzz { within: Some(limit), ..self }
    }

    /// Judges the clients' history when a run is over.
    #[must_use]
    pub fn judging(self, history: impl Fn(S) -> History + Sync + 'static) -> Fuzz<S> {
        Fuzz { judge: Box::new(move |system| Ok(Some(history(system)))), ..self }
    }

    /// Judges the run with a function of your own when it is over: by a model
    /// ([`quorate_checker::object`]), or by what the system has counted. An error fails the seed.
    #[must_use]
    pub fn judged_by(self, judge: impl Fn(S) -> Result<(), String> + Sync + 'static) -> Fuzz<S> {
        Fuzz { judge: Box::new(move |system| judge(system).map(|()| None)), ..self }
    }

    /// Runs this many seeds on all processors.
    ///
    /// # Panics
    /// If a seed fails: with the failure, the fewest faults that show it, and the command that
    /// replays it.
    pub fn run(&self, seeds: u64) {
        hunt::run(self, seeds, self.within);
    }

    /// Finds the first seed that fails, and shrinks it. The same seeds give the same answer, at any
    /// number of processors.
    #[must_use]
    pub fn find(&self, first: u64, seeds: u64) -> Option<Found> {
        hunt::find(self, first, seeds, self.within)
    }
}

impl<S: System<Violation: Display>> Subject for Fuzz<S> {
    fn plan(&self, seed: u64) -> Plan {
        let faults = self.faults.draw(seed, self.servers, self.lasts);
        Plan { noise_seed: Seed(seed), faults }
    }

    fn live(&self, plan: &Plan, wants_trace: bool) -> Outcome {
        let disk = |_| NodeConfig { has_disk: !self.faults.diskless, ..NodeConfig::default() };
        let clients = (0..self.clients).map(|_| NodeConfig::diskless());
        let config = WorldConfig {
            noise_seed: NoiseSeed(plan.noise_seed.0),
            nodes: (0..self.servers).map(disk).chain(clients).collect(),
            network: self.network.clone(),
            disk: DiskConfig::default(),
            event_budget: 1_000_000,
        };
        let mut world = World::new(&config, (self.build)()).expect("there is a node");
        if wants_trace {
            world.record_trace();
        }
        for fault in &plan.faults {
            let fits = world.inject(fault.clone());
            fits.unwrap_or_else(|error| panic!("the fault '{fault}' does not fit: {error}"));
        }
        let lived = panics::catch(|| {
            // Only the end of a fault that waits for a moment is not planned.
            if plan.faults.iter().any(|fault| fault.on.is_some()) {
                world.run_until(FaultMix::end(self.lasts))?;
                world.heal_all();
            }
            world.run_until(WorldTime::ZERO + self.lasts)
        });
        let fail = |kind, message, at| {
            Some(Failure { kind, message, at: Some(at), operations: Vec::new() })
        };
        let failure = match lived {
            Ok(Ok(())) => None,
            Ok(Err(Stop::Violation { step, violation })) => {
                fail(Kind::Invariant, violation.to_string(), step.time)
            }
            Ok(Err(Stop::EventBudget { budget, at })) => {
                fail(Kind::Storm, format!("{budget} steps were not enough"), at)
            }
            Err(panic) => fail(Kind::Panic, panic, world.now()),
        };
        let trace = world.take_trace();
        // A panic may leave the system half changed, so its history proves nothing.
        let is_whole = failure.as_ref().is_none_or(|failure| failure.kind != Kind::Panic);
        if !is_whole {
            return Outcome::judged(failure, None, trace);
        }
        match (self.judge)(world.into_system()) {
            Ok(history) => Outcome::judged(failure, history, trace),
            Err(message) => {
                let wrong =
                    Failure { kind: Kind::History, message, at: None, operations: Vec::new() };
                Outcome::judged(failure.or(Some(wrong)), None, trace)
            }
        }
    }
}

#[cfg(test)]
mod tests;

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
//!     let fuzz = Fuzz::of(MySystem::new).servers(3).clients(5);
//!     fuzz.judging(|it| it.seen.into_history()).run(1_000);
//! }
//! ```
//!
//! Each seed has a mixture of faults of its own: crashes, losses of power, pauses, partitions, slow
//! links and disks, clocks that jump and drift. They strike servers, and are over in the last third
//! of a run. A seed fails by a violation of [`System::observe`], by a panic, by a history that no
//! store could give, or because two runs of it differ. The test also fails if most runs prove
//! nothing: no server booted, no operation was answered after the faults, or the history stayed
//! undecided.
//!
//! The fuzzer is a subject of the [`campaign`]. That shrinks a failing seed, writes it down with a
//! page that shows the run, and explains it. The test ends with the command that replays it.
//!
//! The first seed is fresh, and printed; `QUORATE_SEED` sets it. `QUORATE_REPLAY=FILE` runs the
//! plan that a failure has left.

mod campaign_adapter;
mod faults;
mod test_runner;

use std::fmt::Display;
use std::time::Duration;

use quorate_checker::isolation;
use quorate_history::{Consistency, History};

pub use self::campaign_adapter::{Found, Plan, Subject};
pub use self::faults::{FaultMix, draw as draw_faults};
pub use self::test_runner::{find, run};
use crate::campaign::{self, Failure, FailureKind, RunOptions};
use crate::nemesis::EVENT_BUDGET;
pub use crate::nemesis::FaultKind;
use crate::{
    DiskConfig, Nanos, NetworkConfig, NodeConfig, NodeId, NoiseSeed, Seed, System, World,
    WorldConfig, WorldTime, panics,
};

/// Makes the system of a run.
type Build<S> = Box<dyn Fn(&Fuzz<S>) -> S + Sync>;
/// Consumes a system at the end of its run.
type Judge<S, T> = Box<dyn Fn(S) -> T + Sync>;

/// A fuzzer for one system.
pub struct Fuzz<S> {
    build: Build<S>,
    history: Option<Judge<S, History>>,
    consistency: Option<Consistency>,
    judges: Vec<Judge<S, Result<(), String>>>,
    pub(crate) servers: u32,
    clients: u32,
    pub(crate) faults: FaultMix,
    pub(crate) lasts: Nanos,
    network: NetworkConfig,
    within: Option<Duration>,
}

impl<S: System<Violation: Display>> Fuzz<S> {
    /// Fuzzes the system that `build` makes anew for each run. A run has one server with a disk and
    /// no client, and lasts for three seconds.
    pub fn of(build: impl Fn() -> S + Sync + 'static) -> Fuzz<S> {
        Fuzz::new(Box::new(move |_| build()))
    }

    pub(crate) fn new(build: Build<S>) -> Fuzz<S> {
        Fuzz {
            build,
            history: None,
            consistency: None,
            judges: Vec::new(),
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

    /// Scales the faults to the system's failure-detection time, such as its election timeout. The
    /// default is a thirtieth of a run.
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
        Fuzz { history: Some(Box::new(history)), ..self }
    }

    /// Judges the clients' history at this level, instead of for linearizability or strict
    /// serializability. The history's header names the level, so `quorate check` judges its file
    /// alike.
    ///
    /// Levels are for registers, texts, lists and their transactions; a run with another history
    /// panics.
    #[must_use]
    pub fn consistency(self, level: Consistency) -> Fuzz<S> {
        Fuzz { consistency: Some(level), ..self }
    }

    /// Judges the run with a function of your own when it is over: by a model
    /// ([`quorate_checker::object`]), or by what the system has counted. An error fails the seed.
    ///
    /// This adds to [`judging`](Fuzz::judging) and to earlier judges. Each of them consumes the
    /// system, so each further one takes a further run of the seed.
    #[must_use]
    pub fn judged_by(
        mut self,
        judge: impl Fn(S) -> Result<(), String> + Sync + 'static,
    ) -> Fuzz<S> {
        self.judges.push(Box::new(judge));
        self
    }

    /// Runs this many seeds on all processors, and prints what they did.
    ///
    /// # Panics
    /// If a seed fails: with the failure, the fewest faults that show it, and the command that
    /// replays it. And if the seeds [prove nothing](campaign::Report::proves_nothing).
    #[track_caller]
    pub fn run(&self, seeds: u64) {
        test_runner::run(self, seeds, self.within);
    }

    /// Finds the first seed that fails, and shrinks it. The same seeds give the same answer, at any
    /// number of processors.
    #[must_use]
    pub fn find(&self, first: u64, seeds: u64) -> Option<Found> {
        test_runner::find(self, first, seeds, self.within)
    }

    fn with_level(&self, history: History) -> History {
        let Some(level) = self.consistency else { return history };
        assert!(
            level.is_strict() || isolation::applies_to(&history),
            "{level} is a level of registers, lists and their transactions; leave `consistency` out"
        );
        let (mut header, events) = history.into_parts();
        header.set_consistency(level);
        History::new(header, events).expect("its events are the same")
    }

    /// Carries a plan out, and returns the system that is still to be judged.
    fn run_plan(&self, plan: &Plan, wants_trace: bool) -> (campaign::Outcome, S) {
        let disk = |_| NodeConfig { has_disk: !self.faults.diskless, ..NodeConfig::default() };
        let clients = (0..self.clients).map(|_| NodeConfig::diskless());
        let config = WorldConfig {
            noise_seed: NoiseSeed(plan.noise_seed.0),
            nodes: (0..self.servers).map(disk).chain(clients).collect(),
            network: self.network.clone(),
            disk: DiskConfig::default(),
            event_budget: EVENT_BUDGET,
        };
        let world = World::with_faults(&config, (self.build)(self), &plan.faults, wants_trace);
        let mut world = world.unwrap_or_else(|error| panic!("the plan does not fit: {error}"));
        let mut has_booted = false;
        let name = |violation: S::Violation| Failure::of_invariant(violation.to_string());
        let failure = Failure::of_phase(&mut world, name, |world| {
            let end = FaultMix::end(self.lasts);
            for until in [WorldTime::ZERO, end, WorldTime::ZERO + self.lasts] {
                world.run_until(until)?;
                has_booted |= world.view().running().any(|(node, _)| node < NodeId(self.servers));
                // Triggered faults have no planned end, so they need healing.
                if until == end && plan.faults.iter().any(|fault| fault.on.is_some()) {
                    world.heal_all();
                }
            }
            Ok(None)
        });
        let mut outcome = campaign::Outcome::of_world(&mut world, None);
        outcome.set_failure(failure);
        outcome.empty = (!has_booted).then_some(campaign::NO_SERVER);
        (outcome, world.into_system())
    }
}

impl<S: System<Violation: Display>> Subject for Fuzz<S> {
    fn plan(&self, seed: u64) -> Plan {
        Plan { noise_seed: Seed(seed), faults: self.faults.draw(seed, self.servers, self.lasts) }
    }

    fn outcome(&self, plan: &Plan, options: RunOptions) -> campaign::Outcome {
        let (mut outcome, system) = self.run_plan(plan, options.trace);
        // A panic may leave the system half changed, so its history proves nothing.
        if outcome.failure.as_ref().is_some_and(|failure| failure.kind == FailureKind::Panic) {
            return outcome;
        }
        let mut first = Some(system);
        let mut system = || first.take().unwrap_or_else(|| self.run_plan(plan, false).1);
        if let Some(history) = &self.history {
            outcome.judge(self.with_level(history(system())), plan.faults_end());
        }
        if outcome.failure.as_ref().is_none_or(|failure| failure.kind == FailureKind::Undecided) {
            let wrong = self.judges.iter().find_map(|judge| {
                let system = system();
                match panics::catch_with_place(|| judge(system)) {
                    Ok(judged) => judged.err().map(campaign_adapter::of_judge),
                    Err(panic) => Some(Failure::of_caught_panic(panic)),
                }
            });
            if let Some(wrong) = wrong {
                outcome.set_failure(Some(wrong.at(WorldTime::ZERO + self.lasts, outcome.events)));
            }
        }
        outcome
    }
}

#[cfg(test)]
mod tests;

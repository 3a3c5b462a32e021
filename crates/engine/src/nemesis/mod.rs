//! The nemesis, as Jepsen calls it: draws the faults, the network, the disks and the clocks of a
//! run.
//!
//! A [`Nemesis`] is a distribution of worlds, and a seed draws one from it. Its tables are those of
//! quorate's scenarios (`docs/reference/scenario.md`), and any other file can have them as fields:
//!
//! ```
//! use quorate_engine::nemesis::{FaultKind, FaultsSpec, Nemesis};
//! use quorate_engine::{Nanos, Seed, document};
//!
//! #[derive(serde::Deserialize)]
//! #[serde(deny_unknown_fields)]
//! struct ClusterFile {
//!     #[serde(default)]
//!     faults: FaultsSpec,
//! }
//!
//! fn nemesis(file: &ClusterFile) -> Nemesis {
//!     let mut nemesis = Nemesis::swarm(Nanos::from_secs(1), Nanos::from_secs(30));
//!     nemesis.faults.leave_out(FaultKind::ClockJump);
//!     nemesis.faults.overlay(&file.faults);
//!     nemesis
//! }
//!
//! let text = "[faults.pause]\ncount = '1..3'\nlasts = '1s..1m'";
//! let file = document::read_all("cluster.toml", text, |file| nemesis(file).check())?;
//! let plan = nemesis(&file).draw(Seed(7), 3, 4);
//! assert_eq!(plan.nodes.len(), 7);
//! # Ok::<(), document::DocumentError>(())
//! ```
//!
//! Every draw comes from a stream keyed by its purpose and its entity. So one more fault of one
//! kind leaves all others as they were. This module runs nothing.

mod correlated_faults;
mod default_fault_mix;
mod fault_generator;
mod kinds;
mod validate_settings;
mod world_generator;
mod world_settings;

use serde::{Deserialize, Serialize};

pub use self::kinds::clocks::*;
pub use self::kinds::disks::*;
pub use self::kinds::limits::MAX_DRIFT;
pub use self::kinds::mix::Extent;
pub use self::kinds::network::*;
pub use self::kinds::processes::*;
pub use self::kinds::{FaultKind, FaultsSpec};
pub use self::world_generator::SeededNemesis;
pub use self::world_settings::{
    ClocksSpec, DiskSpec, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use crate::quantity::{Ppm, Within};
use crate::{
    DiskConfig, Nanos, NetworkConfig, NodeConfig, NodeId, NoiseSeed, ScheduledFault, Seed, System,
    World, WorldConfig,
};

/// The steps that a run of a small system may take.
pub(crate) const EVENT_BUDGET: u64 = 1_000_000;

/// A distribution of faults, networks, disks and clocks.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Nemesis {
    /// Faults begin within this time. With `worlds`, some runs have a shorter one.
    pub fault_time: Nanos,
    /// `[faults.KIND]`
    pub faults: FaultsSpec,
    /// `[swarm]`: each run draws a subset of the kinds of faults, and a share of their numbers.
    pub swarm: Option<SwarmSpec>,
    /// `[worlds]`: some runs draw lengths, densities and speeds over orders of magnitude.
    pub worlds: Option<WorldsSpec>,
    /// `[triggers]`: some faults wait for a moment.
    pub triggers: Option<TriggersSpec>,
    /// `[network]`
    pub network: NetworkSpec,
    /// `[disk]`
    pub disk: DiskSpec,
    /// `[clocks]`
    pub clocks: ClocksSpec,
    /// Whether messages are sent on [connections](NetworkConfig::connections).
    pub connections: bool,
    /// The [moments](crate::Io::moment) that the system reports.
    pub moments: Vec<String>,
    /// The [kinds of messages](crate::System::message_kind) that the system has.
    pub messages: Vec<String>,
    /// Those of `messages` that only clients get.
    pub replies: Vec<String>,
}

/// The world that a seed has drawn from a [`Nemesis`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct WorldPlan {
    /// The seed of the draws within the run: the delays and losses of messages and disk operations.
    pub noise_seed: Seed,
    /// All faults begin before this time. Some would last longer: [heal](crate::World::heal_all)
    /// the world then.
    #[serde(rename = "fault_time_ns")]
    pub fault_time: Nanos,
    /// The network.
    pub network: NetworkConfig,
    /// The disks' speed.
    pub disk: DiskConfig,
    /// The servers' machines, and behind them those of the clients.
    #[serde(rename = "node")]
    pub nodes: Vec<NodeConfig>,
    /// The faults, in the order in which they begin.
    #[serde(default, rename = "fault")]
    pub faults: Vec<ScheduledFault>,
}

impl Nemesis {
    /// No faults, and the default of every table.
    #[must_use]
    pub fn calm(fault_time: Nanos) -> Nemesis {
        Nemesis {
            fault_time,
            faults: FaultsSpec::default(),
            swarm: None,
            worlds: None,
            triggers: None,
            network: NetworkSpec::default(),
            disk: DiskSpec::default(),
            clocks: ClocksSpec::default(),
            connections: false,
            moments: Vec::new(),
            messages: Vec::new(),
            replies: Vec::new(),
        }
    }

    /// Adapts the nemesis to TCP: no message is lost, duplicated or reordered at random, and noise
    /// only delays.
    #[must_use]
    pub fn over_connections(mut self) -> Nemesis {
        let NetworkSpec { loss, duplicate, reorder, replay, .. } = &mut self.network;
        let noise = (self.faults.noise.as_mut())
            .map(|it| [&mut it.loss, &mut it.duplicate, &mut it.reorder, &mut it.replay]);
        for rate in
            [loss, duplicate, reorder, replay].into_iter().chain(noise.into_iter().flatten())
        {
            *rate = Within::exactly(Ppm(0));
        }
        Nemesis { connections: true, ..self }
    }

    /// Draws the world of a seed, for servers with disks and for clients with perfect clocks.
    ///
    /// # Panics
    /// If there is no server.
    #[must_use]
    pub fn draw(&self, seed: Seed, servers: u32, clients: u32) -> WorldPlan {
        assert!(servers > 0, "faults need a server as their target");
        let seeded = SeededNemesis::new(self.clone(), seed, |_, _| servers);
        let all = || (0..servers).map(NodeId);
        let mut faults = seeded.faults(servers, clients, &|_| all().collect());
        faults.extend(seeded.last_death(servers));
        faults.sort_by_key(|fault| fault.at);
        let machines = all().map(|node| seeded.machine(node));
        WorldPlan {
            noise_seed: seeded.noise_seed(),
            fault_time: seeded.settings().fault_time,
            network: seeded.network(),
            disk: seeded.disk(),
            nodes: machines.chain((0..clients).map(|_| NodeConfig::diskless())).collect(),
            faults,
        }
    }
}

impl WorldPlan {
    /// The configuration of its world, into which the caller [injects](crate::World::inject) the
    /// faults.
    #[must_use]
    pub fn config(&self, event_budget: u64) -> WorldConfig {
        WorldConfig {
            noise_seed: NoiseSeed(self.noise_seed.0),
            nodes: self.nodes.clone(),
            network: self.network.clone(),
            disk: self.disk.clone(),
            event_budget,
        }
    }

    /// Makes its world for a system, with the faults and a budget of a million steps.
    ///
    /// # Errors
    /// If the plan is invalid, which one from a file may be.
    pub fn build<S: System>(&self, system: S, records_trace: bool) -> Result<World<S>, String> {
        World::with_faults(&self.config(EVENT_BUDGET), system, &self.faults, records_trace)
    }
}

#[cfg(test)]
mod tests;

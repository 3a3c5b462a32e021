//! A seeded discrete-event world of processes, messages, timers and disks.
//!
//! The engine knows no Raft and no etcd: any [`System`] can live in its [`World`]. A run is a
//! function of the [`WorldConfig`], the system and the list of [`ScheduledFault`]s. It owns time,
//! chance and every fault; a run never reads a clock, starts a thread or touches a file, and it
//! decides nothing that depends on an address or on the order of a hash.
//!
//! Around the world, the [`nemesis`] draws faults and a [`workload`] draws operations. A
//! [`campaign`] runs many seeds of any subject, and reports a failure. [`fuzz`] does that for a
//! system in one call, and [`service`] for a replicated store of which you write only the server.
//!
//! | part | modules |
//! | --- | --- |
//! | a system's interface | `system_trait`, `process_io`, `step_and_cause`, `ids` |
//! | the event loop | `world`, `environment`, `event_queue`, `world_config` |
//! | simulated hardware | `network`, `disk`, `clock`, `timers`, `time` |
//! | randomness and faults | `seed`, `random_stream`, `fault`, [`nemesis`] |
//! | the record of a run | [`trace`], `digest`, `fault_and_event_counters` |
//! | many runs | [`campaign`], `delta_debugging`, [`panics`], [`stopwatch`] |
//! | tests of your own system | [`fuzz`], [`service`], [`workload`] |
//! | input files | [`document`], [`quantity`], `quantity_schemas`, [`files`] |

pub mod campaign;
mod cancellation;
mod clock;
mod delta_debugging;
mod deprecated;
mod digest;
mod disk;
pub mod document;
mod environment;
mod event_queue;
mod fault;
mod fault_and_event_counters;
pub mod files;
pub mod fuzz;
mod ids;
pub mod nemesis;
mod network;
pub mod panics;
mod process_io;
pub mod quantity;
#[cfg(feature = "file-schemas")]
mod quantity_schemas;
mod random_stream;
mod seed;
pub mod service;
mod step_and_cause;
pub mod stopwatch;
mod system_trait;
mod time;
mod timers;
pub mod trace;
pub mod workload;
mod world;
mod world_config;

pub use cancellation::Cancellation;
pub use clock::{Clock, DriftPpm};
pub use delta_debugging::minimize;
pub use deprecated::*;
pub use digest::DigestHasher;
pub use disk::DiskConfig;
pub use event_queue::EventQueue;
pub use fault::MAX_ROTTEN_BITS_AT_LOG_END;
pub use fault::{Exposed, Fault, FaultError, FileKind, ScheduledFault, Trigger};
pub use fault_and_event_counters::{Count, Counters};
pub use ids::{NodeId, TimerId};
pub use network::{Delivery, NetworkConfig, Noise};
pub use process_io::Io;
pub use random_stream::scale;
pub use random_stream::{NoiseSeed, Stream};
pub use seed::{Seed, SeedError};
pub use step_and_cause::{Cause, Step};
pub use system_trait::{Input, NoStart, System, View};
pub use time::{LocalTime, Nanos, SignedNanos, WorldTime};
pub use trace::TraceHash;
pub use world::{Stop, World};
pub use world_config::{ConfigError, NodeConfig, WorldConfig};

/// The crates for histories, their checker, and disks, so that a system in a world needs no
/// dependency but this crate.
pub use quorate_checker as checker;
pub use quorate_history as history;
pub use quorate_judge as judge;
pub use quorate_vfs as vfs;

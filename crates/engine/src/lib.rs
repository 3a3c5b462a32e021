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

pub mod campaign;
mod clock;
mod config;
mod connections;
mod core;
mod counters;
mod digest;
mod disk;
pub mod document;
mod fault;
pub mod files;
pub mod fuzz;
mod intercept;
mod io;
mod minimize;
pub mod nemesis;
mod network;
pub mod panics;
pub mod quantity;
mod queue;
mod seed;
pub mod service;
pub mod stopwatch;
mod stream;
mod system;
mod time;
mod timers;
pub mod trace;
mod trigger;
pub mod workload;
mod world;

pub use clock::{Clock, DriftPpm};
pub use config::{ConfigError, NodeConfig, WorldConfig};
pub use counters::{Count, Counters};
pub use digest::DigestHasher;
pub use disk::DiskConfig;
pub use fault::MOST_ROTTEN_BITS_AT_THE_END;
pub use fault::{Fault, FaultError, FileKind, ScheduledFault};
pub use io::Io;
pub use minimize::minimize;
pub use network::{Fate, NetworkConfig, Noise};
pub use queue::EventQueue;
pub use seed::{Seed, SeedError};
pub use stream::scale;
pub use stream::{NoiseSeed, Stream};
pub use system::{Cause, Exposed, Input, NoStart, NodeId, Step, System, TimerId, View};
pub use time::{LocalTime, Nanos, SignedNanos, WorldTime};
pub use trace::TraceHash;
pub use trigger::Trigger;
pub use world::{Stop, World};

/// The crates for histories, their checker, and disks, so that a system in a world needs no
/// dependency but this crate.
pub use quorate_checker as checker;
pub use quorate_history as history;
pub use quorate_judge as judge;
pub use quorate_vfs as vfs;

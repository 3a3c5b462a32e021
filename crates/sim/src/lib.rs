//! The seeded discrete-event simulator: clocks, network, disks, faults, workloads, invariants.
//!
//! The [`engine`] is a world in which any system of processes can live: it owns virtual time, keyed
//! chance, the network, the disks and every fault, and knows neither Raft nor etcd. This crate runs
//! our members and their clients in such a world, records the clients' history and checks the
//! invariants.
//!
//! Around the cluster, a [`scenario`] and a seed give a [`schedule`] ([`generate`]), and the
//! engine's [`campaign`] runs many schedules. A failing schedule is made smaller ([`shrink`]) and
//! written down ([`repro`], [`artifacts`]).
//!
//! A run is a function of its schedule: nothing inside reads a clock, starts a thread or touches a
//! file.

pub mod artifacts;
pub mod campaign;
pub mod chronicle;
pub mod consensus;
mod exceptions;
mod generate;
mod invariants;
mod model;
mod nodes;
mod phase;
pub mod repro;
mod run;
pub mod scenario;
pub mod schedule;
mod sent_requests;
pub mod shrink;
mod time_bounds;

/// Quorate's members and their clients in a simulated world, run by a schedule.
pub mod cluster {
    pub use crate::nodes::{ClientCounts, Connection, Frame, Message};
    pub use crate::run::{Failure, FailureKind, Outcome, RunOptions, rewind, run};
}

/// The world in which the cluster lives.
pub use quorate_engine as engine;
pub use quorate_engine::{Seed, SeedError, document, fuzz, panics};
/// The simulated disks, as a process writes to them and starts from them.
pub use quorate_vfs as disk;

use quorate_engine::files;

#[expect(deprecated, reason = "a released path")]
pub use document::Place;
pub use document::{DocumentError, Location};
pub use generate::generate;

//! Simulates quorate's members and their clients under faults, and checks every step.
//!
//! The [`engine`] owns time, randomness, the network, the disks and the faults. In this crate a
//! [`scenario`] and a seed [`generate`] a [`schedule`]. `run` executes it on `nodes`, under
//! `invariants`, which use [`consensus`], `etcd_model` and `time_bounds`. `components` has drills of
//! single parts of a member. A [`campaign`] runs many seeds;
//! [`shrink`], [`chronicle`], [`repro`] and [`artifacts`] reduce and report a failure.
//!
//! A workload, such as `leases`, has a module of its name in each layer: `schedule` has its entries,
//! `scenario` its settings, `generate` its draws, and `nodes` its clients and requests.
//!
//! A run is a function of its schedule: nothing inside reads a clock, starts a thread or touches a
//! file.

pub mod artifacts;
pub mod campaign;
mod check_exceptions;
pub mod chronicle;
mod components;
pub mod consensus;
mod etcd_model;
mod generate;
mod invariants;
mod mention;
mod nodes;
pub mod repro;
mod run;
mod run_phase;
pub mod scenario;
pub mod schedule;
mod sent_requests;
pub mod shrink;
mod symptom;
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

#[doc(hidden)]
pub use components::drilled_component;
#[expect(deprecated, reason = "a released path")]
pub use document::Place;
pub use document::{DocumentError, Location};
pub use generate::generate;

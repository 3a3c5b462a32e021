//! Simulates quorate's members and their clients under faults, and checks every step.
//!
//! The [`engine`] owns time, randomness, the network, the disks and the faults. A [`scenario`] and a
//! seed [`generate`] a [`schedule`], and [`cluster::run`] executes it. A [`campaign`] runs many
//! seeds, and the engine shrinks a failure, and writes its [`repro`] file and its [`chronicle`].
//! A [`story`] scripts one run instead.
//!
//! This crate has the files and the draws that come before and after a run. The run itself is in
//! `quorate-sim-cluster`, and the drills of single components are in `quorate-member-drills`. A workload, such
//! as `leases`, has a module of its name in each layer: `scenario` has its settings, `generate` its
//! draws, the cluster's `schedule` its entries, and the cluster's `nodes` its clients and requests.
//!
//! A run is a function of its schedule: nothing inside reads a clock, starts a thread or touches a
//! file.

pub mod campaign;
pub mod cluster;
mod generate;
pub mod repro;
pub mod scenario;
pub mod story;

#[doc(hidden)]
pub use quorate_sim_cluster::find_check;
pub use quorate_sim_cluster::{chronicle, schedule};

/// The safety invariants of Raft, for any implementation.
///
/// They look only at a node's term, vote, role, log and commit index. An adapter reports each step
/// of its nodes to [`Consensus`](consensus::Consensus), as `examples/raft-rs` does for raft-rs.
pub mod consensus {
    pub use quorate_oracle::consensus::{
        Ballot, Consensus, Entry, LogChange, LogIndex, Role, Seen, State, Term, Violation,
    };
}

pub use document::{DocumentError, Location};
pub use generate::generate;
/// The world in which the cluster lives.
pub use quorate_engine as engine;
pub use quorate_engine::{Seed, SeedError, document, fuzz, panics};
/// The simulated disks, as a process writes to them and starts from them.
pub use quorate_vfs as disk;

/// The name of the component that a schedule's drills are of, if it has any.
#[doc(hidden)]
pub fn drilled_component(schedule: &schedule::Schedule) -> Option<&'static str> {
    schedule.component_drills().component_name()
}

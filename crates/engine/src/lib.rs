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
//! | one run | the crate `quorate-world`, all of which this one re-exports |
//! | random faults | [`nemesis`] |
//! | many runs | [`campaign`], [`minimize`], [`panics`] |
//! | tests of your own system | [`fuzz`], [`service`], [`workload`] |
//! | input files | [`quantity`], `quantity_schemas`, and the re-exported [`document`] |

pub mod campaign;
pub mod fuzz;
pub mod nemesis;
pub mod quantity;
#[cfg(feature = "file-schemas")]
mod quantity_schemas;
pub mod service;
#[doc(hidden)]
pub mod upgrade;
pub mod workload;

pub use quorate_base::Cancellation;
/// The crates for histories, their checker, and disks, so that a system in a world needs no
/// dependency but this crate.
pub use quorate_checker as checker;
pub use quorate_history as history;
pub use quorate_judge as judge;
#[doc(hidden)]
pub use quorate_shrink::pulse;
pub use quorate_shrink::{minimize, panics};
pub use quorate_toml as document;
pub use quorate_vfs as vfs;
pub use quorate_world::*;

/// The trace of a run: a hash over every step, and events that people can read.
///
/// A subject without a [`World`] makes its own [events](trace::TraceEvent). A
/// [`TracedRun`](trace::TracedRun) turns any trace into an explanation and a page.
pub mod trace {
    pub use quorate_page::{Comparison, ExplainedStep, Explanation, Finding, TracedRun, Twin};
    pub use quorate_world::trace::*;
}

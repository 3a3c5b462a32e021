//! tokio for programs that are also run in a simulation.
//!
//! By default it is tokio itself. Built with `--cfg madsim`, the same program runs in [madsim]'s
//! simulated time and network, with disks that lose what was not synced, under faults that
//! quorate's engine draws, shrinks and replays. Use the package in place of tokio:
//!
//! ```toml
//! [dependencies]
//! tokio = { package = "quorate-tokio", git = "…", features = ["full"] }
//! tonic = { package = "madsim-tonic", version = "0.6" }
//! ```
//!
//! It simulates the code of the crates that name this package, and only a part of tokio's API.
//! Libraries that depend on tokio itself (hyper, axum, reqwest, mini-redis, openraft) do not work
//! in it. `std::fs`, `std::net`, threads and processes are not simulated.
//!
//! `simulation` fuzzes a program with one call; `examples/tonic-service` is a complete
//! example.
//!
//! [madsim]: https://github.com/madsim-rs/madsim

pub use madsim_tokio::*;

#[cfg(madsim)]
pub mod fs;
#[cfg(madsim)]
pub mod net;
#[cfg(all(madsim, any(feature = "macros", feature = "full")))]
mod select;
#[cfg(madsim)]
pub mod simulation;

#[cfg(all(madsim, any(feature = "macros", feature = "full")))]
#[doc(hidden)]
pub use select::__private;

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
//! The simulation has only a part of tokio's API. It does not cover libraries that depend on tokio
//! itself, `std::fs`, `std::net`, or threads and processes that the program starts.
//!
//! `simulation` fuzzes a program with one call; `docs/your-own-system.md` has a complete example.
//!
//! [madsim]: https://github.com/madsim-rs/madsim

pub use madsim_tokio::*;

#[cfg(madsim)]
pub mod fs;
#[cfg(madsim)]
pub mod simulation;

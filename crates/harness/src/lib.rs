//! Tests unchanged Rust code under crashes, partitions and disk faults, from `cargo test`.
//!
//! - A [`Cluster`] runs closures as the nodes and clients of a distributed system. It injects
//!   [`faults`], and checks the clients' [`operations`] and your [assertions](always).
//! - A [`Storage`] test gives a storage engine generated operations. It tries each fault at each
//!   point where a file changes, and compares what the engine recovers with a map, a log or a
//!   [`Model`] of your own.
//!
//! The code runs on quorate's simulated Linux, so threads, `std::fs`, sockets, any async runtime and
//! C libraries work as they are. Time is simulated, and a seed decides each run.
//!
//! ```no_run
//! use quorate_harness::Cluster;
//! use quorate_harness::operations::Register;
//! # mod my_store {
//! #     use std::{io::Result, net::IpAddr, path::Path};
//! #     pub fn serve(_: usize, _: &[IpAddr], _: &Path) -> Result<()> { Ok(()) }
//! #     pub struct Client;
//! #     impl Client {
//! #         pub fn new(_: &[IpAddr]) -> Client { Client }
//! #         pub fn get(&mut self, _: &str) -> Result<Option<i64>> { Ok(None) }
//! #         pub fn put(&mut self, _: &str, _: i64) -> Result<()> { Ok(()) }
//! #     }
//! # }
//!
//! // This is the body of a `#[test]`.
//! Cluster::new()
//!     .nodes(3, |node| Ok(my_store::serve(node.id(), node.nodes(), node.data())?))
//!     .clients(3, |client| {
//!         let mut store = my_store::Client::new(client.nodes());
//!         move |operation| match operation {
//!             Register::Read { key, reply } => reply.ok(store.get(&key)?),
//!             Register::Write { key, value, reply } => reply.ok(store.put(&key, value)?),
//!         }
//!     })
//!     .run();
//! ```
//!
//! # The test runs on every machine
//!
//! Each simulated machine starts the test's own executable, and runs the same test function. When
//! that reaches `run`, the process becomes a node or a client, and never returns. So:
//!
//! - **Closures share no memory.** Each machine has its own copy of all that they capture, and of
//!   every `static`. A crash loses it.
//! - The code before `run` runs again at each start of each machine. It should only build the test,
//!   and has to reach the same calls of `run` in the same order.
//! - Use a plain `#[test]`, and call `run` on its thread. [`Cluster::with_runtime`] takes async code.
//! - The machines start in your package's folder, and can read your files. Of your environment they
//!   get `PATH`, `RUST_LOG`, `RUST_MIN_STACK`, and the folders of `LD_LIBRARY_PATH` that have libraries
//!   for them.
//!
//! # Failures
//!
//! A failing test panics with quorate's report, which has a command that replays the run. The failure
//! is also saved below `quorate-regressions/`, beside your `Cargo.toml`, and each later `cargo test`
//! tries it first. Commit that folder, or delete the files that you no longer want.
//!
//! A test also fails if it has shown nothing: if quorate is missing or cannot run here, if no
//! operation succeeds, or if a [`sometimes!`] is never true. What only weakens a pass is printed as a
//! warning, past the capture of `cargo test`. All of these are panics, so give `#[should_panic]` the text
//! that you expect.
//!
//! # Environment variables
//!
//! These override what a test says.
//!
//! | variable | meaning |
//! | --- | --- |
//! | `QUORATE` | the path of the program; without it, the built-in engine or `quorate` on the `PATH` |
//! | `QUORATE_SEED` | the first seed, decimal or `0x…`, or `random` |
//! | `QUORATE_RUNS` | the number of a cluster's runs, or of a storage test's cases |
//! | `QUORATE_FOR` | real time, such as `10m`, for which a cluster runs instead |
//! | `QUORATE_JOBS` | how many processors each test uses; by default all |
//!
//! # Features
//!
//! - `own-model` adds `Cluster::clients_of`, which checks linearizability against your [`Model`].
//! - `engine` builds quorate into the test program, so that you need nothing but Cargo. That build
//!   takes minutes. Set `opt-level = 2` in `[profile.dev.package."*"]`, or the runs are slow too.
//!
//! The crate compiles on any platform, but its tests run only on Linux on x86-64, and fail elsewhere.
//! To skip them there, use `#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]`.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it starts real programs, and is itself the program that quorate simulates"
)]

mod assertions;
mod cluster;
mod error;
pub mod faults;
mod library_path;
mod machine;
mod model;
pub mod operations;
mod options;
#[cfg_attr(all(target_os = "linux", target_arch = "x86_64"), path = "platform/linux.rs")]
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), path = "platform/other.rs")]
mod platform;
mod program;
mod random;
mod results;
mod role;
mod storage;
mod test_files;
mod vocabulary;

#[doc(hidden)]
pub use assertions::{AssertionKind, AssertionSite};
pub use cluster::{Async, Blocking, Cluster, MainFuture, Size};
pub use error::{Error, Result};
pub use machine::Machine;
pub use model::Model;
/// The version of proptest whose strategies this crate takes.
pub use proptest;
/// Writes a table for [`Cluster::setting`].
pub use serde_json::json;
pub use storage::models::{Blob, LogEngine, MapEngine};
pub use storage::{Call, Engine, FileSystem, Storage, StorageFault, models};

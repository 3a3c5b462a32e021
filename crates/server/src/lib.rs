//! The server shell: etcd's v3 API over gRPC, around one [`Member`](quorate_member::Member).
//!
//! It owns real time, threads, sockets and signals, and carries out the member's outputs; the
//! member decides. The async runtime stays inside: [`serve`] is an ordinary function.
//!
//! # What runs where
//! ```text
//!  clients ─── net ── api ── courier ┐ requests (bounded; a full queue refuses), streams of watches
//!     a few threads share them out   ▼
//!  peers ─── gRPC ─── peer/service ── events ──► driver: one thread, owns the member
//!                                          ▲       │        │
//!                                 completions      │        └─ peer/link: one task a peer
//!                                          │       ▼
//!                                        disk: one thread, owns the disk
//! ```
//! `peer/service` and `peer/link` run on the driver's thread, between its turns.
//! The driver never waits for a disk, a peer or a client. While the disk is busy, the writes of
//! clients gather at the member and become the next batch: group commit. Requests and answers
//! travel between threads by the dozen.
//!
//! With `--cfg madsim` services, peers and driver run in a simulation of time and network, where
//! the threads are tasks. It leaves out all of `net` (sockets, TLS, HTTP, the JSON gateway, signed
//! tokens), `process`, and the services for locks, elections and health.

#![cfg_attr(
    madsim,
    allow(
        dead_code,
        unused_imports,
        unused_variables,
        reason = "plain HTTP, real files and TLS are not simulated"
    )
)]

mod api;
#[cfg(not(madsim))]
pub mod client;
mod cluster_file;
mod descriptors;
mod disk;
mod driver;
mod faults;
mod force_new_cluster;
mod handover;
mod identity;
mod member_status;
mod metrics;
mod names;
#[cfg_attr(madsim, path = "net_simulated.rs")]
mod net;
mod observer;
mod offline;
mod options;
mod passwords;
mod peer;
#[cfg(not(madsim))]
mod process;
mod remedy;
mod restore;
mod roster;
mod server;
mod settings;
#[cfg(all(test, madsim))]
mod simulation_tests;
mod systemd;
mod threads;

pub use quorate_member::Retention;

pub use faults::Faults;
pub use net::{LoginError, TlsError};
pub use offline::{OfflineError, backup_of};
pub use options::{
    InitialCluster, InitialState, Limits, LoginTokens, Options, OptionsError, SignedTokens, Timing,
    Tls, Url,
};
pub use peer::JoinError;
#[cfg(not(madsim))]
pub use process::{ServeError, serve, serve_with};
pub use restore::{MigrateError, RestoreError, Restored, backup_of_etcd, restore};
pub use server::{About, RunError, Server, StartError};
pub use settings::{CertificateRules, Connections, Settings, TlsProtocol, TlsVersion};

/// The version of etcd whose API a server has. Clients decide by it what a server can do.
pub const ETCD_VERSION: &str = api::VERSION;

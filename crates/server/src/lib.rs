//! The server shell: etcd's v3 API over gRPC, around one [`Member`](quorate_member::Member).
//!
//! It owns real time, threads, sockets and signals, and carries out the member's outputs; the member
//! decides. The async runtime stays inside: [`serve`] is an ordinary function.
//!
//! # What runs where
//! ```text
//!  clients ── gRPC ── api ── courier ┐ requests (bounded; a full queue refuses), streams of watches
//!     a few threads share them out   ▼
//!  peers ─── gRPC ─── peer/service ── events ──► driver: one thread, owns the member
//!                                          ▲       │        │
//!                                 completions      │        └─ peer/link: one task a peer
//!                                          │       ▼
//!                                        disk: one thread, owns the disk
//! ```
//! The driver never waits for a disk, a peer or a client. While the disk is busy, the writes of
//! clients gather at the member and become the next batch: group commit. Requests and answers travel
//! between threads by the dozen.
//!
//! With `--cfg madsim` the driver, the services and the links to peers run in a simulation of time and
//! network, where the threads are tasks. That build leaves out the process, real files, TLS, plain
//! HTTP, and the server's own handling of connections (`connection`, `front`, `direct`).

#![cfg_attr(
    madsim,
    allow(
        dead_code,
        unused_variables,
        reason = "plain HTTP, real files and TLS are not simulated"
    )
)]

mod api;
#[cfg(not(madsim))]
pub mod client;
mod clock;
mod cluster_file;
#[cfg(not(madsim))]
mod codec;
#[cfg(not(madsim))]
mod connection;
#[cfg(not(madsim))]
mod corked;
mod courier;
#[cfg(not(madsim))]
mod described;
#[cfg(not(madsim))]
mod direct;
mod disk;
mod driver;
mod faults;
#[cfg(not(madsim))]
mod front;
#[cfg(not(madsim))]
mod gateway;
#[cfg(not(madsim))]
mod gathered;
mod handle;
#[cfg(not(madsim))]
mod http;
mod identity;
#[cfg(not(madsim))]
mod login;
mod mailbox;
mod member_status;
mod metrics;
mod names;
mod observer;
#[cfg(not(madsim))]
mod offline;
mod options;
mod passwords;
mod peer;
#[cfg(not(madsim))]
mod process;
mod remedy;
#[cfg(not(madsim))]
mod restore;
mod roster;
mod server;
#[cfg(all(test, madsim))]
mod simulated;
mod stubs;
mod threads;
mod timers;
#[cfg(not(madsim))]
mod tls;
#[cfg(madsim)]
#[path = "tls/simulated.rs"]
mod tls;
mod transport;
mod turns;

pub use quorate_member::Retention;

pub use faults::Faults;
#[cfg(not(madsim))]
pub use login::LoginError;
#[cfg(not(madsim))]
pub use offline::{OfflineError, backup_of};
pub use options::{
    InitialCluster, InitialState, Limits, LoginTokens, Options, OptionsError, SignedTokens, Timing,
    Tls, Url,
};
pub use peer::JoinError;
#[cfg(not(madsim))]
pub use process::{ServeError, serve};
#[cfg(not(madsim))]
pub use restore::{RestoreError, Restored, restore};
pub use server::{About, RunError, Server, StartError};
pub use tls::TlsError;

/// The version of etcd whose API a server has. Clients decide by it what a server can do.
pub const ETCD_VERSION: &str = api::VERSION;

//! The server shell: etcd's v3 API over gRPC, around one [`Member`](quorate_member::Member).
//!
//! It owns real time, threads, sockets and signals, and carries out the member's outputs; the
//! member decides. The async runtime stays inside: [`serve`] is an ordinary function.
//!
//! # Threads
//! ```text
//!  clients ── frontend ── api ── batcher ┐ requests (a full queue refuses), watch streams
//!           (a few threads)              ▼
//!  peers ── frontend ── peer/service ─► driver: one thread, owns the member
//!                                        ▲    │      │
//!                               completions   │      └─ peer/link: one task per peer
//!                                        │    ▼
//!                                      driver/disk_thread: owns the disk
//! ```
//! `peer/service` and `peer/link` run on the driver's thread, between its turns; a connection
//! at the peer port stays on a thread for strangers until a member has greeted on it. The driver
//! never waits for a disk, a peer or a client. While the disk is busy, writes accumulate at the
//! member and form the next batch. The driver changes no message, and holds back only the requests
//! for whose answers the member's budget has no memory.
//!
//! # Modules
//! The main modules, each of which imports only later ones:
//!
//! | module | owns |
//! | --- | --- |
//! | `run_until_signal` | [`serve`]: the runtime, signals, restarts |
//! | `server` | [`Server`]: startup and shutdown |
//! | `frontend` | listeners, connections, gRPC dispatch, plain HTTP, the JSON gateway |
//! | `error` | [`StartError`], [`RunError`] and their remedies |
//! | `api` | etcd's services |
//! | `driver` | the member's event loop, its timers and its disk thread |
//! | `peer` | the transport between members |
//! | `member_channel` | the queues to and from the member's thread |
//! | `net` | gRPC stubs, dialling, TLS, signed tokens, threads, the clock |
//! | `metrics` | counters, and their Prometheus format |
//! | `restore`, `offline_backup` | a data directory from a backup, and the reverse |
//! | `settings`, `options` | the configuration and its validation |
//!
//! With `--cfg madsim`, all of this runs in a simulation of time and network, for `tests/campaign`.
//! `simulated/` then replaces the listening sockets, the threads and the clock.

#![cfg_attr(
    madsim,
    allow(
        clippy::disallowed_methods,
        clippy::disallowed_types,
        reason = "madsim's `Instant` is that of the standard library, whose clock it simulates"
    )
)]

#[cfg(madsim)]
extern crate quorate_madsim_tokio as tokio;

mod api;
pub mod client;
mod credentials;
mod driver;
mod error;
mod fault_injection;
mod frontend;
mod ids;
mod initial_cluster_file;
mod join_handle;
mod log_rate;
mod member_channel;
mod member_registry;
mod member_status;
mod metrics;
mod mutex;
mod net;
mod offline_backup;
mod options;
mod peer;
mod proto_descriptors;
mod restore;
mod run_until_signal;
mod server;
mod settings;
mod slow_log;
mod strangers;
mod systemd;

pub use quorate_member::Retention;

pub use error::{RunError, StartError};
pub use fault_injection::Faults;
pub use net::{LoginError, TlsError};
pub use offline_backup::{OfflineError, backup_of};
pub use options::{
    InitialCluster, InitialState, Limits, LoginTokens, Options, OptionsError, SignedTokens, Timing,
    Tls, Url,
};
pub use peer::JoinError;
pub use restore::{
    MigrateError, RestoreError, Restored, backup_of_etcd, backup_of_etcd_with_log, restore,
};
pub use run_until_signal::{ServeError, serve, serve_with};
pub use server::{About, Server};
pub use settings::{CertificateRules, Connections, Settings, TlsProtocol, TlsVersion};

/// The version of etcd whose API the server implements. Clients use it to detect features.
pub const ETCD_VERSION: &str = "3.6.0";

//! Clients of etcd's API over gRPC. They draw their operations from a seed, and record what they
//! saw as a history of the model `etcd`. They leave verdicts to the checker.
//!
//! [`run_client`] is one client in a process of its own, for a supervisor that collects the events
//! of several. [`Recorder`] runs all clients in one process, against a cluster that others may use
//! too (`setup_and_cleanup`, `prefix_projection`). All clients of a process share one thread.
//!
//! The seed gives the run's `operation_mix`. Each client has a `request_loop`, which sends the
//! requests of its `request_generator` one at a time, and some `watcher`s, each with a stream of
//! watches. A client process may also have a `lease_holder`. They reach members through
//! `connections`, and record to the `event_log`.
//! `protobuf_conversion` translates between the history's types and etcd's messages, and
//! `error_classification` decides whether a failed request may have had an effect.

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

mod client_process;
mod connections;
mod error;
mod error_classification;
mod event_log;
mod grpc;
mod lease_holder;
mod observed_state;
mod operation_mix;
mod padded_values;
mod prefix_projection;
mod protobuf_conversion;
mod recorder;
mod request_generator;
mod request_loop;
mod settings;
mod setup_and_cleanup;
mod shared_state;
mod tls;
mod watcher;
mod workload_keys;

pub use client_process::{ClientProcess, run_client, run_client_until};
pub use error::Error;
pub use recorder::{Recorder, Recording};
pub use settings::{Access, Endpoint, Feature, User, Workload};

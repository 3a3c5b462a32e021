//! Clients of etcd's API over gRPC. They draw their operations from a seed, and record what they saw as a
//! history of the model `etcd`. They judge nothing: that is the checker's business.
//!
//! [`run_client`] is one client in a process of its own, for a supervisor that collects the events of
//! several. [`Recorder`] runs all clients in one process, against a cluster that others may use too. All
//! clients of a process share one thread.
//!
//! The seed gives the run's `mixture`. Each `client` has a `requester`, which sends the `operations` that
//! it draws one after the other, and some `watcher`s, each with a stream of watches. They reach members
//! through `connections`; `wire` translates between the history's types and etcd's messages, and `failure`
//! says whether a request without an answer may have had an effect.

mod client;
mod connections;
mod error;
mod failure;
mod grpc;
mod keys;
mod log;
mod mixture;
mod observed;
mod operations;
mod process;
mod projection;
mod recorder;
mod requester;
mod settings;
mod tenancy;
mod tls;
mod values;
mod watcher;
mod wire;

pub use error::Error;
pub use process::{ClientProcess, run_client};
pub use recorder::{Recorder, Recording};
pub use settings::{Access, Endpoint, Feature, User, Workload};

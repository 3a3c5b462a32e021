//! Communication between members: a stream from each member to each of the others.
//!
//! This module owns the connections and their frames. It may lose messages, as consensus expects of
//! a network, and never changes one.
//!
//! A connection moves to the member's thread once the peer has greeted. Waking another thread costs
//! more than a message, but strangers must not delay heartbeats.

mod admission;
mod join;
mod link;
mod probe;
mod protocol_version;
mod service;
mod wire;

pub(crate) use admission::Admission;
pub use join::JoinError;
pub(crate) use join::{KnownCluster, introduce};
pub(crate) use link::Links;
pub(crate) use probe::first_to_listen;
pub(crate) use service::PeerService;

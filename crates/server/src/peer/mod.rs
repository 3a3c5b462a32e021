//! Communication between members: a stream from each member to each of the others.
//!
//! This module owns the connections and their frames. It may lose messages, as consensus expects of
//! a network, and never changes one.

mod introduction;
mod link;
mod protocol;
mod service;
mod wire;

pub use introduction::JoinError;
pub(crate) use introduction::{KnownCluster, introduce};
pub(crate) use link::Links;
pub(crate) use service::PeerService;

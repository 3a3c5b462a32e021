//! The store's side of snapshots: opening one from its [manifest](crate::manifest), receiving one
//! from a peer, and keeping the files that snapshots need.
//!
//! A snapshot is a list of the store's files. So it costs the same for any size, and there is one
//! way to start.

pub(crate) mod incoming;
mod load_keys_files;
pub(crate) mod open;
pub(crate) mod retention;

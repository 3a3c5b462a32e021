//! The store's side of snapshots: opening one from its [manifest](crate::manifest), receiving one
//! from a peer, and keeping the files that snapshots need.

pub(crate) mod incoming;
mod load_keys_files;
pub(crate) mod open;
pub(crate) mod retention;

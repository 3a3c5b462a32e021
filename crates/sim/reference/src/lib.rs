//! The keys and leases of the reference model: a sequential etcd in memory.
//!
//! It shares the types of requests and responses with the store, and none of its logic. A
//! [`History`] forgets nothing, so an [`Execution`] can run a request on any earlier [`State`].
//! `quorate-oracle` adds users, alarms and members. The drills of a bare store need none of those.
//!
//! Only quorate's own tests and simulator use this crate, and its API may change with any release.
#![allow(missing_docs, reason = "the items are public only for quorate's own simulator")]

mod history;
mod kv;
mod leases;
mod parts;
pub mod validation;

pub use history::{Effect, Execution, History, State};
pub use kv::{contains, every_key};
pub use parts::{Part, any_part, operations};
use quorate_mvcc::Error;

fn require(condition: bool, refusal: Error) -> Result<(), Error> {
    if condition { Ok(()) } else { Err(refusal) }
}

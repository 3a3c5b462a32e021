//! Locks and elections on top of the store, as etcd's v3lock and v3election define them.
//!
//! Each recipe is a state machine: `next` returns the next step, and the driver (a client, or a
//! server acting for one) reports its result. A recipe does no I/O and keeps no time, so the driver
//! chooses the delay before a retry.
//!
//! # How a name is held
//! A client writes its own key under the name, attached to its lease. The client with the oldest
//! key holds the name. Every other client waits for the deletion of the key just before its own, so
//! each release wakes one client. If a holder dies, its key expires with its lease.
//!
//! # Why a clean-up frees no lock
//! All calls with one lease share one key, and a member may notice very late that its client has
//! given a call up. So each call writes the key, and succeeds only while its own write is the last.
//! An abandoned call deletes the key only if its own write is still the last, and if it made that
//! write before any call can have succeeded: it created the key, or another key was ahead of it.
//!
//! Every write has the key's mod revision as its condition. So one that arrives late, from an
//! abandoned call or an abandoned release, changes no key that a later call has written.
//!
//! # Why lost answers and events are safe
//! - Every request is idempotent, so the client repeats one whose outcome is unknown.
//! - The end of a wait never grants the name. The client always reads the keys again.
//! - A holder may learn late that its lease has expired. So its transactions should have
//!   [`LockKey::is_held`] as a condition.

mod lock_and_campaign;
mod proclaim_and_observe;
mod unlock_and_resign;

use std::fmt;

use bytes::Bytes;
use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, Error as StoreError, KeyValue, LeaseId, RangeRequest,
    ResponseOp, Revision, TxnResponse, WatchRequest,
};

use crate::api::error::Error;
use crate::api::request::{Request, Response, ResponseBody};

pub use lock_and_campaign::Acquisition;
pub use proclaim_and_observe::{Observation, leader, led_by, proclaim, proclaimed};
pub use unlock_and_resign::Departure;

/// The next step of a recipe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecipeStep<T> {
    /// Send this request to any member, and pass the result to `answered`.
    Ask(Request),
    /// Watch until there is an event or the watch ends, then call `woken`.
    Wait(WatchRequest),
    /// The recipe has finished with this result.
    Done(T),
}

/// A client's position in the queue for a name: etcd's leader key. The first in the queue holds the
/// name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockKey {
    /// The name.
    pub name: Bytes,
    /// The client's key under the name.
    pub key: Bytes,
    /// The revision that created the key.
    pub revision: Revision,
    /// The lease that the key is attached to.
    pub lease: LeaseId,
}

/// Why a recipe failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum RecipeError {
    /// The lease is gone, and the key with it.
    SessionExpired,
    /// The election has no leader.
    NoLeader,
    /// The client is not the leader any more.
    NotLeader,
    /// A request was refused, and would be again.
    Refused(Error),
}

impl LockKey {
    /// A condition that is true while the holder still holds the name. It fences a transaction.
    #[must_use]
    pub fn is_held(&self) -> Compare {
        exists_since(&self.key, self.revision)
    }
}

/// The condition that `key` was created at `revision`; with 0, that it does not exist.
fn exists_since(key: &Bytes, revision: Revision) -> Compare {
    Compare {
        key: key.clone(),
        range_end: Bytes::new(),
        result: CompareResult::Equal,
        target: CompareTarget::CreateRevision(revision.0),
    }
}

/// The condition that `key` was last written at `revision`; with 0, that it does not exist.
fn unchanged_since(key: &Bytes, revision: Revision) -> Compare {
    Compare { target: CompareTarget::ModRevision(revision.0), ..exists_since(key, revision) }
}

/// The request that reads one key.
fn read(key: &Bytes) -> RangeRequest {
    RangeRequest { key: key.clone(), ..RangeRequest::default() }
}

/// The range of all keys under a name.
fn keys_under(name: &Bytes) -> (Bytes, Bytes) {
    let under = |next: u8| Bytes::from([&name[..], &[next]].concat());
    (under(b'/'), under(b'/' + 1))
}

/// The definite result of a request. `None` if the client has to ask again: a member turned the
/// request away for the moment, or nobody knows whether it took effect.
fn definite_result(result: Result<Response, Error>) -> Option<Result<ResponseBody, RecipeError>> {
    match result {
        Ok(response) => Some(Ok(response.body)),
        Err(Error::Store(StoreError::LeaseNotFound)) => Some(Err(RecipeError::SessionExpired)),
        Err(error) if is_transient(error) => None,
        Err(error) => Some(Err(RecipeError::Refused(error))),
    }
}

/// Whether a recipe repeats a request after this error.
pub(crate) fn is_transient(error: Error) -> bool {
    matches!(
        error,
        Error::TimedOut
            | Error::TooManyRequests
            | Error::NoLeader
            | Error::NotLeader
            // The user has to be looked up again.
            | Error::Auth(quorate_auth::Error::OldRevision)
    )
}

/// The first key that each range of a transaction has found.
fn first_keys(answer: &TxnResponse) -> impl Iterator<Item = Option<&KeyValue>> {
    answer.responses.iter().filter_map(|response| match response {
        ResponseOp::Range(range) => Some(range.kvs.first()),
        _ => None,
    })
}

/// etcd's texts, on which clients match.
impl fmt::Display for RecipeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecipeError::SessionExpired => f.write_str("mutex: session is expired"),
            RecipeError::NoLeader => f.write_str("election: no leader"),
            RecipeError::NotLeader => f.write_str("election: not leader"),
            RecipeError::Refused(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for RecipeError {}

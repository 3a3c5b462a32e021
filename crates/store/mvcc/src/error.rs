//! Why the store refuses a request.
//!
//! Owns the texts, which are etcd's to the letter because clients match on them. Never carries a
//! gRPC status: that belongs to the server's API modules.

use std::fmt;

use crate::revision_log::damage::Damage;

/// A refusal. The request had no effect, and every member that applies it at the same log index
/// refuses it alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Error {
    /// A request, compare or operation names the empty key.
    EmptyKey,
    /// A put that keeps the key's value (`ignore_value`) or lease (`ignore_lease`) found no such
    /// key; or a transaction holds an operation without a request.
    KeyNotFound,
    /// A put sets `ignore_value` and has a value.
    ValueProvided,
    /// A put sets `ignore_lease` and has a lease.
    LeaseProvided,
    /// A list of a transaction exceeds the configured limit. A nested list counts together with
    /// those around it.
    TooManyOperations,
    /// One run of a transaction could write a key twice.
    DuplicateKey,
    /// A sort order or target that etcd's API does not define.
    InvalidSortOption,
    /// The revision lies below the last compaction (or, for a compaction, at or below it).
    Compacted,
    /// The revision lies above the store's current one.
    FutureRevision,
    /// There is no such lease (any more).
    LeaseNotFound,
    /// A lease with this id exists.
    LeaseExists,
    /// The TTL exceeds [`Ttl::MAX`](crate::Ttl::MAX).
    TtlTooLarge,
}

impl Error {
    /// etcd's text for this refusal.
    pub fn message(self) -> &'static str {
        match self {
            Error::EmptyKey => "etcdserver: key is not provided",
            Error::KeyNotFound => "etcdserver: key not found",
            Error::ValueProvided => "etcdserver: value is provided",
            Error::LeaseProvided => "etcdserver: lease is provided",
            Error::TooManyOperations => "etcdserver: too many operations in txn request",
            Error::DuplicateKey => "etcdserver: duplicate key given in txn request",
            Error::InvalidSortOption => "etcdserver: invalid sort option",
            Error::Compacted => "etcdserver: mvcc: required revision has been compacted",
            Error::FutureRevision => "etcdserver: mvcc: required revision is a future revision",
            Error::LeaseNotFound => "etcdserver: requested lease not found",
            Error::LeaseExists => "etcdserver: lease already exists",
            Error::TtlTooLarge => "etcdserver: too large lease TTL",
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.message())
    }
}

impl std::error::Error for Error {}

/// Why a request has no response. It had no effect, unless the failure is `TooLarge`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The store refuses the request, as every member does at the same log index.
    Refused(Error),
    /// A needed record is unreadable on this member. The request can be retried after a repair.
    Damaged(Damage),
    /// The response exceeds its [limit](crate::Applier::answering_within). The request's changes
    /// took effect, as on every other member.
    TooLarge,
}

impl Failure {
    /// Unwraps the refusal of an in-memory store.
    ///
    /// # Panics
    /// On any other failure, which needs a disk or a response limit.
    pub(crate) fn refusal(self) -> Error {
        match self {
            Failure::Refused(error) => error,
            Failure::Damaged(damage) => panic!("a store in memory reads no disk, but: {damage}"),
            Failure::TooLarge => panic!("without a limit no answer is too large"),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Refused(error)
    }
}

impl From<Damage> for Failure {
    fn from(damage: Damage) -> Failure {
        Failure::Damaged(damage)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Refused(error) => error.fmt(f),
            Failure::Damaged(damage) => damage.fmt(f),
            Failure::TooLarge => f.write_str("the response would exceed its memory limit"),
        }
    }
}

impl std::error::Error for Failure {}

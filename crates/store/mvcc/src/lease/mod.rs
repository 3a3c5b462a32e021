//! Requests that grant, checkpoint and revoke leases. Revoking a lease deletes its keys.
//!
//! The store has no clock: a lease ends by a request from a client, or from the leader, which
//! tracks its deadline. The leader periodically replicates each lease's *remaining* TTL, so that
//! the next leader need not start from the full TTL. The store keeps that number and never acts on
//! it.

pub(crate) mod table;

use crate::lease::table::{GrantNumber, Ttl};
use crate::revision::{LeaseId, Revision};

/// Grants a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseGrantRequest {
    /// An id that no existing lease has.
    pub id: LeaseId,
    /// The lease's lifetime after the grant and after each renewal.
    pub ttl: Ttl,
}

/// Ends a lease, and deletes all keys that are attached to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRevokeRequest {
    /// The lease's id.
    pub id: LeaseId,
    /// If given, the request has no effect on the lease of another grant. A leader that expires a
    /// lease names its grant.
    pub grant: Option<GrantNumber>,
}

/// Records a lease's remaining TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseCheckpoint {
    /// The lease's id.
    pub id: LeaseId,
    /// The request has no effect on the lease of another grant.
    pub grant: GrantNumber,
    /// The remaining TTL; `None` for the full TTL.
    pub remaining: Option<Ttl>,
}

/// Answers a [`LeaseGrantRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseGrantResponse {
    /// The header's revision: a grant takes none.
    pub revision: Revision,
    /// The lease's id.
    pub id: LeaseId,
    /// The granted TTL.
    pub ttl: Ttl,
}

/// Answers a [`LeaseRevokeRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRevokeResponse {
    /// The header's revision: that at which the attached keys were deleted, if there were any.
    pub revision: Revision,
    /// How many keys were deleted.
    pub deleted: u64,
}

#[cfg(test)]
mod tests;

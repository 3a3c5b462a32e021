//! Requests that grant, checkpoint and revoke leases. Revoking a lease deletes its keys.
//!
//! The store has no clock: a lease ends by a request from a client, or from the leader, which
//! tracks its deadline. The leader periodically replicates each lease's *remaining* TTL, so that
//! the next leader need not start from the full TTL. The store keeps that number and never acts on
//! it.

pub(crate) mod table;

use bytes::Bytes;
use quorate_vfs::{Disk, MemDisk};

use crate::error::{Error, Failure};
use crate::lease::table::{GrantNumber, Ttl};
use crate::request::DeleteRangeRequest;
use crate::response_limit::Answer;
use crate::revision::{LeaseId, Revision};
use crate::revision_log::damage::Damage;
use crate::store::{Applier, Store};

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

impl Store {
    /// Grants a lease. Takes no revision.
    ///
    /// # Errors
    /// [`Error::LeaseExists`], [`Error::TtlTooLarge`].
    pub fn grant_lease(
        &mut self,
        request: &LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, Error> {
        let LeaseGrantRequest { id, ttl } = *request;
        let lease = self.leases.grant(id, ttl)?;
        self.digest.grant(id, lease);
        Ok(LeaseGrantResponse { revision: self.current, id, ttl })
    }

    /// Revokes a lease of an in-memory store.
    ///
    /// # Errors
    /// [`Error::LeaseNotFound`], also if the request names another grant.
    ///
    /// # Panics
    /// If the request needs a record that is on a disk.
    pub fn revoke_lease(
        &mut self,
        request: &LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Error> {
        self.applier(&MemDisk::new()).revoke_lease(request).map_err(Failure::refusal)
    }

    /// Records the remaining TTLs of leases. Skips leases that have ended.
    pub fn checkpoint_leases(&mut self, checkpoints: &[LeaseCheckpoint]) {
        for &LeaseCheckpoint { id, grant, remaining } in checkpoints {
            if let Some(lease) = self.leases.set_remaining(id, grant, remaining) {
                self.digest.remaining(id, lease);
            }
        }
    }

    pub(crate) fn end_lease(
        &mut self,
        request: &LeaseRevokeRequest,
        disk: &dyn Disk,
    ) -> Result<LeaseRevokeResponse, Failure> {
        self.check_revocation(request)?;
        let id = request.id;
        let keys: Vec<Bytes> = self.leases.keys(id).map(Bytes::copy_from_slice).collect();
        let deleted = keys.len() as u64;
        let revision = self.transact(disk, Answer::Unwanted, |writer| {
            for key in keys {
                let deletion = DeleteRangeRequest { key, ..DeleteRangeRequest::default() };
                writer.delete_range(&deletion)?;
            }
            Ok::<_, Damage>(writer.revision())
        })?;
        self.leases.remove(id);
        self.digest.revocation(id);
        Ok(LeaseRevokeResponse { revision, deleted })
    }

    /// Checks that the lease exists, and belongs to the grant that the request names.
    pub(crate) fn check_revocation(&self, request: &LeaseRevokeRequest) -> Result<(), Error> {
        let lease = self.leases.get(request.id).ok_or(Error::LeaseNotFound)?;
        if request.grant.is_some_and(|grant| grant != lease.grant) {
            return Err(Error::LeaseNotFound);
        }
        Ok(())
    }

    /// Checks that the lease of a put exists.
    pub(crate) fn check_lease(&self, lease: Option<LeaseId>) -> Result<(), Error> {
        match lease {
            Some(id) if self.leases.get(id).is_none() => Err(Error::LeaseNotFound),
            _ => Ok(()),
        }
    }
}

impl Applier<'_> {
    /// Revokes a lease, and deletes its keys. Takes one revision if it has any.
    ///
    /// # Errors
    /// Refused: [`Error::LeaseNotFound`], also if the request names another grant. Damaged: a
    /// needed record is unreadable.
    pub fn revoke_lease(
        &mut self,
        request: &LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Failure> {
        self.store.end_lease(request, self.disk)
    }
}

#[cfg(test)]
mod tests;

//! Requests that grant, renew and end leases: a lease lives for a time, and its keys are deleted with it.
//!
//! Knows no clock: a lease ends when a request says so, a client's or that of the leader, which counts
//! its time. From time to time the leader replicates how long each lease has *remaining*, so that the
//! next leader need not count from the beginning. The store keeps that number and never acts on it.

use bytes::Bytes;
use quorate_vfs::{Disk, MemDisk};

use crate::answer::Answer;
use crate::error::{Error, Failure};
use crate::lease_table::{GrantNumber, Ttl};
use crate::request::DeleteRangeRequest;
use crate::revision::{LeaseId, Revision};
use crate::revision_log::damage::Damage;
use crate::store::{Applier, Store};

/// Grants a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseGrantRequest {
    /// Its id, which no other lease has.
    pub id: LeaseId,
    /// How long it lives after the grant and after each renewal.
    pub ttl: Ttl,
}

/// Ends a lease, and deletes all keys that are attached to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRevokeRequest {
    /// Which lease.
    pub id: LeaseId,
    /// If given, the request has no effect on the lease of another grant. A leader that expires a
    /// lease names its grant.
    pub grant: Option<GrantNumber>,
}

/// Notes how long a lease has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseCheckpoint {
    /// Which lease.
    pub id: LeaseId,
    /// The request has no effect on the lease of another grant.
    pub grant: GrantNumber,
    /// How long it has left; `None` for all of its time.
    pub remaining: Option<Ttl>,
}

/// Answers a [`LeaseGrantRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseGrantResponse {
    /// The header's revision: a grant takes none.
    pub revision: Revision,
    /// The lease.
    pub id: LeaseId,
    /// How long it lives.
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

    /// Ends a lease of a store in memory.
    ///
    /// # Errors
    /// [`Error::LeaseNotFound`], also if the lease is of another grant than the one that is named.
    ///
    /// # Panics
    /// If the store has a directory, and what is read lies there.
    pub fn revoke_lease(
        &mut self,
        request: &LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Error> {
        self.applier(&MemDisk::new()).revoke_lease(request).map_err(Failure::refusal)
    }

    /// Stores how long leases have left. Leases that have ended are skipped.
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

    /// Whether the lease is there, and of the grant that the request names.
    pub(crate) fn check_revocation(&self, request: &LeaseRevokeRequest) -> Result<(), Error> {
        let lease = self.leases.get(request.id).ok_or(Error::LeaseNotFound)?;
        if request.grant.is_some_and(|grant| grant != lease.grant) {
            return Err(Error::LeaseNotFound);
        }
        Ok(())
    }

    /// Whether a key may be attached to a lease.
    pub(crate) fn check_lease(&self, lease: Option<LeaseId>) -> Result<(), Error> {
        match lease {
            Some(id) if self.leases.get(id).is_none() => Err(Error::LeaseNotFound),
            _ => Ok(()),
        }
    }
}

impl Applier<'_> {
    /// Ends a lease, and deletes all keys that are attached to it, at one revision, if there are
    /// any.
    ///
    /// # Errors
    /// Refused: [`Error::LeaseNotFound`], also if the lease is of another grant than the one that
    /// is named. Damaged: a record that is needed cannot be read.
    pub fn revoke_lease(
        &mut self,
        request: &LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Failure> {
        self.store.end_lease(request, self.disk)
    }
}

#[cfg(test)]
mod tests;

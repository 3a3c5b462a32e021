//! Grants, checkpoints and revokes the leases of a keyspace.

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::error::{Error, Failure};
use crate::keyspace::Keyspace;
use crate::lease::{
    LeaseCheckpoint, LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse,
};
use crate::request::DeleteRangeRequest;
use crate::response_limit::ResponseLimit;
use crate::revision::LeaseId;
use crate::revision_log::damage::Damage;

impl Keyspace {
    /// Adds a lease to the table and to the digest.
    pub(crate) fn grant_lease(
        &mut self,
        request: &LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, Error> {
        let LeaseGrantRequest { id, ttl } = *request;
        let lease = self.leases.grant(id, ttl)?;
        self.digest.grant(id, lease);
        Ok(LeaseGrantResponse { revision: self.current, id, ttl })
    }

    /// Records the remaining TTLs of those leases that still exist.
    pub(crate) fn checkpoint_leases(&mut self, checkpoints: &[LeaseCheckpoint]) {
        for &LeaseCheckpoint { id, grant, remaining } in checkpoints {
            if let Some(lease) = self.leases.set_remaining(id, grant, remaining) {
                self.digest.remaining(id, lease);
            }
        }
    }

    /// Deletes a lease and its keys in one step.
    pub(crate) fn revoke_lease(
        &mut self,
        request: &LeaseRevokeRequest,
        disk: &dyn Disk,
    ) -> Result<LeaseRevokeResponse, Failure> {
        self.check_revocation(request)?;
        let id = request.id;
        let keys: Vec<Bytes> = self.leases.keys(id).map(Bytes::copy_from_slice).collect();
        let deleted = keys.len() as u64;
        let revision = self.transact(disk, ResponseLimit::Unwanted, |writer| {
            for key in keys {
                let deletion = DeleteRangeRequest { key, ..DeleteRangeRequest::default() };
                writer.delete_range(&deletion)?;
            }
            Ok::<_, Damage>(writer.revision())
        })?;
        self.remove_lease(id);
        Ok(LeaseRevokeResponse { revision, deleted })
    }

    /// Removes a lease whose keys are deleted.
    pub(crate) fn remove_lease(&mut self, id: LeaseId) {
        self.leases.remove(id);
        self.digest.revocation(id);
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

//! The rules of the Lease service. The model has no clock: other checks judge when a lease ends.

use quorate_member::{Error, LeaseRequest, LeaseResponse};
use quorate_mvcc::{KeyValue, Lease, LeaseId};
use quorate_raft::LogIndex;

use super::{Execution, Model};

impl Model {
    /// The leases after an entry, in the order of their ids.
    pub fn leases(&self, at: LogIndex) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.history.leases(at.0)
    }

    /// The keys of a lease after an entry, in order.
    pub fn attached(&self, id: LeaseId, at: LogIndex) -> impl Iterator<Item = &KeyValue> {
        self.history.attached(id, self.state(at).revision)
    }
}

impl Execution<'_> {
    pub(super) fn lease_request(&mut self, request: &LeaseRequest) -> Result<LeaseResponse, Error> {
        let (model, revision) = (self.model, self.state.revision);
        Ok(match *request {
            LeaseRequest::Grant { id, ttl } => {
                let id = id.expect("a grant in the log names its lease");
                LeaseResponse::Granted(self.kv.grant(id, ttl)?)
            }
            LeaseRequest::Revoke(revoke) => LeaseResponse::Revoked(self.kv.revoke(revoke)?),
            LeaseRequest::KeepAlive(id) => {
                LeaseResponse::KeptAlive { revision, id, ttl: self.kv.lease(id)?.ttl }
            }
            LeaseRequest::TimeToLive { id, keys } => {
                let granted = self.kv.lease(id)?.ttl;
                let attached = model.attached(id, self.at).filter(|_| keys);
                let keys = attached.map(|kv| kv.key.clone()).collect();
                LeaseResponse::TimeToLive { revision, id, granted, remaining: granted, keys }
            }
            LeaseRequest::List => {
                let ids = model.leases(self.at).map(|(id, _)| id).collect();
                LeaseResponse::Leases { revision, ids }
            }
            LeaseRequest::Checkpoint(ref checkpoint) => {
                self.kv.checkpoint_leases(checkpoint.leases());
                LeaseResponse::Checkpointed { revision }
            }
        })
    }
}

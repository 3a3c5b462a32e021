//! The rules of the Lease service. The model has no clock: other checks judge when a lease ends.

use bytes::Bytes;
use quorate_member::{Error, LeaseRequest, LeaseResponse};
use quorate_mvcc::{
    Error as StoreError, GrantNumber, KeyValue, Lease, LeaseGrantResponse, LeaseId,
    LeaseRevokeRequest, LeaseRevokeResponse,
};
use quorate_raft::LogIndex;

use super::{Execution, Model, require};

impl Model {
    /// The leases after an entry, in the order of their ids.
    pub fn leases(&self, at: LogIndex) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.leases.iter().filter_map(move |(id, versions)| Some((*id, versions.at(at)?)))
    }

    /// The keys of a lease after an entry, in order.
    pub fn attached(&self, id: LeaseId, at: LogIndex) -> impl Iterator<Item = &KeyValue> {
        let ever = self.ever_attached.range((id, Bytes::new())..).take_while(move |it| it.0 == id);
        let kvs = ever.filter_map(move |(_, key)| self.keys[key].at(self.state(at).revision));
        kvs.filter(move |kv| kv.lease == Some(id))
    }
}

impl Execution<'_> {
    pub(super) fn lease(&self, id: LeaseId) -> Result<Lease, Error> {
        let lease = self.model.leases.get(&id).and_then(|versions| versions.at(self.at));
        lease.copied().ok_or(Error::Store(StoreError::LeaseNotFound))
    }

    pub(super) fn lease_request(&mut self, request: &LeaseRequest) -> Result<LeaseResponse, Error> {
        let (model, revision) = (self.model, self.state.revision);
        Ok(match *request {
            LeaseRequest::Grant { id, ttl } => {
                let id = id.expect("a grant in the log names its lease");
                require(self.lease(id).is_err(), StoreError::LeaseExists)?;
                let grant = GrantNumber(self.state.grants);
                self.state.grants += 1;
                self.leases.push((id, Some(Lease { grant, ttl, remaining: None })));
                LeaseResponse::Granted(LeaseGrantResponse { revision, id, ttl })
            }
            LeaseRequest::Revoke(LeaseRevokeRequest { id, grant }) => {
                let lease = self.lease(id)?;
                require(grant.is_none_or(|grant| grant == lease.grant), StoreError::LeaseNotFound)?;
                model.attached(id, self.at).for_each(|kv| self.delete(kv));
                self.leases.push((id, None));
                let deleted = self.events.len() as u64;
                LeaseResponse::Revoked(LeaseRevokeResponse { revision: self.revision(), deleted })
            }
            LeaseRequest::KeepAlive(id) => {
                LeaseResponse::KeptAlive { revision, id, ttl: self.lease(id)?.ttl }
            }
            LeaseRequest::TimeToLive { id, keys } => {
                let granted = self.lease(id)?.ttl;
                let attached = model.attached(id, self.at).filter(|_| keys);
                let keys = attached.map(|kv| kv.key.clone()).collect();
                LeaseResponse::TimeToLive { revision, id, granted, remaining: granted, keys }
            }
            LeaseRequest::List => {
                let ids = model.leases(self.at).map(|(id, _)| id).collect();
                LeaseResponse::Leases { revision, ids }
            }
            LeaseRequest::Checkpoint(ref checkpoint) => {
                for noted in checkpoint.leases() {
                    if let Ok(lease) = self.lease(noted.id)
                        && lease.grant == noted.grant
                    {
                        let remaining = noted.remaining.filter(|left| *left < lease.ttl);
                        self.leases.push((noted.id, Some(Lease { remaining, ..lease })));
                    }
                }
                LeaseResponse::Checkpointed { revision }
            }
        })
    }
}

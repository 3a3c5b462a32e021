//! The rules of leases. The model has no clock: other checks judge when a lease ends.

use bytes::Bytes;
use quorate_mvcc::{
    Error, GrantNumber, KeyValue, Lease, LeaseCheckpoint, LeaseGrantResponse, LeaseId,
    LeaseRevokeRequest, LeaseRevokeResponse, Revision, Ttl,
};

use crate::{Execution, History, require};

impl History {
    /// The leases after the request with this index, in the order of their ids.
    pub fn leases(&self, index: u64) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.leases.iter().filter_map(move |(id, versions)| Some((*id, versions.at(index)?)))
    }

    /// The keys of a lease at a revision, in order.
    pub fn attached(&self, id: LeaseId, at: Revision) -> impl Iterator<Item = &KeyValue> {
        let ever = self.ever_attached.range((id, Bytes::new())..).take_while(move |it| it.0 == id);
        let kvs = ever.filter_map(move |(_, key)| self.keys[key].at(at));
        kvs.filter(move |kv| kv.lease == Some(id))
    }
}

impl Execution<'_> {
    pub fn lease(&self, id: LeaseId) -> Result<Lease, Error> {
        let lease = self.history.leases.get(&id).and_then(|versions| versions.at(self.state.index));
        lease.copied().ok_or(Error::LeaseNotFound)
    }

    pub fn grant(&mut self, id: LeaseId, ttl: Ttl) -> Result<LeaseGrantResponse, Error> {
        require(self.lease(id).is_err(), Error::LeaseExists)?;
        let grant = GrantNumber(self.state.grants);
        self.state.grants += 1;
        self.leases.push((id, Some(Lease { grant, ttl, remaining: None })));
        Ok(LeaseGrantResponse { revision: self.state.revision, id, ttl })
    }

    pub fn revoke(&mut self, revoke: LeaseRevokeRequest) -> Result<LeaseRevokeResponse, Error> {
        let lease = self.lease(revoke.id)?;
        require(revoke.grant.is_none_or(|grant| grant == lease.grant), Error::LeaseNotFound)?;
        self.history.attached(revoke.id, self.state.revision).for_each(|kv| self.delete(kv));
        self.leases.push((revoke.id, None));
        Ok(LeaseRevokeResponse { revision: self.revision(), deleted: self.events.len() as u64 })
    }

    pub fn checkpoint_leases(&mut self, checkpoints: &[LeaseCheckpoint]) {
        for noted in checkpoints {
            if let Ok(lease) = self.lease(noted.id)
                && lease.grant == noted.grant
            {
                let remaining = noted.remaining.filter(|left| *left < lease.ttl);
                self.leases.push((noted.id, Some(Lease { remaining, ..lease })));
            }
        }
    }
}

//! Converts lease requests to and from etcd's `InternalRaftRequest`.

use quorate_mvcc::{GrantNumber, LeaseCheckpoint, LeaseId, LeaseRevokeRequest, Ttl};
use quorate_proto::etcdserverpb as pb;

use crate::api::leases::{Checkpoint, LeaseRequest};

/// # Panics
/// If the request does not go through the log.
pub(super) fn encode(request: &LeaseRequest, message: &mut pb::InternalRaftRequest) {
    match request {
        LeaseRequest::Grant { id, ttl } => {
            let (id, ttl) = (LeaseId::to_wire(*id), ttl.to_wire());
            message.lease_grant = Some(pb::LeaseGrantRequest { id, ttl });
        }
        LeaseRequest::Revoke(LeaseRevokeRequest { id, grant }) => {
            let (id, grant) = (LeaseId::to_wire(Some(*id)), grant.map(|grant| grant.0));
            message.lease_revoke = Some(pb::LeaseRevokeRequest { id, grant });
        }
        LeaseRequest::Checkpoint(Checkpoint(checkpoints)) => {
            let checkpoints = checkpoints.iter().map(|checkpoint| pb::LeaseCheckpoint {
                id: LeaseId::to_wire(Some(checkpoint.id)),
                remaining_ttl: checkpoint.remaining.map_or(0, Ttl::to_wire),
                grant: checkpoint.grant.0,
            });
            let checkpoints = checkpoints.collect();
            message.lease_checkpoint = Some(pb::LeaseCheckpointRequest { checkpoints });
        }
        LeaseRequest::KeepAlive(_) | LeaseRequest::TimeToLive { .. } | LeaseRequest::List => {
            unreachable!("the request does not go through the log")
        }
    }
}

/// Whether an entry's request is about leases.
pub(super) fn is_in(message: &pb::InternalRaftRequest) -> bool {
    message.lease_grant.is_some()
        || message.lease_revoke.is_some()
        || message.lease_checkpoint.is_some()
}

/// The request about leases in an entry. `None` if there is none, or one without a lease's id.
pub(super) fn decode(message: pb::InternalRaftRequest) -> Option<LeaseRequest> {
    if let Some(grant) = message.lease_grant {
        let id = Some(LeaseId::from_wire(grant.id)?);
        return Some(LeaseRequest::Grant { id, ttl: Ttl::from_wire(grant.ttl) });
    }
    if let Some(revoke) = message.lease_revoke {
        let (id, grant) = (LeaseId::from_wire(revoke.id)?, revoke.grant.map(GrantNumber));
        return Some(LeaseRequest::Revoke(LeaseRevokeRequest { id, grant }));
    }
    let checkpoints = message.lease_checkpoint?.checkpoints.into_iter().map(|checkpoint| {
        Some(LeaseCheckpoint {
            id: LeaseId::from_wire(checkpoint.id)?,
            grant: GrantNumber(checkpoint.grant),
            remaining: Some(Ttl::from_wire(checkpoint.remaining_ttl)).filter(|left| left.0 > 0),
        })
    });
    Some(LeaseRequest::Checkpoint(Checkpoint(checkpoints.collect::<Option<_>>()?)))
}

#[cfg(test)]
pub(super) mod tests {
    use proptest::prelude::*;

    use super::*;

    fn id() -> impl Strategy<Value = LeaseId> {
        any::<i64>().prop_filter_map("0 is no lease", LeaseId::from_wire)
    }

    fn ttl() -> impl Strategy<Value = Ttl> {
        (1..i64::MAX as u64).prop_map(Ttl)
    }

    fn checkpoint() -> impl Strategy<Value = LeaseCheckpoint> {
        (id(), any::<u64>(), prop::option::of(ttl())).prop_map(|(id, grant, remaining)| {
            LeaseCheckpoint { id, grant: GrantNumber(grant), remaining }
        })
    }

    /// The lease requests that go through the log.
    pub(in crate::codec) fn write() -> impl Strategy<Value = LeaseRequest> {
        prop_oneof![
            (id(), ttl()).prop_map(|(id, ttl)| LeaseRequest::Grant { id: Some(id), ttl }),
            (id(), prop::option::of(any::<u64>().prop_map(GrantNumber)))
                .prop_map(|(id, grant)| LeaseRequest::Revoke(LeaseRevokeRequest { id, grant })),
            prop::collection::vec(checkpoint(), 0..4)
                .prop_map(|checkpoints| LeaseRequest::Checkpoint(Checkpoint(checkpoints))),
        ]
    }
}

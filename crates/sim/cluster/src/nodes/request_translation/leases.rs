//! Clients' requests about leases, and the operations that the history records for them.

use quorate_history as history;
use quorate_history::{EtcdOp, EtcdResponse};
use quorate_member::{LeaseRequest, LeaseResponse, Request};
use quorate_mvcc::{LeaseId, LeaseRevokeRequest, PutRequest, Ttl};

use crate::nodes::request_translation::kv_parts;
use crate::schedule::{Lease, LeaseAction};

pub(super) fn to_request(action: &LeaseAction) -> Request {
    Request::Lease(match action {
        LeaseAction::Grant(lease, seconds) => {
            LeaseRequest::Grant { id: Some(id(*lease)), ttl: Ttl(u64::from(*seconds)) }
        }
        LeaseAction::Put(key, value, lease) => {
            let put = kv_parts::put(*key, value.bytes());
            return Request::Put(PutRequest { lease: Some(id(*lease)), ..put });
        }
        LeaseAction::KeepAlive(lease) => LeaseRequest::KeepAlive(id(*lease)),
        LeaseAction::TimeToLive(lease) => LeaseRequest::TimeToLive { id: id(*lease), keys: false },
        LeaseAction::Keys(lease) => LeaseRequest::TimeToLive { id: id(*lease), keys: true },
        LeaseAction::Revoke(lease) => {
            LeaseRequest::Revoke(LeaseRevokeRequest { id: id(*lease), grant: None })
        }
    })
}

fn id(lease: Lease) -> LeaseId {
    LeaseId::from_wire(lease.id()).expect("the workload's leases count from 1")
}

pub(super) fn to_operation(request: &LeaseRequest) -> EtcdOp {
    match request {
        LeaseRequest::Grant { id, ttl } => {
            EtcdOp::LeaseGrant { id: id.map(lease).unwrap_or_default(), ttl: ttl.to_wire() }
        }
        LeaseRequest::Revoke(revoke) => EtcdOp::LeaseRevoke { id: lease(revoke.id) },
        LeaseRequest::KeepAlive(id) => EtcdOp::LeaseKeepAlive { id: lease(*id) },
        LeaseRequest::TimeToLive { id, .. } => EtcdOp::LeaseTimeToLive { id: lease(*id) },
        LeaseRequest::List | LeaseRequest::Checkpoint(_) => {
            unreachable!("no client of the simulator asks for it")
        }
    }
}

pub(super) fn to_response(response: &LeaseResponse) -> EtcdResponse {
    let (id, ttl): (LeaseId, Ttl) = match response {
        LeaseResponse::Granted(granted) => (granted.id, granted.ttl),
        LeaseResponse::KeptAlive { id, ttl, .. } => (*id, *ttl),
        LeaseResponse::TimeToLive { id, remaining, .. } => (*id, *remaining),
        LeaseResponse::Revoked(_)
        | LeaseResponse::Leases { .. }
        | LeaseResponse::Checkpointed { .. } => return EtcdResponse::Done {},
    };
    EtcdResponse::Lease(history::LeaseResponse { id: Some(lease(id)), ttl: Some(ttl.to_wire()) })
}

fn lease(id: LeaseId) -> history::LeaseId {
    history::LeaseId(LeaseId::to_wire(Some(id)))
}

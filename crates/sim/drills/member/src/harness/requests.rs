//! Builds the common requests, and puts any request into words.

use bytes::Bytes;
use quorate_auth::{Permission, Request as Auth};
use quorate_member::{LeaseRequest, Request};
use quorate_mvcc::{
    CompactRequest, LeaseId, LeaseRevokeRequest, PutRequest, RangeRequest, RequestOp, Revision,
    Ttl, TxnRequest,
};
use quorate_oracle::etcd_model::ROOT;

use super::node_of;

/// The one ordinary user, and its role.
pub(crate) const USER: &str = "user";

pub(crate) fn put(key: impl Into<Bytes>, value: impl Into<Bytes>) -> Request {
    Request::Put(PutRequest { key: key.into(), value: value.into(), ..PutRequest::default() })
}

/// A linearizable read of one key.
pub(crate) fn get(key: impl Into<Bytes>) -> Request {
    Request::Range(RangeRequest { key: key.into(), ..RangeRequest::default() })
}

pub(crate) fn txn(success: Vec<RequestOp>) -> Request {
    Request::Txn(TxnRequest { success, ..TxnRequest::default() })
}

pub(crate) fn revoke(id: LeaseId) -> Request {
    Request::Lease(LeaseRequest::Revoke(LeaseRevokeRequest { id, grant: None }))
}

pub(crate) fn grant(id: Option<LeaseId>, seconds: u64) -> Request {
    Request::Lease(LeaseRequest::Grant { id, ttl: Ttl(seconds) })
}

pub(crate) fn compact(revision: Revision) -> Request {
    Request::Compact(CompactRequest { revision })
}

/// Turns authentication on, with root and a [`USER`] who has these permissions.
pub(crate) fn auth_setup(permissions: Vec<Permission>) -> impl Iterator<Item = Request> {
    let mut requests = vec![Auth::RoleAdd { name: USER.into() }];
    for permission in permissions.into_iter().map(Some) {
        requests.push(Auth::RoleGrantPermission { name: USER.into(), permission });
    }
    for name in [ROOT, USER] {
        requests.push(Auth::UserAdd { name: name.into(), password: Some("hash".into()) });
        requests.push(Auth::UserGrantRole { name: name.into(), role: name.into() });
    }
    requests.push(Auth::Enable);
    requests.into_iter().map(Request::Auth)
}

/// A request in a few words, for a note.
pub(crate) fn describe(request: &Request) -> String {
    let keys = |key: &Bytes, end: &Bytes| match end.is_empty() {
        true => format!("'{}'", key.escape_ascii()),
        false => format!("'{}'..'{}'", key.escape_ascii(), end.escape_ascii()),
    };
    let lease = |id| format!("lease {}", LeaseId::to_wire(id));
    match request {
        Request::Range(it) if it.serializable => {
            format!("a local read of {}", keys(&it.key, &it.range_end))
        }
        Request::Range(it) => format!("a read of {}", keys(&it.key, &it.range_end)),
        Request::Put(it) if it.lease.is_none() => format!("a put of '{}'", it.key.escape_ascii()),
        Request::Put(it) => {
            format!("a put of '{}' with {}", it.key.escape_ascii(), lease(it.lease))
        }
        Request::DeleteRange(it) => format!("a delete of {}", keys(&it.key, &it.range_end)),
        Request::Txn(_) if request.is_read_only() => "a reading transaction".to_owned(),
        Request::Txn(_) => "a writing transaction".to_owned(),
        Request::Compact(it) => format!("a compaction to revision {}", it.revision.0),
        Request::Lease(LeaseRequest::Grant { id, ttl }) => {
            format!("a grant of {} for {} s", lease(*id), ttl.0)
        }
        Request::Lease(LeaseRequest::Revoke(it)) => {
            format!("a revocation of {}", lease(Some(it.id)))
        }
        Request::Lease(LeaseRequest::KeepAlive(id)) => format!("a renewal of {}", lease(Some(*id))),
        Request::Lease(LeaseRequest::TimeToLive { id, .. }) => {
            format!("a query of {}", lease(Some(*id)))
        }
        Request::TransferLeadership(to) => format!("a transfer to n{}", node_of(*to)),
        Request::Auth(it) => format!("{it:?}"),
        Request::Alarm(it) => format!("{it:?}"),
        other => format!("{other:?}"),
    }
}

/// The end of a note that names a request's sender, if it has one.
pub(crate) fn sender(credential: Option<&str>) -> String {
    credential.map_or_else(String::new, |it| format!(" from '{}'", it.trim_start_matches('\0')))
}
